/* The kernel text that the binary carries. Programs are made of one file of kernels/ each, so that
   what needs few kernels builds little. */
#ifndef GM_OPENCL_TEXT_H
#define GM_OPENCL_TEXT_H

#include "backends/common/kernel.h"
#include "foundations/base/bytes.h"

enum { GM_OPENCL_TEXTS_MAX = 256 };

struct gm_opencl_text {
    const char *path; /* "kernels/matmul.cl", as in an #include */
    const char *text;
};

/* Every .cl file and every header, sorted by path; made from the tree when the binary is. */
extern const struct gm_opencl_text gm_opencl_texts[];
extern const uint32_t gm_opencl_text_count;

/* The index of the file that defines the kernel; gm_opencl_text_count: none does. */
uint32_t gm_opencl_text_of(enum gm_kernel kernel);
/* Appends the file with what it includes put in its place, each header once. GM_INTERNAL: it
   includes what the binary does not carry. */
enum gm_status gm_opencl_text_whole(uint32_t index, struct gm_buf *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
