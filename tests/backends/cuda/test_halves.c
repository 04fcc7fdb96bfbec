/* What fast/1 keeps in bf16, and what comes of it: gradients of small models beside those of the
   exact profile. */
#include <math.h>

#include "backends/common/selftest/selftest.h"
#include "backends/cuda/values.h"
#include "gm_test.h"
#include "kit.h"
#include "training/conformance/training.h"

/* Only sums of many layers stay f32, and their gradients. */
static bool is_residual(const struct gm_node *node)
{
    return node->op == GM_OP_EMBEDDING || node->op == GM_OP_ADD ||
           node->op == GM_OP_LAYERNORM_GRAD_X;
}

static void expect_halves(const struct gm_training *t, struct gm_device *device)
{
    const struct gm_program *program = t->programs[GM_TRAINING_GRAD_A];
    struct gm_plan *plan = NULL;
    struct gm_steps steps;
    struct gm_cuda_values values;
    uint32_t sums = 0;
    struct gm_error err = {0};
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_steps_init(&steps, plan, &gm_cuda_device_of(device)->tuning, true, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(gm_cuda_values_init(&values, gm_cuda_device_of(device), &steps, &err), GM_OK, "%s",
                 err.text);
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        const struct gm_tensor_desc *y = &program->values[node->output_first];
        bool of_tokens = y->rank == 3 && y->dtype == GM_DTYPE_F32;
        cr_expect_eq(values.values[node->output_first].half, of_tokens && !is_residual(node),
                     "operation %u, %s", n, gm_op_find(node->op)->name);
        sums += node->op == GM_OP_ADD && values.nodes[n].done;
    }
    cr_expect_eq(sums, 2, "two gradients of norms in a layer are added to what came before");
    gm_cuda_values_fini(&values);
    gm_steps_fini(&steps);
    gm_plan_free(plan);
}

static double norm_of(const float *a, const float *b, uint64_t count)
{
    double sum = 0;
    for (uint64_t i = 0; i < count; i++) {
        double d = (double)a[i] - (b == NULL ? 0 : (double)b[i]);
        sum += d * d;
    }
    return sqrt(sum);
}

static void expect_near(const struct gm_program *program, const struct gm_tensor *want,
                        const struct gm_tensor *got)
{
    for (uint32_t j = 0; j < program->output_count; j++) {
        if (want[j].desc.dtype != GM_DTYPE_F32)
            continue;
        uint64_t count = gm_tensor_count(&want[j].desc);
        double size = norm_of(want[j].data, NULL, count);
        double off = norm_of(want[j].data, got[j].data, count);
        cr_expect(off <= 0.02 * size, "%s is off by %g of %g", program->outputs[j].name, off, size);
    }
}

static void check(const struct gm_training_setup *setup, bool all_halves)
{
    struct gm_training t;
    struct gm_training_state state = {0};
    struct gm_tensor *init = NULL, *want = NULL, *got = NULL;
    struct gm_error err = {0};
    struct gm_device *device = cuda_open(NULL);
    struct gm_device *reference = reference_open();
    cr_assert_eq(gm_training_init(&t, setup, 7, &err), GM_OK, "%s", err.text);
    cr_assert_eq(
        gm_training_run(&t, reference, GM_PROFILE_EXACT, GM_TRAINING_INIT, 0, &state, &init, &err),
        GM_OK, "%s", err.text);
    gm_training_state_put(&t, &state, GM_TRAINING_INIT, init);
    if (all_halves)
        expect_halves(&t, device);
    cr_assert_eq(gm_training_run(&t, reference, GM_PROFILE_EXACT, GM_TRAINING_GRAD_A, 0, &state,
                                 &want, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(
        gm_training_run(&t, device, GM_PROFILE_FAST, GM_TRAINING_GRAD_A, 0, &state, &got, &err),
        GM_OK, "%s", err.text);
    expect_near(t.programs[GM_TRAINING_GRAD_A], want, got);
    gm_training_outputs_free(&t, GM_TRAINING_GRAD_A, want);
    gm_training_outputs_free(&t, GM_TRAINING_GRAD_A, got);
    gm_training_state_fini(&t, &state);
    gm_training_fini(&t);
    reference->ops->close(reference);
    device->ops->close(device);
}

Test(cuda_halves, gradients_of_gpt2_are_near_the_exact_ones)
{
    check(&gm_training_setups_fast[0], true);
}

Test(cuda_halves, gradients_of_llama_are_near_the_exact_ones)
{
    check(&gm_training_setups_fast[1], false);
}

/* Each kernel that there is for fast/1 alone ran before the profile is offered. */
Test(cuda_halves, the_start_up_test_runs_every_kernel)
{
    static const char *const kernels[] = {
#define GM_CUDA_SPECIAL(name, items) "gm_k_" #name,
#include "backends/cuda/specials.def"
#undef GM_CUDA_SPECIAL
    };
    struct gm_device *device = cuda_open(NULL);
    struct gm_error err = {0};
    cr_assert_eq(gm_selftest_fast_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(device->reason, "");
    cr_assert(device->profiles[GM_PROFILE_FAST]);
    for (size_t i = 0; i < sizeof kernels / sizeof *kernels; i++)
        cr_expect(cuda_counter(kernels[i]) > 0, "%s did not run", kernels[i]);
    cr_assert_ge(cuda_counter("products"), 30);
    device->ops->close(device);
}
