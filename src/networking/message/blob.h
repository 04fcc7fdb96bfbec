/* The messages that upload and download blobs. */
#ifndef GM_MESSAGE_BLOB_H
#define GM_MESSAGE_BLOB_H

#include "networking/message/limits.h"

struct gm_msg_tree_ask {
    uint8_t root[GM_ROOT_BYTES];
};
struct gm_msg_tree {
    uint64_t size_bytes;
    /* These are the pieces' BLAKE3 chaining values, 32 bytes each. A blob of one piece has none. */
    struct gm_bytes pieces;
    /* For a limited time, the blob or ranges of it may also be downloaded from this http or https
       URL. It is empty if only the broker has the blob. */
    struct gm_bytes url;
};
struct gm_msg_piece_ask {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t piece_index;
};
struct gm_msg_piece {
    struct gm_bytes data;
};
struct gm_msg_put_begin {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t size_bytes;
    struct gm_bytes pieces; /* These are the pieces' chaining values, as in TREE. */
    /* The lease is all zeros if the upload is for a job's submission. */
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_put_have {
    /* In this bitmap, bit i % 8 of byte i / 8 is set if piece i is missing. It is empty if none
       is. */
    struct gm_bytes missing;
    /* If the nonce is not empty, the sender must upload the missing pieces and then prove with
       PUT_SHOW that it has the others. Otherwise merely knowing a blob's hash would give access to
       it. */
    struct gm_bytes nonce;
};
/* Proves that the sender has the pieces from `first` on, by a hash of the nonce, the piece's number
   and its bytes for each (gm_blob_piece_shown in trust/merkle/blob_tree.h). */
struct gm_msg_put_show {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t first;
    struct gm_bytes hashes; /* There are at most GM_SHOWN_MAX hashes of 32 bytes each. */
};
struct gm_msg_put_piece {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t piece_index;
    struct gm_bytes data;
};
struct gm_msg_many_ask {
    struct gm_bytes roots; /* 32 bytes each */
};
#define GM_WIRE_ALONE UINT32_MAX
struct gm_msg_many {
    /* For each requested root in order, as many as fit, this has a little-endian u32 size and then
       the blob's bytes. The size GM_WIRE_ALONE has no bytes, and means that the blob must be
       fetched on its own. Roots that did not fit are requested again. */
    struct gm_bytes blobs;
};
struct gm_msg_put_many {
    uint8_t lease[GM_ID_BYTES];
    /* Each blob is a u32 size followed by its bytes, and is hashed on arrival. */
    struct gm_bytes blobs;
};
/* Echo messages measure bandwidth. A broker serves GM_ECHO_BYTES_A_MINUTE of them for all keys
   together, and answers BUSY beyond that. */
enum {
    GM_ECHO_BYTES_A_MINUTE = 256 << 20,
    GM_ECHO_STEP_BYTES = 64 << 10,
    GM_ECHO_STEPS_MAX = GM_WIRE_PIECE_BYTES / GM_ECHO_STEP_BYTES,
};
struct gm_msg_echo_ask {
    struct gm_bytes data; /* This filler times the upload, and is never read. */
    uint64_t reply_steps; /* The reply is to have this many times GM_ECHO_STEP_BYTES. */
};
struct gm_msg_echo {
    struct gm_bytes data; /* The filler is zeros, which encryption makes incompressible. */
};

/* Asks the broker to make a base model's blobs from the Hugging Face Hub. The sender repeats it
   until the reply says `done`, and may then use the manifest's tensors in a job. */
struct gm_msg_base_ask {
    /* The manifest (model/base_manifest.h) must have been uploaded already. */
    uint8_t manifest[GM_ROOT_BYTES];
};
struct gm_msg_base {
    uint64_t done;
    uint64_t download_bytes, received_bytes; /* Both are 0 until the download begins. */
    struct gm_bytes waits; /* This text says why the broker waits for the Hub, and may be empty. */
};

#endif
