/* Sizes and limits that several messages share. */
#ifndef GM_MESSAGE_LIMITS_H
#define GM_MESSAGE_LIMITS_H

#include "base/bytes.h"

enum {
    GM_WIRE_CONTROL_BYTES_MAX = 64 << 10, /* on the control port, for who lacks GM_FEATURE_LONG */
    GM_WIRE_PIECE_BYTES = 1 << 20,        /* a piece is a 1 MiB subtree of the blob's BLAKE3 tree */
    GM_WIRE_COMPANY_BYTES_MAX = GM_WIRE_PIECE_BYTES + 4, /* small blobs, or a piece, with sizes */
    GM_WIRE_SMALL_BYTES_MAX = 256 << 10,        /* a broker sends blobs in company up to here */
    GM_WIRE_BYTES_MAX = (1 << 20) + (64 << 10), /* of any message */
    GM_WIRE_TEXT_MAX = 512,
    GM_ID_BYTES = 16,  /* jobs, leases, idempotency keys */
    GM_KEY_BYTES = 32, /* Ed25519 public keys */
    GM_ROOT_BYTES = 32,
    GM_MODELS_MAX = 4, /* bases that a worker is known to hold */
    GM_SLOTS_MAX = 16, /* devices that one key offers */
    GM_PROVE_SECONDS_MIN = 2,
    GM_PROVE_SECONDS_MAX = 60,
    GM_KEPT_BYTES = 4 + GM_ROOT_BYTES,
    GM_SHOWN_MAX = 64, /* pieces that one PUT_SHOW is about: the broker reads them all */
    GM_NONCE_BYTES = 32,
    GM_FEED_BYTES = 76, /* gm_feed_store (job/feed.h) */
    GM_URL_BYTES_MAX = 4096,
    GM_OPERATIONS_BYTES = 16, /* struct gm_op_set (core/op.h) */
    GM_PROVE_KIND_MAX = 2,
    GM_PAYEES_MAX = 64,
    GM_POINT_BYTES = 8,
    GM_SITES_MAX = 16, /* private data sets of a worker */
    GM_SITES_TEXT_MAX = 24 << 10,
    GM_PROFILES_ALL = 3, /* a set of those that devices offer: bit p is enum gm_profile p */
    GM_NATIVE_MAX = 5,   /* the last tensor profile's number */
    GM_NATIVE_1_MAX = 3, /* the same without GM_FEATURE_TENSOR_2 */
};

#endif
