/* Tests secure aggregation. The masked results reveal their sum and nothing else, whichever third
   of the sites drops out. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/trust/shamir.h"
#include "gm_test.h"
#include "roles/federated/privacy/secagg.h"
#include "roles/federated/privacy/secagg_keys.h"
#include "roles/federated/privacy/secagg_view.h"
#include "training/job/secagg.h"

enum { SITES = 7, LEFT_MOST = 2, NUMBERS = 101 };

struct group {
    struct gm_key keys[SITES];
    struct gm_key_public public_keys[SITES];
    uint32_t numbers[SITES][NUMBERS], hidden[SITES][NUMBERS];
    uint8_t *shares[SITES], *help[SITES];
};

static struct gm_task_secagg secagg_params_of(struct group *group, uint32_t own, uint8_t round)
{
    return (struct gm_task_secagg){
        .own = own, .round = {{round}}, .count = SITES, .keys = group->public_keys};
}

static void group_open(struct group *group)
{
    for (uint32_t i = 0; i < SITES; i++) {
        const uint8_t seed[GM_KEY_SIZE] = {1, (uint8_t)i};
        gm_key_from_seed(&group->keys[i], seed);
        group->public_keys[i] = group->keys[i].public_key;
        group->shares[i] = calloc(SITES, gm_secagg_shares_bytes(SITES));
        group->help[i] =
            calloc(gm_secagg_unmask_row_count(SITES), gm_secagg_unmask_row_bytes(SITES));
        for (uint32_t j = 0; j < NUMBERS; j++)
            group->numbers[i][j] = i * 1000003u - j * j * 65537u;
    }
}

static void group_close(struct group *group)
{
    for (uint32_t i = 0; i < SITES; i++) {
        free(group->shares[i]);
        free(group->help[i]);
    }
}

/* Masks the result of each site i for which bit i of `came` is set. */
static void group_mask(struct group *group, unsigned came, uint8_t round)
{
    for (uint32_t i = 0; i < SITES; i++) {
        const struct gm_task_secagg sum = secagg_params_of(group, i, round);
        const uint8_t seed[GM_STREAM_KEY_BYTES] = {round, (uint8_t)i};
        memset(group->shares[i], 0, SITES * gm_secagg_shares_bytes(SITES));
        memcpy(group->hidden[i], group->numbers[i], sizeof group->hidden[i]);
        if (came >> i & 1)
            cr_assert(gm_secagg_mask(&sum, &group->keys[i], seed, group->hidden[i], NUMBERS,
                                     group->shares[i]));
    }
}

static void group_shares_reveal(struct group *group, unsigned helps, uint8_t round)
{
    struct gm_error err = {0};
    for (uint32_t i = 0; i < SITES; i++) {
        const struct gm_task_secagg sum = secagg_params_of(group, i, round);
        memset(group->help[i], 0,
               gm_secagg_unmask_row_count(SITES) * gm_secagg_unmask_row_bytes(SITES));
        if (helps >> i & 1)
            cr_assert_eq(gm_secagg_shares_reveal(&sum, &group->keys[i],
                                                 (const uint8_t *const *)group->shares,
                                                 group->help[i], &err),
                         GM_OK, "%s", err.text);
    }
}

/* Returns whether the sum over the sites in `came` can be unmasked, and if so checks that it is
   right. */
static bool group_unmask(struct group *group, unsigned came)
{
    const struct gm_task_secagg sum = secagg_params_of(group, 0, 0);
    uint32_t all[NUMBERS] = {0}, right[NUMBERS] = {0};
    for (uint32_t i = 0; i < SITES; i++) {
        for (uint32_t j = 0; j < NUMBERS && (came >> i & 1); j++) {
            all[j] += group->hidden[i][j];
            right[j] += group->numbers[i][j];
        }
    }
    cr_assert_neq(memcmp(all, right, sizeof all), 0, "the sum is not hidden");
    if (!gm_secagg_unmask(&sum, (const uint8_t *const *)group->shares, group->help, all, NUMBERS))
        return false;
    cr_assert_eq(memcmp(all, right, sizeof all), 0, "another sum: %x came", came);
    return true;
}

static int dropout_count(unsigned there)
{
    return SITES - __builtin_popcount(there);
}

Test(site_sum, any_third_may_leave_at_any_time)
{
    const unsigned all = (1U << SITES) - 1;
    struct group group;
    group_open(&group);
    for (unsigned came = 0; came <= all; came++) {
        if (dropout_count(came) > LEFT_MOST)
            continue;
        group_mask(&group, came, (uint8_t)came);
        group_shares_reveal(&group, all, (uint8_t)came);
        cr_assert(group_unmask(&group, came), "%x came", came);
        /* Different sites may drop out of the unmasking than out of the masking. */
        const unsigned helps = all & ~(3U << came % (SITES - 1));
        group_shares_reveal(&group, helps, (uint8_t)came);
        cr_assert(group_unmask(&group, came), "%x came, %x helped", came, helps);
        group_shares_reveal(&group, helps & (helps - 1), (uint8_t)came);
        cr_assert(!group_unmask(&group, came), "%x came, and too few helped", came);
    }
    group_close(&group);
}

Test(site_sum, of_too_few_nobody_says_anything)
{
    struct group group;
    struct gm_error err = {0};
    group_open(&group);
    const struct gm_task_secagg sum = secagg_params_of(&group, 0, 1);
    group_mask(&group, 0x0f, 1);
    cr_assert_eq(gm_secagg_shares_reveal(&sum, &group.keys[0], (const uint8_t *const *)group.shares,
                                         group.help[0], &err),
                 GM_REFUSED);
    group_close(&group);
}

/* A site's self-mask seed is never revealed together with a pairwise seed that it shares with a
   site that took part. */
Test(site_sum, help_says_one_thing_or_the_other)
{
    const unsigned came = 0x5f;
    static const uint8_t zeros[GM_SECAGG_SECRET_BYTES];
    struct group group;
    group_open(&group);
    group_mask(&group, came, 1);
    group_shares_reveal(&group, came, 1);
    const struct gm_task_secagg sum = secagg_params_of(&group, 0, 1);
    cr_assert(gm_secagg_view_unlock(&sum, group.help));
    for (uint32_t i = 0; i < SITES; i++) {
        for (uint32_t j = 0; j < SITES; j++) {
            const uint8_t *said =
                group.help[0] + i * gm_secagg_unmask_row_bytes(SITES) + j * sizeof zeros;
            const bool due = (came >> i & 1) && (i == j || !(came >> j & 1));
            cr_assert_eq(memcmp(said, zeros, sizeof zeros) != 0, due, "%u of %u", j, i);
        }
    }
    group_close(&group);
}

Test(site_sum, what_was_changed_is_noticed)
{
    const unsigned all = (1U << SITES) - 1;
    struct group group;
    group_open(&group);
    /* An encrypted share is corrupted in transit, and the other sites' shares suffice. */
    group_mask(&group, all, 1);
    group.shares[2][4 * gm_secagg_shares_bytes(SITES) + 5] ^= 1;
    group_shares_reveal(&group, all, 1);
    cr_assert(group_unmask(&group, all));
    /* Corrupting any row that unmasking uses from a site's revealed shares makes it fail. */
    static const size_t rows[] = {0, SITES, SITES + 1};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        group_shares_reveal(&group, all, 1);
        group.help[1][rows[i] * gm_secagg_unmask_row_bytes(SITES)] ^= 1;
        cr_assert(!group_unmask(&group, all), "row %zu", rows[i]);
    }
    /* A site refuses to help unmask results that are replayed from another round. */
    const struct gm_task_secagg later = secagg_params_of(&group, 0, 2);
    cr_assert_eq(gm_secagg_shares_reveal(&later, &group.keys[0],
                                         (const uint8_t *const *)group.shares, group.help[0], NULL),
                 GM_REFUSED);
    group_close(&group);
}

/* Returns how many self-masks the first five sites reveal, when only the fifth is told that the
   sites in `dropped` dropped out. A broker that can combine shares from such inconsistent views can
   also unmask sums of fewer sites than the threshold. */
static int self_masks_revealed(unsigned dropped)
{
    enum { LEAST = SITES - LEFT_MOST, SECRET = GM_SECAGG_SECRET_BYTES };
    static const uint8_t numbers[LEAST] = {1, 2, 3, 4, 5};
    const unsigned all = (1U << SITES) - 1;
    uint8_t shares[LEAST][SECRET], seed[SECRET];
    struct group group;
    int revealed = 0;
    group_open(&group);
    group_mask(&group, all, 1);
    group_shares_reveal(&group, 0x0f, 1);
    group_mask(&group, all & ~dropped, 1);
    const struct gm_task_secagg sum = secagg_params_of(&group, LEAST - 1, 1);
    cr_assert_eq(gm_secagg_shares_reveal(&sum, &group.keys[sum.own],
                                         (const uint8_t *const *)group.shares, group.help[sum.own],
                                         NULL),
                 GM_OK);
    for (int unlocked = 0; unlocked <= 1; unlocked++) {
        cr_assert(!unlocked || gm_secagg_view_unlock(&sum, group.help));
        for (uint32_t i = 0; i < LEAST; i++) {
            const uint8_t own[GM_STREAM_KEY_BYTES] = {1, (uint8_t)i}; /* as in group_mask */
            struct gm_stream stream;
            for (uint32_t j = 0; j < LEAST; j++)
                memcpy(shares[j], group.help[j] + i * (gm_secagg_unmask_row_bytes(SITES) + SECRET),
                       SECRET);
            gm_shamir_combine(shares[0], numbers, LEAST, seed);
            /* In the site's random stream, this seed comes after the Shamir polynomials of the
               seeds before it. */
            gm_stream_init(&stream, own);
            for (uint32_t j = 0; j < i * (LEAST - 1) * SECRET / 8; j++)
                (void)gm_stream_u64(&stream);
            revealed += gm_load_u64(seed) == gm_stream_u64(&stream);
        }
    }
    group_close(&group);
    return revealed;
}

Test(site_sum, help_for_different_dropouts_cannot_be_combined)
{
    cr_assert_eq(self_masks_revealed(0), 5);
    cr_assert_eq(self_masks_revealed(0x40), 0);
}

/* A broker may know the seed of the sites' pair for any round, if their keys served in version 1.
 */
Test(site_sum, a_mask_does_not_come_from_the_seed_of_the_pair)
{
    struct gm_pair known, mask;
    struct group group;
    group_open(&group);
    const struct gm_task_secagg sum = secagg_params_of(&group, 0, 1);
    cr_assert(gm_pair_make(&known, &group.keys[0], &group.public_keys[1], &sum.round));
    cr_assert(gm_secagg_mask_seed(&sum, &group.keys[0], 1, &mask));
    cr_assert_neq(memcmp(known.seed, mask.seed, sizeof known.seed), 0);
    group_close(&group);
}

Test(site_sum, a_seal_names_its_sender_and_its_receiver)
{
    static const uint8_t print[GM_HASH_SIZE] = {7};
    struct gm_pair sent, received, reflected;
    struct group group;
    group_open(&group);
    const struct gm_task_secagg first = secagg_params_of(&group, 0, 1),
                                second = secagg_params_of(&group, 1, 1);
    cr_assert(gm_secagg_seal_key(&first, &group.keys[0], 0, 1, print, &sent));
    cr_assert(gm_secagg_seal_key(&second, &group.keys[1], 0, 1, print, &received));
    cr_assert(gm_secagg_seal_key(&first, &group.keys[0], 1, 0, print, &reflected));
    cr_assert_eq(memcmp(sent.cipher.key, received.cipher.key, sizeof sent.cipher.key), 0);
    cr_assert_neq(memcmp(sent.cipher.key, reflected.cipher.key, sizeof sent.cipher.key), 0);
    group_close(&group);
}

Test(site_sum, whole_numbers_have_room)
{
    struct gm_task task = {
        .iterations = 20, .clip = 1, .local = {4, 0.5f, 0}, .sum = {.count = 64}};
    const double unit = gm_secagg_fixed_point_unit(&task);
    const double most = (int32_t)gm_secagg_to_fixed_point(1e30, unit, 64);
    cr_assert_le(most * 64, INT32_MAX);
    cr_assert_eq((int32_t)gm_secagg_to_fixed_point(-1e30, unit, 64), (int32_t)-most);
    cr_assert_eq(gm_secagg_to_fixed_point(NAN, unit, 64), 0);
    /* The fixed-point unit must be fine enough not to matter beside the noise. */
    cr_assert_lt(unit, 1e-4);
    cr_assert_float_eq((int32_t)gm_secagg_to_fixed_point(-1.5, unit, 64) * unit, -1.5, unit);
}
