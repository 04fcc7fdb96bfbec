/* Keccak-256 as Ethereum uses it, for the blockchains' formats. It is SHA3-256 (FIPS 202) with the
   padding from before standardization, so no library's SHA-3 gives the same hashes. */
#ifndef GM_TRUST_KECCAK_H
#define GM_TRUST_KECCAK_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

/* Returns the hash of the concatenated parts. */
struct gm_hash gm_keccak256(const struct gm_bytes *parts, size_t part_count);

#endif
