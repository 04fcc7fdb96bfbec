/* A few numbers that outlive the process: one line of text, which is replaced atomically. */
#ifndef GM_LIMITS_SERVER_NUMBERS_FILE_H
#define GM_LIMITS_SERVER_NUMBERS_FILE_H

#include "base/bytes.h"

enum { GM_NUMBERS_FILE_MAX = 4 };

enum gm_status gm_numbers_file_write(const char *path, const uint64_t *numbers, size_t count,
                                     struct gm_error *err) GM_MUST_USE;
/* GM_NOT_FOUND: there is no file. GM_INVALID: it does not hold so many numbers. */
enum gm_status gm_numbers_file_read(const char *path, uint64_t *numbers, size_t count,
                                    struct gm_error *err) GM_MUST_USE;

#endif
