/* Finds which permissions a user's service lacks to keep working after a logout, and lets root
   grant them.

   A service's needs are words separated by spaces: "linger" to run without a login, "sleep" to
   block sleep, and the backends of its GPUs. Its systemd unit passes them on in
   GM_SERVICE_NEEDS. */
#ifndef GM_LENDING_SERVICE_ACCESS_H
#define GM_LENDING_SERVICE_ACCESS_H

#include "features/lending/service/place.h"
#include "foundations/base/names.h"
#include "foundations/base/os/access.h"

struct gm_service_access {
    char user[GM_GROUP_NAME_SIZE];
    bool lacks_linger, lacks_sleep;
    /* a GPU device file that the user cannot open after a logout, or "" */
    char closed[GM_GROUP_NAME_SIZE];
    /* Joining a group, as gm_service_permissions_grant arranges, would give access to that file. */
    bool group_opens;
};

/* Finds which of the needs are unmet. It only looks at a few files, and asks no other process. */
struct gm_service_access gm_service_access_read(const char *needs);
/* Writes a message that names the missing permissions and the one command that grants them, or ""
   if none is missing. It is pure. */
void gm_service_access_text(const struct gm_service_access *access, const char *program,
                            char out[static GM_SERVICE_GAPS_SIZE]);
/* Appends the paths of the GPU device files that a service with these needs opens. */
void gm_service_gpu_files_find(const char *needs, struct gm_names *out);

/* Grants a user lingering, the right to block sleep, and the GPUs' groups, which only root can do.
 *regrouped tells whether the user has joined a group, which running processes do not notice. */
enum gm_status gm_service_permissions_grant(const char *user, bool *regrouped,
                                            struct gm_error *err) GM_MUST_USE;

#endif
