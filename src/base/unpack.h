/* Writes files of an archive (src/base/tar.h) below a directory, and their time with them. */
#ifndef SUPERVISOR_BASE_UNPACK_H
#define SUPERVISOR_BASE_UNPACK_H

#include "src/base/tar.h"

/* Folders are made. node.conf becomes readable for root alone. -1 with errno. */
[[nodiscard]] int unpack_file(const char *directory, const struct tar_file *file);

#endif
