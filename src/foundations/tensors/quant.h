/* Quantized weights. A row is a sequence of blocks, and a block is a scale followed by codes:

       GM_DTYPE_NF4  64 weights in 36 bytes: an f32, then 4-bit codes, the earlier of two in the
                     high half of a byte, as bitsandbytes packs them
       GM_DTYPE_Q8   32 weights in 34 bytes: an f16, then signed bytes; GGUF's Q8_0 block

   A weight is its code's value times the scale, rounded to bf16 (kernels/num/quant.h), so such a
   tensor is a short way to write a bf16 tensor. It has two dimensions, and its rows hold whole
   blocks. In its blob the rows of bytes are cut into tiles of 16 rows and 64 bytes.

   The functions are pure. They take `count` weights, a multiple of the block, from any number of
   consecutive rows. Blocks need no alignment. */
#ifndef GM_TENSORS_QUANT_H
#define GM_TENSORS_QUANT_H

#include "foundations/tensors/tensor.h"

/* These return the number of weights in a block, and the block's size in bytes. */
uint32_t gm_quant_block(enum gm_dtype dtype);
uint32_t gm_quant_block_bytes(enum gm_dtype dtype);
/* Returns the bytes that `count` weights take, counting only whole blocks. */
uint64_t gm_quant_size_bytes(enum gm_dtype dtype, uint64_t count);

/* Describes the quantized tensor `desc` as a matrix of 16-bit elements that has the same bytes and
   the same stored form. */
struct gm_tensor_desc gm_quant_storage(const struct gm_tensor_desc *desc);
/* Returns the bf16 tensor that a quantized `desc` decodes to. Any other `desc` is returned
   unchanged. */
struct gm_tensor_desc gm_quant_decoded(const struct gm_tensor_desc *desc);

/* Quantizes as bitsandbytes' quantize_4bit (without nested scales) and gguf's Q8_0 do. False if a
   weight is not finite, or too large for the scale of Q8_0; `blocks` is then incomplete. */
bool gm_quant_encode(enum gm_dtype dtype, const float *weights, uint64_t count,
                     void *blocks) GM_MUST_USE;

/* NF4 blocks from count / 2 bytes of codes and count / 64 scales. */
void gm_quant_nf4_blocks_pack(const uint8_t *codes, const float *scales, uint64_t count,
                              void *blocks);
/* The value of an NF4 code from 0 to 15. */
float gm_quant_nf4_value(uint32_t code);

/* Decodes the weights [first, first + count) of `blocks` to bf16. Neither number has to be a
   multiple of the block. */
void gm_quant_decode(enum gm_dtype dtype, const void *blocks, uint64_t first, uint64_t count,
                     uint16_t *out);

#endif
