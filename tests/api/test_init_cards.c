/* Tests which job settings `gradmill init` chooses from the GPUs that remote workers offer. */
#include "gm_test.h"

#include "features/init/init_cards.h"

static struct gm_draft_target target_of(const struct gm_init_card *list, size_t count)
{
    static struct gm_init_cards cards;
    cards = (struct gm_init_cards){"the cards", list, count};
    return gm_init_cards_to_draft_target(&cards);
}

Test(init_cards, take_bf16_where_it_is_faster_for_all_together)
{
    struct gm_init_card list[] = {
        {.flops_per_s = 1e13, .native = GM_PROFILE_TENSOR24, .group_count = 2},
        {.flops_per_s = 1e13, .native = GM_PROFILE_EXACT, .group_count = 4}};
    struct gm_draft_target target = target_of(list, 2);
    cr_assert(target.native == GM_PROFILE_TENSOR24 && target.card_count == 2 &&
              target.int8_gain > 1.5);
    list[1].flops_per_s = 1e14;
    target = target_of(list, 2);
    cr_assert(target.native == GM_PROFILE_EXACT && target.card_count == 4);
}

Test(init_cards, take_only_a_profile_that_a_pair_of_twins_has)
{
    struct gm_init_card list[] = {{.flops_per_s = 9e13, .native = GM_PROFILE_TENSOR25, .owner = 1},
                                  {.flops_per_s = 3e13, .native = GM_PROFILE_TENSOR24, .owner = 2},
                                  {.flops_per_s = 3e13, .native = GM_PROFILE_TENSOR24, .owner = 2}};
    cr_assert_eq(target_of(list, 1).native, GM_PROFILE_TENSOR25);
    cr_assert_eq(target_of(list, 3).native, GM_PROFILE_EXACT);
    list[2].owner = 3;
    cr_assert_eq(target_of(list, 3).native, GM_PROFILE_TENSOR24);
    list[0].vouched = true;
    cr_assert_eq(target_of(list, 3).native, GM_PROFILE_TENSOR25);
}
