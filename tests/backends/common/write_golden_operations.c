/* Writes tests/golden/operations.txt to standard output, by the reference. Done once, when a
   profile is made: a difference found later is a broken promise, not a reason to write the file
   again. */
#include <stdio.h>

#include "backends/registry.h"
#include "training/conformance/golden.h"

static enum gm_status line_write(const struct gm_case_op *op, enum gm_profile profile,
                                 struct gm_device *device, struct gm_error *err)
{
    struct gm_golden golden;
    char name[GM_GOLDEN_NAME_CHARS], line[GM_GOLDEN_LINE_CHARS];
    if (profile == GM_PROFILE_FAST || !gm_case_is_of(op, profile))
        return GM_OK;
    GM_TRY(gm_golden_compute(op, profile, device, &golden, err));
    puts(gm_golden_line(line, gm_golden_name(name, op, profile), &golden));
    return GM_OK;
}

int main(void)
{
    struct gm_device_options options = {.level = "reference", .thread_count = 1};
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    if (gm_device_open("cpu", &options, &device, &err) != GM_OK) {
        fprintf(stderr, "%s\n", err.text);
        return 1;
    }
    enum gm_status status = GM_OK;
    for (int p = 0; p < GM_PROFILE_END; p++) {
        for (uint32_t i = 0; status == GM_OK && i < gm_case_op_count; i++)
            status = line_write(&gm_case_ops[i], (enum gm_profile)p, device, &err);
    }
    if (status != GM_OK)
        fprintf(stderr, "%s\n", err.text);
    device->ops->close(device);
    return status == GM_OK && fflush(stdout) == 0 ? 0 : 1;
}
