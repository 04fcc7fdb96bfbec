/* Decides how an evaluation prompts and judges the models. The caller's options override the
   settings of the job that trained the model. */
#include <string.h>

#include "features/eval/eval.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/job/job_file.h"

enum { DOCUMENT_SEQ = 1024, EPISODE_TOKENS = 512 };

static json_t *job_field(const struct gm_eval *eval, const char *section, const char *field)
{
    return gm_result_job_field(&eval->made, section, field);
}

bool gm_eval_objective_is(const struct gm_eval *eval, const char *name)
{
    const json_t *objective = json_object_get(eval->made.job, "objective");
    const char *own = json_string_value(
        json_is_object(objective) ? json_object_get(objective, "name") : objective);
    return own != NULL && strcmp(own, name) == 0;
}

/* ---- prompts ---- */

static enum gm_status defaults_read(struct gm_eval *eval, struct gm_error *err)
{
    const struct gm_args *args = &eval->call->args;
    const char *text = gm_args_value(args, "--chat-template-kwargs");
    const char *system = gm_args_has(args, "--system")
                             ? gm_args_value(args, "--system")
                             : json_string_value(job_field(eval, "data", "system"));
    json_t *given = json_loads(text != NULL ? text : "{}", 0, NULL);
    json_t *trained = job_field(eval, "data", "chat_template_kwargs");
    eval->variables = given;
    if (!json_is_object(given))
        return gm_error_set(err, GM_USAGE, "--chat-template-kwargs: expected a JSON object");
    if (json_is_object(trained) && json_object_update_missing(given, trained) != 0)
        return gm_error_no_memory(err);
    eval->source.defaults = (struct gm_record_defaults){
        .chat = gm_args_has(args, "--chat") || json_is_true(job_field(eval, "data", "chat")),
        .system = system,
        .variables = json_object_size(given) > 0 ? given : NULL};
    return GM_OK;
}

/* Reads a limit from the option, or else from the training job's objective. *value is unchanged if
   neither has a valid one. */
static enum gm_status limit_read(const struct gm_eval *eval, const char *option, const char *field,
                                 uint64_t least, uint64_t most, uint64_t *value,
                                 struct gm_error *err)
{
    const uint64_t trained = (uint64_t)json_integer_value(job_field(eval, "objective", field));
    if (gm_args_has(&eval->call->args, option))
        return gm_args_u64(&eval->call->args, option, least, most, value, err);
    *value = trained >= least && trained <= most ? trained : *value;
    return GM_OK;
}

/* Lists the tools' schemas in the prompts although no tool can be run, so that the prompts match
   those of training. */
static enum gm_status tool_schemas_add_to_prompts(struct gm_eval *eval, json_t *schemas,
                                                  struct gm_error *err)
{
    if (eval->source.asks)
        gm_call_log(
            eval->call, GM_LOG_WARN,
            "the model was trained with tools, and is evaluated without them: its prompts "
            "list them, but no call is run; Python's gradmill.evaluate takes them as tools");
    if (json_object_get(eval->variables, "tools") == NULL &&
        json_object_set(eval->variables, "tools", schemas) != 0)
        return gm_error_no_memory(err);
    eval->source.defaults.chat = true;
    eval->source.defaults.variables = eval->variables;
    return GM_OK;
}

/* Sets up tool use. An episode with tool calls may be far longer than the reference answer, so its
   default token limit is that of training. */
static enum gm_status tools_read(struct gm_eval *eval, struct gm_error *err)
{
    const char *given = gm_args_value(&eval->call->args, "--tools");
    json_t *trained = job_field(eval, "objective", "tools");
    if (!gm_call_has_tools(eval->call) && given == NULL)
        return json_array_size(trained) > 0 ? tool_schemas_add_to_prompts(eval, trained, err)
                                            : GM_OK;
    if (!gm_call_has_tools(eval->call) || !eval->source.asks)
        return gm_error_set(err, GM_USAGE, "tools need %s",
                            eval->source.asks ? "their functions, and not only their schemas"
                                              : "a reward function, or --match");
    eval->schemas = given != NULL ? json_loads(given, 0, NULL) : json_incref(trained);
    if (json_array_size(eval->schemas) == 0)
        return gm_error_set(err, GM_USAGE, "--tools: expected a list of the tools' JSON schemas");
    struct gm_tool_rules rules = {eval->schemas, GM_TOOL_TURNS, GM_RESULT_BYTES};
    GM_TRY(limit_read(eval, "--tool-turns", "tool_turns", 1, GM_TOOL_TURNS_MAX, &rules.turns, err));
    GM_TRY(limit_read(eval, "--result-bytes", "result_bytes", GM_RESULT_BYTES_MIN,
                      GM_RESULT_BYTES_MAX, &rules.result_bytes, err));
    if (eval->tokens_max == 0) {
        const json_int_t tokens = json_integer_value(job_field(eval, "objective", "tokens"));
        eval->tokens_max = tokens > 0 ? (uint64_t)tokens : EPISODE_TOKENS;
    }
    GM_TRY(gm_toolset_open(eval->source.speech, rules, eval->variables, &eval->toolset, err));
    eval->source.defaults = gm_toolset_record_defaults_apply(&eval->toolset, eval->source.defaults);
    return GM_OK;
}

static enum gm_status lengths_read(struct gm_eval *eval, uint32_t positions, struct gm_error *err)
{
    const json_int_t trained = json_integer_value(job_field(eval, "train", "seq"));
    uint64_t seq;
    GM_TRY(gm_args_u64(&eval->call->args, "--seq", 0, positions, &seq, err));
    eval->source.seq = seq > 0 ? (uint32_t)seq : positions;
    if (seq == 0)
        seq = gm_u64_min(positions, trained > 0 ? (uint64_t)trained : DOCUMENT_SEQ);
    eval->source.document_seq = (uint32_t)seq;
    return GM_OK;
}

/* ---- the weights of rewards ---- */

static bool is_number_list(const json_t *list, size_t count)
{
    bool valid = json_array_size(list) == count && count > 0;
    for (size_t i = 0; valid && i < count; i++)
        valid = json_is_number(json_array_get(list, i));
    return valid;
}

/* Returns a new JSON object that maps each of the job's reward functions by name to its weight. The
   job lists only the weights; its recorded metrics have the names in the same order. */
static json_t *reward_weights_by_name(const struct gm_eval *eval, const json_t *weights)
{
    const json_t *figures = eval->made.record.figures;
    json_t *last = json_object_get(figures, "reward_last"), *named = json_object(), *mean;
    json_t *functions = json_object_get(
        last != NULL ? last : json_object_get(figures, "reward_validation"), "functions");
    const char *name;
    json_object_foreach(is_number_list(weights, json_object_size(functions)) ? functions : NULL,
                        name, mean)(void)
        json_object_set(named, name, json_array_get(weights, json_object_size(named)));
    return named;
}

static enum gm_status weights_match(struct gm_eval *eval, const json_t *named, struct gm_error *err)
{
    size_t count, known = 0;
    const char *const *names = gm_call_reward_names(eval->call, &count);
    eval->reward_weights = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *weight = json_object_get(named, names[i]);
        known += weight != NULL;
        if (weight == NULL)
            gm_call_log(eval->call, GM_LOG_WARN,
                        "the job had no reward function %.100s, so it gets the weight 1; "
                        "reward_weights gives others",
                        names[i]);
        GM_TRY(gm_json_append(eval->reward_weights,
                              weight != NULL ? json_incref(weight) : json_integer(1), err));
    }
    if (known == count && known < json_object_size(named))
        gm_call_log(eval->call, GM_LOG_INFO, "the reward has only %zu of the job's %zu functions",
                    known, json_object_size(named));
    return GM_OK;
}

static enum gm_status weights_read(struct gm_eval *eval, struct gm_error *err)
{
    const char *given = gm_args_value(&eval->call->args, "--reward-weights");
    json_t *trained = job_field(eval, "objective", "reward_weights");
    size_t named_count;
    (void)gm_call_reward_names(eval->call, &named_count);
    const size_t count = eval->source.rewarded ? gm_u64_max(named_count, 1) : 0;
    if (given != NULL) {
        eval->reward_weights = json_loads(given, 0, NULL);
        return is_number_list(eval->reward_weights, count)
                   ? GM_OK
                   : gm_error_set(err, GM_USAGE,
                                  "--reward-weights: expected a list with a number for each of the "
                                  "%zu reward function%s",
                                  count, gm_text_s(count));
    }
    if (count == 0 || json_array_size(trained) == 0)
        return GM_OK;
    json_t *named = reward_weights_by_name(eval, trained);
    const bool by_name = named_count > 0 && json_object_size(named) > 0;
    const enum gm_status status = by_name ? weights_match(eval, named, err) : GM_OK;
    json_decref(named);
    if (by_name)
        return status;
    eval->reward_weights = is_number_list(trained, count) ? json_incref(trained) : NULL;
    gm_call_log(eval->call, GM_LOG_WARN,
                "the job's reward functions cannot be recognized by their names, so its "
                "reward_weights %s; reward_weights gives others",
                eval->reward_weights != NULL ? "are applied in their order" : "are not applied");
    return GM_OK;
}

enum gm_status gm_eval_settings_read(struct gm_eval *eval, uint32_t positions, struct gm_error *err)
{
    eval->source.stop = eval->call->cancelled;
    GM_TRY(lengths_read(eval, positions, err));
    GM_TRY(defaults_read(eval, err));
    GM_TRY(tools_read(eval, err));
    return weights_read(eval, err);
}
