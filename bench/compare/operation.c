/* bench_operation prints the milliseconds of CPU time that one operation takes on one thread.

       bench_operation permute MATRICES ROWS COLS INNER
       bench_operation softmax|softmax_grad ROWS COLS LOG

   It times chains in which each operation reads the result of the one before. Subtracting a short
   chain's time from a long one's leaves out the copying of inputs and outputs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backends/registry.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

enum { SHORT = 2, LONG = 22, ROUNDS = 5 };

struct subject {
    enum gm_op op;
    uint64_t numbers[4];
    struct gm_tensor x;
};

static enum gm_status chain_build(const struct subject *s, uint32_t length, struct gm_program **out,
                                  struct gm_error *err)
{
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", s->x.desc);
    gm_value y = x;
    for (uint32_t i = 0; i < length; i++) {
        if (s->op == GM_OP_PERMUTE)
            y = gm_builder_node(b, s->op, 1, &y, &s->numbers[1], s->x.desc.rank, s->x.desc.dims);
        else if (s->op == GM_OP_SOFTMAX)
            y = gm_builder_node(b, s->op, 1, &y, &s->numbers[2], 0, NULL);
        else
            y = gm_builder_node(b, s->op, 2, (gm_value[]){x, y}, &s->numbers[2], 0, NULL);
    }
    gm_builder_output(b, "y", y);
    return gm_builder_finish(b, out, err);
}

static enum gm_status chain_time(struct gm_device *device, const struct subject *s, uint32_t length,
                                 double *best_ms, struct gm_error *err)
{
    struct gm_program *program;
    GM_TRY(chain_build(s, length, &program, err));
    enum gm_status status = GM_OK;
    *best_ms = 1e9;
    for (int i = 0; status == GM_OK && i < ROUNDS; i++) {
        struct gm_tensor y = {0};
        const clock_t start = clock();
        status = gm_host_run(device, program, GM_PROFILE_EXACT,
                             &(struct gm_exec_args){.iterations = 1}, &s->x, &y, err);
        const double ms = 1e3 * (double)(clock() - start) / CLOCKS_PER_SEC;
        *best_ms = ms < *best_ms ? ms : *best_ms;
        status = status == GM_DIVERGED ? GM_OK : status;
        gm_host_tensors_fini(&y, 1);
    }
    gm_program_free(program);
    return status;
}

static enum gm_status operation_time_print(struct subject *s, struct gm_error *err)
{
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(GM_DTYPE_F32, s->op == GM_OP_PERMUTE ? 4 : 2, s->numbers);
    struct gm_device *device;
    double short_ms = 0, long_ms = 0;
    GM_TRY(gm_host_tensor_new(&desc, &s->x, err));
    gm_draw_fill(&(struct gm_draw){.seed = 1}, &s->x, GM_FILL_NORMAL, 0);
    GM_TRY(gm_device_open("cpu", &(struct gm_device_options){.thread_count = 1}, &device, err));
    enum gm_status status = chain_time(device, s, SHORT, &short_ms, err);
    if (status == GM_OK)
        status = chain_time(device, s, LONG, &long_ms, err);
    if (status == GM_OK)
        (void)printf("%f\n", (long_ms - short_ms) / (LONG - SHORT));
    device->ops->close(device);
    return status;
}

int main(int argc, char **argv)
{
    static const enum gm_op ops[] = {GM_OP_PERMUTE, GM_OP_SOFTMAX, GM_OP_SOFTMAX_GRAD};
    struct subject s = {0};
    struct gm_error err = {0};
    for (size_t i = 0; argc > 1 && i < sizeof ops / sizeof *ops; i++)
        s.op = strcmp(argv[1], gm_op_find(ops[i])->name) == 0 ? ops[i] : s.op;
    if (s.op == 0 || argc != (s.op == GM_OP_PERMUTE ? 6 : 5)) {
        (void)fprintf(stderr, "usage: bench_operation OPERATION NUMBER...\n");
        return 2;
    }
    for (int i = 2; i < argc; i++)
        s.numbers[i - 2] = strtoull(argv[i], NULL, 10);
    const enum gm_status status = operation_time_print(&s, &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    gm_host_tensors_fini(&s.x, 1);
    return status == GM_OK ? 0 : 1;
}
