#include "training/hw/kernel_times.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/hw/train_step.h"
#include "training/rollout/decode.h"

enum {
    LAYERS = 2,
    VOCAB = 8192, /* The vocabulary is reduced about in proportion to the layers. */
    TOKENS_FEW = 128,
    TOKENS_MIN = 16,
    PROMPTS_MAX = 8,
    ANSWERS = 8, /* Answers to each prompt. */
};

struct gm_lora_cut gm_kernel_times_size_choose(double flops_max)
{
    struct gm_lora_cut cut = {gm_shapes[GM_SHAPE_8B], 1, gm_lora_jobs[GM_QLORA].seq};
    struct gm_shape *shape = &cut.shape;
    shape->layers = LAYERS;
    shape->vocab = VOCAB;
    while (gm_lora_cut_flops(&cut) > flops_max && cut.seq > TOKENS_MIN) {
        if (cut.seq > TOKENS_FEW || shape->heads == 1) {
            cut.seq /= 2;
            continue;
        }
        shape->hidden /= 2;
        shape->intermediate /= 2;
        shape->vocab /= 2;
        shape->heads /= 2;
        shape->kv_heads = (shape->kv_heads + 1) / 2;
    }
    return cut;
}

static void kernel_time_record(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    struct gm_kernel_times *times = ctx;
    uint32_t at = 0;
    while (at < times->count && strcmp(times->kernels[at].name, name) != 0)
        at++;
    if (at == GM_KERNEL_TIMES_MAX)
        return;
    times->count += at == times->count;
    times->kernels[at].name = name;
    times->kernels[at].launch_count++;
    times->kernels[at].time_ns += end_ns - start_ns;
}

static void operation_time_record(void *ctx, const struct gm_program *program, uint32_t node,
                                  uint64_t start_ns, uint64_t end_ns)
{
    kernel_time_record(ctx, gm_op_find(program->nodes[node].op)->name, start_ns, end_ns);
}

static int longest_first(const void *a, const void *b)
{
    const struct gm_kernel_time *x = a, *y = b;
    return (x->time_ns < y->time_ns) - (x->time_ns > y->time_ns);
}

/* ---- one run ---- */

struct timing {
    const struct gm_lora_cut *cut;
    enum gm_timed_part part;
    enum gm_profile profile;
    struct gm_train_step step;
    struct gm_workspace workspace;
    struct gm_decode_device decoder;
    struct gm_blake3 results;
    struct gm_kernel_times *out;
};

static enum gm_status answer_hash(void *ctx, const struct gm_answer *answer, struct gm_error *err)
{
    struct timing *t = ctx;
    (void)err;
    gm_blake3_update(&t->results, answer->tokens, answer->count * sizeof *answer->tokens);
    gm_blake3_update(&t->results, answer->logprobs, answer->count * sizeof *answer->logprobs);
    return GM_OK;
}

/* Generates answers for the timing. At full size there are 64 answers of 32 tokens, after prompts
   of 512. */
static enum gm_status answers_sample(struct timing *t, struct gm_error *err)
{
    static const struct gm_decode_ends ends;
    const uint32_t seq = t->cut->seq, count = (uint32_t)gm_u64_min((seq + 255) / 256, PROMPTS_MAX);
    const uint32_t tokens = t->part == GM_TIMED_PREFILL ? 1 : (uint32_t)gm_u64_max(seq / 64, 2);
    const struct gm_decoding decoding = {.device = t->step.device,
                                         .model = t->step.model,
                                         .weights = t->step.inputs,
                                         .profile = t->profile,
                                         .temperature = 1,
                                         .answered = answer_hash,
                                         .ctx = t,
                                         .kept = &t->decoder};
    struct gm_decode_request requests[PROMPTS_MAX];
    uint32_t *ids = gm_mem_new(seq, sizeof *ids);
    if (ids == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < seq; i++)
        ids[i] = (i + t->step.variant) % t->step.model->vocab;
    for (uint32_t i = 0; i < count; i++)
        requests[i] =
            (struct gm_decode_request){ids + i, seq / 4, tokens, &ends, i * ANSWERS, ANSWERS};
    t->out->sampled = (uint64_t)count * ANSWERS * tokens;
    const enum gm_status status = gm_decode(&decoding, requests, count, err);
    gm_mem_free(ids);
    return status;
}

static enum gm_status results_hash(struct timing *t, enum gm_train_part part, struct gm_error *err)
{
    uint64_t count;
    const struct gm_record *records = gm_exec_records(t->step.execs[part], &count);
    for (uint64_t i = 0; i < count; i++)
        gm_blake3_update(&t->results, records[i].root.bytes, GM_HASH_SIZE);
    for (uint32_t j = 0; j < t->step.programs[part]->output_count; j++) {
        struct gm_buffer *output = t->step.outputs[part][j];
        void *bytes = gm_mem_new(output->size_bytes, 1);
        if (bytes == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        const enum gm_status status =
            t->step.device->ops->read(output, 0, bytes, output->size_bytes, err);
        gm_blake3_update(&t->results, bytes, output->size_bytes);
        gm_mem_free(bytes);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status timed_phase_run(struct timing *t, uint32_t variant,
                                      const struct gm_device_watch *watch, struct gm_hash *results,
                                      struct gm_error *err)
{
    const enum gm_train_part part =
        t->part == GM_TIMED_UPDATE ? GM_TRAIN_UPDATE : GM_TRAIN_GRADIENTS;
    const bool samples = t->part >= GM_TIMED_PREFILL;
    GM_TRY(gm_train_step_reset(&t->step, variant, err));
    gm_blake3_init(&t->results);
    const uint64_t start_ns = gm_clock_monotonic_ns();
    t->step.device->watch = watch;
    const enum gm_status status =
        samples ? answers_sample(t, err) : gm_train_step_run(&t->step, part, err);
    t->step.device->watch = NULL;
    GM_TRY(status);
    if (watch == NULL)
        t->out->step_ns = gm_clock_monotonic_ns() - start_ns;
    if (!samples) {
        t->out->flops = gm_program_flops(t->step.programs[part]);
        GM_TRY(results_hash(t, part, err));
    }
    *results = gm_blake3_final(&t->results);
    return GM_OK;
}

/* ---- the four runs of a measurement ---- */

/* Runs the part four times, and compares the results. Two inputs alternate, so that a kernel that
   starts too early cannot find the right bytes left from the run before. The last run waits for
   every launch, as the conformance tests do. */
static enum gm_status phase_time_and_verify(struct timing *t, struct gm_error *err)
{
    struct gm_device_watch watch = {.ctx = t->out, .kernel = kernel_time_record};
    struct gm_hash launched, captured, replayed, watched;
    if (t->step.device->kernel_at == NULL)
        watch.operation = operation_time_record;
    if (t->part == GM_TIMED_UPDATE)
        GM_TRY(gm_train_step_run(&t->step, GM_TRAIN_GRADIENTS, err));
    GM_TRY(timed_phase_run(t, 0, NULL, &launched, err));
    GM_TRY(timed_phase_run(t, 1, NULL, &captured, err));
    GM_TRY(timed_phase_run(t, 0, NULL, &replayed, err));
    GM_TRY(timed_phase_run(t, 1, &watch, &watched, err));
    t->out->same_bits = gm_hash_equal(&launched, &replayed) && gm_hash_equal(&captured, &watched);
    qsort(t->out->kernels, t->out->count, sizeof *t->out->kernels, longest_first);
    return GM_OK;
}

enum gm_status gm_kernel_times_measure(struct gm_device *device, const struct gm_lora_cut *cut,
                                       enum gm_timed_part part, enum gm_profile profile,
                                       enum gm_trace trace, struct gm_kernel_times *out,
                                       struct gm_error *err)
{
    struct timing t = {.cut = cut,
                       .part = part,
                       .profile = profile,
                       .step = {.device = device, .trace = trace},
                       .workspace.device = device,
                       .decoder.workspace = &t.workspace,
                       .out = out};
    struct gm_shape shape = cut->shape;
    shape.model_type = part == GM_TIMED_EXPERTS ? GM_SHAPE_MOE : shape.model_type;
    memset(out, 0, sizeof *out);
    enum gm_status status =
        gm_shape_model_new(&shape, gm_lora_jobs[GM_QLORA].base, &t.step.model, err);
    if (status == GM_OK)
        status = gm_train_step_prepare(
            &t.step, cut->batch, part <= GM_TIMED_EXPERTS ? cut->seq : TOKENS_MIN, profile, err);
    if (status == GM_OK)
        status = phase_time_and_verify(&t, err);
    gm_decode_device_clear(&t.decoder);
    (void)gm_workspace_release(&t.workspace);
    gm_train_step_fini(&t.step);
    return status;
}
