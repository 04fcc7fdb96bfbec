/* Works out which kernels are wrong from the results of conformance tests. A test case runs several
   kernels, and its failure is blamed on those that fail most often. No I/O is done here. */
#ifndef GM_CONFORMANCE_KERNEL_VERDICTS_H
#define GM_CONFORMANCE_KERNEL_VERDICTS_H

#include "training/conformance/conformance.h"

enum { GM_KERNEL_VERDICTS_MAX = 384 };

enum gm_kernel_verdict {
    GM_VERDICT_KERNEL_NOT_RUN,
    GM_VERDICT_KERNEL_PASSED,
    /* The kernel ran in a failed case, but another one is more likely at fault. */
    GM_VERDICT_KERNEL_UNCERTAIN,
    GM_VERDICT_KERNEL_FAILED,
};

struct gm_kernel_record {
    const char *name; /* a string with static lifetime */
    uint32_t case_count, failed_count;
    bool running; /* The kernel ran in the current test case. */
    /* Describes the kernel's most informative failed case: preferably one that names a wrong
       element, and among those the one with the fewest kernels. */
    char failure[GM_CONFORMANCE_TEXT_CHARS];
    uint32_t failure_rank;
    bool failure_kernels[GM_KERNEL_VERDICTS_MAX];
};

/* The records of all kernels. Initialize it with zeros. */
struct gm_kernel_verdicts {
    uint32_t count;
    struct gm_kernel_record kernels[GM_KERNEL_VERDICTS_MAX];
};

/* The kernel's record, which is added if there is none. */
struct gm_kernel_record *gm_kernel_verdicts_get(struct gm_kernel_verdicts *all, const char *name);
/* Records a test case's result for each kernel that is marked `running`, and clears those marks.
   `setting` describes the device's configuration. */
void gm_kernel_verdicts_result_add(struct gm_kernel_verdicts *all, const char *setting,
                                   const struct gm_conformance_result *result);
enum gm_kernel_verdict gm_kernel_verdict_of(const struct gm_kernel_verdicts *all, uint32_t index);
const char *gm_kernel_verdict_name(enum gm_kernel_verdict verdict);

#endif
