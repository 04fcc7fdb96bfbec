/* Tests which failed requests to the Hugging Face Hub are retried, and after what delay. */
#include "gm_test.h"

#include "foundations/hub/retry.h"

Test(retry, only_an_exhausted_quota_asks_for_a_wait)
{
    cr_assert_eq(gm_hub_rate_limit_read("\"resolvers\";r=0;t=55"), 56);
    cr_assert_eq(gm_hub_rate_limit_read("\"api\"; t=7; r=0"), 8);
    cr_assert_eq(gm_hub_rate_limit_read("\"a\";r=0;t=9, \"b\";r=3;t=99, \"c\";r=0;t=2"), 10);
    static const char *const silent[] = {
        "\"resolvers\";r=2997;t=258", "", ";", ";r", ";r=0;t=", ";r=0;t=-1", ";r=0,;t=1",
        ";r=0;t=99999999999999999999"};
    for (size_t i = 0; i < sizeof silent / sizeof *silent; i++)
        cr_assert_eq(gm_hub_rate_limit_read(silent[i]), GM_HUB_WAIT_UNSAID, "%s", silent[i]);
}

Test(retry, waits_grow_and_end)
{
    uint32_t wait_s, total_s = 0, retries = 0;
    while (gm_hub_retry_plan(503, GM_HUB_WAIT_UNSAID, retries++, &wait_s))
        total_s += wait_s;
    cr_assert_eq(total_s, 1 + 2 + 4 + 8 + 16);
    cr_assert(gm_hub_retry_plan(429, 301, 0, &wait_s));
    cr_assert_eq(wait_s, 301);
    cr_assert(!gm_hub_retry_plan(429, GM_HUB_WAIT_MAX_S + 1, 0, &wait_s));
}

Test(retry, a_final_answer_is_not_asked_for_again)
{
    static const uint32_t final[] = {200, 206, 302, 400, 401, 403, 404, 416, 501};
    uint32_t wait_s;
    for (size_t i = 0; i < sizeof final / sizeof *final; i++)
        cr_assert(!gm_hub_retry_plan(final[i], 1, 0, &wait_s), "%u", final[i]);
}
