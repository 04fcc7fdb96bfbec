/* Describes the inputs and outputs of secure aggregation's tasks, as programs derived from the
   job's gradient program. These programs are never executed, since sites and trusted workers
   implement the tasks themselves (federated/privacy/secagg.h).

   MASK takes the gradient program's inputs. It outputs "shares" f32 (sites, words), "count", and
   masked integers of the same size in place of the gradients.

   HELP takes "0.shares", "1.shares", ..., and then the inputs of MASK. It outputs "help" f32 (rows,
   words), which is needed to unmask the sum.

   TAKE takes "0.shares", "0.count", "0.<gradients>", "1.shares", ..., and then "0.help", "1.help",
   and so on. It has the gradient program's outputs: a loss of 0, the number of people, and the sum
   of their gradients. */
#ifndef GM_JOB_SECAGG_H
#define GM_JOB_SECAGG_H

#include "training/job/recipe.h"

/* How many of the sites must take part for their sum to be unmasked. */
static inline uint32_t gm_secagg_threshold(uint32_t sites)
{
    return sites - sites / 3;
}

/* Returns the shape of the "shares" tensor, which has one row of raw bytes for each site. */
struct gm_tensor_desc gm_secagg_shares_desc(uint32_t sites);
/* The "help" tensor has a row for each site, and two for the consistency check
   (federated/privacy/secagg_view.h). */
static inline uint32_t gm_secagg_unmask_row_count(uint32_t sites)
{
    return sites + 2;
}
/* The functions below give row sizes. A "help" row has one secret share for each site. A "shares"
   row has as many, encrypted and authenticated for one site, followed by the hash of a secret. */
enum { GM_SECAGG_SECRET_BYTES = 32, GM_SECAGG_SEAL_BYTES = 16 };
static inline size_t gm_secagg_unmask_row_bytes(uint32_t sites)
{
    return (size_t)sites * GM_SECAGG_SECRET_BYTES;
}
static inline size_t gm_secagg_sealed_bytes(uint32_t sites)
{
    return gm_secagg_unmask_row_bytes(sites) + GM_SECAGG_SEAL_BYTES;
}
static inline size_t gm_secagg_shares_bytes(uint32_t sites)
{
    return gm_secagg_sealed_bytes(sites) + GM_HASH_SIZE;
}

/* Builds the program for the part of the protocol and the number of sites in `sum`. */
enum gm_status gm_secagg_program(const struct gm_program *gradient,
                                 const struct gm_task_secagg *sum, struct gm_program **out,
                                 struct gm_error *err) GM_MUST_USE;
/* Refuses a recipe whose version of secure aggregation cannot be run. */
enum gm_status gm_secagg_version_check(const struct gm_recipe *recipe,
                                       struct gm_error *err) GM_MUST_USE;
/* Builds the programs of all three parts, if the recipe uses secure aggregation. */
enum gm_status gm_secagg_programs(const struct gm_recipe *recipe,
                                  struct gm_recipe_programs *programs,
                                  struct gm_error *err) GM_MUST_USE;

#endif
