/* Adds tokenizer.model, SentencePiece's own file, to a result. Gradmill does not read it, but
   llama.cpp's converter needs it for Phi-3 and Gemma 3. It is not part of a job and does not affect
   its hash, so it is copied from this machine. */
#ifndef GM_TRAINER_RESULT_RESULT_SENTENCEPIECE_H
#define GM_TRAINER_RESULT_RESULT_SENTENCEPIECE_H

#include "foundations/base/warnings.h"

extern const char gm_sentencepiece_file[];

/* Copies tokenizer.model into a result's folder, from `adapter` or else from `base`. Either may be
   NULL. Without `base`, it looks for a pulled model with the same tokenizer.json as the result. */
enum gm_status gm_sentencepiece_copy(const char *folder, const char *adapter, const char *base,
                                     struct gm_warnings *warnings,
                                     struct gm_error *err) GM_MUST_USE;

#endif
