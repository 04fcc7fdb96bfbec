/* Asks a broker which of a job's weights it keeps, without needing the job file. */
#include "features/buying/calls.h"
#include "features/buying/fetch.h"
#include "roles/client/recheck.h"

static enum gm_status recipe_get(struct gm_market *market, const struct gm_hash *name,
                                 struct gm_recipe *out, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    enum gm_status status = gm_transfer_get(&market->transfer, name, &bytes, err);
    if (status == GM_OK)
        status = gm_recipe_decode(gm_buf_view(&bytes), out, err);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status kept_weights_report(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    struct gm_state_view latest, best = {.step = 0};
    struct gm_job_view view;
    struct gm_recipe recipe;
    uint8_t id[GM_ID_BYTES];
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY, id, err));
    GM_TRY(gm_job_view_get(market, id, &view, err));
    if (view.fed == GM_FED_PROMPTS)
        return gm_error_set(err, GM_NOT_FOUND, "this job trains nothing");
    GM_TRY(gm_state_view_get(market, id, UINT64_MAX, &latest, err));
    gm_state_view_fini(&latest);
    if (gm_state_view_get(market, id, GM_STATE_BEST, &best, NULL) == GM_OK)
        gm_state_view_fini(&best);
    GM_TRY(recipe_get(market, &latest.recipe, &recipe, err));
    json_t *kept =
        json_pack("{s:I, s:I, s:I, s:I, s:b, s:b, s:I}", "step", (json_int_t)latest.step, "updates",
                  (json_int_t)gm_buyer_update_count(&recipe, (uint32_t)latest.step), "best_step",
                  (json_int_t)best.step, "save_every", (json_int_t)recipe.save_every, "fed",
                  recipe.fed, "usable", gm_job_view_usable(&view, latest.step, NULL) == GM_OK,
                  "sound_steps", (json_int_t)view.sound_steps);
    gm_recipe_fini(&recipe);
    return gm_call_result(buyer->call, kept, err);
}

gradmill_status gm_job_checkpoints_call(gradmill_context *context, gradmill_broker *broker,
                                        const char *job)
{
    return gm_buyer_run(context, broker, "fetch", NULL, NULL, job, kept_weights_report);
}
