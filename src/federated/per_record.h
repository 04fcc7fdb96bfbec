/* Per-record gradients for DP-SGD: a task's program runs for one record at a time, and the clipped
   results are summed. */
#ifndef GM_FEDERATED_PER_RECORD_H
#define GM_FEDERATED_PER_RECORD_H

#include "data/dataset.h"
#include "federated/site.h"

/* Which record a run reads; none: zeros, as nobody was drawn. */
struct gm_site_record_at {
    bool there;
    uint32_t row;          /* of the data */
    const uint8_t *joined; /* NULL: it is the row; else its inputs, and behind them its target */
    uint64_t seed;         /* The program draws this record's dropout from it. */
};

struct gm_site_per_record {
    const struct gm_site_place *place;
    const struct gm_task *task;
    struct gm_hash root;           /* what the task calls the dataset */
    const struct gm_dataset *data; /* its rows */
    struct gm_program *program;
    struct gm_executor *executor; /* names nothing by its bytes */
    struct gm_task one;           /* the same task for one record */
    struct gm_site_record_at record;
    bool has_run;  /* The program has run once, which it first does on zeros. */
    uint64_t size; /* numbers of all gradients */
    float *gradient;
    int64_t *sums;
};

/* In this order; after the first it is known what comes out. gm_site_per_record_fini in every case.
 */
enum gm_status gm_site_per_record_load(struct gm_site_per_record *trial,
                                       struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_per_record_begin(struct gm_site_per_record *trial,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_per_record_open(struct gm_site_per_record *trial,
                                       struct gm_error *err) GM_MUST_USE;
void gm_site_per_record_fini(struct gm_site_per_record *trial);

/* Adds the record's part to the sums (federated/privacy/clip.h). Nobody's counts for nothing, and
   takes as long. */
enum gm_status gm_site_per_record_run(struct gm_site_per_record *trial,
                                      struct gm_site_record_at record,
                                      struct gm_error *err) GM_MUST_USE;

const struct gm_tensor_desc *gm_site_per_record_output(const struct gm_site_per_record *trial,
                                                       uint32_t index);
/* Whether the program draws random numbers, as it does for dropout. */
bool gm_site_per_record_is_seeded(const struct gm_site_per_record *trial);
/* Whether the program's input is one that has a gradient. */
bool gm_site_per_record_is_weight(const struct gm_site_per_record *trial, uint32_t input);

#endif
