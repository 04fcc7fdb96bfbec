/* Times the parts of a QLoRA job of 8B on a few of its layers, whole and kernel by kernel, and
   checks that they give the same bits however they are launched. */
#ifndef GM_HW_KERNEL_TIMES_H
#define GM_HW_KERNEL_TIMES_H

#include "hw/lora.h"

enum { GM_KERNEL_TIMES_MAX = 96 };

enum gm_timed_part {
    GM_TIMED_GRADIENTS,
    GM_TIMED_EXPERTS, /* the gradients of a mixture of experts */
    GM_TIMED_UPDATE,
    GM_TIMED_PREFILL,  /* prompts, and the first token of eight answers to each */
    GM_TIMED_DECODING, /* the same with longer answers */
    GM_TIMED_PARTS
};

struct gm_kernel_time {
    const char *name; /* static; on the CPU that of an operation */
    uint32_t launch_count;
    uint64_t time_ns; /* each launch is waited for, which adds some microseconds to it */
};

struct gm_kernel_times {
    uint64_t flops;   /* 0 when answers are sampled */
    uint64_t sampled; /* tokens */
    bool same_bits;   /* as a graph, on overlapping streams, and kernel by kernel */
    uint64_t step_ns; /* as jobs run it, without those waits */
    uint32_t count;
    struct gm_kernel_time kernels[GM_KERNEL_TIMES_MAX]; /* the longest first */
};

/* Two layers and 2,048 tokens, or as much of that as has about `flops_max` operations. Tokens go
   first, and then width. There is a smallest cut, which may have more. */
struct gm_lora_cut gm_kernel_times_cut(double flops_max);

/* Blocks for four runs. */
enum gm_status gm_kernel_times_measure(struct gm_device *device, const struct gm_lora_cut *cut,
                                       enum gm_timed_part part, enum gm_profile profile,
                                       enum gm_trace trace, struct gm_kernel_times *out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
