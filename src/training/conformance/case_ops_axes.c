/* How to draw a case of an elementwise function, of broadcasting, and of a sum along an axis. */
#include "kernels/num/broadcast.h"
#include "training/conformance/case_make.h"

static void matrix_input(struct gm_case *c, enum gm_fill fill, uint64_t limit)
{
    const uint64_t rows = gm_case_dim(c, 5, 9);
    gm_case_input(c, fill, limit, DIMS(rows, gm_case_dim(c, 70, 1100)));
}

void gm_case_make_log(struct gm_case *c)
{
    matrix_input(c, GM_FILL_POSITIVE, 0);
}

void gm_case_make_power(struct gm_case *c)
{
    static const float exponents[] = {0.5f, -0.5f, -1.5f, 2.5f, 0.3f};
    matrix_input(c, GM_FILL_POSITIVE, 0);
    gm_case_attr_f32(c, exponents[c->seed % (sizeof exponents / sizeof *exponents)]);
}

void gm_case_make_sine(struct gm_case *c)
{
    matrix_input(c, GM_FILL_NORMAL, 0);
    gm_case_attr(c, c->seed % 2);
}

void gm_case_make_convert(struct gm_case *c)
{
    matrix_input(c, c->seed % 3 == 0 ? GM_FILL_TARGET : GM_FILL_NORMAL, 1 << 25);
    gm_case_attr(c, c->seed % 3 == 1);
}

static void dims_set(struct gm_case *c, uint64_t rows, uint64_t cols)
{
    c->dim_count = 2;
    c->dims[0] = rows;
    c->dims[1] = cols;
}

struct broadcast {
    uint64_t rows, cols, v_rows, v_cols;
};

/* Draws the shapes, and adds the attributes that the three operations share. */
static struct broadcast broadcast_draw(struct gm_case *c)
{
    const uint64_t outer = gm_draw_range(&c->draw, 1, 2), a = gm_draw_range(&c->draw, 1, 3);
    const uint64_t count = gm_case_dim(c, 4, 17), inner = gm_draw_range(&c->draw, 1, 3);
    const uint64_t cols = gm_case_dim(c, 20, 300), narrow = gm_draw_u32(&c->draw) % 2;
    gm_case_attr(c, count);
    gm_case_attr(c, inner);
    gm_case_attr(c, narrow);
    return (struct broadcast){outer * a * count * inner, cols, a * inner, narrow ? 1 : cols};
}

void gm_case_make_repeat(struct gm_case *c)
{
    const struct broadcast s = broadcast_draw(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.v_rows, s.v_cols));
    dims_set(c, s.rows, s.cols);
}

static void operands_draw(struct gm_case *c, enum gm_fill fill, uint64_t attr)
{
    const struct broadcast s = broadcast_draw(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.rows, s.cols));
    gm_case_input(c, fill, 0, DIMS(s.v_rows, s.v_cols));
    gm_case_attr(c, attr);
}

void gm_case_make_combine(struct gm_case *c)
{
    const uint64_t how = c->seed % GM_COMBINE_KEEP;
    operands_draw(c, how == GM_COMBINE_DIV ? GM_FILL_POSITIVE : GM_FILL_NORMAL, how);
}

void gm_case_make_keep(struct gm_case *c)
{
    operands_draw(c, GM_FILL_NORMAL, GM_COMBINE_KEEP);
}

void gm_case_make_compare(struct gm_case *c)
{
    operands_draw(c, GM_FILL_NORMAL, gm_draw_range(&c->draw, 0, 15));
    if (c->fault.status == GM_OK) /* One pair is equal. */
        *(float *)c->inputs[0].data = *(float *)c->inputs[1].data;
}

void gm_case_make_sum_axis(struct gm_case *c)
{
    const uint64_t a = gm_draw_range(&c->draw, 1, 3), inner = gm_draw_range(&c->draw, 1, 3);
    const uint64_t count = gm_case_dim(c, 9, 2100), cols = gm_case_dim(c, 20, 33);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a * count * inner, cols));
    gm_case_attr(c, count);
    gm_case_attr(c, inner);
    dims_set(c, a * inner, cols);
}

void gm_case_make_sum_cols(struct gm_case *c)
{
    const uint64_t rows = gm_case_dim(c, 9, 17);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, gm_case_dim(c, 70, 8200)));
}

/* An eighth of the taps does not exist. The second table only has the right shape. */
void gm_case_make_resample(struct gm_case *c)
{
    const uint64_t a = gm_draw_range(&c->draw, 1, 3), inner = gm_draw_range(&c->draw, 1, 3);
    const uint64_t before = gm_case_dim(c, 9, 65), after = gm_case_dim(c, 9, 33);
    const uint64_t cols = gm_case_dim(c, 20, 65);
    const uint64_t taps = c->flavour == GM_CASE_LARGE ? 1030 : gm_draw_range(&c->draw, 1, 5);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a * before * inner, cols));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(after, 2 * taps));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(before, 2));
    float *table = c->inputs[1].data;
    for (uint64_t i = 0; c->fault.status == GM_OK && i < after * taps; i++) {
        const uint32_t kind = gm_draw_u32(&c->draw) % 16;
        if (kind > 0)
            table[2 * i] = kind == 1 ? -1.0f : (float)gm_draw_range(&c->draw, 0, before - 1);
    }
    gm_case_attr(c, inner);
    dims_set(c, a * after * inner, cols);
}
