/* Which kernels are wrong, from the cases that they took part in. A case runs several kernels, and
   its failure is blamed on those of them that fail most often. Pure. */
#ifndef GM_CONFORMANCE_KERNEL_VERDICTS_H
#define GM_CONFORMANCE_KERNEL_VERDICTS_H

#include "conformance/conformance.h"

enum { GM_KERNEL_VERDICTS_MAX = 384 };

enum gm_kernel_verdict {
    GM_VERDICT_KERNEL_NOT_RUN,
    GM_VERDICT_KERNEL_PASSED,
    GM_VERDICT_KERNEL_UNCERTAIN, /* it was in a failed case, which another kernel explains better */
    GM_VERDICT_KERNEL_FAILED,
};

struct gm_kernel_record {
    const char *name; /* static */
    uint32_t case_count, failed_count;
    bool running; /* in the case at hand */
    /* Of its failed cases, the one that says most: with an element, and with the fewest kernels. */
    char failure[GM_CONFORMANCE_TEXT_CHARS];
    uint32_t failure_rank;
    bool failure_kernels[GM_KERNEL_VERDICTS_MAX];
};

/* Begins zeroed. */
struct gm_kernel_verdicts {
    uint32_t count;
    struct gm_kernel_record kernels[GM_KERNEL_VERDICTS_MAX];
};

/* The kernel's record, which is added if there is none. */
struct gm_kernel_record *gm_kernel_verdicts_get(struct gm_kernel_verdicts *all, const char *name);
/* Counts the case for the kernels that are `running`, and ends it. `setting` says how the device
   was set up. */
void gm_kernel_verdicts_note(struct gm_kernel_verdicts *all, const char *setting,
                             const struct gm_conformance_result *result);
enum gm_kernel_verdict gm_kernel_verdict_of(const struct gm_kernel_verdicts *all, uint32_t index);
const char *gm_kernel_verdict_name(enum gm_kernel_verdict verdict);

#endif
