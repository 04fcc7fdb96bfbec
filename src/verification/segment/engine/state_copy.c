#include "verification/segment/engine/state_copy.h"

#include <assert.h>
#include <pthread.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "verification/segment/engine/state.h"

enum { ALIGN_BYTES = 64 };

struct gm_state_pool {
    pthread_mutex_t lock;
    uint32_t users; /* counts the owner and the copies that are in use */
    bool closed;    /* The owner has freed the pool, so returned copies are not kept for reuse. */
    struct gm_state_copy *spare; /* a linked list of copies for reuse */
    uint32_t count;
    uint64_t data_bytes;
    struct tensor {
        struct gm_tensor_desc desc;
        struct gm_tile_layout layout;
        uint64_t at_bytes;
    } tensors[];
};

struct gm_state_copy {
    struct gm_state_pool *pool;
    struct gm_state_copy *next; /* the next copy in the pool's list of spares */
    atomic_uint references;
    uint8_t *data;
    struct gm_hash roots[];
};

/* ---- the pool ---- */

static enum gm_status tensor_offsets_assign(struct gm_state_pool *pool,
                                            const struct gm_program *update, struct gm_error *err)
{
    for (uint32_t i = 0; i < pool->count; i++) {
        struct tensor *tensor = &pool->tensors[i];
        tensor->desc = update->values[update->outputs[i].value];
        tensor->at_bytes = pool->data_bytes;
        GM_TRY(gm_tensor_layout(&tensor->desc, &tensor->layout, err));
        const uint64_t lines = (tensor->layout.data_bytes + ALIGN_BYTES - 1) / ALIGN_BYTES;
        if (!gm_u64_add(pool->data_bytes, lines * ALIGN_BYTES, &pool->data_bytes))
            return gm_error_set(err, GM_LIMIT, "the job's state is too large");
    }
    return GM_OK;
}

enum gm_status gm_state_pool_new(const struct gm_program *update, uint32_t count,
                                 struct gm_state_pool **out, struct gm_error *err)
{
    struct gm_state_pool *pool = gm_mem_new(1, sizeof *pool + count * sizeof *pool->tensors);
    if (pool == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    pool->users = 1;
    pool->count = count;
    const enum gm_status status = tensor_offsets_assign(pool, update, err);
    if (status != GM_OK) {
        gm_mem_free(pool);
        return status;
    }
    (void)pthread_mutex_init(&pool->lock, NULL);
    *out = pool;
    return GM_OK;
}

/* Drops one user of the pool: a copy that is returned, or the owner if `copy` is NULL. */
static void pool_unref(struct gm_state_pool *pool, struct gm_state_copy *copy)
{
    struct gm_state_copy *gone = NULL;
    (void)pthread_mutex_lock(&pool->lock);
    if (copy == NULL) {
        pool->closed = true;
    } else {
        copy->next = pool->spare;
        pool->spare = copy;
    }
    if (pool->closed) {
        gone = pool->spare;
        pool->spare = NULL;
    }
    const bool last = --pool->users == 0;
    (void)pthread_mutex_unlock(&pool->lock);
    for (struct gm_state_copy *next; gone != NULL; gone = next) {
        next = gone->next;
        gm_mem_free(gone->data);
        gm_mem_free(gone);
    }
    if (last) {
        (void)pthread_mutex_destroy(&pool->lock);
        gm_mem_free(pool);
    }
}

void gm_state_pool_free(struct gm_state_pool *pool)
{
    if (pool != NULL)
        pool_unref(pool, NULL);
}

static struct gm_state_copy *copy_new(struct gm_state_pool *pool)
{
    struct gm_state_copy *copy = gm_mem_new(1, sizeof *copy + pool->count * sizeof *copy->roots);
    uint8_t *data = gm_mem_new(pool->data_bytes, 1);
    if (copy == NULL || data == NULL) {
        gm_mem_free(copy);
        gm_mem_free(data);
        return NULL;
    }
    copy->pool = pool;
    copy->data = data;
    return copy;
}

/* Returns a spare or new copy, or NULL if memory runs out. */
static struct gm_state_copy *copy_reuse_or_allocate(struct gm_state_pool *pool)
{
    (void)pthread_mutex_lock(&pool->lock);
    struct gm_state_copy *copy = pool->spare;
    if (copy != NULL)
        pool->spare = copy->next;
    else
        copy = copy_new(pool);
    pool->users += copy != NULL;
    (void)pthread_mutex_unlock(&pool->lock);
    return copy;
}

enum gm_status gm_state_pool_copy(struct gm_state_pool *pool, struct gm_executor *executor,
                                  const struct gm_hash *roots, struct gm_state_copy **out,
                                  struct gm_error *err)
{
    struct gm_state_copy *copy = copy_reuse_or_allocate(pool);
    if (copy == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough host memory for a copy of the state");
    atomic_store(&copy->references, 1);
    memcpy(copy->roots, roots, pool->count * sizeof *roots);
    for (uint32_t i = 0; i < pool->count; i++) {
        const struct gm_tensor tensor = gm_state_copy_tensor(copy, i);
        const enum gm_status status =
            gm_executor_get(executor, &roots[i], &tensor.desc, tensor.data, err);
        if (status != GM_OK) {
            gm_state_copy_free(copy);
            return status;
        }
    }
    *out = copy;
    return GM_OK;
}

/* ---- a copy ---- */

enum gm_status gm_state_copy_new(const struct gm_program *program, uint32_t count,
                                 struct gm_executor *executor, const struct gm_hash *roots,
                                 struct gm_state_copy **out, struct gm_error *err)
{
    struct gm_state_pool *pool = NULL;
    GM_TRY(gm_state_pool_new(program, count, &pool, err));
    const enum gm_status status = gm_state_pool_copy(pool, executor, roots, out, err);
    gm_state_pool_free(pool);
    return status;
}

struct gm_state_copy *gm_state_copy_ref(struct gm_state_copy *copy)
{
    atomic_fetch_add(&copy->references, 1);
    return copy;
}

void gm_state_copy_free(struct gm_state_copy *copy)
{
    if (copy != NULL && atomic_fetch_sub(&copy->references, 1) == 1)
        pool_unref(copy->pool, copy);
}

uint32_t gm_state_copy_count(const struct gm_state_copy *copy)
{
    return copy->pool->count;
}

const struct gm_hash *gm_state_copy_roots(const struct gm_state_copy *copy)
{
    return copy->roots;
}

uint64_t gm_state_copy_size_bytes(const struct gm_state_copy *copy)
{
    return sizeof *copy + copy->pool->count * sizeof *copy->roots + copy->pool->data_bytes;
}

struct gm_tensor gm_state_copy_tensor(const struct gm_state_copy *copy, uint32_t tensor)
{
    const struct tensor *at = &copy->pool->tensors[tensor];
    return (struct gm_tensor){at->desc, copy->data + at->at_bytes};
}

uint64_t gm_state_copy_blob_bytes(const struct gm_state_copy *copy, uint32_t tensor)
{
    return copy->pool->tensors[tensor].layout.blob_bytes;
}

void gm_state_copy_read(const struct gm_state_copy *copy, uint32_t tensor, uint64_t offset_bytes,
                        void *out, uint64_t size_bytes)
{
    const struct tensor *at = &copy->pool->tensors[tensor];
    assert(tensor < copy->pool->count && offset_bytes + size_bytes <= at->layout.blob_bytes);
    gm_tile_pack(&at->layout, copy->data + at->at_bytes, offset_bytes, out, size_bytes);
}
