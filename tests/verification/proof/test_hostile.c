/* Leaves may come from a liar: whatever they hold, recomputing stays inside its memory (the
   sanitizers' builds look), and an index that points outside its table is refused. */
#include <string.h>

#include "gm_test.h"
#include "kit.h"
#include "training/conformance/case.h"

/* Random bits, or indices that all are one number. */
struct liar {
    const struct gm_program *program;
    const struct gm_cone_leaf *leaves;
    struct gm_draw draw;
    bool random;
    uint32_t index;
};

static enum gm_status give_lie(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                               struct gm_error *err)
{
    (void)err;
    struct liar *liar = ctx;
    enum gm_dtype dtype = liar->program->values[liar->leaves[leaf].value].dtype;
    uint64_t count = gm_region_count(region);
    uint8_t *bytes = out;
    if (dtype == GM_DTYPE_U32 && !liar->random) {
        for (uint64_t i = 0; i < count; i++)
            memcpy(bytes + 4 * i, &liar->index, 4);
        return GM_OK;
    }
    for (uint64_t i = 0; i < count * gm_dtype_size_bytes(dtype); i++)
        bytes[i] = (uint8_t)gm_draw_u32(&liar->draw);
    return GM_OK;
}

static enum gm_status run_lied_to(struct liar *liar, gm_value value, uint64_t chunk)
{
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    uint32_t count;
    uint8_t out[GM_TILE_BYTES];
    cr_assert_eq(gm_cone_new(liar->program, value, chunk, &cone, &err), GM_OK, "%s", err.text);
    liar->leaves = gm_cone_leaves(cone, &count);
    const struct gm_cone_source source = {liar, give_lie};
    enum gm_status status = gm_cone_run(cone, &source, out, &err);
    gm_cone_free(cone);
    return status;
}

static void lie_about(const struct gm_case_op *op, enum gm_case_flavour flavour, uint64_t seed)
{
    struct gm_case c;
    test_case_init(&c, op, flavour, seed);
    struct liar liar = {.program = c.program, .draw = {.seed = seed}};
    static const uint32_t indices[] = {0, 0x7fffffff, 0xfffffffe, 0xffffffff};
    for (uint32_t i = 0; i < 3 * c.output_count; i++) {
        gm_value value = c.program->nodes[0].output_first + i % c.output_count;
        uint64_t chunks = value_chunks(c.program, value);
        liar.random = i % 2 == 0;
        liar.index = indices[(seed + i) % 4];
        enum gm_status status = run_lied_to(&liar, value, gm_draw_range(&liar.draw, 0, chunks - 1));
        cr_assert(status == GM_OK || status == GM_UNTRUSTED, "%s: status %d", test_case_text(&c),
                  (int)status);
    }
    gm_case_fini(&c);
}

Test(hostile_leaves, leave_every_operation_inside_its_memory)
{
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        for (uint64_t seed = 0; seed < 12; seed++)
            lie_about(&gm_case_ops[i], seed % 3 == 2 ? GM_CASE_HOSTILE : GM_CASE_PLAIN, seed);
    }
}

static const struct gm_case_op *op_named(enum gm_op op)
{
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        if (gm_case_ops[i].op == op)
            return &gm_case_ops[i];
    }
    cr_assert(false, "no case of operation %d", (int)op);
    return NULL;
}

static enum gm_status status_of_index(enum gm_op op, uint32_t index)
{
    struct gm_case c;
    test_case_init(&c, op_named(op), GM_CASE_PLAIN, 3);
    struct liar liar = {.program = c.program, .index = index};
    enum gm_status status = run_lied_to(&liar, c.program->nodes[0].output_first, 0);
    gm_case_fini(&c);
    return status;
}

Test(hostile_leaves, that_point_outside_a_table_are_refused)
{
    cr_assert_eq(status_of_index(GM_OP_EMBEDDING, 0), GM_OK);
    cr_assert_eq(status_of_index(GM_OP_EMBEDDING, 1u << 30), GM_UNTRUSTED);
    cr_assert_eq(status_of_index(GM_OP_EMBEDDING, UINT32_MAX), GM_UNTRUSTED);
    cr_assert_eq(status_of_index(GM_OP_CROSS_ENTROPY, 0), GM_OK);
    cr_assert_eq(status_of_index(GM_OP_CROSS_ENTROPY, 1u << 30), GM_UNTRUSTED);
    cr_assert_eq(status_of_index(GM_OP_CROSS_ENTROPY, UINT32_MAX), GM_OK, "left out, not outside");
}
