/* Finds the job that made a result, for the commands that use the result afterwards. It comes from
   the result's provenance.json, or else from its model card. Both are untrusted: take settings from
   the job, but open one of its paths only to compare what is there with the recorded digests. */
#ifndef GM_TRAINER_RESULT_RESULT_JOB_H
#define GM_TRAINER_RESULT_RESULT_JOB_H

#include <stdatomic.h>

#include "foundations/hub/hub.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/provenance.h"

enum gm_result_source {
    GM_RESULT_UNKNOWN, /* Nothing records a job. */
    GM_RESULT_CARD, /* Only the model card shows the job, and the caller should tell the user so. */
    GM_RESULT_RECORD,
};

enum { GM_RESULT_BASE_CHARS = GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE };

struct gm_result_job {
    enum gm_result_source source;
    /* The job file as it was written, without defaults. Its "data" also has the settings from
       prompt_defaults.json that the job inherited. If the job is unknown, it has only those. */
    json_t *job;
    /* The base as NAME@COMMIT, or "" if it was a folder or its commit is not known. */
    char pinned[GM_RESULT_BASE_CHARS];
    /* `record.root` is NULL if the folder has no valid provenance record. */
    struct gm_provenance record;
    /* warnings about a damaged record, or a job taken from the model card */
    struct gm_warnings warnings;
};

/* Reads the job of the result in `folder`. It cannot fail: whatever cannot be read counts as
   unknown. The caller calls gm_result_job_fini. */
void gm_result_job_read(const char *folder, struct gm_result_job *out);
void gm_result_job_fini(struct gm_result_job *result); /* accepts a zeroed struct */

/* Returns a field of the job, or NULL. The section "objective" has "reward_weights" and "tools". */
json_t *gm_result_job_field(const struct gm_result_job *result, const char *section,
                            const char *name);
/* Returns the base as NAME@COMMIT if that is known, else as the job names it, or NULL. */
const char *gm_result_job_base(const struct gm_result_job *result);
/* Whether the folder has exactly the files that the record lists for the role "parent" (the job's
   "adapter.from") or "base". It hashes them, weights included. `cancelled` may be NULL. */
bool gm_result_job_has_input_folder(const struct gm_result_job *result, const char *role,
                                    const char *folder, const atomic_bool *cancelled);

/* Writes a pulled base's name and commit as NAME@COMMIT. Returns false if either is invalid. */
bool gm_result_base_pin(char out[static GM_RESULT_BASE_CHARS], const char *name,
                        const char *commit);
/* Returns the base of the adapter in `folder` as NAME@COMMIT if gm_result_open would use the
   recorded commit, and otherwise NULL. */
const char *gm_result_base_find(const char *folder, char out[static GM_RESULT_BASE_CHARS]);

/* Returns the folder of a pulled model or adapter if `path` is its name and not a file, and
   otherwise a copy of `path`. The caller frees it. Returns NULL if memory runs out. */
char *gm_result_locate(const char *path) GM_MUST_USE;
/* Opens a model or adapter that a user names, like gm_pretrained_open, but `path` may also name a
   pulled adapter. Without `base`, an adapter gets the recorded commit of its base. If only another
   commit is on this machine, it gets that one with a warning. */
enum gm_status gm_result_open(const char *path, const char *base, struct gm_pretrained *out,
                              struct gm_error *err) GM_MUST_USE;

#endif
