/* The checks of a job's inputs. Each finds something that would be mislearned, and corrects or
   refuses it. The job's field "allow" turns checks off by name, and a set of checks is a mask of
   these bits. docs/reference/data-checks.md describes them. */
#ifndef GM_BASE_INPUT_CHECKS_H
#define GM_BASE_INPUT_CHECKS_H

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/status.h"

enum gm_check {
    GM_CHECK_BAD_LABELS = 1 << 0,
    GM_CHECK_BLANK_ANSWERS = 1 << 1,
    GM_CHECK_MISSING_VALUES = 1 << 2,
    GM_CHECK_MESSAGES_AS_TEXT = 1 << 3,
    GM_CHECK_PAIR_TURNS = 1 << 4,
    GM_CHECK_TEMPLATE_TWICE = 1 << 5,
    GM_CHECK_TEMPLATE_MISMATCH = 1 << 6,
    GM_CHECK_NO_STOP = 1 << 7,
    GM_CHECK_UNTYPED_ARGUMENTS = 1 << 8,
    GM_CHECK_SOLVED_PROMPTS = 1 << 9,
    GM_CHECK_RAW_TEXT = 1 << 10,
    GM_CHECK_TRUNCATION = 1 << 11,
    GM_CHECK_LEAKED_VALIDATION = 1 << 12,
    GM_CHECK_UNQUANTIZED_BASE = 1 << 13,
    GM_CHECK_NON_FINITE = 1 << 14,
    GM_CHECK_LFS_POINTERS = 1 << 15,
    GM_CHECK_OTHER_BASE = 1 << 16,
    GM_CHECK_EMULATION = 1 << 17,
    GM_CHECK_NEW_KEYS = 1 << 18,
    GM_CHECKS_ALL = (1 << 19) - 1
};

/* Returns the name of one check in "allow". */
static inline const char *gm_check_name(uint32_t check)
{
    static const char *const names[] = {
        "bad_labels",        "blank_answers",    "missing_values",    "messages_as_text",
        "pair_turns",        "template_twice",   "template_mismatch", "no_stop",
        "untyped_arguments", "solved_prompts",   "raw_text",          "truncation",
        "leaked_validation", "unquantized_base", "non_finite",        "lfs_pointers",
        "other_base",        "emulation",        "new_keys"};
    static_assert((1 << sizeof names / sizeof *names) - 1 == GM_CHECKS_ALL, "each has a name");
    size_t index = 0;
    while (check >> index > 1)
        index++;
    return names[index];
}

/* Returns whether `count` of `total` records are more than `percent` of them. One odd record among
   others never is. */
static inline bool gm_check_share_exceeds(uint64_t count, uint64_t total, uint64_t percent)
{
    return count > gm_u64_max(total > 1, total * percent / 100);
}

/* Ends the text of a refusal with the way to lift it, which a long text cannot displace. */
static inline enum gm_status gm_check_refuse(enum gm_check check, struct gm_error *err)
{
    char lift[128];
    if (err == NULL)
        return GM_INVALID;
    const int size = snprintf(lift, sizeof lift,
                              "; \"allow\": [\"%s\"] in the job, or --set allow=%s, trains anyway",
                              gm_check_name(check), gm_check_name(check));
    memcpy(err->text + gm_u64_min(strlen(err->text), sizeof err->text - (size_t)size - 1), lift,
           (size_t)size + 1);
    return err->status = GM_INVALID;
}

#endif
