/* Stores a few counters that must survive a restart. The file is one line of at most
   GM_NUMBERS_FILE_MAX decimal numbers. It is replaced atomically, so a crash leaves either the old
   line or the new one. */
#ifndef GM_LIMITS_SERVER_NUMBERS_FILE_H
#define GM_LIMITS_SERVER_NUMBERS_FILE_H

#include "foundations/base/bytes.h"

enum { GM_NUMBERS_FILE_MAX = 4 };

enum gm_status gm_numbers_file_write(const char *path, const uint64_t *numbers, size_t count,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns GM_NOT_FOUND if there is no file, and GM_INVALID unless the line holds exactly `count`
   numbers of at most UINT64_MAX / 4. */
enum gm_status gm_numbers_file_read(const char *path, uint64_t *numbers, size_t count,
                                    struct gm_error *err) GM_MUST_USE;

#endif
