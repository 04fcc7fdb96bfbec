/* A fed job has programs, shapes and a number of steps, but no data: its buyer appends a feed for
   each step. The step trains on the feed's rows, and then answers its prompts in rollout tasks,
   which take the place of evaluations. A task of either kind has samples_per_step / shard_count
   rows, unless it is of a length class, and a step has at most shard_count of each.
   docs/internals/format-segment.md has the bytes. Pure. */
#ifndef GM_JOB_FEED_H
#define GM_JOB_FEED_H

#include "job/lengths.h"

enum {
    GM_FEED_ENCODED_BYTES = 12 + 2 * GM_HASH_SIZE,
    GM_FEED_STEPS_MAX = 1 << 14,
    GM_FEED_BYTES_MAX = 64 << 20, /* of a feed's blobs */
    GM_FEED_AHEAD_MAX = 16,       /* feeds of steps that are not computed yet */
    GM_FEED_ROW_FIELDS = 3,       /* all x, then all y, then all weights */
};

/* The outputs of a rollout task. The answers to a step are the blobs of the first two, task after
   task. Only who has run the task knows the third. */
enum { GM_ROLLOUT_CHOSEN, GM_ROLLOUT_LOSSES, GM_ROLLOUT_SUMS, GM_ROLLOUT_OUTPUTS };
enum { GM_ROLLOUT_SHOWN = 2 };

static inline bool gm_feed_exists(const struct gm_feed *feed)
{
    return feed->shard_count != 0 || feed->rollout_count != 0;
}

bool gm_feed_equal(const struct gm_feed *a, const struct gm_feed *b);
void gm_feed_store(const struct gm_feed *feed, uint8_t out[static GM_FEED_ENCODED_BYTES]);
struct gm_feed gm_feed_load(const uint8_t bytes[static GM_FEED_ENCODED_BYTES]);
/* GM_INVALID: the job has no step with such a feed. */
enum gm_status gm_feed_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                             struct gm_error *err) GM_MUST_USE;
/* With as many tasks as the job allows, and without blobs. */
struct gm_feed gm_feed_largest(const struct gm_recipe *recipe);

/* The recipe of the step with this feed: a view of `recipe`, and the same unless that is fed. */
struct gm_recipe gm_feed_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed);
/* The same for the feed's rows alone, which also serves a GRPO job that is not fed. */
struct gm_recipe gm_feed_rows_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed);

/* These take the job's recipe. */
uint32_t gm_feed_task_rows(const struct gm_recipe *recipe);
uint64_t gm_feed_rows_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
uint64_t gm_feed_prompts_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
uint64_t gm_feed_bytes_max(const struct gm_recipe *recipe); /* of both blobs of any feed */
/* These take a step's. Of the blob of one output, and of the step's answers. */
uint64_t gm_feed_output_bytes(const struct gm_recipe *step);
uint64_t gm_feed_answers_bytes(const struct gm_recipe *step);
/* Returns where an output of a rollout task begins in the step's answers. Its rows have all of the
   job's positions there, and those that a class lacks are filled with this byte. */
uint64_t gm_feed_output_at(const struct gm_recipe *step, uint32_t task, uint32_t output);
static inline uint8_t gm_feed_output_fill(uint32_t output)
{
    return output == GM_ROLLOUT_CHOSEN ? 0xff : 0;
}

/* The first node of the rollout program with this operation; NULL: there is none. */
const struct gm_node *gm_feed_node(const struct gm_program *rollout, enum gm_op op);

/* Returns how many tasks of a class's `program` cost no more than all shards of `gradient`. */
uint32_t gm_feed_shards_max(const struct gm_recipe *recipe, const struct gm_program *gradient,
                            const struct gm_program *program);

/* What the tasks of a fed step are paid, in operations. */
struct gm_feed_cost {
    uint64_t shard_flops, update_flops, rollout_flops;
    uint64_t decode_flops; /* for the answers of one rollout task, at most */
    struct gm_class_cost {
        uint64_t flops;                   /* in place of `shard_flops` or `rollout_flops` */
        uint64_t tokens;                  /* of a rollout task */
    } classes[1 + GM_RECIPE_CLASSES_MAX]; /* The first is the recipe's own rollout task. */
};
struct gm_feed_cost gm_feed_cost(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs);
/* Returns a step's operations, saturating. A second run takes the first one's answers, and does not
   decode. A feed without lengths counts as answers that reach the limit, which is the most that a
   step can cost. */
uint64_t gm_feed_flops(const struct gm_feed_cost *cost, const struct gm_feed *feed, bool decodes);

/* Returns the least that a step with all rollout tasks can cost, when every answer ends at once. */
uint64_t gm_feed_least_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost);

/* The share of segments that must be replayed, in millionths, so that tokens from a cheaper model
   do not pay: they save the decoding, and a replay costs the segment's pay. Escrow does not count,
   because a worker that stays away from the dispute keeps it. */
uint32_t gm_feed_replay_ppm(uint64_t decode_flops, uint64_t segment_flops);
/* What the second runs of the largest step cost on average. */
double gm_feed_checks_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost);

#endif
