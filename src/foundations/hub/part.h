/* A resumable download into the Hugging Face cache. The partial file is kept beside the other blobs
   as HASH.gradmill.incomplete, and any later process can resume it. It gets its final name once it
   is complete and matches its hash. Only one process at a time writes it. */
#ifndef GM_HUB_PART_H
#define GM_HUB_PART_H

#include <sha1.h>
#include <sodium.h>

#include "foundations/base/os/file.h"

struct gm_hub_part {
    struct gm_file *file;
    char *path;
    const char *hash; /* The expected hash: 64 hex digits for SHA-256, or 40 for a git blob id. */
    uint64_t size_bytes; /* The size of the complete file. */
    uint64_t done_bytes; /* The bytes that are already written and hashed. */
    SHA1_CTX sha1;
    crypto_hash_sha256_state sha256;
};

/* Whether the text can be the hash of a file. */
bool gm_hub_is_hash(const char *text);
/* Returns whether the file at `path` has this size and hash, or false if `stopped` cancels the
   check. */
bool gm_hub_file_matches(const char *path, const char *hash, uint64_t size_bytes,
                         bool (*stopped)(void *ctx), void *ctx);

/* Opens or creates the partial file for `blob`, a path that ends in `hash`; neither string is
   copied. Returns GM_BUSY if another process is writing it, and done_bytes then shows its progress.
   After a failure there is nothing to close. */
enum gm_status gm_hub_part_open(struct gm_hub_part *part, const char *blob, const char *hash,
                                uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;
/* Returns how many bytes of `blob` have been downloaded into its partial file. */
uint64_t gm_hub_part_bytes(const char *blob);
/* A gm_hub_take callback (hub/http.h) that writes downloaded bytes. They must continue the file, or
   restart it at offset 0. */
enum gm_status gm_hub_part_write(void *part, uint64_t offset, const void *data, size_t size_bytes,
                                 struct gm_error *err) GM_MUST_USE;
/* Renames the complete file to `blob`. If its hash is wrong, the file is emptied and GM_UNTRUSTED
   is returned. */
enum gm_status gm_hub_part_commit(struct gm_hub_part *part, const char *blob,
                                  struct gm_error *err) GM_MUST_USE;
/* Closes the partial file, and keeps it for a later download to resume. */
void gm_hub_part_close(struct gm_hub_part *part);

#endif
