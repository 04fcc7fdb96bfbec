/* Deletes a buyer's dataset once the broker says that no job needs it, and otherwise after a week
   without use. Only the broker can tell a job's end from a wait between two of its leases. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"

enum {
    QUIET_S =
        10, /* The broker is asked about a dataset this long after its last use or question. */
    ANSWER_MS = 5000,
    LEAVING_ANSWER_MS = 500,
};

static bool notes_path_make(const struct gm_runner *runner, char out[static GM_PATH_MAX])
{
    return runner->config.folder != NULL &&
           snprintf(out, GM_PATH_MAX, "%s/last-use", runner->config.folder) < GM_PATH_MAX;
}

void gm_runner_data_load(struct gm_runner *runner)
{
    char path[GM_PATH_MAX];
    if (notes_path_make(runner, path))
        gm_data_sets_notes_load(&runner->data, path);
}

static void unneeded_drop(struct gm_runner *runner, uint64_t now_unix_s, bool leaves)
{
    struct gm_hash roots[GM_UNNEEDED_MAX], root;
    struct gm_reply reply;
    const size_t count =
        gm_data_sets_idle_list(&runner->data, leaves ? UINT64_MAX : now_unix_s - QUIET_S,
                               now_unix_s, roots, GM_UNNEEDED_MAX);
    const struct gm_message ask = {.type = GM_MESSAGE_UNNEEDED_ASK,
                                   .unneeded_ask.roots = {roots->bytes, count * sizeof *roots}};
    if (count == 0 || gm_client_call(runner->config.client, GM_PORT_CONTROL, &ask,
                                     leaves ? LEAVING_ANSWER_MS : ANSWER_MS, &reply, NULL) != GM_OK)
        return;
    const struct gm_bytes *unneeded = &reply.message.unneeded.roots;
    for (size_t at = 0; reply.message.type == GM_MESSAGE_UNNEEDED && at < unneeded->size_bytes;
         at += sizeof root) {
        memcpy(root.bytes, unneeded->data + at, sizeof root);
        gm_data_sets_idle_drop(&runner->data, &root);
    }
    gm_reply_fini(&reply);
}

void gm_runner_data_tidy(struct gm_runner *runner, bool leaves)
{
    const uint64_t now_unix_s = gm_clock_unix_s();
    char path[GM_PATH_MAX];
    gm_data_sets_expire(&runner->data, now_unix_s);
    unneeded_drop(runner, now_unix_s, leaves);
    if (notes_path_make(runner, path))
        gm_data_sets_notes_save(&runner->data, path);
}
