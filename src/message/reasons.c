#include "message/reasons.h"

#include <string.h>

static bool has_words(struct gm_bytes text, const char *words)
{
    const size_t size = strlen(words);
    for (size_t at = 0; at + size <= text.size_bytes; at++) {
        if (memcmp(text.data + at, words, size) == 0)
            return true;
    }
    return false;
}

enum gm_reason gm_message_error_reason(const struct gm_msg_error *error, uint64_t features)
{
    const bool coded = (features & GM_FEATURE_REASONS) != 0;
    if (coded ? error->reason == GM_REASON_JOB_LOST
              : error->status == GM_NOT_FOUND && has_words(error->text, GM_WIRE_JOB_LOST))
        return GM_REASON_JOB_LOST;
    if (coded ? error->reason == GM_REASON_TOO_MANY_JOBS
              : error->status == GM_REFUSED && has_words(error->text, GM_WIRE_JOB_QUOTA))
        return GM_REASON_TOO_MANY_JOBS;
    if (coded ? error->reason == GM_REASON_NEEDS_CREDITS
              : error->status == GM_REFUSED && has_words(error->text, GM_WIRE_CREDITS_LACK))
        return GM_REASON_NEEDS_CREDITS;
    return error->reason == GM_REASON_DISK_FULL ? GM_REASON_DISK_FULL : GM_REASON_NONE;
}

uint64_t gm_message_job_reasons(const struct gm_msg_job_info *info, uint64_t features)
{
    static const struct {
        const char *words;
        enum gm_reason reason;
    } older[] = {
        {GM_JOB_WAITS_TEXT, GM_REASON_WAITS},
        {GM_JOB_PAUSED_TEXT, GM_REASON_WAITS},
        {GM_JOB_CREDITS_TEXT, GM_REASON_NEEDS_CREDITS},
        {GM_JOB_PRICE_TEXT, GM_REASON_PRICE_TOO_HIGH},
        {GM_JOB_OWNER_TEXT, GM_REASON_NEEDS_OWNER},
        {GM_JOB_MISSING_TEXT, GM_REASON_BLOBS_MISSING},
        {GM_JOB_WRONG_TEXT, GM_REASON_WEIGHTS_WRONG},
    };
    uint64_t reasons = 0;
    if ((features & GM_FEATURE_REASONS) != 0)
        return info->reasons;
    for (size_t i = 0; i < sizeof older / sizeof *older; i++)
        reasons |= has_words(info->text, older[i].words) ? gm_reason_bit(older[i].reason) : 0;
    return reasons;
}
