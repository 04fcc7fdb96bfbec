/* bench_delta [TOKENS] measures the CPU time of the delta rule's operations (linear attention) on
   one thread, with the head sizes of Qwen3.5-9B. The time includes copying the tensors to the
   device and back. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "backends/registry.h"
#include "training/conformance/case_make.h"

enum { HEADS = 32, KEY_HEADS = 16, DIM = 128, CHUNK = 64, ROUNDS = 3 };

/* Adds an input tensor whose values are shift + factor * x, for pseudorandom x in [0, 4). */
static void input_tensor_add(struct gm_case *c, uint32_t rank, const uint64_t *dims, float factor,
                             float shift)
{
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    const uint64_t count = gm_tensor_count(&desc);
    struct gm_tensor *x = &c->inputs[c->input_count++];
    if (gm_host_tensor_new(&desc, x, &c->fault) != GM_OK)
        return;
    for (uint64_t i = 0; i < count; i++)
        ((float *)x->data)[i] = shift + factor * 0x1p-30f * (float)(uint32_t)(i * i * 2654435761U);
}

static void token_input_add(struct gm_case *c, uint64_t cols, float factor, float shift)
{
    input_tensor_add(c, DIMS(1, c->seed, cols), factor, shift);
}

/* Builds the operation's inputs and attributes. `c->seed` is used to pass the number of tokens. */
static void case_inputs_make(struct gm_case *c)
{
    const uint64_t values = (uint64_t)HEADS * DIM, keys = (uint64_t)KEY_HEADS * DIM;
    for (int i = 0; i < 2; i++)
        token_input_add(c, keys, 0.04f, -0.08f);
    token_input_add(c, values, 1.0f, -2.0f);
    token_input_add(c, (uint64_t)2 * HEADS, -0.05f, c->op == GM_OP_DELTA_RULE ? 0.0f : 1.0f);
    if (c->op == GM_OP_DELTA_RULE)
        gm_case_input(c, GM_FILL_SMALL_U32, 1000, DIMS(1, c->seed));
    for (int i = 0; c->op > GM_OP_DELTA_RULE_GRAD_V && i < 2; i++)
        token_input_add(c, values, 1.0f, -2.0f);
    for (int i = 0; c->op > GM_OP_DELTA_RULE_GRAD_V && i < 2; i++)
        input_tensor_add(c, DIMS(1, (c->seed + CHUNK - 1) / CHUNK, values, DIM), 1.0f, -2.0f);
    gm_case_attr(c, HEADS);
    gm_case_attr(c, KEY_HEADS);
}

static enum gm_status op_speed_print(struct gm_device *device, enum gm_op op, uint64_t tokens,
                                     struct gm_error *err)
{
    struct gm_case c;
    double best_ms = 0;
    enum gm_status status = gm_case_init(
        &c, &(struct gm_case_op){.op = op, .make = case_inputs_make}, GM_CASE_PLAIN, tokens, err);
    for (int round = 0; status == GM_OK && round < ROUNDS; round++) {
        const clock_t start = clock();
        status = gm_case_run(&c, device, GM_PROFILE_EXACT, err);
        const double ms = 1e3 * (double)(clock() - start) / CLOCKS_PER_SEC;
        best_ms = round == 0 || ms < best_ms ? ms : best_ms;
    }
    if (status == GM_OK)
        (void)printf("| `%s` | %.0f ms | %.1f GFLOP/s |\n", gm_op_find(op)->name, best_ms,
                     (double)gm_program_flops(c.program) / best_ms / 1e6);
    gm_case_fini(&c);
    return status;
}

int main(int argc, char **argv)
{
    const uint64_t tokens = argc > 1 ? strtoull(argv[1], NULL, 10) : 2048;
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    enum gm_status status =
        gm_device_open("cpu", &(struct gm_device_options){.thread_count = 1}, &device, &err);
    for (int op = GM_OP_DELTA_RULE; status == GM_OK && op <= GM_OP_DELTA_RULE_GRAD_GATES; op++)
        status = op_speed_print(device, (enum gm_op)op, tokens, &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    if (device != NULL)
        device->ops->close(device);
    return status == GM_OK ? 0 : 1;
}
