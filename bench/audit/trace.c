/* What a trace costs: one gradient task without and with it, in turn, on one device.

     bench_trace [--device NAME] [--threads N] [--rounds N] [--cpu-time] [--kept] [--only TEXT]

   prints for each model and size the medians of both and the median, least and greatest ratio of a
   pair, and the rate at which the difference hashed. --cpu-time counts the processor's time instead
   of the wall's: with --threads 1, where other programs want the same processors. --kept: committed
   values keep their bytes, as a worker has it where they fit; CUDA then takes their roots beside
   what follows. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backends/common/exec.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/tensors/commit.h"
#include "training/conformance/training.h"

enum { ROUNDS_MAX = 99 };

#define UPDATE                                                                                     \
    {                                                                                              \
        .optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 1e-3 }                                       \
    }
#define GPT2(vocab, embd, layers, heads)                                                           \
    "{\"model_type\":\"gpt2\",\"vocab_size\":" vocab ",\"n_positions\":1024,\"n_embd\":" embd      \
    ",\"n_layer\":" layers ",\"n_head\":" heads ",\"activation_function\":\"gelu_new\"}"
#define GPT2_124M GPT2("50257", "768", "12", "12")
#define GPT_6X384 GPT2("256", "384", "6", "6")

static const struct gm_training_setup setups[] = {
    {"gpt2 124M, 2 x 1024", GPT2_124M, 2, 1024, UPDATE},
    {"gpt2 124M, 1 x 256", GPT2_124M, 1, 256, UPDATE},
    {"gpt 6x384, 8 x 256", GPT_6X384, 8, 256, UPDATE},
    {"gpt 6x384, 1 x 256", GPT_6X384, 1, 256, UPDATE},
};

struct options {
    const char *device;
    uint64_t threads;
    uint64_t rounds;
    const char *only; /* NULL: all */
    bool cpu_time;
    enum gm_trace trace;
};

/* One task, ready to run either way on the same buffers. */
struct task {
    struct gm_device *device;
    struct gm_training training;
    const struct gm_program *program;
    struct gm_exec *execs[2]; /* without, with a trace */
    struct gm_buffer **inputs, **outputs;
};

static double clock_s(const struct options *options)
{
    struct timespec now;
    (void)clock_gettime(options->cpu_time ? CLOCK_PROCESS_CPUTIME_ID : CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + 1e-9 * (double)now.tv_nsec;
}

/* Numbers of the size that weights have: a step takes as long from any, and none may overflow. */
static enum gm_status input_fill(struct task *t, uint32_t input, struct gm_error *err)
{
    const struct gm_input *in = &t->program->inputs[input];
    const struct gm_device_ops *ops = t->device->ops;
    uint64_t size = gm_tensor_size_bytes(&in->desc);
    if (in->source == GM_SOURCE_DATA)
        return ops->write(t->inputs[input], 0,
                          t->training.data[strcmp(in->name, "x") == 0 ? 0 : 1].data, size, err);
    float *values = gm_mem_new((size_t)size, 1);
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for the weights");
    uint32_t seed = input + 1;
    for (uint64_t i = 0; i < size / sizeof *values; i++) {
        seed = seed * 1664525 + 1013904223;
        values[i] = ((float)(seed >> 8) * 0x1p-23f - 1) * 0.03f;
    }
    enum gm_status status = ops->write(t->inputs[input], 0, values, size, err);
    gm_mem_free(values);
    return status;
}

static enum gm_status task_init(struct task *t, enum gm_trace trace, struct gm_error *err)
{
    const struct gm_program *program = t->program;
    const struct gm_device_ops *ops = t->device->ops;
    t->inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    t->outputs = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (t->inputs == NULL || t->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a task");
    for (uint32_t i = 0; i < program->input_count; i++) {
        uint64_t size = gm_tensor_size_bytes(&program->inputs[i].desc);
        GM_TRY(ops->buffer_new(t->device, size, &t->inputs[i], err));
        GM_TRY(input_fill(t, i, err));
    }
    for (uint32_t j = 0; j < program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
        GM_TRY(ops->buffer_new(t->device, size, &t->outputs[j], err));
    }
    for (int traced = 0; traced < 2; traced++)
        GM_TRY(gm_exec_new(t->device, program, GM_PROFILE_EXACT, traced ? trace : GM_TRACE_NONE,
                           &t->execs[traced], err));
    return GM_OK;
}

static void task_fini(struct task *t)
{
    const struct gm_device_ops *ops = t->device->ops;
    gm_exec_free(t->execs[0]);
    gm_exec_free(t->execs[1]);
    for (uint32_t i = 0; t->inputs != NULL && i < t->program->input_count; i++)
        ops->buffer_free(t->inputs[i]);
    for (uint32_t j = 0; t->outputs != NULL && j < t->program->output_count; j++)
        ops->buffer_free(t->outputs[j]);
    gm_mem_free(t->inputs);
    gm_mem_free(t->outputs);
}

static int compare_doubles(const void *a, const void *b)
{
    double x = *(const double *)a;
    double y = *(const double *)b;
    return (x > y) - (x < y);
}

/* Sorts. */
static double median(double *values, uint64_t count)
{
    qsort(values, count, sizeof *values, compare_doubles);
    return values[count / 2];
}

static enum gm_status measure(struct task *t, const struct options *options, struct gm_error *err)
{
    const struct gm_exec_args args = {.seed = 1, .step = 0, .iterations = 1};
    double seconds[2][ROUNDS_MAX];
    double ratios[ROUNDS_MAX];
    for (uint64_t round = 0; round <= options->rounds; round++) { /* the first warms up */
        uint64_t at = round > 0 ? round - 1 : 0;
        for (int turn = 0; turn < 2; turn++) {
            int traced = (turn + (int)(round & 1)) & 1; /* who goes first changes */
            double begin = clock_s(options);
            GM_TRY(gm_exec_run(t->execs[traced], &args, t->inputs, t->outputs, NULL, err));
            seconds[traced][at] = clock_s(options) - begin;
        }
        ratios[at] = seconds[1][at] / seconds[0][at];
    }
    struct gm_commit_estimate estimate;
    GM_TRY(gm_commit_estimate(t->program, &estimate));
    double plain = median(seconds[0], options->rounds);
    double traced = median(seconds[1], options->rounds);
    double ratio = median(ratios, options->rounds);
    printf("%-20s %9.1f %9.1f   %.4f (%.4f to %.4f) %8.0f %8.1f\n", t->training.setup->name,
           1e3 * plain, 1e3 * traced, ratio, ratios[0], ratios[options->rounds - 1],
           1e-6 * (double)estimate.hashed_bytes,
           1e-9 * (double)estimate.hashed_bytes / (plain * (ratio - 1)));
    (void)fflush(stdout);
    return GM_OK;
}

static enum gm_status run_setup(struct gm_device *device, const struct gm_training_setup *setup,
                                const struct options *options, struct gm_error *err)
{
    struct task t = {.device = device};
    enum gm_status status = gm_training_init(&t.training, setup, 1, err);
    if (status == GM_OK) {
        t.program = t.training.programs[GM_TRAINING_GRAD_A];
        status = task_init(&t, options->trace, err);
        if (status == GM_OK)
            status = measure(&t, options, err);
        task_fini(&t);
    }
    gm_training_fini(&t.training);
    return status;
}

static enum gm_status run_all(const struct options *options, struct gm_error *err)
{
    const struct gm_device_options device_options = {.thread_count = (uint32_t)options->threads};
    struct gm_device *device;
    struct gm_device_info info;
    GM_TRY(gm_device_open(options->device, &device_options, &device, err));
    device->ops->info(device, &info);
    printf("%s, %" PRIu32 " threads, %" PRIu64 " pairs, %s time\n", info.name, info.thread_count,
           options->rounds, options->cpu_time ? "processor" : "wall");
    printf("%-20s %9s %9s   %-26s %8s %8s\n", "gradient task", "plain ms", "traced ms",
           "ratio of pairs (range)", "MB", "GB/s");
    enum gm_status status = GM_OK;
    for (size_t i = 0; status == GM_OK && i < sizeof setups / sizeof *setups; i++) {
        if (options->only == NULL || strstr(setups[i].name, options->only) != NULL)
            status = run_setup(device, &setups[i], options, err);
    }
    device->ops->close(device);
    return status;
}

static enum gm_status read_options(int argc, char **argv, struct options *out, struct gm_error *err)
{
    *out = (struct options){.device = "cpu", .rounds = 5, .trace = GM_TRACE_ROOTS};
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";
        if (strcmp(argv[i], "--cpu-time") == 0) {
            out->cpu_time = true;
            continue;
        }
        if (strcmp(argv[i], "--kept") == 0) {
            out->trace = GM_TRACE_KEPT;
            continue;
        }
        if (strcmp(argv[i], "--device") == 0)
            out->device = value;
        else if (strcmp(argv[i], "--only") == 0)
            out->only = value;
        else if (strcmp(argv[i], "--threads") == 0)
            GM_TRY(gm_text_u64("--threads", value, 1, 1024, &out->threads, err));
        else if (strcmp(argv[i], "--rounds") == 0)
            GM_TRY(gm_text_u64("--rounds", value, 1, ROUNDS_MAX, &out->rounds, err));
        else
            return gm_error_set(err, GM_INVALID,
                                "%s: expected --device, --threads, --rounds, --only, "
                                "--cpu-time or --kept",
                                argv[i]);
        i++;
    }
    return GM_OK;
}

int main(int argc, char **argv)
{
    struct options options;
    struct gm_error err = {0};
    enum gm_status status = read_options(argc, argv, &options, &err);
    if (status == GM_OK)
        status = run_all(&options, &err);
    if (status != GM_OK)
        fprintf(stderr, "bench_trace: %s\n", err.text);
    return status == GM_OK ? 0 : 1;
}
