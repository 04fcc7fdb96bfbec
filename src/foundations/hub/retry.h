/* Decides whether a failed request to the Hub is retried, and after how long. This header is
   internal to src/foundations/hub. */
#ifndef GM_HUB_RETRY_H
#define GM_HUB_RETRY_H

#include <stdint.h>

/* The Hub's rate limits reset every five minutes, so no wait needs to be much longer than that. */
enum { GM_HUB_RETRIES_MAX = 5, GM_HUB_WAIT_MAX_S = 600, GM_HUB_WAIT_UNSAID = -1 };

/* Returns the seconds until an exhausted quota is renewed, from a RateLimit header such as
   `"resolvers";r=0;t=55`, or GM_HUB_WAIT_UNSAID if no quota is exhausted. */
int64_t gm_hub_rate_limit_read(const char *value);

/* Sets *wait_s to the delay before a retry, or returns false to give up. `code` is the HTTP status,
   or 0 for a broken connection. `asked_s` is the wait that the server asked for, and `retries`
   counts the retries since the last progress. */
bool gm_hub_retry_plan(uint32_t code, int64_t asked_s, uint32_t retries, uint32_t *wait_s);

#endif
