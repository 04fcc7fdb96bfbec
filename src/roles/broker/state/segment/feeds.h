/* In a fed job, the buyer supplies each step's data, its feed, while the job runs (job/feed.h).
   This file keeps the feeds, and the generated answers that the buyer has been shown. Each segment
   also keeps a copy for its own steps, since its second runs need them even if the job drops its
   own. */
#ifndef GM_BROKER_STATE_FEEDS_H
#define GM_BROKER_STATE_FEEDS_H

#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/state.h"

struct gm_broker_feed {
    uint32_t step;
    struct gm_broker_mark mark;
    /* Everything but the feed itself is zero until the generated answers have arrived. */
    struct gm_broker_fed_step at;
    bool adopted;  /* The job has continued from a segment that contains this step. */
    bool ends_job; /* The buyer has stopped the job early because of this step's answers. */
};

/* ---- a job's feeds ---- */

/* Returns NULL if the buyer has not supplied this step's data yet. */
struct gm_broker_feed *gm_broker_feed_find(const struct gm_broker_job *job, uint64_t step);
enum gm_status gm_broker_feed_append(struct gm_broker_job *job,
                                     const struct gm_feed *feed) GM_MUST_USE;
void gm_broker_feed_mark_changed(struct gm_broker_job *job, struct gm_broker_feed *feed);
/* Deletes the feeds of this step and all later ones. */
enum gm_status gm_broker_feeds_drop(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint32_t step) GM_MUST_USE;
void gm_broker_feeds_fini(struct gm_broker_job *job);
/* Returns the number of steps after which the job ends: the recipe's, unless its buyer has ended it
   earlier. That end is stored with the last feed, so whatever drops feeds withdraws it. */
uint32_t gm_broker_feeds_end(const struct gm_broker_job *job);
/* Returns whether a running job can do nothing until its buyer supplies the next step's data. */
bool gm_broker_feed_awaited(const struct gm_broker_job *job);

/* ---- a segment's copies of the feeds ---- */

/* Returns the feed and answers of one of the segment's committed steps, or zeros unless the buyer
   feeds the job step by step. */
struct gm_broker_fed_step gm_broker_segment_fed(const struct gm_broker_segment *segment,
                                                uint32_t step);
/* Records the blob that holds the generated answers of a committed step. */
void gm_broker_segment_answers_set(struct gm_broker_segment *segment, uint32_t step,
                                   const struct gm_hash *blob);
/* Returns whether two runs of a step had the same data from the buyer and the same generated
   answers. */
bool gm_broker_fed_steps_share_input(const struct gm_broker_fed_step *a,
                                     const struct gm_broker_fed_step *b);
/* Returns whether the job has the same feed for this step as the segment, and no different answers
   to it. */
bool gm_broker_feed_matches_job(const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment, uint32_t step);

/* ---- one step's feed, in a job or a segment ---- */

bool gm_broker_fed_step_has_answers(const struct gm_broker_fed_step *step);
void gm_broker_fed_blobs(const struct gm_broker_fed_step *step,
                         void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);

/* ---- storage ---- */

enum { GM_BROKER_FED_STEP_BYTES = GM_STEP_FED_BYTES + GM_HASH_SIZE + 8 };
void gm_broker_fed_step_encode(const struct gm_broker_fed_step *step,
                               uint8_t out[static GM_BROKER_FED_STEP_BYTES]);
struct gm_broker_fed_step gm_broker_fed_step_decode(
    const uint8_t bytes[static GM_BROKER_FED_STEP_BYTES]);
extern const struct gm_schema_type gm_broker_fed_type;
extern const struct gm_schema_field gm_broker_feed_fields[];

struct gm_entry_key gm_broker_feed_key(const struct gm_broker_job *job, uint32_t step);
enum gm_status gm_broker_feed_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r) GM_MUST_USE;

#endif
