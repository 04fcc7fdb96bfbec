#include "source/data_sets.h"

#include <string.h>

#include "base/mem.h"
#include "trust/blake3/blake3.h"

static enum gm_status locks_make(struct gm_data_sets *sets, struct gm_error *err)
{
    bool fetching = pthread_mutex_init(&sets->fetching, NULL) == 0;
    bool lock = fetching && pthread_mutex_init(&sets->lock, NULL) == 0;
    if (lock && pthread_cond_init(&sets->unread, NULL) == 0)
        return GM_OK;
    if (lock)
        (void)pthread_mutex_destroy(&sets->lock);
    if (fetching)
        (void)pthread_mutex_destroy(&sets->fetching);
    return gm_error_set(err, GM_NO_MEMORY, "datasets: not enough memory");
}

/* ---- what is kept; under the lock ---- */

/* Takes the entry out of the list, and keeps its hold. */
static struct gm_data_set entry_remove(struct gm_data_sets *sets, size_t at)
{
    const struct gm_data_set set = sets->sets[at];
    sets->count--;
    memmove(sets->sets + at, sets->sets + at + 1, (sets->count - at) * sizeof *sets->sets);
    return set;
}

/* The last one as a rule, when a tensor is read in pieces. `count`: it is not kept. */
static size_t entry_find(const struct gm_data_sets *sets, const struct gm_hash *root)
{
    for (size_t i = sets->count; i-- > 0;) {
        if (gm_hash_equal(&sets->sets[i].root, root))
            return i;
    }
    return sets->count;
}

bool gm_data_sets_drop_oldest(struct gm_data_sets *sets)
{
    (void)pthread_mutex_lock(&sets->lock);
    const bool any = sets->count > 0;
    if (any) {
        const struct gm_data_set oldest = entry_remove(sets, 0);
        gm_blob_store_release(sets->store, &oldest.root);
    }
    (void)pthread_mutex_unlock(&sets->lock);
    return any;
}

void gm_data_sets_forget(struct gm_data_sets *sets, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&sets->lock);
    const size_t at = entry_find(sets, root);
    if (at < sets->count) {
        (void)entry_remove(sets, at);
        gm_blob_store_release(sets->store, root);
    }
    (void)pthread_mutex_unlock(&sets->lock);
}

bool gm_data_sets_have(struct gm_data_sets *sets, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&sets->lock);
    const bool have = entry_find(sets, root) < sets->count;
    (void)pthread_mutex_unlock(&sets->lock);
    return have;
}

/* Makes it the newest and holds it once more, for a reader; false: it is not kept. */
static bool kept_hold(struct gm_data_sets *sets, const struct gm_hash *root, bool *doubtful)
{
    (void)pthread_mutex_lock(&sets->lock);
    const size_t at = entry_find(sets, root);
    const bool held = at < sets->count && gm_blob_store_hold(sets->store, root);
    if (held) {
        const struct gm_data_set set = entry_remove(sets, at);
        *doubtful = set.doubtful;
        sets->sets[sets->count++] = set;
        sets->reading++;
    }
    (void)pthread_mutex_unlock(&sets->lock);
    return held;
}

/* Takes over the caller's hold, and with `reader` holds it once more for one. */
static enum gm_status kept_add(struct gm_data_sets *sets, const struct gm_hash *root, bool reader,
                               struct gm_error *err)
{
    enum gm_status status = GM_OK;
    (void)pthread_mutex_lock(&sets->lock);
    if (entry_find(sets, root) < sets->count) { /* it came from the Hub and the broker at once */
        sets->reading += reader;
        (void)pthread_mutex_unlock(&sets->lock);
        return GM_OK;
    }
    if (sets->count == sets->capacity) {
        const size_t capacity = 2 * sets->capacity + 16;
        struct gm_data_set *more = gm_mem_resize(sets->sets, capacity, sizeof *more);
        if (more == NULL) {
            status = gm_error_set(err, GM_NO_MEMORY, "datasets: not enough memory");
        } else {
            sets->sets = more;
            sets->capacity = capacity;
        }
    }
    if (status == GM_OK)
        sets->sets[sets->count++] = (struct gm_data_set){*root, !reader};
    if (status == GM_OK && reader)
        sets->reading += gm_blob_store_hold(sets->store, root);
    if (status != GM_OK)
        gm_blob_store_release(sets->store, root);
    (void)pthread_mutex_unlock(&sets->lock);
    return status;
}

static void reader_done(struct gm_data_sets *sets, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&sets->lock);
    gm_blob_store_release(sets->store, root);
    sets->reading--;
    if (sets->reading == 0)
        (void)pthread_cond_broadcast(&sets->unread);
    (void)pthread_mutex_unlock(&sets->lock);
}

enum gm_status gm_data_sets_add(struct gm_data_sets *sets, const struct gm_hash *root,
                                struct gm_error *err)
{
    GM_TRY(kept_add(sets, root, true, err));
    reader_done(sets, root);
    return GM_OK;
}

/* When nothing is kept any more no new readers come: what the last ones hold is free soon. */
static void readers_await(struct gm_data_sets *sets)
{
    (void)pthread_mutex_lock(&sets->lock);
    while (sets->reading > 0)
        (void)pthread_cond_wait(&sets->unread, &sets->lock);
    (void)pthread_mutex_unlock(&sets->lock);
}

/* ---- fetching; one at a time ---- */

static void part_release(struct gm_data_sets *sets)
{
    if (sets->part_held)
        gm_blob_store_release(sets->store, &sets->part);
    sets->part_held = false;
}

/* On success the data set is held once, whatever was left of an earlier try. */
static enum gm_status blob_fetch(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                 const struct gm_hash *root, struct gm_error *err)
{
    bool held = false;
    enum gm_status status = gm_transfer_get_stored(transfer, root, sets->store, &held, err);
    if (!held)
        return status;
    part_release(sets); /* after the new hold: what came stays */
    if (status != GM_OK) {
        sets->part = *root;
        sets->part_held = true;
    }
    return status;
}

/* On success it is held for a reader. Others may have fetched it while this one waited. */
static enum gm_status set_fetch(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                const struct gm_hash *root, bool *doubtful, struct gm_error *err)
{
    if (kept_hold(sets, root, doubtful))
        return GM_OK;
    enum gm_status status;
    bool unread = false; /* nothing was kept or read when it was tried last */
    while ((status = blob_fetch(sets, transfer, root, err)) == GM_NO_SPACE) {
        if (gm_data_sets_drop_oldest(sets))
            continue;
        if (!unread) { /* the last reader may have gone since: that, too, is worth another try */
            readers_await(sets);
            unread = true;
            continue;
        }
        if (!sets->part_held || gm_hash_equal(&sets->part, root))
            return status;
        part_release(sets);
    }
    if (status == GM_OK)
        status = kept_add(sets, root, true, err);
    return status;
}

/* ---- reading ---- */

/* What a power cut left may have its size and not its bytes. */
static enum gm_status whole_check(struct gm_data_sets *sets, const struct gm_hash *root,
                                  struct gm_error *err)
{
    uint64_t size_bytes = 0;
    struct gm_blake3 hasher;
    uint8_t *piece = gm_mem_new(1, GM_BLOB_PIECE_BYTES);
    enum gm_status status =
        piece != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "datasets: not enough memory");
    (void)gm_blob_store_has(sets->store, root, &size_bytes);
    gm_blake3_init(&hasher);
    for (uint64_t i = 0; i < gm_blob_piece_count(size_bytes) && status == GM_OK; i++) {
        const size_t bytes = gm_blob_piece_bytes(size_bytes, i);
        status = gm_blob_store_read(sets->store, root, i * GM_BLOB_PIECE_BYTES, piece, bytes, err);
        if (status == GM_OK)
            gm_blake3_update(&hasher, piece, bytes);
    }
    gm_mem_free(piece);
    const struct gm_hash found = gm_blake3_final(&hasher);
    if (status != GM_OK || gm_hash_equal(&found, root))
        return status;
    return gm_error_set(err, GM_UNTRUSTED, "a dataset has changed");
}

static void doubt_end(struct gm_data_sets *sets, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&sets->lock);
    const size_t at = entry_find(sets, root);
    if (at < sets->count)
        sets->sets[at].doubtful = false;
    (void)pthread_mutex_unlock(&sets->lock);
}

/* *damaged: it is here, and cannot be read as it came. */
static enum gm_status set_read(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                               const struct gm_hash *root, uint64_t offset_bytes, void *out,
                               uint64_t size_bytes, bool *damaged, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    bool doubtful = false;
    *damaged = false;
    if (!kept_hold(sets, root, &doubtful)) {
        (void)pthread_mutex_lock(&sets->fetching);
        status = set_fetch(sets, transfer, root, &doubtful, err);
        (void)pthread_mutex_unlock(&sets->fetching);
    }
    if (status != GM_OK)
        return status;
    if (doubtful) {
        status = whole_check(sets, root, err);
        if (status == GM_OK)
            doubt_end(sets, root);
    }
    if (status == GM_OK)
        status = gm_blob_store_read(sets->store, root, offset_bytes, out, size_bytes, err);
    *damaged = status != GM_OK && status != GM_NO_MEMORY;
    reader_done(sets, root);
    return status;
}

enum gm_status gm_data_sets_read(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                 const struct gm_hash *root, uint64_t offset_bytes, void *out,
                                 uint64_t size_bytes, struct gm_error *err)
{
    bool damaged;
    enum gm_status status =
        set_read(sets, transfer, root, offset_bytes, out, size_bytes, &damaged, err);
    if (!damaged)
        return status;
    gm_data_sets_forget(sets, root);
    return set_read(sets, transfer, root, offset_bytes, out, size_bytes, &damaged, err);
}

/* ---- life ---- */

/* What others left: all that is whole, and one that was on its way. */
static enum gm_status store_take(struct gm_data_sets *sets, struct gm_error *err)
{
    struct gm_hash root;
    while (gm_blob_store_idle(sets->store, &root) && gm_blob_store_hold(sets->store, &root)) {
        if (gm_blob_store_has(sets->store, &root, NULL)) {
            GM_TRY(kept_add(sets, &root, false, err));
            continue;
        }
        part_release(sets);
        sets->part = root;
        sets->part_held = true;
    }
    return GM_OK;
}

enum gm_status gm_data_sets_init(struct gm_data_sets *sets, struct gm_blob_store *store,
                                 struct gm_error *err)
{
    *sets = (struct gm_data_sets){.store = store};
    GM_TRY(locks_make(sets, err));
    enum gm_status status = store != NULL ? store_take(sets, err) : GM_OK;
    if (status != GM_OK)
        gm_data_sets_fini(sets);
    return status;
}

void gm_data_sets_fini(struct gm_data_sets *sets)
{
    gm_mem_free(sets->sets);
    (void)pthread_cond_destroy(&sets->unread);
    (void)pthread_mutex_destroy(&sets->lock);
    (void)pthread_mutex_destroy(&sets->fetching);
}
