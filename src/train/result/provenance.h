/* A result's provenance.json: the claim that a job and its inputs give these files. It is an
   unsigned in-toto Statement with SLSA's provenance as its predicate, which
   docs/reference/provenance.md describes. Whoever published the folder may have written anything.
 */
#ifndef GM_TRAIN_PROVENANCE_H
#define GM_TRAIN_PROVENANCE_H

#include "train/result/run_facts.h"

extern const char gm_provenance_file[], gm_rewards_file[];

enum { GM_PROVENANCE_BYTES_MAX = 16 << 20, GM_PROVENANCE_STATES_MAX = 64 };

/* What was done to the trained weights. The flags are ints, as Jansson unpacks them. */
struct gm_export {
    int merge, half;             /* by `train` or `fetch` */
    int later_merge, later_half; /* afterwards, by `merge` */
};

/* The pointers lead into `root`, and are NULL where the record says nothing. */
struct gm_provenance {
    json_t *root;
    json_t *files;  /* provenance_files.h */
    json_t *job;    /* the job file */
    json_t *inputs; /* provenance_inputs.h */
    int as_released;
    json_int_t step;
    struct gm_export export;
    const char *release;

    json_t *figures; /* that a replay must give too; NULL: the record claims only its files */
    json_t *states;  /* as in struct gm_run_facts, and so is `broker` */
    json_t *broker;
    json_t *samples; /* as from gm_result_samples; earlier releases recorded none */
    const char *job_hash, *warning;
};

/* Makes the record of a run, still without files. Without a step count, it claims no run. */
enum gm_status gm_provenance_make(const struct gm_run_facts *run, struct gm_provenance *out,
                                  struct gm_error *err) GM_MUST_USE;
/* Turns an adapter's record into that of the model which `merge` makes of it. */
enum gm_status gm_provenance_merge(struct gm_provenance *record, bool half,
                                   struct gm_error *err) GM_MUST_USE;
/* Lists the folder's files in the record, and writes it there. */
enum gm_status gm_provenance_write(struct gm_provenance *record, const char *folder,
                                   struct gm_error *err) GM_MUST_USE;

/* GM_INVALID: the text is malformed or too large. On failure these two hold nothing. */
enum gm_status gm_provenance_parse(struct gm_bytes text, struct gm_provenance *out,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provenance_read(const char *folder, struct gm_provenance *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_provenance_fini(struct gm_provenance *record); /* zeroed is allowed */

/* Whether the broker's report has this flag set. */
bool gm_provenance_reports(const struct gm_provenance *record, const char *flag);

/* These two store any JSON value in a folder's file, within a record's limits. */
enum gm_status gm_provenance_save(const json_t *value, const char *folder, const char *name,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provenance_load(const char *folder, const char *name, json_t **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Returns JSON text on the heap, or NULL, with as few digits as keep the numbers. Every line starts
   with a bracket or is indented, so none ends a code block of Markdown. */
char *gm_provenance_dump(const json_t *value) GM_MUST_USE;

#endif
