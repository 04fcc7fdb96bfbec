/* From a job file to a job: builds the model and its programs, brings data and weights into blobs,
   and writes the recipe. What `train` runs alone and `submit` sends are the same thing, made here.
 */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_H
#define GM_TRAINER_COMPOSE_COMPOSE_H

#include "training/data/batching.h"
#include "training/data/repeats.h"
#include "training/job/graph.h"
#include "training/model/base_manifest.h"
#include "training/model/fingerprint.h"
#include "training/model/job/job_file.h"
#include "training/model/sink_mlps.h"
#include "training/model/weights.h"

enum { GM_SHOWN_SEQUENCES = 4 };

/* How version 2 has packed a job. To the recipe, each task is one sample. */
struct gm_job_batches {
    struct gm_batching training, evaluation;
    struct gm_batching_costs costs;
    struct gm_sample_size *sizes; /* of the training samples, and then of the validation samples */
    uint64_t seq;
    uint32_t seq_for_batch;                     /* see gm_batching_seq_for_batch */
    uint32_t cut_for_batch;                     /* the samples that it would cut */
    uint32_t validation_count, evaluated_count; /* samples */
    bool validation_is_copy;
    struct {
        uint64_t first, length;
    } shown[GM_SHOWN_SEQUENCES]; /* where the first training samples are in the stored documents */
};

/* How a job's samples have been divided. It is zeros for bytes and tokens, which have no records.
 */
struct gm_job_split {
    uint64_t sample_count; /* with those of validation files */
    uint64_t held_count;   /* of the training files' samples */
    uint64_t unheld_count; /* These were meant for validation, but are also trained on. */
    struct gm_repeats repeats;
};

struct gm_composed {
    struct gm_job *job;
    struct gm_model *model;
    struct gm_dataset dataset;
    struct gm_text_facts text;      /* of a data set of text */
    struct gm_job_prompts *prompts; /* in place of those two, for GRPO; else NULL */
    struct gm_job_split split;
    struct gm_job_batches batches;      /* if the job's data is `batched` */
    struct gm_job_documents *documents; /* of packed text; else NULL */
    /* The job has this many times the operations of the latest version, or 0 if that is unknown. */
    double upgrade_gain;
    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
    struct gm_hash recipe_name;
    /* Every blob the job needs, in `store`, each held once: recipe, programs, data, weights. */
    struct gm_hash *blobs;
    size_t blob_count;
    struct gm_blob_store *store;  /* not owned */
    struct gm_base_manifest base; /* those of them that follow from a pulled model; may be none */
    /* This identifies the base of an adapter as it was read, or is empty. */
    char base_fingerprint[GM_FINGERPRINT_CHARS];
    /* Unless its status is GM_OK, the job is a draft that would be refused for this reason. */
    struct gm_error cannot_stop;
    struct gm_sink_mlps sinks; /* They are looked for only under int8/2. */
    bool had_twins; /* Without `job`, this was saved from a broker at which it had twins. */
};

enum gm_compose_aim {
    GM_COMPOSE_TRAINING,
    GM_COMPOSE_GRADIENTS, /* a step's gradients are one result, for who wants to see them */
    /* As for training, but no weight is read, and the job cannot run: the recipe's frozen and given
       roots are placeholders. Element types come from the files' headers, or, where the files are
       missing, from the config. */
    GM_COMPOSE_OUTLINE,
};

/* Gives a program of the job's model a profile, and says which forward products stay in f32. */
void gm_composed_profile_set(const struct gm_composed *composed, struct gm_program *program,
                             enum gm_profile profile);

/* On success gm_composed_fini; on failure nothing is held. */
enum gm_status gm_compose(const char *job_path, enum gm_compose_aim aim,
                          struct gm_blob_store *store, struct gm_composed *out,
                          struct gm_error *err) GM_MUST_USE;
/* The same with --set. The source's texts must outlive the result. */
enum gm_status gm_compose_source(const struct gm_job_source *source, enum gm_compose_aim aim,
                                 struct gm_blob_store *store, struct gm_composed *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_composed_fini(struct gm_composed *composed);

/* Makes the outline of the job in `job_path` ready for training, without reading its data again.
   On failure it stays an outline. */
enum gm_status gm_composed_complete(const char *job_path, struct gm_composed *composed,
                                    struct gm_error *err) GM_MUST_USE;

/* What takes the place of the job file's own values; 0 or NULL: nothing. */
struct gm_compose_changes {
    uint64_t seq, shards, eval_batches;
    const char *quantize;
};
/* An outline of the job as it would be with these changes, for planning its memory. It shares the
   data of `like`, the job as it is. */
enum gm_status gm_compose_variant(const char *job_path, const struct gm_composed *like,
                                  const struct gm_compose_changes *changes, struct gm_composed *out,
                                  struct gm_error *err) GM_MUST_USE;

/* An outline of a job that reads the same records in the same way as `like`, whose tokens it
   shares. Only a job whose data is `batched` may have another "seq", and no larger one than the
   first job. Unless it `repacks`, it also has the same steps. */
enum gm_status gm_compose_again(const struct gm_job_source *source, const struct gm_composed *like,
                                bool repacks, struct gm_composed *out,
                                struct gm_error *err) GM_MUST_USE;
/* The size of one of the job's blobs, or of the data that it stands for in a plan. */
uint64_t gm_composed_blob_bytes(const struct gm_composed *composed, const struct gm_hash *root);

/* A program for the job's objective over so many samples, or over a packed task. */
enum gm_status gm_composed_loss_program(const struct gm_composed *composed,
                                        enum gm_loss_outputs outputs, uint64_t samples,
                                        enum gm_profile profile, struct gm_program **out,
                                        struct gm_error *err) GM_MUST_USE;

/* Samples, prompts, or rows with version 1's packing. */
struct gm_sample_counts {
    uint64_t training, validation, evaluated;
};
struct gm_sample_counts gm_composed_sample_counts(const struct gm_composed *composed);
/* The tokens of one step of the job file with padding, and the share that is not padding. */
uint64_t gm_composed_step_tokens(const struct gm_composed *composed);
double gm_composed_real_share(const struct gm_composed *composed);
/* The operations of all the job's gradient tasks. */
double gm_composed_training_operations(const struct gm_composed *composed);

/* Whether the job is kept from GPUs that would emulate its profile. A job that was saved from
   another broker is not. */
bool gm_composed_is_native_only(const struct gm_composed *composed);
/* As gm_job_has_twins. A job that was saved from another broker keeps its terms. */
bool gm_composed_has_twins(const struct gm_composed *composed);

/* Bytes of all parameters, and of parameters and optimizer state. */
uint64_t gm_composed_state_bytes(const struct gm_composed *composed);

#endif
