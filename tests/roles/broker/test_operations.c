/* A worker gets no task with an operation or operand that it has not announced. */
#include "gm_test.h"

#include "roles/broker/devices/fit.h"
#include "training/trainer/compose/compose.h"

enum kind { CAUSAL, MASKED, PACKED, SHARED };

static struct gm_program *attention_program(enum kind kind)
{
    const uint64_t dims[] = {1, 8, 4}, attrs[] = {1, 1, 1, gm_attr_from_f32(0.5f)};
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    gm_value x =
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 3, dims));
    gm_value first =
        gm_builder_input(b, GM_SOURCE_DATA, "first", gm_tensor_desc_make(GM_DTYPE_U32, 2, dims));
    if (kind == SHARED) {
        first = gm_builder_node(b, GM_OP_RESHAPE, 1, &first, NULL, 1, &dims[1]);
        first = gm_builder_node(b, GM_OP_SLICE_COLS, 1, &first, (uint64_t[]){0, 8}, 0, NULL);
        first = gm_builder_node(b, GM_OP_RESHAPE, 1, &first, NULL, 2, dims);
    }
    if (kind == PACKED)
        first = gm_builder_node(b, GM_OP_UNPACK, 1, &first, NULL, 0, NULL);
    gm_builder_output(b, "o",
                      gm_builder_node(b, GM_OP_ATTENTION, kind == CAUSAL ? 3 : 4,
                                      (gm_value[]){x, x, x, first}, attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

static bool is_task_given(enum kind kind, const struct gm_op_set *worker)
{
    struct gm_program *program = attention_program(kind);
    struct gm_broker_job job = {.work = 0};
    gm_op_set_add_program(&job.needs.operations[GM_TASK_GRADIENT], program);
    gm_program_free(program);
    return gm_broker_knows(worker, &job, GM_TASK_GRADIENT);
}

Test(operations, a_worker_that_knows_every_operation_but_not_the_operand_first_is_not_given_it)
{
    struct gm_op_set old = {{0}}, now = {{0}};
    gm_op_set_add_known(&now);
    for (int op = 0; op < GM_OP_LIMIT; op++) {
        if (gm_op_find((uint64_t)op) != NULL)
            gm_op_set_add(&old, (enum gm_op)op);
    }
    cr_assert(is_task_given(CAUSAL, &old));
    cr_assert(!is_task_given(MASKED, &old));
    cr_assert(is_task_given(MASKED, &now));
}

Test(operations, a_worker_that_cannot_slice_words_is_given_no_shared_prefixes)
{
    struct gm_op_set now = {{0}};
    gm_op_set_add_known(&now);
    struct gm_op_set old = now;
    old.bytes[GM_OP_SET_SLICE_WORDS / 8] ^= 1 << GM_OP_SET_SLICE_WORDS % 8;
    cr_assert(is_task_given(PACKED, &old));
    cr_assert(!is_task_given(SHARED, &old));
    cr_assert(is_task_given(SHARED, &now));
}

/* Returns a program that uses permute if bit 0 of `set` is set, and softmax if bit 1 is. */
static struct gm_program *graph_program(uint32_t set)
{
    const uint64_t dims[] = {4, 4}, swap[] = {4, 4, 1}, is_log = 0;
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    gm_value y =
        gm_builder_input(b, GM_SOURCE_DATA, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, dims));
    y = gm_builder_node(b, set & 1 ? GM_OP_PERMUTE : GM_OP_RESHAPE, 1, &y, swap, 2, dims);
    y = gm_builder_node(b, set & 2 ? GM_OP_SOFTMAX : GM_OP_RELU, 1, &y, &is_log, 0, NULL);
    gm_builder_output(b, "y", y);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

Test(operations, a_worker_without_permute_and_softmax_gets_no_graph_with_either)
{
    static const enum gm_op added[] = {GM_OP_PERMUTE, GM_OP_SOFTMAX, GM_OP_SOFTMAX_GRAD};
    struct gm_op_set now = {{0}};
    gm_op_set_add_known(&now);
    struct gm_op_set old = now;
    for (size_t i = 0; i < sizeof added / sizeof *added; i++)
        old.bytes[added[i] / 8] ^= (uint8_t)(1 << added[i] % 8);
    for (uint32_t set = 0; set < 4; set++) {
        const struct gm_composed composed = {.programs.gradient = graph_program(set)};
        struct gm_broker_job job = {.work = 0};
        gm_op_set_add_program(&job.needs.operations[GM_TASK_GRADIENT], composed.programs.gradient);
        cr_assert(gm_broker_knows(&now, &job, GM_TASK_GRADIENT));
        cr_assert_eq(gm_broker_knows(&old, &job, GM_TASK_GRADIENT), set == 0);
        gm_program_free(composed.programs.gradient);
    }
}
