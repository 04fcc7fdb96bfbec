/* Training steps (hw/train_step.h) of every model family. */
#include <inttypes.h>
#include <stdio.h>

#include "training/hw/bench/bench_impl.h"
#include "training/hw/train_step.h"

enum { SIZE_COUNT = 6 };

/* A model, and the batches to try: the largest that the device has memory and speed for. */
struct subject {
    const char *name, *config;
    bool quick;
    double step_s_max; /* gradients and update together are to last no longer */
    double
        flops_per_row; /* about; forward and backward, to know a size too large without building */
    uint64_t sizes[SIZE_COUNT][2]; /* (batch, seq), the largest first */
};

#define NO_DROPOUT "\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0}"

static const struct subject SUBJECTS[] = {
    {.name = "small gpt",
     .config = "{\"model_type\":\"gpt2\",\"vocab_size\":256,\"n_positions\":256,\"n_embd\":256,"
               "\"n_layer\":4,\"n_head\":4,\"activation_function\":\"gelu_new\"," NO_DROPOUT,
     .quick = true,
     .step_s_max = 1.0,
     .flops_per_row = 2.2e7,
     .sizes = {{256, 256}, {64, 256}, {16, 256}, {4, 256}, {1, 256}, {1, 64}}},
    {.name = "small llama",
     .config = "{\"model_type\":\"llama\",\"vocab_size\":256,\"max_position_embeddings\":256,"
               "\"hidden_size\":256,\"intermediate_size\":688,\"num_hidden_layers\":4,"
               "\"num_attention_heads\":4,\"num_key_value_heads\":2}",
     .quick = true,
     .step_s_max = 1.0,
     .flops_per_row = 2.1e7,
     .sizes = {{256, 256}, {64, 256}, {16, 256}, {4, 256}, {1, 256}, {1, 64}}},
    {.name = "mlp",
     .config = "{\"model_type\":\"gradmill-mlp\",\"inputs\":784,\"hidden\":[512,512],"
               "\"outputs\":10,\"activation\":\"relu\",\"loss\":\"cross_entropy\"}",
     .quick = true,
     .step_s_max = 0.5,
     .flops_per_row = 4.0e6,
     .sizes = {{16384, 1}, {4096, 1}, {1024, 1}, {256, 1}, {64, 1}, {16, 1}}},
    {.name = "convnet",
     .config = "{\"model_type\":\"gradmill-convnet\",\"input\":[3,32,32],\"channels\":[32,64],"
               "\"kernel\":3,\"pool\":2,\"hidden\":[128],\"outputs\":10,\"activation\":\"relu\","
               "\"loss\":\"cross_entropy\"}",
     .quick = true,
     .step_s_max = 1.0,
     .flops_per_row = 4.0e7,
     .sizes = {{4096, 1}, {1024, 1}, {256, 1}, {64, 1}, {16, 1}, {4, 1}}},
    {.name = "gpt2 124M",
     .config = "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,\"n_embd\":768,"
               "\"n_layer\":12,\"n_head\":12,\"activation_function\":\"gelu_new\"," NO_DROPOUT,
     .quick = false,
     .step_s_max = 6.0,
     .flops_per_row = 8.0e8,
     .sizes = {{64, 1024}, {16, 1024}, {4, 1024}, {1, 1024}, {1, 256}, {1, 64}}},
};

struct sized {
    struct gm_bench_state *state;
    const struct subject *subject;
    enum gm_profile profile;
    uint64_t batch, seq; /* of samples, seq is 1 */
    struct gm_train_step step;
};

static enum gm_status steps_time(struct sized *sized, uint32_t count, double *seconds,
                                 struct gm_error *err)
{
    double start = gm_bench_now_s();
    for (uint32_t i = 0; i < count; i++) {
        GM_TRY(gm_train_step_run(&sized->step, GM_TRAIN_GRADIENTS, err));
        GM_TRY(gm_train_step_run(&sized->step, GM_TRAIN_UPDATE, err));
    }
    *seconds = gm_bench_now_s() - start;
    return GM_OK;
}

uint64_t gm_bench_traffic_bytes(const struct gm_program *program)
{
    uint64_t sum = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        uint32_t output_count = gm_op_find(node->op)->output_count;
        for (uint32_t i = 0; i < node->input_count; i++)
            sum += gm_tensor_size_bytes(&program->values[node->inputs[i]]);
        for (uint32_t j = 0; j < output_count; j++)
            sum += gm_tensor_size_bytes(&program->values[node->output_first + j]);
    }
    return sum;
}

static void figure_describe(const struct sized *sized, struct gm_figure *figure)
{
    struct gm_program *const *programs = sized->step.programs;
    uint64_t rows = sized->batch * sized->seq;
    bool tokens = sized->step.model->tokens;
    *figure = (struct gm_figure){
        .kind = tokens ? GM_FIGURE_TOKENS : GM_FIGURE_SAMPLES,
        .profile = sized->profile,
        .work = rows,
        .flops = gm_program_flops(programs[GM_TRAIN_GRADIENTS]) +
                 gm_program_flops(programs[GM_TRAIN_UPDATE]),
        .bytes = gm_bench_traffic_bytes(programs[GM_TRAIN_GRADIENTS]) +
                 gm_bench_traffic_bytes(programs[GM_TRAIN_UPDATE]),
    };
    if (tokens)
        (void)snprintf(figure->name, sizeof figure->name, "%s, %" PRIu64 " x %" PRIu64,
                       sized->subject->name, sized->batch, sized->seq);
    else
        (void)snprintf(figure->name, sizeof figure->name, "%s, %" PRIu64, sized->subject->name,
                       sized->batch);
}

/* Builds the step, warms it up, and times it once. The caller frees it, even after a failure. */
static enum gm_status size_begin(struct sized *sized, double *seconds, struct gm_error *err)
{
    GM_TRY(gm_train_step_init(&sized->step, sized->state->device, sized->subject->config,
                              sized->batch, sized->seq, sized->profile, err));
    GM_TRY(gm_bench_next(sized->state->calls, sized->subject->name, err));
    GM_TRY(steps_time(sized, 1, seconds, err));
    return steps_time(sized, 1, seconds, err);
}

/* `seconds` is the time of one step, which says how many make a sample. */
static enum gm_status figure_measure(struct sized *sized, double seconds, struct gm_figure *figure,
                                     struct gm_error *err)
{
    char label[GM_FIGURE_LABEL_SIZE];
    figure_describe(sized, figure);
    gm_figure_label(label, figure);
    uint32_t count = gm_bench_repeats(sized->state, seconds);
    figure->work *= count;
    figure->flops *= count;
    figure->bytes *= count;
    figure->sample_count = gm_bench_sample_count(sized->state);
    for (uint32_t i = 0; i < figure->sample_count; i++) {
        GM_TRY(gm_bench_next(sized->state->calls, label, err));
        GM_TRY(steps_time(sized, count, &seconds, err));
        figure->samples_ns[i] = gm_bench_ns(seconds);
    }
    return GM_OK;
}

static enum gm_status size_bench(struct sized *sized, struct gm_error *err)
{
    struct gm_figure figure;
    double seconds = 0;
    enum gm_status status = size_begin(sized, &seconds, err);
    if (status == GM_OK)
        status = figure_measure(sized, seconds, &figure, err);
    gm_train_step_fini(&sized->step);
    GM_TRY(status);
    struct gm_figure *place = gm_report_figure_add(&sized->state->out->figures);
    if (place != NULL)
        *place = figure;
    return GM_OK;
}

static double step_s_max(const struct sized *sized)
{
    return sized->state->options->quick ? 0.15 : sized->subject->step_s_max;
}

/* Takes the subject's size `i`, and says whether its step is short enough at the matmuls' rate. */
static bool size_take(struct sized *sized, size_t i)
{
    sized->batch = sized->subject->sizes[i][0];
    sized->seq = sized->subject->sizes[i][1];
    double flops = sized->subject->flops_per_row * (double)(sized->batch * sized->seq);
    return flops / sized->state->flops_per_s[sized->profile] <= step_s_max(sized);
}

/* A model may run hundreds of times slower than the matmuls, as convolutions do in OpenCL on a CPU.
   So the sizes are timed from the smallest upwards, up to the first that is too slow. */
static enum gm_status size_choose(struct sized *sized, size_t *chosen, struct gm_error *err)
{
    for (*chosen = SIZE_COUNT - 1; *chosen > 0 && size_take(sized, *chosen - 1); --*chosen) {
        double seconds = 0;
        (void)size_take(sized, *chosen);
        enum gm_status status = size_begin(sized, &seconds, err);
        gm_train_step_fini(&sized->step);
        if (status != GM_OK || seconds > step_s_max(sized))
            return gm_bench_too_large(status) ? GM_OK : status;
    }
    return GM_OK;
}

static enum gm_status subject_bench(struct gm_bench_state *state, const struct subject *subject,
                                    enum gm_profile profile, struct gm_error *err)
{
    struct sized sized = {.state = state, .subject = subject, .profile = profile};
    size_t chosen = 0;
    if (state->flops_per_s[profile] <= 0)
        return GM_OK;
    GM_TRY(size_choose(&sized, &chosen, err));
    for (size_t i = chosen; i < SIZE_COUNT && (size_take(&sized, i) || state->options->quick);
         i++) {
        enum gm_status status = size_bench(&sized, err);
        if (!gm_bench_too_large(status))
            return status;
    }
    return GM_OK;
}

enum gm_status gm_bench_training(struct gm_bench_state *state, enum gm_profile profile,
                                 struct gm_error *err)
{
    for (size_t i = 0; i < sizeof SUBJECTS / sizeof *SUBJECTS; i++) {
        if (SUBJECTS[i].quick || !state->options->quick)
            GM_TRY(subject_bench(state, &SUBJECTS[i], profile, err));
    }
    return GM_OK;
}
