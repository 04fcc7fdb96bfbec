/* Packs samples of uneven length into training steps of one fixed shape, with little padding.

   Each epoch assigns the samples to rows at random, as a data loader does. Samples are then swapped
   with random others until no row is too long, so steps are not sorted by length. The result is
   part of a job's hash: it uses only integers, and any change to it needs a new version of the job
   file.

   Version 3 may put the two sides of a preference pair into different rows, change the batch size
   slightly for a cheaper shape, and compute shared prefixes once. Swaps ignore a sample's prefix,
   so a task has room for as many prefixes as chance brings together. */
#ifndef GM_DATA_BATCHING_H
#define GM_DATA_BATCHING_H

#include "foundations/tensors/packed/packed.h"
#include "training/data/dataset.h"

enum {
    /* The usual tokens per task. Half as many keep a GPU busy, and with this many an 8B model in
       NF4 still fits in 12 GB. */
    GM_TASK_TOKENS = 4096,
    /* Prefixes are shared only if that saves this percentage of the FLOPs, since its gathers take
       time too. */
    GM_SHARING_PERCENT = 15,
    /* A task that shares prefixes may hold this many times more tokens in its rows, because a
       repeated token takes only about a fifth of the memory. */
    GM_SHARED_ROWS_TIMES = 4,
};

/* The FLOPs that each token of a task costs. */
struct gm_batching_costs {
    uint64_t token;     /* per token, not counting attention and the model's head */
    uint64_t attention; /* per token, to be multiplied by the length of its row */
    uint64_t head;      /* per position that the model's head runs on */
    uint64_t repeat;    /* the part of `token` that a token of a shared prefix still costs */
};

struct gm_batching_request {
    const struct gm_sample_size *sizes;
    uint32_t count; /* at least 1 */
    bool pairs;
    uint32_t batch; /* samples in a step */
    /* The tasks per step are a multiple of `shards`, and at most `shards_max`. */
    uint32_t shards, shards_max;
    uint64_t seed;
    struct gm_batching_costs costs;
    /* These are the job's traits of the same names, which model/job/job_traits.h explains. */
    bool splits_pairs, seeks_cheapest_shape, shares_prefixes;
};

/* Returns how many separately placed pieces a sample has: 2 if a preference pair's sides may go to
   different rows, otherwise 1. */
static inline uint32_t gm_batching_pieces_per_sample(const struct gm_batching_request *request)
{
    return request->pairs && request->splits_pairs ? 2 : 1;
}

struct gm_batching {
    uint32_t steps; /* the steps per epoch */
    uint32_t shards;
    struct gm_packed_shape shape;
    uint32_t pieces; /* the pieces per sample, from gm_batching_pieces_per_sample */
};

/* Chooses the steps, shards and rows, and whether prefixes are shared. */
enum gm_status gm_batching_choose(const struct gm_batching_request *request,
                                  struct gm_batching *out, struct gm_error *err) GM_MUST_USE;

/* Assigns the samples of `epochs` epochs to rows, and fills in the rest of the shape. `rows`
   receives a row for each epoch, sample and piece, numbered across the epoch's tasks. A pair's
   first piece is its longer side, or the "chosen" side if both are equally long. */
enum gm_status gm_batching_rows_assign(const struct gm_batching_request *request, uint32_t epochs,
                                       struct gm_batching *batching, uint32_t *rows,
                                       struct gm_error *err) GM_MUST_USE;

/* Returns the FLOPs of one epoch. */
double gm_batching_flops(const struct gm_batching *batching, const struct gm_batching_costs *costs);

/* Returns the sample's size after its sequences are truncated to `seq` tokens. No targets may
   remain. */
struct gm_sample_size gm_sample_size_truncate(struct gm_sample_size size, uint32_t seq);
/* Returns the smallest "seq" that truncates no sample which would fit into a step of twice the
   usual size. Plain texts longer than the model's `context` are ignored, since they are split
   anyway. */
uint32_t gm_batching_seq_untruncated(const struct gm_batching_request *request, uint32_t context);
/* Searches for a high "seq" at which no sample forces steps larger than the batch size. Returns 0
   if there is none. */
uint32_t gm_batching_seq_for_batch(const struct gm_batching_request *request);

#endif
