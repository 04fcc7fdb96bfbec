/* Inside safetensors: the element types, their values as f32, and what the files here share. */
#ifndef GM_MODEL_SAFETENSORS_TYPES_H
#define GM_MODEL_SAFETENSORS_TYPES_H

#include "training/model/safetensors/safetensors.h"

size_t gm_safetensors_type_bytes(enum gm_safetensors_type type);
bool gm_safetensors_type_is_float(enum gm_safetensors_type type);
int gm_safetensors_entry_by_name(const void *left, const void *right); /* for qsort */
/* Opens an index and all files that it names. */
enum gm_status gm_safetensors_index_open(const char *path, struct gm_safetensors **out,
                                         struct gm_error *err) GM_MUST_USE;
/* `count` elements of a float type from little-endian bytes. */
void gm_safetensors_to_f32(enum gm_safetensors_type type, const uint8_t *bytes, size_t count,
                           float *out);

#endif
