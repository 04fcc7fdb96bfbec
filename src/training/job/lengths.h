/* When a job pays by answer length (GM_TARIFF_ANSWERS), a step's commit states how long its
   generated answers are. These lengths decide which program each rollout task runs, and what the
   step is paid.

   The lengths are a function of the step's prompts and its proposed answers. The first worker
   counts them after decoding, and the broker and every verifying run count them again. False
   lengths therefore need false tokens, which a verifying run detects.
   docs/internals/format-segment.md has the encoding. The code is pure. */
#ifndef GM_JOB_LENGTHS_H
#define GM_JOB_LENGTHS_H

#include "training/job/recipe.h"

/* Encoded lengths begin with a gm_decoding_counts of this size. One byte for each rollout task
   follows, with its length class. */
enum { GM_LENGTHS_HEAD_BYTES = 16 };

struct gm_decoding_counts {
    uint32_t passes; /* Each pass through the weights decodes one token for up to 64 answers. */
    uint32_t tokens; /* This counts the answers' tokens, and each prompt's tokens once. */
    uint64_t keys;   /* Attention reads this many keys for the answers' tokens. */
};

struct gm_decoding_counts gm_lengths_decoding_counts(const uint8_t *lengths);
void gm_lengths_decoding_counts_set(uint8_t *lengths, struct gm_decoding_counts counts);

/* Returns the size of the lengths in the commit of a step with this feed, which may be 0. */
size_t gm_lengths_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed);
/* Returns GM_INVALID if the feed's lengths name a length class that is not for rollout tasks. */
enum gm_status gm_lengths_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                                struct gm_error *err) GM_MUST_USE;

/* Returns the length class of a rollout task, which is 0 if the feed has no lengths. */
static inline uint32_t gm_lengths_class(const struct gm_feed *feed, uint32_t task)
{
    return feed->lengths != NULL ? feed->lengths[GM_LENGTHS_HEAD_BYTES + task] : 0;
}

/* Returns the shortest length class for rollout tasks that has at least `needed` positions. */
uint8_t gm_lengths_class_for(const struct gm_recipe *recipe, uint32_t needed);

/* Returns the sequence length of a rollout task's rows. This function and the next take one step's
   recipe. */
uint32_t gm_lengths_task_seq_length(const struct gm_recipe *step, uint32_t task);
/* Measures the step's prompts and answers, whose content is untrusted, and writes the encoded
   lengths to `out`, which must hold gm_lengths_bytes. */
void gm_lengths_compute_from_answers(const struct gm_recipe *step, const uint8_t *prompts,
                                     const uint8_t *answers, uint8_t *out);

#endif
