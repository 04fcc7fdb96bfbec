/* Internal to this folder: the checks of a result against its provenance.json. The folder is
   untrusted, so settings come from its record, but paths only from the call's options. */
#ifndef GM_VERIFY_RESULT_H
#define GM_VERIFY_RESULT_H

#include "call/context.h"
#include "train/result/result_job.h"

/* Each level includes those before it. */
enum gm_result_level { GM_LEVEL_NONE, GM_LEVEL_FILES, GM_LEVEL_INPUTS, GM_LEVEL_ALL };

struct gm_result_check {
    struct gm_call *call;
    const char *folder;
    bool pulled; /* The folder is in the Hub's cache, and was named as ORG/NAME. */
    struct gm_provenance record;
    enum gm_result_level level; /* that has been established */

    /* gm_result_inputs_check sets these: */
    char *job_path, *job_text; /* of `source` */
    struct gm_job_source source;
    bool rounds;         /* the job's steps are DiLoCo's rounds */
    bool samples;        /* the job is one of GRPO */
    double operations;   /* of the gradients up to the record's step */
    uint64_t data_bytes; /* that composing the whole job writes, whichever step the record claims */
    char pinned[GM_RESULT_BASE_CHARS]; /* as in struct gm_result_job */
    bool base_pinned; /* `pinned` has taken the place of the verifier's name for the base */
    char *base_links; /* a temporary folder that stands for the base, or NULL */
    bool
        config_checked; /* the adapter's config was compared by its fields, and not by its digest */
    bool base_renamed;  /* the adapter has another name for its base than the verifier */

    /* gm_result_others_check sets these: */
    json_t *unchecked_files;   /* paths in the folder; that of a subfolder ends with a slash */
    struct gm_error subfolder; /* the first mismatch of a subfolder with its own record */
    const char *card_claim;    /* in which the model card contradicts the record, or NULL */

    uint32_t interval[2]; /* A replay has differed after the first step and by the second. */
};

/* Composes the job from the given inputs, and compares their digests and all files that need no
   training. With `replays`, it refuses a job that cannot be replayed. */
enum gm_status gm_result_inputs_check(struct gm_result_check *check, bool replays,
                                      struct gm_error *err) GM_MUST_USE;
/* Replaces the name of a pulled base in the verifier's job by the snapshot that it means. */
enum gm_status gm_result_base_choose(struct gm_result_check *check, json_t *job,
                                     struct gm_error *err) GM_MUST_USE;
/* Adds the command that fetches the recorded base to a failure, and returns `status`. */
enum gm_status gm_result_base_advise(const struct gm_result_check *check, enum gm_status status,
                                     struct gm_error *err) GM_MUST_USE;
/* GM_UNTRUSTED names a file in which the record differs from a list of the verifier's own. */
enum gm_status gm_result_files_compare(const struct gm_result_check *check, const json_t *own,
                                       bool trained, struct gm_error *err) GM_MUST_USE;
/* Trains the job again, and compares its states, its figures and its files. */
enum gm_status gm_result_replay(struct gm_result_check *check, struct gm_error *err) GM_MUST_USE;
/* Looks at all that the folder has beside its subject, once the level is established. */
enum gm_status gm_result_others_check(struct gm_result_check *check,
                                      struct gm_error *err) GM_MUST_USE;

#endif
