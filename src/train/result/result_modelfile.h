/* The Modelfile with which Ollama imports a whole model. Like the model card it is no part of the
   job, and one that the user has written is left alone. */
#ifndef GM_TRAIN_RESULT_MODELFILE_H
#define GM_TRAIN_RESULT_MODELFILE_H

#include "base/status.h"

/* Writes it if the folder has a whole model in a chat format that text/modelfile.h can translate.
   Otherwise it removes that of an earlier result. */
enum gm_status gm_result_modelfile_update(const char *folder, struct gm_error *err) GM_MUST_USE;

#endif
