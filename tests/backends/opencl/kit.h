/* What the tests of the OpenCL backend share. They look inside the device: how it fails is shown by
   putting failing calls in the place of the driver's. */
#ifndef GM_TESTS_OPENCL_KIT_H
#define GM_TESTS_OPENCL_KIT_H

#include "backends/opencl/device.h"
#include "backends/registry.h"
#include "foundations/tensors/program.h"

/* The first OpenCL device; ends the test as skipped, saying why, where there is none. */
struct gm_device *kit_open(const struct gm_device_options *options);

/* Gives a device that has one queue a second one for transfers, as graphics processors have. */
void kit_two_queues(struct gm_device *device);

/* As in a real program, with the errors turned into failed tests. */
struct gm_buffer *kit_buffer(struct gm_device *device, uint64_t size_bytes, const void *bytes);
void kit_read(struct gm_buffer *buffer, void *out);

/* A program of one node whose inputs are tensors; the same with its plan and made ready. */
struct kit_program {
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_prepared *prepared;
};
struct gm_program *kit_program_of(enum gm_op op, uint32_t input_count,
                                  const struct gm_tensor_desc *inputs, const uint64_t *attrs);
void kit_program_init(struct kit_program *p, struct gm_device *device, enum gm_profile profile,
                      enum gm_op op, uint32_t input_count, const struct gm_tensor_desc *inputs,
                      const uint64_t *attrs);
void kit_program_fini(struct kit_program *p);

/* A new folder in the place where tests keep things; static storage. */
const char *kit_folder(void);

#endif
