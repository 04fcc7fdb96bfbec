/* The feeds of a fed job (job/feed.h), and the answers that its buyer has been shown. Each segment
   also keeps those of its own steps, since its second runs need them whatever becomes of the
   job's. */
#ifndef GM_BROKER_STATE_FEEDS_H
#define GM_BROKER_STATE_FEEDS_H

#include "broker/state/state.h"
#include "trust/cbor/schema.h"

struct gm_broker_feed {
    uint32_t step;
    struct gm_broker_mark mark;
    struct gm_broker_fed_step at; /* all but the feed are zeros until answers have arrived */
    bool adopted;                 /* the job has gone on from a segment with this step */
    bool ends_job;                /* The buyer has ended the job because of these answers. */
};

/* ---- a job's ---- */

/* NULL: the step has none yet. */
struct gm_broker_feed *gm_broker_feed_find(const struct gm_broker_job *job, uint64_t step);
enum gm_status gm_broker_feed_append(struct gm_broker_job *job,
                                     const struct gm_feed *feed) GM_MUST_USE;
void gm_broker_feed_touch(struct gm_broker_job *job, struct gm_broker_feed *feed);
/* Those of this step and all later ones. */
enum gm_status gm_broker_feeds_drop(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint32_t step) GM_MUST_USE;
void gm_broker_feeds_fini(struct gm_broker_job *job);
/* Returns the number of steps after which the job ends: the recipe's, unless its buyer has ended it
   earlier. That end is stored with the last feed, so whatever drops feeds withdraws it. */
uint32_t gm_broker_feeds_end(const struct gm_broker_job *job);
/* Whether a running job can do nothing until its buyer feeds it. */
bool gm_broker_feed_awaited(const struct gm_broker_job *job);

/* ---- a segment's ---- */

/* Of one of its committed steps; zeros unless the job is fed. */
struct gm_broker_fed_step gm_broker_segment_fed(const struct gm_broker_segment *segment,
                                                uint32_t step);
/* Notes the blob with the answers of a committed step. */
void gm_broker_segment_answers_set(struct gm_broker_segment *segment, uint32_t step,
                                   const struct gm_hash *blob);
/* Whether both have run a step from the same feed and the same answers. */
bool gm_broker_fed_same_input(const struct gm_broker_fed_step *a,
                              const struct gm_broker_fed_step *b);
/* Whether the job has this step's feed, and no other answers to it. */
bool gm_broker_fed_on_record(const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment, uint32_t step);

/* ---- both ---- */

bool gm_broker_fed_has_answers(const struct gm_broker_fed_step *step);
void gm_broker_fed_blobs(const struct gm_broker_fed_step *step,
                         void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);

/* ---- storage ---- */

enum { GM_BROKER_FED_STEP_BYTES = GM_STEP_FED_BYTES + GM_HASH_SIZE + 8 };
void gm_broker_fed_store(const struct gm_broker_fed_step *step,
                         uint8_t out[static GM_BROKER_FED_STEP_BYTES]);
struct gm_broker_fed_step gm_broker_fed_load(const uint8_t bytes[static GM_BROKER_FED_STEP_BYTES]);
extern const struct gm_schema_type gm_broker_fed_type;
extern const struct gm_schema_field gm_broker_feed_fields[];

struct gm_entry_key gm_broker_feed_key(const struct gm_broker_job *job, uint32_t step);
enum gm_status gm_broker_feed_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r) GM_MUST_USE;

#endif
