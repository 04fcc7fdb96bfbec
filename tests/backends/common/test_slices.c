/* A matmul that processes its weights in slices must match the CPU bit for bit, with every kind of
   kernel. */
#include <string.h>

#include "backends/cuda/device.h"
#include "backends/opencl/device.h"
#include "devices.h"
#include "foundations/tensors/quant.h"
#include "gm_test.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

/* N covers two whole slices of the weights and part of a third. */
enum { M = 5, N = 320 };

struct product {
    enum gm_profile profile;
    enum gm_dtype dtype;
    uint64_t k;
    bool trans_a, trans_b, bias;
};

static struct gm_tensor tensor_new(enum gm_dtype dtype, uint32_t rank, const uint64_t *dims)
{
    struct gm_draw draw = {.seed = dims[0]};
    struct gm_tensor wide;
    struct gm_tensor tensor;
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    cr_assert_eq(gm_host_tensor_new(&desc, &wide, NULL), GM_OK);
    gm_draw_fill(&draw, &wide, GM_FILL_NORMAL, 0);
    if (dtype == GM_DTYPE_F32)
        return wide;
    desc.dtype = dtype;
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    if (gm_dtype_is_quant(dtype))
        cr_assert(gm_quant_encode(dtype, wide.data, gm_tensor_count(&desc), tensor.data));
    for (uint64_t i = 0; dtype == GM_DTYPE_BF16 && i < gm_tensor_count(&desc); i++)
        ((uint16_t *)tensor.data)[i] = ((const uint16_t *)wide.data)[(2 * i) + 1];
    gm_host_tensors_fini(&wide, 1);
    return tensor;
}

static struct gm_tensor multiply(struct gm_device *device, const struct product *p)
{
    static const char *const names[] = {"a", "b", "bias"};
    struct gm_tensor inputs[] = {
        tensor_new(GM_DTYPE_F32, 2, (uint64_t[]){p->trans_a ? p->k : M, p->trans_a ? M : p->k}),
        tensor_new(p->dtype, 2, (uint64_t[]){p->trans_b ? N : p->k, p->trans_b ? p->k : N}),
        tensor_new(GM_DTYPE_F32, 1, (uint64_t[]){N})};
    const uint64_t attrs[] = {p->trans_a, p->trans_b, 0};
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_tensor out;
    struct gm_error err = {0};
    gm_value in[3];
    for (int i = 0; i < 3; i++)
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, names[i], inputs[i].desc);
    gm_builder_output(builder, "y",
                      gm_builder_node(builder, GM_OP_MATMUL, 2U + p->bias, in, attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, p->profile);
    const struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(gm_host_run(device, program, p->profile, &args, inputs, &out, &err), GM_OK, "%s",
                 err.text);
    gm_program_free(program);
    gm_host_tensors_fini(inputs, 3);
    return out;
}

static void device_check(const struct test_device *which)
{
    static const struct product products[] = {
        {GM_PROFILE_EXACT, GM_DTYPE_BF16, 1088, false, false, true},
        {GM_PROFILE_EXACT, GM_DTYPE_BF16, 7, true, true, false},
        {GM_PROFILE_EXACT, GM_DTYPE_NF4, 64, false, true, true},
        {GM_PROFILE_EXACT, GM_DTYPE_Q8, 33, false, false, false},
        {GM_PROFILE_TENSOR25, GM_DTYPE_NF4, 1088, false, false, true},
        {GM_PROFILE_TENSOR25, GM_DTYPE_BF16, 40, false, true, false},
    };
    struct gm_device *cpu = test_cpu_open(NULL, 1);
    struct gm_device *device = test_device_open(which);
    if (strcmp(which->info.backend, "cuda") == 0)
        gm_cuda_device_of(device)->tuning.scratch_bytes = 1;
    else
        gm_opencl_device_of(device)->tuning.scratch_bytes = 1;
    for (size_t i = 0; i < sizeof products / sizeof *products; i++) {
        struct gm_tensor y[] = {multiply(device, &products[i]), multiply(cpu, &products[i])};
        cr_assert_arr_eq(y[0].data, y[1].data, sizeof(float[M][N]), "product %zu on %s", i,
                         test_device_text(which));
        gm_host_tensors_fini(y, 2);
    }
    device->ops->close(device);
    cpu->ops->close(cpu);
}

Test(slices, give_the_bits_of_the_whole_matmul)
{
    struct gm_device_list list = {0};
    struct test_devices devices;
    test_devices_of(gm_backend_probe("opencl", &list, NULL) == GM_OK ? "opencl" : "cuda", true,
                    &devices);
    for (uint32_t i = 0; i < devices.count; i++)
        device_check(&devices.devices[i]);
}
