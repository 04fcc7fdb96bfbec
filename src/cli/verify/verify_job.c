#include "cli/verify/verify_job.h"
#include "api/job_options.h"
#include "api/market/job_json.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/plain_text.h"
#include "base/scratch.h"
#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/hardware/device_notes.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "client/assurance.h"
#include "client/own_replays.h"
#include "client/recheck.h"
#include "proof/confidence.h"
#include "train/compose/compose.h"

enum { REDO_MAX = 1 << 20 };

/* Counts of JOB_AUDIT, copied out, and what the buyer saw itself. */
struct job_checks {
    struct gm_job_view view;
    struct gm_msg_job_audit audit; /* holds no view */
    bool asked;                    /* for replays of one's own */
    struct gm_redo redo;
};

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

/* The recipe that a job file yields: what the broker must be running. */
static enum gm_status recipe_of(const struct gm_job_source *source, struct gm_hash *name,
                                struct gm_error *err)
{
    char *folder;
    struct gm_blob_store *store = NULL;
    struct gm_composed composed;
    struct gm_job_source submitted = *source;
    submitted.has_rewards = submitted.feeds = true;
    GM_TRY(gm_scratch_make(&folder, err));
    enum gm_status status = gm_blob_store_open(folder, 0, &store, err);
    if (status == GM_OK)
        status = gm_compose_source(&submitted, GM_COMPOSE_TRAINING, store, &composed, err);
    if (status == GM_OK) {
        *name = composed.recipe_name;
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
    return status;
}

/* The recipe that the broker runs, if this release or an earlier one makes it of the job file. */
static enum gm_status recipe_match(struct gm_job_source source, struct gm_market *market,
                                   const uint8_t *id, struct gm_hash *out, struct gm_error *err)
{
    struct gm_state_view state;
    GM_TRY(gm_state_view_get(market, id, UINT64_MAX, &state, err));
    const struct gm_hash running = state.recipe;
    gm_state_view_fini(&state);
    const enum gm_status status = recipe_of(&source, out, err);
    if (status == GM_OK && gm_hash_equal(out, &running))
        return GM_OK;
    source.as_released = true;
    if (recipe_of(&source, out, NULL) != GM_OK || !gm_hash_equal(out, &running))
        return status != GM_OK ? status
                               : gm_error_set(err, GM_UNTRUSTED,
                                              "the broker runs another recipe than this job's");
    (void)fputs("warning: this is the job as an earlier release read its files, without the "
                "changelog's corrections\n",
                stderr);
    return GM_OK;
}

static enum gm_status redo_some(const struct gm_args *args, struct gm_market *market,
                                const uint8_t *id, const struct gm_hash *recipe, uint64_t count,
                                struct gm_redo *out, struct gm_error *err)
{
    struct gm_device *device;
    GM_TRY(gm_device_from_args(args, gm_cli_device_notes(args), &device, err));
    enum gm_status status = gm_redo_run(market, id, device, recipe, count, out, err);
    device->ops->close(device);
    return status;
}

/* ---- showing ---- */

/* What the broker's word comes to, if it is true. */
static void bound_print(const char *share, const char *draws, uint64_t right, uint64_t wrong)
{
    double below = gm_confidence_share(wrong, right + wrong);
    if (below >= 1.0)
        (void)printf("%s  no bound:", share);
    else
        (void)printf("%s  below %.3g %% with 95 %% confidence:", share, 100 * below);
    (void)printf(" %llu random %s passed, %llu failed\n", (unsigned long long)right, draws,
                 (unsigned long long)wrong);
}

static const char *redo_weights_name(enum gm_redo_weights weights)
{
    return weights == GM_REDO_TIED ? "right" : weights == GM_REDO_OTHERS ? "wrong" : "unknown";
}

static void redo_print(const struct gm_redo *redo)
{
    const char *unit = redo->rounds ? "round" : "step";
    const uint32_t number = redo->step + redo->rounds; /* rounds count from 1 */
    (void)printf("yours       %llu of the %llu %s of %s %u were recomputed "
                 "here: %llu right, %llu wrong, %llu missing\n",
                 (unsigned long long)redo->drawn, (unsigned long long)redo->kept,
                 redo->rounds ? "replicas" : "results", unit, number,
                 (unsigned long long)redo->right,
                 (unsigned long long)(redo->drawn - redo->right - redo->gone),
                 (unsigned long long)redo->gone);
    if (redo->right != redo->drawn)
        gm_plain_print(stdout, "WRONG       %s\n", redo->wrong);
    else if (redo->weights == GM_REDO_OTHERS)
        (void)printf("WRONG       %s %u, recomputed in full, does not give the job's weights\n",
                     unit, number);
    else if (redo->weights == GM_REDO_TIED)
        (void)printf("weights     %s %u, recomputed in full, gives the job's weights\n", unit,
                     number);
    else
        (void)printf("weights     not compared: that needs --replay %u and a finished job\n",
                     redo->shard_count);
    (void)printf("unchecked   all earlier %ss: a broker that colludes with its workers knows "
                 "which %s it will show\n",
                 unit, unit);
}

/* The chance per attempt that one forged step of a segment is found, if an audit of that step sees
   the forgery with the chance `seen`. A replay sees all. */
static double forgery_found(const struct gm_msg_job_audit *audit, double seen)
{
    const double replayed = fmin(1, (double)audit->segment_replayed / (double)audit->segment_steps);
    return replayed + (1 - replayed) * fmin(1, (double)audit->segment_audit_ppm / GM_PPM) * seen;
}

/* Rounding must not turn "nearly always" into 100 %. */
static double found_percent(const struct gm_msg_job_audit *audit, double seen)
{
    const double chance = forgery_found(audit, seen);
    return chance >= 1 ? 100 : fmin(99.9, 100 * chance);
}

static void sabotage_print(const struct gm_msg_job_audit *audit, const struct gm_job_view *view)
{
    const bool others = view->single_steps != 0 && view->single_steps != UINT64_MAX;
    if (audit->segment_replayed >= audit->segment_steps) {
        (void)printf("sabotage    all of these steps were replayed: a forged one is found, unless "
                     "both keys have one owner\n%s",
                     others
                         ? "            the first line also counts steps that are in dispute, or "
                           "whose replay is not on record\n"
                         : "");
        return;
    }
    (void)printf("sabotage    the chance that one forged step is found is at least\n"
                 "            %.3g %% for a subtle forgery, unless both keys have one owner\n"
                 "            %.3g %% if that step's whole new state is wrong\n"
                 "            nothing is claimed of steps that were neither audited nor replayed\n",
                 found_percent(audit, 0), found_percent(audit, 1));
}

/* Of all replicas under DiLoCo. */
static uint64_t steps_done(const struct gm_job_view *view)
{
    const uint64_t steps = view->step * view->inner_steps;
    if (view->replicas == 0)
        return view->step;
    return view->replicas * (steps < view->inner_step_count ? steps : view->inner_step_count);
}

static void segments_print(const struct gm_job_view *view, const struct gm_msg_job_audit *audit)
{
    (void)printf(
        "segments    %llu %sstep%s by untrusted workers: %llu audited, %llu replayed under "
        "a second key, %llu drawn but not replayed\n",
        (unsigned long long)audit->segment_steps, view->replicas != 0 ? "inner " : "",
        gm_text_s(audit->segment_steps), (unsigned long long)audit->segment_audits,
        (unsigned long long)audit->segment_replayed, (unsigned long long)audit->segment_unreplayed);
    const uint64_t moved =
        view->moved_steps * (view->replicas == 0 ? 1 : view->replicas * view->inner_steps);
    if (audit->segment_steps + moved < steps_done(view))
        (void)printf("            the job's other steps here ran %son trusted workers%s\n",
                     audit->results > 0 ? "in shards (below) or " : "",
                     view->state == GM_JOB_RUNNING ? ", or their segment has not arrived yet" : "");
    /* An older broker does not say whether there are any. */
    if (audit->segment_steps < steps_done(view) && (moved > 0 || view->single_steps == UINT64_MAX))
        (void)printf("            steps that came with the state of a moved job are not covered\n");
    sabotage_print(audit, view);
    if (view->replicas != 0)
        (void)printf("rounds      trusted workers took the outer steps, in which no replica's "
                     "update counts with more than the median norm\n");
}

/* Why the broker has counted nothing. */
static const char *no_checks_text(const struct gm_job_view *view)
{
    if (strcmp(view->profile, gm_profile_name(GM_PROFILE_FAST)) == 0 ||
        strcmp(view->profile, gm_profile_name(GM_PROFILE_PRIVATE)) == 0)
        return "none: gradients cannot be checked under this job's profile";
    if (view->state == GM_JOB_DONE)
        return "none were needed: trusted workers ran all of its steps at this broker";
    return "none to report: no untrusted worker has delivered a result or a whole segment, and "
           "trusted workers need no checks";
}

static void shards_print(const struct gm_msg_job_audit *audit)
{
    (void)printf("tasks       %llu result%s by untrusted workers, %llu accepted\n",
                 (unsigned long long)audit->results, gm_text_s(audit->results),
                 (unsigned long long)audit->accepted);
    (void)printf("audits      %llu passed, of which %llu covered every operation; %llu tile%s "
                 "recomputed\n",
                 (unsigned long long)audit->audits, (unsigned long long)audit->full_sets,
                 (unsigned long long)audit->tiles, gm_text_s(audit->tiles));
    (void)printf("replays     %llu result%s recomputed by trusted workers\n",
                 (unsigned long long)audit->replays, gm_text_s(audit->replays));
    (void)printf("replicas    %llu result%s recomputed by another operator's worker\n",
                 (unsigned long long)audit->replicas, gm_text_s(audit->replicas));
}

static void checks_print(const struct job_checks *checks)
{
    const struct gm_msg_job_audit *audit = &checks->audit;
    const bool segments = audit->segment_steps > 0;
    const bool shards = audit->results > 0 || audit->accepted > 0 || audit->replays > 0;
    char assurance[GM_ASSURANCE_CHARS];
    gm_assurance_print("keys        ", gm_assurance_text(&checks->view, assurance));
    gm_plain_print(stdout, "job         %s, %s, %s %llu of %llu\n", checks->view.name,
                   gm_job_state_name(checks->view.state), gm_job_view_unit(&checks->view),
                   (unsigned long long)checks->view.step,
                   (unsigned long long)checks->view.step_count);
    if (segments)
        segments_print(&checks->view, audit);
    if (shards)
        shards_print(audit);
    if (!shards && !segments)
        (void)printf("checks      %s\n", no_checks_text(&checks->view));
    if (shards || segments || audit->wrong > 0 || audit->silent > 0)
        (void)printf("failures    %llu result%s proven wrong; %llu audit%s that a worker did not "
                     "answer properly in time\n",
                     (unsigned long long)audit->wrong, gm_text_s(audit->wrong),
                     (unsigned long long)audit->silent, gm_text_s(audit->silent));
    if (shards) {
        bound_print("wrong tasks", "replays", audit->drawn, audit->drawn_wrong);
        bound_print("wrong work", "tiles", audit->sampled, audit->sampled_wrong);
    }
    if (shards && segments)
        (void)printf("            these two bounds say nothing of the steps in segments\n");
    if (checks->view.doubtful_steps > 0)
        gm_plain_print(stdout, "DOUBTFUL    %s\n", checks->view.text);
    else if (checks->view.disputes > 0)
        gm_plain_print(stdout, "DISPUTED    %s\n", checks->view.text);
    if (checks->asked)
        redo_print(&checks->redo);
}

static json_t *redo_json(const struct gm_redo *redo)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:s}", "step", (json_int_t)redo->step, "kept",
                     (json_int_t)redo->kept, "count", (json_int_t)redo->drawn, "right",
                     (json_int_t)redo->right, "gone", (json_int_t)redo->gone, "wrong",
                     gm_json_text(redo->wrong, strlen(redo->wrong)), "weights",
                     redo_weights_name(redo->weights));
}

static json_t *audit_json(const struct gm_msg_job_audit *audit)
{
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
    json_t *object =
        json_pack("{s:f, s:f, s:o, s:o}", "wrong_tasks_below",
                  gm_confidence_share(audit->drawn_wrong, audit->drawn + audit->drawn_wrong),
                  "wrong_work_below",
                  gm_confidence_share(audit->sampled_wrong, audit->sampled + audit->sampled_wrong),
                  "forged_step_found", segments ? json_real(forgery_found(audit, 0)) : json_null(),
                  "wrong_step_found", segments ? json_real(forgery_found(audit, 1)) : json_null());
    for (size_t i = 0; i < sizeof counts / sizeof *counts && object != NULL; i++) {
        if (json_object_set_new(object, counts[i].name,
                                json_integer((json_int_t)counts[i].value)) == 0)
            continue;
        json_decref(object);
        object = NULL;
    }
    return object;
}

static enum gm_status checks_json(const struct job_checks *checks, struct gm_error *err)
{
    const struct gm_job_view *view = &checks->view;
    json_t *object = gm_job_assurance_add(audit_json(&checks->audit), view);
    json_t *job = json_pack("{s:o, s:o, s:s, s:I}", "job", gm_json_hex(view->job, GM_ID_BYTES),
                            "name", gm_json_text(view->name, strlen(view->name)), "state",
                            gm_job_state_name(view->state), "doubtful_steps",
                            (json_int_t)view->doubtful_steps);
    /* The counts have a field `replicas` of their own. */
    bool whole =
        json_object_update(object, job) == 0 &&
        (view->replicas == 0 ||
         json_object_set_new(object, "diloco", gm_job_rounds_add(json_object(), view)) == 0) &&
        (!checks->asked || json_object_set_new(object, "yours", redo_json(&checks->redo)) == 0);
    json_decref(job);
    if (!whole) {
        json_decref(object);
        object = NULL;
    }
    return gm_json_print(object, err);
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
    return found ? status
                 : gm_error_set(err, GM_NOT_FOUND,
                                "%s: no such file, folder or job (gradmill status lists your jobs)",
                                text);
}

static enum gm_status job_verify(const struct gm_args *args, struct gm_market *market,
                                 struct gm_error *err)
{
    struct job_checks checks = {.asked = false};
    uint8_t id[GM_ID_BYTES];
    uint64_t count;
    struct gm_hash recipe;
    const char *job_path = gm_args_value(args, "--job");
    GM_TRY(job_find(market, args->operands[0], id, err));
    GM_TRY(gm_args_u64(args, "--replay", 0, REDO_MAX, &count, err));
    GM_TRY(gm_job_view_get(market, id, &checks.view, err));
    GM_TRY(audit_get(market, id, &checks.audit, err));
    if (job_path != NULL)
        GM_TRY(recipe_match(gm_args_job(args, job_path), market, id, &recipe, err));
    checks.asked = count > 0;
    if (checks.asked)
        GM_TRY(redo_some(args, market, id, job_path != NULL ? &recipe : NULL, count, &checks.redo,
                         err));
    if (gm_args_has(args, "--json"))
        GM_TRY(checks_json(&checks, err));
    else
        checks_print(&checks);
    if (checks.redo.right != checks.redo.drawn)
        return gm_error_set(err, GM_UNTRUSTED, "%llu of %llu results are not right: %s",
                            (unsigned long long)(checks.redo.drawn - checks.redo.right),
                            (unsigned long long)checks.redo.drawn, checks.redo.wrong);
    if (checks.redo.weights == GM_REDO_OTHERS)
        return gm_error_set(err, GM_UNTRUSTED, "the job's weights are not what its last %s gives",
                            gm_job_view_unit(&checks.view));
    return gm_job_view_clean(&checks.view, err);
}

enum gm_status gm_verify_job(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = job_verify(args, &market, err);
    gm_market_close(&market);
    return status;
}
