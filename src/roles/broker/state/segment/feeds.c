#include "roles/broker/state/segment/feeds.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

static_assert((int)GM_FEED_BYTES == (int)GM_FEED_ENCODED_BYTES, "messages carry whole feeds");

static const struct gm_hash none;

/* ---- a job's feeds ---- */

struct gm_broker_feed *gm_broker_feed_find(const struct gm_broker_job *job, uint64_t step)
{
    return step < job->feed_count ? job->feeds[step] : NULL;
}

enum gm_status gm_broker_feed_append(struct gm_broker_job *job, const struct gm_feed *feed)
{
    struct gm_broker_feed *added = gm_mem_new(1, sizeof *added);
    if (added == NULL)
        return GM_NO_MEMORY;
    added->step = (uint32_t)job->feed_count;
    added->at.fed.feed = *feed;
    gm_broker_mark_init(&added->mark, job->marks, GM_ENTRY_FEED, added, job);
    return gm_list_insert((void ***)&job->feeds, &job->feed_count, &job->feed_capacity,
                          job->feed_count, added);
}

void gm_broker_feed_mark_changed(struct gm_broker_job *job, struct gm_broker_feed *feed)
{
    gm_broker_mark_set(&feed->mark);
    job->touched = job->news = true;
}

enum gm_status gm_broker_feeds_drop(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint32_t step)
{
    while (job->feed_count > step) {
        struct gm_broker_feed *feed = job->feeds[job->feed_count - 1];
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_feed_key(job, feed->step)));
        gm_broker_mark_clear(&feed->mark);
        gm_mem_free(feed);
        job->feed_count--;
        broker->out->sweep = true;
    }
    return GM_OK;
}

void gm_broker_feeds_fini(struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->feed_count; i++)
        gm_mem_free(job->feeds[i]);
    gm_mem_free((void *)job->feeds);
}

uint32_t gm_broker_feeds_end(const struct gm_broker_job *job)
{
    const struct gm_broker_feed *last = gm_broker_feed_find(job, job->feed_count - 1);
    return last != NULL && last->ends_job ? last->step + 1 : job->recipe.step_count;
}

bool gm_broker_feed_awaited(const struct gm_broker_job *job)
{
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const uint32_t next = tip != NULL ? gm_broker_segment_end(tip) : job->step;
    if (!job->recipe.fed || gm_broker_job_over(job) || next < job->feed_count ||
        next >= gm_broker_feeds_end(job))
        return false;
    const struct gm_broker_feed *last = gm_broker_feed_find(job, (uint64_t)next - 1);
    return last == NULL || last->at.fed.feed.rollout_count == 0 ||
           gm_broker_fed_step_has_answers(&last->at);
}

/* ---- a segment's copies of the feeds ---- */

static size_t step_offset_bytes(const struct gm_broker_segment *segment, uint32_t step)
{
    return (size_t)(step - segment->plan.first) * GM_BROKER_FED_STEP_BYTES;
}

struct gm_broker_fed_step gm_broker_segment_fed(const struct gm_broker_segment *segment,
                                                uint32_t step)
{
    return step_offset_bytes(segment, step) < segment->fed.size_bytes
               ? gm_broker_fed_step_decode(segment->fed.data + step_offset_bytes(segment, step))
               : (struct gm_broker_fed_step){.flops = 0};
}

void gm_broker_segment_answers_set(struct gm_broker_segment *segment, uint32_t step,
                                   const struct gm_hash *blob)
{
    struct gm_broker_fed_step own = gm_broker_segment_fed(segment, step);
    own.blob = *blob;
    gm_broker_fed_step_encode(&own, segment->fed.data + step_offset_bytes(segment, step));
    segment->stored_count = (uint32_t)gm_u64_min(segment->stored_count, step - segment->plan.first);
    gm_broker_mark_set(&segment->lease->mark);
}

bool gm_broker_fed_steps_share_input(const struct gm_broker_fed_step *a,
                                     const struct gm_broker_fed_step *b)
{
    return gm_feed_equal(&a->fed.feed, &b->fed.feed) &&
           gm_hash_equal(&a->fed.answers, &b->fed.answers);
}

bool gm_broker_feed_matches_job(const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment, uint32_t step)
{
    const struct gm_broker_feed *feed = gm_broker_feed_find(job, step);
    const struct gm_broker_fed_step own = gm_broker_segment_fed(segment, step);
    return feed != NULL && gm_feed_equal(&feed->at.fed.feed, &own.fed.feed) &&
           (!gm_broker_fed_step_has_answers(&feed->at) ||
            gm_hash_equal(&feed->at.fed.results, &own.fed.results));
}

/* ---- one step's feed, in a job or a segment ---- */

bool gm_broker_fed_step_has_answers(const struct gm_broker_fed_step *step)
{
    return !gm_hash_equal(&step->blob, &none);
}

void gm_broker_fed_blobs(const struct gm_broker_fed_step *step,
                         void (*visit)(void *ctx, const struct gm_hash *root), void *ctx)
{
    const struct gm_hash *names[] = {&step->fed.feed.rows, &step->fed.feed.prompts, &step->blob};
    for (size_t i = 0; i < sizeof names / sizeof(const struct gm_hash *); i++) {
        if (!gm_hash_equal(names[i], &none))
            visit(ctx, names[i]);
    }
}

/* ---- storage ---- */

void gm_broker_fed_step_encode(const struct gm_broker_fed_step *step,
                               uint8_t out[static GM_BROKER_FED_STEP_BYTES])
{
    gm_step_feed_record_encode(&step->fed, out);
    memcpy(out + GM_STEP_FED_BYTES, step->blob.bytes, GM_HASH_SIZE);
    gm_store_u64(out + GM_STEP_FED_BYTES + GM_HASH_SIZE, step->flops);
}

struct gm_broker_fed_step gm_broker_fed_step_decode(
    const uint8_t bytes[static GM_BROKER_FED_STEP_BYTES])
{
    struct gm_broker_fed_step step = {.fed = gm_step_feed_record_decode(bytes),
                                      .flops =
                                          gm_load_u64(bytes + GM_STEP_FED_BYTES + GM_HASH_SIZE)};
    memcpy(step.blob.bytes, bytes + GM_STEP_FED_BYTES, GM_HASH_SIZE);
    return step;
}

static void fed_step_field_write(const struct gm_schema_field *field, const void *record,
                                 struct gm_buf *out)
{
    uint8_t bytes[GM_BROKER_FED_STEP_BYTES];
    gm_broker_fed_step_encode(gm_schema_source(field, record), bytes);
    gm_cbor_put_bytes(out, bytes, sizeof bytes);
}

static enum gm_status fed_step_field_read(const struct gm_schema_field *field, void *record,
                                          struct gm_cbor_reader *reader)
{
    uint8_t bytes[GM_BROKER_FED_STEP_BYTES];
    GM_TRY(gm_cbor_read_exact(reader, field->name, bytes, sizeof bytes));
    *(struct gm_broker_fed_step *)gm_schema_target(field, record) =
        gm_broker_fed_step_decode(bytes);
    return GM_OK;
}

const struct gm_schema_type gm_broker_fed_type = {fed_step_field_write, fed_step_field_read};

const struct gm_schema_field gm_broker_feed_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_feed, 0, at, &gm_broker_fed_type),
    GM_SCHEMA_FIELD(struct gm_broker_feed, 1, adopted, &gm_schema_bit),
    GM_SCHEMA_FIELD(struct gm_broker_feed, 2, ends_job, &gm_schema_bit, .optional = true),
    GM_SCHEMA_END,
};

struct gm_entry_key gm_broker_feed_key(const struct gm_broker_job *job, uint32_t step)
{
    struct gm_entry_key key = gm_broker_kept_key(&job->id, step);
    key.kind = GM_ENTRY_FEED;
    return key;
}

enum gm_status gm_broker_feed_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r)
{
    const struct gm_broker_id id = gm_broker_id_of(key->bytes);
    struct gm_broker_job *job =
        key->size_bytes == GM_ID_BYTES + sizeof(uint32_t) ? gm_broker_job_find(broker, &id) : NULL;
    if (job == NULL || gm_broker_key_number(key, GM_ID_BYTES) != job->feed_count)
        return gm_error_set(r->err, GM_INVALID,
                            "a feed: its job or the feed before it is not stored");
    GM_TRY(gm_broker_feed_append(job, &(struct gm_feed){0}));
    return gm_schema_pairs_read(gm_broker_feed_fields, job->feeds[job->feed_count - 1], r);
}
