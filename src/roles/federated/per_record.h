/* Per-record gradients for DP-SGD: a task's program runs for one record at a time, and the clipped
   results are summed. */
#ifndef GM_FEDERATED_PER_RECORD_H
#define GM_FEDERATED_PER_RECORD_H

#include "roles/federated/site.h"
#include "training/data/dataset.h"

/* Locates the record that a run reads. If `there` is false, the run is padding and reads zeros. */
struct gm_site_record_at {
    bool there;
    uint32_t row; /* The record's row in the dataset. */
    /* If not NULL, an appended record to use instead: its inputs, then its target. */
    const uint8_t *joined;
    uint64_t seed; /* The random seed for this record's dropout. */
};

struct gm_site_per_record {
    const struct gm_site_place *place;
    const struct gm_task *task;
    struct gm_hash root;           /* The hash by which the task refers to the dataset. */
    const struct gm_dataset *data; /* The dataset's rows. */
    struct gm_program *program;
    struct gm_executor *executor; /* This executor does not hash its outputs. */
    struct gm_task one;           /* A copy of the task that reads a single record. */
    struct gm_site_record_at record;
    bool has_run;  /* The program has had its first run, which is always on zeros. */
    uint64_t size; /* The total number of elements in all gradients. */
    float *gradient;
    int64_t *sums;
};

/* Call these three in this order; the outputs' shapes are known after the first. Always call
   gm_site_per_record_fini, even after a failure. */
enum gm_status gm_site_per_record_load(struct gm_site_per_record *trial,
                                       struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_per_record_begin(struct gm_site_per_record *trial,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_per_record_open(struct gm_site_per_record *trial,
                                       struct gm_error *err) GM_MUST_USE;
void gm_site_per_record_fini(struct gm_site_per_record *trial);

/* Adds the record's clipped gradient to the sums (federated/privacy/clip.h). A padding run adds
   nothing, but takes just as long. */
enum gm_status gm_site_per_record_run(struct gm_site_per_record *trial,
                                      struct gm_site_record_at record,
                                      struct gm_error *err) GM_MUST_USE;

const struct gm_tensor_desc *gm_site_per_record_output(const struct gm_site_per_record *trial,
                                                       uint32_t index);
/* Returns whether the program uses random numbers, as it does for dropout. */
bool gm_site_per_record_is_seeded(const struct gm_site_per_record *trial);
/* Returns whether this input of the program is a trainable weight, which has a gradient. */
bool gm_site_per_record_is_weight(const struct gm_site_per_record *trial, uint32_t input);

#endif
