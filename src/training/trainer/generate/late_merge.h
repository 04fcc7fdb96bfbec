/* Text generation merges a LoRA adapter into its 16-bit base, and the merged weights need 32 bits.
   If the device has no room for them, some layers are merged late: the device holds their 16-bit
   weights and the adapter's factors, and the program merges them just before each matmul. The
   result has the same bits as that of gm_pretrained_read. */
#ifndef GM_TRAINER_GENERATE_LATE_MERGE_H
#define GM_TRAINER_GENERATE_LATE_MERGE_H

#include "training/model/pretrained.h"

/* Returns how many bytes the device holds for the base's parameter `index` if it is merged late.
   Returns 0 if it is not a 16-bit linear layer with an adapter, or if nothing would be saved. */
uint64_t gm_late_merge_size_bytes(const struct gm_pretrained *source, uint32_t index);
/* Reads the adapter's factors and the 16-bit weights of parameter `index` into `out`, which has
   gm_late_merge_size_bytes bytes and must be zeroed. */
enum gm_status gm_late_merge_read(const struct gm_pretrained *source, uint32_t index, void *out,
                                  struct gm_error *err) GM_MUST_USE;

/* Returns the first parameter to merge late on a device with `memory_bytes`; all eligible ones
   after it are merged late too. Returns the base's param_count if none needs to be. The base's
   parameters must have the types that they have after merging. */
uint32_t gm_late_merge_first(const struct gm_pretrained *source, uint64_t memory_bytes);

/* Rewrites a program whose first inputs are the base's parameters, so that those from `first` on
   are given as by gm_late_merge_read and merged on the fly. The program can then run only in this
   process. On GM_NO_MEMORY it is unchanged. */
enum gm_status gm_late_merge_insert(const struct gm_pretrained *source, uint32_t first,
                                    struct gm_program *program) GM_MUST_USE;

#endif
