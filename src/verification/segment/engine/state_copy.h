/* A state copy holds a job's training state in host memory. It is immutable and reference-counted,
   so any thread may read and free it. */
#ifndef GM_SEGMENT_ENGINE_STATE_COPY_H
#define GM_SEGMENT_ENGINE_STATE_COPY_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

struct gm_state_copy;

struct gm_state_copy *gm_state_copy_ref(struct gm_state_copy *copy); /* adds a reference */
void gm_state_copy_free(struct gm_state_copy *copy); /* Drops a reference. NULL is allowed. */

uint32_t gm_state_copy_count(const struct gm_state_copy *copy); /* the number of tensors */
const struct gm_hash *gm_state_copy_roots(const struct gm_state_copy *copy);
uint64_t gm_state_copy_size_bytes(const struct gm_state_copy *copy); /* in host memory */

uint64_t gm_state_copy_blob_bytes(const struct gm_state_copy *copy, uint32_t tensor);
/* Reads a byte range of a tensor's blob, which is in tile order. The range must lie within the
   blob. */
void gm_state_copy_read(const struct gm_state_copy *copy, uint32_t tensor, uint64_t offset_bytes,
                        void *out, uint64_t size_bytes);

#endif
