#include "backends/common/workspace.h"

#include <assert.h>

enum gm_status gm_workspace_reserve(struct gm_workspace *workspace, uint64_t size_bytes,
                                    struct gm_error *err)
{
    struct gm_device *device = workspace->device;
    if (workspace->buffer != NULL && workspace->buffer->size_bytes >= size_bytes)
        return GM_OK;
    (void)gm_workspace_release(workspace);
    return device->ops->buffer_new(device, size_bytes, &workspace->buffer, err);
}

bool gm_workspace_release(struct gm_workspace *workspace)
{
    if (workspace->buffer == NULL)
        return false;
    while (workspace->users != NULL)
        workspace->users->evict(workspace->users->ctx);
    workspace->device->ops->buffer_free(workspace->buffer);
    workspace->buffer = NULL;
    return true;
}

void gm_workspace_join(struct gm_workspace *workspace, struct gm_workspace_user *user,
                       void (*evict)(void *ctx), void *ctx)
{
    assert(workspace->buffer != NULL && user->workspace == NULL);
    *user = (struct gm_workspace_user){workspace, workspace->users, evict, ctx};
    workspace->users = user;
}

void gm_workspace_leave(struct gm_workspace_user *user)
{
    if (user->workspace == NULL)
        return;
    struct gm_workspace_user **link = &user->workspace->users;
    while (*link != user)
        link = &(*link)->next;
    *link = user->next;
    user->workspace = NULL;
}
