#include "features/init/init_draft.h"

#include <stdarg.h>
#include <string.h>

#include "features/call/json.h"
#include "features/init/init_fit.h"
#include "features/init/init_shards.h"
#include "features/train/job_options.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/job/job_adapter.h"

/* ---- the draft ---- */

json_t *gm_draft_get(const struct gm_draft *draft, const char *section, const char *field)
{
    return json_object_get(section != NULL ? json_object_get(draft->job, section) : draft->job,
                           field);
}

enum gm_status gm_draft_set(struct gm_draft *draft, const char *section, const char *field,
                            json_t *value, struct gm_error *err)
{
    json_t *object = section != NULL ? json_object_get(draft->job, section) : draft->job;
    if (object == NULL && json_object_set_new(draft->job, section, json_object()) == 0)
        object = json_object_get(draft->job, section);
    /* The section is malformed, which the job's parser will report. */
    if (object != NULL && !json_is_object(object)) {
        json_decref(value);
        return GM_OK;
    }
    return json_object_set_new(object, field, value) == 0 ? GM_OK : gm_error_no_memory(err);
}

void gm_draft_choice_explain(struct gm_draft *draft, const char *field, const char *format, ...)
{
    char reason[2 * GM_ERROR_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    (void)json_object_set_new(draft->choices, field, gm_json_text(reason, strlen(reason)));
}

char *gm_draft_text(const struct gm_draft *draft)
{
    return json_dumps(draft->job, JSON_INDENT(2) | JSON_REAL_PRECISION(15));
}

static void tokenizing_progress_log(void *call, uint64_t count)
{
    gm_call_log(call, GM_LOG_INFO, "%llu records are tokenized", (unsigned long long)count);
}

enum gm_status gm_draft_fit_check(struct gm_draft *draft, const struct gm_draft_target *target,
                                  enum gm_draft_fit *fit, struct gm_error *err)
{
    char *text = gm_draft_text(draft);
    const struct gm_job_source source = {
        .path = draft->path,
        .text = text,
        .has_rewards = true,
        .feeds = target->remote,
        .lengths_only = true,
        .is_draft = true,
        .on_records = tokenizing_progress_log,
        .ctx = draft->call,
        .thread_count = gm_args_job(&draft->call->args, draft->path).thread_count};
    struct gm_composed composed;
    if (text == NULL)
        return gm_error_no_memory(err);
    const enum gm_status status =
        draft->composed.job != NULL
            ? gm_compose_again(&source, &draft->composed, true, &composed, err)
            : gm_compose_source(&source, GM_COMPOSE_OUTLINE, draft->store, &composed, err);
    if (status != GM_OK) {
        gm_mem_free(text);
        return status;
    }
    gm_composed_fini(&draft->composed);
    gm_mem_free(draft->text);
    draft->composed = composed;
    draft->text = text;
    return target->holds(target->ctx, &draft->composed, fit, err);
}

void gm_draft_fini(struct gm_draft *draft)
{
    gm_composed_fini(&draft->composed);
    json_decref(draft->begun_job);
    json_decref(draft->begun_choices);
    json_decref(draft->job);
    json_decref(draft->choices);
    gm_mem_free(draft->text);
}

/* Moves a system prompt that all conversations share into the job, which is known only after
   reading all records. The samples do not change, since a job's system prompt is added only to
   conversations that have none. */
static enum gm_status shared_system_prompt_adopt(struct gm_draft *draft,
                                                 const struct gm_draft_target *target,
                                                 enum gm_draft_fit *fit, struct gm_error *err)
{
    const char *system = draft->composed.text.prompting.system;
    if (system[0] == '\0' || gm_draft_get(draft, "data", "system") != NULL)
        return GM_OK;
    gm_draft_choice_explain(draft, "system",
                            "that of all conversations, so that the result keeps it");
    GM_TRY(gm_draft_set(draft, "data", "system", json_string(system), err));
    return gm_draft_fit_check(draft, target, fit, err);
}

/* Adds the output head to a new adapter that could not learn to stop otherwise. It gets LoRA
   matrices, since a whole copy and its optimizer state take 8 GB in an 8B model. */
static enum gm_status head_add_if_needed(struct gm_draft *draft,
                                         const struct gm_draft_target *target,
                                         enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_error *why = &draft->composed.cannot_stop;
    const struct gm_job *job = draft->composed.job;
    if (why->status == GM_OK)
        return GM_OK;
    if (job->from != NULL || job->adapter.modules != NULL)
        return gm_error_set(err, why->status, "%s", why->text);
    json_t *modules = gm_job_default_modules(draft->composed.model->base);
    if (json_array_append_new(modules, json_string("lm_head")) != 0) {
        json_decref(modules);
        return gm_error_no_memory(err);
    }
    gm_draft_choice_explain(draft, "modules",
                            "all linear layers and the output head, because the base has never "
                            "learned the token that ends an answer; vLLM serves such an adapter "
                            "only merged");
    GM_TRY(gm_draft_set(draft, "adapter", "modules", modules, err));
    return gm_draft_fit_check(draft, target, fit, err);
}

/* ---- choices for the devices ---- */

static enum gm_status precision_choose(struct gm_draft *draft, const struct gm_draft_target *target,
                                       struct gm_error *err)
{
    const char *objective = json_string_value(gm_draft_get(draft, NULL, "objective"));
    const char *given = json_string_value(gm_draft_get(draft, NULL, "precision"));
    const char *native = gm_profile_name(target->native);
    const char *latest_int8 = gm_profile_name(GM_PROFILE_INT8_2);
    char int8[GM_ERROR_TEXT_SIZE] = "";
    if (target->int8_gain > 0 && (objective == NULL || strcmp(objective, "grpo") != 0))
        gm_text_append(
            int8, sizeof int8,
            "; the experimental \"profile\": \"%s\" would be about %.1f times as fast there",
            latest_int8, target->int8_gain);
    if (given != NULL && strcmp(given, "int8") == 0 &&
        gm_draft_get(draft, NULL, "profile") == NULL) {
        gm_draft_choice_explain(draft, "profile", "%s, because that is the latest int8",
                                latest_int8);
        (void)json_object_del(draft->job, "precision");
        return gm_draft_set(draft, NULL, "profile", json_string(latest_int8), err);
    }
    if (gm_draft_get(draft, NULL, "precision") != NULL ||
        gm_draft_get(draft, NULL, "profile") != NULL)
        return GM_OK;
    if (draft->is_tuned) {
        gm_draft_choice_explain(draft, "precision",
                                "f32, because the base is a fine-tuned model, and rounding its "
                                "weights can undo that training");
        return gm_draft_set(draft, NULL, "precision", json_string("f32"), err);
    }
    if (gm_profile_is_tensor(target->native)) {
        gm_draft_choice_explain(draft, "profile", "%s, because that is the native bf16 of %s%s",
                                native, target->name, int8);
        return gm_draft_set(draft, NULL, "profile", json_string(native), err);
    }
    gm_draft_choice_explain(draft, "precision", "f32, because %s would have to emulate bf16%s",
                            target->name, int8);
    return gm_draft_set(draft, NULL, "precision", json_string("f32"), err);
}

static enum gm_status shards_for_gpus_choose(struct gm_draft *draft,
                                             const struct gm_draft_target *target,
                                             enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_job *job = draft->composed.job;
    struct gm_init_shards choice;
    char hint[GM_ERROR_TEXT_SIZE] = "";
    if (target->card_count < 2 || !job->train.shards_open || job->train.diloco.outer.replicas > 0)
        return GM_OK;
    GM_TRY(gm_init_shards_choose(&draft->composed, target->card_count, &choice, err));
    if (target->cards_hint != NULL)
        gm_text_append(hint, sizeof hint, " (%s)", target->cards_hint);
    if (choice.batch_for_all == 0)
        gm_draft_choice_explain(draft, "shards", "%u, so that %u cards can share each step%s",
                                choice.shards, target->card_count, hint);
    else
        gm_draft_choice_explain(
            draft, "shards",
            "%u, because more would raise the samples in a step; --set train.batch=%u "
            "would use all %u cards%s",
            choice.shards, choice.batch_for_all, target->card_count, hint);
    if (choice.shards == job->train.shards)
        return GM_OK;
    GM_TRY(gm_init_shards_set(draft, choice.shards, err));
    return gm_draft_fit_check(draft, target, fit, err);
}

enum gm_status gm_draft_adapt_to_devices(struct gm_draft *draft,
                                         const struct gm_draft_target *target,
                                         enum gm_draft_fit *fit, struct gm_error *err)
{
    json_decref(draft->job);
    json_decref(draft->choices);
    draft->job = json_deep_copy(draft->begun_job);
    draft->choices = json_deep_copy(draft->begun_choices);
    draft->cost[0] = '\0';
    if (draft->job == NULL || draft->choices == NULL)
        return gm_error_no_memory(err);
    GM_TRY(precision_choose(draft, target, err));
    GM_TRY(gm_draft_fit_check(draft, target, fit, err));
    GM_TRY(head_add_if_needed(draft, target, fit, err));
    GM_TRY(shared_system_prompt_adopt(draft, target, fit, err));
    const bool shards_open = draft->composed.job->train.shards_open;
    GM_TRY(shards_for_gpus_choose(draft, target, fit, err));
    return *fit == GM_DRAFT_FITS ? GM_OK : gm_draft_shrink(draft, target, shards_open, fit, err);
}
