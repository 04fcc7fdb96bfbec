/* Which key has uploaded which blob. A blob's name opens it, in a job's files or among a task's
   results, so naming one is not enough: a key brings its pieces, or shows for those that are there
   already that it holds them, by a hash of each with a nonce that is drawn here. The lock
   `arriving` is held by the caller of all of these. */
#ifndef GM_BROKER_SERVER_BLOBS_UPLOADERS_H
#define GM_BROKER_SERVER_BLOBS_UPLOADERS_H

#include "message/message.h"
#include "trust/key.h"

enum { GM_UPLOADERS_MAX = 512 };

struct gm_uploader {
    struct gm_key_public key;
    struct gm_hash root;
    uint64_t size_bytes;
    struct gm_hash *values; /* of its pieces; NULL for a single one */
    uint8_t *brought;       /* bit i of byte i / 8: piece i */
    uint64_t left;          /* pieces that are not */
    uint8_t nonce[GM_NONCE_BYTES];
    uint64_t used_ms;
};

struct gm_uploaders {
    struct gm_uploader list[GM_UPLOADERS_MAX];
    size_t count;
};

void gm_uploaders_fini(struct gm_uploaders *bearers);
/* Forgets those that have rested since then. */
void gm_uploaders_close(struct gm_uploaders *bearers, uint64_t unused_since_ms);

/* The one who announces, anew or as before; the list of pieces was checked. GM_BUSY: too many
   uploads are unfinished. */
enum gm_status gm_uploader_begin(struct gm_uploaders *bearers, const struct gm_key_public *key,
                                 const struct gm_msg_put_begin *begin, uint64_t now_ms,
                                 struct gm_uploader **out, struct gm_error *err) GM_MUST_USE;
/* NULL: the key has not announced the blob, or long ago. */
struct gm_uploader *gm_uploader_find(struct gm_uploaders *bearers, const struct gm_key_public *key,
                                     const struct gm_hash *root);

/* The piece came, or is there and was shown to be held. */
void gm_uploader_note(struct gm_uploader *bearer, uint64_t index);
bool gm_uploader_uploaded(const struct gm_uploader *bearer, uint64_t index);

#endif
