/* Tests the policy file that decides which jobs a worker takes. */
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "roles/limits/policy.h"

static enum gm_status policy_parse(const char *text, struct gm_policy *policy, struct gm_error *err)
{
    return gm_policy_parse("rules", (struct gm_bytes){(const uint8_t *)text, strlen(text)},
                           gm_key_public_load, policy, err);
}

/* Checks the policy's decision on this offer, and the number of the line that made it, or 0 if no
   line matches. */
static void decision_expect(const struct gm_policy *policy, struct gm_policy_deal deal,
                            enum gm_policy_word word, uint32_t line)
{
    if (deal.profile[0] == '\0')
        (void)snprintf(deal.profile, sizeof deal.profile, "exact-f32/1");
    if (deal.job[0] == '\0')
        (void)snprintf(deal.job, sizeof deal.job, "00112233445566778899aabbccddeeff");
    const struct gm_policy_line *found = gm_policy_find(policy, &deal);
    cr_assert_eq(found != NULL ? found->number : 0, line);
    cr_assert(found == NULL || found->word == word);
}

Test(policy, the_first_line_that_fits_decides)
{
    struct gm_policy policy;
    struct gm_error err;
    cr_assert_eq(policy_parse("# mine\n"
                              "leave profile=fast/1\n"
                              "\n"
                              "take  job=00ff\t# a friend's\n"
                              "ask   owner=5b1e ./decide\n"
                              "take price>=0.02\r\n"
                              "take price>=0.01 minutes<=10\n"
                              "leave",
                              &policy, &err),
                 GM_OK, "%s", err.text);
    decision_expect(&policy, (struct gm_policy_deal){.price = 90000000, .profile = "fast/1"},
                    GM_POLICY_LEAVE, 2);
    decision_expect(&policy, (struct gm_policy_deal){.job = "00ff0000"}, GM_POLICY_TAKE, 4);
    decision_expect(&policy, (struct gm_policy_deal){.owner = "5b1e77"}, GM_POLICY_ASK, 5);
    cr_assert_str_eq(policy.lines[2].command, "./decide");
    decision_expect(&policy, (struct gm_policy_deal){.price = 20000000, .minutes = 99},
                    GM_POLICY_TAKE, 6);
    decision_expect(&policy, (struct gm_policy_deal){.price = 19999999, .minutes = 10},
                    GM_POLICY_TAKE, 7);
    decision_expect(&policy, (struct gm_policy_deal){.price = 19999999, .minutes = 11},
                    GM_POLICY_LEAVE, 8);
    cr_assert_eq(policy_parse("leave price<=0.5", &policy, &err), GM_OK);
    decision_expect(&policy, (struct gm_policy_deal){.price = 500000001}, GM_POLICY_TAKE, 0);
}

Test(policy, a_file_is_read_as_powershell_saves_it)
{
    struct gm_policy policy;
    struct gm_error err;
    cr_assert_eq(policy_parse("\xEF\xBB\xBFleave job=00ff\r\ntake\r\n", &policy, &err), GM_OK, "%s",
                 err.text);
    decision_expect(&policy, (struct gm_policy_deal){.job = "00ff00"}, GM_POLICY_LEAVE, 1);
}

Test(policy, what_is_not_understood_is_refused_with_its_line)
{
    static const char *const texts[] = {
        "take\nkeep",
        "take\nleave price>1",
        "\ntake price=1",
        "\ntake minutes<=soon",
        "\ntake profile=",
        "\ntake owner=",
        "\ntake price>=1.2.",
        "\nTAKE",
        "\ntake ./decide",
        "\nask price>=1",
        "\nask ./decide now",
        "\nleave owner=absent.key.pub",
        "\nleave owner=0x5b1e",
        "\nleave job=my-job",
        "\nleave job=00112233445566778899aabbccddeeff0",
        "\nleave profile=fast",
        "\nleave profile=FAST/1",
        "\ntake price>=2 price<=1",
        "\ntake minutes<=1 minutes>=2",
        "\nleave owner=5b owner=6c",
        "\nleave profile=fast/1 profile=int8/1",
        "\nleave owner=0000000000000000000000000000000000000000000000000000000000000000"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct gm_policy policy;
        struct gm_error err;
        cr_assert_eq(policy_parse(texts[i], &policy, &err), GM_INVALID, "%s", texts[i]);
        cr_assert_not_null(strstr(err.text, "rules, line 2: "), "%s", err.text);
    }
}

Test(policy, hex_digits_match_in_either_case_and_all_bounds_of_a_line_hold)
{
    struct gm_policy policy;
    struct gm_error err;
    cr_assert_eq(policy_parse("leave owner=5B1E owner=5b\n"
                              "leave job=00FF\n"
                              "take price>=2 price>=1\n"
                              "take price>=3\n"
                              "leave profile=private/1\n"
                              "take job=00ff00", /* Line 2 matches first, as in every release. */
                              &policy, &err),
                 GM_OK, "%s", err.text);
    decision_expect(&policy, (struct gm_policy_deal){.owner = "5b1e77"}, GM_POLICY_LEAVE, 1);
    decision_expect(&policy, (struct gm_policy_deal){.owner = "5b2e77"}, GM_POLICY_TAKE, 0);
    decision_expect(&policy, (struct gm_policy_deal){.job = "00ff00"}, GM_POLICY_LEAVE, 2);
    decision_expect(&policy, (struct gm_policy_deal){.price = 1500000000}, GM_POLICY_TAKE, 0);
    decision_expect(&policy, (struct gm_policy_deal){.price = 3000000000}, GM_POLICY_TAKE, 3);
}
