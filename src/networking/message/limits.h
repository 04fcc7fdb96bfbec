/* Sizes and limits that several messages share. */
#ifndef GM_MESSAGE_LIMITS_H
#define GM_MESSAGE_LIMITS_H

#include "foundations/base/bytes.h"

enum {
    /* This limits lists and texts in control messages, but not tasks and their roots. */
    GM_WIRE_CONTROL_BYTES_MAX = 64 << 10,
    GM_WIRE_PIECE_BYTES = 1 << 20, /* a piece is a 1 MiB subtree of the blob's BLAKE3 tree */
    /* A batch of small blobs, or one piece, takes at most this much with its size prefixes. */
    GM_WIRE_COMPANY_BYTES_MAX = GM_WIRE_PIECE_BYTES + 4,
    /* A broker sends blobs up to this size in batches, and larger ones alone. */
    GM_WIRE_SMALL_BYTES_MAX = 256 << 10,
    GM_WIRE_BYTES_MAX = (1 << 20) + (64 << 10), /* No message is larger than this. */
    GM_WIRE_TEXT_MAX = 512,
    GM_ID_BYTES = 16,  /* Ids of jobs, leases and requests have this size. */
    GM_KEY_BYTES = 32, /* Ed25519 public keys */
    GM_ROOT_BYTES = 32,
    GM_MODELS_MAX = 4, /* A worker reports at most this many cached base models. */
    GM_SLOTS_MAX = 16, /* One key offers at most this many devices. */
    GM_PROVE_SECONDS_MIN = 2,
    GM_PROVE_SECONDS_MAX = 60,
    GM_KEPT_BYTES = 4 + GM_ROOT_BYTES,
    /* One PUT_SHOW covers at most this many pieces, since the broker must read them all. */
    GM_SHOWN_MAX = 64,
    GM_NONCE_BYTES = 32,
    GM_FEED_BYTES = 76, /* This is the size that gm_feed_store writes (job/feed.h). */
    GM_URL_BYTES_MAX = 4096,
    GM_OPERATIONS_BYTES = 16, /* This is the size of struct gm_op_set (tensors/op.h). */
    GM_PROVE_KIND_MAX = 2,
    GM_PAYEES_MAX = 64,
    GM_POINT_BYTES = 8,
    GM_SITES_MAX = 16, /* A worker offers at most this many private datasets. */
    GM_SITES_TEXT_MAX = 24 << 10,
    /* This is the set of all profiles that devices offer, in which bit p stands for enum gm_profile
       p. */
    GM_PROFILES_ALL = 3,
    GM_NATIVE_MAX = 5, /* This is the highest number of a tensor-core profile. */
};

#endif
