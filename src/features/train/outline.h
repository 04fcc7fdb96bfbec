/* Composes jobs only to look at them: without their weights, and in a scratch folder. */
#ifndef GM_TRAIN_OUTLINE_H
#define GM_TRAIN_OUTLINE_H

#include "features/call/context.h"
#include "training/trainer/compose/compose.h"

/* Keeps the outline of the last job. The next job takes over its data if it would read the same, so
   that the jobs of a sweep are planned from one reading. It begins as zeros, and is that again
   after gm_outlines_fini. */
struct gm_outlines {
    char *scratch;
    struct gm_blob_store *store;
    struct gm_composed last;
    json_t *file; /* the job file of `last`, as it was given */
};
void gm_outlines_fini(struct gm_outlines *outlines);

/* The outline is valid only during this call. */
typedef enum gm_status gm_outline_fn(void *ctx, const struct gm_composed *composed,
                                     struct gm_error *err);
/* Passes the job's outline to `use`. `outlines` is NULL for a single job. */
enum gm_status gm_job_outline_visit(struct gm_call *call, const struct gm_job_source *job,
                                    struct gm_outlines *outlines, gm_outline_fn *use, void *ctx,
                                    struct gm_error *err) GM_MUST_USE;

#endif
