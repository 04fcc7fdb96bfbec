/* CPU attention must match the reference bit for bit, however the heads are divided among threads.
   One thread takes whole heads, in groups ("waves"), and three threads sharing one head take two
   passes. */
#include <string.h>

#include "devices.h"
#include "gm_test.h"
#include "training/conformance/case_make.h"

static const struct shape {
    uint64_t batch, t_count, heads, kv_heads, head_dim;
    uint32_t causal, window; /* A window of 0 means no sliding window. */
    enum gm_profile profile;
} SHAPES[] = {
    {1, 131, 1, 1, 20, 0, 0, GM_PROFILE_EXACT},
    {2, 97, 4, 2, 16, 1, 0, GM_PROFILE_EXACT},
    {1, 2070, 1, 1, 4, 1, 21, GM_PROFILE_EXACT}, /* The keys span three summation segments. */
    /* A group of heads ends between query heads that share a key head. */
    {1, 1030, 9, 3, 1, 1, 3, GM_PROFILE_EXACT},
    /* A softmax sum spans two blocks (numerics.md, section 3). */
    {1, 4200, 1, 1, 1, 1, 5, GM_PROFILE_EXACT},
    {1, 100, 1, 1, 4, 1, 0, GM_PROFILE_TENSOR25},
    {1, 1060, 1, 1, 1, 1, 19, GM_PROFILE_TENSOR25},
};

/* Builds the inputs and attributes for SHAPES[c->seed]. */
static void case_inputs_make(struct gm_case *c)
{
    const struct shape *s = &SHAPES[c->seed];
    const uint64_t b = s->batch, t = s->t_count, d = s->head_dim;
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, s->heads * d));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, s->kv_heads * d));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, s->kv_heads * d));
    if (c->op == GM_OP_ATTENTION_GRAD) {
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, s->heads * d));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(b, s->heads, t));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(b, s->heads, t));
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b, t, s->heads * d));
    }
    if (s->window != 0) {
        gm_case_input(c, GM_FILL_SMALL_U32, 1, DIMS(b, t));
        uint32_t *first = c->inputs[c->input_count - 1].data;
        for (uint32_t i = s->window; first != NULL && i < t; i++)
            first[i] = i + 1 - s->window;
    }
    gm_case_attr(c, s->heads);
    gm_case_attr(c, s->kv_heads);
    gm_case_attr(c, s->causal);
    gm_case_attr_f32(c, 0.3F);
}

static void case_run(struct gm_case *c, enum gm_op op, size_t shape, struct gm_device *device)
{
    const struct gm_case_op description = {.op = op, .make = case_inputs_make};
    struct gm_error err = {0};
    cr_assert_eq(gm_case_init(c, &description, GM_CASE_PLAIN, shape, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_case_run(c, device, SHAPES[shape].profile, &err), GM_OK, "%s", err.text);
    device->ops->close(device);
}

static void op_tiles_check(enum gm_op op)
{
    for (size_t shape = 0; shape < sizeof SHAPES / sizeof *SHAPES; shape++) {
        struct gm_case want;
        case_run(&want, op, shape, test_reference_open());
        for (uint32_t threads = 1; threads <= 3; threads += 2) {
            struct gm_case got;
            case_run(&got, op, shape, test_cpu_open(NULL, threads));
            for (uint32_t j = 0; j < want.output_count; j++)
                cr_assert(memcmp(want.outputs[j].data, got.outputs[j].data,
                                 gm_tensor_size_bytes(&want.outputs[j].desc)) == 0,
                          "shape %zu, %u threads, output %u", shape, threads, j);
            gm_case_fini(&got);
        }
        gm_case_fini(&want);
    }
}

Test(attention_tiles, forward_has_the_bits_of_the_reference)
{
    op_tiles_check(GM_OP_ATTENTION);
}

Test(attention_tiles, backward_has_the_bits_of_the_reference)
{
    op_tiles_check(GM_OP_ATTENTION_GRAD);
}
