/* Tests which repeated stop requests, such as Ctrl-C or SIGTERM, end a program at once. */
#include "gm_test.h"

#include "foundations/base/stop_rule.h"

enum { FIRST_MS = 5000, HOUR_MS = 3600000 };

static const enum gm_stop_request requests[] = {GM_STOP_INTERRUPT, GM_STOP_TERMINATE,
                                                GM_STOP_HANGUP, GM_STOP_WARNING};

static enum gm_stop_action second_stop_action(enum gm_stop_request first,
                                              enum gm_stop_request second, bool has_grace,
                                              uint64_t gap_ms)
{
    struct gm_stop_history history = {.asked = false};
    cr_assert_eq(gm_stop_decide(&history, first, has_grace, FIRST_MS), GM_STOP_BEGIN);
    return gm_stop_decide(&history, second, has_grace, FIRST_MS + gap_ms);
}

Test(stop_rule, a_sigterm_that_is_repeated_within_two_seconds_counts_once)
{
    cr_assert_eq(second_stop_action(GM_STOP_TERMINATE, GM_STOP_TERMINATE, false, 0),
                 GM_STOP_IGNORE);
    cr_assert_eq(second_stop_action(GM_STOP_TERMINATE, GM_STOP_TERMINATE, false, 2000),
                 GM_STOP_IGNORE);
    cr_assert_eq(second_stop_action(GM_STOP_TERMINATE, GM_STOP_TERMINATE, false, 2001),
                 GM_STOP_AT_ONCE);
    cr_assert_eq(second_stop_action(GM_STOP_TERMINATE, GM_STOP_TERMINATE, true, HOUR_MS),
                 GM_STOP_IGNORE);
}

Test(stop_rule, only_ctrl_c_is_impatient_after_any_other_request)
{
    for (int i = 0; i < 4 * 4 * 2 * 2; i++) {
        const enum gm_stop_request first = requests[i % 4], second = requests[i / 4 % 4];
        if (first != GM_STOP_TERMINATE || second != GM_STOP_TERMINATE)
            cr_assert_eq(
                second_stop_action(first, second, i / 16 % 2 != 0, i / 32 != 0 ? HOUR_MS : 0),
                second == GM_STOP_INTERRUPT ? GM_STOP_AT_ONCE : GM_STOP_IGNORE);
    }
}

Test(stop_rule, the_two_seconds_begin_with_the_first_sigterm_and_are_not_renewed)
{
    struct gm_stop_history history = {.asked = false};
    cr_assert_eq(gm_stop_decide(&history, GM_STOP_WARNING, false, 0), GM_STOP_BEGIN);
    for (uint64_t now_ms = 90000; now_ms <= 92000; now_ms += 500)
        cr_assert_eq(gm_stop_decide(&history, GM_STOP_TERMINATE, false, now_ms), GM_STOP_IGNORE);
    cr_assert_eq(gm_stop_decide(&history, GM_STOP_TERMINATE, false, 92500), GM_STOP_AT_ONCE);
}
