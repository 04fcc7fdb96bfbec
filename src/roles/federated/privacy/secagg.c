#include "roles/federated/privacy/secagg.h"

#include <math.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/shamir.h"
#include "roles/federated/privacy/secagg_keys.h"
#include "roles/federated/privacy/secagg_view.h"
#include "training/job/secagg.h"

static const uint8_t nothing[GM_HASH_SIZE];

/* ---- the layout of the tensors ---- */

/* Returns the stored hash of the seed that a site shares with site number `secret`, or of its
   self-mask's seed if that is its own number. Each row of `shares` ends with one such hash. */
static const uint8_t *seed_hash_at(const struct gm_task_secagg *sum, const uint8_t *shares,
                                   uint32_t secret)
{
    return shares + secret * gm_secagg_shares_bytes(sum->count) +
           gm_secagg_sealed_bytes(sum->count);
}

static size_t revealed_share_offset(const struct gm_task_secagg *sum, uint32_t site,
                                    uint32_t secret)
{
    return site * gm_secagg_unmask_row_bytes(sum->count) + (size_t)secret * GM_SECAGG_SECRET_BYTES;
}

static struct gm_hash seed_hash(const uint8_t secret[static GM_SECAGG_SECRET_BYTES])
{
    return gm_blake3_derive("gradmill 2026-12-24 seed of hidden numbers 1", secret,
                            GM_SECAGG_SECRET_BYTES);
}

bool gm_secagg_site_responded(const struct gm_task_secagg *sum, const uint8_t *shares,
                              uint32_t site)
{
    return memcmp(seed_hash_at(sum, shares, site), nothing, sizeof nothing) != 0;
}

static uint32_t responded_count(const struct gm_task_secagg *sum, const uint8_t *const *shares)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sum->count; i++)
        count += gm_secagg_site_responded(sum, shares[i], i);
    return count;
}

/* ---- masking ---- */

/* Adds or subtracts the pseudorandom mask that `seed` generates. */
static void mask_apply(uint32_t *numbers, uint64_t count, const uint8_t *seed, bool add)
{
    struct gm_stream stream;
    uint64_t word = 0;
    gm_stream_init(&stream, seed);
    for (uint64_t i = 0; i < count; i++) {
        word = i % 2 == 0 ? gm_stream_u64(&stream) : word >> 32;
        numbers[i] += add ? (uint32_t)word : -(uint32_t)word;
    }
    gm_stream_wipe(&stream);
}

/* Of two sites, the one with the lower index adds their shared mask, and the other subtracts it. A
   self-mask is always added. */
static bool site_adds_mask(uint32_t site, uint32_t secret)
{
    return secret >= site;
}

static void bytes_draw(struct gm_stream *stream, uint8_t *out, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes; i += 8)
        gm_store_u64(out + i, gm_stream_u64(stream));
}

/* Splits a seed into one Shamir share for each site, and stores its hash. */
static void secret_share(const struct gm_task_secagg *sum, uint32_t number, const uint8_t *secret,
                         struct gm_stream *own, uint8_t *shares)
{
    uint8_t chance[GM_SECAGG_SITES_MAX * GM_SECAGG_SECRET_BYTES];
    const uint32_t least = gm_secagg_threshold(sum->count);
    const struct gm_hash print = seed_hash(secret);
    bytes_draw(own, chance, (size_t)(least - 1) * GM_SECAGG_SECRET_BYTES);
    for (uint32_t i = 0; i < sum->count; i++)
        gm_shamir_split(secret, chance, least, (uint8_t)(i + 1),
                        shares + i * gm_secagg_shares_bytes(sum->count) +
                            (size_t)number * GM_SECAGG_SECRET_BYTES);
    memcpy((uint8_t *)seed_hash_at(sum, shares, number), print.bytes, GM_HASH_SIZE);
}

/* Encrypts each site's row of shares so that only that site can read it, and only in this round.
   The key depends on the hash of the sender's self-mask seed, so it is used only once. */
static bool shares_seal(const struct gm_task_secagg *sum, const struct gm_key *key, uint8_t *shares)
{
    const struct gm_bytes round = {sum->round.bytes, GM_HASH_SIZE};
    const uint8_t *print = seed_hash_at(sum, shares, sum->own);
    struct gm_pair pair;
    bool whole = true;
    for (uint32_t i = 0; i < sum->count && whole; i++) {
        uint8_t *row = shares + i * gm_secagg_shares_bytes(sum->count);
        whole = gm_secagg_seal_key(sum, key, sum->own, i, print, &pair);
        if (whole)
            gm_noise_seal(&pair.cipher, 0, round,
                          (struct gm_bytes){row, gm_secagg_unmask_row_bytes(sum->count)}, row);
        gm_pair_wipe(&pair);
    }
    return whole;
}

bool gm_secagg_mask(const struct gm_task_secagg *sum, const struct gm_key *key,
                    const uint8_t seed[static GM_STREAM_KEY_BYTES], uint32_t *numbers,
                    uint64_t count, uint8_t *shares)
{
    struct gm_stream own;
    struct gm_pair pair;
    bool whole = true;
    gm_stream_init(&own, seed);
    for (uint32_t i = 0; i < sum->count && whole; i++) {
        whole = gm_secagg_mask_seed(sum, key, i, &pair);
        if (i == sum->own)
            bytes_draw(&own, pair.seed, sizeof pair.seed);
        if (whole) {
            mask_apply(numbers, count, pair.seed, site_adds_mask(sum->own, i));
            secret_share(sum, i, pair.seed, &own, shares);
        }
        gm_pair_wipe(&pair);
    }
    gm_stream_wipe(&own);
    return whole && shares_seal(sum, key, shares);
}

/* ---- revealing shares ---- */

/* Decrypts the shares that site `from` has sent this site. Returns false if they were altered. */
static bool shares_open(const struct gm_task_secagg *sum, const struct gm_key *key,
                        const uint8_t *shares, uint32_t from, uint8_t *out)
{
    const uint8_t *row = shares + sum->own * gm_secagg_shares_bytes(sum->count);
    const struct gm_bytes round = {sum->round.bytes, GM_HASH_SIZE};
    struct gm_pair pair;
    const bool whole =
        gm_secagg_seal_key(sum, key, from, sum->own, seed_hash_at(sum, shares, from), &pair) &&
        gm_noise_open(&pair.cipher, 0, round,
                      (struct gm_bytes){row, gm_secagg_sealed_bytes(sum->count)}, out);
    gm_pair_wipe(&pair);
    return whole;
}

enum gm_status gm_secagg_shares_reveal(const struct gm_task_secagg *sum, const struct gm_key *key,
                                       const uint8_t *const *shares, uint8_t *help,
                                       struct gm_error *err)
{
    const uint32_t came = responded_count(sum, shares);
    uint8_t given[GM_SECAGG_SITES_MAX * GM_SECAGG_SECRET_BYTES];
    uint32_t opened = 0;
    memset(help, 0,
           gm_secagg_unmask_row_count(sum->count) * gm_secagg_unmask_row_bytes(sum->count));
    if (came < gm_secagg_threshold(sum->count))
        return gm_error_set(err, GM_REFUSED,
                            "secure aggregation: only %u of %u sites responded, and their sum "
                            "would reveal too much",
                            came, sum->count);
    for (uint32_t i = 0; i < sum->count; i++) {
        if (!gm_secagg_site_responded(sum, shares[i], i) ||
            !shares_open(sum, key, shares[i], i, given))
            continue;
        opened++;
        for (uint32_t j = 0; j < sum->count; j++) {
            if (j == i || !gm_secagg_site_responded(sum, shares[j], j))
                memcpy(help + revealed_share_offset(sum, i, j),
                       given + (size_t)j * GM_SECAGG_SECRET_BYTES, GM_SECAGG_SECRET_BYTES);
        }
    }
    if (opened < gm_secagg_threshold(sum->count))
        return gm_error_set(err, GM_REFUSED,
                            "secure aggregation: only %u of %u results are of this round: the "
                            "others were changed, or made for other sites, weights or settings",
                            opened, sum->count);
    return gm_secagg_view_lock(sum, key, shares, help)
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "secure aggregation: a site's key is not valid");
}

/* ---- unmasking ---- */

/* Reconstructs a seed from the first sites that revealed a share of it, and checks its hash. */
static bool seed_reconstruct(const struct gm_task_secagg *sum, uint32_t site, uint32_t secret,
                             uint8_t *const *help, const uint8_t *print, uint8_t *out)
{
    const uint32_t least = gm_secagg_threshold(sum->count);
    uint8_t shares[GM_SECAGG_SITES_MAX * GM_SECAGG_SECRET_BYTES], numbers[GM_SECAGG_SITES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < sum->count && count < least; i++) {
        const uint8_t *share = help[i] + revealed_share_offset(sum, site, secret);
        if (memcmp(share, nothing, GM_SECAGG_SECRET_BYTES) == 0)
            continue;
        memcpy(shares + (size_t)count * GM_SECAGG_SECRET_BYTES, share, GM_SECAGG_SECRET_BYTES);
        numbers[count++] = (uint8_t)(i + 1);
    }
    if (count < least)
        return false;
    gm_shamir_combine(shares, numbers, least, out);
    const struct gm_hash found = seed_hash(out);
    return memcmp(found.bytes, print, GM_HASH_SIZE) == 0;
}

bool gm_secagg_unmask(const struct gm_task_secagg *sum, const uint8_t *const *shares,
                      uint8_t *const *help, uint32_t *numbers, uint64_t count)
{
    uint8_t seed[GM_SECAGG_SECRET_BYTES];
    if (responded_count(sum, shares) < gm_secagg_threshold(sum->count))
        return false;
    if (!gm_secagg_view_unlock(sum, help))
        return false;
    for (uint32_t i = 0; i < sum->count; i++) {
        for (uint32_t j = 0; j < sum->count && gm_secagg_site_responded(sum, shares[i], i); j++) {
            if (j != i && gm_secagg_site_responded(sum, shares[j], j))
                continue;
            if (!seed_reconstruct(sum, i, j, help, seed_hash_at(sum, shares[i], j), seed))
                return false;
            mask_apply(numbers, count, seed, !site_adds_mask(i, j));
        }
    }
    return true;
}

/* ---- fixed point ---- */

/* A local step moves a weight by at most the learning rate times the clipping norm for each sampled
   person, plus noise. The strongest noise that a policy allows (federated/policy.h) almost never
   reaches 1,024 clipping norms. */
enum { NOISE_PEOPLE = 1024 };

double gm_secagg_fixed_point_unit(const struct gm_task *task)
{
    const double people = 2.0 * task->iterations + NOISE_PEOPLE;
    const double most = (double)task->local.lr * task->local.count * task->clip * people;
    return most * task->sum.count / INT32_MAX;
}

uint32_t gm_secagg_to_fixed_point(double value, double unit, uint32_t sites)
{
    const double most = floor((double)INT32_MAX / sites);
    const double whole = isnan(value) ? 0 : rint(fmin(fmax(value / unit, -most), most));
    return (uint32_t)(int32_t)whole;
}
