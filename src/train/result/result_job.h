/* How a result was made, for the commands that use it afterwards. The answer comes from its
   provenance.json, or else from its model card. Both are untrusted: take settings from the job,
   and open one of its paths only to compare what is there with the recorded digests. */
#ifndef GM_TRAIN_RESULT_JOB_H
#define GM_TRAIN_RESULT_JOB_H

#include <stdatomic.h>

#include "hub/hub.h"
#include "model/pretrained.h"
#include "train/result/provenance.h"

enum gm_result_source {
    GM_RESULT_UNKNOWN, /* Nothing records a job. */
    GM_RESULT_CARD,    /* Only the model card shows it, and the caller should say so. */
    GM_RESULT_RECORD,
};

enum { GM_RESULT_BASE_CHARS = GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE };

struct gm_result_job {
    enum gm_result_source source;
    /* The job file as it was written, so without defaults. Its "data" also has the settings of
       prompt_defaults.json that the job inherited; of an unknown job, it has only those. */
    json_t *job;
    /* The base as NAME@COMMIT, or "" if it was a folder or its commit is not known. */
    char pinned[GM_RESULT_BASE_CHARS];
    struct gm_provenance record; /* Its root is NULL if the folder has no valid one. */
    struct gm_warnings warnings; /* These tell of a damaged record, and of a job from the card. */
};

/* This cannot fail: what cannot be read is unknown. The caller calls gm_result_job_fini. */
void gm_result_job_read(const char *folder, struct gm_result_job *out);
void gm_result_job_fini(struct gm_result_job *result); /* A zeroed one is allowed. */

/* Returns a field of the job, or NULL. The section "objective" has "reward_weights" and "tools". */
json_t *gm_result_job_field(const struct gm_result_job *result, const char *section,
                            const char *name);
/* Returns the base as NAME@COMMIT if that is known, else as the job names it, or NULL. */
const char *gm_result_job_base(const struct gm_result_job *result);
/* Whether the folder has exactly the files that the record lists for the role "parent" (the job's
   "adapter.from") or "base". It hashes them, weights included. `cancelled` may be NULL. */
bool gm_result_job_had_input(const struct gm_result_job *result, const char *role,
                             const char *folder, const atomic_bool *cancelled);

/* Writes the name of a pulled base at this commit as NAME@COMMIT. False: either is not valid. */
bool gm_result_base_pin(char out[static GM_RESULT_BASE_CHARS], const char *name,
                        const char *commit);
/* Returns the base that gm_result_open gives the adapter in `folder`, if that is its recorded
   commit, and otherwise NULL. */
const char *gm_result_base_find(const char *folder, char out[static GM_RESULT_BASE_CHARS]);

/* Returns the folder of a pulled model or adapter if `path` is its name and no file, and otherwise
   a copy of `path`. The caller frees it; it is NULL without memory. */
char *gm_result_locate(const char *path) GM_MUST_USE;
/* Is gm_pretrained_open for whatever a user names. `path` may also name a pulled adapter. Without
   `base`, an adapter gets the recorded commit of its base. If only another commit is here, it gets
   that with a warning. */
enum gm_status gm_result_open(const char *path, const char *base, struct gm_pretrained *out,
                              struct gm_error *err) GM_MUST_USE;

#endif
