#include "kit.h"

#include <stdio.h>

#include "gm_test.h"

void test_case_init(struct gm_case *c, const struct gm_case_op *op, enum gm_case_flavour flavour,
                    uint64_t seed)
{
    struct gm_error err = {0};
    cr_assert_eq(gm_case_init(c, op, flavour, seed, &err), GM_OK, "%s, seed %llu: %s",
                 gm_op_find(op->op)->name, (unsigned long long)seed, err.text);
}

void test_case_run(struct gm_case *c, struct gm_device *device)
{
    struct gm_error err = {0};
    cr_assert_eq(gm_case_run(c, device, GM_PROFILE_EXACT, &err), GM_OK, "%s: %s", test_case_text(c),
                 err.text);
}

const char *test_case_text(const struct gm_case *c)
{
    static char text[GM_CASE_TEXT_CHARS + 64];
    char rest[GM_CASE_TEXT_CHARS];
    (void)snprintf(text, sizeof text, "%s, %s", gm_op_find(c->op)->name, gm_case_text(rest, c));
    return text;
}

struct gm_tensor test_tensor_new(const struct gm_tensor_desc *desc)
{
    struct gm_tensor tensor;
    struct gm_error err = {0};
    cr_assert_eq(gm_host_tensor_new(desc, &tensor, &err), GM_OK, "%s", err.text);
    return tensor;
}

enum gm_status test_run(struct gm_device *device, const struct gm_program *program,
                        const struct gm_exec_args *args, const struct gm_tensor *inputs,
                        struct gm_tensor *outputs, struct gm_error *err)
{
    return gm_host_run(device, program, GM_PROFILE_EXACT, args, inputs, outputs, err);
}
