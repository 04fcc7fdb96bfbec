/* The table of tile sizes, and that what it says is what kernels are built with. */
#include <stdio.h>
#include <string.h>

#include "backends/opencl/device.h"
#include "backends/opencl/tuning.h"
#include "gm_test.h"

Test(opencl_tuning, every_device_has_tiles_that_its_kernels_can_be_built_with)
{
    static const char *const names[] = {"", "a device that nobody knows", "pthread-cortex-a72"};
    static const uint32_t natives[] = {0, 1, 4, 8, 16, 64};
    for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
        for (size_t i = 0; i < sizeof natives / sizeof *natives; i++) {
            struct gm_tuning tuning = {.kind = GM_TUNING_VECTOR, .compute_units = 3};
            gm_opencl_tuning_find(names[n], natives[i], &tuning);
            const struct gm_tuning_vector *v = &tuning.vector;
            cr_assert(v->width == 4 || v->width == 8 || v->width == 16, "%u", v->width);
            cr_assert_eq(v->rows % 4, 0);
            cr_assert_gt(v->rows * v->count, 0);
            for (size_t t = 0; t < GM_TUNING_TILES; t++)
                cr_assert_gt(tuning.gpu.tile_rate[t], 0);
            for (size_t a = 0; a < GM_TUNING_ATTENTION_COUNT; a++)
                cr_assert(tuning.gpu.attention_dims[a] == 64 ||
                          tuning.gpu.attention_dims[a] == 128);
            cr_assert_eq(tuning.compute_units, 3);
        }
    }
}

Test(opencl_tuning, wider_vectors_are_used_where_the_device_has_them)
{
    struct gm_tuning narrow = {0}, wide = {0};
    gm_opencl_tuning_find("a device that nobody knows", 4, &narrow);
    gm_opencl_tuning_find("a device that nobody knows", 16, &wide);
    cr_assert_eq(narrow.vector.width, 4);
    cr_assert_eq(wide.vector.width, 16);
}

static char built_with[2][2 * GM_OPENCL_OPTIONS_SIZE];
static uint32_t build_count;
static bool knows_large_registers;

static struct gm_cl_program *program_new(struct gm_cl_context *context, uint32_t count,
                                         const char **texts, const size_t *sizes, int32_t *code)
{
    (void)context, (void)count, (void)texts, (void)sizes;
    *code = 0;
    return (struct gm_cl_program *)built_with;
}

/* Intel's compiler answers an option that it does not know with CL_BUILD_PROGRAM_FAILURE. */
static int32_t program_build(struct gm_cl_program *program, uint32_t count,
                             struct gm_cl_device *const *devices, const char *options,
                             void (*notify)(struct gm_cl_program *, void *), void *ctx)
{
    (void)program, (void)count, (void)devices, (void)notify, (void)ctx;
    cr_assert_lt(build_count, 2);
    (void)snprintf(built_with[build_count++], sizeof *built_with, "%s", options);
    return knows_large_registers || strstr(options, "GRF") == NULL ? 0 : -11;
}

static struct gm_cl_kernel *kernel_new(struct gm_cl_program *program, const char *name,
                                       int32_t *code)
{
    (void)name;
    *code = 0;
    return (struct gm_cl_kernel *)program;
}

static const char *options_of(enum gm_kernel id, bool intel)
{
    struct gm_opencl_device device = {.api = {.clCreateProgramWithSource = program_new,
                                              .clBuildProgram = program_build,
                                              .clCreateKernel = kernel_new},
                                      .found.large_registers = intel,
                                      .options = "-cl-std=CL1.2"};
    struct gm_cl_kernel *kernel;
    struct gm_error err = {0};
    build_count = 0;
    cr_assert_eq(gm_opencl_kernel_new(&device, id, &kernel, &err), GM_OK, "%s", err.text);
    return built_with[build_count - 1];
}

Test(opencl_tuning, attention_gets_large_registers_where_intels_driver_has_them)
{
    knows_large_registers = true;
    cr_assert_str_eq(options_of(GM_KERNEL_attention_tile_64, true),
                     "-cl-std=CL1.2 -cl-intel-enable-auto-large-GRF-mode");
    cr_assert_str_eq(options_of(GM_KERNEL_attention_tile_64, false), "-cl-std=CL1.2");
    cr_assert_str_eq(options_of(GM_KERNEL_matmul_32_nn, true), "-cl-std=CL1.2");
    knows_large_registers = false;
    cr_assert_str_eq(options_of(GM_KERNEL_attention_tile_64, true), "-cl-std=CL1.2");
}

Test(opencl_tuning, kernels_are_built_with_what_lowering_counts_with)
{
    const struct gm_tuning tuning = {.vector = {.width = 8, .rows = 12, .count = 2}};
    char options[GM_OPENCL_OPTIONS_SIZE];
    gm_opencl_options(&tuning, options, sizeof options);
    cr_assert(strstr(options, "-DGM_VECTOR_WIDTH=8 ") != NULL, "%s", options);
    cr_assert(strstr(options, "-DGM_VECTOR_ROWS=12 ") != NULL, "%s", options);
    cr_assert(strstr(options, "-DGM_VECTOR_COUNT=2") != NULL, "%s", options);
}
