/* The Modelfile with which Ollama imports a whole model. It is no part of the job, but follows from
   the result's other files and from its record, which lists it. One that the user has written is
   left alone. */
#ifndef GM_TRAIN_RESULT_MODELFILE_H
#define GM_TRAIN_RESULT_MODELFILE_H

#include "base/warnings.h"
#include "train/result/provenance.h"

extern const char gm_modelfile_name[], gm_gguf_name[];

/* A verifier accepts each of these, so a form that was released must never change. */
enum gm_modelfile_form {
    GM_MODELFILE_FIRST,  /* Earlier releases wrote this one, which knows nothing of the record. */
    GM_MODELFILE_FOLDER, /* It offers Ollama the folder, and says how to get a GGUF file. */
    GM_MODELFILE_GGUF,   /* It names the GGUF file. */
    GM_MODELFILE_FORM_COUNT
};

/* Is for a folder whose weights are new. It writes the Modelfile if that has a whole model in a
   chat format that text/modelfile.h can translate, and otherwise removes that of an earlier
   result. A GGUF file that the earlier one named is removed too. */
enum gm_status gm_result_modelfile_update(const char *folder, const struct gm_provenance *record,
                                          enum gm_modelfile_form form,
                                          struct gm_error *err) GM_MUST_USE;
/* Is for a folder whose weights are gone. It warns of a GGUF file that may be the user's. */
enum gm_status gm_result_modelfile_remove(const char *folder, struct gm_warnings *kept,
                                          struct gm_error *err) GM_MUST_USE;
/* Makes the Modelfile of a finished folder name the GGUF file, and notes that in its record. */
enum gm_status gm_result_modelfile_redirect(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Warns unless the folder has a Modelfile of ours that names the GGUF file. */
void gm_result_modelfile_gguf_check(const char *folder, struct gm_warnings *warnings);

/* Gives a verifier's folder the form of the Modelfile that `record` lists, if any form is that. */
enum gm_status gm_result_modelfile_repeat(const char *folder, const struct gm_provenance *record,
                                          struct gm_error *err) GM_MUST_USE;

#endif
