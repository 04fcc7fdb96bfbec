#include "features/train/outline.h"

#include "foundations/base/scratch.h"

void gm_outlines_fini(struct gm_outlines *outlines)
{
    gm_composed_fini(&outlines->last);
    json_decref(outlines->file);
    gm_blob_store_close(outlines->store);
    if (outlines->scratch != nullptr)
        gm_scratch_remove(outlines->scratch);
    *outlines = (struct gm_outlines){};
}

static void field_remove(json_t *file, const char *section, const char *field)
{
    (void)json_object_del(json_object_get(file, section), field);
}

/* How much of the last job's preparation holds for the next job. */
enum sharing { SHARES_NOTHING, SHARES_TOKENS, SHARES_STEPS };

/* Returns a job file without the fields that have no effect on what would be shared. `packs` says
   that the job's steps are packed from its documents, by its seed and its length. */
static json_t *settings_of(const json_t *file, enum sharing sharing, bool packs)
{
    static const char *const of_update[] = {"optimizer", "schedule", "clip_norm"};
    static const char *const of_packing[] = {"batch", "shards", "seed", "epochs", "steps"};
    json_t *settings = json_deep_copy(file);
    (void)json_object_del(settings, "name");
    field_remove(settings, "adapter", "alpha");
    for (size_t i = 0; i < sizeof of_update / sizeof *of_update; i++)
        field_remove(settings, "train", of_update[i]);
    if (sharing == SHARES_STEPS)
        return settings;
    field_remove(settings, "adapter", "rank");
    for (size_t i = 0; packs && i < sizeof of_packing / sizeof *of_packing; i++)
        field_remove(settings, "train", of_packing[i]);
    return settings;
}

static enum sharing sharing_find(const struct gm_outlines *outlines, const json_t *file)
{
    enum sharing sharing = outlines->last.job != nullptr ? SHARES_STEPS : SHARES_NOTHING;
    for (bool same = false; !same && sharing != SHARES_NOTHING; sharing -= !same) {
        json_t *before = settings_of(outlines->file, sharing, outlines->last.job->data.batched);
        json_t *now = settings_of(file, sharing, outlines->last.job->data.batched);
        same = json_equal(before, now);
        json_decref(before);
        json_decref(now);
    }
    return sharing;
}

static enum gm_status outline_compose(struct gm_outlines *outlines,
                                      const struct gm_job_source *source, struct gm_error *err)
{
    struct gm_composed composed;
    struct gm_json *file;
    GM_TRY(gm_job_source_load(source, &file, err));
    const enum sharing sharing = sharing_find(outlines, file->root);
    json_decref(outlines->file);
    outlines->file = json_incref(file->root);
    gm_json_free(file);
    const enum gm_status status =
        sharing != SHARES_NOTHING
            ? gm_compose_again(source, &outlines->last, sharing == SHARES_TOKENS, &composed, err)
            : gm_compose_source(source, GM_COMPOSE_OUTLINE, outlines->store, &composed, err);
    gm_composed_fini(&outlines->last);
    outlines->last = composed;
    return status;
}

static enum gm_status outline_visit(struct gm_call *call, struct gm_job_source source,
                                    struct gm_outlines *outlines, gm_outline_fn *use, void *ctx,
                                    struct gm_error *err)
{
    source.has_rewards = source.lengths_only = true;
    if (outlines->store == nullptr) {
        GM_TRY(gm_scratch_make(&outlines->scratch, err));
        GM_TRY(gm_blob_store_open(outlines->scratch, 0, &outlines->store, err));
        gm_blob_store_cancel_on(outlines->store, call->cancelled);
    }
    GM_TRY(outline_compose(outlines, &source, err));
    return use(ctx, &outlines->last, err);
}

enum gm_status gm_job_outline_visit(struct gm_call *call, const struct gm_job_source *job,
                                    struct gm_outlines *outlines, gm_outline_fn *use, void *ctx,
                                    struct gm_error *err)
{
    struct gm_outlines own = {};
    const enum gm_status status =
        outline_visit(call, *job, outlines != nullptr ? outlines : &own, use, ctx, err);
    gm_outlines_fini(&own);
    return status;
}
