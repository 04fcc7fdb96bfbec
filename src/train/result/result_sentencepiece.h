/* tokenizer.model, SentencePiece's own file. Gradmill does not read it, but llama.cpp's converter
   needs it for Phi-3 and Gemma 3. It is no part of a job, whose hash does not depend on it, so a
   result takes it from this machine. */
#ifndef GM_TRAIN_RESULT_SENTENCEPIECE_H
#define GM_TRAIN_RESULT_SENTENCEPIECE_H

#include "base/warnings.h"

extern const char gm_sentencepiece_file[];

/* Copies the file into a result's folder, from `adapter` or else from `base`. Either may be NULL;
   without `base`, it is that of a pulled model with the result's tokenizer.json. */
enum gm_status gm_sentencepiece_copy(const char *folder, const char *adapter, const char *base,
                                     struct gm_warnings *warnings,
                                     struct gm_error *err) GM_MUST_USE;

#endif
