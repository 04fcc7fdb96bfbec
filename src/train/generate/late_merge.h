/* An adapter over a 16-bit base gives the text of the merged model, whose weights need 32 bits.
   Where there is no room for those, a layer is merged late: the device holds its weights as
   published, with the adapter's factors, and a program merges them just before it multiplies. The
   bits are those of gm_pretrained_read. */
#ifndef GM_TRAIN_LATE_MERGE_H
#define GM_TRAIN_LATE_MERGE_H

#include "model/pretrained.h"

/* The size of what the device holds of the base's parameter `index` if it is merged late. 0: it is
   no linear layer of 16 bits with an adapter, or nothing would be saved. */
uint64_t gm_late_merge_size_bytes(const struct gm_pretrained *source, uint32_t index);
/* Those bytes. `out` is zeroed. */
enum gm_status gm_late_merge_read(const struct gm_pretrained *source, uint32_t index, void *out,
                                  struct gm_error *err) GM_MUST_USE;

/* The first parameter that is merged late on a device with so much memory; all after it that can be
   are too. The base's param_count: none is. Its parameters have the types of merged ones. */
uint32_t gm_late_merge_first(const struct gm_pretrained *source, uint64_t memory_bytes);

/* Changes a program whose first inputs are the base's parameters, so that it takes those bytes for
   the ones from `first` on. It then runs in this process only. GM_NO_MEMORY: it is unchanged. */
enum gm_status gm_late_merge_insert(const struct gm_pretrained *source, uint32_t first,
                                    struct gm_program *program) GM_MUST_USE;

#endif
