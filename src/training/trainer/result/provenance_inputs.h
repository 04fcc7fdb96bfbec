/* Lists the raw files that a job reads, as SLSA's resolved dependencies. Each element of the list
   is
   {"name": NAME, "digest": {"blake3": HEX}, "annotations": {"role": ROLE, "bytes": N}}. */
#ifndef GM_TRAINER_RESULT_PROVENANCE_INPUTS_H
#define GM_TRAINER_RESULT_PROVENANCE_INPUTS_H

#include "training/model/job/job_file.h"
#include "training/trainer/result/file_hash.h"

enum gm_input_kind {
    GM_INPUT_FILE,
    GM_INPUT_PATTERN, /* a file pattern, or a list of patterns */
    GM_INPUT_FOLDER,
    GM_INPUT_LOG, /* a file that grows during the run, so only its beginning is recorded */
};

/* Each field of a job file that names a path has a role, such as "base" or "data". A verifier
   replaces exactly these fields with its own paths. */
struct gm_input_role {
    const char *name;
    /* the path's place in the job file; section NULL is the top level */
    const char *section, *field;
    enum gm_input_kind kind;
    /* For an input that could itself come from any computation, this is its name in the warning
       that its origin was not checked. Otherwise it is NULL. */
    const char *unchecked;
};
/* All roles, ending with one whose name is NULL. The first is the base model. */
extern const struct gm_input_role gm_input_roles[];

/* Returns the JSON object in the job file that has the role's field, or NULL if the job names no
   path for it. */
json_t *gm_input_role_section(const struct gm_input_role *role, json_t *job);
enum { GM_INPUT_USAGE_CHARS = 32 };
/* Returns the option of `verify` that precedes the role's path, such as "--data " or "--input
   x=". */
const char *gm_input_role_option(const struct gm_input_role *role,
                                 char out[static GM_INPUT_USAGE_CHARS]);
/* Returns the last component of a path, including any trailing slashes. */
const char *gm_path_last_part(const char *path);

/* Appends a file to the list. */
enum gm_status gm_input_add(json_t *list, const char *role, const char *path,
                            struct gm_file_digest digest, struct gm_error *err) GM_MUST_USE;
/* Appends those files of a model's or an adapter's folder that Gradmill reads. */
enum gm_status gm_input_folder_add(json_t *list, const char *role, const char *folder,
                                   const atomic_bool *cancelled, struct gm_error *err) GM_MUST_USE;
/* Returns whether the list has a file with this role. *size_bytes gets the first one's size, or
   0. */
bool gm_input_is_listed(const json_t *list, const char *role, uint64_t *size_bytes);
bool gm_input_has_name(const json_t *list, const char *role, const char *name);
/* Returns the recorded name of an input in the role that has the same contents as one of the files
   that `pattern` matches, or NULL. Only files of a recorded size are read. */
const char *gm_input_find(const json_t *list, const char *role, const char *pattern,
                          const atomic_bool *cancelled);
/* Returns the base model's commit on the Hugging Face Hub from the list's annotations, or NULL. */
const char *gm_inputs_base_commit(const json_t *list);
bool gm_inputs_are_valid(const json_t *list);
/* Compares the two lists' files of one role. Returns GM_UNTRUSTED, and names the first that
   differs. */
enum gm_status gm_inputs_compare(const json_t *recorded, const json_t *found,
                                 const struct gm_input_role *role,
                                 struct gm_error *err) GM_MUST_USE;

/* Makes the JSON object that says where a result came from. It has the "job" after --set and
   without private paths, its "inputs" except for rewards, the flag "as_released", and the "commit"
   of a pulled base. The job's base must have been found. A federated job has no origin, since its
   sites and their data must not be published. */
enum gm_status gm_origin_record_make(const struct gm_job *job, const atomic_bool *cancelled,
                                     json_t **out, struct gm_error *err) GM_MUST_USE;
/* Returns a new list of the origin's inputs in the form of a provenance record, or NULL if memory
   runs out. `origin` may be NULL. */
json_t *gm_origin_inputs(const json_t *origin) GM_MUST_USE;

#endif
