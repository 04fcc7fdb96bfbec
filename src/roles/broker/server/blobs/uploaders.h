/* Which key has uploaded which blob. A blob's hash grants access to it, so knowing the hash is not
   enough: a key uploads each piece, or proves that it holds a stored one by hashing it with a nonce
   that is drawn here. Callers hold the lock `arriving`. */
#ifndef GM_BROKER_SERVER_BLOBS_UPLOADERS_H
#define GM_BROKER_SERVER_BLOBS_UPLOADERS_H

#include "foundations/trust/key.h"
#include "networking/message/message.h"

enum { GM_UPLOADERS_MAX = 512 };
#define GM_UPLOADS_SHARED_TEXT "new keys are using their half of the places for uploads"

struct gm_uploader {
    struct gm_key_public key;
    struct gm_hash root;
    uint64_t size_bytes;
    struct gm_hash *values; /* The hashes of the blob's pieces, or NULL if it has only one piece. */
    uint8_t *uploaded; /* A bitmap of the uploaded pieces: piece i is bit i % 8 of byte i / 8. */
    uint64_t left;     /* pieces not uploaded yet */
    uint8_t nonce[GM_NONCE_BYTES];
    uint64_t used_ms;
    bool anonymous;
};

struct gm_uploaders {
    struct gm_uploader list[GM_UPLOADERS_MAX];
    size_t count;
};

void gm_uploaders_fini(struct gm_uploaders *uploaders);
/* Forgets the uploads that have been idle since `unused_since_ms`. */
void gm_uploaders_close(struct gm_uploaders *uploaders, uint64_t unused_since_ms);

/* Begins or continues an upload; the caller has checked the list of pieces. GM_BUSY: too many
   uploads are unfinished. */
enum gm_status gm_uploader_begin(struct gm_uploaders *uploaders, const struct gm_key_public *key,
                                 bool anonymous, const struct gm_msg_put_begin *begin,
                                 uint64_t now_ms, struct gm_uploader **out,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns NULL if the key has not announced the blob, or if the announcement has expired. */
struct gm_uploader *gm_uploader_find(struct gm_uploaders *uploaders,
                                     const struct gm_key_public *key, const struct gm_hash *root);

/* Records that the key has uploaded the piece, or has proved that it holds it. */
void gm_uploader_piece_mark(struct gm_uploader *uploader, uint64_t index);
bool gm_uploader_has_piece(const struct gm_uploader *uploader, uint64_t index);

#endif
