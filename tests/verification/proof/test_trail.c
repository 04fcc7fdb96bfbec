/* Tests how an audit samples tiles along the "trail" of values from which a tile is computed: which
   values are on it, and that an independent implementation draws the same tiles. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "gm_test.h"
#include "verification/proof/audit/audit_trail.h"

enum { ROWS = 256, SIDE = 48, ITERATIONS = 3 };

/* Builds a program with each case that the trail's walk has a rule for: sums, a matmul's two
   factors, statistics of logits, and a carried value. `commits` has each operation's commit
   bits. */
static struct gm_program *small_program(const uint8_t *commits)
{
    const uint64_t x_dims[2] = {ROWS, SIDE}, w_dims[2] = {SIDE, SIDE}, y_dims[1] = {ROWS};
    const uint64_t plain[3] = {0, 0, 0}, left[3] = {1, 0, 0}, right[3] = {0, 1, 0};
    const uint64_t one = gm_attr_from_f32(1), rate = gm_attr_from_f32(0.01f);
    const uint64_t scalar[1] = {1};
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    struct gm_builder *b = gm_builder_new();
    gm_value w =
        gm_builder_input(b, GM_SOURCE_TENSOR, "w", gm_tensor_desc_make(GM_DTYPE_F32, 2, w_dims));
    gm_value x =
        gm_builder_input(b, GM_SOURCE_DATA, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, x_dims));
    gm_value y =
        gm_builder_input(b, GM_SOURCE_DATA, "y", gm_tensor_desc_make(GM_DTYPE_U32, 1, y_dims));
#define NODE(op, attrs, ...)                                                                       \
    gm_builder_node(b, op, sizeof((gm_value[]){__VA_ARGS__}) / sizeof(gm_value),                   \
                    (gm_value[]){__VA_ARGS__}, attrs, 0, NULL)
    gm_value h = NODE(GM_OP_MATMUL, plain, x, w);
    gm_value r = NODE(GM_OP_RELU, NULL, h);
    gm_value g = NODE(GM_OP_MATMUL, plain, r, w);
    gm_value s = NODE(GM_OP_ADD, NULL, g, h);
    gm_value t = NODE(GM_OP_MATMUL, plain, s, w);
    gm_value loss = NODE(GM_OP_CROSS_ENTROPY, NULL, t, y);
    gm_value unit = gm_builder_node(b, GM_OP_FILL, 0, NULL, &one, 1, scalar);
    gm_value dt = NODE(GM_OP_CROSS_ENTROPY_GRAD, NULL, t, y, loss + 2, loss + 3, unit);
    gm_value ds = NODE(GM_OP_MATMUL, right, dt, w);
    gm_value dw = NODE(GM_OP_MATMUL, left, s, dt);
    gm_value step = NODE(GM_OP_SCALE, &rate, dw);
    gm_value next = NODE(GM_OP_SUB, NULL, w, step);
#undef NODE
    gm_builder_output(b, "w", next);
    gm_builder_output(b, "ds", ds);
    gm_builder_carry(b, 0, 0);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit = commits[n];
    return program;
}

static void put_tiles(struct gm_buf *text, const struct gm_audit_tiles *tiles)
{
    char line[128];
    for (uint32_t i = 0; i < tiles->count; i++) {
        const struct gm_audit_tile *t = &tiles->tiles[i];
        int n =
            snprintf(line, sizeof line, "%llu %u %u %llu %u\n", (unsigned long long)t->iteration,
                     t->node, t->output, (unsigned long long)t->chunk, t->strip);
        gm_buf_append(text, line, (size_t)n);
    }
}

/*                                h  r  g  s  t  loss unit dt ds dw step next */
static const uint8_t COMMITS[] = {1, 0, 1, 1, 1, 12, 0, 0, 1, 1, 0, 1};

/* Compares the sampled tiles with a golden file, which holds the program in hexadecimal and the
   tiles that tests/verification/proof/foreign/trail.py drew. */
static void expect_golden(const char *path, enum gm_challenge_draw draw)
{
    struct gm_program *program = small_program(COMMITS);
    struct gm_error err = {.text = ""};
    struct gm_buf bytes, text, golden;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    gm_buf_init(&text, 1 << 16);
    gm_buf_init(&golden, 1 << 16);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    for (size_t i = 0; i < bytes.size_bytes; i++) {
        char hex[3];
        (void)snprintf(hex, sizeof hex, "%02x", bytes.data[i]);
        gm_buf_append(&text, hex, 2);
    }
    gm_buf_append(&text, "\n", 1);
    for (uint8_t number = 1; number <= 12; number++) {
        struct gm_audit_tiles tiles;
        struct gm_hash seed;
        char line[64];
        memset(seed.bytes, number, sizeof seed.bytes);
        cr_assert_eq(
            gm_audit_draw(program, ITERATIONS, &seed, GM_CHALLENGE_TILES, 3, draw, &tiles, &err),
            GM_OK, "%s", err.text);
        int n = snprintf(line, sizeof line, "draw %d %d %d\n", number, ITERATIONS, 3);
        gm_buf_append(&text, line, (size_t)n);
        put_tiles(&text, &tiles);
        gm_audit_tiles_fini(&tiles);
    }
    cr_assert_eq(gm_file_read(path, &golden, &err), GM_OK, "%s", err.text);
    cr_assert(gm_bytes_equal(gm_buf_view(&text), gm_buf_view(&golden)), "drew\n%.*s",
              (int)text.size_bytes, (const char *)text.data);
    gm_buf_fini(&bytes);
    gm_buf_fini(&text);
    gm_buf_fini(&golden);
    gm_program_free(program);
}

Test(trail, is_the_one_that_others_draw)
{
    expect_golden(GM_GOLDEN "/audit_trail.txt", GM_CHALLENGE_BY_TRAIL);
}

Test(trail, of_outputs_is_the_one_that_others_draw)
{
    expect_golden(GM_GOLDEN "/audit_outputs.txt", GM_CHALLENGE_BY_OUTPUTS);
}

/* The extra tiles for the outputs must not displace any, so that a job's bound on wrong work and
   the test for skipped work see the same tiles as without them. */
Test(trail, tiles_for_the_outputs_are_marked_and_take_none_away)
{
    struct gm_program *program = small_program(COMMITS);
    for (uint8_t number = 0; number < 30; number++) {
        const enum gm_challenge_kind kind = (enum gm_challenge_kind)(1 + number % 3);
        const struct gm_hash seed = {{number}};
        struct gm_audit_tiles without;
        struct gm_audit_tiles with;
        uint32_t same = 0;
        cr_assert_eq(gm_audit_draw(program, ITERATIONS, &seed, kind, 3, GM_CHALLENGE_BY_TRAIL,
                                   &without, NULL),
                     GM_OK);
        cr_assert_eq(gm_audit_draw(program, ITERATIONS, &seed, kind, 3, GM_CHALLENGE_BY_OUTPUTS,
                                   &with, NULL),
                     GM_OK);
        for (uint32_t i = 0; i < with.count; i++) {
            if (with.tiles[i].for_outputs)
                continue;
            cr_assert_lt(same, without.count);
            cr_assert_eq(gm_audit_tiles_order(&with.tiles[i], &without.tiles[same++]), 0);
        }
        cr_assert(same == without.count && with.count > same);
        cr_assert(with.whole == without.whole && with.whole_node == without.whole_node);
        gm_audit_tiles_fini(&without);
        gm_audit_tiles_fini(&with);
    }
    gm_program_free(program);
}
