#include "foundations/hub/retry.h"

#include <string.h>

#include "foundations/base/retry.h"
#include "foundations/base/text.h"

/* Reads the numeric parameter `name`, such as t in ";t=55", from one item of a RateLimit header. */
static bool parameter_read(const char *item, size_t length, char name, uint64_t *out)
{
    char digits[16] = "";
    for (size_t at = 0; at < length; at++) {
        if (item[at] != ';')
            continue;
        const char *key = item + at + 1 + strspn(item + at + 1, " ");
        if (key[0] != name || key[1] != '=')
            continue;
        const size_t count = strspn(key + 2, "0123456789");
        if (count >= sizeof digits)
            return false;
        memcpy(digits, key + 2, count);
        return gm_text_u64("", digits, 0, INT64_MAX, out, NULL) == GM_OK;
    }
    return false;
}

int64_t gm_hub_rate_limit_read(const char *value)
{
    int64_t longest_s = GM_HUB_WAIT_UNSAID;
    while (*value != '\0') {
        const size_t length = strcspn(value, ",");
        uint64_t remaining, reset_s;
        /* One second more, because the header's seconds are rounded. */
        if (parameter_read(value, length, 'r', &remaining) && remaining == 0 &&
            parameter_read(value, length, 't', &reset_s) && (int64_t)reset_s >= longest_s)
            longest_s = (int64_t)reset_s + 1;
        value += length + (value[length] == ',');
    }
    return longest_s;
}

bool gm_hub_retry_plan(uint32_t code, int64_t asked_s, uint32_t retries, uint32_t *wait_s)
{
    const bool transient =
        code == 0 || code == 408 || code == 429 || code == 500 || (code >= 502 && code <= 504);
    if (!transient || retries >= GM_HUB_RETRIES_MAX || asked_s > GM_HUB_WAIT_MAX_S)
        return false;
    *wait_s = asked_s >= 0 ? (uint32_t)asked_s
                           : (uint32_t)(gm_retry_wait_ms(GM_RETRY_HUB, retries) / 1000);
    return true;
}
