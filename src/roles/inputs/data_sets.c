#include "roles/inputs/data_sets.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

enum {
    UNUSED_S_MAX = 7 * 24 * 3600,
    NOTED_USE_S = 3600, /* The notes learn of a dataset's use only so often, to spare the disk. */
    /* A note is a root, then a kind and the Unix time of the last use as little-endian u64. */
    NOTE_BYTES = GM_HASH_SIZE + 16,
    NOTES_BYTES_MAX = 64 << 20,
};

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

static void use_note(struct gm_data_sets *sets, struct gm_data_set *set, enum gm_cached_kind kind)
{
    sets->has_news |= kind > set->kind;
    set->kind = kind > set->kind ? kind : set->kind;
    set->has_new_use = true;
    set->asked_unix_s = 0;
}

/* Makes it the newest and holds it once more, for a reader; false: it is not kept. */
static bool kept_hold(struct gm_data_sets *sets, const struct gm_hash *root,
                      enum gm_cached_kind kind, bool *doubtful)
{
    (void)pthread_mutex_lock(&sets->lock);
    const size_t at = entry_find(sets, root);
    const bool held = at < sets->count && gm_blob_store_hold(sets->store, root);
    if (held) {
        const struct gm_data_set set = entry_remove(sets, at);
        *doubtful = set.doubtful;
        sets->sets[sets->count++] = set;
        use_note(sets, &sets->sets[sets->count - 1], kind);
        sets->reading++;
    }
    (void)pthread_mutex_unlock(&sets->lock);
    return held;
}

/* Takes over the caller's hold. A blob of known kind has just come, and is held once more for its
   reader. */
static enum gm_status kept_add(struct gm_data_sets *sets, const struct gm_hash *root,
                               enum gm_cached_kind kind, struct gm_error *err)
{
    const bool reader = kind != GM_CACHED_UNKNOWN;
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
    if (status == GM_OK) {
        sets->sets[sets->count] = (struct gm_data_set){.root = *root, .doubtful = !reader};
        use_note(sets, &sets->sets[sets->count++], kind);
    }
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
    GM_TRY(kept_add(sets, root, GM_CACHED_BASE, err));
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
        gm_blob_store_release(sets->store, &sets->part.root);
    sets->part_held = false;
}

/* Takes over the caller's hold. */
static void part_keep(struct gm_data_sets *sets, const struct gm_hash *root,
                      enum gm_cached_kind kind)
{
    sets->part = (struct gm_data_set){.root = *root};
    sets->part_held = true;
    (void)pthread_mutex_lock(&sets->lock);
    use_note(sets, &sets->part, kind);
    (void)pthread_mutex_unlock(&sets->lock);
}

/* On success the data set is held once, whatever was left of an earlier try. */
static enum gm_status blob_fetch(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                 const struct gm_hash *root, enum gm_cached_kind kind,
                                 struct gm_error *err)
{
    bool held = false;
    enum gm_status status = gm_transfer_get_stored(transfer, root, sets->store, &held, err);
    if (!held)
        return status;
    part_release(sets); /* after the new hold: what came stays */
    if (status != GM_OK)
        part_keep(sets, root, kind);
    return status;
}

/* On success it is held for a reader. Others may have fetched it while this one waited. */
static enum gm_status set_fetch(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                const struct gm_hash *root, enum gm_cached_kind kind,
                                bool *doubtful, struct gm_error *err)
{
    if (kept_hold(sets, root, kind, doubtful))
        return GM_OK;
    enum gm_status status;
    bool unread = false; /* nothing was kept or read when it was tried last */
    while ((status = blob_fetch(sets, transfer, root, kind, err)) == GM_NO_SPACE) {
        if (gm_data_sets_drop_oldest(sets))
            continue;
        if (!unread) { /* the last reader may have gone since: that, too, is worth another try */
            readers_await(sets);
            unread = true;
            continue;
        }
        if (!sets->part_held || gm_hash_equal(&sets->part.root, root))
            return status;
        part_release(sets);
    }
    if (status == GM_OK)
        status = kept_add(sets, root, kind, err);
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
                               const struct gm_hash *root, enum gm_cached_kind kind,
                               uint64_t offset_bytes, void *out, uint64_t size_bytes, bool *damaged,
                               struct gm_error *err)
{
    enum gm_status status = GM_OK;
    bool doubtful = false;
    *damaged = false;
    if (!kept_hold(sets, root, kind, &doubtful)) {
        (void)pthread_mutex_lock(&sets->fetching);
        status = set_fetch(sets, transfer, root, kind, &doubtful, err);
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
                                 const struct gm_hash *root, enum gm_cached_kind kind,
                                 uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                 struct gm_error *err)
{
    bool damaged;
    enum gm_status status =
        set_read(sets, transfer, root, kind, offset_bytes, out, size_bytes, &damaged, err);
    if (!damaged)
        return status;
    gm_data_sets_forget(sets, root);
    return set_read(sets, transfer, root, kind, offset_bytes, out, size_bytes, &damaged, err);
}

/* ---- deleting buyers' data ---- */

/* Returns false to have the blob deleted. */
typedef bool entry_visit(void *ctx, struct gm_data_set *set);

/* The interrupted download is left out during a fetch, which may take hours, and which either
   continues or replaces it. */
static void entries_visit(struct gm_data_sets *sets, entry_visit *visit, void *ctx)
{
    if (pthread_mutex_trylock(&sets->fetching) == 0) {
        if (sets->part_held && !visit(ctx, &sets->part))
            part_release(sets);
        (void)pthread_mutex_unlock(&sets->fetching);
    }
    (void)pthread_mutex_lock(&sets->lock);
    for (size_t i = sets->count; i-- > 0;) {
        if (visit(ctx, &sets->sets[i]))
            continue;
        const struct gm_data_set gone = entry_remove(sets, i);
        gm_blob_store_release(sets->store, &gone.root);
        sets->has_news = true;
    }
    (void)pthread_mutex_unlock(&sets->lock);
}

static bool news_exchange(struct gm_data_sets *sets, bool has_news)
{
    (void)pthread_mutex_lock(&sets->lock);
    const bool had_news = sets->has_news;
    sets->has_news = has_news;
    (void)pthread_mutex_unlock(&sets->lock);
    return had_news;
}

struct expiry {
    uint64_t now_unix_s;
    bool has_news;
};

static bool is_fresh(void *ctx, struct gm_data_set *set)
{
    struct expiry *expiry = ctx;
    const uint64_t now_unix_s = expiry->now_unix_s;
    if (set->kind == GM_CACHED_BASE)
        return true;
    /* A clock that was set back must not prolong the week. */
    if (set->has_new_use || set->used_unix_s > now_unix_s) {
        expiry->has_news |= now_unix_s / NOTED_USE_S != set->used_unix_s / NOTED_USE_S;
        set->used_unix_s = now_unix_s;
        set->has_new_use = false;
    }
    set->asked_unix_s = gm_u64_min(set->asked_unix_s, now_unix_s);
    return now_unix_s - set->used_unix_s < UNUSED_S_MAX;
}

void gm_data_sets_expire(struct gm_data_sets *sets, uint64_t now_unix_s)
{
    struct expiry expiry = {.now_unix_s = now_unix_s};
    entries_visit(sets, is_fresh, &expiry);
    if (expiry.has_news)
        (void)news_exchange(sets, true);
}

static bool is_base(void *ctx, struct gm_data_set *set)
{
    (void)ctx;
    return set->kind == GM_CACHED_BASE;
}

void gm_data_sets_purge(struct gm_data_sets *sets)
{
    entries_visit(sets, is_base, NULL);
}

struct idle_list {
    uint64_t quiet_unix_s, now_unix_s;
    struct gm_hash *roots;
    size_t count, count_max;
};

static bool idle_add(void *ctx, struct gm_data_set *set)
{
    struct idle_list *list = ctx;
    if (set->kind == GM_CACHED_DATASET && !set->has_new_use && list->count < list->count_max &&
        gm_u64_max(set->used_unix_s, set->asked_unix_s) <= list->quiet_unix_s) {
        set->asked_unix_s = list->now_unix_s;
        list->roots[list->count++] = set->root;
    }
    return true;
}

size_t gm_data_sets_idle_list(struct gm_data_sets *sets, uint64_t quiet_unix_s, uint64_t now_unix_s,
                              struct gm_hash *out, size_t count_max)
{
    struct idle_list list = {quiet_unix_s, now_unix_s, out, 0, count_max};
    entries_visit(sets, idle_add, &list);
    return list.count;
}

static bool is_other_or_used(void *root, struct gm_data_set *set)
{
    return !gm_hash_equal(&set->root, root) || set->asked_unix_s == 0;
}

void gm_data_sets_idle_drop(struct gm_data_sets *sets, const struct gm_hash *root)
{
    struct gm_hash wanted = *root;
    entries_visit(sets, is_other_or_used, &wanted);
}

/* ---- the notes ---- */

static bool note_append(void *notes, struct gm_data_set *set)
{
    uint8_t *note = gm_buf_extend(notes, NOTE_BYTES);
    if (note != NULL) {
        memcpy(note, set->root.bytes, GM_HASH_SIZE);
        gm_store_u64(note + GM_HASH_SIZE, set->kind);
        gm_store_u64(note + GM_HASH_SIZE + 8, set->used_unix_s);
    }
    return true;
}

static bool note_apply(void *ctx, struct gm_data_set *set)
{
    const struct gm_buf *notes = ctx;
    for (size_t at = 0; at + NOTE_BYTES <= notes->size_bytes; at += NOTE_BYTES) {
        const uint8_t *note = notes->data + at;
        const uint64_t kind = gm_load_u64(note + GM_HASH_SIZE);
        if (memcmp(note, set->root.bytes, GM_HASH_SIZE) != 0 || kind > GM_CACHED_BASE)
            continue;
        set->kind = (enum gm_cached_kind)kind;
        set->used_unix_s = gm_load_u64(note + GM_HASH_SIZE + 8);
        set->has_new_use = false;
        break;
    }
    return true;
}

void gm_data_sets_notes_load(struct gm_data_sets *sets, const char *path)
{
    struct gm_buf notes;
    gm_buf_init(&notes, NOTES_BYTES_MAX);
    if (gm_file_read(path, &notes, NULL) == GM_OK)
        entries_visit(sets, note_apply, &notes);
    gm_buf_fini(&notes);
}

void gm_data_sets_notes_save(struct gm_data_sets *sets, const char *path)
{
    struct gm_buf notes;
    if (!news_exchange(sets, false))
        return;
    gm_buf_init(&notes, NOTES_BYTES_MAX);
    entries_visit(sets, note_append, &notes);
    if (notes.status != GM_OK || gm_file_write(path, 0600, gm_buf_view(&notes), NULL) != GM_OK)
        (void)news_exchange(sets, true);
    gm_buf_fini(&notes);
}

/* ---- life ---- */

/* What others left: all that is whole, and one that was on its way. */
static enum gm_status store_take(struct gm_data_sets *sets, struct gm_error *err)
{
    struct gm_hash root;
    while (gm_blob_store_idle(sets->store, &root) && gm_blob_store_hold(sets->store, &root)) {
        if (gm_blob_store_has(sets->store, &root, NULL)) {
            GM_TRY(kept_add(sets, &root, GM_CACHED_UNKNOWN, err));
            continue;
        }
        part_release(sets);
        part_keep(sets, &root, GM_CACHED_UNKNOWN);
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
