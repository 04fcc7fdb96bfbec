/* The conformance suite's parts (src/training/conformance), for tests: what fails ends the test. */
#ifndef GM_TESTS_BACKEND_KIT_H
#define GM_TESTS_BACKEND_KIT_H

#include "devices.h"
#include "foundations/tensors/autodiff.h"
#include "training/conformance/case.h"
#include "training/conformance/host_run.h"

void test_case_init(struct gm_case *c, const struct gm_case_op *op, enum gm_case_flavour flavour,
                    uint64_t seed);
void test_case_run(struct gm_case *c, struct gm_device *device);
/* "matmul, large, seed 7: ..." for messages; static storage. */
const char *test_case_text(const struct gm_case *c);
struct gm_tensor test_tensor_new(const struct gm_tensor_desc *desc);
/* gm_host_run in profile exact-f32/1. */
enum gm_status test_run(struct gm_device *device, const struct gm_program *program,
                        const struct gm_exec_args *args, const struct gm_tensor *inputs,
                        struct gm_tensor *outputs, struct gm_error *err);

#endif
