/* Tests which job settings `gradmill init` chooses from the GPUs that remote workers offer. */
#include "gm_test.h"

#include "init/init_cards.h"
#include "message/features.h"

#define OLD (GM_FEATURES_ALL & ~GM_FEATURE_VERSION_3)

static struct gm_draft_target target_of(uint64_t broker, const struct gm_init_card *list,
                                        size_t count)
{
    static struct gm_init_cards cards;
    cards = (struct gm_init_cards){"the cards", broker, list, count};
    return gm_init_cards_to_draft_target(&cards);
}

Test(init_cards, are_too_old_where_the_job_would_miss_them)
{
    struct gm_init_card list[6];
    for (int i = 0; i < 6; i++)
        list[i] = (struct gm_init_card){
            .features = GM_FEATURES_ALL, .flops_per_s = 1e12, .trusted = i == 0};
    cr_assert_null(target_of(GM_FEATURES_ALL, list, 1).too_old);
    cr_assert_null(target_of(GM_FEATURES_ALL, list, 6).too_old);
    cr_assert_str_eq(target_of(OLD, list, 6).too_old, "the broker is");
    list[1].features = OLD;
    cr_assert_str_eq(target_of(GM_FEATURES_ALL, list, 3).too_old, "many of the workers are");
    cr_assert_null(target_of(GM_FEATURES_ALL, list, 6).too_old);
    list[0].features = OLD;
    cr_assert_str_eq(target_of(GM_FEATURES_ALL, list, 6).too_old, "a trusted worker is");
}

Test(init_cards, take_bf16_where_it_is_faster_for_all_together)
{
    struct gm_init_card list[] = {
        {.flops_per_s = 1e13, .native = GM_PROFILE_TENSOR24, .group_count = 2},
        {.flops_per_s = 1e13, .native = GM_PROFILE_EXACT, .group_count = 4}};
    struct gm_draft_target target = target_of(GM_FEATURES_ALL, list, 2);
    cr_assert(target.native == GM_PROFILE_TENSOR24 && target.card_count == 2 && target.int8_gains);
    list[1].flops_per_s = 1e14;
    target = target_of(GM_FEATURES_ALL, list, 2);
    cr_assert(target.native == GM_PROFILE_EXACT && target.card_count == 4);
}
