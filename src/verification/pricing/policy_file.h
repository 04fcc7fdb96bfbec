/* Pricing policy file: other constants than the built-in ones, or a command that names the price.
   docs/reference/bench.md. */
#ifndef GM_PRICING_POLICY_FILE_H
#define GM_PRICING_POLICY_FILE_H

#include "training/hw/price.h"
#include "training/model/json.h"

enum { GM_PRICE_HOOK_ARGS_MAX = 16, GM_PRICE_HOOK_MS = 10000 };

struct gm_price_file {
    struct gm_json *doc; /* the texts below live in it */
    struct gm_price_policy policy;
    uint64_t proof_age_ms_max;                       /* older proofs do not count; 0: all do */
    const char *command[GM_PRICE_HOOK_ARGS_MAX + 1]; /* ended by NULL; empty: there is none */
    uint64_t limit_ms;
};

/* NULL: the built-in policy. */
enum gm_status gm_price_file_read(struct gm_price_file *file, const char *path,
                                  struct gm_error *err) GM_MUST_USE;
void gm_price_file_fini(struct gm_price_file *file); /* zeroed is allowed */

#endif
