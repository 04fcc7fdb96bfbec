/* The reason codes of a broker's replies. Brokers without GM_FEATURE_REASONS send none, so the
   reasons are then inferred from the phrases below. Older clients look for the same phrases, so a
   broker still writes them. No other file depends on a message's wording. */
#ifndef GM_MESSAGE_REASONS_H
#define GM_MESSAGE_REASONS_H

#include "message/message.h"

/* These phrases appear in the text of ERROR messages. */
#define GM_WIRE_NO_JOB       "no such job"
#define GM_WIRE_JOB_LOST     "this job was lost"
#define GM_WIRE_JOB_QUOTA    " running job"
#define GM_WIRE_CREDITS_LACK " are available, not "
/* These phrases appear in the text of JOB_INFO messages. */
#define GM_JOB_WAITS_TEXT   "waits for"
#define GM_JOB_PAUSED_TEXT  "paused: "
#define GM_JOB_CREDITS_TEXT "waits for credits"
#define GM_JOB_PRICE_TEXT   "waits for a lower price"
#define GM_JOB_OWNER_TEXT   "waits for its owner"
#define GM_JOB_MISSING_TEXT "the broker is missing"
#define GM_JOB_WRONG_TEXT   ", so these are wrong"

/* Returns the bit set that holds only this reason, or the empty set for GM_REASON_NONE. */
static inline uint64_t gm_reason_bit(enum gm_reason reason)
{
    return reason == GM_REASON_NONE ? 0 : UINT64_C(1) << reason;
}

/* These return a reply's reason codes. `features` are the broker's, and decide whether the codes
   must be inferred from the reply's text. */
enum gm_reason gm_message_error_reason(const struct gm_msg_error *error, uint64_t features);
uint64_t gm_message_job_reasons(const struct gm_msg_job_info *info, uint64_t features);

#endif
