/* Downloading a job's weights or its state. */
#include "features/buying/fetch.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/calls.h"
#include "features/buying/feed_best.h"
#include "features/buying/fetched.h"
#include "features/buying/folder.h"
#include "features/buying/job_json.h"
#include "features/buying/job_page.h"
#include "features/buying/options.h"
#include "features/buying/submission.h"
#include "features/call/version.h"
#include "features/train/origin.h"
#include "features/train/rewards.h"
#include "features/train/states.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/client/assurance.h"
#include "roles/client/recheck.h"
#include "training/job/best.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_finish.h"

const struct gm_option gm_fetch_options[] = {GM_FETCH_OPTIONS, {NULL, NULL, NULL, NULL}};

/* ---- provenance ---- */

/* The provenance that is gathered before the download. */
struct claim {
    json_t *origin; /* The origin of the job file given with --job, or NULL. */
    json_t *state;  /* The hashes of the requested state, or NULL if the broker does not keep it. */
    uint64_t step;
};

/* Returns the hashes of the state after `step` as JSON, or NULL if the broker no longer has it.
   `counted` is the step number to write in provenance.json. */
static json_t *state_hashes_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                uint32_t step, uint32_t counted)
{
    struct gm_state_view view;
    if (gm_state_view_get(market, id, step, &view, NULL) != GM_OK)
        return NULL;
    json_t *state = gm_state_json(counted, view.roots, view.root_count);
    gm_state_view_fini(&view);
    return state;
}

/* Returns the hashes of the checkpoints that the broker keeps. The list is empty if the last one
   has changed during the download, because a job that was rolled back gets other checkpoints. */
static json_t *checkpoint_hashes_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                     const struct gm_fetched *fetched, const struct claim *claim)
{
    const uint32_t every = fetched->recipe.fed ? 0 : fetched->recipe.checkpoint_every;
    const uint32_t step = gm_fetched_update_count(fetched, fetched->step);
    if (step == 0 || claim->step != fetched->step || !gm_profile_is_exact(fetched->recipe.profile))
        return NULL;
    json_t *states = json_array();
    for (uint32_t i = 1; every != 0 && i < GM_PROVENANCE_STATES_MAX && i <= (step - 1) / every; i++)
        (void)json_array_append_new(states, state_hashes_get(market, id, i * every, i * every));
    json_t *last = state_hashes_get(market, id, fetched->step, step);
    const bool same =
        json_equal(json_object_get(last, "root"), json_object_get(claim->state, "root"));
    if (json_array_append_new(states, last) != 0 || !same)
        (void)json_array_clear(states);
    return states;
}

/* Gathers the provenance before the download. A missing state is no error here, since the download
   explains that better. */
static enum gm_status provenance_gather(struct gm_buyer *buyer,
                                        const uint8_t id[static GM_ID_BYTES], uint64_t step,
                                        struct claim *claim, struct gm_error *err)
{
    struct gm_state_view view;
    *claim = (struct claim){.step = UINT64_MAX};
    if (gm_state_view_get(&buyer->market, id, step, &view, NULL) != GM_OK)
        return GM_OK;
    const struct gm_hash recipe = view.recipe;
    claim->step = view.step;
    claim->state = gm_state_json((uint32_t)view.step, view.roots, view.root_count);
    gm_state_view_fini(&view);
    return gm_args_given(&buyer->call->args, "--job") != NULL
               ? gm_origin_match(buyer->call, &recipe, &claim->origin, err)
               : GM_OK;
}

static void provenance_fini(struct claim *claim)
{
    json_decref(claim->origin);
    json_decref(claim->state);
}

/* Looks for the record of the job's file. The folder of the job's submit may be the one with its
   rewards, or may have been given in place of the job's name. */
static json_t *origin_record_find(const struct gm_buyer *buyer, const struct gm_hash *recipe,
                                  const char *folder)
{
    const char *const folders[] = {folder, buyer->operand, NULL};
    json_t *origin = NULL;
    for (size_t i = 0; origin == NULL && i < sizeof folders / sizeof *folders; i++)
        origin = gm_origin_find(recipe, folders[i]);
    return origin;
}

static json_t *report_json(const struct gm_job_view *view, uint32_t step)
{
    const bool suspect = step > view->sound_steps;
    char assurance[GM_ASSURANCE_CHARS], date[GM_TEXT_TIME_CHARS];
    return json_pack("{s:o, s:s, s:o, s:b, s:b, s:b}", "job", gm_json_hex(view->job, GM_ID_BYTES),
                     "date", gm_text_from_time(date, gm_clock_unix_s()), "assurance",
                     gm_text_json(gm_assurance_text(view, assurance)), "doubtful",
                     suspect && view->doubtful_steps > 0, "disputed",
                     suspect && view->disputed_steps > 0, "unconfirmed",
                     (view->withheld_steps == 0 ? view->single_steps : view->moved_steps) != 0 ||
                         view->vouched_steps != 0 || view->unrecorded_steps != 0 ||
                         view->disputed_steps != 0 || view->second == GM_SECOND_EVEN);
}

/* Completes the result's facts from the broker and from `folder`, where the job may have been
   submitted, and writes them to `dir`. */
static enum gm_status result_facts_write(struct gm_buyer *buyer, const struct gm_fetched *fetched,
                                         const struct gm_job_view *view, const struct claim *claim,
                                         struct gm_run_facts *facts, const char *folder,
                                         const char *dir, struct gm_result_notes *notes,
                                         struct gm_error *err)
{
    facts->origin = claim->origin != NULL ? json_incref(claim->origin)
                                          : origin_record_find(buyer, &fetched->job_hash, folder);
    gm_origin_broker_record(&fetched->job_hash, view->job, &buyer->market.broker);
    facts->states = checkpoint_hashes_get(&buyer->market, view->job, fetched, claim);
    facts->broker = report_json(view, fetched->step);
    if (gm_submission_matches_job(folder, &fetched->job_hash, view->job))
        facts->rewards_folder = folder;
    const enum gm_status status = facts->broker != NULL
                                      ? gm_result_finish(dir, facts, notes, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const json_t *job = json_object_get(facts->origin, "job");
    const bool tells = status == GM_OK && notes != NULL;
    if (tells && job == NULL && gm_profile_is_exact(facts->profile))
        gm_call_log(buyer->call, GM_LOG_INFO,
                    "the job file is not known here, so nobody can replay this result; "
                    "fetch with --job and the same --set records it");
    if (tells && json_object_get(json_object_get(job, "data"), "system") != NULL)
        gm_warn(&notes->warnings,
                "provenance.json and the model card show the job's system prompt");
    json_decref(facts->origin);
    json_decref(facts->states);
    json_decref(facts->broker);
    return status;
}

/* ---- fetching ---- */

enum gm_status gm_buyer_best_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                   uint64_t step, const struct gm_reward_history *rewards,
                                   struct gm_result_folder *folder, struct gm_error *err)
{
    struct gm_fetched fetched;
    struct gm_job_view view;
    struct claim claim;
    GM_TRY(provenance_gather(buyer, id, step, &claim, err));
    enum gm_status status =
        gm_market_fetch(&buyer->market, id, step, folder, "best", &fetched, err);
    if (status == GM_OK)
        status = gm_job_view_get(&buyer->market, id, &view, err);
    if (status == GM_OK) {
        struct gm_run_facts facts = gm_fetched_facts(&fetched, rewards);
        facts.half = rewards == NULL && gm_args_has(&buyer->call->args, "--half");
        status = result_facts_write(buyer, &fetched, &view, &claim, &facts, folder->out,
                                    folder->fresh, NULL, err);
        if (status == GM_OK)
            status = gm_checkpoint_publish(folder, "best", &fetched.job_hash, facts.step,
                                           facts.loss_validation,
                                           rewards != NULL ? -facts.best.loss : NAN, err);
    }
    provenance_fini(&claim);
    gm_fetched_fini(&fetched);
    return status;
}

static const char *rewards_folder(const struct gm_call *call, const char *dir)
{
    const char *named = gm_args_value(&call->args, "--rewards");
    return named != NULL ? named : dir;
}

/* Reads the rewards from the submit's folder, since a broker never sees them. They only describe
   the weights, so their absence is just a warning. */
static void rewards_read(struct gm_call *call, const struct gm_fetched *fetched, const char *dir,
                         const uint8_t job[static GM_ID_BYTES], struct gm_reward_history *out)
{
    const char *folder = rewards_folder(call, dir);
    if (!fetched->recipe.fed && gm_args_has(&call->args, "--rewards"))
        gm_call_log(call, GM_LOG_WARN, "--rewards has no effect on a job without rewards");
    if (fetched->recipe.fed && (!gm_submission_matches_job(folder, &fetched->job_hash, job) ||
                                gm_reward_record_read(folder, out, NULL) != GM_OK))
        gm_call_log(call, GM_LOG_WARN,
                    "the log and the model card lack rewards, because %s has no record of this "
                    "job; --rewards names the folder of its submit",
                    folder);
}

static enum gm_status result_folder_finish(struct gm_buyer *buyer, const struct gm_fetched *fetched,
                                           const struct claim *claim,
                                           struct gm_result_folder *folder,
                                           const struct gm_job_view *view,
                                           struct gm_reward_history *rewards,
                                           struct gm_result_notes *notes, struct gm_error *err)
{
    struct gm_call *call = buyer->call;
    const char *dir = folder->out;
    rewards_read(call, fetched, dir, view->job, rewards);
    struct gm_run_facts facts = gm_fetched_facts(fetched, rewards);
    facts.merge = gm_args_has(&call->args, "--merge");
    facts.half = gm_args_has(&call->args, "--half");
    GM_TRY(result_facts_write(buyer, fetched, view, claim, &facts, rewards_folder(call, dir),
                              folder->fresh, notes, err));
    GM_TRY(gm_buyer_folder_take_over(call, folder, view->job, &fetched->job_hash, err));
    gm_buyer_page_save(buyer, view->job, dir);
    GM_TRY(gm_fetched_log_write(fetched, rewards, dir, err));
    GM_TRY(gm_result_folder_publish(folder, &notes->warnings, err));
    gm_call_warn(call, &notes->warnings);
    if (gm_result_files_lack_vision_tower(dir))
        gm_call_log(
            call, GM_LOG_WARN,
            "%s has the text model without its vision tower, because the base "
            "model is not on this machine; add it with: gradmill merge %s --base MODEL --out DIR",
            dir, dir);
    return GM_OK;
}

/* Replaces a download's bare "not found" error by the job's status text, which says why blobs are
   missing. */
static enum gm_status failure_explain(const struct gm_job_view *view, enum gm_status status,
                                      struct gm_error *err)
{
    return status == GM_NOT_FOUND && gm_job_view_has(view, GM_REASON_BLOBS_MISSING)
               ? gm_error_set(err, status, "%s", view->text)
               : status;
}

static void older_weights_warn(struct gm_call *call, const struct gm_job_view *before,
                               uint64_t step)
{
    if (step < before->step && before->doubtful_steps == 0)
        gm_call_log(call, GM_LOG_WARN,
                    "the job is at %s %llu, but the weights after %llu are the latest that %s",
                    gm_job_view_unit(before), (unsigned long long)before->step,
                    (unsigned long long)step,
                    before->withheld_steps > 0 ? "a second key has confirmed"
                                               : "its workers have uploaded");
}

/* Downloads a full checkpoint, with all that another broker needs to resume the job. */
static enum gm_status full_checkpoint_fetch(struct gm_buyer *buyer,
                                            const uint8_t id[static GM_ID_BYTES], const char *dir,
                                            struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    uint64_t step;
    struct gm_job_view view;
    GM_TRY(gm_job_view_get(market, id, &view, err));
    GM_TRY(failure_explain(&view, gm_market_take(market, id, dir, &step, err), err));
    older_weights_warn(buyer->call, &view, step);
    GM_TRY(gm_job_view_get(market, id, &view, err));
    const bool before_doubt = view.doubtful_steps > 0 && step <= view.clean_step;
    if (before_doubt)
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "the weights after %s %llu are doubtful, so this is the "
                    "last checkpoint before the doubt, after %s %llu",
                    gm_job_view_unit(&view), (unsigned long long)view.step, gm_job_view_unit(&view),
                    (unsigned long long)step);
    return gm_call_result(
        buyer->call,
        gm_job_rounds_add(
            json_pack("{s:I, s:b}", "step", (json_int_t)step, "before_doubt", before_doubt), &view),
        err);
}

/* Returns whether the broker has the weights of the best step. It may know the loss of a step whose
   weights it does not keep. */
static bool broker_has_best_weights(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                    uint32_t step)
{
    struct gm_state_view state;
    if (gm_state_view_get(market, id, GM_STATE_BEST, &state, NULL) != GM_OK)
        return false;
    gm_state_view_fini(&state);
    return state.step == step;
}

/* For a job with held-out prompts, makes the result count updates, as `train` does. Other jobs keep
   the broker's step count, which released programs expect. */
static void held_out_fields_add(json_t *result, const struct gm_fetched *fetched,
                                const struct gm_job_view *view, const char *folder,
                                const struct gm_reward_history *rewards)
{
    if (!fetched->recipe.fed || gm_recipe_schedule(&fetched->recipe).eval_every == 0)
        return;
    char *best = gm_feed_best_is_saved(folder, rewards) ? gm_path_join(folder, "best") : NULL;
    (void)json_object_update_new(
        result,
        json_pack("{s:I, s:b, s:o}", "step",
                  (json_int_t)gm_fetched_update_count(fetched, fetched->step), "stopped_early",
                  view->state == GM_JOB_DONE && view->step < view->step_count, "best_path",
                  best != NULL ? gm_text_json(best) : json_null()));
    gm_mem_free(best);
}

static json_t *result_make(struct gm_buyer *buyer, const struct gm_fetched *fetched,
                           const char *dir, const struct gm_job_view *view,
                           const struct gm_reward_history *rewards, double update_kept)
{
    const struct gm_best best =
        gm_best_find(&fetched->recipe, gm_buf_view(&fetched->curve), UINT32_MAX);
    const bool worse = best.step != 0 && best.step != fetched->step;
    const bool asked = gm_args_has(&buyer->call->args, "--best");
    const bool suspect = fetched->step > view->sound_steps;
    if (suspect)
        gm_buyer_kept_doubt_warn(buyer, view);
    gm_buyer_pending_pay_warn(buyer, view);
    gm_buyer_bad_loss_warn(buyer, gm_fetched_validation_loss(fetched, fetched->step));
    if (worse && asked)
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "%s %u was better, but the broker did not have its weights%s",
                    gm_job_view_unit(view), best.step,
                    gm_recipe_saves(&fetched->recipe)
                        ? ""
                        : "; set train.save_every or train.early_stopping to have them kept");
    char *file = gm_result_weights_path(dir);
    json_t *result = json_pack("{s:I, s:o, s:o, s:I, s:o, s:o, s:o}", "step",
                               (json_int_t)(fetched->step - gm_fetched_lost_round_count(fetched)),
                               "params", gm_json_hex(fetched->params.bytes, GM_HASH_SIZE), "model",
                               gm_text_json(file != NULL ? file : dir), "doubtful_steps",
                               (json_int_t)(suspect ? view->doubtful_steps : 0), "loss_validation",
                               gm_loss_json(gm_fetched_validation_loss(fetched, fetched->step)),
                               "best_step", best.step != 0 ? json_integer(best.step) : json_null(),
                               "best_loss_validation", gm_loss_json(best.loss));
    gm_mem_free(file);
    (void)json_object_set_new(
        result, "better_kept",
        json_boolean(worse && !asked &&
                     broker_has_best_weights(&buyer->market, view->job, best.step)));
    (void)json_object_set_new(result, "loss_validation_first",
                              gm_loss_json(gm_fetched_validation_loss(fetched, 0)));
    (void)json_object_set_new(result, "update_kept", gm_loss_json((float)update_kept));
    (void)json_object_set_new(result, "lost_rounds",
                              json_integer(gm_fetched_lost_round_count(fetched)));
    (void)json_object_set_new(result, "doubt_kept", json_boolean(suspect && view->doubt_kept));
    (void)json_object_set_new(result, "state", json_string(gm_job_state_name(view->state)));
    held_out_fields_add(result, fetched, view, rewards_folder(buyer->call, dir), rewards);
    (void)gm_reward_summary_add(result, rewards, gm_fetched_update_count(fetched, fetched->step));
    return gm_job_budget_fields_add(gm_job_rounds_add(gm_job_assurance_add(result, view), view),
                                    view);
}

/* A broker deletes a result some time after its fetch, so better weights than the last come with
   it. A pool fetches its subfolders itself. */
static bool best_is_due(struct gm_buyer *buyer, const struct gm_job_view *view,
                        const struct gm_fetched *last, const char *dir)
{
    const struct gm_best best = gm_best_find(&last->recipe, gm_buf_view(&last->curve), UINT32_MAX);
    const enum gm_checkpoint_owner owner = gm_checkpoint_owner(dir, "best", &last->job_hash);
    return !buyer->is_private && !last->recipe.fed && view->state != GM_JOB_RUNNING &&
           best.step != 0 && best.step < last->step &&
           (owner == GM_CHECKPOINT_MISSING || owner == GM_CHECKPOINT_OF_JOB) &&
           broker_has_best_weights(&buyer->market, view->job, best.step);
}

static enum gm_status claimed_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                    uint64_t step, struct gm_result_folder *folder, json_t **out,
                                    struct gm_error *err)
{
    const char *dir = folder->out;
    struct gm_market *market = &buyer->market;
    struct gm_fetched fetched = {.step = 0};
    struct claim claim;
    struct gm_result_notes notes;
    struct gm_reward_history rewards = {.count = 0};
    /* The weights may become suspect, or be cleared, during the download. */
    struct gm_job_view before, after;
    GM_TRY(gm_job_view_get(market, id, &before, err));
    if (before.fed == GM_FED_PROMPTS)
        return gm_error_set(
            err, GM_USAGE,
            "this job trains nothing; its answers are in the folder that its submit has as --out");
    if (before.fed && step == GM_STATE_BEST)
        return gm_error_set(err, GM_NOT_FOUND,
                            "a broker does not know GRPO's rewards; with validation data, the best "
                            "weights are in best/, in the folder of the job's submit");
    enum gm_status status = provenance_gather(buyer, id, step, &claim, err);
    if (status == GM_OK)
        status = gm_market_fetch(market, id, step, folder, "", &fetched, err);
    if (status == GM_OK && step == UINT64_MAX)
        older_weights_warn(buyer->call, &before, fetched.step);
    if (status == GM_OK)
        status = gm_job_view_get(market, id, &after, err);
    const struct gm_job_view *worse = before.doubt_kept ? &before : &after;
    if (status == GM_OK)
        status = gm_job_view_usable(worse, fetched.step, err);
    if (status == GM_OK)
        status =
            result_folder_finish(buyer, &fetched, &claim, folder, worse, &rewards, &notes, err);
    const bool takes_best =
        status == GM_OK && step == UINT64_MAX && best_is_due(buyer, &before, &fetched, dir);
    if (takes_best)
        status = gm_buyer_best_fetch(buyer, id, GM_STATE_BEST, NULL, folder, err);
    if (status == GM_OK &&
        (*out = result_make(buyer, &fetched, dir, worse, &rewards, notes.update_kept)) == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        gm_job_fetch_confirm(market, id, fetched.step);
    if (status == GM_OK && takes_best)
        (void)json_object_set_new(*out, "best_path",
                                  gm_text_json(gm_path_make((char[GM_PATH_MAX]){0}, dir, "best")));
    provenance_fini(&claim);
    gm_reward_history_fini(&rewards);
    gm_fetched_fini(&fetched);
    return failure_explain(&before, status, err);
}

static enum gm_status weights_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                    uint64_t step, const char *dir, json_t **out,
                                    struct gm_error *err)
{
    struct gm_result_folder folder = {.is_open = false};
    enum gm_status status = gm_buyer_folder_open(buyer->call, id, dir, &folder, err);
    if (status == GM_OK)
        status = claimed_fetch(buyer, id, step, &folder, out, err);
    return gm_result_folder_close(&folder, status, err);
}

enum gm_status gm_buyer_weights_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                      const char *dir, json_t **out, struct gm_error *err)
{
    static const struct gm_verb_text verb = {.name = "fetch", .options = gm_fetch_options};
    const struct gm_args callers = buyer->call->args;
    enum gm_status status;
    uint32_t retries = 0;
    GM_TRY(gm_args_from_list(&verb, NULL, &buyer->call->args, err));
    buyer->transfer.what = "fetching";
    do
        status = weights_fetch(buyer, id, UINT64_MAX, dir, out, err);
    while (gm_market_redo_await(&buyer->market, status, &retries, err));
    buyer->call->args = callers;
    return status;
}

static enum gm_status upload_await(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                   struct gm_error *err)
{
    enum { POLL_MS = 250 };
    struct gm_job_view view;
    for (bool told = false;; told = true) {
        GM_TRY(gm_job_view_get(&buyer->market, id, &view, err));
        if (!gm_job_view_uploads(&view))
            return GM_OK;
        if (!told)
            gm_call_log(buyer->call, GM_LOG_INFO, "waits for a worker to upload the last weights");
        if (!gm_transfer_wait(&buyer->market.transfer, POLL_MS))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
}

static enum gm_status job_fetch(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    uint8_t id[GM_ID_BYTES];
    const char *dir;
    const bool best = gm_args_has(args, "--best"), state = gm_args_has(args, "--state");
    const bool numbered = gm_args_value(args, "--step") != NULL;
    uint64_t step = best ? GM_STATE_BEST : UINT64_MAX;
    gm_buyer_endure(buyer);
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY, id, err));
    GM_TRY(gm_args_required(args, "--out", &dir, err));
    if (best + numbered + state > 1)
        return gm_error_set(err, GM_USAGE, "give only one of --best, --step and --state");
    if (numbered)
        GM_TRY(gm_args_u64(args, "--step", 0, INT32_MAX, &step, err));
    if (!numbered)
        GM_TRY(upload_await(buyer, id, err));
    buyer->transfer.what = "fetching";
    enum gm_status status;
    json_t *result = NULL;
    uint32_t retries = 0;
    do
        status = state ? full_checkpoint_fetch(buyer, id, dir, err)
                       : weights_fetch(buyer, id, step, dir, &result, err);
    while (gm_market_redo_await(&buyer->market, status, &retries, err));
    return result != NULL ? gm_call_result(buyer->call, result, err) : status;
}

gradmill_status gm_job_fetch_call(gradmill_context *context, gradmill_broker *broker,
                                  const char *job, gradmill_options options)
{
    return gm_buyer_run(context, broker, "fetch", gm_fetch_options, options, job, job_fetch);
}
