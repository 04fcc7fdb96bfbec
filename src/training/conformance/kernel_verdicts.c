#include "training/conformance/kernel_verdicts.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

struct gm_kernel_record *gm_kernel_verdicts_get(struct gm_kernel_verdicts *all, const char *name)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (strcmp(all->kernels[i].name, name) == 0)
            return &all->kernels[i];
    }
    assert(all->count < GM_KERNEL_VERDICTS_MAX);
    all->kernels[all->count].name = name;
    return &all->kernels[all->count++];
}

void gm_kernel_verdicts_result_add(struct gm_kernel_verdicts *all, const char *setting,
                                   const struct gm_conformance_result *result)
{
    char text[GM_CONFORMANCE_TEXT_CHARS];
    bool running[GM_KERNEL_VERDICTS_MAX] = {false};
    /* A failure in which only a hash differs says little, so it gets the worst rank. */
    uint32_t rank = result->values == 0 ? GM_KERNEL_VERDICTS_MAX : 0;
    for (uint32_t i = 0; i < all->count; i++) {
        running[i] = all->kernels[i].running;
        rank += running[i];
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct gm_kernel_record *kernel = &all->kernels[i];
        kernel->running = false;
        kernel->case_count += running[i];
        if (!running[i] || result->passed ||
            (kernel->failed_count++ > 0 && kernel->failure_rank <= rank))
            continue;
        kernel->failure_rank = rank;
        memcpy(kernel->failure_kernels, running, sizeof running);
        (void)snprintf(kernel->failure, sizeof kernel->failure, "%.80s, %.1300s", setting,
                       gm_conformance_result_text(text, result));
    }
}

enum gm_kernel_verdict gm_kernel_verdict_of(const struct gm_kernel_verdicts *all, uint32_t index)
{
    const struct gm_kernel_record *own = &all->kernels[index];
    if (own->failed_count == 0)
        return own->case_count == 0 ? GM_VERDICT_KERNEL_NOT_RUN : GM_VERDICT_KERNEL_PASSED;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct gm_kernel_record *other = &all->kernels[i];
        if (own->failure_kernels[i] && (uint64_t)other->failed_count * own->case_count >
                                           (uint64_t)own->failed_count * other->case_count)
            return GM_VERDICT_KERNEL_UNCERTAIN;
    }
    return GM_VERDICT_KERNEL_FAILED;
}

const char *gm_kernel_verdict_name(enum gm_kernel_verdict verdict)
{
    static const char *const names[] = {"not run", "passed", "uncertain", "failed"};
    return names[verdict];
}
