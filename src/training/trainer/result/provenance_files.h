/* Lists the files of a model's folder that loaders read, as the subject of an in-toto Statement.
   Each element of the JSON list is
   {"name": NAME, "digest": {"sha256": HEX}}. */
#ifndef GM_TRAINER_RESULT_PROVENANCE_FILES_H
#define GM_TRAINER_RESULT_PROVENANCE_FILES_H

#include <stdatomic.h>

#include "training/model/json.h"

/* The file names that a subject list may contain, ending with NULL. The first is Ollama's
   Modelfile. */
extern const char *const gm_subject_names[];

/* Appends the folder's files to `list`. `cancelled` may be NULL. */
enum gm_status gm_subject_files_hash(const char *folder, const atomic_bool *cancelled, json_t *list,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns the SHA-256 of a file in the list, in hex, or NULL. */
const char *gm_subject_file_digest(const json_t *list, const char *name);
/* Returns whether the list has only known names, each once and with a digest, and includes
   weights. */
bool gm_subject_list_is_valid(const json_t *list);
/* Checks the folder against the list. Returns GM_UNTRUSTED, with the file's name, if a file has
   changed or is missing, or if a loader may read one that is not listed. */
enum gm_status gm_subject_files_verify(const char *folder, const json_t *list,
                                       const atomic_bool *cancelled,
                                       struct gm_error *err) GM_MUST_USE;
/* Returns whether a file is of a kind that only people or Gradmill read, and that is neither loaded
   into a model nor run. Returns false for unknown kinds. */
bool gm_file_is_harmless(const char *folder, const char *name);

#endif
