#include "verification/proof/part/part_planes.h"

enum { ROWS_MAX = 16 }; /* of a lone plane that run one by one */

struct gm_part_planes gm_part_planes_of(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    uint64_t h = part->outputs[part->output].dims[2];
    uint64_t last = w->row_first + w->row_count - 1;
    struct gm_part_planes p = {.first = w->row_first / h, .row_count = h};
    p.count = last / h + 1 - p.first;
    if (p.count == 1) {
        p.row_first = w->row_first % h;
        p.row_count = w->row_count;
    }
    return p;
}

struct gm_part_planes gm_part_planes_samples(const struct gm_part *part, struct gm_part_planes p)
{
    uint64_t channels = part->outputs[part->output].dims[1];
    uint64_t sample = p.first / channels;
    uint64_t samples = (p.first + p.count - 1) / channels + 1 - sample;
    if (samples > 1) {
        p.first = sample * channels;
        p.count = samples * channels;
    }
    return p;
}

static const struct gm_tensor_desc *image(const struct gm_part *part, uint32_t slot)
{
    return part->inputs[slot];
}

void gm_part_planes_take(struct gm_part *part, uint32_t slot, uint64_t first, uint64_t count,
                         uint64_t row, uint64_t rows)
{
    uint64_t w = image(part, slot)->dims[3];
    uint64_t plane = image(part, slot)->dims[2] * w;
    struct gm_region region = {first, count, row * w, rows * w};
    struct gm_part_operand *operand = gm_part_operand(part, slot, region, 0, row * w);
    operand->view_cols = plane;
    operand->at_cols = plane;
}

void gm_part_planes_take_cols(struct gm_part *part, uint32_t slot, uint64_t rows, uint64_t first,
                              uint64_t count)
{
    struct gm_part_operand *operand =
        gm_part_operand(part, slot, gm_part_cols(rows, first, count), 0, 0);
    operand->view_cols = gm_tensor_count(image(part, slot)) / rows;
    operand->at_cols = count;
}

uint64_t gm_part_planes_run(struct gm_part *part, uint32_t launch, uint64_t base)
{
    const struct gm_region *want = &part->wanted;
    uint64_t w = part->outputs[part->output].dims[3];
    struct gm_part_planes p = gm_part_planes_of(part);
    if (p.count == 1 && p.row_count <= ROWS_MAX && want->col_count < w) {
        for (uint64_t row = p.row_first; row < p.row_first + p.row_count; row++)
            gm_part_run(part, launch, row * w + want->col_first, want->col_count, p.first - base,
                        1);
        return p.row_count * want->col_count;
    }
    gm_part_run(part, launch, p.row_first * w, p.row_count * w, p.first - base, p.count);
    return p.row_count * w * p.count;
}
