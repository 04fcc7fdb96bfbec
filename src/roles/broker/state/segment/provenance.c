#include "roles/broker/state/segment/provenance.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

enum { STEPS = GM_BROKER_PROVENANCE_STEPS };

static uint64_t step_bit_mask(uint32_t step)
{
    return (uint64_t)1 << step % STEPS;
}

/* ---- blocks of 64 steps ---- */

static int compare_block(const void *key, const void *element)
{
    const uint32_t *number = key;
    const struct gm_broker_provenance *block = element;
    return *number < block->number ? -1 : *number > block->number;
}

static size_t block_index(const struct gm_broker_job *job, uint32_t step, int *found)
{
    const uint32_t number = step / STEPS;
    return gm_list_find((void *const *)job->provenance, job->provenance_count, &number,
                        compare_block, found);
}

/* Finds or adds the step's block, and marks it as changed. */
static enum gm_status block_get(struct gm_broker_job *job, uint32_t step,
                                struct gm_broker_provenance **out)
{
    int found;
    const size_t at = block_index(job, step, &found);
    if (found) {
        *out = job->provenance[at];
        gm_broker_mark_set(&(*out)->mark);
        return GM_OK;
    }
    *out = gm_mem_new(1, sizeof **out);
    if (*out == NULL)
        return GM_NO_MEMORY;
    (*out)->number = step / STEPS;
    gm_broker_mark_init(&(*out)->mark, job->marks, GM_ENTRY_PROVENANCE, *out, job);
    return gm_list_insert((void ***)&job->provenance, &job->provenance_count,
                          &job->provenance_capacity, at, *out);
}

static enum gm_status author_get(struct gm_broker_provenance *block,
                                 const struct gm_key_public *key, struct gm_broker_author **out)
{
    for (size_t i = 0; i < block->author_count; i++) {
        *out = &block->authors[i];
        if (gm_key_public_equal(&(*out)->key, key))
            return GM_OK;
    }
    GM_TRY(GM_LIST_ROOM(block->authors, block->author_count, block->author_capacity));
    *out = &block->authors[block->author_count++];
    **out = (struct gm_broker_author){.key = *key};
    return GM_OK;
}

static void doubtful_steps_set(struct gm_broker_job *job, struct gm_broker_provenance *block,
                               uint64_t steps)
{
    job->doubtful_steps +=
        (uint32_t)__builtin_popcountll(steps) - (uint32_t)__builtin_popcountll(block->doubtful);
    block->doubtful = steps;
}

/* ---- recording steps ---- */

enum gm_status gm_broker_provenance_record(struct gm_broker_job *job, uint32_t step,
                                           const struct gm_hash *root)
{
    struct gm_broker_provenance *block;
    const uint64_t others = ~step_bit_mask(step);
    GM_TRY(block_get(job, step, &block));
    block->roots[step % STEPS] = *root;
    doubtful_steps_set(job, block, block->doubtful & others);
    block->stale &= others;
    block->single &= others;
    block->vouched &= others;
    for (size_t i = 0; i < block->author_count; i++) {
        block->authors[i].computed &= others;
        block->authors[i].unverified &= others;
        block->authors[i].confirmed &= others;
        block->authors[i].confirmed_part &= others;
    }
    return GM_OK;
}

/* Records that the key has computed part of the step, and returns its entry in the step's block. */
static enum gm_status author_step_add(const struct gm_broker *broker, struct gm_broker_job *job,
                                      uint32_t step, const struct gm_key_public *key, bool verified,
                                      struct gm_broker_author **author)
{
    struct gm_broker_provenance *block;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    GM_TRY(block_get(job, step, &block));
    GM_TRY(author_get(block, key, author));
    (*author)->computed |= step_bit_mask(step);
    if (verified || gm_broker_is_house(broker, key))
        return GM_OK;
    if (worker != NULL && worker->banned)
        return gm_broker_provenance_doubt(job, step, false);
    (*author)->unverified |= step_bit_mask(step);
    (*author)->faults = worker == NULL ? 0 : worker->faults;
    return GM_OK;
}

/* If the buyer has named this key as the checker, it becomes responsible for the step in place of
   the first worker. */
enum gm_status gm_broker_provenance_confirm(const struct gm_broker *broker,
                                            struct gm_broker_job *job, uint32_t step,
                                            const struct gm_key_public *key, bool whole)
{
    struct gm_broker_provenance *block;
    struct gm_broker_author *author;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    GM_TRY(block_get(job, step, &block));
    /* The confirming worker was banned before the result was recorded. */
    if (worker != NULL && worker->banned) {
        block->single |= step_bit_mask(step);
        return gm_broker_provenance_doubt(job, step, false);
    }
    GM_TRY(author_get(block, key, &author));
    *(whole ? &author->confirmed : &author->confirmed_part) |= step_bit_mask(step);
    author->faults = worker == NULL ? 0 : worker->faults;
    if (whole) {
        block->single &= ~step_bit_mask(step);
        block->vouched &= ~step_bit_mask(step);
    }
    if (gm_broker_is_named_second(job, key) && !gm_broker_is_house(broker, key))
        author->unverified |= step_bit_mask(step);
    return GM_OK;
}

/* Returns whether only one untrusted worker has computed the result. A DiLoCo replica that waits
   for a required replay is left out, since its segment accounts for it. */
static bool result_is_unconfirmed(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_task *task)
{
    const struct gm_broker_segment *run = gm_broker_segment_find(broker, &task->lease);
    if (task->replay == GM_BROKER_CONFIRMED || gm_broker_is_house(broker, &task->key))
        return false;
    if (gm_broker_is_diloco(job) && run != NULL && run->second == GM_BROKER_SECOND_REQUIRED)
        return false;
    return gm_broker_is_nobody(&task->confirmer);
}

enum gm_status gm_broker_provenance_credit(const struct gm_broker *broker,
                                           struct gm_broker_job *job,
                                           const struct gm_broker_task *task)
{
    struct gm_broker_author *author;
    bool verified = task->replay == GM_BROKER_CONFIRMED;
    if (result_is_unconfirmed(broker, job, task))
        GM_TRY(task->replica == GM_BROKER_REPLICA_VOUCHED
                   ? gm_broker_provenance_vouched_mark(job, task->id.step)
                   : gm_broker_provenance_unconfirmed_mark(job, task->id.step));
    if (!verified && !gm_broker_is_nobody(&task->confirmer)) {
        GM_TRY(gm_broker_provenance_confirm(broker, job, task->id.step, &task->confirmer, false));
        verified = gm_broker_buyer_trusts(broker, job, &task->confirmer);
    }
    return author_step_add(broker, job, task->id.step, &task->key, verified, &author);
}

enum gm_status gm_broker_provenance_unconfirmed_mark(struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_provenance *block;
    GM_TRY(block_get(job, step, &block));
    block->single |= step_bit_mask(step);
    return GM_OK;
}

enum gm_status gm_broker_provenance_vouched_mark(struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_provenance *block;
    GM_TRY(block_get(job, step, &block));
    block->vouched |= step_bit_mask(step);
    return GM_OK;
}

enum gm_status gm_broker_provenance_vouch(struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_provenance *block;
    GM_TRY(block_get(job, step, &block));
    block->vouched |= block->single & step_bit_mask(step);
    block->single &= ~step_bit_mask(step);
    return GM_OK;
}

enum gm_status gm_broker_provenance_author_add(const struct gm_broker *broker,
                                               struct gm_broker_job *job, uint32_t step,
                                               const struct gm_key_public *key, bool verified)
{
    struct gm_broker_author *author;
    GM_TRY(author_step_add(broker, job, step, key, verified, &author));
    author->unverified &= verified ? ~step_bit_mask(step) : UINT64_MAX;
    return GM_OK;
}

enum gm_status gm_broker_provenance_doubt(struct gm_broker_job *job, uint32_t step, bool stale)
{
    struct gm_broker_provenance *block;
    GM_TRY(block_get(job, step, &block));
    doubtful_steps_set(job, block, block->doubtful | step_bit_mask(step));
    block->stale |= stale ? step_bit_mask(step) : 0;
    return GM_OK;
}

enum gm_status gm_broker_provenance_suspect_clear(struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_provenance *block;
    GM_TRY(block_get(job, step, &block));
    doubtful_steps_set(job, block, block->doubtful & (~step_bit_mask(step) | block->stale));
    return GM_OK;
}

enum gm_status gm_broker_provenance_copy(struct gm_broker_job *job,
                                         const struct gm_broker_job *from)
{
    for (size_t i = 0; i < from->provenance_count; i++) {
        const struct gm_broker_provenance *source = from->provenance[i];
        struct gm_broker_provenance *block;
        GM_TRY(block_get(job, source->number * STEPS, &block));
        memcpy(block->roots, source->roots, sizeof block->roots);
        doubtful_steps_set(job, block, source->doubtful);
        block->stale = source->stale;
        block->single = source->single;
        block->vouched = source->vouched;
        for (size_t j = 0; j < source->author_count; j++) {
            struct gm_broker_author *author;
            GM_TRY(author_get(block, &source->authors[j].key, &author));
            *author = source->authors[j];
        }
    }
    return GM_OK;
}

bool gm_broker_author_is_distrusted(const struct gm_broker *broker,
                                    const struct gm_broker_author *author)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &author->key);
    return worker != NULL && (worker->banned || worker->faults > author->faults);
}

struct gm_broker_standing_steps gm_broker_provenance_evaluate(
    const struct gm_broker *broker, const struct gm_broker_job *job,
    const struct gm_broker_provenance *block)
{
    struct gm_broker_standing_steps steps = {
        .single = block->single, .vouched = block->vouched, .doubtful = block->doubtful};
    uint64_t lost = 0, by_strangers = 0;
    for (size_t i = 0; i < block->author_count; i++) {
        const struct gm_broker_author *author = &block->authors[i];
        steps.computed |= author->computed;
        steps.unverified |= author->unverified;
        by_strangers |= gm_broker_is_named_second(job, &author->key) ? 0 : author->unverified;
        if (gm_broker_author_is_distrusted(broker, author)) {
            steps.doubtful |= author->unverified;
            lost |= author->confirmed | author->confirmed_part;
        } else {
            steps.repeated |= author->confirmed;
            steps.confirmed |= author->confirmed | author->confirmed_part;
        }
    }
    steps.single |= lost & ~steps.repeated;
    steps.doubtful |= lost & ~steps.repeated & by_strangers;
    return steps;
}

/* Stores the suspect steps that gm_broker_provenance_evaluate finds, so that the scheduler
   recomputes them. */
static void block_distrust(const struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_provenance *block, struct gm_broker_author *author,
                           struct gm_broker_doubted *doubted)
{
    const uint64_t signed_steps = author->unverified | author->confirmed | author->confirmed_part;
    doubted->computed += (uint32_t)__builtin_popcountll(author->computed | signed_steps);
    if (signed_steps == 0)
        return;
    const struct gm_broker_standing_steps steps = gm_broker_provenance_evaluate(broker, job, block);
    doubted->unverified += (uint32_t)__builtin_popcountll(signed_steps & steps.doubtful);
    /* Assumes that the key repeated all replicas of a round, since the record does not say how
       many. */
    if (gm_broker_is_diloco(job))
        job->segments.replayed -=
            gm_u64_min(job->segments.replayed,
                       gm_broker_unit(job)->segment_steps(
                           job, (uint32_t)__builtin_popcountll(author->confirmed_part)));
    doubtful_steps_set(job, block, steps.doubtful);
    block->single = steps.single;
    author->unverified = author->confirmed = author->confirmed_part = 0;
    gm_broker_mark_set(&block->mark);
}

struct gm_broker_doubted gm_broker_provenance_distrust(const struct gm_broker *broker,
                                                       struct gm_broker_job *job,
                                                       const struct gm_key_public *key)
{
    struct gm_broker_doubted doubted = {0, 0};
    for (size_t i = 0; i < job->provenance_count; i++) {
        struct gm_broker_provenance *block = job->provenance[i];
        for (size_t j = 0; j < block->author_count; j++) {
            struct gm_broker_author *author = &block->authors[j];
            if ((key == NULL || gm_key_public_equal(&author->key, key)) &&
                gm_broker_author_is_distrusted(broker, author))
                block_distrust(broker, job, block, author, &doubted);
        }
    }
    return doubted;
}

/* ---- queries ---- */

const struct gm_broker_provenance *gm_broker_provenance_find(const struct gm_broker_job *job,
                                                             uint32_t step)
{
    int found;
    const size_t at = block_index(job, step, &found);
    return found ? job->provenance[at] : NULL;
}

struct gm_hash gm_broker_provenance_root(const struct gm_broker_job *job, uint32_t step)
{
    const struct gm_broker_provenance *block = gm_broker_provenance_find(job, step);
    return block != NULL ? block->roots[step % STEPS] : (struct gm_hash){{0}};
}

/* A checkpoint of the step is preferred to the recorded root, since a migrated job may lack its
   roots. */
bool gm_broker_provenance_gave(const struct gm_broker_job *job, uint32_t step,
                               const struct gm_hash *root)
{
    int found;
    const size_t at = block_index(job, step, &found);
    const struct gm_broker_kept *kept = gm_broker_kept_find(job, step + 1);
    if (kept == NULL)
        return found && gm_hash_equal(&job->provenance[at]->roots[step % STEPS], root);
    const struct gm_hash known = gm_state_root(kept->roots, kept->root_count);
    return gm_hash_equal(&known, root);
}

static uint64_t block_steps_mask(const struct gm_broker_provenance *block,
                                 enum gm_broker_steps which)
{
    if (which == GM_BROKER_STEPS_SINGLE)
        return block->single;
    uint64_t steps = which == GM_BROKER_STEPS_STALE ? block->stale : block->doubtful;
    for (size_t i = 0; which == GM_BROKER_STEPS_UNVERIFIED && i < block->author_count; i++)
        steps |= block->authors[i].unverified;
    return steps;
}

uint32_t gm_broker_provenance_first_step(const struct gm_broker_job *job,
                                         enum gm_broker_steps which, uint32_t from, uint32_t end)
{
    int found;
    if (which <= GM_BROKER_STEPS_DOUBTFUL && job->doubtful_steps == 0)
        return end;
    for (size_t i = block_index(job, from, &found); i < job->provenance_count; i++) {
        const uint32_t first = job->provenance[i]->number * STEPS;
        if (first >= end)
            break;
        const uint64_t before = first < from ? step_bit_mask(from) - 1 : 0;
        const uint64_t steps = block_steps_mask(job->provenance[i], which) & ~before;
        if (steps != 0) {
            const uint32_t step = first + (uint32_t)__builtin_ctzll(steps);
            return step < end ? step : end;
        }
    }
    return end;
}

uint32_t gm_broker_provenance_step_count(const struct gm_broker_job *job,
                                         enum gm_broker_steps which, uint32_t from, uint32_t end)
{
    int found;
    uint32_t count = 0;
    for (size_t i = block_index(job, from, &found);
         i < job->provenance_count && job->provenance[i]->number * STEPS < end; i++) {
        const struct gm_broker_provenance *block = job->provenance[i];
        const uint64_t before = block->number == from / STEPS ? step_bit_mask(from) - 1 : 0;
        const uint64_t within = block->number == end / STEPS ? step_bit_mask(end) - 1 : UINT64_MAX;
        count += (uint32_t)__builtin_popcountll(block_steps_mask(block, which) & within & ~before);
    }
    return count;
}

uint32_t gm_broker_doubtful_steps_end(const struct gm_broker_job *job, uint32_t from, uint32_t end)
{
    int found;
    if (job->doubtful_steps == 0)
        return from;
    size_t i = block_index(job, end, &found);
    for (i += found != 0; i-- > 0 && job->provenance[i]->number >= from / STEPS;) {
        const struct gm_broker_provenance *block = job->provenance[i];
        const uint64_t before = block->number == end / STEPS ? step_bit_mask(end) - 1 : UINT64_MAX;
        const uint64_t steps = block->doubtful & before;
        if (steps != 0) {
            const uint32_t after = (block->number + 1) * STEPS - (uint32_t)__builtin_clzll(steps);
            return after > from ? after : from;
        }
    }
    return from;
}

bool gm_broker_provenance_is(const struct gm_broker_job *job, enum gm_broker_steps which,
                             uint32_t step)
{
    int found;
    const size_t at = block_index(job, step, &found);
    return found && (block_steps_mask(job->provenance[at], which) & step_bit_mask(step)) != 0;
}

bool gm_broker_step_computed_by(const struct gm_broker_job *job, uint32_t step,
                                const struct gm_key_public *key)
{
    int found;
    const size_t at = block_index(job, step, &found);
    for (size_t i = 0; found && i < job->provenance[at]->author_count; i++) {
        const struct gm_broker_author *author = &job->provenance[at]->authors[i];
        if (gm_key_public_equal(&author->key, key))
            return (author->computed & step_bit_mask(step)) != 0;
    }
    return false;
}

bool gm_broker_may_confirm_step(const struct gm_broker *broker, const struct gm_broker_job *job,
                                uint32_t step, const struct gm_key_public *key)
{
    int found;
    const size_t at = block_index(job, step, &found);
    for (size_t i = 0; found && i < job->provenance[at]->author_count; i++) {
        const struct gm_broker_author *author = &job->provenance[at]->authors[i];
        if ((author->computed & step_bit_mask(step)) != 0 &&
            !gm_broker_keys_are_independent(broker, job, &author->key, key))
            return false;
    }
    return true;
}

/* ---- storage ---- */

struct gm_entry_key gm_broker_provenance_key(const struct gm_broker_job *job,
                                             const struct gm_broker_provenance *block)
{
    struct gm_entry_key key = gm_broker_kept_key(&job->id, block->number);
    key.kind = GM_ENTRY_PROVENANCE;
    return key;
}

static const struct gm_schema_field author_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_author, 0, key, &gm_schema_bytes),
    GM_SCHEMA_FIELD(struct gm_broker_author, 1, computed, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_author, 2, unverified, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_author, 3, faults, &gm_schema_uint),
    GM_SCHEMA_END,
};

/* Further fields of the same authors, in a separate and optional list. */
static const struct gm_schema_field confirmer_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_author, 0, confirmed, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_author, 1, confirmed_part, &gm_schema_uint),
    GM_SCHEMA_END,
};

static void authors_put(const struct gm_broker_provenance *block, uint64_t key,
                        const struct gm_schema_field *fields, struct gm_buf *out)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_array(out, block->author_count * gm_schema_items_count(fields));
    for (size_t i = 0; i < block->author_count; i++)
        gm_schema_items_put(fields, &block->authors[i], out);
}

void gm_broker_provenance_encode(const struct gm_broker_provenance *block, struct gm_buf *out)
{
    static const struct gm_hash unknown;
    size_t count = STEPS;
    while (count > 0 && gm_hash_equal(&block->roots[count - 1], &unknown))
        count--;
    const bool single = block->single != block_steps_mask(block, GM_BROKER_STEPS_UNVERIFIED);
    bool confirmers = false;
    for (size_t i = 0; i < block->author_count; i++)
        confirmers |= !gm_schema_is_zero(confirmer_fields, &block->authors[i]);
    gm_cbor_put_map(out, 4 + single + confirmers + (block->vouched != 0));
    gm_cbor_put_u64(out, 0);
    gm_cbor_put_bytes(out, block->roots, count * sizeof *block->roots);
    gm_cbor_put_u64(out, 1);
    gm_cbor_put_u64(out, block->doubtful);
    gm_cbor_put_u64(out, 2);
    gm_cbor_put_u64(out, block->stale);
    authors_put(block, 3, author_fields, out);
    if (single) {
        gm_cbor_put_u64(out, 4);
        gm_cbor_put_u64(out, block->single);
    }
    if (confirmers)
        authors_put(block, 5, confirmer_fields, out);
    if (block->vouched != 0) {
        gm_cbor_put_u64(out, 6);
        gm_cbor_put_u64(out, block->vouched);
    }
}

static enum gm_status job_of(struct gm_broker *broker, const struct gm_entry_key *key,
                             size_t rest_bytes, struct gm_broker_job **out, struct gm_error *err)
{
    const struct gm_broker_id id = gm_broker_id_of(key->bytes);
    *out = key->size_bytes == GM_ID_BYTES + rest_bytes ? gm_broker_job_find(broker, &id) : NULL;
    if (*out != NULL)
        return GM_OK;
    (void)gm_error_set(err, GM_INVALID, "entry of kind %d: its job is not stored", (int)key->kind);
    return GM_INVALID;
}

static enum gm_status authors_read(struct gm_broker_provenance *block, struct gm_cbor_reader *r)
{
    GM_TRY(gm_cbor_map_key(r, 3, "authors"));
    GM_TRY(gm_cbor_array_begin(r, "authors", NULL));
    while (gm_cbor_items_left(r) > 0) {
        struct gm_broker_author stored = {.confirmed = 0}, *author;
        GM_TRY(gm_schema_items_read(author_fields, &stored, r));
        GM_TRY(author_get(block, &stored.key, &author));
        *author = stored;
    }
    return gm_cbor_end(r);
}

static enum gm_status confirmers_read(struct gm_broker_provenance *block, struct gm_cbor_reader *r)
{
    GM_TRY(gm_cbor_array_begin(r, "confirmers", NULL));
    for (size_t i = 0; i < block->author_count; i++)
        GM_TRY(gm_schema_items_read(confirmer_fields, &block->authors[i], r));
    return gm_cbor_end(r);
}

enum gm_status gm_broker_provenance_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                         struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_broker_provenance *block;
    struct gm_bytes roots;
    uint64_t doubtful;
    GM_TRY(job_of(broker, key, sizeof(uint32_t), &job, r->err));
    const uint64_t number = gm_broker_key_number(key, GM_ID_BYTES);
    GM_TRY(gm_cbor_map_key(r, 0, "state roots"));
    GM_TRY(gm_cbor_read_bytes(r, "state roots", &roots));
    if (number > UINT32_MAX / STEPS || roots.size_bytes > sizeof block->roots ||
        roots.size_bytes % sizeof *block->roots != 0)
        return gm_error_set(r->err, GM_INVALID, "provenance block %llu with %zu bytes of roots",
                            (unsigned long long)number, roots.size_bytes);
    GM_TRY(block_get(job, (uint32_t)number * STEPS, &block));
    if (roots.size_bytes != 0)
        memcpy(block->roots, roots.data, roots.size_bytes);
    GM_TRY(gm_cbor_map_key(r, 1, "doubtful steps"));
    GM_TRY(gm_cbor_read_u64(r, "doubtful steps", &doubtful));
    doubtful_steps_set(job, block, doubtful);
    GM_TRY(gm_cbor_map_key(r, 2, "stale steps"));
    GM_TRY(gm_cbor_read_u64(r, "stale steps", &block->stale));
    GM_TRY(authors_read(block, r));
    /* This is the default if key 4 is absent. */
    block->single = block_steps_mask(block, GM_BROKER_STEPS_UNVERIFIED);
    if (gm_cbor_map_try_key(r, 4))
        GM_TRY(gm_cbor_read_u64(r, "single steps", &block->single));
    if (gm_cbor_map_try_key(r, 5))
        GM_TRY(confirmers_read(block, r));
    return gm_cbor_map_try_key(r, 6) ? gm_cbor_read_u64(r, "vouched steps", &block->vouched)
                                     : GM_OK;
}

enum gm_status gm_broker_provenance_drop(struct gm_broker *broker, struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->provenance_count; i++) {
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_provenance_key(job, job->provenance[i])));
        gm_broker_mark_clear(&job->provenance[i]->mark);
    }
    return GM_OK;
}

void gm_broker_provenance_fini(struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->provenance_count; i++) {
        gm_mem_free(job->provenance[i]->authors);
        gm_mem_free(job->provenance[i]);
    }
    gm_mem_free(job->provenance);
}
