/* The messages that upload and download blobs. */
#ifndef GM_MESSAGE_BLOB_H
#define GM_MESSAGE_BLOB_H

#include "message/limits.h"

struct gm_msg_tree_ask {
    uint8_t root[GM_ROOT_BYTES];
};
struct gm_msg_tree {
    uint64_t size_bytes;
    struct gm_bytes pieces; /* 32-byte chaining value per piece; empty when there is one piece */
    /* An http or https URL that gives the blob's bytes for a while, ranges of them, too; empty: the
       broker alone has them. It need not be used. */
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
    struct gm_bytes pieces;     /* as in tree */
    uint8_t lease[GM_ID_BYTES]; /* all zero: for a submission */
};
struct gm_msg_put_have {
    struct gm_bytes missing; /* bit i of byte i / 8: piece i is missing; empty: all there */
    /* Not empty: when the missing ones are there, PUT_SHOW is to follow for the others. A blob's
       name opens it to who may name it, so that naming it must not be enough. */
    struct gm_bytes nonce;
};
/* For pieces from `first` on the hash of nonce, number and bytes (gm_blob_piece_shown,
 * trust/merkle/blob_tree.h). */
struct gm_msg_put_show {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t first;
    struct gm_bytes hashes; /* 32 bytes each, GM_SHOWN_MAX at most */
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
    /* For every root asked, in order, as many as fit: u32 size (little endian; GM_WIRE_ALONE: no
       bytes, ask for it alone), then the bytes. Roots that did not fit are asked for again. */
    struct gm_bytes blobs;
};
struct gm_msg_put_many {
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes blobs; /* u32 size, bytes, repeated; each blob is hashed on arrival */
};
/* A broker answers so many bytes a minute of these, of all keys together, and is BUSY after. */
enum {
    GM_ECHO_BYTES_A_MINUTE = 256 << 20,
    GM_ECHO_STEP_BYTES = 64 << 10,
    GM_ECHO_STEPS_MAX = GM_WIRE_PIECE_BYTES / GM_ECHO_STEP_BYTES,
};
struct gm_msg_echo_ask {
    struct gm_bytes data; /* read by nobody */
    uint64_t reply_steps; /* how much is to come back, in GM_ECHO_STEP_BYTES */
};
struct gm_msg_echo {
    struct gm_bytes data; /* zeros, which sealing makes as random as all else */
};

/* It is repeated until `done`. The sender may then name the manifest's tensors in a job. */
struct gm_msg_base_ask {
    uint8_t manifest[GM_ROOT_BYTES]; /* model/base_manifest.h, uploaded before */
};
struct gm_msg_base {
    uint64_t done;
    uint64_t download_bytes, received_bytes; /* 0: not begun */
    struct gm_bytes waits; /* text: why the broker waits for the Hub; may be empty */
};

#endif
