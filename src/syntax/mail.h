/* E-mail addresses. */
#ifndef SUPERVISOR_SYNTAX_MAIL_H
#define SUPERVISOR_SYNTAX_MAIL_H

#define MAIL_ADDRESS_BYTES 255 /* with its NUL: RFC 5321 */

/* NAME@HOST, in letters that need no quotes anywhere. */
bool mail_address_is_good(const char *text);

#endif
