/* The stored form of a multi-step run: extra CBOR pairs at the end of its lease's entry, and
   separate entries with blocks of its steps. */
#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/segments.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

enum {
    BLOCK_STEPS = 128,
    BLOCK_BYTES = BLOCK_STEPS * sizeof(struct gm_broker_link),
};

#define SEGMENT(...) GM_SCHEMA_FIELD(struct gm_broker_segment, __VA_ARGS__)
static const struct gm_schema_field first_fields[] = {
    SEGMENT(0, finish, &gm_schema_bit),
    SEGMENT(1, diverged, &gm_schema_bit),
    SEGMENT(2, adopted, &gm_schema_bit),
    SEGMENT(3, asked, &gm_schema_uint),
    SEGMENT(4, audits, &gm_schema_uint),
    SEGMENT(5, second, &gm_schema_uint, .max = GM_BROKER_SECOND_ZEROS),
    GM_SCHEMA_END,
};

/* Stored fields whose meaning depends on the kind of run: training, second run or dispute. */
struct shared {
    uint64_t disputes; /* Nonzero if the run is the challenger in a dispute. */
    uint64_t unused;   /* This is written as 0, and ignored. */
    bool side_or_demoted;
    struct gm_broker_id parent;
};

#define SHARED(...) GM_SCHEMA_FIELD(struct shared, __VA_ARGS__)
static const struct gm_schema_field shared_fields[] = {
    SHARED(6, disputes, &gm_schema_uint),
    SHARED(7, unused, &gm_schema_uint),
    SHARED(8, side_or_demoted, &gm_schema_bit),
    SHARED(9, parent, &gm_schema_bytes),
    GM_SCHEMA_END,
};

static const struct gm_schema_field last_fields[] = {
    SEGMENT(10, roots, &gm_broker_blob_type),
    SEGMENT(11, results, &gm_broker_blob_type),
    GM_SCHEMA_END,
};

/* These fields follow the segment's own in the same array, once for each query. */
#define QUERY(...) GM_SCHEMA_FIELD(struct gm_broker_query, __VA_ARGS__)
static const struct gm_schema_field query_fields[] = {
    QUERY(0, number, &gm_schema_uint),      QUERY(1, state, &gm_schema_uint),
    QUERY(2, size_bytes, &gm_schema_uint),  QUERY(3, before, &gm_schema_bytes),
    QUERY(4, evidence, &gm_schema_bytes),   QUERY(5, query, &gm_broker_blob_type),
    QUERY(6, commit, &gm_broker_blob_type), GM_SCHEMA_END,
};

static const struct gm_schema_field comparison_items[] = {
    SEGMENT(0, matched, &gm_schema_uint, .max = GM_SEGMENT_STEPS_MAX),
    SEGMENT(1, doubted, &gm_schema_bit),
    SEGMENT(2, dispute.phase, &gm_schema_uint, .max = GM_QUERY_TILE),
    SEGMENT(3, dispute.place.task, &gm_schema_uint),
    SEGMENT(4, dispute.place.node, &gm_schema_uint),
    SEGMENT(5, dispute.place.output, &gm_schema_uint),
    SEGMENT(6, dispute.place.chunk, &gm_schema_uint),
    SEGMENT(7, dispute.asked_unix_ms, &gm_schema_uint),
    SEGMENT(8, disputed_trace, &gm_schema_bytes),
    GM_SCHEMA_END,
};

static bool has_handed_over_state(const void *record)
{
    return ((const struct gm_broker_segment *)record)->handed_count != 0;
}

static bool has_next_feed(const void *record)
{
    return gm_feed_exists(&((const struct gm_broker_segment *)record)->next.fed.feed);
}

static const struct gm_schema_field comparison_fields[] = {
    GM_SCHEMA_GROUP(GM_BROKER_LEASE_SEGMENT_KEY + 1, "contest", comparison_items, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 2, contradicted, &gm_schema_bit, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 3, part_paid, &gm_schema_bit, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 4, next, &gm_broker_fed_type, .optional = true,
            .kept = has_next_feed),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 5, is_claim, &gm_schema_bit, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 6, hands_over, &gm_schema_bit, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 7, handed_count, &gm_schema_uint, .optional = true,
            .max = GM_SEGMENT_STEPS_MAX),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 8, handed_roots, &gm_broker_blob_type,
            .exists = has_handed_over_state, .element_bytes = GM_HASH_SIZE),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 9, rechecks, &gm_schema_bit, .optional = true),
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 10, decode_flops, &gm_schema_uint, .optional = true),
    /* The next key is retired (migrate_19.c). */
    SEGMENT(GM_BROKER_LEASE_SEGMENT_KEY + 12, owed, &gm_schema_bit, .optional = true),
    GM_SCHEMA_END,
};

size_t gm_broker_segment_pair_count(const struct gm_broker_segment *segment)
{
    return 1 + gm_schema_pairs_count(comparison_fields, segment);
}

void gm_broker_segment_encode(const struct gm_broker_segment *segment, struct gm_buf *out)
{
    const struct shared shared = {.disputes = gm_broker_is_challenger(segment),
                                  .side_or_demoted =
                                      segment->demoted || segment->side == GM_BROKER_CHALLENGER,
                                  .parent = *gm_broker_run_parent(segment)};
    gm_cbor_put_u64(out, GM_BROKER_LEASE_SEGMENT_KEY);
    gm_cbor_put_array(out, gm_schema_items_count(first_fields) +
                               gm_schema_items_count(shared_fields) +
                               gm_schema_items_count(last_fields) +
                               gm_schema_items_count(query_fields) * segment->query_count);
    gm_schema_items_put(first_fields, segment, out);
    gm_schema_items_put(shared_fields, &shared, out);
    gm_schema_items_put(last_fields, segment, out);
    for (size_t i = 0; i < segment->query_count; i++)
        gm_schema_items_put(query_fields, &segment->queries[i], out);
    gm_schema_pairs_put(comparison_fields, segment, out);
}

enum gm_status gm_broker_segment_read(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      struct gm_cbor_reader *r)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_segment *segment;
    struct shared shared;
    if (job == NULL)
        return gm_error_set(r->err, GM_INVALID, "a segment: its job is not stored");
    GM_TRY(gm_broker_segment_add(job, lease, &segment));
    GM_TRY(gm_cbor_array_begin(r, "segment", NULL));
    GM_TRY(gm_schema_items_read(first_fields, segment, r));
    GM_TRY(gm_schema_items_read(shared_fields, &shared, r));
    GM_TRY(gm_schema_items_read(last_fields, segment, r));
    while (gm_cbor_items_left(r) > 0) {
        struct gm_broker_query *query;
        GM_TRY(gm_broker_query_add(segment, &query));
        GM_TRY(gm_schema_items_read(query_fields, query, r));
    }
    GM_TRY(gm_cbor_end(r));
    GM_TRY(gm_schema_pairs_read(comparison_fields, segment, r));
    segment->demoted = shared.side_or_demoted;
    segment->checks = shared.parent;
    return GM_OK;
}

/* Moves the shared fields to the members that the run's purpose uses. Every run is first read as a
   second run, because its purpose is only known once its first block is loaded. */
static void purpose_fields_assign(struct gm_broker_segment *run)
{
    if (run->plan.purpose == GM_SEGMENT_DISPUTE) {
        run->side = run->demoted ? GM_BROKER_CHALLENGER : GM_BROKER_DEFENDER;
        run->demoted = false;
        run->answers = run->checks;
    } else if (run->demoted) {
        run->plan.purpose = GM_SEGMENT_REPLAY;
    } else if (run->plan.purpose == GM_SEGMENT_TRAIN) {
        run->follows = run->checks;
    }
    if (run->plan.purpose != GM_SEGMENT_REPLAY)
        run->checks = (struct gm_broker_id){{0}};
}

/* Returns the number of store blocks. Block 0 holds the encoded plan, and the others the steps'
   hashes. */
static uint32_t block_count(const struct gm_broker_segment *segment)
{
    return 1 + (uint32_t)((segment->links.size_bytes + BLOCK_BYTES - 1) / BLOCK_BYTES);
}

enum gm_status gm_broker_segment_blocks_drop(const struct gm_broker_segment *segment,
                                             struct gm_broker_out *out)
{
    for (uint32_t i = 0; i < block_count(segment); i++)
        GM_TRY(gm_broker_out_drop(out, gm_broker_segment_key(&segment->lease->id, i)));
    return GM_OK;
}

struct block {
    struct gm_bytes bytes, losses, fed;
};

#define BLOCK(...) GM_SCHEMA_FIELD(struct block, __VA_ARGS__)
static const struct gm_schema_field block_fields[] = {
    BLOCK(0, bytes, &gm_schema_view),
    BLOCK(1, losses, &gm_schema_view, .optional = true,
          .count = GM_SCHEMA_MEMBER(struct block, losses.size_bytes)),
    BLOCK(2, fed, &gm_schema_view, .optional = true,
          .count = GM_SCHEMA_MEMBER(struct block, fed.size_bytes)),
    GM_SCHEMA_END,
};

/* Returns one block's slice of an array that has `step_bytes` for each step. */
static struct gm_bytes block_slice(const struct gm_buf *all, uint32_t block, size_t step_bytes)
{
    const size_t most = BLOCK_STEPS * step_bytes, at = (block - 1) * most;
    return at < all->size_bytes
               ? (struct gm_bytes){all->data + at, gm_u64_min(all->size_bytes - at, most)}
               : (struct gm_bytes){NULL, 0};
}

static enum gm_status block_put(const struct gm_broker_segment *segment, uint32_t block,
                                struct gm_broker_out *out)
{
    struct block stored = {.bytes = gm_broker_text_view(&segment->encoding)};
    struct gm_buf value;
    if (block > 0)
        stored = (struct block){block_slice(&segment->links, block, sizeof(struct gm_broker_link)),
                                block_slice(&segment->losses, block, GM_BROKER_LOSSES_BYTES),
                                block_slice(&segment->fed, block, GM_BROKER_FED_STEP_BYTES)};
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(block_fields, &stored, &value);
    const enum gm_status status =
        value.status != GM_OK
            ? value.status
            : gm_broker_out_put(out, gm_broker_segment_key(&segment->lease->id, block),
                                gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_segment_blocks_put(struct gm_broker_segment *segment, bool all,
                                            struct gm_broker_out *out)
{
    const size_t stored_bytes = all ? 0 : segment->stored_count * sizeof(struct gm_broker_link);
    if (all || !segment->stored)
        GM_TRY(block_put(segment, 0, out));
    for (uint32_t i = 1 + (uint32_t)(stored_bytes / BLOCK_BYTES);
         stored_bytes < segment->links.size_bytes && i < block_count(segment); i++)
        GM_TRY(block_put(segment, i, out));
    if (!all) {
        segment->stored = true;
        segment->stored_count = gm_broker_segment_done(segment);
    }
    return GM_OK;
}

enum gm_status gm_broker_segment_block_load(struct gm_broker *broker,
                                            const struct gm_entry_key *key,
                                            struct gm_cbor_reader *r)
{
    const struct gm_broker_id id = gm_broker_id_of(key->bytes);
    struct gm_broker_segment *segment =
        key->size_bytes == GM_ID_BYTES + 4 ? gm_broker_segment_find(broker, &id) : NULL;
    struct block stored = {.bytes = {NULL, 0}};
    if (segment == NULL)
        return gm_error_set(r->err, GM_INVALID, "a segment's steps: its lease is not stored");
    GM_TRY(gm_schema_pairs_read(block_fields, &stored, r));
    const struct gm_bytes bytes = stored.bytes;
    const uint64_t block = gm_broker_key_number(key, GM_ID_BYTES);
    if (block == 0) {
        segment->stored = true;
        GM_TRY(gm_broker_segment_plan_set(segment, bytes, r->err));
        purpose_fields_assign(segment);
        return GM_OK;
    }
    if ((block - 1) * BLOCK_BYTES != segment->links.size_bytes ||
        bytes.size_bytes % sizeof(struct gm_broker_link) != 0)
        return gm_error_set(r->err, GM_INVALID, "a segment's steps have a gap");
    gm_buf_append(&segment->links, bytes.data, bytes.size_bytes);
    gm_buf_append(&segment->losses, stored.losses.data, stored.losses.size_bytes);
    gm_buf_append(&segment->fed, stored.fed.data, stored.fed.size_bytes);
    segment->stored_count = gm_broker_segment_done(segment);
    GM_TRY(segment->losses.status);
    GM_TRY(segment->fed.status);
    if ((segment->losses.size_bytes != 0 &&
         segment->losses.size_bytes != (size_t)segment->stored_count * GM_BROKER_LOSSES_BYTES) ||
        (segment->fed.size_bytes != 0 &&
         segment->fed.size_bytes != (size_t)segment->stored_count * GM_BROKER_FED_STEP_BYTES))
        return gm_error_set(r->err, GM_INVALID, "a segment's losses or feeds have a gap");
    return segment->links.status;
}
