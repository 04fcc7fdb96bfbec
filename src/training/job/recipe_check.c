/* What must agree inside a recipe, and between a recipe and its programs. Everything that comes
   from a requester is checked here once, so that the graph can rely on it. */
#include "training/job/recipe_check.h"

#include <math.h>

#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/feed.h"

static enum gm_status fault(struct gm_error *err, const char *field, uint64_t value,
                            const char *expected)
{
    return gm_error_set(err, GM_INVALID, "recipe: %s: %llu, expected %s", field,
                        (unsigned long long)value, expected);
}

static enum gm_status sum_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    if (recipe->site_count < GM_SECAGG_SITES_MIN || recipe->site_count > GM_SECAGG_SITES_MAX)
        return fault(err, "sites with secure aggregation", recipe->site_count, "3 to 64");
    if (recipe->update_fanin != 1 || recipe->judges || recipe->local.count == 0)
        return gm_error_set(err, GM_INVALID,
                            "recipe: secure aggregation supports only the mean of rounds");
    for (uint32_t i = 0; i < recipe->site_count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            if (gm_key_public_equal(&recipe->keys[i], &recipe->keys[j]))
                return fault(err, "site", i, "a key of its own");
        }
    }
    return GM_OK;
}

static enum gm_status numbers_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    if (recipe->name[0] == '\0')
        return gm_error_set(err, GM_INVALID, "recipe: name: empty");
    if (recipe->step_count == 0 || recipe->step_count > INT32_MAX)
        return fault(err, "steps", recipe->step_count, "1 to 2147483647");
    if (recipe->shard_count == 0 || recipe->shard_count > GM_RECIPE_SHARDS_MAX)
        return fault(err, "shards", recipe->shard_count, "1 to 4096");
    if (recipe->fanin != 2 && recipe->fanin != 4 && recipe->fanin != 8)
        return fault(err, "fan-in", recipe->fanin, "2, 4 or 8");
    const uint32_t at_once = recipe->site_count > 0 || gm_diloco_is_outer(recipe)
                                 ? GM_RECIPE_SITES_AT_ONCE
                                 : recipe->fanin;
    if (recipe->update_fanin == 0 || recipe->update_fanin > at_once)
        return fault(err, "update fan-in", recipe->update_fanin, "1 to the fan-in");
    if (recipe->samples_per_step == 0 || recipe->samples_per_step % recipe->shard_count != 0)
        return fault(err, "samples per step", recipe->samples_per_step, "a multiple of the shards");
    if (recipe->param_count == 0 || recipe->state_count < recipe->param_count ||
        recipe->state_count > GM_RECIPE_TENSORS_MAX)
        return fault(err, "state", recipe->state_count, "the parameters and what follows them");
    if (recipe->given_count != 0 && recipe->given_count != recipe->param_count)
        return fault(err, "given", recipe->given_count, "none, or every parameter");
    if (recipe->frozen_count > GM_RECIPE_TENSORS_MAX)
        return fault(err, "frozen", recipe->frozen_count, "at most 16384");
    const bool is_private = recipe->profile == GM_PROFILE_PRIVATE;
    if (recipe->profile >= GM_PROFILE_END && !is_private)
        return fault(err, "profile", recipe->profile, "one that there is");
    if (recipe->second_first != 0 && !gm_diloco_is_inner(recipe) &&
        (recipe->second_first >= recipe->shard_count || !gm_profile_is_tensor(recipe->profile) ||
         !gm_profile_is_tensor(recipe->second_profile) ||
         recipe->profile == recipe->second_profile))
        return fault(err, "second profile from shard", recipe->second_first,
                     "shards of both tensor profiles");
    if (recipe->site_count != (is_private ? recipe->shard_count : 0))
        return fault(err, "sites", recipe->site_count,
                     "one for each shard under private/1, or none");
    if (is_private && !(isfinite(recipe->clip) && recipe->clip > 0))
        return gm_error_set(err, GM_INVALID, "recipe: clip: expected a number above 0");
    if (recipe->judges &&
        (!is_private || recipe->evaluate_every == 0 || recipe->shard_count > recipe->update_fanin))
        return fault(err, "judges", 1, "only sites, all at once, and data to evaluate on");
    if (recipe->texts && !is_private)
        return fault(err, "texts", 1, "only sites");
    if (recipe->keys != NULL)
        GM_TRY(sum_check(recipe, err));
    if (recipe->checkpoint_every == 0)
        return fault(err, "checkpoint every", 0, "at least 1");
    if (recipe->patience != 0 && recipe->evaluate_every == 0)
        return gm_error_set(err, GM_INVALID,
                            "train.early_stopping needs validation data, and the job has none");
    if (recipe->tokens_per_sample == 0)
        return fault(err, "tokens", 0, "at least 1");
    if (recipe->replay_ppm > GM_PPM)
        return fault(err, "replay", recipe->replay_ppm, "at most 1000000");
    if (recipe->replicate_ppm > GM_PPM)
        return fault(err, "replicate", recipe->replicate_ppm, "at most 1000000");
    if (recipe->audit_samples > GM_RECIPE_SAMPLES_MAX)
        return fault(err, "audit samples", recipe->audit_samples, "at most 1024");
    for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        GM_TRY(gm_slice_check(&recipe->train[i], err));
        GM_TRY(gm_slice_check(&recipe->evaluate[i], err));
    }
    return GM_OK;
}

static bool class_fits(const struct gm_recipe *recipe, const struct gm_length_class *entry)
{
    const struct gm_packed_shape *shape = &entry->shape;
    if (!gm_length_class_trains(entry))
        return recipe->tariff == GM_TARIFF_ANSWERS && shape->rows == gm_feed_task_rows(recipe) &&
               shape->length < recipe->tokens_per_sample && shape->head == 0 &&
               entry->shards_max == 0;
    return recipe->fed != GM_FED_PROMPTS && shape->head > 0 &&
           (shape->length | shape->head | shape->distinct) % GM_PACKED_BLOCK == 0 &&
           gm_packed_x_words(shape) <= UINT32_MAX && entry->shards_max > 0 &&
           entry->shards_max <= recipe->shard_count;
}

static enum gm_status fed_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    if (!gm_profile_is_exact(recipe->profile) || recipe->diloco.replicas != 0 ||
        recipe->second_first != 0 || recipe->evaluate_every != 0 || recipe->save_every != 0 ||
        recipe->update_fanin != 1)
        return gm_error_set(err, GM_INVALID,
                            "recipe: a fed job has one exact profile and an update of one operand, "
                            "and neither replicas, evaluations nor saved steps");
    if (recipe->step_count > GM_FEED_STEPS_MAX)
        return gm_error_set(err, GM_LIMIT, "a fed job has at most %d steps, and this one has %u%s",
                            GM_FEED_STEPS_MAX, recipe->step_count,
                            recipe->fed == GM_FED_PROMPTS ? ""
                                                          : ", with one for the first answers");
    if ((uint64_t)recipe->samples_per_step * recipe->tokens_per_sample > GM_FEED_BYTES_MAX ||
        gm_feed_bytes_max(recipe) > GM_FEED_BYTES_MAX)
        return gm_error_set(err, GM_LIMIT,
                            "a step's feed may have %d MiB, and %u rows of %u tokens need more: "
                            "lower train.batch",
                            GM_FEED_BYTES_MAX >> 20, recipe->samples_per_step,
                            recipe->tokens_per_sample);
    return GM_OK;
}

static enum gm_status evaluation_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    const uint32_t tasks = gm_evaluation_task_count(recipe);
    if (tasks == 1)
        return GM_OK;
    if (tasks > GM_EVALUATION_TASKS_MAX || recipe->evaluate_every == 0 || recipe->site_count > 0)
        return fault(err, "tasks of an evaluation", tasks,
                     "at most 1024, in a job that evaluates and has no sites");
    for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        const struct gm_slice *first = &recipe->evaluate[i];
        if (first->position != 0 || first->count > first->samples_total / tasks)
            return fault(err, "tasks of an evaluation", tasks, "other samples for each");
    }
    return GM_OK;
}

enum gm_status gm_recipe_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    GM_TRY(numbers_check(recipe, err));
    GM_TRY(evaluation_check(recipe, err));
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        if (!class_fits(recipe, &recipe->classes[i]))
            return fault(err, "length class", i + 1, "a shape for the job's tasks");
    }
    if (recipe->fed)
        return fed_check(recipe, err);
    if (!gm_diloco_is_outer(recipe))
        return GM_OK;
    GM_TRY(gm_diloco_check(recipe, err));
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    return numbers_check(&inner, err);
}

/* How many inputs of one source a program has. */
static uint32_t source_count(const struct gm_program *program, enum gm_source source)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < program->input_count; i++)
        count += program->inputs[i].source == source;
    return count;
}

static enum gm_status counts_check(const struct gm_program *program, const char *name,
                                   uint32_t tensors, uint32_t slices, uint32_t outputs,
                                   struct gm_error *err)
{
    if (source_count(program, GM_SOURCE_TENSOR) != tensors ||
        source_count(program, GM_SOURCE_DATA) != slices || program->output_count != outputs)
        return gm_error_set(err, GM_INVALID,
                            "recipe: the %s program takes %u tensors and %u slices and gives %u "
                            "outputs; expected %u, %u and %u",
                            name, source_count(program, GM_SOURCE_TENSOR),
                            source_count(program, GM_SOURCE_DATA), program->output_count, tensors,
                            slices, outputs);
    if (program->carry_count != 0)
        return gm_error_set(err, GM_INVALID, "recipe: the %s program has carries", name);
    return GM_OK;
}

/* Workers keep frozen tensors on their disks: those behind the first `changing`, and no others. */
static enum gm_status frozen_last(const struct gm_program *program, const char *name,
                                  uint32_t changing, struct gm_error *err)
{
    uint32_t tensor = 0;
    for (uint32_t i = 0; program != NULL && i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source == GM_SOURCE_TENSOR && input->frozen != (tensor++ >= changing))
            return gm_error_set(err, GM_INVALID, "recipe: the %s program: %s is %sfrozen", name,
                                input->name, input->frozen ? "" : "not ");
    }
    return GM_OK;
}

/* Input number `index` among the program's TENSOR inputs. */
static const struct gm_tensor_desc *tensor_input(const struct gm_program *program, uint32_t index)
{
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (program->inputs[i].source == GM_SOURCE_TENSOR && index-- == 0)
            return &program->inputs[i].desc;
    }
    return NULL;
}

static enum gm_status desc_check(const struct gm_tensor_desc *have,
                                 const struct gm_tensor_desc *want, const char *program,
                                 uint32_t index, struct gm_error *err)
{
    if (gm_tensor_desc_equal(have, want))
        return GM_OK;
    char have_text[GM_TENSOR_TEXT_CHARS];
    char want_text[GM_TENSOR_TEXT_CHARS];
    return gm_error_set(err, GM_INVALID, "recipe: the %s program: tensor %u is %s, expected %s",
                        program, index, gm_tensor_desc_text(have_text, have),
                        gm_tensor_desc_text(want_text, want));
}

/* A rollout task reads its answers before the parameters. */
static uint32_t answer_inputs(const struct gm_recipe *recipe)
{
    return recipe->fed != GM_FED_NOTHING;
}

/* The state's shapes are those the update program takes; all others must follow it. */
static enum gm_status state_check(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs, struct gm_error *err)
{
    const struct gm_program *update = programs->update;
    for (uint32_t i = 0; i < recipe->state_count; i++) {
        const struct gm_tensor_desc *want = tensor_input(update, i);
        GM_TRY(desc_check(gm_program_output_desc(update, i), want, "update", i, err));
        if (i >= recipe->given_count)
            GM_TRY(desc_check(gm_program_output_desc(programs->init, i - recipe->given_count), want,
                              "init", i, err));
        if (i < recipe->param_count)
            GM_TRY(desc_check(tensor_input(programs->gradient, i), want, "gradient", i, err));
        if (i < recipe->param_count && programs->evaluate != NULL)
            GM_TRY(desc_check(tensor_input(programs->evaluate, answer_inputs(recipe) + i), want,
                              "evaluate", i, err));
    }
    return GM_OK;
}

/* Evaluations read the frozen tensors as gradients do, and nothing else does. */
static enum gm_status frozen_check(const struct gm_recipe *recipe,
                                   const struct gm_recipe_programs *programs, struct gm_error *err)
{
    GM_TRY(frozen_last(programs->gradient, "gradient", recipe->param_count, err));
    GM_TRY(frozen_last(programs->evaluate, "evaluate", answer_inputs(recipe) + recipe->param_count,
                       err));
    GM_TRY(frozen_last(programs->update, "update", UINT32_MAX, err));
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++)
        GM_TRY(frozen_last(programs->reduce[k], "reduce", UINT32_MAX, err));
    for (uint32_t i = 0; i < recipe->frozen_count && programs->evaluate != NULL; i++) {
        const uint32_t at = recipe->param_count + i;
        GM_TRY(desc_check(tensor_input(programs->evaluate, answer_inputs(recipe) + at),
                          tensor_input(programs->gradient, at), "evaluate", at, err));
    }
    return GM_OK;
}

static uint32_t update_width(const struct gm_recipe *recipe)
{
    return gm_graph_operands(recipe, (struct gm_task_id){.kind = GM_TASK_UPDATE}).count;
}

/* Operands, from the program's tensor `first` on, look like a gradient task's outputs. */
static enum gm_status operands_check(const struct gm_recipe_programs *programs,
                                     const struct gm_program *program, const char *name,
                                     uint32_t first, uint32_t count, struct gm_error *err)
{
    const uint32_t outputs = programs->gradient->output_count;
    for (uint32_t i = 0; i < count * outputs; i++)
        GM_TRY(desc_check(tensor_input(program, first + i),
                          gm_program_output_desc(programs->gradient, i % outputs), name, first + i,
                          err));
    return GM_OK;
}

/* So does what a reduction gives. */
static enum gm_status gradients_check(const struct gm_recipe *recipe,
                                      const struct gm_recipe_programs *programs,
                                      struct gm_error *err)
{
    GM_TRY(operands_check(programs, programs->update, "update", recipe->state_count,
                          update_width(recipe), err));
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++) {
        const struct gm_program *reduce = programs->reduce[k];
        if (reduce == NULL)
            continue;
        GM_TRY(operands_check(programs, reduce, "reduce", 0, k, err));
        for (uint32_t j = 0; j < reduce->output_count; j++)
            GM_TRY(desc_check(gm_program_output_desc(reduce, j),
                              gm_program_output_desc(programs->gradient, j), "reduce", j, err));
    }
    return GM_OK;
}

/* As the graph's tasks will say. */
static enum gm_status profile_check(const struct gm_recipe *recipe,
                                    const struct gm_program *program, enum gm_task_kind kind,
                                    struct gm_error *err)
{
    const enum gm_profile profile = gm_graph_profile(recipe, kind);
    if (program == NULL || gm_program_suits(program, profile))
        return GM_OK;
    return gm_error_set(err, GM_INVALID, "recipe: the %s program is one for %s, expected %s",
                        gm_task_kind_name(kind), gm_profile_name(program->profile),
                        gm_profile_name(profile));
}

static enum gm_status profiles_check(const struct gm_recipe *recipe,
                                     const struct gm_recipe_programs *programs,
                                     struct gm_error *err)
{
    GM_TRY(profile_check(recipe, programs->init, GM_TASK_INIT, err));
    GM_TRY(profile_check(recipe, programs->gradient, GM_TASK_GRADIENT, err));
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++)
        GM_TRY(profile_check(recipe, programs->reduce[k], GM_TASK_REDUCE, err));
    GM_TRY(profile_check(recipe, programs->update, GM_TASK_UPDATE, err));
    return profile_check(recipe, programs->evaluate, GM_TASK_EVALUATE, err);
}

/* Made for its own profile, it is the gradient program in all else. */
static enum gm_status second_check(const struct gm_recipe *recipe, struct gm_program *second,
                                   struct gm_error *err)
{
    struct gm_hash name;
    if (second == NULL)
        return GM_OK;
    const bool suits = gm_program_suits(second, recipe->second_profile);
    gm_program_profile_set(second, recipe->profile);
    enum gm_status status = gm_program_hash(second, &name);
    gm_program_profile_set(second, recipe->second_profile);
    if (status != GM_OK)
        return gm_error_set(err, status, "recipe: not enough memory");
    if (!suits || !gm_hash_equal(&name, &recipe->gradient_program))
        return gm_error_set(err, GM_INVALID,
                            "recipe: the second gradient program is not the first one for %s",
                            gm_profile_name(recipe->second_profile));
    return GM_OK;
}

static bool begins_with_weights(const struct gm_recipe *recipe, const struct gm_program *gradient)
{
    for (uint32_t i = 0; i < recipe->param_count + recipe->frozen_count; i++) {
        if (gradient->inputs[i].source != GM_SOURCE_TENSOR)
            return false;
    }
    return true;
}

/* Workers decode by the attributes of its two operations, and index its inputs by their places. */
static enum gm_status rollout_check(const struct gm_recipe *recipe,
                                    const struct gm_program *gradient,
                                    const struct gm_program *rollout, struct gm_error *err)
{
    const uint32_t tensors = 1 + recipe->param_count + recipe->frozen_count;
    const uint64_t count = (uint64_t)gm_feed_task_rows(recipe) * recipe->tokens_per_sample;
    const struct gm_tensor_desc words = gm_tensor_desc_make(GM_DTYPE_U32, 1, &count);
    const struct gm_tensor_desc reals = gm_tensor_desc_make(GM_DTYPE_F32, 1, &count);
    if (rollout == NULL || gm_feed_node(rollout, GM_OP_ANSWER_ROWS) == NULL ||
        gm_feed_node(rollout, GM_OP_SAMPLE) == NULL || rollout->input_count != tensors + 1 ||
        rollout->inputs[tensors].source != GM_SOURCE_DATA || !begins_with_weights(recipe, gradient))
        return gm_error_set(err, GM_INVALID, "recipe: a fed job needs a program that samples");
    GM_TRY(counts_check(rollout, "rollout", tensors, 1, GM_ROLLOUT_OUTPUTS, err));
    GM_TRY(desc_check(&rollout->inputs[0].desc, &words, "rollout", 0, err));
    for (uint32_t j = 0; j < GM_ROLLOUT_OUTPUTS; j++)
        GM_TRY(desc_check(gm_program_output_desc(rollout, j),
                          j == GM_ROLLOUT_CHOSEN ? &words : &reals, "rollout", j, err));
    return GM_OK;
}

static enum gm_status steps_check(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs, struct gm_error *err)
{
    uint32_t gradients = recipe->param_count + GM_OUTPUT_GRADIENTS;
    GM_TRY(
        counts_check(programs->init, "init", 0, 0, recipe->state_count - recipe->given_count, err));
    const uint32_t read = recipe->param_count + recipe->frozen_count;
    GM_TRY(counts_check(programs->gradient, "gradient", read,
                        recipe->fed ? GM_FEED_ROW_FIELDS : GM_RECIPE_DATA_FIELDS, gradients, err));
    GM_TRY(counts_check(
        programs->update, "update", recipe->state_count + update_width(recipe) * gradients,
        recipe->judges ? GM_RECIPE_DATA_FIELDS : 0, recipe->state_count + GM_UPDATE_FIGURES, err));
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++) {
        if (programs->reduce[k] != NULL)
            GM_TRY(counts_check(programs->reduce[k], "reduce", k * gradients, 0, gradients, err));
    }
    if (recipe->fed)
        GM_TRY(rollout_check(recipe, programs->gradient, programs->evaluate, err));
    else if (programs->evaluate != NULL)
        GM_TRY(counts_check(programs->evaluate, "evaluate", read, GM_RECIPE_DATA_FIELDS,
                            GM_OUTPUT_GRADIENTS, err));
    GM_TRY(profiles_check(recipe, programs, err));
    GM_TRY(second_check(recipe, programs->second, err));
    GM_TRY(state_check(recipe, programs, err));
    GM_TRY(frozen_check(recipe, programs, err));
    return gradients_check(recipe, programs, err);
}

/* The program's tensors from `first` on are like the outputs of `source` from `from` on. */
static enum gm_status feed_check(const struct gm_program *program, const char *name, uint32_t first,
                                 const struct gm_program *source, uint32_t from, uint32_t count,
                                 struct gm_error *err)
{
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(desc_check(tensor_input(program, first + i),
                          gm_program_output_desc(source, from + i), name, first + i, err));
    return GM_OK;
}

static enum gm_status exact_check(const struct gm_recipe *recipe, const struct gm_program *program,
                                  const char *name, uint32_t tensors, uint32_t outputs,
                                  struct gm_error *err)
{
    GM_TRY(counts_check(program, name, tensors, 0, outputs, err));
    GM_TRY(profile_check(recipe, program, GM_TASK_UPDATE, err));
    return frozen_last(program, name, UINT32_MAX, err);
}

static enum gm_status rounds_check(const struct gm_recipe *recipe,
                                   const struct gm_recipe_programs *programs, struct gm_error *err)
{
    const struct gm_program *outer = programs->update, *inner = programs->diloco[GM_DILOCO_UPDATE];
    const struct gm_program *pack = programs->diloco[GM_DILOCO_PACK];
    const struct gm_program *apply = programs->diloco[GM_DILOCO_APPLY];
    const uint32_t params = recipe->param_count, state = recipe->state_count;
    GM_TRY(exact_check(recipe, programs->init, "init", 0, state - recipe->given_count, err));
    GM_TRY(exact_check(recipe, outer, "update", state + recipe->shard_count * GM_REPLICA_OUTPUTS,
                       state + GM_UPDATE_FIGURES, err));
    GM_TRY(
        exact_check(recipe, pack, "pack", gm_diloco_pack_count(recipe), GM_REPLICA_OUTPUTS, err));
    GM_TRY(exact_check(recipe, apply, "apply", params + 1, params, err));
    GM_TRY(state_check(recipe, programs, err));
    for (uint32_t k = 0; k < recipe->shard_count; k++)
        GM_TRY(feed_check(outer, "update", state + k * GM_REPLICA_OUTPUTS, pack, 0,
                          GM_REPLICA_OUTPUTS, err));
    GM_TRY(feed_check(pack, "pack", 0, inner, 0, params, err));
    GM_TRY(feed_check(pack, "pack", params, inner, recipe->diloco.state_count - GM_DILOCO_COUNTERS,
                      GM_DILOCO_COUNTERS, err));
    GM_TRY(feed_check(pack, "pack", params + GM_DILOCO_COUNTERS, outer, 0, params, err));
    GM_TRY(feed_check(apply, "apply", 0, outer, 0, params, err));
    GM_TRY(feed_check(apply, "apply", 0, apply, 0, params, err));
    for (uint32_t i = state - GM_DILOCO_UPDATES_KEPT; i < state; i++)
        GM_TRY(feed_check(apply, "apply", params, outer, i, 1, err));
    return GM_OK;
}

/* A class's program must be able to take the place of the recipe's own. No step may cost more with
   it, since that is what a broker sets aside. */
static enum gm_status class_check(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs, uint32_t index,
                                  struct gm_error *err)
{
    const struct gm_length_class *entry = &recipe->classes[index];
    struct gm_recipe_programs replaced = *programs;
    struct gm_recipe shorter = *recipe;
    if (!recipe->fed)
        return gm_error_set(err, GM_INVALID, "recipe: only a fed job has length classes");
    if (gm_length_class_trains(entry)) {
        replaced.gradient = programs->classes[index];
    } else {
        replaced.evaluate = programs->classes[index];
        shorter.tokens_per_sample = entry->shape.length;
    }
    GM_TRY(steps_check(&shorter, &replaced, err));
    if (entry->shards_max > gm_feed_shards_max(recipe, programs->gradient, replaced.gradient) ||
        gm_program_flops(replaced.evaluate) > gm_program_flops(programs->evaluate))
        return fault(err, "length class", index + 1, "one that makes no step more expensive");
    return GM_OK;
}

enum gm_status gm_recipe_programs_check(const struct gm_recipe *recipe,
                                        const struct gm_recipe_programs *programs,
                                        struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs inner_programs = gm_diloco_inner_programs(programs);
    GM_TRY(steps_check(&inner, &inner_programs, err));
    for (uint32_t i = 0; i < recipe->class_count; i++)
        GM_TRY(class_check(recipe, programs, i, err));
    return gm_diloco_is_outer(recipe) ? rounds_check(recipe, programs, err) : GM_OK;
}
