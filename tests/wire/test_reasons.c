/* Released brokers send no reason codes, so clients recognize reasons by their wording, and
   released clients still do. The texts here are those of the releases, so they must not follow a
   change in reasons.h. */
#include "gm_test.h"

#include <string.h>

#include "message/reasons.h"

static struct gm_bytes bytes_of(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

Test(reasons, an_older_brokers_status_is_read_from_its_words)
{
    const uint64_t waits = gm_reason_bit(GM_REASON_WAITS);
    const struct {
        const char *text;
        uint64_t reasons;
    } cases[] = {
        {"", 0},
        {"done", 0},
        {"waits for a trusted worker since 3 s", waits},
        {"paused: the disk is full", waits},
        {"waits for credits: its budget has 0 credits left",
         waits | gm_reason_bit(GM_REASON_NEEDS_CREDITS)},
        {"waits for a lower price", waits | gm_reason_bit(GM_REASON_PRICE_TOO_HIGH)},
        {"waits for its owner: the recheck needs more",
         waits | gm_reason_bit(GM_REASON_NEEDS_OWNER)},
        {"the broker is missing 2 blobs", gm_reason_bit(GM_REASON_BLOBS_MISSING)},
        {"a recheck gave other weights by step 3, so these are wrong",
         gm_reason_bit(GM_REASON_WEIGHTS_WRONG)},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_msg_job_info info = {.text = bytes_of(cases[i].text), .reasons = 1 << 20};
        cr_assert_eq(gm_message_job_reasons(&info, GM_FEATURE_REASONS - 1), cases[i].reasons, "%s",
                     cases[i].text);
        cr_assert_eq(gm_message_job_reasons(&info, GM_FEATURES_ALL), 1 << 20, "the code decides");
    }
}

Test(reasons, an_older_brokers_error_needs_its_status_and_its_words)
{
    struct gm_msg_error lost = {.status = GM_NOT_FOUND,
                                .text = bytes_of("this job was lost in a restore")};
    const struct gm_msg_error quota = {.status = GM_REFUSED,
                                       .text = bytes_of("you have 4 running jobs")};
    cr_assert_eq(gm_message_error_reason(&lost, 0), GM_REASON_JOB_LOST);
    cr_assert_eq(gm_message_error_reason(&quota, 0), GM_REASON_TOO_MANY_JOBS);
    cr_assert_eq(gm_message_error_reason(&quota, GM_FEATURE_REASONS), GM_REASON_NONE);
    const struct gm_msg_error lack = {.status = GM_REFUSED,
                                      .text = bytes_of("only 9 euros are available, not 10 euros")};
    cr_assert_eq(gm_message_error_reason(&lack, 0), GM_REASON_NEEDS_CREDITS);
    lost.status = GM_REFUSED;
    cr_assert_eq(gm_message_error_reason(&lost, 0), GM_REASON_NONE);
}
