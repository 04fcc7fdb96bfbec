/* Under GM_TARIFF_ANSWERS, a step's commit says how long its answers are. That decides which
   program each rollout task runs, and what the step is paid.

   The lengths are a function of the step's prompts and its proposed answers. A first worker counts
   them after decoding, and the broker and every second run count them again. So false lengths need
   false tokens, which a second run finds. docs/internals/format-segment.md has the bytes. The code
   is pure. */
#ifndef GM_JOB_LENGTHS_H
#define GM_JOB_LENGTHS_H

#include "job/recipe.h"

/* The decoding's counts come first, and then a byte with the class of each rollout task. */
enum { GM_LENGTHS_HEAD_BYTES = 16 };

struct gm_decoding_counts {
    uint32_t passes; /* through the weights, each for one token of up to 64 answers */
    uint32_t tokens; /* of the answers, and once of each prompt */
    uint64_t keys;   /* that attention reads for the answers' tokens */
};

struct gm_decoding_counts gm_lengths_decoding(const uint8_t *lengths);
void gm_lengths_decoding_set(uint8_t *lengths, struct gm_decoding_counts counts);

/* Returns the size of the lengths in the commit of a step with this feed, which may be 0. */
size_t gm_lengths_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
/* GM_INVALID: the feed's lengths name a class that is not one for rollout tasks. */
enum gm_status gm_lengths_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                                struct gm_error *err) GM_MUST_USE;

/* Returns the class of a rollout task, which is 0 if the feed has no lengths. */
static inline uint32_t gm_lengths_class(const struct gm_feed *feed, uint32_t task)
{
    return feed->lengths != NULL ? feed->lengths[GM_LENGTHS_HEAD_BYTES + task] : 0;
}

/* Returns the shortest class of rollout tasks that has so many positions. */
uint8_t gm_lengths_class_for(const struct gm_recipe *recipe, uint32_t needed);

/* These take a step's recipe. The first returns the positions in each row of a rollout task. */
uint32_t gm_lengths_positions(const struct gm_recipe *step, uint32_t task);
/* Writes the gm_lengths_bytes of the step's two blobs, which may hold anything. */
void gm_lengths_count(const struct gm_recipe *step, const uint8_t *prompts, const uint8_t *answers,
                      uint8_t *out);

#endif
