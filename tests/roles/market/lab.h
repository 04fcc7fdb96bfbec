/* A job for simulations: a real recipe over the real programs of a tiny model, and a stand-in for
   computing (simulate/fake_results.h). */
#ifndef GM_MARKET_LAB_H
#define GM_MARKET_LAB_H

#include "roles/simulate/fake_results.h"
#include "roles/simulate/simulate.h"
#include "training/job/best.h"
#include "training/job/graph.h"
#include "verification/segment/segment.h"

enum { GM_LAB_FILES_MAX = 24 };

struct gm_lab_options {
    const char *name;
    uint64_t seed;
    uint32_t step_count, shard_count, checkpoint_every, evaluate_every, replay_ppm;
    uint32_t replicate_ppm, save_every, patience;
    uint32_t audit_samples;
    uint32_t evaluate_tasks; /* 0: one */
    uint32_t shard_samples;  /* of one gradient; 0: 2 */
    bool given;              /* the requester brings the parameters */
    uint32_t fanin;          /* 0: 8 */
    uint32_t update_fanin;   /* 0: 1 */
    size_t data_bytes;       /* of the file of training inputs; 0: as short as can be */
    bool real_data;          /* numbers to train on, instead of names */
    bool hidden;             /* the model has a hidden layer: outputs worth lying about */
    bool quantized;          /* it is a LoRA adapter on a base with a layer in NF4 */
    uint32_t depth;          /* or so many narrow ones */
    enum gm_profile profile;
    uint32_t
        second_first;     /* tensor25/2 before this shard, tensor24/2 from there on; 0: one alone */
    bool sites;           /* each shard's data stays with a worker */
    bool secure;          /* the same, and nobody sees its results */
    uint32_t local_steps; /* A site takes this many steps in a round, and 0 means 1. */
    uint32_t diverge_step; /* shard 0 of this step diverges; UINT32_MAX: none does */
};

/* A file of the submission with real bytes, or a data set of which only the name matters. */
struct gm_lab_file {
    struct gm_hash root;
    uint8_t *data;
    size_t size_bytes;
};

struct gm_lab {
    struct gm_lab_options options;
    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
    struct gm_lab_file files[GM_LAB_FILES_MAX];
    size_t file_count;
    struct gm_hash recipe_root;
};

/* Asserts that all goes well. */
void gm_lab_init(struct gm_lab *lab, const struct gm_lab_options *options);
/* A DiLoCo job with a tiny GPT; or the ordinary job of the same file. */
struct gm_lab_rounds {
    uint64_t seed;
    uint32_t replicas, inner_steps, steps;
    bool ordinary, evaluates;
    bool version_3;             /* an evaluation has several tasks */
    bool wide;                  /* a graph that audits reach only in part takes the GPT's place */
    const char *train, *verify; /* further fields of these sections, those of `train` with commas */
};
void gm_lab_rounds_init(struct gm_lab *lab, const struct gm_lab_rounds *rounds);
/* A fed job with a tiny Llama: GRPO, or generation. */
struct gm_lab_fed {
    uint64_t seed;
    uint32_t steps, shards;
    bool generates, twins;
    bool version_3; /* It has longer answers then, and length classes of both kinds. */
};
void gm_lab_fed_init(struct gm_lab *lab, const struct gm_lab_fed *fed);
void gm_lab_fini(struct gm_lab *lab);
/* One file more with the submission; its name. */
struct gm_hash gm_lab_file_add(struct gm_lab *lab, struct gm_bytes bytes);

/* The job for a simulation, which points to `names`. */
struct gm_simulate_job gm_lab_job(struct gm_lab *lab,
                                  struct gm_hash names[static GM_LAB_FILES_MAX]);
/* Encodes `recipe` as the last file, and loads its programs from the others. */
void gm_lab_recipe_add(struct gm_lab *lab);
/* The program of a task, or NULL. */
const struct gm_program *gm_lab_program(const struct gm_lab *lab, const struct gm_task *task);

/* The whole job alone: the roots of the state after `step` steps; `out` has state_count. */
void gm_lab_alone(const struct gm_lab *lab, uint32_t step, struct gm_hash *out);
/* Whether it is the job's own, or follows from a lie. Of tasks, updates and evaluations are known.
 */
bool gm_lab_task_fits(const struct gm_lab *lab, const struct gm_task *task);
bool gm_lab_segment_fits(const struct gm_lab *lab, const struct gm_segment *segment);
/* Of the job alone, by the validation losses of gm_fake_loss. */
struct gm_best gm_lab_best(const struct gm_lab *lab);
uint32_t gm_lab_last_step(const struct gm_lab *lab);

#endif
