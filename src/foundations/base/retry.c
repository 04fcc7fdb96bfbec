#include "foundations/base/retry.h"

#include "foundations/base/mem.h"

enum {
    DOUBLINGS_MAX = 16,
    HOME_UP_BYTES_PER_MS = 2500,
    HUB_PATIENCE_MS_MIN = 7000,
    HUB_PATIENCE_MS_MAX = 600000,
};

static const struct {
    uint64_t first_ms, longest_ms, asked_ms_max;
} policies[] = {
    [GM_RETRY_CONNECT] = {50, 3000, 0},      [GM_RETRY_REQUEST] = {50, 2000, 30000},
    [GM_RETRY_WORKER] = {200, 10000, 60000}, [GM_RETRY_HUB] = {1000, 30000, HUB_PATIENCE_MS_MAX},
    [GM_RETRY_DISK] = {250, 5000, 0},        [GM_RETRY_UPLOAD] = {15000, 120000, 0},
    [GM_RETRY_REDO] = {1000, 120000, 0},
};

bool gm_retry_is_passing(enum gm_status status)
{
    return status == GM_TIMEOUT || status == GM_PEER || status == GM_BUSY;
}

uint64_t gm_retry_wait_ms(enum gm_retry_kind kind, uint32_t retries)
{
    return gm_u64_min(policies[kind].first_ms << gm_u64_min(retries, DOUBLINGS_MAX),
                      policies[kind].longest_ms);
}

uint64_t gm_retry_asked_ms(enum gm_retry_kind kind, uint64_t asked_ms)
{
    return gm_u64_min(asked_ms, policies[kind].asked_ms_max);
}

uint64_t gm_retry_hub_timeout_ms(uint64_t size_bytes)
{
    return gm_u64_max(HUB_PATIENCE_MS_MIN,
                      gm_u64_min(size_bytes / HOME_UP_BYTES_PER_MS, HUB_PATIENCE_MS_MAX));
}
