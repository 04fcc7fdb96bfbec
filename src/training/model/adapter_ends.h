/* Handles the extra tensors that an adapter's file holds for a model's two ends, the embeddings and
   the output head. PEFT writes a tied head although it repeats the embeddings, and needs it when
   loading. It also writes the base model's own ends if they have LoRA matrices or were resized. */
#ifndef GM_MODEL_ADAPTER_ENDS_H
#define GM_MODEL_ADAPTER_ENDS_H

#include "training/model/adapter.h"
#include "training/model/weights.h"

/* Returns the file's tensor for this part of the parameter's adapter, or NULL if it has none. */
const struct gm_safetensors_entry *gm_adapter_entry(const struct gm_safetensors *file,
                                                    const struct gm_model *base,
                                                    const struct gm_param *param,
                                                    enum gm_adapter_part part);
/* Returns whether an adapter's file may hold this tensor although it is not one of the adapter's
   parameters. */
bool gm_adapter_is_extra(const struct gm_model *adapted, const struct gm_safetensors *file,
                         const struct gm_safetensors_entry *entry);

/* Refuses an adapter that was trained with a different vocabulary size than the base model has. */
enum gm_status gm_adapter_vocab_check(const struct gm_safetensors *file,
                                      const struct gm_model *base,
                                      struct gm_error *err) GM_MUST_USE;
/* Refuses an adapter whose file holds frozen embeddings or a head that differ from the base
   model's, since PEFT would use those in the file. */
enum gm_status gm_adapter_frozen_check(const struct gm_weights *adapter,
                                       const struct gm_weights *base,
                                       struct gm_error *err) GM_MUST_USE;

/* Sets `*same` to whether the file's output head repeats the embeddings of a tied base model. It
   compares their trained copies if `saved` is true, and otherwise their LoRA matrices. */
enum gm_status gm_adapter_head_compare(const struct gm_safetensors *file,
                                       const struct gm_model *base, bool saved, bool *same,
                                       struct gm_error *err) GM_MUST_USE;
/* Adds the output head to the file of a tied adapter, which must hold only the adapter's
   parameters, in f32. It needs no base model, and does nothing if the file has a head. */
enum gm_status gm_adapter_head_write(const char *path, struct gm_error *err) GM_MUST_USE;

#endif
