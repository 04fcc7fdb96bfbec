/* The hashes that a simulation uses in place of computed results. An honest one is that of the task
   and the output's place, so that a result is right exactly when all before it are. */
#ifndef GM_SIMULATE_FAKE_RESULTS_H
#define GM_SIMULATE_FAKE_RESULTS_H

#include "core/program.h"
#include "trust/hash.h"

/* `liar` other than 0 gives a name that is wrong, and each liar's is another one. */
struct gm_hash gm_fake_output(const struct gm_hash *task, uint32_t index, uint32_t liar);
/* The root of the task's trace, and how many records that has. */
struct gm_hash gm_fake_trace(const struct gm_hash *task, uint32_t liar);
uint64_t gm_fake_records(const struct gm_program *program);
/* Roots that say whether they follow from a lie, so that a step's state can be named without its
   tasks. A taint is 0 if all that went before is right, and every lie adds to it. */
void gm_fake_roots(const struct gm_hash *seed, uint64_t taint, struct gm_hash *roots, size_t count);
uint64_t gm_fake_taint(const struct gm_hash *root); /* 0 of any other hash */
/* What a worker attests of them: the root over all of the program's outputs. */
enum gm_status gm_fake_outputs_root(const struct gm_program *program, const struct gm_hash *roots,
                                    struct gm_hash *out) GM_MUST_USE;

#endif
