/* Copies what `gradmill up` keeps beside a broker's state: the pool's keys, which every member has
   pinned, and its options and invitations. The key of an ordinary broker is its operator's own
   file, and is never copied. */
#ifndef GM_BROKER_SERVER_BACKUP_POOL_FILES_H
#define GM_BROKER_SERVER_BACKUP_POOL_FILES_H

#include "foundations/base/status.h"

/* Returns GM_EXISTS if the two folders belong to different pools. */
enum gm_status gm_pool_files_check(const char *from, const char *to,
                                   struct gm_error *err) GM_MUST_USE;
/* Does nothing unless `from` is a pool's folder or its backup. Without `replaces`, only missing
   files are copied. Returns GM_REFUSED if other users could read them in `to`. */
enum gm_status gm_pool_files_copy(const char *from, const char *to, bool replaces,
                                  struct gm_error *err) GM_MUST_USE;

#endif
