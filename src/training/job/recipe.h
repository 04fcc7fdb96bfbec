/* A recipe: all of a job that decides its result, by hash and number. Whoever holds the recipe's
   blobs can run the job alone or through the market and ends in the same weights.

   The state of a job is a list of tensors: the parameters, then the optimizer's. Frozen tensors, of
   a model that an adapter is trained for, are no part of it: they stay as they were brought. */
#ifndef GM_JOB_RECIPE_H
#define GM_JOB_RECIPE_H

#include "foundations/tensors/packed/packed.h"
#include "foundations/tensors/task.h"

enum {
    GM_RECIPE_FANIN = 8,          /* operands of one reduction at most */
    GM_RECIPE_SITES_AT_ONCE = 64, /* the same of an update, from sites */
    GM_RECIPE_NAME_MAX = 128,
    GM_RECIPE_TENSORS_MAX = 1 << 14,
    GM_RECIPE_SHARDS_MAX = 1 << 12,
    GM_RECIPE_ENCODED_MAX = 1 << 20,
    GM_RECIPE_SAMPLES_MAX = 1 << 10, /* of one audit */
    GM_RECIPE_DATA_FIELDS = 2,       /* x and y */
    GM_RECIPE_CLASSES_MAX = 20,
};

/* Parts of a million, for shares. */
enum { GM_PPM = 1000000 };

/* Numbers are stable. */
enum gm_diloco_program {
    GM_DILOCO_INIT,
    GM_DILOCO_UPDATE,
    GM_DILOCO_PACK,
    GM_DILOCO_APPLY,
    GM_DILOCO_PROGRAMS
};

/* job/diloco.h says what this means for the other fields of a recipe. */
struct gm_diloco {
    uint32_t replicas;    /* 0: the job does not use DiLoCo */
    uint32_t inner_steps; /* of a round */
    uint32_t step_count;  /* of each replica, in all rounds */
    /* Of the inner recipe. */
    uint32_t shard_count, update_fanin, state_count;
    struct gm_hash programs[GM_DILOCO_PROGRAMS];
    bool inner; /* the recipe is the inner one, which is never encoded */
};

/* What the steps of a job take from its buyer while it runs (job/feed.h). Numbers are stable. */
enum gm_fed { GM_FED_NOTHING, GM_FED_ROWS_AND_PROMPTS, GM_FED_PROMPTS };

/* The rules by which a fed job is paid. Numbers are stable. */
enum gm_tariff { GM_TARIFF_LIMIT, GM_TARIFF_ANSWERS };

/* A length class is another program for a job's gradient or rollout tasks, which costs less if the
   answers fit its shape. Classes count from 1, and class 0 is the recipe's own program. */
struct gm_length_class {
    struct gm_hash program;
    struct gm_packed_shape shape; /* A rollout task sets only `rows` and `length`. */
    uint32_t shards_max;          /* A step has at most so many gradient tasks of this class. */
};

static inline bool gm_length_class_trains(const struct gm_length_class *entry)
{
    return entry->shape.distinct > 0;
}

/* The data of one step of a fed job. It has rows to train on, prompts to answer, or both. */
struct gm_feed {
    uint32_t update_count;               /* of the steps before it, as the optimizer counts them */
    uint32_t shard_count, rollout_count; /* tasks */
    struct gm_hash rows, prompts;        /* blobs; zeros where there is no task */
    uint32_t shard_class;                /* of all its gradient tasks */
    /* Once a step has been answered under GM_TARIFF_ANSWERS, this points to the lengths in its
       commit (job/lengths.h). It is no part of the feed's bytes, and is NULL otherwise. */
    const uint8_t *lengths;
};

/* A stored recipe may have version 1 of secure aggregation. It can be read, but not run. */
enum gm_secagg_version { GM_SECAGG_V1, GM_SECAGG_V2 };

struct gm_recipe {
    char name[GM_RECIPE_NAME_MAX + 1];
    uint64_t seed;
    uint32_t step_count;
    uint32_t shard_count; /* tasks per step */
    uint32_t fanin;       /* operands of one reduction: 2, 4 or 8, the most that a task can name */
    /* Results that the update takes itself at most: 1 to the fan-in; of sites more, as a middle has
       to see them all. */
    uint32_t update_fanin;
    uint32_t samples_per_step; /* a multiple of shard_count */
    uint32_t param_count;
    uint32_t state_count; /* parameters and optimizer tensors */

    struct gm_hash init_program;     /* seed -> state[given_count ...] */
    struct gm_hash gradient_program; /* params, frozen, x, y -> loss, count, gradients */
    struct gm_hash reduce_programs[GM_RECIPE_FANIN + 1]; /* [k] for k operands; used ones only */
    struct gm_hash update_program;   /* state, its operands, step -> state, figures */
    struct gm_hash evaluate_program; /* params, frozen, x, y -> loss, count; zeros: none */

    struct gm_hash config; /* the model's config file, for who fetches the result; zeros: none */

    uint32_t given_count;  /* the first tensors of the state that the requester brought */
    struct gm_hash *given; /* their roots */
    /* Under private/1: a data set for each shard (gm_card_root, job/card.h), which stays at its
       site, and what the length of one person's gradient is cut to. Else none, and 0. */
    uint32_t site_count;
    struct gm_hash *sites;
    float clip;
    struct gm_local_steps local; /* of a site, between two updates */
    bool texts;                  /* they have texts: `config` brings the tokenizer */
    /* The update takes their results' middle, and judges each on the evaluation's data: the last
       tensor of the state says what each has brought. */
    bool judges;
    /* Of the sites, as many: nobody sees their results, but the sum of them alone
       (federated/privacy/secagg.h). NULL: they are seen. */
    struct gm_key_public *keys;
    enum gm_secagg_version sum_version;

    uint32_t frozen_count;
    struct gm_hash *frozen;

    struct gm_slice train[GM_RECIPE_DATA_FIELDS];    /* position and count are set per task */
    struct gm_slice evaluate[GM_RECIPE_DATA_FIELDS]; /* of an evaluation's first task */
    struct gm_slice token_weights; /* a third field, of one step of GRPO; never encoded */
    uint32_t evaluate_every;       /* steps; 0: never */
    uint32_t evaluate_tasks;       /* of each evaluation (job/evaluation.h); 0 means 1 */
    uint32_t checkpoint_every;     /* steps, at least 1 */
    uint32_t tokens_per_sample;    /* for rates; 1 for rows */
    uint32_t save_every; /* steps between the checkpoints that the job's owner wants; 0: none */
    uint32_t patience;   /* evaluations without a better loss that end the job; 0: it never stops */

    enum gm_profile profile; /* of what is computed from data: gradients and evaluations */
    /* Of a job for both kinds of tensor cores: shards from `second_first` on are computed under the
       other tensor profile, by the gradient program made for that one. 0: none is. */
    uint32_t second_first;
    enum gm_profile second_profile;
    struct gm_hash second_program;
    uint32_t replay_ppm;    /* share of results that the house replays */
    uint32_t replicate_ppm; /* share of tasks that go to a second operator too */
    uint32_t audit_samples; /* tiles of every audit at least; 0: as many as the broker takes */
    struct gm_diloco diloco;

    enum gm_fed fed;
    struct gm_hash model; /* of a fed job: its description, for decoding (model/description.h) */
    struct gm_feed feed;  /* of the recipe of one step of it; never encoded */
    enum gm_tariff tariff;

    uint32_t class_count; /* of GRPO or generation under version 3 of the job file */
    struct gm_length_class classes[GM_RECIPE_CLASSES_MAX];
};

void gm_recipe_fini(struct gm_recipe *recipe);

/* Whether `train` names blobs. Sites keep their data, and a fed job's comes later. */
static inline bool gm_recipe_has_data(const struct gm_recipe *recipe)
{
    return recipe->site_count == 0 && recipe->fed == GM_FED_NOTHING;
}

/* Every blob that the recipe names, repeats included. */
void gm_recipe_blobs(const struct gm_recipe *recipe,
                     void (*visit)(void *ctx, const struct gm_hash *name), void *ctx);

/* What the numbers must satisfy among themselves; every recipe decoded or built passes here. */
enum gm_status gm_recipe_check(const struct gm_recipe *recipe, struct gm_error *err) GM_MUST_USE;

/* Whether a second key repeats every step that nobody vouches for. */
static inline bool gm_recipe_has_twins(const struct gm_recipe *recipe)
{
    return recipe->replicate_ppm == GM_PPM;
}

enum gm_status gm_recipe_encode(const struct gm_recipe *recipe, struct gm_buf *out) GM_MUST_USE;
/* Strict, and checked. On success gm_recipe_fini frees what it holds. */
enum gm_status gm_recipe_decode(struct gm_bytes bytes, struct gm_recipe *out,
                                struct gm_error *err) GM_MUST_USE;

/* The programs a recipe names, decoded. A job is admitted only when they fit it. */
struct gm_recipe_programs {
    struct gm_program *init;
    struct gm_program *gradient;
    struct gm_program *second; /* NULL: none */
    struct gm_program *reduce[GM_RECIPE_FANIN + 1];
    struct gm_program *update;
    struct gm_program *evaluate;                /* NULL: none */
    struct gm_program *sum[GM_SECAGG_TAKE + 1]; /* by part (job/secagg.h); NULL: results are seen */
    struct gm_program *diloco[GM_DILOCO_PROGRAMS];     /* NULL: none */
    struct gm_program *classes[GM_RECIPE_CLASSES_MAX]; /* NULL: none */
};

/* Looks a program's bytes up by name. The view must stay valid until the next call. */
struct gm_blob_lookup {
    void *ctx;
    enum gm_status (*bytes)(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                            struct gm_error *err);
};

/* Decodes all programs and checks that inputs, outputs, sources and counts are what the graph will
   feed them. On success gm_recipe_programs_fini frees them; on failure nothing is held. */
enum gm_status gm_recipe_programs_load(const struct gm_recipe *recipe,
                                       const struct gm_blob_lookup *lookup,
                                       struct gm_recipe_programs *out,
                                       struct gm_error *err) GM_MUST_USE;
void gm_recipe_programs_fini(struct gm_recipe_programs *programs);

#endif
