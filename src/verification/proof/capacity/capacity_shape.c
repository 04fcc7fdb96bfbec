/* Which chain proves most of a device, and how many of its elements are looked at. */
#include <math.h>

#include "foundations/trust/merkle/tile.h"
#include "verification/proof/capacity/capacity_memory.h"
#include "verification/proof/confidence.h"

enum {
    STEPS_MIN = 16,
    /* Drawing, mixing and hashing a matrix takes as long as so many rows of a product: 12 ns an
       element, on a core that does 70 GFLOP/s. */
    BESIDE_ROWS = 384,
    SAMPLES_MIN = 32,
    SAMPLES_MAX = 128,
    /* Operations of computing an element again, for each of its terms: 2 of the product, the rest
       of drawing one factor and mixing the other. */
    FLOPS_PER_TERM = 34,
    /* BLAKE3's for a byte that is opened: 800 of a compression for 64 bytes, and the tree above. */
    HASHING_PER_BYTE = 13,
    CHECK_SHARE = 10000,
    RECALL_NS = 50000000, /* how long a recall takes over a long line, with the broker's disk */
};

/* Bytes of an answer for one element: a chunk for every sixteen rows, each with its way up to the
   next one that is opened; the element's own; and its states (proof/answer/answer.h). */
static uint64_t element_bytes(uint32_t size)
{
    uint64_t chunks = size / GM_TILE_SIDE;
    uint64_t levels = 1;
    while (chunks >> levels != 0)
        levels++;
    return chunks * (GM_TILE_BYTES + levels * GM_HASH_SIZE) + 2 * levels * GM_HASH_SIZE +
           2 * GM_TILE_BYTES;
}

/* Operations that a check may take. */
static uint64_t check_flops(const struct gm_capacity_shape *shape)
{
    return 2 * (uint64_t)shape->size * shape->size * shape->size / CHECK_SHARE * shape->steps;
}

uint32_t gm_capacity_samples(const struct gm_capacity_shape *shape)
{
    uint64_t bytes = element_bytes(shape->size);
    uint64_t count =
        check_flops(shape) / (FLOPS_PER_TERM * (uint64_t)shape->size + HASHING_PER_BYTE * bytes);
    uint64_t fit = (GM_CAPACITY_ANSWER_MAX - (uint64_t)(shape->steps + 2) * GM_HASH_SIZE) / bytes;
    count = count < SAMPLES_MIN ? SAMPLES_MIN : count;
    count = count > SAMPLES_MAX ? SAMPLES_MAX : count;
    return (uint32_t)(count < fit ? count : fit);
}

/* Even the least number of elements may cost too much to compute again. */
static bool is_cheap(const struct gm_capacity_shape *shape)
{
    return (uint64_t)SAMPLES_MIN * FLOPS_PER_TERM * shape->size <= check_flops(shape);
}

/* Seconds of one step. */
static double step_s(uint32_t size, double flops_per_s)
{
    return 2.0 * size * size * ((double)size + BESIDE_ROWS) / flops_per_s;
}

/* Steps of matrices of this size that the time and the memory allow, if all products are kept with
   X and B beside them. */
static double steps_for(uint32_t size, double flops_per_s, double bytes, double seconds)
{
    double by_time = floor(seconds / step_s(size, flops_per_s));
    double by_memory = floor(bytes / (4.0 * size * size)) - 3.0;
    return fmin(fmin(by_time, by_memory), GM_CAPACITY_STEPS_MAX);
}

/* What the chain is expected to prove: work, or bytes. */
static double worth(enum gm_capacity_kind kind, const struct gm_capacity_shape *shape,
                    double flops_per_s)
{
    double samples = gm_capacity_samples(shape);
    if (kind == GM_CAPACITY_MEMORY) {
        double steps = samples * shape->steps / (samples + shape->steps); /* drawn, each once */
        double elapsed_ns = shape->steps * step_s(shape->size, flops_per_s) * 1e9;
        return (double)gm_capacity_memory(shape, (uint64_t)elapsed_ns, RECALL_NS, (uint64_t)steps);
    }
    return (1.0 - 2.0 * gm_confidence_missing((uint64_t)samples)) * shape->steps * shape->size *
           shape->size * shape->size;
}

bool gm_capacity_shape_for(enum gm_capacity_kind kind, uint64_t flops_per_s, uint64_t memory_bytes,
                           double seconds, struct gm_capacity_shape *out)
{
    double most = 0.0;
    for (uint32_t size = GM_CAPACITY_SIZE_MIN; size <= GM_CAPACITY_SIZE_MAX; size *= 2) {
        double steps = steps_for(size, (double)flops_per_s, (double)memory_bytes, seconds);
        if (!(steps >= STEPS_MIN))
            continue;
        const struct gm_capacity_shape shape = {size, (uint32_t)steps, GM_PROFILE_EXACT};
        double found = worth(kind, &shape, (double)flops_per_s);
        if (found <= most || !is_cheap(&shape))
            continue;
        most = found;
        *out = shape;
    }
    return most > 0.0;
}
