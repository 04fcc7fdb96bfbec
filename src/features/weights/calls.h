/* Implements the public library functions that download (pull) and merge models. */
#ifndef GM_WEIGHTS_CALLS_H
#define GM_WEIGHTS_CALLS_H

#include "features/call/context.h"

/* clang-format off */
#define GM_PULL_OPTIONS {"--revision", "REV", "a branch, a tag or a commit instead of main", NULL}
/* clang-format on */

extern const struct gm_option gm_pull_options[];

/* Merges a LoRA adapter into its base model. `ctx` points to the adapter's path. */
enum gm_status gm_merge_run(struct gm_call *call, void *ctx, struct gm_error *err) GM_MUST_USE;

/* Implements gradmill_pull. It is declared here because src/features/pool/ downloads models too,
   and may not call the public API. */
gradmill_status gm_pull_call(gradmill_context *context, const char *model,
                             gradmill_options options);

#endif
