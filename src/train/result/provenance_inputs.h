/* The raw files that a job reads, as SLSA's resolved dependencies: a list of
   {"name": NAME, "digest": {"blake3": HEX}, "annotations": {"role": ROLE, "bytes": N}}. */
#ifndef GM_TRAIN_PROVENANCE_INPUTS_H
#define GM_TRAIN_PROVENANCE_INPUTS_H

#include "model/job/job_file.h"
#include "train/result/file_hash.h"

enum gm_input_kind {
    GM_INPUT_FILE,
    GM_INPUT_PATTERN, /* one pattern, or a list of them */
    GM_INPUT_FOLDER,
    GM_INPUT_LOG, /* a file that grows during the run, so a result lists its beginning */
};

/* Every field of a job file that names a path has a role. A verifier replaces just these. */
struct gm_input_role {
    const char *name;
    const char *section, *field; /* of the job file; NULL is its top level */
    enum gm_input_kind kind;
    const char *unchecked; /* what to call it if it may be the result of any computation, or NULL */
};
/* The table ends with a role without a name. Its first row is the base. */
extern const struct gm_input_role gm_input_roles[];

/* Returns the object of the job file that has a path in the role, or NULL if none has. */
json_t *gm_input_role_holder(const struct gm_input_role *role, json_t *job);
enum { GM_INPUT_USAGE_CHARS = 32 };
/* Returns what stands before the role's path among the options of `verify`. */
const char *gm_input_role_usage(const struct gm_input_role *role,
                                char out[static GM_INPUT_USAGE_CHARS]);
/* The last part of a path, with the slashes that may follow it. */
const char *gm_path_last_part(const char *path);

/* Appends a file to the list. */
enum gm_status gm_input_add(json_t *list, const char *role, const char *path,
                            struct gm_file_digest digest, struct gm_error *err) GM_MUST_USE;
/* Appends those files of a model's or an adapter's folder that Gradmill reads. */
enum gm_status gm_input_folder_add(json_t *list, const char *role, const char *folder,
                                   const atomic_bool *cancelled, struct gm_error *err) GM_MUST_USE;
/* Whether the list has a file in the role. *size_bytes is that of the first, or 0. */
bool gm_input_is_listed(const json_t *list, const char *role, uint64_t *size_bytes);
bool gm_input_has_name(const json_t *list, const char *role, const char *name);
/* Returns the recorded name of an input in the role that has the same contents as one of the files
   that `pattern` matches, or NULL. Only files of a recorded size are read. */
const char *gm_input_find(const json_t *list, const char *role, const char *pattern,
                          const atomic_bool *cancelled);
/* Returns the commit on the Hub that the base's files are annotated with, or NULL. */
const char *gm_inputs_base_commit(const json_t *list);
bool gm_inputs_are_valid(const json_t *list);
/* GM_UNTRUSTED names the first file of the role in which the lists differ. */
enum gm_status gm_inputs_compare(const json_t *recorded, const json_t *found,
                                 const struct gm_input_role *role,
                                 struct gm_error *err) GM_MUST_USE;

/* Makes a result's origin: an object with the "job" after --set and without private paths, its
   "inputs" except for rewards, the flag "as_released", and the "commit" of a pulled base. The job's
   base must have been found. A federated job has none, since its sites and their data are not to be
   published. */
enum gm_status gm_origin_make(const struct gm_job *job, const atomic_bool *cancelled, json_t **out,
                              struct gm_error *err) GM_MUST_USE;
/* Returns a new list of the inputs as a record has them, or NULL. `origin` may be NULL. */
json_t *gm_origin_inputs(const json_t *origin) GM_MUST_USE;

#endif
