/* A fed job has programs, shapes and a number of steps, but no data. Its buyer supplies each step's
   data, called a feed, while it runs. The step trains on the feed's rows, and then generates
   answers to the feed's prompts in rollout tasks, which take the place of evaluations.

   A task of either kind has samples_per_step / shard_count rows, unless it belongs to a length
   class, and a step has at most shard_count tasks of each kind. docs/internals/format-segment.md
   has the encoding. The code is pure. */
#ifndef GM_JOB_FEED_H
#define GM_JOB_FEED_H

#include "training/job/lengths.h"

enum {
    GM_FEED_ENCODED_BYTES = 12 + 2 * GM_HASH_SIZE,
    GM_FEED_STEPS_MAX = 1 << 14,
    GM_FEED_BYTES_MAX = 64 << 20, /* This limits the total size of one feed's blobs. */
    /* At most this many feeds may be queued for steps that are not computed yet. */
    GM_FEED_AHEAD_MAX = 16,
    /* A blob of rows holds all inputs x, then all targets y, then all token weights. */
    GM_FEED_ROW_FIELDS = 3,
};

/* A rollout task outputs the chosen tokens, their losses and the softmax sums. A step's answers are
   the first two outputs of each task in turn. The sums are never sent, so only a worker that ran
   the task knows them. */
enum { GM_ROLLOUT_CHOSEN, GM_ROLLOUT_LOSSES, GM_ROLLOUT_SUMS, GM_ROLLOUT_OUTPUTS };
enum { GM_ROLLOUT_SHOWN = 2 };

static inline bool gm_feed_exists(const struct gm_feed *feed)
{
    return feed->shard_count != 0 || feed->rollout_count != 0;
}

bool gm_feed_equal(const struct gm_feed *a, const struct gm_feed *b);
void gm_feed_store(const struct gm_feed *feed, uint8_t out[static GM_FEED_ENCODED_BYTES]);
struct gm_feed gm_feed_load(const uint8_t bytes[static GM_FEED_ENCODED_BYTES]);
/* Returns GM_INVALID if the job's steps cannot take this feed. */
enum gm_status gm_feed_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                             struct gm_error *err) GM_MUST_USE;
/* Returns a feed with as many tasks as the job allows, and without blobs. */
struct gm_feed gm_feed_largest(const struct gm_recipe *recipe);

/* Returns the recipe of the step that has this feed, as a view of `recipe`. The recipe of a job
   without feeds is returned unchanged. */
struct gm_recipe gm_feed_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed);
/* Works like gm_feed_recipe, but applies only the feed's training rows. It also serves a GRPO job
   that is not fed. */
struct gm_recipe gm_feed_rows_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed);

/* The next four functions take the whole job's recipe, not that of one step. */
uint32_t gm_feed_task_rows(const struct gm_recipe *recipe);
uint64_t gm_feed_rows_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
uint64_t gm_feed_prompts_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
/* Returns the most bytes that the rows and prompts of any feed can take together. */
uint64_t gm_feed_bytes_max(const struct gm_recipe *recipe);
/* Given a step's recipe, these return the size of one rollout output's blob, and the size of all of
   the step's answers. */
uint64_t gm_feed_output_bytes(const struct gm_recipe *step);
uint64_t gm_feed_answers_bytes(const struct gm_recipe *step);
/* Returns the offset of a rollout task's output in the step's answers. Rows there have the job's
   full sequence length, and those of a shorter length class are padded with
   gm_feed_output_padding_byte. */
uint64_t gm_feed_output_at(const struct gm_recipe *step, uint32_t task, uint32_t output);
static inline uint8_t gm_feed_output_padding_byte(uint32_t output)
{
    return output == GM_ROLLOUT_CHOSEN ? 0xff : 0;
}

/* Returns the first node of the rollout program with this operation, or NULL if there is none. */
const struct gm_node *gm_feed_node(const struct gm_program *rollout, enum gm_op op);

/* Returns how many tasks of a length class's `program` cost no more than all shards of
   `gradient`. */
uint32_t gm_feed_shards_max(const struct gm_recipe *recipe, const struct gm_program *gradient,
                            const struct gm_program *program);

/* The pay for each kind of task in a step of a fed job, counted in operations. */
struct gm_feed_cost {
    uint64_t shard_flops, update_flops, rollout_flops;
    uint64_t decode_flops; /* This is the most that decoding one rollout task's answers can cost. */
    struct gm_class_cost {
        /* A task of this length class is paid this instead of `shard_flops` or `rollout_flops`. */
        uint64_t flops;
        uint64_t tokens;                  /* This is the number of tokens in one rollout task. */
    } classes[1 + GM_RECIPE_CLASSES_MAX]; /* Entry 0 is for the recipe's own rollout task. */
};
struct gm_feed_cost gm_feed_cost_compute(const struct gm_recipe *recipe,
                                         const struct gm_recipe_programs *programs);
/* Returns a step's operations, saturating. `decodes` is false for a verifying second run, which
   reuses the first run's answers. A feed without lengths is billed as if every answer reached the
   token limit, which is the most that a step can cost. */
uint64_t gm_feed_flops(const struct gm_feed_cost *cost, const struct gm_feed *feed, bool decodes);

/* Returns the least that a step with all rollout tasks can cost, when every answer ends at once. */
uint64_t gm_feed_least_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost);

/* Returns the share of segments, in millionths, that must be replayed to make cheating with a
   cheaper model's tokens unprofitable. The cheater saves the decoding, and loses the segment's pay
   in a replay. Escrow does not count, because a worker that stays away from the dispute keeps
   it. */
uint32_t gm_feed_replay_ppm(uint64_t decode_flops, uint64_t segment_flops);
/* Returns the average operations spent on verifying the largest possible step with second runs. */
double gm_feed_verification_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost);

#endif
