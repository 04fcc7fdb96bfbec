/* The files of a model's folder that loaders read, as the subject of an in-toto Statement: a list
   of
   {"name": NAME, "digest": {"sha256": HEX}}. */
#ifndef GM_TRAIN_PROVENANCE_FILES_H
#define GM_TRAIN_PROVENANCE_FILES_H

#include <stdatomic.h>

#include "model/json.h"

/* The names that such a list may have, and then NULL. The first is the Modelfile. */
extern const char *const gm_subject_names[];

/* Appends the folder's files to `list`. `cancelled` may be NULL. */
enum gm_status gm_subject_list(const char *folder, const atomic_bool *cancelled, json_t *list,
                               struct gm_error *err) GM_MUST_USE;
/* Returns the SHA-256 of a file in the list, in hex, or NULL. */
const char *gm_subject_digest(const json_t *list, const char *name);
/* Whether the list has only known names, each once and with a digest, and weights among them. */
bool gm_subject_is_valid(const json_t *list);
/* GM_UNTRUSTED names a file that has changed or is missing, or one that a loader may read although
   the list lacks it. */
enum gm_status gm_subject_check(const char *folder, const json_t *list,
                                const atomic_bool *cancelled, struct gm_error *err) GM_MUST_USE;
/* Whether a file is of a kind that is only read by people or by Gradmill, and neither loaded into a
   model nor run. An unknown kind is not. */
bool gm_file_is_inert(const char *folder, const char *name);

#endif
