/* A folder of blobs: whole ones, each a file named by its BLAKE3 in hex or one of several in a
   file, and ones whose pieces are still arriving.

   Every blob counts its holds. Releasing the last one removes the file. After gm_blob_store_open
   nothing is held: the owner holds what its records name, then sweeps the rest away. What fails
   halfway leaves no file under a blob's name.

   Threads: any, except for open and close; a writer belongs to one thread at a time, and pieces of
   a partial may be put by several. Blocking: on the disk, except for gm_blob_store_has, _hold and
   _used_bytes, which wait for nobody who waits for it. */
#ifndef GM_DATA_BLOB_STORE_H
#define GM_DATA_BLOB_STORE_H

#include <stdatomic.h>

#include "foundations/base/bytes.h"
#include "foundations/trust/merkle/blob_tree.h"

struct gm_blob_store;

/* Makes the folder if need be, removes what an interrupted writer left, and counts what is there.
   `quota_bytes` 0: no quota. Files that are no blobs are left alone. */
enum gm_status gm_blob_store_open(const char *folder, uint64_t quota_bytes,
                                  struct gm_blob_store **out, struct gm_error *err) GM_MUST_USE;
void gm_blob_store_close(struct gm_blob_store *store); /* NULL is allowed */

/* ---- a folder into which somebody else may copy blobs ---- */

/* Opens it and spares every blob. Files that were written after `settled_unix_s` may still be
   growing, and count only as they would in a rescan. */
enum gm_status gm_blob_store_open_spared(const char *folder, uint64_t quota_bytes,
                                         uint64_t settled_unix_s, struct gm_blob_store **out,
                                         struct gm_error *err) GM_MUST_USE;
/* Takes up and spares the new files whose bytes have the right hash, whatever the quota, and leaves
   the others alone. If another folder has taken the path, the store copies its files there and
   moves over. One thread at a time; it returns early once *stop is set (NULL: never). */
enum gm_status gm_blob_store_rescan(struct gm_blob_store *store, const atomic_bool *stop,
                                    struct gm_error *err) GM_MUST_USE;
/* The store itself holds the blob, if it is there, and at most once. */
void gm_blob_store_spare(struct gm_blob_store *store, const struct gm_hash *root);
/* Hands each of these holds to `take`, which must not use the store and returns false to decline.
   Without `take` they lapse, and the next sweep removes what is not held. */
void gm_blob_store_unspare(struct gm_blob_store *store,
                           bool (*take)(void *ctx, const struct gm_hash *root), void *ctx);

/* Another place that has every whole file, too, for whoever goes on elsewhere. */
struct gm_blob_mirror {
    void *ctx;
    bool (*has)(void *ctx, const char *name); /* when it is taken up */
    /* They are there for good once it returns; those that are gone meanwhile are left out. */
    enum gm_status (*put)(void *ctx, const char *const *names, size_t count, struct gm_error *err);
    void (*gone)(void *ctx, const char *name); /* never waits */
};
/* Before any thread uses the store. From then on gm_blob_store_sync waits for the mirror, too. */
void gm_blob_store_mirror(struct gm_blob_store *store, const struct gm_blob_mirror *mirror);
/* Whether the blob is there, too, whole and in a file of its own: named by its hash in hex. */
bool gm_blob_store_mirrors(struct gm_blob_store *store, const struct gm_hash *root);

/* Whole blobs only. */
bool gm_blob_store_has(struct gm_blob_store *store, const struct gm_hash *root,
                       uint64_t *size_bytes); /* size_bytes may be NULL */
/* Bytes [offset, offset + size) of a whole blob; GM_NOT_FOUND, or GM_INVALID when the range is not
   in it. */
enum gm_status gm_blob_store_read(struct gm_blob_store *store, const struct gm_hash *root,
                                  uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                  struct gm_error *err) GM_MUST_USE;
/* The same with the store as `void *`: what struct gm_slice_reader and others take. */
enum gm_status gm_blob_store_reader(void *store, const struct gm_hash *root, uint64_t offset_bytes,
                                    void *out, uint64_t size_bytes,
                                    struct gm_error *err) GM_MUST_USE;

/* Whole or partial; false: there is no such blob. */
bool gm_blob_store_hold(struct gm_blob_store *store, const struct gm_hash *root);
/* Removes the blob with its last hold. The name must be held. */
void gm_blob_store_release(struct gm_blob_store *store, const struct gm_hash *root);
/* One that is not held and not being written, whole or partial; false: there is none. */
bool gm_blob_store_idle(struct gm_blob_store *store, struct gm_hash *root);
/* Removes everything that is not held and not being written. */
void gm_blob_store_sweep(struct gm_blob_store *store);

/* Bytes in use: whole blobs, partial ones at full size, files of several blobs as long as one of
   them is there, and what writers have written so far. */
uint64_t gm_blob_store_used_bytes(struct gm_blob_store *store);
/* The quota is for so many bytes of other files as well. False: with the blobs that are here they
   are more than it allows. */
bool gm_blob_store_count_beside(struct gm_blob_store *store, uint64_t size_bytes);
/* Counts other files as if they were blobs, for a while. GM_NO_SPACE: the quota does not allow it.
 */
enum gm_status gm_blob_store_reserve(struct gm_blob_store *store, uint64_t size_bytes,
                                     struct gm_error *err) GM_MUST_USE;
void gm_blob_store_unreserve(struct gm_blob_store *store, uint64_t size_bytes);
/* The most that can be in use, by the quota and the disk's free space. Fails if the folder cannot
   be written. */
enum gm_status gm_blob_store_room(struct gm_blob_store *store, uint64_t *size_bytes,
                                  struct gm_error *err) GM_MUST_USE;
/* Makes the folder again if it was *deleted. The blobs that were in it stay listed until they are
   released, and cannot be read. */
enum gm_status gm_blob_store_recreate(struct gm_blob_store *store, bool *deleted,
                                      struct gm_error *err) GM_MUST_USE;
/* Before any other thread uses the store. */
void gm_blob_store_quota_set(struct gm_blob_store *store, uint64_t quota_bytes);
uint64_t gm_blob_store_quota_bytes(const struct gm_blob_store *store); /* 0: none */

/* Makes all blobs that were put so far survive a power cut. One call before a record that names
   them is cheaper than a sync per blob, of which a step has hundreds. */
enum gm_status gm_blob_store_sync(struct gm_blob_store *store, struct gm_error *err) GM_MUST_USE;

/* ---- putting a blob whose bytes are here ---- */
struct gm_blob_writer;
/* While *cancelled is set, writers fail with GM_CANCELLED, which ends an import of data or weights.
   NULL: never. No other thread may be writing during this call. */
void gm_blob_store_cancel_on(struct gm_blob_store *store, const atomic_bool *cancelled);
/* That flag, for a reader that may go long without writing; NULL: there is none. */
const atomic_bool *gm_blob_store_cancelled(const struct gm_blob_store *store);
enum gm_status gm_blob_writer_new(struct gm_blob_store *store, struct gm_blob_writer **out,
                                  struct gm_error *err) GM_MUST_USE;
/* The next bytes. GM_NO_SPACE names the quota, or the disk. */
enum gm_status gm_blob_writer_write(struct gm_blob_writer *writer, const void *data,
                                    uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;
/* Gives the blob its name, held once more for the caller. Frees the writer in every case. */
enum gm_status gm_blob_writer_commit(struct gm_blob_writer *writer, struct gm_hash *root,
                                     struct gm_error *err) GM_MUST_USE;
void gm_blob_writer_discard(struct gm_blob_writer *writer); /* NULL is allowed */
/* All at once. */
enum gm_status gm_blob_store_put(struct gm_blob_store *store, struct gm_bytes bytes,
                                 struct gm_hash *root, struct gm_error *err) GM_MUST_USE;
/* Several small blobs, names[i] that of blobs[i], each held once more for the caller; all or none.
   They share a file: making, syncing and removing a file costs more than writing a small one, and a
   step of training leaves hundreds. Room is free again when the last of them is released. */
enum gm_status gm_blob_store_put_many(struct gm_blob_store *store, const struct gm_bytes *blobs,
                                      const struct gm_hash *names, size_t count,
                                      struct gm_error *err) GM_MUST_USE;

/* ---- receiving a blob in pieces (trust/merkle/blob_tree.h), in any order, across restarts ---- */
struct gm_blob_partial;
/* Starts, or goes on with, the blob of that name and size. `values` is the sender's list of piece
   chaining values (`count`; 0 for a blob of one piece), checked here. Pieces that an earlier
   process wrote are checked again, so that a torn write is fetched anew. The blob's name is held
   once more for the caller. GM_EXISTS: the whole blob is here (nothing is held); GM_BUSY: another
   partial of it is open. */
enum gm_status gm_blob_partial_open(struct gm_blob_store *store, const struct gm_hash *root,
                                    uint64_t size_bytes, const struct gm_hash *values,
                                    uint64_t count, struct gm_blob_partial **out,
                                    struct gm_error *err) GM_MUST_USE;
/* The first missing piece at or after `from`, or UINT64_MAX. */
uint64_t gm_blob_partial_missing(struct gm_blob_partial *partial, uint64_t from);
/* Returns GM_NO_SPACE if the disk has no room for the missing pieces. */
enum gm_status gm_blob_partial_room_check(struct gm_blob_partial *partial,
                                          struct gm_error *err) GM_MUST_USE;
/* Checks and keeps one piece. GM_UNTRUSTED: wrong bytes, nothing changed. */
enum gm_status gm_blob_partial_put(struct gm_blob_partial *partial, uint64_t index,
                                   struct gm_bytes piece, struct gm_error *err) GM_MUST_USE;
/* When no piece is missing the blob is whole from now on; otherwise its pieces stay for another
   partial, as long as the name is held. Frees the partial, whatever it returns. */
enum gm_status gm_blob_partial_close(struct gm_blob_partial *partial,
                                     struct gm_error *err) GM_MUST_USE;

#endif
