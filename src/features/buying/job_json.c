#include "features/buying/job_json.h"

#include <math.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/client/assurance.h"
#include "roles/client/recheck.h"

json_t *gm_text_json(const char *text)
{
    return gm_json_text(text, strlen(text));
}

json_t *gm_credits_json(uint64_t nano)
{
    char text[GM_TEXT_CREDITS_CHARS];
    return json_string(gm_text_from_credits(text, nano));
}

json_t *gm_loss_json(float loss)
{
    return isfinite(loss) ? json_real(loss) : json_null();
}

json_t *gm_job_budget_fields_add(json_t *object, const struct gm_job_view *view)
{
    if (view->given_nano == 0)
        return object;
    if (json_object_update_new(object, json_pack("{s:o, s:o, s:o, s:o}", "budget",
                                                 gm_credits_json(view->given_nano), "left",
                                                 gm_credits_json(view->left_nano), "cost",
                                                 gm_credits_json(view->cost_nano), "currency",
                                                 gm_text_json(view->currency))) == 0)
        return object;
    json_decref(object);
    return NULL;
}

json_t *gm_job_rounds_add(json_t *object, const struct gm_job_view *view)
{
    if (view->replicas == 0 ||
        json_object_update_new(object,
                               json_pack("{s:I, s:I}", "replicas", (json_int_t)view->replicas,
                                         "inner_steps", (json_int_t)view->inner_steps)) == 0)
        return object;
    json_decref(object);
    return NULL;
}

static json_t *share_json(const struct gm_unreached *unreached, uint64_t ppm)
{
    return unreached->known ? json_real((double)ppm / GM_PPM) : json_null();
}

json_t *gm_unreached_json_add(json_t *object, const struct gm_unreached *unreached)
{
    json_t *more = json_pack("{s:o, s:o}", "unaudited", share_json(unreached, unreached->ppm),
                             "unaudited_replays", share_json(unreached, unreached->replay_ppm));
    if (json_object_update_new(object, more) == 0)
        return object;
    json_decref(object);
    return NULL;
}

json_t *gm_job_assurance_add(json_t *object, const struct gm_job_view *view)
{
    char text[GM_ASSURANCE_CHARS];
    json_t *more = json_pack(
        "{s:I, s:I, s:I, s:s?, s:o, s:I, s:I, s:I, s:I, s:I}", "single_steps",
        (json_int_t)view->single_steps, "disputes", (json_int_t)view->disputes, "disputed_steps",
        (json_int_t)view->disputed_steps, "second_key", gm_assurance_replica_choice_name(view),
        "assurance", gm_text_json(gm_assurance_text(view, text)), "confirmed_steps",
        (json_int_t)view->confirmed_steps, "trusted_steps", (json_int_t)view->trusted_steps,
        "unrecorded_steps", (json_int_t)view->unrecorded_steps, "vouched_steps",
        (json_int_t)view->vouched_steps, "withheld_steps", (json_int_t)view->withheld_steps);
    if (json_object_update_new(object, more) == 0)
        return gm_unreached_json_add(object, &view->unreached);
    json_decref(object);
    return NULL;
}

json_t *gm_job_view_json(const struct gm_job_view *view)
{
    char when[GM_TEXT_TIME_CHARS];
    const char *kept =
        view->kept_unix_ms != 0 ? gm_text_from_time(when, view->kept_unix_ms / 1000) : NULL;
    const bool needs_owner = gm_job_view_has(view, GM_REASON_NEEDS_OWNER);
    const bool stuck =
        needs_owner || gm_job_view_unfunded(view) || gm_job_view_has(view, GM_REASON_BLOBS_MISSING);
    json_t *object = json_pack(
        "{s:o, s:o, s:s, s:o, s:I, s:I, s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:o, "
        "s:s?, s:o, s:b, s:b, s:o, s:b}",
        "job", gm_json_hex(view->job, GM_ID_BYTES), "name", gm_text_json(view->name), "state",
        gm_job_state_name(view->state), "profile", gm_text_json(view->profile), "step",
        (json_int_t)gm_job_view_trained_steps(view), "steps", (json_int_t)view->step_count,
        "loss_first", gm_loss_json(view->loss_first), "loss_last", gm_loss_json(view->loss_last),
        "loss_validation", gm_loss_json(view->loss_validation), "tokens_per_s",
        (json_int_t)view->tokens_per_s, "workers", (json_int_t)view->workers, "reissued",
        (json_int_t)view->reissued, "rejected", (json_int_t)view->rejected, "rewinds",
        (json_int_t)view->rewinds, "doubtful_steps", (json_int_t)view->doubtful_steps, "rechecking",
        view->rechecking, "text", gm_text_json(view->text), "kept_until", kept, "waiting",
        gm_text_json(stuck ? view->text : ""), "needs_credits",
        gm_job_view_has(view, GM_REASON_NEEDS_CREDITS), "needs_owner", needs_owner, "setback",
        gm_text_json(view->setback), "waits", gm_job_view_has(view, GM_REASON_WAITS));
    if (view->real_ppm != 0)
        (void)json_object_set_new(
            object, "real_tokens_per_s",
            json_real((double)view->tokens_per_s * (double)view->real_ppm / GM_PPM));
    if (view->owner[0] != '\0')
        (void)json_object_set_new(object, "owner", gm_text_json(view->owner));
    (void)json_object_set_new(object, "working", json_integer((json_int_t)view->working));
    (void)json_object_set_new(object, "lost_rounds", json_integer((json_int_t)view->lost_rounds));
    (void)json_object_set_new(object, "usable",
                              json_boolean(view->stored_steps > view->withheld_steps &&
                                           gm_job_view_usable(view, UINT64_MAX, NULL) == GM_OK));
    (void)json_object_set_new(object, "nan_claimed",
                              json_boolean(gm_job_view_has(view, GM_REASON_NAN_CLAIMED)));
    return gm_job_budget_fields_add(gm_job_rounds_add(gm_job_assurance_add(object, view), view),
                                    view);
}
