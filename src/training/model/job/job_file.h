/* The job file: what to train, on what, how. docs/reference/job-file.md describes every field with
   its range and default; this header is its form in memory. */
#ifndef GM_MODEL_JOB_FILE_H
#define GM_MODEL_JOB_FILE_H

#include "foundations/base/input/checks.h"
#include "foundations/base/warnings.h"
#include "foundations/tensors/profile.h"
#include "training/model/job/job_data.h"
#include "training/model/job/job_source.h"
#include "training/model/job/job_traits.h"
#include "training/model/programs/diloco_programs.h"

struct gm_job_model {
    const char *base;        /* a folder or a name; NULL: config and what follows say it */
    const char *config;      /* NULL with a base */
    const json_t *overrides; /* of the base's config; NULL: none */
    const char *weights;     /* NULL: start from init_seed, or the base's */
    uint64_t init_seed;
    const char *quantize; /* NULL: the base stays as it is published */
};

/* What a job with an adapter says of it; docs/reference/job-file.md. */
struct gm_job_adapter {
    bool wanted;
    bool idle;        /* the job has not asked for it, and does not train it */
    const char *from; /* a folder; the rest is then what is found there */
    uint64_t rank;
    double alpha;
    bool rslora;
    const json_t *modules, *layers; /* NULL: all */
};

enum { GM_JOB_STEPS_MAX = 1 << 24 }; /* the schedule counts exactly up to there */

enum gm_job_combine { GM_JOB_MEAN, GM_JOB_MEDIAN, GM_JOB_TRIMMED, GM_JOB_SECURE };

/* What sites do between two updates, and what is made of it. */
struct gm_job_rounds {
    uint64_t local_steps; /* 0: a gradient */
    double lr, mu;
    uint32_t combine; /* enum gm_job_combine */
    double trim;      /* TRIMMED: share that is left out at either end */
};

struct gm_job_diloco {
    struct gm_outer_config outer; /* no replicas: the job does not use DiLoCo */
    uint64_t inner_steps;
    double inner_lr_factor, inner_beta1;
};

struct gm_job_train {
    uint64_t steps;             /* 0: gm_job_complete counts them from the epochs */
    double epochs;              /* 0: the file does not say */
    double warmup_share;        /* of the steps; 0: the schedule has its own count */
    uint64_t batch;             /* samples per step, all shards together */
    bool batch_open;            /* the file does not say it: fewer do when there are no more */
    uint64_t seq;               /* tokens per sample; 0 for arrays, or: gm_job_model_load chooses */
    uint64_t shards;            /* gradient tasks per step */
    bool seq_open, shards_open; /* the file leaves them to the defaults */
    uint64_t seed;              /* of the sample order and all that is random but the start */
    uint64_t eval_every;        /* steps between evaluations; the last step is always evaluated */
    uint64_t eval_batches;      /* batches per evaluation, fewer when the data has fewer */
    bool eval_every_open, eval_batches_open; /* the file leaves them to the defaults */
    uint64_t save_every;     /* steps between checkpoints; 0: the file does not say */
    uint64_t early_stopping; /* evaluations without a better loss that end the job; 0: never */
    bool dropout_off;        /* the file says "dropout": 0 */
    struct gm_update_config update;
    struct gm_job_rounds rounds; /* PRIVATE */
    struct gm_job_diloco diloco;
};

struct gm_job_verify {
    double replay;    /* share of results that the house computes again */
    double replicate; /* share that is given to a second operator too */
    bool replicate_given;
    uint64_t pairs;   /* At most this many pairs of twins compute shards. 0 means the default. */
    uint64_t samples; /* tiles of every audit at least; 0: as many as the broker takes */
};

enum gm_objective { GM_OBJECTIVE_SUPERVISED, GM_OBJECTIVE_DPO, GM_OBJECTIVE_GRPO };

/* These are the defaults and the bounds of "tool_turns" and "result_bytes". */
enum { GM_TOOL_TURNS = 16, GM_TOOL_TURNS_MAX = 1024 };
enum { GM_RESULT_BYTES = 16384, GM_RESULT_BYTES_MIN = 32, GM_RESULT_BYTES_MAX = 1 << 22 };

struct gm_job_grpo {
    uint64_t answers; /* to each prompt */
    uint64_t tokens;  /* of an answer at most */
    double temperature;
    bool only_answers;            /* "objective": "generate", which trains nothing */
    const char *record;           /* a path: an earlier run's answers and rewards; NULL: none */
    const json_t *reward_weights; /* a number for each reward function; NULL: all are 1 */
    bool mask_truncated;
    const json_t *tools;   /* This list has the tools' schemas, or is NULL. */
    uint64_t tool_turns;   /* At most so many turns of an answer get results. */
    uint64_t result_bytes; /* A longer result is cut. */
};

struct gm_job {
    struct gm_job_source source; /* its texts are not owned */
    struct gm_json *doc;         /* owns the texts below */
    char *folder;                /* the file's: relative paths start here */
    char *base;          /* folder of the model to start from; NULL: not looked for, or none */
    bool base_pulled;    /* it is the cache's, and found by its name */
    char *from;          /* folder of the adapter to start from, or NULL */
    bool tokenizer_from; /* that adapter has a tokenizer of its own, which the job uses */
    uint64_t version;    /* This number is only reported; `traits` says what it means. */
    const struct gm_job_traits *traits;
    uint32_t allowed; /* These checks (enum gm_check) are off. */
    const char *name;
    const char *chat_template; /* a path; NULL: the base's own */
    struct gm_job_model model;
    struct gm_job_adapter adapter;
    struct gm_job_data data;
    struct gm_job_train train;
    struct gm_job_verify verify;
    enum gm_objective objective;
    double beta; /* of DPO */
    struct gm_job_grpo grpo;
    enum gm_profile profile;
    bool f32_forward; /* Under int8/2, only the backward pass multiplies codes. */
    /* Shards from this one on are computed under `second_profile`, those before it under `profile`.
       0: all under `profile`. */
    uint64_t second_first;
    enum gm_profile second_profile;
    struct gm_warnings warnings; /* about its model, weights and data */
};

enum gm_status gm_job_load(const char *path, struct gm_job **out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_job_open(const struct gm_job_source *source, struct gm_job **out,
                           struct gm_error *err) GM_MUST_USE;
/* `path` is the file's name, for messages and as the place that relative paths start from. */
enum gm_status gm_job_parse(const char *path, struct gm_bytes text, struct gm_job **out,
                            struct gm_error *err) GM_MUST_USE;
void gm_job_free(struct gm_job *job); /* NULL is allowed */

/* A path of the job file as it can be opened, on the heap; NULL without memory. */
char *gm_job_path(const struct gm_job *job, const char *path) GM_MUST_USE;

/* Finds the base, loads the model's config, adapts it if the job wants that, and checks what can
   only be seen with all at hand: kind of data, length of sequences, size of the vocabulary. */
enum gm_status gm_job_model_load(struct gm_job *job, struct gm_model **out,
                                 struct gm_error *err) GM_MUST_USE;

/* The file of weights that training starts from, on the heap; NULL if it starts at random, or
   without memory. */
char *gm_job_start_path(const struct gm_job *job) GM_MUST_USE;

/* Whether DPO's reference model needs a frozen copy of the starting parameters. A new adapter
   changes nothing, so its reference is the base alone, unless it takes a layer from int8 to f32. */
bool gm_job_has_reference_copy(const struct gm_job *job);

/* Whether the frozen base stays in its published or quantized type, instead of f32. */
bool gm_job_keeps_types(const struct gm_job *job);
/* Whether a broker has every step of the job computed under two keys. That needs an exact profile,
   and is the default. */
bool gm_job_has_twins(const struct gm_job *job);

/* Chooses what was left open until the number of samples is known. */
void gm_job_complete(struct gm_job *job, uint64_t sample_count);

/* The optimizer and schedule of a DiLoCo job's replicas. */
struct gm_update_config gm_job_inner_update(const struct gm_job *job);

#endif
