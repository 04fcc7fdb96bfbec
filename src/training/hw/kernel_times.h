/* Times the parts of a QLoRA job on a few layers of an 8B model, as a whole and kernel by kernel,
   and checks that they give the same bits however they are launched. */
#ifndef GM_HW_KERNEL_TIMES_H
#define GM_HW_KERNEL_TIMES_H

#include "training/hw/lora.h"

enum { GM_KERNEL_TIMES_MAX = 96 };

enum gm_timed_part {
    GM_TIMED_GRADIENTS,
    GM_TIMED_EXPERTS, /* The gradients of a mixture-of-experts model. */
    GM_TIMED_UPDATE,
    GM_TIMED_PREFILL,  /* Prompts, and the first token of eight answers to each. */
    GM_TIMED_DECODING, /* Like the prefill, but with longer answers. */
    GM_TIMED_PARTS
};

struct gm_kernel_time {
    const char *name; /* A static string: the kernel's name, or on the CPU the operation's. */
    uint32_t launch_count;
    uint64_t time_ns; /* The total time. Each launch is waited for, which adds some microseconds. */
};

struct gm_kernel_times {
    uint64_t flops;   /* 0 for the parts that generate text. */
    uint64_t sampled; /* The number of tokens generated. */
    bool same_bits;   /* A graph, overlapping streams and single launches all gave the same bits. */
    uint64_t step_ns; /* The time as a job runs it, without waiting for each kernel. */
    uint32_t count;
    struct gm_kernel_time kernels[GM_KERNEL_TIMES_MAX]; /* Sorted by time, the longest first. */
};

/* Returns a scaled-down model and batch: two layers and 2,048 tokens, reduced until a step has at
   most about `flops_max` operations. Tokens are reduced first, and then the width. The smallest
   size may still have more operations. */
struct gm_lora_cut gm_kernel_times_size_choose(double flops_max);

/* Times one part of the job. This blocks while the part runs four times. */
enum gm_status gm_kernel_times_measure(struct gm_device *device, const struct gm_lora_cut *cut,
                                       enum gm_timed_part part, enum gm_profile profile,
                                       enum gm_trace trace, struct gm_kernel_times *out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
