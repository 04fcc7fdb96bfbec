/* Records on which machine the worker that uses a folder runs. On a shared file system, other
   machines see the worker's socket but cannot connect to it, just as if the worker had been killed.

   The file "host" in the folder holds the machine's name. The worker locks it while it runs, and
   removes it when it ends. */
#ifndef GM_LIMITS_SERVER_WHEREABOUTS_H
#define GM_LIMITS_SERVER_WHEREABOUTS_H

#include "foundations/base/os/file.h"
#include "foundations/base/os/path.h"

struct gm_whereabouts {
    struct gm_file *file; /* It is NULL if the file could not be written. */
    char path[GM_PATH_MAX];
};

/* Writes and locks the folder's "host" file. A failure is ignored, since it only makes an error
   message less helpful. */
void gm_whereabouts_publish(struct gm_whereabouts *out, const char *folder);
void gm_whereabouts_withdraw(struct gm_whereabouts *whereabouts);

/* Returns whether a worker has written its "host" file in the folder, and has not removed it. */
bool gm_whereabouts_exist(const char *folder);
/* Sets an error that explains why no worker listens on the folder's socket, and returns
   GM_NOT_FOUND. */
enum gm_status gm_whereabouts_unreachable_error(const char *folder,
                                                struct gm_error *err) GM_MUST_USE;

#endif
