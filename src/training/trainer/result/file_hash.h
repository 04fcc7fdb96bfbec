/* The digest of a file, as b3sum or sha256sum prints it. */
#ifndef GM_TRAINER_RESULT_FILE_HASH_H
#define GM_TRAINER_RESULT_FILE_HASH_H

#include <stdatomic.h>

#include "foundations/trust/hash.h"

/* A zeroed request asks for the BLAKE3 of the whole file. */
struct gm_file_digest {
    bool sha256;
    uint64_t prefix_bytes;        /* only so many are hashed; 0: all */
    const atomic_bool *cancelled; /* may be NULL */

    struct gm_hash hash;
    uint64_t size_bytes; /* that were hashed */
};

/* GM_INVALID: the path leads to a pipe, a device or a folder, which is not opened. */
enum gm_status gm_file_digest(const char *path, struct gm_file_digest *digest,
                              struct gm_error *err) GM_MUST_USE;
/* The BLAKE3 of the whole file. */
enum gm_status gm_file_hash(const char *path, struct gm_hash *out,
                            struct gm_error *err) GM_MUST_USE;

#endif
