/* Finds out which kernels of kernels/tensor.def a device may use. Usually all of them pass at once.
   Otherwise they are admitted one by one, so that a faulty kernel takes no other with it. */
#include <string.h>

#include "backends/common/kernel.h"
#include "backends/common/selftest/selftest_trial.h"

struct admission {
    struct gm_device *device;
    struct gm_trial *matmuls, *attention;
    unsigned profiles;
    struct gm_tuning hardware; /* It has every kernel that is to be tested. */
};

static bool is_candidate(const struct admission *a, enum gm_kernel kernel)
{
    return (gm_kernel_row(kernel)->profiles & a->profiles) != 0 &&
           gm_kernel_is_for(kernel, &a->hardware);
}

static enum gm_status trial_check(struct gm_trial *t, enum gm_kernel preferred,
                                  struct gm_error *err)
{
    if (t == NULL)
        return GM_OK;
    t->device->tuning->preferred = preferred;
    const enum gm_status status = gm_trial_check(t, err);
    t->device->tuning->preferred = 0;
    return status;
}

static enum gm_status both_check(const struct admission *a, enum gm_kernel preferred,
                                 struct gm_error *err)
{
    GM_TRY(trial_check(a->matmuls, preferred, err));
    return trial_check(a->attention, preferred, err);
}

/* A job's shapes may choose any of several rivals, so each one gets all cases of its kind. */
static enum gm_status all_check(const struct admission *a, struct gm_error *err)
{
    const struct gm_tuning tuning = gm_device_tuning(a->device);
    GM_TRY(both_check(a, 0, err));
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (is_candidate(a, kernel) && gm_kernel_has_rival(kernel, &tuning))
            GM_TRY(trial_check(gm_kernel_row(kernel)->dims != 0 ? a->attention : a->matmuls, kernel,
                               err));
    }
    return GM_OK;
}

static void candidates_set(const struct admission *a, enum gm_kernel from, bool failed)
{
    for (enum gm_kernel kernel = from; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (is_candidate(a, kernel))
            a->device->tuning->failed.has[kernel] = failed;
    }
}

/* Admits the kernels from *at on until a check fails. That kernel is then *at, and stays out. */
static enum gm_status admit_until_failure(const struct admission *a, enum gm_kernel *at,
                                          struct gm_error *err)
{
    candidates_set(a, *at, true);
    for (; *at < GM_KERNEL_TENSOR_END; ++*at) {
        if (!is_candidate(a, *at))
            continue;
        a->device->tuning->failed.has[*at] = false;
        const enum gm_status status = both_check(a, *at, err);
        if (status == GM_OK)
            continue;
        candidates_set(a, *at, false);
        a->device->tuning->failed.has[*at] = true;
        return status;
    }
    return GM_OK;
}

static bool has_matmul(const struct admission *a)
{
    const struct gm_tuning tuning = gm_device_tuning(a->device);
    const enum gm_kernel_role role =
        a->profiles == GM_FOR_INT8 ? GM_ROLE_INT8_MATMUL : GM_ROLE_MATMUL;
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (gm_kernel_row(kernel)->role == role && gm_kernel_is_for(kernel, &tuning))
            return true;
    }
    return false;
}

/* A failure that no kernel can be blamed for might come back with any of them. */
static enum gm_status culprits_drop(const struct admission *a, struct gm_error *err)
{
    enum gm_status status = all_check(a, err);
    for (enum gm_kernel at = GM_KERNEL_TENSOR_FIRST; status != GM_OK && status != GM_UNAVAILABLE;
         at++) {
        const enum gm_status found = admit_until_failure(a, &at, err);
        if (found == GM_OK || found == GM_UNAVAILABLE || !has_matmul(a))
            return found == GM_OK ? status : found;
        gm_device_reason_add(a->device, "full speed under %s: %s failed the start-up test: %s%s",
                             gm_profile_name(a->matmuls->profile), gm_kernel_name(at),
                             found == GM_UNTRUSTED ? "different bits in " : "", err->text);
        status = all_check(a, err);
    }
    return status;
}

enum gm_status gm_trials_admit(struct gm_trial *matmuls, struct gm_trial *attention,
                               struct gm_error *err)
{
    struct gm_device *device = matmuls->device;
    const struct admission a = {device, matmuls, attention,
                                gm_profile_is_int8(matmuls->profile) ? GM_FOR_INT8 : GM_FOR_BF16,
                                gm_device_tuning(device)};
    const size_t reason_length = strlen(device->reason);
    GM_TRY(gm_trial_begin(matmuls, err));
    if (attention != NULL)
        GM_TRY(gm_trial_begin(attention, err));
    const enum gm_status status = culprits_drop(&a, err);
    if (status != GM_OK) {
        device->tuning->failed = a.hardware.failed;
        device->reason[reason_length] = '\0';
    }
    return status;
}
