/* Fused launches (backends/cuda/fuse.h) give the processor's outputs, trace and tapped values. */
#include <stdlib.h>

#include "../backend/shapes.h"
#include "../backend/subject.h"
#include "gm_test.h"
#include "kit.h"
#include "small_models.h"

static struct gm_plan *plan_of(const struct gm_program *program, enum gm_trace trace,
                               uint64_t device_bytes)
{
    struct gm_plan *plan;
    cr_assert_eq(
        gm_plan_nearest(program, trace, (struct gm_plan_limits){device_bytes, 0}, &plan, NULL),
        GM_OK);
    return plan;
}

/* With and without a trace, by the plain plan and by the one of least memory. */
static void expect_same(const char *capability, enum gm_warpgroups warpgroups,
                        struct gm_program *program)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    struct gm_device *device = cuda_open(NULL), *processor = processor_open();
    const enum gm_profile profile = device->native;
    device->warpgroups = warpgroups;
    gm_program_profile_set(program, profile);
    for (int i = 0; i < 4; i++) {
        const enum gm_trace trace = i < 2 ? GM_TRACE_NONE : GM_TRACE_ROOTS;
        const uint64_t limit = i % 2 == 0 ? UINT64_MAX : 0,
                       before = cuda_counter("gm_k_tensor_map");
        const struct subject subject = {.program = program,
                                        .profile = profile,
                                        .classes = SMALL_CLASSES,
                                        .iterations = 1,
                                        .tapped = trace == GM_TRACE_ROOTS};
        const struct gm_hash want =
            subject_run(processor, &subject, plan_of(program, trace, limit));
        const struct gm_hash got = subject_run(device, &subject, plan_of(program, trace, limit));
        cr_assert(gm_hash_equal(&got, &want), "case %d", i);
        cr_assert_gt(cuda_counter("gm_k_tensor_map"), before);
    }
    gm_program_free(program);
    device->ops->close(device);
    processor->ops->close(processor);
}

Test(cuda_fuse, a_whole_gpt2)
{
    expect_same("89", GM_WARPGROUPS_NEVER, shape_program(&(struct shape){SMALL_GPT2, 2, 21, 0, 0}));
}

Test(cuda_fuse, an_adapter_on_bf16)
{
    expect_same("89", GM_WARPGROUPS_NEVER,
                shape_program(&(struct shape){SMALL_LLAMA, 1, 37, 4, GM_DTYPE_BF16}));
}

Test(cuda_fuse, preferences_with_an_adapter_on_nf4)
{
    expect_same("120", GM_WARPGROUPS_NEVER,
                shape_dpo_program(&(struct shape){SMALL_LLAMA, 1, 9, 4, GM_DTYPE_NF4}));
}

Test(cuda_fuse, an_adapter_by_warpgroups)
{
    expect_same("90", GM_WARPGROUPS_ALWAYS,
                shape_program(&(struct shape){SMALL_GPT2, 1, 21, 2, GM_DTYPE_BF16}));
}
