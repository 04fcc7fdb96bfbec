#include "verification/segment/segment.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/cbor.h"

#define CHAIN_CONTEXT   "gradmill 2026-12-26 segment chain 1"
#define LENGTHS_CONTEXT "gradmill 2027-01-03 answer lengths 1"

enum {
    /* A segment is written in the oldest version that can hold it. */
    VERSION_UPDATES = 2,
    /* Version 3 has the fields of version 2, but its list of updates may be empty. */
    VERSION_UNTRACED = 3,
    /* One audit in this many challenges the update and a reduction, since that reruns the whole
       step. */
    SUMS_EVERY = 4,
    /* This saving applies only to steps of at least this many tokens, where those tasks are a small
       part of the work. */
    SUMS_TOKENS = 4096,
};

static_assert((int)GM_DILOCO_INNER_STEPS_MAX <= (int)GM_SEGMENT_STEPS_MAX &&
                  (int)GM_DILOCO_SHARDS_MAX <= (int)GM_SEGMENT_SHARDS_MAX,
              "a replica is a segment");

typedef unsigned _BitInt(128) wide;

/* ---- the encoding ---- */

void gm_segment_encode(const struct gm_segment *segment, struct gm_buf *out)
{
    const bool updates = segment->update_count > 0 || segment->untraced;
    gm_cbor_put_array(out, updates ? 8 : 7);
    gm_cbor_put_u64(out, segment->untraced ? VERSION_UNTRACED : updates ? VERSION_UPDATES : 1);
    gm_cbor_put_bytes(out, segment->recipe.bytes, GM_HASH_SIZE);
    gm_cbor_put_u64(out, segment->purpose);
    gm_cbor_put_u64(out, segment->first);
    gm_cbor_put_u64(out, segment->count);
    gm_cbor_put_u64(out, segment->audit_ppm);
    gm_cbor_put_bytes(out, segment->state, segment->state_count * sizeof *segment->state);
    if (updates)
        gm_cbor_put_bytes(out, segment->updates, segment->update_count * sizeof *segment->updates);
}

enum gm_status gm_segment_decode(struct gm_bytes bytes, struct gm_segment *out,
                                 struct gm_error *err)
{
    struct gm_cbor_reader r;
    struct gm_hash recipe;
    struct gm_bytes state, updates = {NULL, 0};
    uint64_t version, purpose, first, count, audit_ppm;
    gm_cbor_reader_init(&r, bytes, err);
    GM_TRY(gm_cbor_array_begin(&r, "segment", NULL));
    GM_TRY(gm_cbor_read_u64_max(&r, "version", VERSION_UNTRACED, &version));
    GM_TRY(gm_cbor_read_exact(&r, "recipe", recipe.bytes, GM_HASH_SIZE));
    GM_TRY(gm_cbor_read_u64_max(&r, "purpose", GM_SEGMENT_DISPUTE, &purpose));
    GM_TRY(gm_cbor_read_u64_max(&r, "first step", UINT32_MAX, &first));
    GM_TRY(gm_cbor_read_u64_max(&r, "steps", GM_SEGMENT_STEPS_MAX, &count));
    GM_TRY(gm_cbor_read_u64_max(&r, "audited share", GM_PPM, &audit_ppm));
    GM_TRY(gm_cbor_read_bytes(&r, "state", &state));
    if (version >= VERSION_UPDATES)
        GM_TRY(gm_cbor_read_bytes(&r, "updates", &updates));
    GM_TRY(gm_cbor_end(&r));
    GM_TRY(gm_cbor_read_done(&r));
    if (version == 0 || purpose == 0 || count == 0 || first + count > UINT32_MAX ||
        state.size_bytes % GM_HASH_SIZE != 0 ||
        state.size_bytes / GM_HASH_SIZE > GM_RECIPE_TENSORS_MAX ||
        updates.size_bytes % GM_HASH_SIZE != 0 ||
        (version == VERSION_UPDATES && updates.size_bytes == 0) ||
        (version == VERSION_UNTRACED && audit_ppm != 0) ||
        updates.size_bytes / GM_HASH_SIZE > GM_DILOCO_UPDATES_KEPT)
        return gm_error_set(err, GM_INVALID, "segment: a field is out of range");
    *out = (struct gm_segment){.recipe = recipe,
                               .purpose = (enum gm_segment_purpose)purpose,
                               .first = (uint32_t)first,
                               .count = (uint32_t)count,
                               .audit_ppm = (uint32_t)audit_ppm,
                               .untraced = version == VERSION_UNTRACED,
                               .state_count = (uint32_t)(state.size_bytes / GM_HASH_SIZE),
                               .state = (const struct gm_hash *)state.data,
                               .update_count = (uint32_t)(updates.size_bytes / GM_HASH_SIZE),
                               .updates = (const struct gm_hash *)updates.data};
    return GM_OK;
}

bool gm_segment_step_is_disputed(const struct gm_segment *segment, uint32_t step)
{
    return segment->purpose == GM_SEGMENT_DISPUTE && step + 1 == segment->first + segment->count;
}

bool gm_segment_step_is_traced(const struct gm_segment *segment, uint32_t step)
{
    return !segment->untraced || gm_segment_step_is_disputed(segment, step);
}

struct gm_hash gm_state_root(const struct gm_hash *roots, size_t count)
{
    return gm_blake3_derive(GM_STATE_ROOT_CONTEXT, roots, count * sizeof *roots);
}

/* ---- the tasks of a step ---- */

bool gm_segment_suits(const struct gm_recipe *recipe)
{
    return gm_profile_is_exact(recipe->profile) && recipe->site_count == 0 &&
           recipe->shard_count <= GM_SEGMENT_SHARDS_MAX;
}

bool gm_segment_step_trains(const struct gm_recipe *recipe, uint32_t step)
{
    assert(!gm_diloco_is_outer(recipe));
    return gm_diloco_is_inner(recipe)
               ? gm_diloco_run_at(&recipe->diloco, step).task.kind == GM_TASK_GRADIENT
               : !recipe->fed || recipe->shard_count > 0;
}

bool gm_segment_step_ends_replica(const struct gm_recipe *recipe, uint32_t step)
{
    if (!gm_diloco_is_inner(recipe))
        return false;
    const struct gm_diloco_run run = gm_diloco_run_at(&recipe->diloco, step);
    return run.task.kind == GM_TASK_GRADIENT && step + 1 == run.first + run.count;
}

bool gm_segment_result_is_uploaded(const struct gm_segment *segment, const struct gm_recipe *recipe,
                                   uint32_t count)
{
    return count > 0 && (!gm_diloco_is_inner(recipe) ||
                         gm_segment_step_ends_replica(recipe, segment->first + count - 1));
}

static uint32_t evaluations_before(const struct gm_recipe *recipe, uint32_t step)
{
    if (!gm_segment_step_trains(recipe, step))
        return recipe->fed ? recipe->feed.rollout_count : gm_evaluation_task_count(recipe);
    return step == 0 && gm_graph_evaluates(recipe, 0) ? gm_evaluation_task_count(recipe) : 0;
}

/* Returns the number of evaluation or rollout tasks that follow the update of a training step. */
static uint32_t evaluations_after(const struct gm_recipe *recipe, uint32_t step)
{
    if (recipe->fed)
        return recipe->feed.rollout_count;
    return gm_graph_evaluates(recipe, step + 1) ? gm_evaluation_task_count(recipe) : 0;
}

/* Returns the number of reduction tasks at one level of the tree. The level's last group needs no
   task if it has only one operand. */
static uint32_t reductions_at(const struct gm_recipe *recipe, uint32_t level)
{
    return gm_graph_width(recipe, level) - (gm_graph_width(recipe, level - 1) % recipe->fanin == 1);
}

static uint32_t reduction_task_count(const struct gm_recipe *recipe)
{
    uint32_t count = 0;
    for (uint32_t level = gm_graph_levels(recipe); level > 0; level--)
        count += reductions_at(recipe, level);
    return count;
}

uint32_t gm_segment_task_count(const struct gm_recipe *recipe, uint32_t step)
{
    if (!gm_segment_step_trains(recipe, step))
        return evaluations_before(recipe, step);
    return evaluations_before(recipe, step) + recipe->shard_count + reduction_task_count(recipe) +
           1 + (gm_segment_step_ends_replica(recipe, step) ? 1 : evaluations_after(recipe, step));
}

struct gm_task_id gm_segment_task(const struct gm_recipe *recipe, uint32_t step, uint32_t index)
{
    assert(index < gm_segment_task_count(recipe, step));
    if (index < evaluations_before(recipe, step))
        return (struct gm_task_id){GM_TASK_EVALUATE, step, 0, index};
    index -= evaluations_before(recipe, step);
    if (index < recipe->shard_count)
        return (struct gm_task_id){GM_TASK_GRADIENT, step, 0, index};
    index -= recipe->shard_count;
    for (uint32_t level = 1; level <= gm_graph_levels(recipe); level++) {
        if (index < reductions_at(recipe, level))
            return (struct gm_task_id){GM_TASK_REDUCE, step, level, index};
        index -= reductions_at(recipe, level);
    }
    if (index == 0)
        return (struct gm_task_id){GM_TASK_UPDATE, step, 0, 0};
    return gm_segment_step_ends_replica(recipe, step)
               ? (struct gm_task_id){GM_TASK_PACK, step, 0, 0}
               : (struct gm_task_id){GM_TASK_EVALUATE, step + 1, 0, index - 1};
}

uint32_t gm_segment_task_index(const struct gm_recipe *recipe, uint32_t step, struct gm_task_id id)
{
    uint32_t index = evaluations_before(recipe, step);
    if (id.kind == GM_TASK_GRADIENT)
        return index + id.index;
    if (id.kind == GM_TASK_EVALUATE)
        return id.index + (id.step == step ? 0
                                           : gm_segment_task_count(recipe, step) -
                                                 evaluations_after(recipe, step));
    index += recipe->shard_count;
    if (id.kind == GM_TASK_UPDATE || id.kind == GM_TASK_PACK)
        return index + reduction_task_count(recipe) + (id.kind == GM_TASK_PACK);
    for (uint32_t level = 1; level < id.level; level++)
        index += reductions_at(recipe, level);
    return index + id.index;
}

uint32_t gm_segment_first_gradient(const struct gm_recipe *recipe, uint32_t step)
{
    return evaluations_before(recipe, step);
}

static uint64_t clamp_to_u64(wide value)
{
    return value > UINT64_MAX ? UINT64_MAX : (uint64_t)value;
}

struct gm_segment_cost gm_segment_cost(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs)
{
    if (recipe->fed) {
        const struct gm_feed_cost fed = gm_feed_cost_compute(recipe, programs);
        const struct gm_feed largest = gm_feed_largest(recipe);
        return (struct gm_segment_cost){.step_flops = gm_feed_flops(&fed, &largest, true),
                                        .fed = fed};
    }
    const wide task_flops = programs->evaluate == NULL ? 0 : gm_program_flops(programs->evaluate);
    return (struct gm_segment_cost){
        .step_flops = gm_graph_step_flops(recipe, programs),
        .evaluate_flops = clamp_to_u64(task_flops * gm_evaluation_task_count(recipe))};
}

/* Returns the number of evaluations in all steps before `step`. */
static uint64_t evaluations_until(const struct gm_recipe *recipe, uint32_t step)
{
    const uint32_t every = recipe->evaluate_every;
    if (every == 0 || step == 0)
        return 0;
    return 1 + (uint64_t)(step / every) + (step == recipe->step_count && step % every != 0);
}

uint64_t gm_segment_flops(const struct gm_recipe *recipe, struct gm_segment_cost cost,
                          uint32_t first, uint32_t count)
{
    if (!gm_segment_step_trains(recipe, first))
        return clamp_to_u64((wide)(cost.evaluate_flops == 0 ? 1 : cost.evaluate_flops) * count);
    const uint64_t evaluations =
        evaluations_until(recipe, first + count) - evaluations_until(recipe, first);
    return clamp_to_u64((wide)cost.step_flops * count + (wide)cost.evaluate_flops * evaluations);
}

/* ---- commits ---- */

enum { HEAD_BYTES_MAX = GM_STEP_COMMIT_HEAD_BYTES + GM_STEP_FED_BYTES };

void gm_step_feed_record_encode(const struct gm_step_fed *fed,
                                uint8_t out[static GM_STEP_FED_BYTES])
{
    gm_feed_store(&fed->feed, out);
    memcpy(out + GM_FEED_ENCODED_BYTES, fed->answers.bytes, GM_HASH_SIZE);
    memcpy(out + GM_FEED_ENCODED_BYTES + GM_HASH_SIZE, fed->results.bytes, GM_HASH_SIZE);
}

struct gm_step_fed gm_step_feed_record_decode(const uint8_t bytes[static GM_STEP_FED_BYTES])
{
    struct gm_step_fed fed = {.feed = gm_feed_load(bytes)};
    memcpy(fed.answers.bytes, bytes + GM_FEED_ENCODED_BYTES, GM_HASH_SIZE);
    memcpy(fed.results.bytes, bytes + GM_FEED_ENCODED_BYTES + GM_HASH_SIZE, GM_HASH_SIZE);
    return fed;
}

static struct gm_bytes feed_answer_lengths_view(const struct gm_feed *feed)
{
    return (struct gm_bytes){feed->lengths, feed->lengths != NULL ? (size_t)GM_LENGTHS_HEAD_BYTES +
                                                                        feed->rollout_count
                                                                  : 0};
}

/* Hashes the bytes, followed by the answers' lengths if the feed has them. */
static struct gm_hash hash_with_lengths(const char *context, const void *bytes, size_t size_bytes,
                                        const struct gm_feed *feed)
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, context);
    gm_blake3_update(&hasher, bytes, size_bytes);
    if (feed->lengths != NULL)
        gm_blake3_update(&hasher, feed->lengths, feed_answer_lengths_view(feed).size_bytes);
    return gm_blake3_final(&hasher);
}

struct gm_step_fed gm_step_fed_stored_form(const struct gm_step_fed *fed)
{
    struct gm_step_fed kept = *fed;
    kept.feed.lengths = NULL;
    if (fed->feed.lengths != NULL)
        kept.answers = hash_with_lengths(LENGTHS_CONTEXT, &fed->answers, GM_HASH_SIZE, &fed->feed);
    return kept;
}

/* Serializes a commit without the answers' lengths and the attestations, and returns the size. */
static size_t commit_header_encode(const struct gm_step_commit *commit,
                                   uint8_t out[static HEAD_BYTES_MAX])
{
    memcpy(out, commit->trace.bytes, GM_HASH_SIZE);
    memcpy(out + GM_HASH_SIZE, commit->state.bytes, GM_HASH_SIZE);
    out += (size_t)2 * GM_HASH_SIZE;
    gm_store_u32(out, commit->loss);
    gm_store_u32(out + 4, commit->validation[0]);
    gm_store_u32(out + 8, commit->validation[1]);
    gm_step_feed_record_encode(&commit->fed, out + 12);
    return gm_feed_exists(&commit->fed.feed) ? HEAD_BYTES_MAX : GM_STEP_COMMIT_HEAD_BYTES;
}

void gm_step_commit_encode(const struct gm_step_commit *commit, struct gm_buf *out)
{
    uint8_t head[HEAD_BYTES_MAX];
    gm_buf_append(out, head, commit_header_encode(commit, head));
    gm_buf_append(out, commit->fed.feed.lengths,
                  feed_answer_lengths_view(&commit->fed.feed).size_bytes);
    gm_buf_append(out, commit->attestations, commit->task_count * sizeof *commit->attestations);
}

enum gm_status gm_step_commit_decode_next(const struct gm_recipe *recipe, uint32_t step,
                                          struct gm_bytes *bytes, struct gm_step_commit *out,
                                          struct gm_error *err)
{
    const size_t head_bytes = recipe->fed ? HEAD_BYTES_MAX : GM_STEP_COMMIT_HEAD_BYTES;
    struct gm_step_fed fed = {.feed = {0}};
    if (recipe->fed && bytes->size_bytes >= head_bytes)
        fed = gm_step_feed_record_decode(bytes->data + GM_STEP_COMMIT_HEAD_BYTES);
    GM_TRY(recipe->fed ? gm_feed_check(recipe, &fed.feed, err) : GM_OK);
    const struct gm_recipe own = gm_feed_recipe(recipe, &fed.feed);
    const uint32_t task_count = gm_segment_task_count(&own, step);
    const size_t lengths_bytes = gm_lengths_bytes(recipe, &fed.feed);
    const size_t size_bytes = head_bytes + lengths_bytes + (size_t)task_count * GM_HASH_SIZE;
    if (bytes->size_bytes < size_bytes)
        return gm_error_set(err, GM_INVALID, "the commit of step %u has %zu bytes, not %zu", step,
                            bytes->size_bytes, size_bytes);
    fed.feed.lengths = lengths_bytes > 0 ? bytes->data + head_bytes : NULL;
    GM_TRY(gm_lengths_check(recipe, &fed.feed, err));
    const uint8_t *losses = bytes->data + (size_t)2 * GM_HASH_SIZE;
    *out = (struct gm_step_commit){
        .loss = gm_load_u32(losses),
        .validation = {gm_load_u32(losses + 4), gm_load_u32(losses + 8)},
        .fed = fed,
        .task_count = task_count,
        .attestations = (const struct gm_hash *)(bytes->data + head_bytes + lengths_bytes)};
    memcpy(out->trace.bytes, bytes->data, GM_HASH_SIZE);
    memcpy(out->state.bytes, bytes->data + GM_HASH_SIZE, GM_HASH_SIZE);
    *bytes = (struct gm_bytes){bytes->data + size_bytes, bytes->size_bytes - size_bytes};
    return GM_OK;
}

struct gm_hash gm_segment_chain_begin(const struct gm_segment *segment)
{
    const struct gm_hash state = gm_state_root(segment->state, segment->state_count);
    uint8_t text[2 * GM_HASH_SIZE + 4];
    memcpy(text, segment->recipe.bytes, GM_HASH_SIZE);
    memcpy(text + GM_HASH_SIZE, state.bytes, GM_HASH_SIZE);
    gm_store_u32(text + sizeof text - 4, segment->first);
    return gm_blake3_derive(CHAIN_CONTEXT, text, sizeof text);
}

struct gm_hash gm_segment_chain_add(const struct gm_hash *chain,
                                    const struct gm_step_commit *commit)
{
    uint8_t text[GM_HASH_SIZE + HEAD_BYTES_MAX];
    memcpy(text, chain->bytes, GM_HASH_SIZE);
    return hash_with_lengths(CHAIN_CONTEXT, text,
                             GM_HASH_SIZE + commit_header_encode(commit, text + GM_HASH_SIZE),
                             &commit->fed.feed);
}

struct gm_segment_head gm_segment_head_after_step(const struct gm_segment *segment,
                                                  const struct gm_segment_cost *cost,
                                                  const struct gm_segment_head *head,
                                                  const struct gm_step_commit *commit)
{
    const uint64_t flops =
        gm_feed_flops(&cost->fed, &commit->fed.feed, segment->purpose == GM_SEGMENT_TRAIN);
    return (struct gm_segment_head){.count = head->count + 1,
                                    .chain = gm_segment_chain_add(&head->chain, commit),
                                    .state = commit->state,
                                    .fed_flops = clamp_to_u64((wide)head->fed_flops + flops),
                                    .last_flops = flops};
}

uint64_t gm_segment_head_flops(const struct gm_segment *segment, const struct gm_recipe *recipe,
                               struct gm_segment_cost cost, const struct gm_segment_head *head)
{
    return recipe->fed ? head->fed_flops
                       : gm_segment_flops(recipe, cost, segment->first, head->count);
}

struct gm_work gm_segment_attested_work(const struct gm_segment *segment,
                                        const struct gm_recipe *recipe, struct gm_segment_cost cost,
                                        const struct gm_segment_head *head,
                                        const struct gm_hash *name,
                                        const uint8_t lease[static GM_TOKEN_ID_BYTES])
{
    struct gm_work work = {.task = *name,
                           .program = segment->recipe,
                           .inputs_root = gm_state_root(segment->state, segment->state_count),
                           .outputs_root = head->state,
                           .has_trace = true,
                           .trace_root = head->chain,
                           .record_count = head->count,
                           .flops = gm_segment_head_flops(segment, recipe, cost, head)};
    (void)snprintf(work.profile, sizeof work.profile, "%s", gm_profile_name(recipe->profile));
    memcpy(work.lease, lease, sizeof work.lease);
    return work;
}

/* ---- choosing the steps to audit ---- */

void gm_segment_nonce_back(uint8_t nonce[static GM_TOKEN_NONCE_BYTES], uint32_t steps)
{
    for (; steps > 0; steps--) {
        const struct gm_hash before = gm_audit_commitment(nonce);
        memcpy(nonce, before.bytes, GM_TOKEN_NONCE_BYTES);
    }
}

/* Returns the audit probability of a step with `own` operations, where the segment has `all`
   operations up to and including that step. */
static uint32_t audit_chance_ppm(const struct gm_segment *segment, uint64_t own, uint64_t all)
{
    if (segment->audit_ppm == 0)
        return 0;
    assert(all >= own && own > 0);
    const wide ppm = ((wide)own * GM_SEGMENT_STAKE_PPM + all - 1) / all;
    return ppm > GM_PPM ? GM_PPM : ppm > segment->audit_ppm ? (uint32_t)ppm : segment->audit_ppm;
}

uint32_t gm_segment_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                              struct gm_segment_cost cost, uint32_t step)
{
    return audit_chance_ppm(
        segment, gm_segment_flops(recipe, cost, step, 1),
        gm_segment_flops(recipe, cost, segment->first, step + 1 - segment->first));
}

uint32_t gm_segment_head_audit_ppm(const struct gm_segment *segment, const struct gm_recipe *recipe,
                                   struct gm_segment_cost cost, const struct gm_segment_head *head)
{
    return recipe->fed
               ? audit_chance_ppm(segment, head->last_flops, head->fed_flops)
               : gm_segment_audit_ppm(segment, recipe, cost, segment->first + head->count - 1);
}

uint32_t gm_segment_update_audit_interval(const struct gm_recipe *recipe)
{
    return (uint64_t)recipe->samples_per_step * recipe->tokens_per_sample < SUMS_TOKENS
               ? 1
               : SUMS_EVERY;
}

/* Picks a gradient or evaluation task to audit, in proportion to its cost, using the random
   `word`. */
static uint32_t gradient_or_evaluation_draw(const struct gm_recipe *recipe,
                                            struct gm_segment_cost cost, uint32_t step,
                                            uint64_t word)
{
    const uint32_t before = evaluations_before(recipe, step);
    const uint64_t at = word % gm_segment_flops(recipe, cost, step, 1);
    if (at < cost.step_flops)
        return before + (uint32_t)((wide)at * recipe->shard_count / cost.step_flops);
    const uint32_t task = (uint32_t)((wide)(at - cost.step_flops) *
                                     gm_evaluation_task_count(recipe) / cost.evaluate_flops);
    return task < before ? task : gm_segment_task_count(recipe, step) - 1 - (task - before);
}

/* Picks a gradient or rollout task of a fed step to audit, in proportion to its cost. Decoding does
   not count, since no tile shows whether the answers were decoded. */
static uint32_t gradient_or_rollout_draw(const struct gm_recipe *recipe,
                                         const struct gm_feed_cost *cost, uint32_t step,
                                         uint64_t word)
{
    const struct gm_feed rows = {.shard_count = recipe->shard_count,
                                 .shard_class = recipe->feed.shard_class};
    const uint64_t training = gm_feed_flops(cost, &rows, false);
    const uint64_t at = word % gm_feed_flops(cost, &recipe->feed, false);
    if (at < training)
        return (uint32_t)((wide)at * recipe->shard_count / training);
    const struct gm_feed *feed = &recipe->feed;
    uint32_t later = 0;
    for (uint64_t left = at - training; later + 1 < feed->rollout_count; later++) {
        const uint64_t flops =
            cost->classes[gm_lengths_class(feed, feed->rollout_count - 1 - later)].flops;
        if (left < flops)
            break;
        left -= flops;
    }
    return gm_segment_task_count(recipe, step) - 1 - later;
}

struct gm_segment_draw gm_segment_audited_tasks_draw(
    const struct gm_segment *segment, const struct gm_recipe *recipe, struct gm_segment_cost cost,
    const struct gm_feed *feed, const struct gm_segment_head *head,
    const uint8_t nonce[static GM_TOKEN_NONCE_BYTES])
{
    const struct gm_hash seed = gm_audit_seed(nonce, &head->chain);
    const struct gm_recipe own = gm_feed_recipe(recipe, feed);
    const uint32_t step = segment->first + head->count - 1;
    const uint64_t word = gm_load_u64(seed.bytes + 8);
    struct gm_segment_draw draw = {
        .outputs = gm_load_u64(seed.bytes + 24) % GM_SEGMENT_OUTPUTS_EVERY == 0};
    if (gm_load_u64(seed.bytes) % GM_PPM >= gm_segment_head_audit_ppm(segment, recipe, cost, head))
        return draw;
    if (!gm_segment_step_trains(&own, step)) {
        draw.tasks[draw.count++] = own.fed ? gradient_or_rollout_draw(&own, &cost.fed, step, word)
                                           : (uint32_t)(word % gm_evaluation_task_count(&own));
        return draw;
    }
    const bool packs = gm_segment_step_ends_replica(&own, step);
    const uint32_t heavy = own.fed ? gradient_or_rollout_draw(&own, &cost.fed, step, word)
                                   : gradient_or_evaluation_draw(&own, cost, step, word);
    const uint32_t sums = evaluations_before(&own, step) + own.shard_count;
    const uint32_t reduction_count = reduction_task_count(&own);
    const bool summed = gm_load_u64(seed.bytes + 24) / GM_SEGMENT_OUTPUTS_EVERY %
                            gm_segment_update_audit_interval(&own) ==
                        0;
    if (heavy < sums)
        draw.tasks[draw.count++] = heavy;
    if (summed && reduction_count > 0 && !packs)
        draw.tasks[draw.count++] =
            sums + (uint32_t)(gm_load_u64(seed.bytes + 16) % reduction_count);
    if (summed)
        draw.tasks[draw.count++] = sums + reduction_count;
    if (summed && packs)
        draw.tasks[draw.count++] = sums + reduction_count + 1;
    if (heavy >= sums)
        draw.tasks[draw.count++] = heavy;
    return draw;
}
