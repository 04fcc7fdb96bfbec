/* How a job's results were checked, and on request the buyer's own replays. */
#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "features/device_choice/gpu_choice.h"
#include "features/train/job_options.h"
#include "features/train/origin.h"
#include "features/verify/calls.h"
#include "features/verify/job_checks.h"
#include "features/verify/verify.h"
#include "roles/client/recheck.h"
#include "training/model/pretrained.h"
#include "verification/proof/confidence.h"

enum { REDO_MAX = 1 << 20 };

/* The broker sees no fault in what the buyer's own replay refutes, so it would recheck nothing. */
#define REDO_REMEDY "if gradmill selftest passes here, train the job yourself or at another broker"

const struct gm_option gm_verify_job_options[] = {
    GM_VERIFY_JOB_OPTIONS, GM_SET_OPTION, GM_DEVICE_OPTIONS, {NULL, NULL, NULL, NULL}};

/* ---- asking ---- */

static enum gm_status audit_get(struct gm_market *market, const uint8_t *id,
                                struct gm_msg_job_audit *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_JOB_AUDIT_ASK};
    struct gm_reply reply;
    memcpy(request.job_audit_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_JOB_AUDIT, &reply, err));
    *out = reply.message.job_audit;
    gm_reply_fini(&reply);
    return GM_OK;
}

/* The recipe that the broker runs, if the job file gives it. */
static enum gm_status recipe_match(struct gm_buyer *buyer, const uint8_t *id, struct gm_hash *out,
                                   struct gm_error *err)
{
    struct gm_state_view state;
    GM_TRY(gm_state_view_get(&buyer->market, id, UINT64_MAX, &state, err));
    *out = state.recipe;
    gm_state_view_fini(&state);
    return gm_origin_match(buyer->call, out, NULL, err);
}

static enum gm_status redo_some(struct gm_buyer *buyer, const uint8_t *id,
                                const struct gm_hash *recipe, uint64_t count, struct gm_redo *out,
                                struct gm_error *err)
{
    struct gm_device *device;
    gm_gpu_idle_tell(&buyer->call->args, gm_call_device_notices(buyer->call),
                     GM_GPU_IDLE_BY_DEFAULT);
    GM_TRY(
        gm_device_from_args(&buyer->call->args, gm_call_device_notes(buyer->call), &device, err));
    enum gm_status status = gm_redo_run(&buyer->market, id, device, recipe, count, out, err);
    device->ops->close(device);
    return status;
}

/* ---- the result ---- */

static const char *redo_weights_name(enum gm_redo_weights weights)
{
    return weights == GM_REDO_TIED ? "right" : weights == GM_REDO_OTHERS ? "wrong" : "unknown";
}

static json_t *redo_json(const struct gm_redo *redo)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:s}", "step", (json_int_t)redo->step, "kept",
                     (json_int_t)redo->kept, "count", (json_int_t)redo->drawn, "right",
                     (json_int_t)redo->right, "gone", (json_int_t)redo->gone, "wrong",
                     gm_json_text(redo->wrong, strlen(redo->wrong)), "weights",
                     redo_weights_name(redo->weights));
}

static json_t *audit_json(const struct gm_job_checks *checks)
{
    const struct gm_msg_job_audit *audit = &checks->audit;
    const struct {
        const char *name;
        uint64_t value;
    } counts[] = {
        {"results", audit->results},
        {"accepted", audit->accepted},
        {"audits", audit->audits},
        {"full_sets", audit->full_sets},
        {"tiles", audit->tiles},
        {"replays", audit->replays},
        {"replicas", audit->replicas},
        {"wrong", audit->wrong},
        {"silent", audit->silent},
        {"zero_audits", audit->zero_audits},
        {"drawn", audit->drawn},
        {"drawn_wrong", audit->drawn_wrong},
        {"sampled", audit->sampled},
        {"sampled_wrong", audit->sampled_wrong},
        {"segment_steps", audit->segment_steps},
        {"segment_audits", audit->segment_audits},
        {"segment_audit_ppm", audit->segment_audit_ppm},
        {"segment_replayed", audit->segment_replayed},
        {"segment_unreplayed", audit->segment_unreplayed},
    };
    const bool segments = audit->segment_steps > 0;
    json_t *object = json_pack(
        "{s:f, s:f, s:o, s:o}", "wrong_tasks_below",
        gm_confidence_share(audit->drawn_wrong, audit->drawn + audit->drawn_wrong),
        "wrong_work_below", gm_job_wrong_work_below(checks), "forged_step_found",
        segments ? json_real(gm_job_forgery_chance(audit, 0)) : json_null(), "wrong_step_found",
        segments ? json_real(gm_job_forgery_chance(audit, 1)) : json_null());
    for (size_t i = 0; i < sizeof counts / sizeof *counts && object != NULL; i++) {
        if (json_object_set_new(object, counts[i].name,
                                json_integer((json_int_t)counts[i].value)) == 0)
            continue;
        json_decref(object);
        object = NULL;
    }
    return object;
}

static json_t *checks_json(const struct gm_job_checks *checks)
{
    const struct gm_job_view *view = &checks->view;
    json_t *object = gm_job_assurance_add(audit_json(checks), view);
    json_t *job = json_pack("{s:o, s:o, s:s, s:I}", "job", gm_json_hex(view->job, GM_ID_BYTES),
                            "name", gm_json_text(view->name, strlen(view->name)), "state",
                            gm_job_state_name(view->state), "doubtful_steps",
                            (json_int_t)view->doubtful_steps);
    /* The counts have a field `replicas` of their own. */
    bool whole =
        json_object_update(object, job) == 0 &&
        (view->replicas == 0 ||
         json_object_set_new(object, "diloco", gm_job_rounds_add(json_object(), view)) == 0) &&
        (!checks->asked || json_object_set_new(object, "yours", redo_json(&checks->redo)) == 0) &&
        json_object_set_new(object, "text", gm_job_checks_text(checks)) == 0;
    json_decref(job);
    if (!whole) {
        json_decref(object);
        object = NULL;
    }
    return object;
}

static enum gm_status match_note(void *found, const struct gm_job_view *job, struct gm_error *err)
{
    (void)job;
    (void)err;
    *(bool *)found = true;
    return GM_OK;
}

/* A word that matches no job may have been meant as a file, so it is not a mistake of usage. */
static enum gm_status job_find(struct gm_market *market, const char *text,
                               uint8_t id[static GM_ID_BYTES], struct gm_error *err)
{
    bool found = false;
    const enum gm_status status = gm_market_job_find(market, text, GM_JOB_ONLY, id, err);
    if (status != GM_USAGE)
        return status;
    GM_TRY(
        gm_market_jobs(market, &(struct gm_jobs_filter){.match = text}, match_note, &found, err));
    if (!found && gm_pretrained_has(text, "."))
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s is no folder of submit --out, so give its job's id or name", text);
    return found ? status
                 : gm_error_set(err, GM_NOT_FOUND,
                                "%s: no such file, folder or job (gradmill status lists your jobs)",
                                text);
}

static enum gm_status checks_get(struct gm_buyer *buyer, uint8_t id[static GM_ID_BYTES],
                                 struct gm_job_checks *out, struct gm_error *err)
{
    GM_TRY(job_find(&buyer->market, buyer->value, id, err));
    GM_TRY(gm_job_view_get(&buyer->market, id, &out->view, err));
    return audit_get(&buyer->market, id, &out->audit, err);
}

enum gm_status gm_verify_job_report(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_job_checks checks = {.asked = false};
    GM_TRY(checks_get(buyer, (uint8_t[GM_ID_BYTES]){0}, &checks, err));
    GM_TRY(gm_call_result(buyer->call, checks_json(&checks), err));
    return gm_job_view_clean(&checks.view, err);
}

static enum gm_status job_verify(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    struct gm_job_checks checks = {.asked = false};
    uint8_t id[GM_ID_BYTES];
    uint64_t count;
    struct gm_hash recipe;
    const char *job_path = gm_args_value(args, "--job");
    gm_buyer_endure(buyer);
    GM_TRY(gm_args_u64(args, "--replay", 0, REDO_MAX, &count, err));
    GM_TRY(checks_get(buyer, id, &checks, err));
    if (job_path != NULL)
        GM_TRY(recipe_match(buyer, id, &recipe, err));
    checks.asked = count > 0;
    if (checks.asked)
        GM_TRY(redo_some(buyer, id, job_path != NULL ? &recipe : NULL, count, &checks.redo, err));
    GM_TRY(gm_call_result(buyer->call, checks_json(&checks), err));
    if (checks.redo.right != checks.redo.drawn)
        return gm_error_set(err, GM_UNTRUSTED, "%llu of %llu results are not right: %s; %s",
                            (unsigned long long)(checks.redo.drawn - checks.redo.right),
                            (unsigned long long)checks.redo.drawn, checks.redo.wrong,
                            checks.redo.right + checks.redo.gone == checks.redo.drawn
                                ? "verify again when the job has ended, and distrust a broker that "
                                  "still withholds them"
                                : REDO_REMEDY);
    if (checks.redo.weights == GM_REDO_OTHERS)
        return gm_error_set(err, GM_UNTRUSTED,
                            "the job's weights are not what its last %s gives; " REDO_REMEDY,
                            gm_job_view_unit(&checks.view));
    return gm_job_view_clean(&checks.view, err);
}

gradmill_status gm_job_verify_call(gradmill_context *context, gradmill_broker *broker,
                                   const char *job, gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "verify", gm_verify_job_options, options, NULL, job,
                             job_verify);
}
