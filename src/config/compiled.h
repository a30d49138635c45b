/*
 * The compiler's result as bytes: the findings and, unless it was refused, the configuration. The
 * compiler's process encodes it and process 1 decodes it (src/init/compiler.h). No system calls.
 *
 * A new field of struct config, or of a struct that it points to, needs one row in compiled.c.
 * tests/unit/test_compiled.c fails until it has one. If process 1 relies on a rule between fields,
 * the rule goes into compiled_rules.c. The format limits neither counts nor sizes beyond what the
 * structs can hold.
 *
 * The bytes contain the node's secret key and the services' passwords. Wipe them after use.
 */
#ifndef SUPERVISOR_CONFIG_COMPILED_H
#define SUPERVISOR_CONFIG_COMPILED_H

#include "src/config/codec.h"
#include "src/config/config.h"

extern const struct codec_layout compiled_config_layout, compiled_report_layout;

/* Returns the size. With `bytes` NULL it writes nothing. `config` is NULL if it was refused. */
size_t compiled_encode(const struct config *config, const struct config_report *report,
		       uint8_t *bytes);
/*
 * Accepts any bytes. Returns NULL if they are valid: then *report is replaced, and *config is the
 * caller's to free, or NULL if it was refused. Otherwise returns what is wrong, sets *config to
 * NULL and leaves *report as it is.
 */
const char *compiled_decode(const uint8_t *bytes, size_t size, struct config **config,
			    struct config_report *report);
/* The rules between fields. Returns the name of a field that breaks one, or NULL. */
const char *compiled_broken_rule(const struct config *config);

#endif
