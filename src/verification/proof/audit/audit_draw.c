/* The draw. Its randomness is a line of 64-bit words: block i is BLAKE3 in derive-key mode over the
   seed and i as 8 little-endian bytes, four words each, little-endian. A number below n is the
   first word of the line, modulo n, that lies below the largest multiple of n: no number is
   likelier than another. */
#include "verification/proof/audit/audit.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "verification/proof/audit/audit_group.h"
#include "verification/proof/audit/audit_limit.h"
#include "verification/proof/audit/audit_need.h"
#include "verification/proof/audit/audit_trail.h"
#include "verification/proof/cone/cone.h"
#include "verification/proof/operation.h"

#define DRAW_CONTEXT "gradmill 2026-11-22 audit draw 1"

enum { WORDS = GM_HASH_SIZE / 8, TRIES_PER_SAMPLE = 16 };

struct draw {
    struct gm_audit_view view;
    struct gm_audit_groups groups;
    uint64_t iterations;
    enum gm_challenge_kind kind;
    enum gm_challenge_draw version; /* without GM_CHALLENGE_BOUNDED */
    struct gm_audit_limits limits;  /* of the tiles that are added from now on */
    struct gm_effort *effort;
    bool for_outputs; /* of the tiles that are added from now on */
    struct gm_audit_tiles *out;
    uint32_t capacity;              /* of out->tiles */
    uint8_t seed[GM_HASH_SIZE + 8]; /* and the number of the block */
    uint64_t block;
    struct gm_hash words;
    uint32_t used; /* of the block's words */
};

static uint64_t next_word(struct draw *d)
{
    if (d->used == WORDS) {
        gm_store_u64(d->seed + GM_HASH_SIZE, d->block++);
        d->words = gm_blake3_derive(DRAW_CONTEXT, d->seed, sizeof d->seed);
        d->used = 0;
    }
    return gm_load_u64(d->words.bytes + 8 * d->used++);
}

static uint64_t next_below(struct draw *d, uint64_t limit)
{
    /* 2^64 mod limit words at the end of the range would favour small numbers. */
    uint64_t spare = (UINT64_MAX % limit + 1) % limit;
    uint64_t word;
    do
        word = next_word(d);
    while (word > UINT64_MAX - spare);
    return word % limit;
}

static enum gm_status append(struct draw *d, const struct gm_audit_tile *tile, struct gm_error *err)
{
    if (d->out->count == d->capacity) {
        uint32_t capacity = d->capacity == 0 ? 64 : 2 * d->capacity;
        struct gm_audit_tile *grown = gm_mem_resize(d->out->tiles, capacity, sizeof *grown);
        if (grown == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
        d->out->tiles = grown;
        d->capacity = capacity;
    }
    d->out->tiles[d->out->count] = *tile;
    d->out->tiles[d->out->count++].for_outputs = d->for_outputs;
    return GM_OK;
}

static enum gm_status add(struct draw *d, const struct gm_audit_tile *tile, bool *taken,
                          struct gm_error *err)
{
    enum gm_audit_tile_class found;
    GM_TRY(gm_audit_tile_classify(d->view.program, tile, d->limits, d->effort, &found, err));
    *taken = found != GM_AUDIT_TILE_TOO_EXPENSIVE;
    return *taken ? append(d, tile, err) : GM_OK;
}

/* Which strip of the tile's chunk, or element: a word is drawn where there is a choice. */
static uint32_t next_strip(struct draw *d, const struct gm_audit_tile *tile)
{
    const struct gm_program *program = d->view.program;
    gm_value value = program->nodes[tile->node].output_first + tile->output;
    while (d->kind == GM_CHALLENGE_ELEMENTS &&
           gm_cone_strip_exists(program, value, tile->chunk, GM_CONE_ELEMENTS)) {
        uint32_t strip = GM_CONE_ELEMENTS + (uint32_t)next_below(d, GM_TILE_BYTES / 4);
        if (gm_cone_strip_exists(program, value, tile->chunk, strip))
            return strip;
    }
    uint32_t strips = gm_cone_strips(program, value, tile->chunk);
    return strips > 1 ? (uint32_t)next_below(d, strips) : 0;
}

/* One sample: a group by weight, an iteration, a chunk. A dear one is drawn again; what is dear in
   all tries is left out. */
static enum gm_status draw_sample(struct draw *d, struct gm_error *err)
{
    const struct gm_audit_groups *groups = &d->groups;
    for (int i = 0; i < TRIES_PER_SAMPLE; i++) {
        bool taken;
        uint64_t at = next_below(d, groups->groups[groups->count - 1].weight_end);
        const struct gm_audit_group *group = gm_audit_group_at(groups, at);
        struct gm_audit_tile tile = {.node = group->node};
        tile.iteration = next_below(d, d->iterations);
        gm_audit_group_chunk(&d->view, group, next_below(d, group->chunk_count), &tile.output,
                             &tile.chunk);
        tile.strip = next_strip(d, &tile);
        GM_TRY(add(d, &tile, &taken, err));
        if (taken)
            return GM_OK;
    }
    d->out->left_out++;
    return GM_OK;
}

static enum gm_status draw_full_set(struct draw *d, struct gm_error *err)
{
    const struct gm_program *program = d->view.program;
    for (uint64_t t = 0; t < d->iterations; t++) {
        for (uint32_t g = 0; g < d->groups.count; g++) {
            uint32_t node = d->groups.groups[g].node;
            for (uint32_t j = 0; j < gm_op_find(program->nodes[node].op)->output_count; j++) {
                bool taken;
                if (!gm_audit_committed(program, node, j))
                    continue;
                const struct gm_tensor_desc *desc =
                    &program->values[program->nodes[node].output_first + j];
                struct gm_audit_tile tile = {.iteration = t, .node = node, .output = j};
                tile.chunk = next_below(d, gm_tensor_layout_of(desc).tile_count);
                tile.strip = next_strip(d, &tile);
                GM_TRY(add(d, &tile, &taken, err));
                d->out->left_out += !taken;
            }
        }
    }
    return GM_OK;
}

/* A whole product, by weight among those that qualify; none when there is none. */
static void draw_operation(struct draw *d)
{
    uint64_t all = 0;
    for (uint32_t g = 0; g < d->groups.count; g++) {
        if (gm_operation_qualifies(&d->view, d->groups.groups[g].node))
            all += d->groups.groups[g].weight;
    }
    if (all == 0)
        return;
    uint64_t at = next_below(d, all);
    d->out->whole = true;
    d->out->whole_iteration = next_below(d, d->iterations);
    for (uint32_t g = 0;; g++) {
        const struct gm_audit_group *group = &d->groups.groups[g];
        if (!gm_operation_qualifies(&d->view, group->node))
            continue;
        d->out->whole_node = group->node;
        if (at < group->weight)
            return;
        at -= group->weight;
    }
}

int gm_audit_tiles_order(const struct gm_audit_tile *a, const struct gm_audit_tile *b)
{
    if (a->iteration != b->iteration)
        return a->iteration < b->iteration ? -1 : 1;
    if (a->node != b->node)
        return a->node < b->node ? -1 : 1;
    if (a->output != b->output)
        return a->output < b->output ? -1 : 1;
    if (a->chunk != b->chunk)
        return a->chunk < b->chunk ? -1 : 1;
    return a->strip < b->strip ? -1 : a->strip > b->strip;
}

static int compare(const void *a, const void *b)
{
    return gm_audit_tiles_order(a, b);
}

static void sort(struct gm_audit_tiles *out)
{
    uint32_t kept = 0;
    if (out->count == 0)
        return;
    qsort(out->tiles, out->count, sizeof *out->tiles, compare);
    for (uint32_t i = 1; i < out->count; i++) {
        if (compare(&out->tiles[kept], &out->tiles[i]) != 0)
            out->tiles[++kept] = out->tiles[i];
        else if (!out->tiles[i].for_outputs)
            out->tiles[kept].for_outputs = false;
    }
    out->count = kept + 1;
}

/* ---- the trail of the first sample ---- */

static bool is_drawn(const struct draw *d, const struct gm_audit_value *at)
{
    for (uint32_t i = 0; i < d->out->count; i++) {
        const struct gm_audit_tile *tile = &d->out->tiles[i];
        if (tile->iteration == at->iteration &&
            d->view.program->nodes[tile->node].output_first + tile->output == at->value)
            return true;
    }
    return false;
}

static struct gm_audit_tile tile_of(const struct draw *d, const struct gm_audit_value *at)
{
    uint32_t node = d->view.producers[at->value];
    return (struct gm_audit_tile){.iteration = at->iteration,
                                  .node = node,
                                  .output = at->value - d->view.program->nodes[node].output_first};
}

/* A place on a line. */
struct place {
    uint64_t at;
    uint64_t last; /* of the line's places */
};

/* Cuts the line into `count` parts, the last maybe shorter; says in which the place lies, and makes
   that part the line. */
static uint64_t part_of(struct place *place, uint64_t count)
{
    if (count == 1)
        return 0;
    uint64_t size = place->last / count + 1;
    uint64_t part = place->at / size;
    *place = (struct place){place->at % size, size - 1};
    return part;
}

/* The tile as far into the value as `place` is into all words: of values with as many rows the same
   rows, so that lies about other samples in each value do not hide one behind the other. */
static struct gm_audit_tile tile_at(const struct draw *d, const struct gm_audit_value *at,
                                    uint64_t place)
{
    const struct gm_program *program = d->view.program;
    struct place rest = {place, UINT64_MAX};
    struct gm_audit_tile tile = tile_of(d, at);
    tile.chunk = part_of(&rest, gm_tensor_layout_of(&program->values[at->value]).tile_count);
    tile.strip = (uint32_t)part_of(&rest, gm_cone_strips(program, at->value, tile.chunk));
    return tile;
}

/* Statistics of logits that the tile takes as given, row by row. */
static enum gm_status find_statistics(const struct draw *d, const struct gm_audit_tile *tile,
                                      gm_value found[static 2], uint32_t *found_count,
                                      struct gm_error *err)
{
    const struct gm_program *program = d->view.program;
    const gm_value reader = program->nodes[tile->node].output_first + tile->output;
    const uint64_t rows = gm_tensor_rows(&program->values[reader]);
    struct gm_cone *cone;
    uint32_t count;
    *found_count = 0;
    GM_TRY(gm_cone_outline_new(program, reader, tile->chunk, tile->strip, GM_CONE_WHOLE, d->effort,
                               &cone, err));
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    for (uint32_t i = 0; i < count && *found_count < 2; i++) {
        gm_value value = leaves[i].value;
        bool again = i > 0 && leaves[i - 1].value == value; /* another region of it */
        if (!again && gm_audit_is_of_logits(&d->view, value) &&
            gm_tensor_count(&program->values[value]) == rows)
            found[(*found_count)++] = value;
    }
    gm_cone_free(cone);
    return GM_OK;
}

/* The number that a statistic has for one of the rows of tile `of`. */
static enum gm_status add_number(struct draw *d, const struct gm_audit_tile *of, gm_value statistic,
                                 struct gm_error *err)
{
    const struct gm_program *program = d->view.program;
    const struct gm_tile_layout layout = gm_tensor_layout_of(&program->values[statistic]);
    const struct gm_region region = gm_cone_region(
        program, program->nodes[of->node].output_first + of->output, of->chunk, of->strip);
    const uint64_t number = region.row_first + next_below(d, region.row_count);
    struct gm_audit_tile tile = tile_of(d, &(struct gm_audit_value){of->iteration, statistic});
    uint64_t word = number % (GM_TILE_BYTES / 4);
    bool taken;
    tile.chunk = number / (GM_TILE_BYTES / 4);
    if (layout.tiled) {
        uint64_t row = number / layout.columns, column = number % layout.columns;
        tile.chunk = row / GM_TILE_SIDE * layout.tile_columns + column / GM_TILE_SIDE;
        word = row % GM_TILE_SIDE * GM_TILE_SIDE + column % GM_TILE_SIDE;
    }
    tile.strip = GM_CONE_ELEMENTS + (uint32_t)word;
    return add(d, &tile, &taken, err);
}

/* A number of m or l takes a whole row of logits, most of an answer. A tile that takes them as
   given for its rows has these open: so one goes with the first such tile. */
static enum gm_status draw_statistic(struct draw *d, struct gm_error *err)
{
    const struct gm_program *program = d->view.program;
    gm_value found[2], first = program->input_count;
    uint32_t count = 0;
    while (first < program->value_count && !gm_audit_is_of_logits(&d->view, first))
        first++;
    for (uint32_t i = 0; i < d->out->count && count == 0; i++) {
        const struct gm_audit_tile tile = d->out->tiles[i];
        if (program->nodes[tile.node].output_first < first)
            continue;
        GM_TRY(find_statistics(d, &tile, found, &count, err));
        if (count > 0)
            return add_number(d, &tile, found[next_below(d, count)], err);
    }
    return GM_OK;
}

static enum gm_status draw_trail(struct draw *d, struct gm_error *err)
{
    struct gm_audit_value *trail;
    uint32_t count;
    if (d->out->count == 0)
        return GM_OK;
    GM_TRY(gm_audit_trail(&d->view, d->out->tiles[0].iteration, d->out->tiles[0].node, &trail,
                          &count, err));
    const uint64_t place = next_word(d);
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        const struct gm_audit_tile tile = tile_at(d, &trail[i], place);
        bool taken;
        status = gm_effort_spend(d->effort, d->out->count, err);
        if (status == GM_OK && !is_drawn(d, &trail[i]))
            status = add(d, &tile, &taken, err);
    }
    gm_mem_free(trail);
    GM_TRY(status);
    sort(d->out);
    return draw_statistic(d, err);
}

/* ---- the outputs, and their trail ---- */

/* 0 for an input that is handed through: the outputs root shows a lie about that. */
static uint64_t output_chunks(const struct gm_program *program, uint32_t output)
{
    const gm_value value = program->outputs[output].value;
    return value < program->input_count ? 0
                                        : gm_tensor_layout_of(&program->values[value]).tile_count;
}

/* One of the `chunks` of all outputs, each as likely. A dear one is drawn again. */
static enum gm_status draw_output(struct draw *d, uint64_t chunks, struct gm_error *err)
{
    const struct gm_program *program = d->view.program;
    bool taken = false;
    for (int i = 0; i < TRIES_PER_SAMPLE && !taken; i++) {
        uint64_t at = next_below(d, chunks);
        uint32_t output = 0;
        for (; at >= output_chunks(program, output); output++)
            at -= output_chunks(program, output);
        GM_TRY(gm_effort_spend(d->effort, GM_EFFORT_ITEM * (uint64_t)output, err));
        const struct gm_audit_value value = {d->iterations - 1, program->outputs[output].value};
        struct gm_audit_tile tile = tile_of(d, &value);
        tile.chunk = at;
        tile.strip = next_strip(d, &tile);
        GM_TRY(add(d, &tile, &taken, err));
    }
    d->out->left_out += !taken;
    return GM_OK;
}

/* The leaves of the tiles before the outputs' trail, and of those on it. A long sum beyond the
   limits of a tile would use up the bytes of hundreds of other values, so these are counted apart.
 */
struct opened {
    struct gm_audit_needs before, tiles, sums;
    bool sums_allowed;
};

static bool has_room(const struct draw *d, const struct opened *opened, uint64_t size_bytes)
{
    const uint64_t all =
        opened->before.chunk_count + opened->tiles.chunk_count + opened->sums.chunk_count;
    return opened->tiles.chunk_count < size_bytes / GM_TILE_BYTES &&
           all < GM_AUDIT_TRAIL_ANSWER_BYTES / GM_TILE_BYTES &&
           (!d->limits.bounded || d->effort->spent < GM_AUDIT_TRAIL_STEPS_MAX);
}

/* Adds a tile of a value that has none, and to `opened` the leaves of its cone. */
static enum gm_status add_counted(struct draw *d, const struct gm_audit_value *at, uint64_t place,
                                  struct opened *opened, struct gm_error *err)
{
    const struct gm_audit_tile tile = tile_at(d, at, place);
    enum gm_audit_tile_class found;
    /* Decided once for each operation: dv has the leaves of dk, and must not lose to it. */
    if (tile.output == 0)
        opened->sums_allowed = opened->sums.chunk_count < GM_AUDIT_TRAIL_SUMS_BYTES / GM_TILE_BYTES;
    GM_TRY(gm_effort_spend(d->effort, d->out->count, err));
    if (is_drawn(d, at))
        return GM_OK;
    const struct gm_audit_limits limits = {opened->sums_allowed, d->limits.bounded};
    GM_TRY(gm_audit_tile_classify(d->view.program, &tile, limits, d->effort, &found, err));
    if (found == GM_AUDIT_TILE_TOO_EXPENSIVE)
        return GM_OK;
    GM_TRY(append(d, &tile, err));
    return gm_audit_needs_add_part(found == GM_AUDIT_TILE_PLAIN ? &opened->tiles : &opened->sums,
                                   &d->view, &tile, GM_CONE_WHOLE, err);
}

/* The trail of the tiles from `first` on. All of a large model's would take a home connection
   minutes, so it is followed from a random value on, and ends when `size_bytes` are opened.
   Neighbours share their leaves, which makes one stretch cheaper than as many values apart. */
static enum gm_status draw_outputs_trail(struct draw *d, uint32_t first, uint64_t size_bytes,
                                         struct gm_error *err)
{
    struct opened opened = {.before.effort = d->effort,
                            .tiles.effort = d->effort,
                            .sums.effort = d->effort,
                            .sums_allowed = true};
    struct gm_audit_value *trail;
    uint32_t count;
    GM_TRY(gm_audit_outputs_trail(&d->view, &d->out->tiles[first], d->out->count - first, &trail,
                                  &count, err));
    const uint64_t place = next_word(d);
    const uint64_t start = count == 0 ? 0 : next_below(d, count);
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < d->out->count && status == GM_OK; i++)
        status = gm_audit_needs_add_part(&opened.before, &d->view, &d->out->tiles[i], GM_CONE_WHOLE,
                                         err);
    for (uint32_t i = 0; i < count && status == GM_OK && has_room(d, &opened, size_bytes); i++)
        status = add_counted(d, &trail[(start + i) % count], place, &opened, err);
    gm_audit_needs_fini(&opened.before);
    gm_audit_needs_fini(&opened.tiles);
    gm_audit_needs_fini(&opened.sums);
    gm_mem_free(trail);
    return status;
}

/* An adapter's gradients are a sliver of the work, so samples by cost seldom meet them. */
static enum gm_status draw_outputs(struct draw *d, uint64_t samples, struct gm_error *err)
{
    const uint32_t first = d->out->count;
    uint64_t chunks = 0;
    for (uint32_t j = 0; j < d->view.program->output_count; j++)
        chunks += output_chunks(d->view.program, j);
    if (chunks == 0)
        return GM_OK;
    if (samples < GM_AUDIT_OUTPUT_SAMPLES_MIN)
        samples = GM_AUDIT_OUTPUT_SAMPLES_MIN;
    d->for_outputs = true;
    for (uint64_t i = 0; i < samples; i++)
        GM_TRY(draw_output(d, chunks, err));
    if (d->kind == GM_CHALLENGE_FULL_SET || d->out->count == first)
        return GM_OK;
    const uint64_t size_bytes = samples * GM_AUDIT_TRAIL_SAMPLE_BYTES;
    return draw_outputs_trail(
        d, first, size_bytes < GM_AUDIT_TRAIL_BYTES_MAX ? size_bytes : GM_AUDIT_TRAIL_BYTES_MAX,
        err);
}

static enum gm_status check_size(const struct draw *d, uint64_t samples, struct gm_error *err)
{
    uint64_t full = 0;
    if (samples > GM_AUDIT_SAMPLES_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: %" PRIu64 " samples, expected at most %d",
                            samples, GM_AUDIT_SAMPLES_MAX);
    if (d->kind == GM_CHALLENGE_FULL_SET && !gm_u64_mul(d->view.record_count, d->iterations, &full))
        full = UINT64_MAX;
    if (full > GM_AUDIT_TILES_MAX - samples)
        return gm_error_set(err, GM_LIMIT,
                            "audit: a full set of %" PRIu32 " records in %" PRIu64
                            " iterations is more than %d tiles",
                            d->view.record_count, d->iterations, GM_AUDIT_TILES_MAX);
    return GM_OK;
}

static enum gm_status draw_all(struct draw *d, uint64_t samples, struct gm_error *err)
{
    GM_TRY(gm_audit_groups_init(&d->groups, &d->view, err));
    if (d->groups.count == 0)
        return GM_OK; /* every output is an input: there is nothing to compute */
    GM_TRY(check_size(d, samples, err));
    /* Samples by cost have the same reach in all bounded draws, which a job's report states. */
    const struct gm_audit_limits limits = d->limits;
    d->limits.large_sums |= limits.bounded;
    for (uint64_t i = 0; i < samples; i++)
        GM_TRY(draw_sample(d, err));
    d->limits = limits;
    if (d->kind == GM_CHALLENGE_FULL_SET)
        GM_TRY(draw_full_set(d, err));
    if (d->kind == GM_CHALLENGE_OPERATION)
        draw_operation(d);
    if (d->version >= GM_CHALLENGE_BY_TRAIL &&
        (d->kind == GM_CHALLENGE_TILES || d->kind == GM_CHALLENGE_OPERATION))
        GM_TRY(draw_trail(d, err));
    /* Last, so that the samples by cost are those of the other draws: a job's bound counts them. */
    if (d->version == GM_CHALLENGE_BY_OUTPUTS && d->kind != GM_CHALLENGE_ELEMENTS)
        GM_TRY(draw_outputs(d, samples, err));
    sort(d->out);
    if (d->out->count > GM_AUDIT_TILES_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: more than %d tiles", GM_AUDIT_TILES_MAX);
    return GM_OK;
}

enum gm_status gm_audit_draw_within(const struct gm_program *program, uint64_t iterations,
                                    const struct gm_hash *seed,
                                    const struct gm_challenge_token *challenge,
                                    struct gm_effort *effort, struct gm_audit_tiles *out,
                                    struct gm_error *err)
{
    struct draw d = {.iterations = iterations,
                     .kind = challenge->kind,
                     .version = gm_challenge_draw_tiles(challenge->draw),
                     .limits = gm_audit_limits_of(challenge->draw),
                     .effort = effort,
                     .out = out,
                     .used = WORDS};
    *out = (struct gm_audit_tiles){0};
    if (iterations == 0)
        return gm_error_set(err, GM_INVALID, "audit: no iterations");
    memcpy(d.seed, seed->bytes, sizeof seed->bytes);
    enum gm_status status = gm_audit_view_init(&d.view, program, err);
    if (status == GM_OK)
        status = draw_all(&d, challenge->samples, err);
    gm_audit_groups_fini(&d.groups);
    gm_audit_view_fini(&d.view);
    if (status != GM_OK)
        gm_audit_tiles_fini(out);
    return status;
}

enum gm_status gm_audit_draw(const struct gm_program *program, uint64_t iterations,
                             const struct gm_hash *seed, enum gm_challenge_kind kind,
                             uint64_t samples, enum gm_challenge_draw draw,
                             struct gm_audit_tiles *out, struct gm_error *err)
{
    const struct gm_challenge_token challenge = {.kind = kind, .samples = samples, .draw = draw};
    struct gm_effort effort = gm_audit_effort(gm_challenge_draw_is_bounded(draw));
    return gm_audit_draw_within(program, iterations, seed, &challenge, &effort, out, err);
}

void gm_audit_tiles_fini(struct gm_audit_tiles *tiles)
{
    gm_mem_free(tiles->tiles);
    *tiles = (struct gm_audit_tiles){0};
}
