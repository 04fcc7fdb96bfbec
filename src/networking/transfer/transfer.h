/* Blobs to and from a broker, in pieces that are checked on arrival, across lost connections: a
   call that fails is repeated until it succeeds, the broker refuses, `stop` is set, or patience
   ends. */
#ifndef GM_TRANSFER_TRANSFER_H
#define GM_TRANSFER_TRANSFER_H

#include <stdatomic.h>

#include "networking/transfer/s3_direct.h"
#include "networking/wire/client.h"
#include "training/data/blob/blob_store.h"

struct gm_transfer {
    struct gm_client *client; /* not owned */
    uint64_t patience_ms;     /* without any progress */
    /* A long-running command outlasts a full disk, and a broker that is away. The latter needs
       `reached`, which any answer sets, because a wrong address must still fail. It may be NULL. */
    bool endures;
    atomic_bool *reached;
    uint64_t renew_ms;           /* how often sent blobs are announced again; 0: never */
    const atomic_bool *stop;     /* NULL: cannot be stopped */
    struct gm_s3_direct *bypass; /* for what the broker says is elsewhere, too; not owned; NULL: all
                                 comes from the broker */
    /* Told about bytes of blobs that are where they should be; from several threads. NULL: nobody
       wants to know. */
    void (*moved)(void *ctx, uint64_t size_bytes);
    void *moved_ctx;
    /* Told why, before each retry of a request that has been failing for a while; from
       several threads. May be NULL. */
    void (*delayed)(void *ctx, const char *why);
    void *delayed_ctx;
};

/* A request that is safe to repeat; as gm_client_ask. GM_CANCELLED: stopped. */
enum gm_status gm_transfer_ask(const struct gm_transfer *transfer, enum gm_port port,
                               const struct gm_message *request, enum gm_message_type expected,
                               struct gm_reply *reply, struct gm_error *err) GM_MUST_USE;

/* False: it was stopped meanwhile. */
bool gm_transfer_wait(const struct gm_transfer *transfer, uint64_t wait_ms);

/* Where an upload's bytes come from: read from several threads, by one at a time, and of two blobs
   by turns. */
struct gm_blob_source {
    void *ctx;
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           uint64_t size_bytes, struct gm_error *err);
};

struct gm_blob_name {
    struct gm_hash root;
    uint64_t size_bytes;
};

/* Sends these: those of up to a piece together, as many as a message holds, and of larger ones the
   pieces that the broker does not have. Several messages are on their way at a time. `lease` is
   NULL for a submission. */
enum gm_status gm_transfer_put(const struct gm_transfer *transfer, const uint8_t *lease,
                               const struct gm_blob_name *blobs, size_t count,
                               const struct gm_blob_source *source,
                               struct gm_error *err) GM_MUST_USE;

/* The whole blob, appended to `out` whose limit bounds it. */
enum gm_status gm_transfer_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                               struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* The same for several at a time, each into a buffer of its own: over a long line one after the
   other would mostly wait. Takes as many, in order, as are `together_bytes_max` together, but one
   in any case; *taken says how many. */
enum { GM_TRANSFER_GROUP_MAX = 4 };
enum gm_status gm_transfer_get_group(const struct gm_transfer *transfer,
                                     const struct gm_hash *roots, size_t count,
                                     uint64_t together_bytes_max, struct gm_buf *out, size_t *taken,
                                     struct gm_error *err) GM_MUST_USE;
/* Several small ones at once: appends to `out` as many as came, in order, as u32 size and bytes;
   *taken says how many, 0 if not even the first came. One that is too large for company comes
   as GM_WIRE_ALONE without bytes: get it alone. */
enum gm_status gm_transfer_get_many(const struct gm_transfer *transfer, const struct gm_hash *roots,
                                    size_t count, struct gm_buf *out, size_t *taken,
                                    struct gm_error *err) GM_MUST_USE;
/* Into a store, going on where an interrupted one ended. *held says whether the name is held once
   more for the caller: on success, and when the connection or patience failed with a part of the
   blob there, which stays for a later call as long as it is held. */
enum gm_status gm_transfer_get_stored(const struct gm_transfer *transfer,
                                      const struct gm_hash *root, struct gm_blob_store *store,
                                      bool *held, struct gm_error *err) GM_MUST_USE;

#endif
