#include "verification/segment/manifest.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/task.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/tile.h"

#define ANSWERS_CONTEXT "gradmill 2026-12-29 answers 1"

enum { VERSION = 1, HEAD_ITEMS = 3 };

/* ---- where the roots are ---- */

static uint32_t update_index(const struct gm_recipe *recipe, uint32_t step)
{
    return gm_segment_task_index(recipe, step, (struct gm_task_id){GM_TASK_UPDATE, step, 0, 0});
}

static uint32_t weight_count(const struct gm_recipe *recipe)
{
    return gm_diloco_is_inner(recipe) ? recipe->param_count : 0;
}

uint32_t gm_manifest_input_count(const struct gm_recipe *recipe, uint32_t step)
{
    return (gm_segment_step_trains(recipe, step) || recipe->fed ? recipe->state_count : 0) +
           weight_count(recipe);
}

static_assert((int)GM_REPLICA_OUTPUTS == (int)GM_OUTPUT_GRADIENTS,
              "PACK takes the room of an evaluation");

size_t gm_manifest_task_root_index(const struct gm_recipe *recipe, uint32_t step, uint32_t task)
{
    const uint32_t first = gm_segment_first_gradient(recipe, step);
    const uint32_t update = update_index(recipe, step);
    const size_t sums = task <= first ? 0 : (task < update ? task : update) - first;
    const size_t updates = task > update;
    const size_t evaluations = task - sums - updates;
    return gm_manifest_input_count(recipe, step) + (size_t)task +
           evaluations * (recipe->fed ? GM_ROLLOUT_OUTPUTS + 1 : GM_OUTPUT_GRADIENTS) +
           sums * (GM_OUTPUT_GRADIENTS + recipe->param_count) +
           updates * (recipe->state_count + GM_UPDATE_FIGURES);
}

static size_t root_count(const struct gm_recipe *recipe, uint32_t step)
{
    return gm_manifest_task_root_index(recipe, step, gm_segment_task_count(recipe, step));
}

const struct gm_hash *gm_manifest_task_trace_root(const struct gm_manifest *manifest, uint32_t task)
{
    return manifest->roots + gm_manifest_task_root_index(manifest->recipe, manifest->step, task);
}

static const struct gm_hash *manifest_outputs(const struct gm_manifest *manifest, uint32_t task)
{
    return gm_manifest_task_trace_root(manifest, task) + 1;
}

const struct gm_hash *gm_manifest_state_after(const struct gm_manifest *manifest)
{
    return manifest_outputs(manifest, update_index(manifest->recipe, manifest->step));
}

/* The state after a step consists of two ranges of the manifest's roots. The second may be
   empty. */
struct after {
    const struct gm_hash *roots[2];
    uint32_t counts[2];
};

static struct after state_after_ranges(const struct gm_manifest *manifest)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const struct gm_hash *roots = manifest->roots;
    const uint32_t last = gm_segment_task_count(recipe, manifest->step) - 1;
    if (!gm_segment_step_trains(recipe, manifest->step))
        return (struct after){{roots, roots}, {gm_manifest_input_count(recipe, manifest->step), 0}};
    if (gm_segment_step_ends_replica(recipe, manifest->step))
        return (struct after){{manifest_outputs(manifest, last), roots}, {GM_REPLICA_OUTPUTS, 0}};
    return (struct after){{gm_manifest_state_after(manifest), roots + recipe->state_count},
                          {recipe->state_count, weight_count(recipe)}};
}

uint32_t gm_manifest_end_state_roots_copy(const struct gm_manifest *manifest, struct gm_hash *out)
{
    const struct after after = state_after_ranges(manifest);
    memcpy(out, after.roots[0], after.counts[0] * sizeof *out);
    memcpy(out + after.counts[0], after.roots[1], after.counts[1] * sizeof *out);
    return after.counts[0] + after.counts[1];
}

static struct gm_hash state_root_after(const struct gm_manifest *manifest)
{
    const struct after after = state_after_ranges(manifest);
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, GM_STATE_ROOT_CONTEXT);
    for (int i = 0; i < 2; i++)
        gm_blake3_update(&hasher, after.roots[i], after.counts[i] * sizeof(struct gm_hash));
    return gm_blake3_final(&hasher);
}

/* ---- tasks ---- */

const struct gm_program *gm_manifest_program(const struct gm_manifest *manifest, uint32_t task)
{
    return gm_graph_program(manifest->recipe, manifest->programs,
                            gm_segment_task(manifest->recipe, manifest->step, task));
}

static enum gm_status reduce_or_update_task(const struct gm_manifest *manifest,
                                            struct gm_task_id id, struct gm_task *out)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const struct gm_graph_span span = gm_graph_operands(recipe, id);
    const size_t first = id.kind == GM_TASK_UPDATE ? recipe->state_count : 0;
    const size_t each = GM_OUTPUT_GRADIENTS + recipe->param_count;
    struct gm_hash *tensors = gm_mem_new(first + span.count * each, sizeof *tensors);
    if (tensors == NULL)
        return GM_NO_MEMORY;
    memcpy(tensors, manifest->roots, first * sizeof *tensors);
    for (uint32_t k = 0; k < span.count; k++) {
        const struct gm_task_id operand =
            gm_graph_result(recipe, id.step, span.level, span.first + k);
        memcpy(tensors + first + k * each,
               manifest_outputs(manifest, gm_segment_task_index(recipe, id.step, operand)),
               each * sizeof *tensors);
    }
    const enum gm_status status =
        gm_graph_task(recipe, manifest->programs, id, tensors, first + span.count * each, out);
    gm_mem_free(tensors);
    return status;
}

static enum gm_status pack_task_make(const struct gm_manifest *manifest, struct gm_task_id id,
                                     struct gm_task *out)
{
    const struct gm_recipe *recipe = manifest->recipe;
    struct gm_hash *tensors = gm_mem_new(gm_diloco_pack_count(recipe), sizeof *tensors);
    if (tensors == NULL)
        return GM_NO_MEMORY;
    gm_diloco_pack_inputs(recipe, gm_manifest_state_after(manifest),
                          manifest->roots + recipe->state_count, tensors);
    const enum gm_status status =
        gm_graph_task(recipe, manifest->programs, id, tensors, gm_diloco_pack_count(recipe), out);
    gm_mem_free(tensors);
    return status;
}

static enum gm_status rollout_task_make(const struct gm_manifest *manifest, uint32_t task,
                                        const struct gm_hash *state, struct gm_task *out)
{
    const struct gm_recipe *recipe = manifest->recipe;
    struct gm_hash *tensors = gm_mem_new(1 + recipe->param_count, sizeof *tensors);
    if (tensors == NULL)
        return GM_NO_MEMORY;
    tensors[0] = manifest_outputs(manifest, task)[GM_ROLLOUT_OUTPUTS];
    memcpy(tensors + 1, state, recipe->param_count * sizeof *tensors);
    const enum gm_status status =
        gm_graph_task(recipe, manifest->programs, gm_segment_task(recipe, manifest->step, task),
                      tensors, 1 + recipe->param_count, out);
    gm_mem_free(tensors);
    return status;
}

enum gm_status gm_manifest_task(const struct gm_manifest *manifest, uint32_t task,
                                struct gm_task *out, struct gm_error *err)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const struct gm_task_id id = gm_segment_task(recipe, manifest->step, task);
    const struct gm_hash *state =
        id.step == manifest->step ? manifest->roots : gm_manifest_state_after(manifest);
    const enum gm_status status =
        id.kind == GM_TASK_REDUCE || id.kind == GM_TASK_UPDATE
            ? reduce_or_update_task(manifest, id, out)
        : id.kind == GM_TASK_PACK ? pack_task_make(manifest, id, out)
        : id.kind == GM_TASK_EVALUATE && recipe->fed
            ? rollout_task_make(manifest, task, state, out)
            : gm_graph_task(recipe, manifest->programs, id, state, recipe->param_count, out);
    if (status != GM_OK)
        return gm_error_set(err, status, "step %u: the %s task cannot be made", manifest->step,
                            gm_task_kind_name(id.kind));
    return GM_OK;
}

enum gm_status gm_manifest_outputs_root(const struct gm_manifest *manifest, uint32_t task,
                                        struct gm_hash *out, struct gm_error *err)
{
    return gm_program_outputs_root(gm_manifest_program(manifest, task),
                                   manifest_outputs(manifest, task), out, err);
}

/* ---- the commit ---- */

size_t gm_manifest_evaluations_bytes(const struct gm_recipe *recipe)
{
    return 2 * sizeof(struct gm_evaluation_part) * gm_evaluation_task_count(recipe);
}

size_t gm_manifest_evaluation_offset(const struct gm_manifest *manifest, struct gm_task_id id,
                                     uint32_t output)
{
    const size_t before =
        id.step == manifest->step ? 0 : gm_evaluation_task_count(manifest->recipe);
    return (before + id.index) * sizeof(struct gm_evaluation_part) + output * sizeof(uint32_t);
}

/* Returns the id of a task that evaluates the state before the step (`after` is 0) or after it
   (1). */
static struct gm_task_id evaluation_id(const struct gm_manifest *manifest, uint32_t after,
                                       uint32_t index)
{
    return (struct gm_task_id){GM_TASK_EVALUATE, manifest->step + after, 0, index};
}

static bool has_evaluation(const struct gm_manifest *manifest, uint32_t after)
{
    const uint32_t task = after ? gm_segment_task_count(manifest->recipe, manifest->step) - 1 : 0;
    const struct gm_task_id id = gm_segment_task(manifest->recipe, manifest->step, task);
    return id.kind == GM_TASK_EVALUATE && id.step == manifest->step + after &&
           !manifest->recipe->fed;
}

static uint32_t evaluation_output(const struct gm_manifest *manifest, struct gm_task_id id,
                                  uint32_t output)
{
    return gm_load_u32(manifest->evaluations + gm_manifest_evaluation_offset(manifest, id, output));
}

static uint32_t validation_loss_bits(const struct gm_manifest *manifest, uint32_t after)
{
    struct gm_evaluation_part parts[GM_EVALUATION_TASKS_MAX];
    const uint32_t count = gm_evaluation_task_count(manifest->recipe);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < GM_OUTPUT_GRADIENTS; j++)
            parts[i].outputs[j] = evaluation_output(manifest, evaluation_id(manifest, after, i), j);
    }
    return gm_evaluation_loss_bits(parts, count);
}

/* Hashes `count` output roots of each rollout task, starting at its output `first`. */
static struct gm_hash rollouts_hash(const struct gm_manifest *manifest, uint32_t first,
                                    uint32_t count)
{
    const uint32_t end = gm_segment_task_count(manifest->recipe, manifest->step);
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, ANSWERS_CONTEXT);
    for (uint32_t task = end - manifest->recipe->feed.rollout_count; task < end; task++)
        gm_blake3_update(&hasher, manifest_outputs(manifest, task) + first,
                         count * sizeof(struct gm_hash));
    return gm_blake3_final(&hasher);
}

static void commitment_rollouts_fill(const struct gm_manifest *manifest,
                                     struct gm_step_commit *commit)
{
    const struct gm_hash witness = rollouts_hash(manifest, GM_ROLLOUT_SUMS, 1);
    commit->validation[0] = gm_load_u32(witness.bytes);
    commit->validation[1] = gm_load_u32(witness.bytes + 4);
    commit->fed = (struct gm_step_fed){.feed = manifest->recipe->feed,
                                       .answers = rollouts_hash(manifest, GM_ROLLOUT_OUTPUTS, 1),
                                       .results = rollouts_hash(manifest, 0, GM_ROLLOUT_SHOWN)};
}

static bool is_filled(const uint8_t *bytes, uint64_t size_bytes, uint8_t fill)
{
    bool filled = true;
    for (uint64_t at = 0; at < size_bytes; at++)
        filled &= bytes[at] == fill;
    return filled;
}

/* Computes the root of one output of a rollout task from the blob of answers. Returns false unless
   the rest of that part of the blob is padding, so that only one blob can match the roots. */
static bool output_root(const struct gm_recipe *recipe, const uint8_t *blob, uint32_t task,
                        uint32_t output, struct gm_hash *out)
{
    static const uint8_t zeros[GM_TILE_BYTES];
    const uint64_t rows = recipe->evaluate[0].count,
                   row_bytes = recipe->tokens_per_sample * sizeof(uint32_t),
                   used_bytes = gm_lengths_task_seq_length(recipe, task) * sizeof(uint32_t);
    const uint8_t *row = blob + gm_feed_output_at(recipe, task, output);
    struct gm_blake3 hasher;
    bool filled = true;
    gm_blake3_init(&hasher);
    for (uint64_t i = 0; i < rows; i++, row += row_bytes) {
        gm_blake3_update(&hasher, row, used_bytes);
        filled &= is_filled(row + used_bytes, row_bytes - used_bytes,
                            gm_feed_output_padding_byte(output));
    }
    gm_blake3_update(&hasher, zeros,
                     (GM_TILE_BYTES - rows * used_bytes % GM_TILE_BYTES) % GM_TILE_BYTES);
    *out = gm_blake3_final(&hasher);
    return filled && is_filled(row, gm_feed_output_bytes(recipe) - rows * row_bytes, 0);
}

bool gm_manifest_answers_match(const struct gm_recipe *recipe, const struct gm_step_fed *fed,
                               struct gm_bytes blob)
{
    struct gm_blake3 answers, results;
    bool fits = blob.size_bytes == gm_feed_answers_bytes(recipe);
    gm_blake3_init_derive(&answers, ANSWERS_CONTEXT);
    gm_blake3_init_derive(&results, ANSWERS_CONTEXT);
    for (uint32_t i = 0; fits && i < recipe->feed.rollout_count * GM_ROLLOUT_SHOWN; i++) {
        struct gm_hash root;
        fits = output_root(recipe, blob.data, i / GM_ROLLOUT_SHOWN, i % GM_ROLLOUT_SHOWN, &root);
        gm_blake3_update(&results, root.bytes, GM_HASH_SIZE);
        if (i % GM_ROLLOUT_SHOWN == GM_ROLLOUT_CHOSEN)
            gm_blake3_update(&answers, root.bytes, GM_HASH_SIZE);
    }
    const struct gm_hash found[] = {gm_blake3_final(&answers), gm_blake3_final(&results)};
    return fits && gm_hash_equal(&found[0], &fed->answers) &&
           gm_hash_equal(&found[1], &fed->results);
}

struct gm_step_commit gm_manifest_commitment_make(const struct gm_manifest *manifest)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const uint32_t inputs = gm_manifest_input_count(recipe, manifest->step);
    const size_t count = root_count(recipe, manifest->step) - inputs;
    struct gm_step_commit commit = {.trace = gm_blake3_derive("gradmill 2026-12-26 step trace 1",
                                                              manifest->roots + inputs,
                                                              count * GM_HASH_SIZE),
                                    .state = state_root_after(manifest),
                                    .loss = manifest->loss,
                                    .task_count = gm_segment_task_count(recipe, manifest->step)};
    for (uint32_t after = 0; after < 2; after++)
        commit.validation[after] = has_evaluation(manifest, after)
                                       ? validation_loss_bits(manifest, after)
                                       : GM_STEP_NO_LOSS;
    if (recipe->fed)
        commitment_rollouts_fill(manifest, &commit);
    return commit;
}

/* Returns whether `root` is the hash of a one-element tensor with these bits. */
static bool is_root_of_scalar(const struct gm_hash *root, uint32_t bits)
{
    uint8_t chunk[GM_TILE_BYTES] = {0};
    gm_store_u32(chunk, bits);
    const struct gm_hash hash = gm_blake3(chunk, sizeof chunk);
    return gm_hash_equal(&hash, root);
}

static bool evaluation_matches_roots(const struct gm_manifest *manifest, uint32_t after)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const bool there = has_evaluation(manifest, after);
    bool fit = true;
    for (uint32_t i = 0; i < gm_evaluation_task_count(recipe); i++) {
        const struct gm_task_id id = evaluation_id(manifest, after, i);
        const struct gm_hash *roots =
            there ? manifest_outputs(manifest, gm_segment_task_index(recipe, manifest->step, id))
                  : NULL;
        for (uint32_t j = 0; j < GM_OUTPUT_GRADIENTS; j++) {
            const uint32_t bits = evaluation_output(manifest, id, j);
            fit = fit && (there ? is_root_of_scalar(&roots[j], bits) : bits == 0);
        }
    }
    return fit;
}

static bool losses_match_roots(const struct gm_manifest *manifest)
{
    const uint32_t loss = manifest->recipe->state_count + GM_UPDATE_MEAN_LOSS;
    const bool fit =
        gm_segment_step_trains(manifest->recipe, manifest->step)
            ? is_root_of_scalar(&gm_manifest_state_after(manifest)[loss], manifest->loss)
            : manifest->loss == 0;
    return fit && evaluation_matches_roots(manifest, 0) && evaluation_matches_roots(manifest, 1);
}

static struct gm_hash zeros_root(uint64_t size_bytes)
{
    static const uint8_t zeros[64 * GM_TILE_BYTES];
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    for (; size_bytes > sizeof zeros; size_bytes -= sizeof zeros)
        gm_blake3_update(&hasher, zeros, sizeof zeros);
    gm_blake3_update(&hasher, zeros, size_bytes);
    return gm_blake3_final(&hasher);
}

static uint64_t blob_bytes(const struct gm_program *program, uint32_t output)
{
    struct gm_tile_layout layout;
    const struct gm_tensor_desc *desc = &program->values[program->outputs[output].value];
    return gm_tensor_layout(desc, &layout, NULL) == GM_OK ? layout.blob_bytes : 0;
}

/* Returns whether the input state is that of a DiLoCo replica's first step: the round's weights,
   followed by an optimizer state of zeros. Each size of zero tensor is hashed only once. */
static bool is_fresh_replica_state(const struct gm_manifest *manifest)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const struct gm_program *update = manifest->programs->update;
    const struct gm_hash *roots = manifest->roots;
    if (memcmp(roots, roots + recipe->state_count, recipe->param_count * sizeof *roots) != 0)
        return false;
    for (uint32_t i = recipe->param_count; i < recipe->state_count; i++) {
        const uint64_t size_bytes = blob_bytes(update, i);
        uint32_t like = recipe->param_count;
        while (like < i && blob_bytes(update, like) != size_bytes)
            like++;
        const struct gm_hash zeros = like < i ? roots[like] : zeros_root(size_bytes);
        if (!gm_hash_equal(&roots[i], &zeros))
            return false;
    }
    return true;
}

static bool input_state_matches(const struct gm_manifest *manifest, const struct gm_hash *before)
{
    const struct gm_recipe *recipe = manifest->recipe;
    const bool restarts = gm_diloco_is_inner(recipe) &&
                          gm_segment_step_trains(recipe, manifest->step) &&
                          gm_diloco_run_at(&recipe->diloco, manifest->step).first == manifest->step;
    const struct gm_hash root =
        gm_state_root(manifest->roots, restarts ? recipe->param_count
                                                : gm_manifest_input_count(recipe, manifest->step));
    return gm_hash_equal(&root, before) && (!restarts || is_fresh_replica_state(manifest));
}

static enum gm_status manifest_check(const struct gm_manifest *manifest,
                                     const struct gm_evidence_case *evidence, struct gm_error *err)
{
    const struct gm_step_commit commit = gm_manifest_commitment_make(manifest);
    if (!input_state_matches(manifest, &evidence->before))
        return gm_error_set(err, GM_UNTRUSTED, "the step began with another state");
    if (!gm_hash_equal(&commit.trace, &evidence->commit.trace))
        return gm_error_set(err, GM_UNTRUSTED, "the roots are not those of the committed step");
    if (!gm_hash_equal(&commit.state, &evidence->commit.state))
        return gm_error_set(err, GM_UNTRUSTED, "the committed state is not the update's");
    if (!gm_hash_equal(&commit.fed.answers, &evidence->commit.fed.answers) ||
        !gm_hash_equal(&commit.fed.results, &evidence->commit.fed.results))
        return gm_error_set(err, GM_UNTRUSTED,
                            "the committed answers are not those of the rollouts");
    if (!losses_match_roots(manifest) ||
        memcmp(commit.validation, evidence->commit.validation, sizeof commit.validation) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "a committed loss is not the one that was computed");
    return GM_OK;
}

/* ---- encoding and decoding ---- */

void gm_manifest_encode(const struct gm_manifest *manifest, uint32_t part_count, struct gm_buf *out)
{
    gm_cbor_put_array(out, HEAD_ITEMS + (size_t)part_count);
    gm_cbor_put_u64(out, VERSION);
    gm_cbor_put_bytes(out, manifest->roots,
                      root_count(manifest->recipe, manifest->step) * GM_HASH_SIZE);
    gm_cbor_put_bytes(out, manifest->evaluations, gm_manifest_evaluations_bytes(manifest->recipe));
}

enum gm_status gm_manifest_read(struct gm_cbor_reader *r, const struct gm_evidence_case *evidence,
                                struct gm_manifest *out)
{
    struct gm_bytes roots, evaluations;
    uint64_t version;
    GM_TRY(gm_cbor_array_begin(r, "evidence", NULL));
    GM_TRY(gm_cbor_read_u64(r, "version", &version));
    GM_TRY(gm_cbor_read_bytes(r, "roots", &roots));
    GM_TRY(gm_cbor_read_bytes(r, "evaluations", &evaluations));
    if (version != VERSION ||
        evaluations.size_bytes != gm_manifest_evaluations_bytes(evidence->recipe) ||
        roots.size_bytes != root_count(evidence->recipe, evidence->query.step) * GM_HASH_SIZE)
        return gm_error_set(r->err, GM_INVALID, "the evidence has another version or size");
    *out = (struct gm_manifest){.recipe = evidence->recipe,
                                .programs = evidence->programs,
                                .step = evidence->query.step,
                                .roots = (const struct gm_hash *)roots.data,
                                .loss = evidence->commit.loss,
                                .evaluations = evaluations.data};
    return manifest_check(out, evidence, r->err);
}
