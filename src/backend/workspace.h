/* One block of device memory for everything that runs in turn. A job's gradients, reductions,
   update, evaluation and decoding never run at the same time, so together they need only as much
   temporary memory as the largest of them, and all can stay prepared.

   The block grows on demand. Whenever it is freed or replaced, its users are evicted first. */
#ifndef GM_BACKEND_WORKSPACE_H
#define GM_BACKEND_WORKSPACE_H

#include "backend/backend.h"

/* Something that holds addresses in the block. It starts zeroed. */
struct gm_workspace_user {
    struct gm_workspace *workspace; /* NULL: it has not joined one */
    struct gm_workspace_user *next;
    void (*evict)(void *ctx);
    void *ctx;
};

/* It starts zeroed but for the device, and ends with gm_workspace_release. */
struct gm_workspace {
    struct gm_device *device;
    struct gm_buffer *buffer; /* NULL: none */
    struct gm_workspace_user *users;
};

/* Makes the block at least this large. After a failure there is none. */
enum gm_status gm_workspace_reserve(struct gm_workspace *workspace, uint64_t size_bytes,
                                    struct gm_error *err) GM_MUST_USE;
/* Frees the block, and returns whether there was one. */
bool gm_workspace_release(struct gm_workspace *workspace);

/* `evict` must give up the user's addresses, and call gm_workspace_leave. */
void gm_workspace_join(struct gm_workspace *workspace, struct gm_workspace_user *user,
                       void (*evict)(void *ctx), void *ctx);
void gm_workspace_leave(struct gm_workspace_user *user); /* also if it has not joined */

/* Whether a device has refused memory, by its owner's limit or for lack of it. */
static inline bool gm_memory_is_short(enum gm_status status)
{
    return status == GM_LIMIT || status == GM_NO_MEMORY;
}

#endif
