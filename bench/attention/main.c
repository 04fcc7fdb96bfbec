/* bench_attention measures the CPU time of attention and its gradient on one thread. It compares
   packed samples under a mask with the same samples as separate sequences. */
#include <stdio.h>
#include <time.h>

#include "backends/registry.h"
#include "training/conformance/case_make.h"

enum { HEADS = 4, KV_HEADS = 2, HEAD_DIM = 128, ROUNDS = 5 };

static const struct row {
    const char *name;
    uint64_t batch, t_count;
    /* the length of a packed sample and of the sliding window in tokens, or 0 for none */
    uint32_t sample, window;
} ROWS[] = {
    {"1,024 tokens, causal", 1, 1024, 0, 0},
    {"1,024 tokens, samples of 171", 1, 1024, 171, 0},
    {"6 sequences of 171", 6, 171, 0, 0},
    {"4,096 tokens, causal", 1, 4096, 0, 0},
    {"4,096 tokens, samples of 171", 1, 4096, 171, 0},
    {"24 sequences of 171", 24, 171, 0, 0},
    {"4,096 tokens, window of 512", 1, 4096, 0, 512},
};

static void first_keys_input_add(struct gm_case *c, const struct row *row)
{
    gm_case_input(c, GM_FILL_SMALL_U32, 1, DIMS(1, row->t_count));
    uint32_t *first = c->inputs[c->input_count - 1].data;
    for (uint32_t i = 0; first != NULL && i < row->t_count; i++) {
        if (row->sample != 0)
            first[i] = i - i % row->sample;
        else
            first[i] = i < row->window ? 0 : i + 1 - row->window;
    }
}

/* Builds the test case's inputs. Its seed is used as the index into ROWS. */
static void attention_case_make(struct gm_case *c)
{
    const struct row *row = &ROWS[c->seed];
    const uint64_t b = row->batch, t = row->t_count, d = HEAD_DIM;
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, HEADS * d));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, KV_HEADS * d));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, KV_HEADS * d));
    if (c->op == GM_OP_ATTENTION_GRAD) {
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, HEADS * d));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(b, HEADS, t));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(b, HEADS, t));
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, HEADS * d));
    }
    if (row->sample != 0 || row->window != 0)
        first_keys_input_add(c, row);
    gm_case_attr(c, HEADS);
    gm_case_attr(c, KV_HEADS);
    gm_case_attr(c, 1);
    gm_case_attr_f32(c, 0.088f);
}

static enum gm_status attention_time_print(struct gm_device *device, enum gm_op op, size_t row,
                                           struct gm_error *err)
{
    struct gm_case c;
    double best_ms = 1e9;
    enum gm_status status = gm_case_init(
        &c, &(struct gm_case_op){.op = op, .make = attention_case_make}, GM_CASE_PLAIN, row, err);
    for (int i = 0; status == GM_OK && i < ROUNDS; i++) {
        const clock_t start = clock();
        status = gm_case_run(&c, device, GM_PROFILE_EXACT, err);
        const double ms = 1e3 * (double)(clock() - start) / CLOCKS_PER_SEC;
        best_ms = ms < best_ms ? ms : best_ms;
    }
    gm_case_fini(&c);
    if (status == GM_OK)
        (void)printf(" %.1f ms |", best_ms);
    return status;
}

static enum gm_status table_print(struct gm_device *device, struct gm_error *err)
{
    (void)printf("| rows | attention | its gradient |\n|---|---|---|\n");
    for (size_t row = 0; row < sizeof ROWS / sizeof *ROWS; row++) {
        (void)printf("| %s |", ROWS[row].name);
        GM_TRY(attention_time_print(device, GM_OP_ATTENTION, row, err));
        GM_TRY(attention_time_print(device, GM_OP_ATTENTION_GRAD, row, err));
        (void)printf("\n");
    }
    return GM_OK;
}

int main(void)
{
    struct gm_device *device;
    struct gm_error err = {0};
    enum gm_status status =
        gm_device_open("cpu", &(struct gm_device_options){.thread_count = 1}, &device, &err);
    if (status == GM_OK) {
        status = table_print(device, &err);
        device->ops->close(device);
    }
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status == GM_OK ? 0 : 1;
}
