/* A pricing command of the operator's own: gets JSON on its standard input and prints one number.
 */
#ifndef GM_LENDING_PRICE_HOOK_H
#define GM_LENDING_PRICE_HOOK_H

#include "foundations/base/bytes.h"
#include "verification/pricing/policy_file.h"

/* Runs argv (ended by NULL, found as a shell finds it, but no shell is involved) in a process group
   of its own, which is killed when it ends, after `limit_ms`, or when it prints too much. Its
   standard error stays ours. GM_NOT_FOUND: it cannot be started; GM_TIMEOUT; GM_INVALID: it failed,
   or did not print one finite number of at least 0. */
enum gm_status gm_price_hook(const char *const *argv, struct gm_bytes input, uint64_t limit_ms,
                             double *out, struct gm_error *err) GM_MUST_USE;

#endif
