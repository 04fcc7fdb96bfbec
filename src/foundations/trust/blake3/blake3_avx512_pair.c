#define GM_LANES      16
#define GM_GROUPS     2
#define GM_LANES_HASH gm_blake3_hash_avx512_pair
#include "foundations/trust/blake3/blake3_lanes_text.h"
