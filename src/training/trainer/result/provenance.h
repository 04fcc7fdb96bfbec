/* A result's provenance.json claims that a job and its inputs give the result's files. It is an
   unsigned in-toto Statement with SLSA's provenance as its predicate, which
   docs/reference/provenance.md describes. It is untrusted input, since whoever published the folder
   may have written anything. */
#ifndef GM_TRAINER_RESULT_PROVENANCE_H
#define GM_TRAINER_RESULT_PROVENANCE_H

#include "training/trainer/result/run_facts.h"

extern const char gm_provenance_file[], gm_rewards_file[];

enum { GM_PROVENANCE_BYTES_MAX = 16 << 20, GM_PROVENANCE_STATES_MAX = 64 };

/* Whether the trained weights were merged, or converted to 16 bits. The flags are ints because
   Jansson unpacks booleans as ints. */
struct gm_export {
    int merge, half;             /* done by `train` or `fetch` */
    int later_merge, later_half; /* done afterwards, by the `merge` command */
};

/* A parsed provenance.json. The other pointers point into `root`, and are NULL for what the record
   lacks. */
struct gm_provenance {
    json_t *root;
    json_t *files;  /* the result's files, listed as in provenance_files.h */
    json_t *job;    /* the job file */
    json_t *inputs; /* the job's input files, listed as in provenance_inputs.h */
    int as_released;
    json_int_t step;
    struct gm_export export;
    const char *release;

    /* the metrics that a replay must reproduce; NULL if the record only lists its files */
    json_t *figures;
    json_t *states; /* `states` and `broker` are described in struct gm_run_facts. */
    json_t *broker;
    json_t *samples; /* from gm_result_samples_describe; NULL in records of earlier releases */
    const char *job_hash, *warning;
};

/* Makes a run's provenance record, without its list of files. If the run has no step count, the
   record makes no claim about training. */
enum gm_status gm_provenance_make(const struct gm_run_facts *run, struct gm_provenance *out,
                                  struct gm_error *err) GM_MUST_USE;
/* Turns an adapter's provenance record into that of the model which `merge` makes from it. */
enum gm_status gm_provenance_mark_merged(struct gm_provenance *record, bool half,
                                         struct gm_error *err) GM_MUST_USE;
/* Adds the folder's files to the record, and writes the record into that folder. */
enum gm_status gm_provenance_write(struct gm_provenance *record, const char *folder,
                                   struct gm_error *err) GM_MUST_USE;

/* Parse a record from text, or read it from a folder. Both functions return GM_INVALID if it is
   malformed or too large, and leave nothing to free on failure. */
enum gm_status gm_provenance_parse(struct gm_bytes text, struct gm_provenance *out,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provenance_read(const char *folder, struct gm_provenance *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_provenance_fini(struct gm_provenance *record); /* accepts a zeroed record */

/* Returns whether `flag`, such as "disputed", is set in the broker's report in the record. */
bool gm_provenance_has_broker_flag(const struct gm_provenance *record, const char *flag);

/* Save and load any JSON value as the file `name` in a folder, with the same limits as for a
   provenance record. */
enum gm_status gm_provenance_save(const json_t *value, const char *folder, const char *name,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_provenance_load(const char *folder, const char *name, json_t **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Returns JSON text that the caller frees, or NULL. Numbers have as few digits as preserve their
   values. Every line starts with a bracket or is indented, so none can end a Markdown code
   block. */
char *gm_provenance_dump(const json_t *value) GM_MUST_USE;

#endif
