/* Blobs that arrive in pieces, and the trees of blobs that leave in pieces. */
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/server/blobs/blob_port.h"

/* What is there of a large blob may take a thread seconds to check; the others must not all do it.
 */
enum { LARGE_BYTES = 64 << 20, LARGE_AT_ONCE = GM_BROKER_BLOB_THREADS / 2 };

/* ---- trees that are kept: the lock `arriving` is held ---- */

static const struct gm_broker_tree *tree_find(const struct gm_broker_runner *runner,
                                              const struct gm_hash *root)
{
    for (size_t i = 0; i < runner->tree_count; i++) {
        if (gm_hash_equal(&runner->trees[i].root, root))
            return &runner->trees[i];
    }
    return NULL;
}

/* Puts a copy into the place of the oldest; without memory it is made again when it is asked for.
 */
static void tree_keep(struct gm_broker_runner *runner, const struct gm_hash *root,
                      const struct gm_hash *values, uint64_t count)
{
    if (count == 0 || tree_find(runner, root) != NULL)
        return;
    struct gm_hash *copy = gm_mem_new(count, sizeof *copy);
    if (copy == NULL)
        return;
    memcpy(copy, values, count * sizeof *copy);
    struct gm_broker_tree *tree = &runner->trees[runner->tree_next];
    gm_mem_free(tree->values);
    *tree = (struct gm_broker_tree){*root, copy, count};
    runner->tree_next = (runner->tree_next + 1) % GM_BROKER_TREES_MAX;
    if (runner->tree_count < GM_BROKER_TREES_MAX)
        runner->tree_count++;
}

/* ---- uploads: the lock `arriving` is held, and let go while disk or hash are at work ---- */

static struct gm_broker_arrival *arrival_find(const struct gm_broker_runner *runner,
                                              const struct gm_hash *root)
{
    for (size_t i = 0; i < runner->arrival_count; i++) {
        if (gm_hash_equal(&runner->arrivals[i]->root, root))
            return runner->arrivals[i];
    }
    return NULL;
}

static void arrival_free(struct gm_broker_runner *runner, struct gm_broker_arrival *arrival)
{
    size_t at = 0;
    while (runner->arrivals[at] != arrival)
        at++;
    runner->arrivals[at] = runner->arrivals[--runner->arrival_count];
    gm_mem_free(arrival);
    (void)pthread_cond_broadcast(&runner->arrived);
}

/* Nobody is at work on it. Its pieces stay; with all of them there the blob is whole. */
static enum gm_status arrival_close(struct gm_broker_runner *runner,
                                    struct gm_broker_arrival *arrival, struct gm_error *err)
{
    arrival->closing = true;
    (void)pthread_mutex_unlock(&runner->arriving);
    enum gm_status status = gm_blob_partial_close(arrival->partial, err);
    (void)pthread_mutex_lock(&runner->arriving);
    arrival_free(runner, arrival);
    return status;
}

/* As long as the caller is at work on it, it stays open. *out is NULL when there is none. */
static enum gm_status arrival_enter(struct gm_broker_runner *runner, const struct gm_hash *root,
                                    struct gm_broker_arrival **out, struct gm_error *err)
{
    while ((*out = arrival_find(runner, root)) != NULL && (*out)->closing)
        (void)pthread_cond_wait(&runner->arrived, &runner->arriving);
    if (*out == NULL)
        return GM_OK;
    if ((*out)->partial == NULL)
        return gm_error_set(err, GM_BUSY, "the part of the blob that has arrived is being checked");
    (*out)->users++;
    (*out)->used_ms = gm_broker_now_ms();
    return GM_OK;
}

static bool is_complete(const struct gm_broker_arrival *arrival)
{
    return arrival->closing ||
           (arrival->partial != NULL && gm_blob_partial_missing(arrival->partial, 0) == UINT64_MAX);
}

/* The last one at work on a blob without a missing piece makes it whole. The others wait for that:
   the next that their peers say may be that it is there. */
static enum gm_status arrival_leave(struct gm_broker_runner *runner,
                                    struct gm_broker_arrival *arrival, struct gm_error *err)
{
    const struct gm_hash root = arrival->root;
    arrival->users--;
    if (!is_complete(arrival))
        return GM_OK;
    if (arrival->users == 0)
        return arrival_close(runner, arrival, err);
    while ((arrival = arrival_find(runner, &root)) != NULL && is_complete(arrival))
        (void)pthread_cond_wait(&runner->arrived, &runner->arriving);
    return gm_blob_store_has(runner->blobs, &root, NULL)
               ? GM_OK
               : gm_error_set(err, GM_BUSY, "the blob could not be kept");
}

void gm_broker_arrivals_close(struct gm_broker_runner *runner, uint64_t unused_since_ms)
{
    (void)pthread_mutex_lock(&runner->arriving);
    for (size_t i = runner->arrival_count; i-- > 0;) {
        struct gm_broker_arrival *arrival = runner->arrivals[i];
        if (arrival->users > 0 || arrival->closing || arrival->used_ms > unused_since_ms)
            continue;
        (void)arrival_close(runner, arrival, NULL);
        i = runner->arrival_count; /* others have come and gone meanwhile */
    }
    gm_uploaders_close(&runner->bearers, unused_since_ms);
    (void)pthread_mutex_unlock(&runner->arriving);
}

/* Whether anonymous keys have their half of the uploads, or of the checks of large ones. */
static bool share_is_used(const struct gm_broker_runner *runner, bool large)
{
    size_t open = 0, checked = 0;
    for (size_t i = 0; i < runner->arrival_count; i++) {
        const struct gm_broker_arrival *at = runner->arrivals[i];
        open += at->anonymous;
        checked += at->anonymous && at->partial == NULL && at->size_bytes > LARGE_BYTES;
    }
    return open >= gm_broker_anonymous_share(runner->arrivals_max) ||
           (large && checked >= gm_broker_anonymous_share(LARGE_AT_ONCE));
}

/* Its place is taken before it is opened, which may read and hash all that is there of it. */
static enum gm_status arrival_open(struct gm_broker_runner *runner,
                                   const struct gm_msg_put_begin *begin, const struct gm_hash *root,
                                   bool anonymous, struct gm_broker_arrival **out,
                                   struct gm_error *err)
{
    const struct gm_hash *values = (const struct gm_hash *)begin->pieces.data;
    const uint64_t value_count = begin->pieces.size_bytes / GM_HASH_SIZE;
    const bool large = begin->size_bytes > LARGE_BYTES;
    if (runner->arrival_count == runner->arrivals_max)
        return gm_error_set(err, GM_BUSY, "%zu blobs are being uploaded already",
                            runner->arrivals_max);
    if (anonymous && share_is_used(runner, large))
        return gm_error_set(err, GM_BUSY, GM_UPLOADS_SHARED_TEXT);
    if (large && runner->large_count == LARGE_AT_ONCE)
        return gm_error_set(err, GM_BUSY, "partial uploads of other blobs are being checked");
    struct gm_broker_arrival *arrival = gm_mem_new(1, sizeof *arrival);
    if (arrival == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for an upload");
    *arrival = (struct gm_broker_arrival){.root = *root,
                                          .size_bytes = begin->size_bytes,
                                          .users = 1,
                                          .anonymous = anonymous,
                                          .used_ms = gm_broker_now_ms()};
    runner->arrivals[runner->arrival_count++] = arrival;
    runner->large_count += large;
    (void)pthread_mutex_unlock(&runner->arriving);
    struct gm_blob_partial *partial;
    enum gm_status status = gm_blob_partial_open(runner->blobs, root, begin->size_bytes, values,
                                                 value_count, &partial, err);
    (void)pthread_mutex_lock(&runner->arriving);
    runner->large_count -= large;
    if (status != GM_OK) {
        arrival_free(runner, arrival);
        return status;
    }
    tree_keep(runner, root, values, value_count); /* it was checked: it gives the root */
    arrival->partial = partial;
    *out = arrival;
    return GM_OK;
}

/* Bit i of byte i / 8: piece i is missing. Nothing when none is. */
static enum gm_status missing_list(const struct gm_broker_arrival *arrival, struct gm_buf *out)
{
    uint64_t i = gm_blob_partial_missing(arrival->partial, 0);
    uint64_t bytes = (gm_blob_piece_count(arrival->size_bytes) + 7) / 8;
    uint8_t *bits = i == UINT64_MAX ? NULL : gm_buf_extend(out, bytes);
    if (bits == NULL)
        return out->status;
    memset(bits, 0, bytes);
    for (; i != UINT64_MAX; i = gm_blob_partial_missing(arrival->partial, i + 1))
        bits[i / 8] |= (uint8_t)(1u << (i % 8));
    return GM_OK;
}

enum gm_status gm_broker_arrival_begin(struct gm_broker_runner *runner,
                                       const struct gm_msg_put_begin *begin, bool anonymous,
                                       bool *opened, struct gm_buf *missing, struct gm_error *err)
{
    struct gm_hash root;
    memcpy(root.bytes, begin->root, GM_HASH_SIZE);
    (void)pthread_mutex_lock(&runner->arriving);
    struct gm_broker_arrival *arrival;
    enum gm_status status = arrival_enter(runner, &root, &arrival, err);
    const bool is_new = status == GM_OK && arrival == NULL;
    if (is_new)
        status = arrival_open(runner, begin, &root, anonymous, &arrival, err);
    *opened = is_new && status == GM_OK;
    if (status == GM_OK) {
        status = arrival->size_bytes == begin->size_bytes
                     ? missing_list(arrival, missing)
                     : gm_error_set(err, GM_INVALID,
                                    "the blob is already being uploaded with another size");
        enum gm_status left = arrival_leave(runner, arrival, status == GM_OK ? err : NULL);
        status = status == GM_OK ? left : status;
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    return status == GM_EXISTS ? GM_OK : status;
}

enum gm_status gm_broker_arrival_put(struct gm_broker_runner *runner,
                                     const struct gm_msg_put_piece *piece, bool *checked,
                                     struct gm_error *err)
{
    struct gm_hash root;
    memcpy(root.bytes, piece->root, GM_HASH_SIZE);
    (void)pthread_mutex_lock(&runner->arriving);
    struct gm_broker_arrival *arrival;
    enum gm_status status = arrival_enter(runner, &root, &arrival, err);
    *checked = false;
    if (status == GM_OK && arrival != NULL) {
        (void)pthread_mutex_unlock(&runner->arriving);
        status = gm_blob_partial_put(arrival->partial, piece->piece_index, piece->data, err);
        (void)pthread_mutex_lock(&runner->arriving);
        *checked = status == GM_OK;
        enum gm_status left = arrival_leave(runner, arrival, status == GM_OK ? err : NULL);
        status = status == GM_OK ? left : status;
    } else if (status == GM_OK && !gm_blob_store_has(runner->blobs, &root, NULL)) {
        /* A repeated last piece finds its blob whole; another one must be announced anew. */
        status = gm_error_set(err, GM_STALE, "no upload of this blob has begun: begin again");
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    return status;
}

/* ---- trees ---- */

static enum gm_status values_make(struct gm_broker_runner *runner, const struct gm_hash *root,
                                  uint64_t size_bytes, struct gm_hash *values, struct gm_error *err)
{
    uint8_t *piece = gm_mem_new(1, GM_BLOB_PIECE_BYTES);
    enum gm_status status = piece == NULL ? GM_NO_MEMORY : GM_OK;
    for (uint64_t i = 0; status == GM_OK && i < gm_blob_piece_count(size_bytes); i++) {
        size_t bytes = gm_blob_piece_bytes(size_bytes, i);
        status =
            gm_blob_store_read(runner->blobs, root, i * GM_BLOB_PIECE_BYTES, piece, bytes, err);
        if (status == GM_OK)
            values[i] = gm_blob_piece_value(i, (struct gm_bytes){piece, bytes});
    }
    gm_mem_free(piece);
    return status;
}

static bool tree_copy(struct gm_broker_runner *runner, const struct gm_hash *root,
                      struct gm_hash *values, uint64_t count)
{
    (void)pthread_mutex_lock(&runner->arriving);
    const struct gm_broker_tree *tree = tree_find(runner, root);
    bool found = tree != NULL && tree->count == count;
    if (found)
        memcpy(values, tree->values, count * sizeof *values);
    (void)pthread_mutex_unlock(&runner->arriving);
    return found;
}

enum gm_status gm_broker_tree_read(struct gm_broker_runner *runner, const struct gm_hash *root,
                                   uint64_t size_bytes, struct gm_buf *out, struct gm_error *err)
{
    uint64_t count = gm_blob_piece_count(size_bytes);
    if (count < 2)
        return GM_OK;
    if (count > GM_WIRE_BYTES_MAX / GM_HASH_SIZE)
        return gm_error_set(err, GM_LIMIT, "a blob of %llu pieces", (unsigned long long)count);
    struct gm_hash *values = (struct gm_hash *)gm_buf_extend(out, count * GM_HASH_SIZE);
    if (values == NULL)
        return out->status;
    if (tree_copy(runner, root, values, count))
        return GM_OK;
    GM_TRY(values_make(runner, root, size_bytes, values, err));
    (void)pthread_mutex_lock(&runner->arriving);
    tree_keep(runner, root, values, count);
    (void)pthread_mutex_unlock(&runner->arriving);
    return GM_OK;
}
