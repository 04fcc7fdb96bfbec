#include "verification/proof/capacity/capacity_memory.h"

#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/confidence.h"

enum { INFORMATION_BITS = 26 }; /* of the 32 of an element */

static double square_bytes(const struct gm_capacity_shape *shape)
{
    return 4.0 * shape->size * shape->size;
}

uint64_t gm_capacity_memory(const struct gm_capacity_shape *shape, uint64_t elapsed_ns,
                            uint64_t recall_ns, uint64_t step_count)
{
    if (elapsed_ns == 0 || shape->steps <= 2)
        return 0;
    double redone = ceil(2.0 * (double)recall_ns * shape->steps / (double)elapsed_ns);
    if (redone >= (double)step_count)
        return 0;
    double held = 1.0 - gm_confidence_share((uint64_t)redone, step_count);
    return (uint64_t)((shape->steps - 2) * held / 2.0 * square_bytes(shape) * INFORMATION_BITS /
                      32.0);
}

uint64_t gm_capacity_stream(const struct gm_capacity_shape *shape, uint64_t elapsed_ns)
{
    return elapsed_ns == 0
               ? 0
               : (uint64_t)(square_bytes(shape) * shape->steps / ((double)elapsed_ns * 1e-9));
}

bool gm_capacity_memory_counts(uint64_t chain_flops_per_s, uint64_t proven_flops_per_s)
{
    return proven_flops_per_s != 0 && chain_flops_per_s >= proven_flops_per_s / 2;
}

/* ---- what is asked for ---- */

static enum gm_status tiles_draw(const struct gm_audit_case *audit, struct gm_audit_tiles *out,
                                 struct gm_error *err)
{
    const struct gm_challenge_token *challenge = audit->challenge;
    struct gm_hash seed = gm_audit_seed(challenge->nonce, &challenge->attestation);
    return gm_audit_draw(audit->program, audit->task->iterations, &seed, challenge->kind,
                         challenge->samples, challenge->draw, out, err);
}

/* t, when the tile is one of P[t]; 0: it is the output's. */
static uint32_t step_of(const struct gm_program *chain, const struct gm_audit_tile *tile)
{
    return chain->nodes[tile->node].op == GM_OP_MATMUL ? (tile->node + 1) / 3 : 0;
}

enum gm_status gm_capacity_steps_drawn(const struct gm_audit_case *audit, uint64_t *count,
                                       struct gm_error *err)
{
    struct gm_audit_tiles tiles;
    uint32_t last = 2;
    *count = 0;
    GM_TRY(tiles_draw(audit, &tiles, err));
    for (uint32_t i = 0; i < tiles.count; i++) { /* ascending */
        uint32_t t = step_of(audit->program, &tiles.tiles[i]);
        *count += t > last;
        last = t > last ? t : last;
    }
    gm_audit_tiles_fini(&tiles);
    return GM_OK;
}

enum gm_status gm_capacity_recall(const struct gm_audit_case *audit,
                                  const struct gm_capacity_source *source, struct gm_hash *out,
                                  struct gm_error *err)
{
    struct gm_audit_tiles tiles;
    struct gm_blake3 hasher;
    const struct gm_program *chain = audit->program;
    const uint64_t size = chain->values[gm_capacity_product(chain, 1)].dims[0];
    const size_t columns_bytes = (size_t)size * GM_TILE_ROW_BYTES;
    GM_TRY(tiles_draw(audit, &tiles, err));
    uint8_t *columns = gm_mem_new(1, columns_bytes);
    enum gm_status status =
        columns == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory") : GM_OK;
    gm_blake3_init_derive(&hasher, GM_CAPACITY_RECALL_CONTEXT);
    for (uint32_t i = 0; i < tiles.count && status == GM_OK; i++) {
        uint32_t t = step_of(chain, &tiles.tiles[i]);
        uint64_t first = tiles.tiles[i].chunk / (size / GM_TILE_SIDE) * GM_TILE_SIDE;
        if (t < 2)
            continue;
        status =
            source->columns(source->ctx, gm_capacity_product(chain, t - 1), first, columns, err);
        gm_blake3_update(&hasher, columns, columns_bytes);
    }
    gm_mem_free(columns);
    gm_audit_tiles_fini(&tiles);
    *out = gm_blake3_final(&hasher);
    return status;
}

/* ---- from an answer ---- */

/* Chunks are tiles of 16 rows: the columns' own, from top to bottom, are the columns row after row.
 */
static enum gm_status opened_columns(void *ctx, gm_value product, uint64_t first, void *out,
                                     struct gm_error *err)
{
    const struct gm_answer_shape *shape = ctx;
    const struct gm_audit_need *need = gm_audit_need_find(&shape->needs, 0, product);
    uint8_t *to = out;
    if (need == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "an answer without the columns of a matmul");
    const uint8_t *chunk = need->data.data;
    for (uint32_t r = 0; r < need->runs.count; r++) {
        const struct gm_chunk_run *run = &need->runs.runs[r];
        for (uint64_t c = run->first; c < run->first + run->count; c++, chunk += GM_TILE_BYTES) {
            if (c % need->layout.tile_columns != first / GM_TILE_SIDE)
                continue;
            memcpy(to, chunk, GM_TILE_BYTES);
            to += GM_TILE_BYTES;
        }
    }
    return GM_OK;
}

enum gm_status gm_capacity_recall_opened(const struct gm_audit_case *audit, struct gm_bytes answer,
                                         struct gm_hash *out, struct gm_error *err)
{
    struct gm_answer_shape shape;
    struct gm_bytes states, roots;
    const struct gm_capacity_source source = {&shape, opened_columns};
    GM_TRY(gm_answer_shape_init(&shape, audit, err));
    enum gm_status status = gm_answer_decode(&shape, answer, &states, &roots, err);
    if (status == GM_OK)
        status = gm_capacity_recall(audit, &source, out, err);
    gm_answer_shape_fini(&shape);
    return status;
}
