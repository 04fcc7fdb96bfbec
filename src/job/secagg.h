/* The inputs and outputs of secure aggregation's tasks, as programs that nobody runs: sites and
   trusted workers know what to do (federated/privacy/secagg.h). They follow from the job's
   gradient program.

     HIDE   takes what the gradient program does; gives "shares" f32 (sites, words), "count", and
            in place of gradients integers that look like chance, as many bytes
     HELP   "0.shares", "1.shares", ..., then the same as HIDE; gives "help" f32 (rows, words)
     TAKE   "0.shares", "0.count", "0.<gradients>", "1.shares", ..., then "0.help", "1.help", ...;
            gives what the gradient program does: loss 0, how many people, their sum */
#ifndef GM_JOB_SECAGG_H
#define GM_JOB_SECAGG_H

#include "job/recipe.h"

/* How many of the sites must take part for their sum to be unmasked. */
static inline uint32_t gm_secagg_threshold(uint32_t sites)
{
    return sites - sites / 3;
}

/* Of tensors that hold bytes, one row for each site. */
struct gm_tensor_desc gm_secagg_shares_desc(uint32_t sites);
/* Version 2 has two more rows, for the consistency check (federated/privacy/secagg_view.h). */
static inline uint32_t gm_secagg_help_rows(uint32_t sites, enum gm_secagg_version version)
{
    return version == GM_SECAGG_V1 ? sites : sites + 2;
}
/* Bytes of a row: a secret's share for each site, sealed for one of them, and a hash of a secret;
   and as many shares as they are. */
enum { GM_SECAGG_SECRET_BYTES = 32, GM_SECAGG_SEAL_BYTES = 16 };
static inline size_t gm_secagg_help_bytes(uint32_t sites)
{
    return (size_t)sites * GM_SECAGG_SECRET_BYTES;
}
static inline size_t gm_secagg_sealed_bytes(uint32_t sites)
{
    return gm_secagg_help_bytes(sites) + GM_SECAGG_SEAL_BYTES;
}
static inline size_t gm_secagg_shares_bytes(uint32_t sites)
{
    return gm_secagg_sealed_bytes(sites) + GM_HASH_SIZE;
}

/* By the part, version and count of `sum`. */
enum gm_status gm_secagg_program(const struct gm_program *gradient,
                                 const struct gm_task_secagg *sum, struct gm_program **out,
                                 struct gm_error *err) GM_MUST_USE;
/* Makes all of them, where the recipe has such sums. */
enum gm_status gm_secagg_programs(const struct gm_recipe *recipe,
                                  struct gm_recipe_programs *programs,
                                  struct gm_error *err) GM_MUST_USE;

#endif
