/* Tensors on a device, found by their root, and the buffers they lie in. What is held stays; the
   rest gives way when room is wanted.

   A buffer outlives its tensor: the next one of the same size takes it over. Which one it takes
   follows from what was run and from nothing else, so that every step of a job soon finds the
   addresses of an earlier one, and the device is asked for no memory. */
#ifndef GM_EXECUTOR_TENSOR_CACHE_H
#define GM_EXECUTOR_TENSOR_CACHE_H

#include "backends/common/backend.h"
#include "foundations/trust/hash.h"

enum gm_cached_state {
    GM_CACHED_EMPTY,   /* there is no buffer */
    GM_CACHED_SPARE,   /* there is, with nothing in it */
    GM_CACHED_LENT,    /* it was handed out */
    GM_CACHED_TENSOR,  /* it holds the tensor that is named */
    GM_CACHED_SPOILED, /* it no longer does, and becomes spare when the last hold is released */
};

struct gm_cached_tensor {
    enum gm_cached_state state;
    struct gm_buffer *buffer;
    struct gm_hash root;
    struct gm_tensor_desc desc;
    uint32_t holds;
    bool made;          /* here, by a run, and not fetched */
    uint64_t used;      /* the cache's clock then */
    uint64_t frozen_in; /* the last task on data that read it as a frozen tensor; 0: none */
};

enum { GM_CACHE_HINT_BITS = 15 };

struct gm_tensor_cache {
    struct gm_device *device;
    struct gm_cached_tensor *places; /* a buffer keeps its place for life */
    size_t count;
    size_t capacity;
    uint64_t clock;
    uint64_t data_tasks; /* so far; the frozen tensors of the last one give way last */
    bool recalls;        /* what was made and let go has been asked for again */
    bool recycles;       /* nothing that was let go is wanted again, but for frozen tensors */
    uint64_t bytes;      /* of all buffers, but for single numbers */
    uint64_t bytes_max;  /* that were ever needed at once; 0: nothing has run yet */
    size_t spoiled_count;
    /* A job has thousands of tensors, so places are searched by memchr in two arrays of one byte
       for each: a hash of what it is found by, and one of its size if it can be given away. */
    uint8_t *keys, *sizes;
    /* The place that last had a key with this hash, which saves most of the searches that succeed.
       A hint may be wrong, so a place's number may be cut off. */
    uint16_t hints[1 << GM_CACHE_HINT_BITS];
};

void gm_tensor_cache_init(struct gm_tensor_cache *cache, struct gm_device *device);
void gm_tensor_cache_fini(struct gm_tensor_cache *cache);

/* NULL: not kept. The place is valid until the cache changes. */
struct gm_cached_tensor *gm_tensor_cache_find(struct gm_tensor_cache *cache,
                                              const struct gm_hash *root,
                                              const struct gm_tensor_desc *desc);
/* By root alone, whatever its shape. */
struct gm_cached_tensor *gm_tensor_cache_find_root(struct gm_tensor_cache *cache,
                                                   const struct gm_hash *root);

/* What is held or added from now on is newer than all before. Between two calls nothing is. */
void gm_tensor_cache_tick(struct gm_tensor_cache *cache);
/* So much is needed beside what is held: from now on the cache may take as much. The caller counts
   the frozen tensors of the last task on data, whether they are held or not. */
void gm_tensor_cache_need(struct gm_tensor_cache *cache, uint64_t size_bytes);

/* A buffer of the device, or a host buffer; an old one where there is one to spare: its content is
   not defined. When memory is short, only buffers on the same side give way, and no frozen tensor.
   The caller owns it. */
enum gm_status gm_tensor_cache_buffer(struct gm_tensor_cache *cache, uint64_t size_bytes, bool host,
                                      struct gm_buffer **out, struct gm_error *err) GM_MUST_USE;
/* The same out of a place, with its content: the tensor is no longer kept, nor held. */
struct gm_buffer *gm_tensor_cache_take(struct gm_tensor_cache *cache,
                                       struct gm_cached_tensor *place);
/* Gives such a buffer back. NULL is allowed. */
void gm_tensor_cache_buffer_free(struct gm_tensor_cache *cache, struct gm_buffer *buffer);

/* Takes such a buffer over; its tensor is held once. When the same is held already, it is held once
   more, and the buffer goes back. */
void gm_tensor_cache_add(struct gm_tensor_cache *cache, const struct gm_hash *root,
                         const struct gm_tensor_desc *desc, struct gm_buffer *buffer, bool made);
/* Copies a tensor that is kept into such a buffer, which takes the place of the tensor's own. That
   one is freed, as its room is wanted. After a failure the new buffer goes back. */
enum gm_status gm_tensor_cache_move(struct gm_tensor_cache *cache, const struct gm_hash *root,
                                    const struct gm_tensor_desc *desc, struct gm_buffer *buffer,
                                    struct gm_error *err) GM_MUST_USE;
/* False: it is not kept. */
bool gm_tensor_cache_hold(struct gm_tensor_cache *cache, const struct gm_hash *root,
                          const struct gm_tensor_desc *desc);
void gm_tensor_cache_release(struct gm_tensor_cache *cache, const struct gm_hash *root,
                             const struct gm_tensor_desc *desc);

/* A held tensor's bytes can no longer be trusted: it is not found any more, but is released as
   before. */
void gm_tensor_cache_spoil(struct gm_tensor_cache *cache, struct gm_cached_tensor *place);

/* Frees a buffer that nobody holds, on one side. Frozen tensors go last, and only if `frozen_too`.
   False: there is none. */
bool gm_tensor_cache_drop_one(struct gm_tensor_cache *cache, bool host, bool frozen_too);
uint64_t gm_tensor_cache_device_bytes(const struct gm_tensor_cache *cache);

#endif
