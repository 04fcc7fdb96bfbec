#include "kernels.h"

#include <stdio.h>
#include <string.h>

#include "backends/common/exec.h"
#include "backends/common/kernel.h"
#include "foundations/base/mem.h"
#include "step_8b.h"

struct timer {
    struct gm_device *device;
    const char *only;
    uint32_t rounds;
    struct gm_kernel_set timed;
    uint32_t fault_count;
};

/* The time of each kernel in one run, with the library's as that of GM_KERNEL_library_matmul. */
struct times {
    uint64_t ns[GM_KERNEL_ALL_COUNT];
};

static void launch_add(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    enum gm_kernel kernel = 0;
    while (kernel < GM_KERNEL_library_matmul && strcmp(name, gm_kernel_name(kernel)) != 0)
        kernel++;
    ((struct times *)ctx)->ns[kernel] += gm_u64_max(end_ns - start_ns, 1);
}

/* Each kernel gets its least time over the rounds. */
static enum gm_status trial_time(struct gm_trial *t, enum gm_profile profile, uint32_t rounds,
                                 struct times *out, struct gm_error *err)
{
    struct times times;
    const struct gm_device_watch watch = {.ctx = &times, .kernel = launch_add};
    const enum gm_trace trace = profile == GM_PROFILE_FAST ? GM_TRACE_NONE : GM_TRACE_ROOTS;
    struct gm_exec *exec = NULL;
    gm_program_profile_set(t->program, profile);
    enum gm_status status = gm_exec_new(t->device, t->program, profile, trace, &exec, err);
    t->device->watch = &watch;
    for (uint32_t round = 0; status == GM_OK && round < rounds; round++) {
        times = (struct times){};
        status = gm_exec_run(exec, &(struct gm_exec_args){.iterations = 1}, t->inputs, t->outputs,
                             NULL, err);
        status = status == GM_DIVERGED ? GM_OK : status;
        for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_ALL_COUNT; kernel++)
            out->ns[kernel] =
                gm_u64_min(times.ns[kernel], round == 0 ? UINT64_MAX : out->ns[kernel]);
    }
    t->device->watch = NULL;
    gm_exec_free(exec);
    gm_program_profile_set(t->program, t->profile);
    return status;
}

/* GM_UNTRUSTED: the bits are others than those of the run in which the kernel has failed. */
static enum gm_status bits_compare(struct gm_trial *t, enum gm_kernel kernel, struct gm_error *err)
{
    struct gm_tuning *tuning = t->device->tuning;
    tuning->failed.has[kernel] = true;
    tuning->preferred = gm_kernel_row(kernel)->fallback;
    const enum gm_status status = gm_trial_expect(t, err);
    tuning->failed.has[kernel] = false;
    tuning->preferred = kernel;
    return status == GM_OK ? gm_trial_check(t, err) : status;
}

/* `library_ns` is 0 unless the case is one matmul. */
static enum gm_status kernel_time(struct timer *timer, struct gm_trial *t, const char *name,
                                  enum gm_kernel kernel, uint64_t library_ns, struct gm_error *err)
{
    struct times times;
    timer->device->tuning->preferred = kernel;
    GM_TRY(trial_time(t, t->profile, timer->rounds, &times, err));
    const double ns = (double)times.ns[kernel];
    if (ns == 0)
        return GM_OK;
    const enum gm_status status = bits_compare(t, kernel, err);
    if (status != GM_OK && status != GM_UNTRUSTED)
        return status;
    printf("%-10s %-14s %-34s %9.1f us  %s", gm_profile_name(t->profile), name,
           gm_kernel_name(kernel), ns / 1e3, status == GM_OK ? "same bits" : "OTHER BITS");
    if (library_ns != 0 && gm_kernel_row(kernel)->cols != 0)
        printf("  %6.1f TFLOP/s  %.2f of cuBLASLt", (double)gm_program_flops(t->program) / ns / 1e3,
               (double)library_ns / ns);
    printf("\n");
    (void)fflush(stdout);
    timer->timed.has[kernel] = true;
    timer->fault_count += status != GM_OK;
    return GM_OK;
}

static bool is_wanted(const struct timer *timer, enum gm_kernel kernel)
{
    const struct gm_tuning tuning = gm_device_tuning(timer->device);
    return gm_kernel_is_for(kernel, &tuning) &&
           (timer->only == NULL || strstr(gm_kernel_name(kernel), timer->only) != NULL);
}

/* A kernel with a tile competes in every case of the step that has work for its role. Any other one
   is timed in the first case that launches it. */
static bool takes_part(const struct timer *timer, const struct gm_trial *t,
                       const struct times *usual, enum gm_kernel kernel)
{
    const struct gm_kernel_row *row = gm_kernel_row(kernel);
    const bool competes = t->cases == &step_8b_cases && row->cols != 0;
    bool has_work = usual->ns[kernel] != 0 || row->only != 0;
    for (enum gm_kernel other = GM_KERNEL_TENSOR_FIRST; other < GM_KERNEL_TENSOR_END; other++)
        has_work |=
            row->cols != 0 && usual->ns[other] != 0 && gm_kernel_row(other)->role == row->role;
    return has_work && is_wanted(timer, kernel) && (competes || !timer->timed.has[kernel]);
}

static enum gm_status case_time(struct timer *timer, struct gm_trial *t, struct gm_error *err)
{
    const bool of_step = t->cases == &step_8b_cases;
    struct times usual, fast = {};
    timer->device->tuning->preferred = 0;
    GM_TRY(gm_trial_make(t, err));
    GM_TRY(trial_time(t, t->profile, 1, &usual, err));
    if (of_step && step_8b_is_matmul(t->first) && timer->device->profiles[GM_PROFILE_FAST])
        GM_TRY(trial_time(t, GM_PROFILE_FAST, timer->rounds, &fast, err));
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (takes_part(timer, t, &usual, kernel))
            GM_TRY(kernel_time(timer, t, of_step ? step_8b_name(t->first) : "start-up test", kernel,
                               fast.ns[GM_KERNEL_library_matmul], err));
    }
    return GM_OK;
}

static enum gm_status cases_time(struct timer *timer, const struct gm_trial_cases *cases,
                                 enum gm_profile profile, struct gm_error *err)
{
    for (uint32_t i = 0; profile != GM_PROFILE_EXACT && i < cases->count; i++) {
        struct gm_trial t = {.device = timer->device,
                             .profile = profile,
                             .seed = 1,
                             .cases = cases,
                             .first = i,
                             .end = i + 1};
        const enum gm_status status = case_time(timer, &t, err);
        gm_trial_fini(&t);
        GM_TRY(status);
    }
    return GM_OK;
}

/* The start-up test has the only cases for kernels that an 8B step does not launch. */
enum gm_status kernels_time(struct gm_device *device, const char *only, uint32_t rounds,
                            struct gm_error *err)
{
    struct timer timer = {.device = device, .only = only, .rounds = rounds};
    uint32_t timed_count = 0;
    GM_TRY(cases_time(&timer, &step_8b_cases, device->native, err));
    GM_TRY(cases_time(&timer, &step_8b_cases, GM_PROFILE_INT8, err));
    GM_TRY(cases_time(&timer, &gm_trial_tensor_cases, device->native, err));
    GM_TRY(cases_time(&timer, &gm_trial_int8_cases, GM_PROFILE_INT8, err));
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        timed_count += timer.timed.has[kernel];
        if (is_wanted(&timer, kernel) && !timer.timed.has[kernel])
            return gm_error_set(err, GM_UNTRUSTED, "no case launches %s", gm_kernel_name(kernel));
    }
    if (timed_count == 0)
        return gm_error_set(err, GM_USAGE, "this device has no such kernel of kernels/tensor.def");
    if (timer.fault_count > 0)
        return gm_error_set(err, GM_UNTRUSTED, "%u lines have other bits than their fallback",
                            timer.fault_count);
    return GM_OK;
}
