/* One block of device memory for everything that runs in turn. A job's gradients, reductions,
   update, evaluation and decoding never run at the same time, so together they need only as much
   temporary memory as the largest of them, and all can stay prepared.

   The block grows on demand. Whenever it is freed or replaced, its users are evicted first. */
#ifndef GM_BACKENDS_COMMON_WORKSPACE_H
#define GM_BACKENDS_COMMON_WORKSPACE_H

#include "backends/common/backend.h"

/* Something, such as a prepared program, that holds addresses in the workspace. It starts
   zeroed. */
struct gm_workspace_user {
    struct gm_workspace *workspace; /* NULL until the user joins a workspace */
    struct gm_workspace_user *next;
    void (*evict)(void *ctx);
    void *ctx;
};

/* Initialize a workspace by zeroing it and setting `device`. Free it with gm_workspace_release. */
struct gm_workspace {
    struct gm_device *device;
    struct gm_buffer *buffer; /* NULL while no block is allocated */
    struct gm_workspace_user *users;
};

/* Grows the workspace's block to at least this size. After a failure, no block is allocated. */
enum gm_status gm_workspace_reserve(struct gm_workspace *workspace, uint64_t size_bytes,
                                    struct gm_error *err) GM_MUST_USE;
/* Frees the block, and returns whether there was one. */
bool gm_workspace_release(struct gm_workspace *workspace);

/* Registers a user of the workspace. `evict` is called before the block is freed or replaced, and
   must drop the user's addresses and call gm_workspace_leave. */
void gm_workspace_join(struct gm_workspace *workspace, struct gm_workspace_user *user,
                       void (*evict)(void *ctx), void *ctx);
/* Unregisters a user. It does nothing if the user has not joined a workspace. */
void gm_workspace_leave(struct gm_workspace_user *user);

/* Whether a status means that a device is out of memory, or has reached its owner's memory
   limit. */
static inline bool gm_memory_is_short(enum gm_status status)
{
    return status == GM_LIMIT || status == GM_NO_MEMORY;
}

#endif
