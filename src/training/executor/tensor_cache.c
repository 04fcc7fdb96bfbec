#include "training/executor/tensor_cache.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"

enum { NUMBER_BYTES = 8 };

/* A loss, a count. They are needed most when matrices are not, so to weigh them against one another
   would cost a matrix its place for a number's sake, and back, every step. */
static bool is_number(uint64_t size_bytes)
{
    return size_bytes <= NUMBER_BYTES;
}

static uint64_t weight(const struct gm_buffer *buffer)
{
    return is_number(buffer->size_bytes) ? 0 : buffer->size_bytes;
}

void gm_tensor_cache_init(struct gm_tensor_cache *cache, struct gm_device *device)
{
    *cache = (struct gm_tensor_cache){.device = device, .data_tasks = 1};
}

void gm_tensor_cache_fini(struct gm_tensor_cache *cache)
{
    for (size_t i = 0; i < cache->count; i++)
        cache->device->ops->buffer_free(cache->places[i].buffer);
    gm_mem_free(cache->places);
    gm_mem_free(cache->keys);
    gm_mem_free(cache->sizes);
    *cache = (struct gm_tensor_cache){0};
}

/* ---- tags ---- */

enum { TAG_EMPTY, TAG_BUSY, TAG_FIRST };

static uint8_t tag_of(uint64_t number)
{
    return (uint8_t)(TAG_FIRST + (number * 0x9e3779b97f4a7c15U >> 32) % (256 - TAG_FIRST));
}

static uint8_t root_tag(const struct gm_hash *root)
{
    return tag_of(gm_load_u64(root->bytes));
}

static size_t hint_of(uint64_t key)
{
    return (size_t)(key * 0x9e3779b97f4a7c15U >> (64 - GM_CACHE_HINT_BITS));
}

static bool may_go(const struct gm_cached_tensor *place)
{
    return place->state == GM_CACHED_SPARE ||
           (place->state == GM_CACHED_TENSOR && place->holds == 0);
}

/* Due after every change of a place's state, and of whether it is held. */
static void tags_update(struct gm_tensor_cache *cache, const struct gm_cached_tensor *place)
{
    const size_t i = (size_t)(place - cache->places);
    const bool named = place->state == GM_CACHED_TENSOR || place->state == GM_CACHED_SPOILED;
    const uint64_t key = named ? gm_load_u64(place->root.bytes) : (uintptr_t)place->buffer;
    cache->keys[i] = tag_of(key);
    cache->hints[hint_of(key)] = (uint16_t)i;
    cache->sizes[i] = may_go(place)                     ? tag_of(place->buffer->size_bytes)
                      : place->state == GM_CACHED_EMPTY ? TAG_EMPTY
                                                        : TAG_BUSY;
}

static void place_set(struct gm_tensor_cache *cache, struct gm_cached_tensor *place,
                      struct gm_cached_tensor value)
{
    *place = value;
    tags_update(cache, place);
}

/* The next place with this tag behind `after`, or the first for NULL. NULL: there is none. */
static struct gm_cached_tensor *tagged(const struct gm_tensor_cache *cache, const uint8_t *tags,
                                       uint8_t tag, const struct gm_cached_tensor *after)
{
    const size_t first = after != NULL ? (size_t)(after - cache->places) + 1 : 0;
    const uint8_t *found =
        first < cache->count ? memchr(tags + first, tag, cache->count - first) : NULL;
    return found != NULL ? &cache->places[found - tags] : NULL;
}

/* ---- what is there ---- */

/* Tensors of different shapes may share a root: a root names the bytes of the tiles. Without `desc`
   any will do. */
static bool place_has(const struct gm_cached_tensor *place, enum gm_cached_state state,
                      const struct gm_hash *root, const struct gm_tensor_desc *desc)
{
    return place->state == state && gm_hash_equal(&place->root, root) &&
           (desc == NULL || gm_tensor_desc_equal(&place->desc, desc));
}

static struct gm_cached_tensor *find_in_state(struct gm_tensor_cache *cache,
                                              enum gm_cached_state state,
                                              const struct gm_hash *root,
                                              const struct gm_tensor_desc *desc)
{
    const uint8_t tag = root_tag(root);
    struct gm_cached_tensor *place = NULL;
    while ((place = tagged(cache, cache->keys, tag, place)) != NULL) {
        if (place_has(place, state, root, desc))
            break;
    }
    return place;
}

struct gm_cached_tensor *gm_tensor_cache_find_root(struct gm_tensor_cache *cache,
                                                   const struct gm_hash *root)
{
    return find_in_state(cache, GM_CACHED_TENSOR, root, NULL);
}

struct gm_cached_tensor *gm_tensor_cache_find(struct gm_tensor_cache *cache,
                                              const struct gm_hash *root,
                                              const struct gm_tensor_desc *desc)
{
    const size_t hint = cache->hints[hint_of(gm_load_u64(root->bytes))];
    if (hint < cache->count && place_has(&cache->places[hint], GM_CACHED_TENSOR, root, desc))
        return &cache->places[hint];
    return find_in_state(cache, GM_CACHED_TENSOR, root, desc);
}

bool gm_tensor_cache_hold(struct gm_tensor_cache *cache, const struct gm_hash *root,
                          const struct gm_tensor_desc *desc)
{
    struct gm_cached_tensor *place = gm_tensor_cache_find(cache, root, desc);
    if (place == NULL)
        return false;
    if (place->made && place->holds == 0)
        cache->recalls = true;
    place->holds++;
    place->used = cache->clock;
    tags_update(cache, place);
    return true;
}

void gm_tensor_cache_release(struct gm_tensor_cache *cache, const struct gm_hash *root,
                             const struct gm_tensor_desc *desc)
{
    /* A spoiled copy goes first, so a sound one is never held by fewer than use it. */
    struct gm_cached_tensor *place =
        cache->spoiled_count == 0 ? NULL : find_in_state(cache, GM_CACHED_SPOILED, root, desc);
    if (place == NULL)
        place = gm_tensor_cache_find(cache, root, desc);
    assert(place != NULL && place->holds > 0);
    if (--place->holds == 0 && place->state == GM_CACHED_SPOILED) {
        place->state = GM_CACHED_SPARE;
        cache->spoiled_count--;
    }
    tags_update(cache, place);
}

void gm_tensor_cache_spoil(struct gm_tensor_cache *cache, struct gm_cached_tensor *place)
{
    assert(place->holds > 0);
    place->state = GM_CACHED_SPOILED;
    cache->spoiled_count++;
}

/* ---- room ---- */

void gm_tensor_cache_tick(struct gm_tensor_cache *cache)
{
    cache->clock++;
}

static bool is_frozen(const struct gm_tensor_cache *cache, const struct gm_cached_tensor *place)
{
    return place->frozen_in != 0 && place->frozen_in == cache->data_tasks;
}

void gm_tensor_cache_need(struct gm_tensor_cache *cache, uint64_t size_bytes)
{
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_cached_tensor *place = &cache->places[i];
        if (place->state != GM_CACHED_EMPTY && !may_go(place) && !is_frozen(cache, place))
            size_bytes += weight(place->buffer);
    }
    if (size_bytes > cache->bytes_max)
        cache->bytes_max = size_bytes;
}

static bool fits(const struct gm_tensor_cache *cache, uint64_t size_bytes)
{
    return cache->bytes_max == 0 || is_number(size_bytes) ||
           (size_bytes <= cache->bytes_max && cache->bytes <= cache->bytes_max - size_bytes);
}

/* Whether `a`, which stands before it, is to stay longer than `b`. Where nothing is ever recalled
   the first place is as good as any, and who always takes the first comes back to the same ones
   soonest. Else what was used last is kept: a house worker's state for the next update. */
static bool is_dearer(const struct gm_tensor_cache *cache, const struct gm_cached_tensor *a,
                      const struct gm_cached_tensor *b)
{
    if (is_frozen(cache, a) != is_frozen(cache, b))
        return is_frozen(cache, a);
    return cache->recalls && !is_number(a->buffer->size_bytes) && a->used > b->used;
}

/* The buffer of this size that is taken over first, on one side. NULL: none can be. */
static struct gm_cached_tensor *choose(const struct gm_tensor_cache *cache, bool host,
                                       uint64_t size_bytes)
{
    const uint8_t tag = tag_of(size_bytes);
    struct gm_cached_tensor *found = NULL, *place = NULL;
    while ((place = tagged(cache, cache->sizes, tag, place)) != NULL) {
        if (is_frozen(cache, place) || (found != NULL && !is_dearer(cache, found, place)) ||
            place->buffer->host != host || place->buffer->size_bytes != size_bytes)
            continue;
        found = place;
        if (cache->recycles || !cache->recalls || found->used == 0)
            break; /* none is cheaper */
    }
    return found;
}

static void place_clear(struct gm_tensor_cache *cache, struct gm_cached_tensor *place)
{
    cache->bytes -= weight(place->buffer);
    cache->device->ops->buffer_free(place->buffer);
    place_set(cache, place, (struct gm_cached_tensor){.state = GM_CACHED_EMPTY});
}

bool gm_tensor_cache_drop_one(struct gm_tensor_cache *cache, bool host, bool frozen_too)
{
    struct gm_cached_tensor *found = NULL;
    for (size_t i = 0; i < cache->count; i++) {
        struct gm_cached_tensor *place = &cache->places[i];
        if (may_go(place) && place->buffer->host == host &&
            (frozen_too || !is_frozen(cache, place)) &&
            (found == NULL || is_dearer(cache, found, place)))
            found = place;
    }
    if (found != NULL)
        place_clear(cache, found);
    return found != NULL;
}

uint64_t gm_tensor_cache_device_bytes(const struct gm_tensor_cache *cache)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_buffer *buffer = cache->places[i].buffer;
        bytes += buffer != NULL && !buffer->host ? buffer->size_bytes : 0;
    }
    return bytes;
}

/* ---- buffers ---- */

static struct gm_cached_tensor *lent_find(struct gm_tensor_cache *cache,
                                          const struct gm_buffer *buffer)
{
    const uint8_t tag = tag_of((uintptr_t)buffer);
    struct gm_cached_tensor *place = &cache->places[cache->hints[hint_of((uintptr_t)buffer)]];
    for (const struct gm_cached_tensor *after = NULL; place->buffer != buffer; after = place) {
        place = tagged(cache, cache->keys, tag, after);
        assert(place != NULL);
    }
    assert(place->state == GM_CACHED_LENT);
    return place;
}

static bool places_grow(struct gm_tensor_cache *cache)
{
    const size_t capacity = cache->capacity == 0 ? 64 : 2 * cache->capacity;
    struct gm_cached_tensor *places = gm_mem_resize(cache->places, capacity, sizeof *places);
    uint8_t *keys = gm_mem_resize(cache->keys, capacity, 1);
    uint8_t *sizes = gm_mem_resize(cache->sizes, capacity, 1);
    cache->places = places != NULL ? places : cache->places;
    cache->keys = keys != NULL ? keys : cache->keys;
    cache->sizes = sizes != NULL ? sizes : cache->sizes;
    if (places != NULL && keys != NULL && sizes != NULL)
        cache->capacity = capacity;
    return cache->capacity == capacity;
}

/* An empty place; NULL: there is no memory. */
static struct gm_cached_tensor *place_new(struct gm_tensor_cache *cache)
{
    struct gm_cached_tensor *place = tagged(cache, cache->sizes, TAG_EMPTY, NULL);
    if (place != NULL || (cache->count == cache->capacity && !places_grow(cache)))
        return place;
    place = &cache->places[cache->count++];
    place_set(cache, place, (struct gm_cached_tensor){.state = GM_CACHED_EMPTY});
    return place;
}

static struct gm_buffer *lend(struct gm_tensor_cache *cache, struct gm_cached_tensor *place,
                              struct gm_buffer *buffer)
{
    place_set(cache, place, (struct gm_cached_tensor){.state = GM_CACHED_LENT, .buffer = buffer});
    return buffer;
}

static void spare(struct gm_tensor_cache *cache, struct gm_cached_tensor *place)
{
    place_set(cache, place,
              (struct gm_cached_tensor){.state = GM_CACHED_SPARE, .buffer = place->buffer});
}

enum gm_status gm_tensor_cache_buffer(struct gm_tensor_cache *cache, uint64_t size_bytes, bool host,
                                      struct gm_buffer **out, struct gm_error *err)
{
    const struct gm_device_ops *ops = cache->device->ops;
    struct gm_cached_tensor *place = place_new(cache); /* first, as it may move the others */
    struct gm_cached_tensor *old = choose(cache, host, size_bytes);
    if (old != NULL && (cache->recycles || old->state == GM_CACHED_SPARE || is_number(size_bytes) ||
                        !fits(cache, size_bytes))) {
        *out = lend(cache, old, old->buffer);
        return GM_OK;
    }
    if (place == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    while (!fits(cache, size_bytes) && (gm_tensor_cache_drop_one(cache, host, false) ||
                                        gm_tensor_cache_drop_one(cache, !host, false)))
        continue;
    for (;;) {
        struct gm_buffer *fresh;
        enum gm_status status =
            (host ? ops->host_buffer_new : ops->buffer_new)(cache->device, size_bytes, &fresh, err);
        if (status == GM_OK) {
            cache->bytes += weight(fresh);
            *out = lend(cache, place, fresh);
        }
        if (status != GM_LIMIT && status != GM_NO_MEMORY)
            return status;
        if (old != NULL) {
            *out = lend(cache, old, old->buffer);
            return GM_OK;
        }
        if (!gm_tensor_cache_drop_one(cache, host, false))
            return status;
    }
}

struct gm_buffer *gm_tensor_cache_take(struct gm_tensor_cache *cache,
                                       struct gm_cached_tensor *place)
{
    assert(place->state == GM_CACHED_TENSOR);
    return lend(cache, place, place->buffer);
}

void gm_tensor_cache_buffer_free(struct gm_tensor_cache *cache, struct gm_buffer *buffer)
{
    if (buffer == NULL)
        return;
    struct gm_cached_tensor *place = lent_find(cache, buffer);
    if (cache->bytes <= cache->bytes_max)
        spare(cache, place);
    else
        place_clear(cache, place);
}

enum gm_status gm_tensor_cache_move(struct gm_tensor_cache *cache, const struct gm_hash *root,
                                    const struct gm_tensor_desc *desc, struct gm_buffer *buffer,
                                    struct gm_error *err)
{
    struct gm_cached_tensor *from = gm_tensor_cache_find(cache, root, desc);
    struct gm_cached_tensor *to = lent_find(cache, buffer);
    assert(from != NULL);
    enum gm_status status =
        cache->device->ops->copy(buffer, 0, from->buffer, buffer->size_bytes, err);
    if (status != GM_OK) {
        gm_tensor_cache_buffer_free(cache, buffer);
        return status;
    }
    *to = *from;
    to->buffer = buffer;
    tags_update(cache, to);
    place_clear(cache, from);
    return GM_OK;
}

/* An old copy that nobody holds gives way: where things lie must not depend on what was left. */
void gm_tensor_cache_add(struct gm_tensor_cache *cache, const struct gm_hash *root,
                         const struct gm_tensor_desc *desc, struct gm_buffer *buffer, bool made)
{
    struct gm_cached_tensor *kept = gm_tensor_cache_find(cache, root, desc);
    if (kept != NULL && kept->holds > 0) {
        kept->holds++;
        gm_tensor_cache_buffer_free(cache, buffer);
        return;
    }
    if (kept != NULL)
        spare(cache, kept);
    struct gm_cached_tensor *place = lent_find(cache, buffer);
    *place = (struct gm_cached_tensor){.state = GM_CACHED_TENSOR,
                                       .buffer = buffer,
                                       .root = *root,
                                       .desc = *desc,
                                       .holds = 1,
                                       .made = made,
                                       .used = cache->clock};
    tags_update(cache, place);
}
