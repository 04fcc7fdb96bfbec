/* Matrix products by register tiles. Operands are read in place where a tile's rows lie close
   enough together, else copied into panels first. */
#include "backends/common/lower/lower_vector.h"
#include "foundations/base/mem.h"

#include <assert.h>

enum {
    /* As in kernels/vector/matmul.cl and pack.cl. */
    A_IN_PLACE = 1,
    B_IN_PLACE = 2,
    BIAS = 4,
    PACK_ROWS = 16,
    PACK_TERMS = 256,

    SEGMENT = 1024, /* of the dot rule */
    /* A right operand is read where it lies if a segment of it spans at most so many floats, about
       a core's second cache, or if so few rows are computed that packing is most of the work. */
    B_SPAN_MAX = 1 << 18,
    B_ROWS_MAX = 28,
    /* Work goes segment by segment, so that what was packed is still in a cache when it is used:
       some segments at a time, where there are many, or where a launch would cost too much. */
    K_PARTS_MAX = 6,
    /* The larger of two packed operands is packed and used by parts of its lines. */
    PART_BYTES = 32 << 20,
    LAUNCHES_WANTED = 18,
    TILES_MAX = 4,   /* rows of tiles per item: they share a panel of b */
    PANELS_MAX = 32, /* panels per item: they share the rows of a */
    ITEMS_PER_UNIT = 8,
};

/* One operand on its way to the tiles. */
struct side {
    uint32_t input;
    struct gm_lower_operand of; /* row: from line to line of the tile; col: from term to term */
    uint64_t lines;             /* m or n */
    uint64_t width;             /* lines of a tile */
    bool in_place;
    uint64_t parts;
    uint64_t part_tiles; /* tiles per part */
    uint64_t scratch;    /* of one part, all matrices of the batch */
};

struct plan {
    const struct gm_tuning *tuning;
    struct gm_lowering *l;
    struct gm_lower_product product;
    struct side a, b;
    uint64_t k_parts;
    uint64_t part_terms; /* whole segments */
    uint64_t tiles;      /* rows of tiles per item */
    uint64_t panels;     /* per item */
};

/* Multiplications that make a launch worth its while; that make tiles worth theirs. */
static const uint64_t LAUNCH_WORK = UINT64_C(1) << 26, TILE_WORK = 512;

static uint64_t tiles_of(const struct side *side)
{
    return gm_u64_divide_up(side->lines, side->width);
}

static void choose_paths(struct plan *p)
{
    const struct gm_lower_product *product = &p->product;
    p->a.in_place = product->a.col == 1 && product->m >= p->a.width;
    uint64_t span = gm_u64_min(product->k, SEGMENT) * product->b.row;
    p->b.in_place = product->b.col == 1 && product->n >= p->b.width &&
                    (span <= B_SPAN_MAX || product->m <= B_ROWS_MAX);
}

static void choose_k_parts(struct plan *p)
{
    const struct gm_lower_product *product = &p->product;
    uint64_t segments = gm_u64_divide_up(product->k, SEGMENT);
    uint64_t work = product->m * product->n * product->batch * SEGMENT;
    uint64_t least = gm_u64_divide_up(LAUNCH_WORK, work); /* segments in a part */
    uint64_t parts = gm_u64_min(gm_u64_divide_up(segments, least), K_PARTS_MAX);
    p->part_terms = gm_u64_divide_up(segments, parts) * SEGMENT;
    p->k_parts = gm_u64_divide_up(product->k, p->part_terms);
    p->part_terms = gm_u64_min(p->part_terms, product->k);
}

/* Only one operand may come in parts: the other is then packed once for them all. */
static void choose_parts(struct plan *p)
{
    struct side *sides[] = {&p->a, &p->b};
    struct side *larger = p->a.lines > p->b.lines ? &p->a : &p->b;
    uint64_t parts_max = (LAUNCHES_WANTED / p->k_parts - 1) / 2;
    if (larger->in_place)
        larger = larger == &p->a ? &p->b : &p->a;
    for (uint32_t i = 0; i < 2; i++) {
        struct side *side = sides[i];
        uint64_t tiles = tiles_of(side);
        uint64_t tile_bytes = side->width * p->part_terms * sizeof(float);
        uint64_t parts = 1;
        if (side == larger && !side->in_place && p->product.batch == 1)
            parts = gm_u64_min(gm_u64_min(gm_u64_divide_up(tiles * tile_bytes, PART_BYTES), tiles),
                               parts_max);
        side->part_tiles = gm_u64_divide_up(gm_u64_divide_up(tiles, parts), p->tiles) * p->tiles;
        side->parts = gm_u64_divide_up(tiles, side->part_tiles);
        if (!side->in_place)
            side->scratch = gm_lower_scratch_new(p->l, side->part_tiles * side->width *
                                                           p->part_terms * p->product.batch);
    }
}

/* Few large items while there are many; smaller ones where units would wait. */
static void choose_items(struct plan *p)
{
    uint64_t wanted = (uint64_t)ITEMS_PER_UNIT * p->tuning->compute_units;
    uint64_t tiles = tiles_of(&p->a);
    uint64_t panels = tiles_of(&p->b);
    p->tiles = TILES_MAX;
    p->panels = PANELS_MAX;
    while (p->panels > 1 && gm_u64_divide_up(tiles, p->tiles) *
                                    gm_u64_divide_up(panels, p->panels) * p->product.batch <
                                wanted)
        p->panels--;
    while (p->tiles > 1 && gm_u64_divide_up(tiles, p->tiles) * panels * p->product.batch < wanted)
        p->tiles--;
}

/* A rectangle of the work. */
struct part {
    uint64_t a, b; /* numbers of the sides' parts */
    uint64_t k_first, k_last;
};

static void pack(const struct plan *p, const struct side *side, uint64_t number,
                 const struct part *part)
{
    if (side->in_place)
        return;
    uint64_t first = number * side->part_tiles * side->width;
    uint64_t lines = gm_u64_min(side->lines - first, side->part_tiles * side->width);
    uint64_t terms = part->k_last - part->k_first;
    bool by_rows = side->of.row == 1;
    if (by_rows)
        gm_lower_launch(p->l, GM_KERNEL_vector_pack_rows, gm_u64_divide_up(terms, PACK_ROWS),
                        p->product.batch);
    else
        gm_lower_launch(p->l, GM_KERNEL_vector_pack_lines, gm_u64_divide_up(lines, side->width),
                        gm_u64_divide_up(terms, PACK_TERMS) * p->product.batch);
    gm_lower_in(p->l, side->input);
    gm_lower_scratch(p->l, side->scratch);
    gm_lower_u64(p->l, first * side->of.row + part->k_first * side->of.col);
    gm_lower_u64(p->l, lines);
    gm_lower_u64(p->l, terms);
    gm_lower_u64(p->l, by_rows ? side->of.col : side->of.row);
    if (!by_rows) {
        gm_lower_u64(p->l, 1); /* matrices lie one after the other */
        gm_lower_u64(p->l, 0);
    }
    gm_lower_u64(p->l, side->of.size);
    gm_lower_u64(p->l, side->width);
}

static void append_operand(const struct plan *p, const struct side *side)
{
    if (side->in_place)
        gm_lower_in(p->l, side->input);
    else
        gm_lower_scratch(p->l, side->scratch);
}

/* From matrix to matrix of the batch. */
static uint64_t size_of(const struct side *side, const struct part *part)
{
    if (side->in_place)
        return side->of.size;
    return tiles_of(side) * side->width * (part->k_last - part->k_first);
}

static void multiply(const struct plan *p, const struct part *part)
{
    const struct gm_lower_product *product = &p->product;
    const struct side *a = &p->a;
    const struct side *b = &p->b;
    uint64_t tile_base = part->a * a->part_tiles;
    uint64_t panel_base = part->b * b->part_tiles;
    uint64_t tiles = gm_u64_min(tiles_of(a) - tile_base, a->part_tiles);
    uint64_t panels = gm_u64_min(tiles_of(b) - panel_base, b->part_tiles);
    gm_lower_launch(p->l, GM_KERNEL_vector_matmul, gm_u64_divide_up(tiles, p->tiles),
                    gm_u64_divide_up(panels, p->panels) * product->batch);
    append_operand(p, a);
    append_operand(p, b);
    gm_lower_in(p->l, product->has_bias ? 2 : 0);
    gm_lower_out(p->l, 0);
    const uint64_t numbers[] = {product->m,   product->n,       product->k, part->k_first,
                                part->k_last, a->of.row,        a->of.col,  size_of(a, part),
                                b->of.col,    size_of(b, part), p->tiles,   p->panels,
                                tile_base,    panel_base,       panels};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        gm_lower_u64(p->l, numbers[i]);
    gm_lower_u32(p->l, (a->in_place ? A_IN_PLACE : 0) | (b->in_place ? B_IN_PLACE : 0) |
                           (product->has_bias ? BIAS : 0));
}

static void lower_part(const struct plan *p, struct part *part)
{
    for (part->a = 0; part->a < p->a.parts; part->a++) {
        pack(p, &p->a, part->a, part);
        for (part->b = 0; part->b < p->b.parts; part->b++) {
            if (part->a == 0)
                pack(p, &p->b, part->b, part);
            multiply(p, part);
        }
    }
}

bool gm_lower_vector_matmul(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct gm_lower_product product = gm_lower_product(l);
    if (product.m * product.n * product.batch * product.k < TILE_WORK)
        return false;
    struct plan p = {.tuning = tuning, .l = l, .product = product};
    const struct gm_tuning_vector *v = &tuning->vector;
    p.a = (struct side){.input = 0, .of = product.a, .lines = product.m, .width = v->rows};
    /* A line of the right operand is a column. */
    p.b = (struct side){.input = 1,
                        .of = {product.b.col, product.b.row, product.b.size},
                        .lines = product.n,
                        .width = (uint64_t)v->width * v->count};
    choose_paths(&p);
    choose_items(&p);
    choose_k_parts(&p);
    choose_parts(&p);
    for (uint64_t i = 0; i < p.k_parts; i++) {
        struct part part = {.k_first = i * p.part_terms};
        part.k_last = gm_u64_min(part.k_first + p.part_terms, product.k);
        lower_part(&p, &part);
    }
    return true;
}
