#include "features/init/init_cards.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "verification/rules/fit.h"

enum {
    TENSOR_CORE_GAIN = 4, /* Tensor cores are at least this many times as fast as f32. */
};

static double speed_of(const struct gm_init_card *card)
{
    return 1 + card->flops_per_s;
}

static bool is_native(const struct gm_init_card *card, enum gm_profile profile)
{
    return profile == GM_PROFILE_EXACT || card->native == profile;
}

/* Returns the total speed of the GPUs that compute this numerics profile without emulation. */
static double native_speed_total(const struct gm_init_cards *cards, enum gm_profile profile)
{
    double speed = 0;
    for (size_t i = 0; i < cards->count; i++)
        speed += is_native(&cards->list[i], profile) ? speed_of(&cards->list[i]) : 0;
    return speed;
}

/* Whether the cards of this profile can finish a job with twins. */
static bool has_pair(const struct gm_init_cards *cards, enum gm_profile profile)
{
    const struct gm_init_card *first = NULL;
    for (const struct gm_init_card *card = cards->list; card < cards->list + cards->count; card++) {
        if (!is_native(card, profile) || (card->trusted && profile == GM_PROFILE_EXACT))
            continue;
        if (card->vouched || (first != NULL && card->owner != first->owner))
            return true;
        first = card;
    }
    return false;
}

/* Without a pair under any profile, more cards must come anyway, and probably of the same kind. */
static double usable_speed_total(const struct gm_init_cards *cards, enum gm_profile profile)
{
    return has_pair(cards, profile) || !has_pair(cards, GM_PROFILE_EXACT)
               ? native_speed_total(cards, profile)
               : 0;
}

static enum gm_profile commonest_bf16(const struct gm_init_cards *cards)
{
    return usable_speed_total(cards, GM_PROFILE_TENSOR25) >
                   usable_speed_total(cards, GM_PROFILE_TENSOR24)
               ? GM_PROFILE_TENSOR25
               : GM_PROFILE_TENSOR24;
}

static enum gm_profile profile_choose(const struct gm_init_cards *cards)
{
    const enum gm_profile bf16 = commonest_bf16(cards);
    return TENSOR_CORE_GAIN * usable_speed_total(cards, bf16) >
                   native_speed_total(cards, GM_PROFILE_EXACT)
               ? bf16
               : GM_PROFILE_EXACT;
}

static enum gm_status cards_fit_check(const void *ctx, const struct gm_composed *composed,
                                      enum gm_draft_fit *out, struct gm_error *err)
{
    const struct gm_init_cards *cards = ctx;
    const enum gm_profile native = profile_choose(cards);
    struct gm_job_sizes sizes;
    GM_TRY(gm_job_sizes_make(&composed->recipe, &composed->programs, &sizes, err));
    GM_TRY(gm_job_sizes_lower(&composed->recipe, &composed->programs, &sizes, err));
    *out = GM_DRAFT_TOO_LARGE;
    for (const struct gm_init_card *card = cards->list; card < cards->list + cards->count; card++) {
        const struct gm_fit_offer offer = {.memory_bytes = card->memory_bytes,
                                           .host_bytes = card->host_bytes,
                                           .segment_bytes = UINT64_MAX};
        if (!is_native(card, native))
            continue;
        if (gm_fit_device_bytes(&sizes) <= card->memory_bytes)
            *out = GM_DRAFT_FITS;
        else if (*out == GM_DRAFT_TOO_LARGE && gm_fit_offer_can_run_segment(&sizes, &offer))
            *out = GM_DRAFT_OFFLOADS;
    }
    return GM_OK;
}

/* int8 is native on all GPUs, and about as fast as their bf16. So it gains where only some of them
   share a bf16 profile. */
static double int8_gain_of(const struct gm_init_cards *cards)
{
    const double bf16 = fmax(native_speed_total(cards, GM_PROFILE_TENSOR24),
                             native_speed_total(cards, GM_PROFILE_TENSOR25));
    const double all = native_speed_total(cards, GM_PROFILE_EXACT);
    if (bf16 == 0 || all <= 1.5 * bf16)
        return 0;
    return all < GM_INT8_GAIN_OF_TENSOR_CORES * bf16 ? all / bf16 : GM_INT8_GAIN_OF_TENSOR_CORES;
}

struct gm_draft_target gm_init_cards_to_draft_target(const struct gm_init_cards *cards)
{
    struct gm_draft_target target = {.name = cards->name,
                                     .remote = true,
                                     .native = profile_choose(cards),
                                     .int8_gain = int8_gain_of(cards),
                                     .holds = cards_fit_check,
                                     .ctx = cards};
    for (const struct gm_init_card *card = cards->list; card < cards->list + cards->count; card++) {
        if (is_native(card, target.native))
            target.card_count = (uint32_t)gm_u64_max(target.card_count, card->group_count);
    }
    return target;
}
