#include "roles/federated/privacy/secagg_view.h"

#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/shamir.h"
#include "roles/federated/privacy/secagg_keys.h"
#include "training/job/secagg.h"

enum { SECRET = GM_SECAGG_SECRET_BYTES };

/* Returns the offset, in a site's help tensor, of the padded share of its key for site `to`. */
static size_t key_share_at(const struct gm_task_secagg *sum, uint32_t to)
{
    return sum->count * gm_secagg_unmask_row_bytes(sum->count) + (size_t)to * SECRET;
}

/* Returns the offset, in a site's help tensor, of the pad for its share of the key of site
   `from`. */
static size_t key_share_pad_offset(const struct gm_task_secagg *sum, uint32_t from)
{
    return key_share_at(sum, from) + gm_secagg_unmask_row_bytes(sum->count);
}

static void bytes_xor(uint8_t *bytes, const uint8_t *with, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes; i++)
        bytes[i] ^= with[i];
}

static void stream_xor(const uint8_t seed[static SECRET], uint8_t *bytes, size_t size_bytes)
{
    struct gm_stream stream;
    gm_stream_init(&stream, seed);
    for (size_t i = 0; i < size_bytes; i += 8)
        gm_store_u64(bytes + i, gm_load_u64(bytes + i) ^ gm_stream_u64(&stream));
    gm_stream_wipe(&stream);
}

static struct gm_hash view_hash(const struct gm_task_secagg *sum, const uint8_t *const *shares)
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, "gradmill 2026-12-26 secure aggregation view 2");
    for (uint32_t i = 0; i < sum->count; i++)
        gm_blake3_update(&hasher, shares[i], sum->count * gm_secagg_shares_bytes(sum->count));
    return gm_blake3_final(&hasher);
}

bool gm_secagg_view_lock(const struct gm_task_secagg *sum, const struct gm_key *key,
                         const uint8_t *const *shares, uint8_t *help)
{
    const struct gm_hash view = view_hash(sum, shares);
    const uint32_t least = gm_secagg_threshold(sum->count);
    /* Its first coefficient is the encryption key. */
    uint8_t polynomial[GM_SECAGG_SITES_MAX * SECRET] = {0};
    struct gm_pair sent = {0}, received = {0};
    bool valid = gm_secagg_view_seed_derive(sum, key, &view, &sent);
    stream_xor(sent.seed, polynomial, (size_t)least * SECRET);
    stream_xor(polynomial, help, key_share_at(sum, 0));
    for (uint32_t i = 0; i < sum->count && valid; i++) {
        valid = gm_secagg_view_pad_derive(sum, key, sum->own, i, &view, &sent) &&
                gm_secagg_view_pad_derive(sum, key, i, sum->own, &view, &received);
        uint8_t *share = help + key_share_at(sum, i);
        gm_shamir_split(polynomial, polynomial + SECRET, least, (uint8_t)(i + 1), share);
        bytes_xor(share, sent.seed, SECRET);
        memcpy(help + key_share_pad_offset(sum, i), received.seed, SECRET);
    }
    gm_pair_wipe(&sent);
    gm_pair_wipe(&received);
    return valid;
}

static bool has_revealed_shares(const struct gm_task_secagg *sum, const uint8_t *help)
{
    static const uint8_t zeros[SECRET];
    return memcmp(help + key_share_pad_offset(sum, 0), zeros, SECRET) != 0;
}

bool gm_secagg_view_unlock(const struct gm_task_secagg *sum, uint8_t *const *help)
{
    const uint32_t least = gm_secagg_threshold(sum->count);
    uint8_t numbers[GM_SECAGG_SITES_MAX], shares[GM_SECAGG_SITES_MAX * SECRET], key[SECRET];
    uint32_t count = 0;
    for (uint32_t i = 0; i < sum->count; i++) {
        if (has_revealed_shares(sum, help[i]))
            numbers[count++] = (uint8_t)(i + 1);
    }
    if (count < least)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t from = numbers[i] - 1U;
        for (uint32_t j = 0; j < least; j++) {
            const uint32_t to = numbers[j] - 1U;
            memcpy(shares + (size_t)j * SECRET, help[from] + key_share_at(sum, to), SECRET);
            bytes_xor(shares + (size_t)j * SECRET, help[to] + key_share_pad_offset(sum, from),
                      SECRET);
        }
        gm_shamir_combine(shares, numbers, least, key);
        stream_xor(key, help[from], key_share_at(sum, 0));
    }
    return true;
}
