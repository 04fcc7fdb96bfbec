/* Maintains the Modelfile with which Ollama imports a whole model. It is not part of the job, but
   is derived from the result's other files and from its provenance record, which lists it. A
   Modelfile that the user has written is left alone. */
#ifndef GM_TRAINER_RESULT_RESULT_MODELFILE_H
#define GM_TRAINER_RESULT_RESULT_MODELFILE_H

#include "foundations/base/warnings.h"
#include "training/trainer/result/provenance.h"

extern const char gm_modelfile_name[], gm_gguf_name[];

/* The forms of a Modelfile. A verifier accepts each of them, so a form that was released must never
   change. */
enum gm_modelfile_form {
    GM_MODELFILE_FIRST,  /* written by earlier releases; does not use the provenance record */
    GM_MODELFILE_FOLDER, /* points Ollama to the folder, and says how to get a GGUF file */
    GM_MODELFILE_GGUF,   /* points Ollama to the GGUF file */
    GM_MODELFILE_FORM_COUNT
};

/* Returns whether the folder has a Modelfile that Gradmill does not maintain. */
bool gm_result_modelfile_is_users(const char *folder);
/* Call this after a folder's weights have changed. It writes the Modelfile if the folder has a
   whole model in a chat format that text/modelfile.h can translate, and otherwise removes an
   earlier result's Modelfile. A GGUF file that the earlier one named is removed too. */
enum gm_status gm_result_modelfile_update(const char *folder, const struct gm_provenance *record,
                                          enum gm_modelfile_form form,
                                          struct gm_error *err) GM_MUST_USE;
/* Removes the Modelfile of a folder whose weights are gone. It warns about a GGUF file that stays
   because it may be the user's. */
enum gm_status gm_result_modelfile_remove(const char *folder, struct gm_warnings *kept,
                                          struct gm_error *err) GM_MUST_USE;
/* Makes a finished folder's Modelfile name the GGUF file, and updates the provenance record. */
enum gm_status gm_result_modelfile_use_gguf(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Warns unless the folder has a Modelfile that Gradmill wrote and that names the GGUF file. */
void gm_result_modelfile_gguf_check(const char *folder, struct gm_warnings *warnings);

/* Rewrites the Modelfile in a verifier's folder in the form whose digest `record` lists, if any
   form has that digest. */
enum gm_status gm_result_modelfile_reproduce(const char *folder, const struct gm_provenance *record,
                                             struct gm_error *err) GM_MUST_USE;

#endif
