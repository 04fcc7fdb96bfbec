/* Internal to this folder: the checks of a result against its provenance.json. The folder is
   untrusted, so settings come from its record, but paths only from the call's options. */
#ifndef GM_VERIFY_RESULT_H
#define GM_VERIFY_RESULT_H

#include "features/call/context.h"
#include "training/trainer/result/result_job.h"

/* How much of a result has been verified. Each level includes those before it. */
enum gm_result_level { GM_LEVEL_NONE, GM_LEVEL_FILES, GM_LEVEL_INPUTS, GM_LEVEL_ALL };

struct gm_result_check {
    struct gm_call *call;
    const char *folder;
    bool pulled; /* The folder is in the Hub's cache, and was named as ORG/NAME. */
    struct gm_provenance record;
    enum gm_result_level level; /* the level that has been verified so far */

    /* gm_result_inputs_check sets the members of this group. */
    char *job_path, *job_text; /* the strings that `source` points to */
    struct gm_job_source source;
    bool rounds;       /* the job's steps are DiLoCo's rounds */
    bool samples;      /* the job uses GRPO, and so samples text */
    double operations; /* the gradients' operations up to the record's step */
    /* the size of the dataset that the whole job writes, whichever step the record claims */
    uint64_t data_bytes;
    char pinned[GM_RESULT_BASE_CHARS]; /* the base as NAME@COMMIT, or "" */
    bool base_pinned; /* `pinned` is used in place of the name that the user gave for the base. */
    char *base_links; /* a temporary folder of links that replaces the base, or NULL */
    bool config_checked; /* The adapter's config was compared field by field, not by its digest. */
    bool base_renamed;   /* The adapter's name for its base differs from the user's. */

    /* gm_result_unlisted_check sets the members of this group. */
    json_t *unchecked_files; /* the paths of unverified files; a subfolder's ends with a slash */
    /* the first error from checking a subfolder against its own record */
    struct gm_error subfolder;
    const char *card_claim; /* what the model card contradicts in the record, or NULL */

    /* A replay's first difference lies after step interval[0], and no later than interval[1]. */
    uint32_t interval[2];
};

/* Composes the job from the inputs that the user gave, and compares their digests, and all result
   files that need no training, with the record. With `replays`, it refuses a job that cannot be
   replayed. */
enum gm_status gm_result_inputs_check(struct gm_result_check *check, bool replays,
                                      struct gm_error *err) GM_MUST_USE;
/* Replaces the name of a pulled base in `job` by the snapshot in the Hub's cache that it stands
   for. */
enum gm_status gm_result_base_choose(struct gm_result_check *check, json_t *job,
                                     struct gm_error *err) GM_MUST_USE;
/* Adds to the error message the command that would fetch the recorded base, and returns
   `status`. */
enum gm_status gm_result_base_hint_append(const struct gm_result_check *check,
                                          enum gm_status status, struct gm_error *err) GM_MUST_USE;
/* Compares the record's files with `own`, the list of those that the verifier has produced. Returns
   GM_UNTRUSTED, and names a file that differs. */
enum gm_status gm_result_files_compare(const struct gm_result_check *check, const json_t *own,
                                       bool trained, struct gm_error *err) GM_MUST_USE;
/* Trains the job again, and compares its states, its metrics and its files with the record. */
enum gm_status gm_result_replay(struct gm_result_check *check, struct gm_error *err) GM_MUST_USE;
/* Inspects everything in the folder that the record does not list. Call it after the other checks
   have set `level`. */
enum gm_status gm_result_unlisted_check(struct gm_result_check *check,
                                        struct gm_error *err) GM_MUST_USE;

#endif
