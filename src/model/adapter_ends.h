/* What the file of an adapter holds of a model's two ends, the embeddings and the head, besides the
   adapter's parameters. PEFT writes a tied head although it repeats the embeddings, and needs it
   when it loads. It also writes the base's own ends if they have a pair or were resized. */
#ifndef GM_MODEL_ADAPTER_ENDS_H
#define GM_MODEL_ADAPTER_ENDS_H

#include "model/adapter.h"
#include "model/weights.h"

/* NULL: the file does not have that part of the target. */
const struct gm_safetensors_entry *gm_adapter_entry(const struct gm_safetensors *file,
                                                    const struct gm_model *base,
                                                    const struct gm_param *param,
                                                    enum gm_adapter_part part);
/* Whether this tensor, which is no parameter of the adapter, may be in its file. */
bool gm_adapter_is_extra(const struct gm_model *adapted, const struct gm_safetensors *file,
                         const struct gm_safetensors_entry *entry);

/* Refuses an adapter that was trained on another number of tokens than the base has. */
enum gm_status gm_adapter_rows_check(const struct gm_safetensors *file, const struct gm_model *base,
                                     struct gm_error *err) GM_MUST_USE;
/* Refuses an adapter whose file has other frozen ends than the base: PEFT would use the file's. */
enum gm_status gm_adapter_frozen_check(const struct gm_weights *adapter,
                                       const struct gm_weights *base,
                                       struct gm_error *err) GM_MUST_USE;

/* Whether the head's copy (`saved`), or else its pair, repeats that of a tied base's embeddings. */
enum gm_status gm_adapter_head_compare(const struct gm_safetensors *file,
                                       const struct gm_model *base, bool saved, bool *same,
                                       struct gm_error *err) GM_MUST_USE;
/* Adds the head to the file of a tied adapter, which has its parameters alone, in f32. It needs no
   base, and does nothing to a file that has a head. */
enum gm_status gm_adapter_head_write(const char *path, struct gm_error *err) GM_MUST_USE;

#endif
