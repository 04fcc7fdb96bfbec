#include "features/train/dry_run.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>

#include "features/train/deadline.h"
#include "features/train/resume.h"
#include "features/train/reward_call.h"
#include "features/train/train_devices.h"
#include "features/train/value.h"
#include "foundations/base/text.h"
#include "foundations/base/utf8.h"
#include "foundations/base/warnings.h"
#include "training/data/text/text_spans.h"
#include "training/job/evaluation.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/compose/compose_documents.h"
#include "training/trainer/compose/compose_words.h"
#include "training/trainer/local/exported_precision.h"
#include "training/trainer/local/refusal.h"

enum { LINE_SIZE = 1024, SAMPLES = 3, PAIRS = 2 };

/* ---- log events ---- */

struct telling {
    struct gm_call *call;
    json_t *warnings; /* a JSON object used as the set of lines that are warnings */
};

static void warning_record(void *ctx, const char *line)
{
    const struct telling *to = ctx;
    (void)json_object_set_new_nocheck(to->warnings, line, json_null());
}

static void log_event_emit(void *ctx, const char *line)
{
    const struct telling *to = ctx;
    const bool warns = gm_warning_text(line) != NULL || json_object_get(to->warnings, line) != NULL;
    const char *text = gm_warning_text(line) != NULL ? gm_warning_text(line) : line;
    gm_call_event_emit(to->call, json_pack("{s:s, s:s, s:o, s:o}", "event", "log", "level",
                                           warns ? "warning" : "info", "text", gm_value_text(text),
                                           "line", gm_value_text(line)));
}

static void GM_PRINTF(2, 3) line_printf(struct telling *to, const char *format, ...)
{
    char line[LINE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    log_event_emit(to, line);
}

static double recompute_share(const struct gm_local_memory *memory)
{
    return memory->step_flops == 0 ? 0
                                   : (double)memory->recompute_flops / (double)memory->step_flops;
}

void gm_dry_run_events_send(struct gm_call *call, const struct gm_composed *composed,
                            const struct gm_placed *placed)
{
    struct telling to = {call, json_object()};
    const struct gm_device *device = placed->device;
    const struct gm_local_memory *memory = &placed->memory;
    const struct gm_recipe *recipe = &composed->recipe;
    char total[GM_TEXT_SIZE_CHARS], tensors[GM_TEXT_SIZE_CHARS], arenas[GM_TEXT_SIZE_CHARS];
    char overhead[GM_TEXT_SIZE_CHARS], host[GM_TEXT_SIZE_CHARS];
    /* Notices are shown even with JSON output. */
    const struct gm_device_notes notes = gm_call_device_notices(call);
    struct gm_device_info info;
    device->ops->info(device, &info);
    gm_composed_warn(composed, warning_record, &to);
    gm_composed_describe(composed, log_event_emit, &to);
    line_printf(&to, "%s: %" PRIu64 " parameters in %u tensor%s on %s, %u thread%s, %s",
                recipe->name, gm_model_element_count(composed->model), recipe->param_count,
                gm_text_s(recipe->param_count), info.name, info.thread_count,
                gm_text_s(info.thread_count), gm_profile_name(recipe->profile));
    line_printf(&to,
                "memory: %s at the peak: weights, optimizer and gradients %s, intermediate "
                "values %s, overhead %s%s",
                gm_text_from_size(total, memory->peak_bytes),
                gm_text_from_size(tensors, memory->tensor_bytes),
                gm_text_from_size(arenas, memory->arena_bytes),
                gm_text_from_size(overhead, memory->overhead_bytes),
                memory->fits && device->graph_node_bytes != 0
                    ? " with CUDA graphs, which are optional"
                    : "");
    if (memory->fits && !memory->steady)
        line_printf(&to,
                    "memory is so tight that every step frees and allocates it, which costs time");
    if (composed->prompts != NULL)
        line_printf(&to,
                    "sampling: %u answer%s at a time, in %s of that memory with their KV cache",
                    memory->decoding.rows, gm_text_s(memory->decoding.rows),
                    gm_text_from_size(total, memory->decoding_bytes));
    if (!memory->fits && composed->prompts != NULL)
        line_printf(&to, "sampling needs all weights and one answer's KV cache on the device");
    if (memory->fits && recompute_share(memory) >= 0.0005)
        line_printf(&to, "to fit %s, activations are recomputed: %.1f %% more operations",
                    gm_text_from_size(total, memory->limit_bytes), 100 * recompute_share(memory));
    if (memory->host_bytes > 0)
        line_printf(&to, "host memory: %s of frozen weights and activations",
                    gm_text_from_size(host, memory->host_bytes));
    if (memory->fits && memory->parks)
        line_printf(&to,
                    "to save memory, the outer optimizer's state waits on the disk during a round");
    gm_composed_emulation_warn(recipe, composed->prompts != NULL, device->native, info.name,
                               notes.tell, notes.ctx);
    json_decref(to.warnings);
}

/* ---- a dataset of text ---- */

static json_t *u64_json(uint64_t number)
{
    return json_integer((json_int_t)number);
}

/* Returns a span of a sample's text as JSON. If it ends inside a UTF-8 character, "bytes" has its
   exact contents in hex. */
static json_t *span_json(const struct gm_text_spans *spans, const struct gm_text_span *span)
{
    const struct gm_bytes text = {span->size_bytes > 0 ? spans->text.data + span->from : NULL,
                                  span->size_bytes};
    return json_pack("{s:b, s:o, s:o, s:o*}", "learned", span->learned, "tokens",
                     u64_json(span->tokens), "text",
                     gm_json_text((const char *)text.data, text.size_bytes), "bytes",
                     gm_utf8_valid(text) ? NULL : gm_json_hex(text.data, text.size_bytes));
}

/* Adds the first training samples to a JSON list. A DPO pair gives two entries. */
static enum gm_status samples_add(json_t *samples, const struct gm_composed *composed,
                                  const struct gm_tokenizer *tokenizer, struct gm_error *err)
{
    static const char *const sides[] = {"chosen", "rejected"};
    const struct gm_slice *train = &composed->recipe.train[0];
    const uint64_t seq = composed->job->train.seq;
    const uint64_t halves = composed->job->objective == GM_OBJECTIVE_DPO ? 2 : 1;
    const uint64_t most = halves == 2 ? 2 * PAIRS : SAMPLES;
    const uint64_t count = gm_composed_sample_counts(composed).training;
    static_assert(2 * PAIRS <= GM_SHOWN_SEQUENCES, "a packed job keeps their places");
    const struct gm_dataset *tokens = &composed->dataset;
    if (composed->job->data.batched)
        GM_TRY(gm_composed_preview_read(composed, &tokens, err));
    for (uint64_t i = 0; i < most && i / halves < count; i++) {
        const uint64_t position = i / halves, half = i % halves;
        struct gm_text_spans spans;
        if (composed->job->data.batched)
            GM_TRY(gm_text_spans_read(tokens, tokenizer, composed->batches.shown[i].first,
                                      composed->batches.shown[i].length, &spans, err));
        else
            GM_TRY(gm_text_spans_read(tokens, tokenizer,
                                      (gm_slice_sample(train, position) * halves + half) * seq, seq,
                                      &spans, err));
        json_t *list = json_array();
        int failed = 0;
        for (size_t k = 0; k < spans.count; k++)
            failed |= json_array_append_new(list, span_json(&spans, &spans.spans[k]));
        gm_text_spans_fini(&spans);
        failed |= json_array_append_new(
            samples, json_pack("{s:o, s:s*, s:o}", "sample", u64_json(position + 1), "side",
                               halves == 2 ? sides[half] : NULL, "spans", list));
        if (failed != 0)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    return GM_OK;
}

/* Returns the histogram of document lengths, from the first nonempty bin to the last. */
static json_t *lengths_json(const struct gm_text_facts *facts)
{
    json_t *bins = json_array();
    unsigned end = GM_TEXT_LENGTH_BINS;
    while (end > 0 && facts->lengths[end - 1] == 0)
        end--;
    for (unsigned i = 0; i < end; i++) {
        const uint64_t most = (uint64_t)1 << i;
        if (facts->lengths[i] > 0 || json_array_size(bins) > 0)
            (void)json_array_append_new(
                bins, json_pack("{s:o, s:o, s:o}", "min", u64_json(most / 2 + 1), "max",
                                u64_json(most), "documents", u64_json(facts->lengths[i])));
    }
    return bins;
}

static json_t *text_json(const struct gm_composed *composed, json_t *samples)
{
    const struct gm_text_facts *facts = &composed->text;
    const struct gm_sample_counts counts = gm_composed_sample_counts(composed);
    return json_pack(
        "{s:o, s:o, s:{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:O}}",
        "data_tokens", u64_json(facts->tokens), "data_targets", u64_json(facts->targets), "data",
        "documents", u64_json(facts->documents), "training_samples", u64_json(counts.training),
        "validation_samples", u64_json(counts.validation), "evaluated_samples",
        u64_json(counts.evaluated), "repeated_samples", u64_json(composed->split.repeats.repeated),
        "leaked_samples", u64_json(composed->split.repeats.leaked), "truncated",
        u64_json(facts->cut), "end_mark_cut", u64_json(facts->unfinished), "dropped",
        u64_json(facts->dropped), "empty", u64_json(facts->empty), "tail_differs",
        facts->unlike_tail > 0, "lengths", lengths_json(facts), "samples", samples);
}

static enum gm_status text_report_add(json_t *report, const struct gm_composed *composed,
                                      struct gm_error *err)
{
    struct gm_model_files files;
    GM_TRY(gm_compose_files_open(composed->job, &files, err));
    json_t *samples = json_array();
    enum gm_status status = samples_add(samples, composed, files.tokenizer, err);
    if (status == GM_OK && json_object_update_new(report, text_json(composed, samples)) != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    json_decref(samples);
    gm_model_files_close(&files);
    return status;
}

/* ---- prompts ---- */

/* Returns a prompt's text as JSON, including the special tokens, which show its chat template. */
static json_t *prompt_json(const struct gm_token_io *speech, const struct gm_decode_request *prompt)
{
    struct gm_text_spans spans = {.count = 0};
    gm_buf_init(&spans.text, SIZE_MAX);
    for (uint32_t i = 0; i < prompt->count; i++) {
        char id[16];
        struct gm_bytes text = {(const uint8_t *)id, 1};
        if (speech->kind == GM_TOKEN_IO_WORDS)
            text = gm_tokenizer_token_text(speech->voice.tokenizer, prompt->tokens[i]);
        else if (speech->kind == GM_TOKEN_IO_BYTES)
            id[0] = (char)prompt->tokens[i];
        else
            text.size_bytes =
                (size_t)snprintf(id, sizeof id, "%s%u", i > 0 ? "," : "", prompt->tokens[i]);
        gm_buf_append(&spans.text, text.data, text.size_bytes);
    }
    json_t *span = span_json(&spans, &(struct gm_text_span){.size_bytes = spans.text.size_bytes,
                                                            .tokens = prompt->count});
    gm_buf_fini(&spans.text);
    return span;
}

static enum gm_status prompts_add(json_t *report, const struct gm_composed *composed,
                                  const struct gm_local_memory *memory, struct gm_error *err)
{
    const struct gm_job_prompts *prompts = composed->prompts;
    json_t *samples = json_array(), *columns = json_array(), *value;
    const char *name;
    int failed = 0;
    for (uint32_t i = 0; i < SAMPLES && i < prompts->split.training_count; i++) {
        uint64_t index;
        const struct gm_decode_request prompt =
            gm_composed_decode_request(composed, (struct gm_rollout_batch){0, 0},
                                       i * (uint32_t)composed->job->grpo.answers, &index);
        failed |= json_array_append_new(
            samples, json_pack("{s:o, s:o, s:[o]}", "sample", u64_json(i + 1), "index",
                               u64_json(index), "spans", prompt_json(&prompts->speech, &prompt)));
    }
    json_object_foreach(prompts->read.columns, name, value) failed |=
        json_array_append_new(columns, json_string(name));
    failed |= json_object_update_new(report, text_json(composed, samples));
    failed |= json_object_update_new(report,
                                     json_pack("{s:o, s:O*, s:o}", "columns", columns,
                                               "validation_lacks", prompts->validation_lacks,
                                               "sampling_bytes", u64_json(memory->decoding_bytes)));
    json_decref(samples);
    return failed == 0 ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* ---- the job ---- */

/* Returns the shape of the job's packed steps as JSON, or NULL if its steps are not packed. */
static json_t *packed_shape_json(const struct gm_composed *composed)
{
    const struct gm_batching *plan = &composed->batches.training;
    const struct gm_packed_shape *shape = &plan->shape;
    if (!composed->job->data.batched)
        return NULL;
    return json_pack("{s:f, s:o, s:o, s:o, s:o*}", "batch",
                     (double)composed->text.packed / plan->steps, "rows", u64_json(shape->rows),
                     "row_tokens", u64_json(shape->length), "head_positions",
                     u64_json(gm_packed_head_token_count(shape)), "distinct_tokens",
                     shape->distinct > 0 ? u64_json(shape->distinct) : NULL);
}

static json_t *report_json(const struct gm_composed *composed, const struct gm_local_memory *memory,
                           uint64_t least_bytes)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_job_train *train = &composed->job->train;
    const uint64_t tokens = train->steps * gm_composed_step_tokens(composed);
    const double evaluation_flops = gm_evaluation_job_operations(recipe, &composed->programs);
    json_t *report = json_pack(
        "{s:s, s:o, s:o, s:f, s:b, s:o, s:o, s:o, s:o, s:f, s:o, s:o*, s:o, s:b}", "profile",
        gm_profile_name(recipe->profile), "steps", u64_json(recipe->step_count), "tokens",
        u64_json(tokens), "flops",
        (double)memory->step_flops * (double)train->steps + evaluation_flops, "fits", memory->fits,
        "peak_bytes", u64_json(memory->peak_bytes), "limit_bytes", u64_json(memory->limit_bytes),
        "least_bytes", u64_json(least_bytes), "host_bytes", u64_json(memory->host_bytes),
        "recompute_share", recompute_share(memory), "batch", u64_json(train->batch), "seq",
        composed->model->tokens ? u64_json(train->seq) : NULL, "shards", u64_json(train->shards),
        "packing", composed->job->data.packing);
    (void)json_object_update_new(
        report,
        json_pack("{s:o, s:o, s:o*}", "version", u64_json(composed->job->version), "real_tokens",
                  u64_json((uint64_t)llround((double)tokens * gm_composed_real_share(composed))),
                  "packed", packed_shape_json(composed)));
    return gm_value_diloco_add(report, &recipe->diloco);
}

enum gm_status gm_dry_run_report(struct gm_call *call, const char *job_path,
                                 const struct gm_composed *composed, const struct gm_placed *placed,
                                 json_t **out, struct gm_error *err)
{
    const struct gm_device *device = placed->device;
    struct gm_local_memory least;
    struct gm_device_info info;
    device->ops->info(device, &info);
    GM_TRY(gm_reward_weights_check(call, composed->job, err));
    GM_TRY(gm_local_memory_minimum_plan(composed, device, info.host_memory_bytes, &least, err));
    json_t *report = report_json(composed, &placed->memory, least.peak_bytes);
    const enum gm_status status =
        composed->prompts != NULL ? prompts_add(report, composed, &placed->memory, err)
        : composed->job->data.kind == GM_DATA_TEXT ? text_report_add(report, composed, err)
                                                   : GM_OK;
    if (status != GM_OK) {
        json_decref(report);
        return status;
    }
    if (report == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *out = report;
    gm_dry_run_events_send(call, composed, placed);
    return placed->memory.fits
               ? GM_OK
               : gm_local_refuse_too_large(job_path, composed, device, &placed->memory, err);
}

static enum gm_status outline_report(void *call, const struct gm_composed *composed,
                                     struct gm_error *err)
{
    struct gm_train_devices devices = {0};
    json_t *report = NULL;
    bool needs_f32_forward = false;
    GM_TRY(gm_exported_precision_check(composed, &needs_f32_forward, err));
    enum gm_status status = gm_train_devices_open(&devices, call, composed, err);
    if (status == GM_OK)
        status = gm_dry_run_report(call, composed->job->source.path, composed,
                                   &devices.placement.devices[0], &report, err);
    if (report != NULL && needs_f32_forward &&
        json_object_set_new(report, "needs_f32_forward", json_true()) != 0)
        status = gm_error_no_memory(err);
    if (report != NULL && gm_call_result(call, report, err) != GM_OK)
        status = GM_NO_MEMORY;
    gm_devices_close(&devices.opened);
    return status;
}

enum gm_status gm_dry_run(struct gm_call *call, const struct gm_job_source *job,
                          struct gm_outlines *outlines, struct gm_error *err)
{
    struct gm_job_source source = *job;
    if ((gm_args_has(&call->args, "--resume") || gm_deadline_is_given(&call->args)) &&
        gm_args_has(&call->args, "--out"))
        source.rules = gm_resume_rules_find(gm_args_value(&call->args, "--out"));
    return gm_job_outline_visit(call, &source, outlines, outline_report, call, err);
}
