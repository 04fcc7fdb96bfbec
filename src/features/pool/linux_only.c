/* Windows builds use these stubs in place of the code in src/features/pool that starts a broker or
   logs in to a host. */
#include "foundations/base/linux_only.h"

#include "features/pool/folder.h"
#include "features/pool/pool.h"
#include "features/pool/private.h"
#include "features/pool/train.h"

enum gm_status gm_train_over_ssh(struct gm_call *call, const char *job_path, struct gm_error *err)
{
    (void)call, (void)job_path;
    return gm_linux_require("--ssh", err);
}

enum gm_status gm_hosts_survey(struct gm_call *call, struct gm_host_devices *out, size_t *count,
                               struct gm_error *err)
{
    (void)call, (void)out;
    *count = 0;
    return gm_linux_require("--ssh", err);
}

bool gm_pool_address_find(const struct gm_key_public *broker, char out[static GM_ADDRESSES_CHARS])
{
    (void)broker, (void)out;
    return false;
}

/* On Windows no folder belongs to a pool, so the functions after this one are never called. */
bool gm_pool_folder_has_run(const char *folder)
{
    (void)folder;
    return false;
}

gradmill_status gm_pool_folder_status(gradmill_context *context, const char *folder)
{
    (void)context, (void)folder;
    return GRADMILL_UNAVAILABLE;
}

gradmill_status gm_pool_folder_cancel(gradmill_context *context, const char *folder)
{
    return gm_pool_folder_status(context, folder);
}

gradmill_status gm_pool_folder_verify(gradmill_context *context, const char *folder,
                                      gradmill_options options)
{
    (void)options;
    return gm_pool_folder_status(context, folder);
}

gradmill_status gm_pool_folder_fetch(gradmill_context *context, const char *folder,
                                     gradmill_options options)
{
    return gm_pool_folder_verify(context, folder, options);
}
