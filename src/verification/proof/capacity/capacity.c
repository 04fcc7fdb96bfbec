#include "verification/proof/capacity/capacity.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/tile.h"
#include "verification/proof/confidence.h"

static gm_value uniform(struct gm_builder *builder, gm_value seed, uint64_t stream, uint64_t size)
{
    const uint64_t attrs[] = {stream, gm_attr_from_f32(-1.0f), gm_attr_from_f32(1.0f)};
    const uint64_t dims[] = {size, size};
    return gm_builder_node(builder, GM_OP_RANDOM_UNIFORM, 1, &seed, attrs, 2, dims);
}

/* P[t] from X[t-1]. */
static gm_value product(struct gm_builder *builder, gm_value x, gm_value b)
{
    const uint64_t trans_a[] = {1, 0, 0};
    const gm_value operands[] = {x, b};
    return gm_builder_node(builder, GM_OP_MATMUL, 2, operands, trans_a, 0, NULL);
}

static gm_value mix(struct gm_builder *builder, gm_value p, gm_value seed, uint64_t stream)
{
    const gm_value operands[] = {p, seed};
    return gm_builder_node(builder, GM_OP_MIX, 2, operands, &stream, 0, NULL);
}

static enum gm_status shape_check(const struct gm_capacity_shape *shape, struct gm_error *err)
{
    if (shape->size < GM_CAPACITY_SIZE_MIN || shape->size > GM_CAPACITY_SIZE_MAX ||
        shape->size % GM_TILE_SIDE != 0)
        return gm_error_set(err, GM_INVALID,
                            "a chain of matrices of size %" PRIu32
                            ", expected a multiple of 16 from %d to %d",
                            shape->size, GM_CAPACITY_SIZE_MIN, GM_CAPACITY_SIZE_MAX);
    if (shape->steps < 1 || shape->steps > GM_CAPACITY_STEPS_MAX)
        return gm_error_set(err, GM_INVALID, "a chain of %" PRIu32 " steps, expected 1 to %d",
                            shape->steps, GM_CAPACITY_STEPS_MAX);
    if (shape->profile != GM_PROFILE_EXACT && !gm_profile_is_tensor(shape->profile))
        return gm_error_set(err, GM_INVALID, "a chain under a profile that cannot be checked");
    return GM_OK;
}

enum gm_status gm_capacity_program(const struct gm_capacity_shape *shape, struct gm_program **out,
                                   struct gm_error *err)
{
    GM_TRY(shape_check(shape, err));
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a matmul chain");
    const uint64_t words = 2;
    gm_value seed = gm_builder_input(builder, GM_SOURCE_SEED, "seed",
                                     gm_tensor_desc_make(GM_DTYPE_U32, 1, &words));
    gm_value x = uniform(builder, seed, 0, shape->size);
    gm_value p = GM_VALUE_NONE;
    for (uint32_t t = 1; t <= shape->steps; t++) {
        p = product(builder, x, uniform(builder, seed, t, shape->size));
        x = mix(builder, p, seed, (uint64_t)shape->steps + t);
    }
    const uint64_t strip[] = {0, GM_TILE_SIDE};
    gm_builder_output(builder, "strip",
                      gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &p, strip, 0, NULL));
    GM_TRY(gm_builder_finish(builder, out, err));
    gm_program_profile_set(*out, shape->profile);
    return GM_OK;
}

/* Three operations a step, B[t], P[t] and X[t], after X[0]. */
gm_value gm_capacity_product(const struct gm_program *chain, uint32_t t)
{
    const struct gm_node *node = &chain->nodes[3 * t - 1];
    assert(node->op == GM_OP_MATMUL);
    return node->output_first;
}

uint64_t gm_capacity_seed(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                          const struct gm_key_public *worker, const struct gm_key_public *broker)
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, GM_CAPACITY_SEED_CONTEXT);
    gm_blake3_update(&hasher, nonce, GM_TOKEN_NONCE_BYTES);
    gm_blake3_update(&hasher, worker->bytes, sizeof worker->bytes);
    gm_blake3_update(&hasher, broker->bytes, sizeof broker->bytes);
    struct gm_hash hash = gm_blake3_final(&hasher);
    return gm_load_u64(hash.bytes);
}

uint64_t gm_capacity_rate(uint64_t flops, uint64_t elapsed_ns, uint64_t tile_count)
{
    double share = 1.0 - 2.0 * gm_confidence_missing(tile_count);
    if (share <= 0.0 || elapsed_ns == 0)
        return 0;
    double rate = share * (double)flops / ((double)elapsed_ns * 1e-9);
    return rate < 0x1p63 ? (uint64_t)rate : UINT64_MAX;
}
