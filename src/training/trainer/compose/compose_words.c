#include "training/trainer/compose/compose_words.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/base/warnings.h"
#include "training/job/evaluation.h"
#include "training/model/adapter.h"
#include "training/model/families/exported.h"
#include "training/trainer/compose/compose_prompts.h"
#include "training/trainer/compose/compose_validation.h"
#include "training/trainer/result/result_prompting.h"

enum { LINE_SIZE = 1024 };

struct telling {
    void (*say)(void *ctx, const char *line);
    void *ctx;
};

static void GM_PRINTF(2, 3) say(const struct telling *to, const char *format, ...)
{
    char line[LINE_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    gm_plain_text(line);
    to->say(to->ctx, line);
}

static const char *sample_unit_name(const struct gm_job *job)
{
    return job->objective == GM_OBJECTIVE_GRPO ? "prompts" : job->data.packing ? "rows" : "samples";
}

static void lengths_warn(const struct gm_text_facts *text, uint64_t seq, const struct telling *to)
{
    if (text->cut > 0)
        say(to,
            "%" PRIu64 " document%s truncated at %" PRIu64 " tokens; the longest has %" PRIu64
            " (\"seq\" in \"train\")",
            text->cut, text->cut == 1 ? " is" : "s are", seq, text->longest);
    if (text->unfinished > 0)
        say(to,
            GM_WARNING "truncation cuts the end mark off %" PRIu64
                       " document%s; the model does not learn to stop from such samples",
            text->unfinished, gm_text_s(text->unfinished));
    if (text->dropped > 0)
        say(to,
            GM_WARNING "%" PRIu64
                       " document%s dropped because the prompt alone fills \"seq\": %" PRIu64
                       "; the longest prompt has %" PRIu64 " tokens",
            text->dropped, text->dropped == 1 ? " is" : "s are", seq, text->prompt_most);
    if (text->empty > 0)
        say(to, GM_WARNING "%" PRIu64 " record%s dropped for having nothing to learn", text->empty,
            text->empty == 1 ? " is" : "s are");
}

static void repeats_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_job *job = composed->job;
    const struct gm_job_split *split = &composed->split;
    const char *unit = composed->prompts != NULL ? "prompt" : "sample";
    const bool by_document = job->data.held_out == GM_HELD_OUT_FILES && composed->text.joined &&
                             !job->data.packing && !job->data.batched;
    const char *remedy =
        job->data.held_out == GM_HELD_OUT_FILES ? "remove them from one of the files"
        : !job->traits->keeps_repeats_together
            ? "remove the repeats, or use \"version\": 3, which keeps them on one side"
            : "remove the repeats, or draw the share with \"shuffle\": true";
    if (split->unheld_count > 0)
        say(to, GM_WARNING "%" PRIu64 " %s%s left out of the validation set for being trained on",
            split->unheld_count, unit, split->unheld_count == 1 ? " is" : "s are");
    if (split->repeats.leaked > 0)
        say(to,
            GM_WARNING "%" PRIu64 " validation %s%s also trained on, which hides overfitting; %s",
            split->repeats.leaked, by_document ? "document" : unit,
            split->repeats.leaked == 1 ? " is" : "s are", remedy);
    else if (split->repeats.repeated > 0 && job->traits->keeps_repeats_together &&
             !job->grpo.only_answers)
        say(to, "%" PRIu64 " of %" PRIu64 " %ss repeat%s an earlier one%s", split->repeats.repeated,
            split->sample_count, unit, split->repeats.repeated == 1 ? "s" : "",
            job->data.validation == 0 ? ""
            : split->held_count > 0   ? "; equal ones stay on one side of the validation split"
                                      : ", and too few differ to hold any out for validation");
}

static void validation_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_slice *train = composed->recipe.train, *held = composed->recipe.evaluate;
    if (composed->text.unlike_tail > 0)
        say(to,
            GM_WARNING
            "the last %" PRIu64 " samples, which are held out for validation, are unlike "
            "the rest; if the data is sorted, draw them from all of it with \"validation\": "
            "{\"share\": %g, \"shuffle\": true} in \"data\"",
            composed->text.unlike_tail, composed->job->data.validation);
    if (composed->batches.validation_is_copy ||
        (composed->job->data.held_out == GM_HELD_OUT_FILES &&
         gm_hash_equal(&train[0].root, &held[0].root) &&
         gm_hash_equal(&train[1].root, &held[1].root)))
        say(to, GM_WARNING "the validation data is a copy of the training data");
    else
        repeats_warn(composed, to);
}

/* Warns if early stopping can never trigger. The untrained weights never count as the best, so the
   patience starts at the second evaluation. */
static void early_stopping_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const uint64_t earliest = ((uint64_t)recipe->patience + 1) * recipe->evaluate_every;
    if (recipe->patience != 0 && earliest >= recipe->step_count)
        say(to,
            GM_WARNING "\"early_stopping\": %u cannot end this job early, because it has too few "
                       "evaluations; lower it, or \"eval_every\" in \"train\", which is %" PRIu64,
            recipe->patience, composed->job->train.eval_every);
}

static void evaluation_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_sample_counts counts = gm_composed_sample_counts(composed);
    const uint64_t batch = gm_compose_evaluation_batch(composed);
    const uint64_t every = composed->job->train.eval_every;
    const uint32_t tasks = gm_evaluation_task_count(recipe);
    if (composed->job->traits->evaluates_in_tasks && recipe->evaluate_every != 0 &&
        recipe->site_count == 0)
        say(to,
            "validation: %u evaluations of %" PRIu64 " sample%s in %u task%s, every %" PRIu64
            " step%s; they add %.1f %% to the operations",
            gm_evaluation_count(recipe), counts.evaluated, gm_text_s(counts.evaluated), tasks,
            gm_text_s(tasks), every, gm_text_s(every),
            100 * gm_evaluation_job_operations(recipe, &composed->programs) /
                gm_composed_training_operations(composed));
    if (counts.evaluated >= counts.validation || composed->job->data.kind == GM_DATA_PRIVATE)
        return;
    char remedy[LINE_SIZE] = "";
    if (!composed->job->traits->evaluates_in_tasks ||
        tasks * counts.validation <= GM_EVALUATION_TASKS_MAX * counts.evaluated)
        gm_text_append(remedy, sizeof remedy,
                       "; \"eval_batches\": %" PRIu64 " in \"train\" reads all",
                       (counts.validation + batch - 1) / batch);
    say(to, "every evaluation reads the same %" PRIu64 " of the %" PRIu64 " validation %s%s",
        counts.evaluated, counts.validation, sample_unit_name(composed->job), remedy);
}

static void rope_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_model *model = composed->model;
    const uint32_t most = (model->base != NULL ? model->base : model)->kept_positions;
    const uint64_t longest = composed->job->data.batched ? composed->batches.training.shape.longest
                                                         : composed->job->train.seq;
    if (longest > most && composed->text.longest > 0)
        say(to,
            GM_WARNING
            "with \"seq\" above %u, LongRoPE takes its long factors for all samples, "
            "but inference takes the short ones up to that length; the longest sample has %" PRIu64
            " tokens",
            most, composed->text.longest);
}

static double mean_samples_per_step(const struct gm_composed *composed)
{
    return (double)composed->text.packed / composed->batches.training.steps;
}

static void batch_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_job_train *train = &composed->job->train;
    char remedy[LINE_SIZE] = "";
    if (!composed->job->data.batched ||
        mean_samples_per_step(composed) <= 1.1 * (double)train->batch)
        return;
    if (composed->batches.seq_for_batch > 0)
        gm_text_append(
            remedy, sizeof remedy,
            "; \"seq\": %u in \"train\" restores the batch, but cuts or drops %u of %" PRIu64
            " samples",
            composed->batches.seq_for_batch, composed->batches.cut_for_batch,
            composed->text.packed);
    if (train->shards > 1)
        gm_text_append(remedy, sizeof remedy, "; fewer %s make the steps smaller",
                       train->shards == train->diloco.outer.replicas ? "replicas" : "shards");
    say(to,
        GM_WARNING "the longest sample forces larger steps, which hold %.1f samples on average "
                   "instead of %" PRIu64 "%s",
        mean_samples_per_step(composed), train->batch, remedy);
}

static void upgrade_gain_warn(const struct gm_composed *composed, const struct telling *to)
{
    if (composed->upgrade_gain >= 1.5)
        say(to,
            GM_WARNING
            "this job computes about %.1f times as much as it would with \"version\": %" PRIu64
            ", which packs the samples of each step and can share their prefixes",
            composed->upgrade_gain, gm_job_version_latest);
}

static void prompting_warn(const struct gm_job *job, const struct telling *to)
{
    const bool system = job->data.system != NULL;
    const bool variables = job->data.chat_template_kwargs != NULL;
    if (!job->traits->records_prompting && (system || variables) && !job->grpo.only_answers &&
        !gm_prompting_is_recorded(job))
        say(to,
            GM_WARNING
            "the result will not remember %s%s%s, so a chat in another program must pass "
            "the same again; \"version\": 3 writes that into its chat template",
            system ? "\"system\"" : "", system && variables ? " and " : "",
            variables ? "\"chat_template_kwargs\"" : "");
}

static void common_chat_settings_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_text_prompting *shared = &composed->text.prompting;
    const char *given = composed->job->data.system;
    const bool others = shared->others[0] != '\0';
    const bool system =
        shared->system[0] != '\0' && (given == NULL || strcmp(given, shared->system) != 0);
    if ((system || others) && !composed->job->grpo.only_answers)
        say(to,
            GM_WARNING
            "all conversations have the same %s%s%s, but the result's defaults come only "
            "from the job; set them there, in \"system\" and \"chat_template_kwargs\" "
            "of \"data\", or else pass them in every chat",
            system ? "\"system\"" : "", system && others ? ", " : "", shared->others);
}

static void prompts_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_prompts *prompts = &composed->prompts->read;
    const struct gm_prompt_split *split = &composed->prompts->split;
    gm_warnings_for_each(&prompts->warnings, to->say, to->ctx);
    char held[64] = "";
    if (split->validation_count > 0)
        (void)snprintf(held, sizeof held, " (%zu of them held out)",
                       split->skipped_validation_count);
    if (split->skipped_count > 0)
        say(to, GM_WARNING "%zu of %zu prompts %s skipped for having over %u tokens%s, %s",
            split->skipped_count, gm_prompts_count(prompts),
            split->skipped_count == 1 ? "is" : "are", split->limit, held,
            split->has_outliers ? "four times the median; \"seq\" in \"train\" sets another limit"
                                : "which leaves no position for an answer (\"seq\" in \"train\")");
    if (split->longest + composed->job->grpo.tokens > prompts->positions)
        say(to, GM_WARNING "%u positions leave the longest prompt only %u tokens for its answers",
            prompts->positions, prompts->positions - split->longest);
}

static void coupled_samples_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_exported *graph = gm_exported_of(composed->model);
    const struct gm_job_train *train = &composed->job->train;
    if (graph != NULL && graph->training.couples_samples && train->shards > 1)
        say(to,
            GM_WARNING "the loss couples samples, and sees only the %" PRIu64
                       " of one shard, not the %" PRIu64 " of the batch",
            train->batch / train->shards, train->batch);
}

static void unused_int8_warn(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_program *program = composed->programs.gradient;
    const enum gm_profile profile = composed->recipe.profile;
    if (!gm_profile_is_int8(profile) || program == NULL)
        return;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].int8)
            return;
    }
    say(to, GM_WARNING "%s has no effect, since %s", gm_profile_name(profile),
        profile == GM_PROFILE_INT8
            ? "no linear layer is frozen: write \"int8/2\""
            : "no layer has over 32 inputs and outputs, or channels in a group");
}

void gm_composed_warn(const struct gm_composed *composed, void (*tell)(void *ctx, const char *line),
                      void *ctx)
{
    const struct telling to = {tell, ctx};
    gm_warnings_for_each(&composed->job->warnings, tell, ctx);
    if (composed->prompts != NULL)
        prompts_warn(composed, &to);
    else
        lengths_warn(&composed->text, composed->job->train.seq, &to);
    validation_warn(composed, &to);
    early_stopping_warn(composed, &to);
    rope_warn(composed, &to);
    batch_warn(composed, &to);
    unused_int8_warn(composed, &to);
    upgrade_gain_warn(composed, &to);
    coupled_samples_warn(composed, &to);
    prompting_warn(composed->job, &to);
    common_chat_settings_warn(composed, &to);
    if (composed->job->data.join == GM_JOIN_ALL)
        say(&to,
            GM_WARNING "with \"join\": \"all\", samples attend to each other and are cut "
                       "anywhere; use \"packing\": true instead, which keeps them whole and apart");
    for (const char *line = composed->text.notes; *line != '\0';) {
        const size_t size = strcspn(line, "\n");
        say(&to, "%.*s", (int)size, line);
        line += size + (line[size] == '\n');
    }
}

static void prompts_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_prompt_split *split = &composed->prompts->split;
    const struct gm_job_grpo *grpo = &composed->job->grpo;
    const uint64_t count = split->training_count,
                   groups = composed->job->train.batch / grpo->answers;
    say(to,
        "GRPO: %" PRIu64 " prompt%s of up to %u tokens; each step samples %" PRIu64
        " answers of up to %" PRIu64 " tokens to %" PRIu64 " of them",
        count, gm_text_s(count), split->longest, grpo->answers, grpo->tokens, groups);
    uint64_t distinct = 0;
    for (uint32_t i = 0; i < composed->recipe.class_count; i++)
        distinct = gm_u64_max(distinct, composed->recipe.classes[i].shape.distinct);
    if (distinct > 0)
        say(to,
            "shared prompts: where that saves work, a shard computes up to %" PRIu64
            " distinct tokens",
            distinct);
    if (split->validation_count > 0)
        say(to, "validation: %zu more prompt%s, with one answer each, every %" PRIu64 " step%s",
            split->validation_count, gm_text_s(split->validation_count),
            composed->job->train.eval_every, gm_text_s(composed->job->train.eval_every));
}

static void shared_prefixes_describe(const struct gm_packed_shape *shape, const char *task,
                                     const struct telling *to)
{
    /* Short rows are rounded up to whole blocks, which may leave no saving to report. */
    if (shape->distinct > 0 && shape->distinct < gm_packed_x_words(shape))
        say(to, "shared prefixes: %s computes %u distinct tokens instead of %" PRIu64, task,
            shape->distinct, gm_packed_x_words(shape));
}

static void batches_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_batching *plan = &composed->batches.training;
    const struct gm_packed_shape *shape = &plan->shape;
    say(to, "samples: %" PRIu64 " of up to %u tokens, and %u more for validation",
        composed->text.packed, shape->longest, composed->batches.validation_count);
    say(to,
        "packing: a step has %.1f samples in %u shard%s of %u row%s of %u tokens, with %.1f %% "
        "padding",
        mean_samples_per_step(composed), plan->shards, gm_text_s(plan->shards), shape->rows,
        gm_text_s(shape->rows), shape->length, 100 * (1 - gm_composed_real_share(composed)));
    shared_prefixes_describe(shape, "a shard", to);
    shared_prefixes_describe(&composed->batches.evaluation.shape, "an evaluation's task", to);
}

static void text_data_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_text_facts *text = &composed->text;
    const uint64_t seq = composed->job->train.seq;
    const uint64_t samples = composed->dataset.fields[0].desc.dims[0];
    const uint64_t trained = composed->recipe.train[0].samples_total;
    say(to,
        "text: %" PRIu64 " document%s in %" PRIu64 " file%s, %" PRIu64 " tokens, %" PRIu64
        " of them in the loss",
        text->documents, gm_text_s(text->documents), text->files, gm_text_s(text->files),
        text->tokens, text->targets);
    if (composed->job->data.batched) {
        batches_describe(composed, to);
        return;
    }
    if (composed->job->data.packing) {
        say(to,
            "packing: %" PRIu64 " samples in %" PRIu64 " row%s of %" PRIu64
            " tokens, %.1f %% full, and %" PRIu64 " more for validation",
            text->packed, samples, gm_text_s(samples), seq,
            100.0 * (double)text->packed_tokens / (double)(samples * seq),
            composed->dataset.validation[0].desc.dims[0]);
        return;
    }
    if (composed->job->data.held_out == GM_HELD_OUT_FILES)
        say(to, "samples: %" PRIu64 " of %" PRIu64 " tokens, and %" PRIu64 " more for validation",
            samples, seq, composed->recipe.evaluate[0].samples_total);
    else
        say(to, "samples: %" PRIu64 " of %" PRIu64 " tokens, %" PRIu64 " held out for validation",
            samples, seq, samples - trained);
}

static void adapter_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_job_adapter *adapter = &composed->job->adapter;
    const struct gm_model *model = composed->model;
    uint32_t factors = 0; /* LoRA has two factors per layer; other tensors are trained in full. */
    char whole[48] = "";
    for (uint32_t i = 0; i < model->param_count; i++)
        factors += strstr(model->params[i].name, ".lora_") != NULL;
    if (model->param_count > factors)
        (void)snprintf(whole, sizeof whole, ", and %u tensor%s in full",
                       model->param_count - factors, gm_text_s(model->param_count - factors));
    say(to,
        "LoRA adapter: rank %" PRIu64 ", alpha %g%s, on %u linear layer%s%s: %" PRIu64
        " trainable parameters, %" PRIu64 " frozen",
        adapter->rank, adapter->alpha, adapter->rslora ? " (rslora)" : "", factors / 2,
        gm_text_s(factors / 2), whole, gm_model_element_count(model),
        gm_model_element_count(model->base));
}

static void quantization_describe(const struct gm_composed *composed, const struct telling *to)
{
    const struct gm_model *base = composed->model->base;
    const char *name = gm_dtype_name(base->bnb ? GM_DTYPE_NF4 : base->quantize);
    uint32_t stored = 0, linear = 0;
    uint64_t size_bytes = 0;
    for (uint32_t i = 0; i < base->param_count; i++) {
        const bool quantized = gm_dtype_is_quant(base->params[i].desc.dtype);
        stored += quantized;
        linear +=
            quantized || base->params[i].experts > 0 || gm_adapter_fits(base, &base->params[i]);
        size_bytes += gm_tensor_size_bytes(&base->params[i].desc);
    }
    if (gm_job_keeps_types(composed->job))
        say(to, "quantized base: %u of %u linear layers stored as %s, %.1f MB in all", stored,
            linear, name, (double)size_bytes / 1e6);
    else
        say(to, "quantized base: %s decodes %s to f32, so it saves no memory",
            gm_profile_name(composed->recipe.profile), name);
}

static void old_profile_tell(const struct gm_recipe *recipe, const struct telling *to)
{
    const enum gm_profile latest = gm_profile_latest(recipe->profile);
    if (latest == recipe->profile)
        return;
    if (recipe->second_first != 0)
        say(to, "%s and %s are emulated on every GPU, which is slow: use %s and %s instead",
            gm_profile_name(recipe->profile), gm_profile_name(recipe->second_profile),
            gm_profile_name(latest), gm_profile_name(gm_profile_latest(recipe->second_profile)));
    else
        say(to, "%s is emulated on every GPU, which is slow: use \"profile\": \"%s\" instead",
            gm_profile_name(recipe->profile), gm_profile_name(latest));
}

#define EMULATION "which takes a GPU 25 to 60 times as long as f32, and a CPU 5 to 9 times"

void gm_composed_emulation_warn(const struct gm_recipe *recipe, bool samples,
                                enum gm_profile native, const char *devices,
                                void (*tell)(void *ctx, const char *line), void *ctx)
{
    const struct telling to = {tell, ctx};
    const enum gm_profile latest = gm_profile_latest(recipe->profile);
    if (!gm_profile_is_tensor(latest) || native == latest || gm_profile_latest(native) != native ||
        recipe->second_first != 0)
        return;
    const char *int8 =
        !samples ? "; the experimental \"profile\": \"int8/2\" needs no emulation on any device"
                 : "";
    if (gm_profile_is_tensor(native))
        say(&to, "%.100s would emulate %s, " EMULATION ": \"profile\": \"%s\" is native there%s",
            devices, gm_profile_name(latest), gm_profile_name(native), int8);
    else
        say(&to, "%.100s would emulate %s, " EMULATION ": \"precision\": \"f32\" is fast there%s",
            devices, gm_profile_name(latest), int8);
}

static void exported_model_describe(const struct gm_composed *composed,
                                    const struct gm_exported *graph, const struct telling *to)
{
    const struct gm_sample_counts counts = gm_composed_sample_counts(composed);
    char samples[LINE_SIZE] = "the sites' records";
    if (composed->recipe.site_count == 0)
        (void)snprintf(samples, sizeof samples, "%" PRIu64 " samples", counts.training);
    say(to,
        "exported model: %.100s, with %" PRIu64 " trained and %" PRIu64
        " frozen numbers; %s, and %" PRIu64 " more for validation",
        graph->source != NULL ? graph->source : "a graph", gm_model_element_count(composed->model),
        gm_model_element_count(&graph->frozen), samples, counts.validation);
    for (size_t i = 0; i < json_array_size(graph->notes); i++)
        say(to, "unlike in PyTorch: %s", json_string_value(json_array_get(graph->notes, i)));
}

static void sinks_describe(const struct gm_sink_mlps *sinks, const struct telling *to)
{
    char names[LINE_SIZE] = "";
    for (uint32_t i = 0; i < sinks->count; i++)
        gm_text_append(names, sizeof names, " %s*", sinks->names[i]);
    if (sinks->count > 0)
        say(to, "int8: because of massive activations, the forward pass is f32 in%s", names);
}

static void job_describe(const struct gm_composed *composed, struct telling to, struct telling warn)
{
    static const char *const schedules[] = {"constant", "linear decay", "cosine decay"};
    const struct gm_job_train *train = &composed->job->train;
    const struct gm_update_config *update = &train->update;
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_exported *graph = gm_exported_of(composed->model);
    if (recipe->diloco.replicas != 0)
        say(&to, "DiLoCo: %u replicas, %u round%s of %u inner step%s", recipe->diloco.replicas,
            recipe->step_count, gm_text_s(recipe->step_count), recipe->diloco.inner_steps,
            gm_text_s(recipe->diloco.inner_steps));
    if (recipe->second_first != 0)
        say(&to, "%s: %u under %s, then %u under %s",
            recipe->diloco.replicas != 0 ? "replicas" : "shards", recipe->second_first,
            gm_profile_name(recipe->profile), recipe->shard_count - recipe->second_first,
            gm_profile_name(recipe->second_profile));
    old_profile_tell(recipe, &to);
    if (composed->job->f32_forward && recipe->profile == GM_PROFILE_INT8_2)
        say(&to, "int8: only the backward pass, since the job has \"f32_forward\"");
    sinks_describe(&composed->sinks, &to);
    if (composed->prompts != NULL)
        prompts_describe(composed, &to);
    else if (composed->job->data.kind == GM_DATA_TEXT)
        text_data_describe(composed, &to);
    else if (graph != NULL)
        exported_model_describe(composed, graph, &to);
    gm_composed_warn(composed, warn.say, warn.ctx);
    evaluation_describe(composed, &to);
    if (composed->job->base == NULL && graph == NULL)
        return;
    const struct gm_model *base = composed->model->base;
    if (base != NULL)
        adapter_describe(composed, &to);
    if (base != NULL && gm_model_is_quantized(base))
        quantization_describe(composed, &to);
    const uint64_t batch = composed->job->data.batched
                               ? (uint64_t)llround(mean_samples_per_step(composed))
                               : train->batch;
    say(&to, "training: %" PRIu64 " step%s of %" PRIu64 " %s%s, %s, learning rate %g, %s",
        train->steps, gm_text_s(train->steps), batch,
        composed->prompts != NULL     ? "answer"
        : composed->job->data.packing ? "row"
                                      : "sample",
        gm_text_s(batch), update->optimizer.kind == GM_OPTIMIZER_ADAMW ? "adamw" : "sgd",
        update->optimizer.lr, schedules[update->schedule.kind]);
}

void gm_composed_describe(const struct gm_composed *composed,
                          void (*tell)(void *ctx, const char *line), void *ctx)
{
    job_describe(composed, (struct telling){tell, ctx}, (struct telling){tell, ctx});
}

static void warning_prefix_add(void *to, const char *line)
{
    say(to, "%s%s", gm_warning_text(line) == NULL ? GM_WARNING : "", line);
}

void gm_composed_describe_marked(const struct gm_composed *composed,
                                 void (*tell)(void *ctx, const char *line), void *ctx)
{
    struct telling to = {tell, ctx};
    job_describe(composed, to, (struct telling){warning_prefix_add, &to});
}
