/* Loads the PTX kernels, and offers them to the fake CUDA driver and the test. */
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "../fake/driver.h"
#include "ptx.h"

static struct ptx_usage *kernels;
static uint64_t cost;

static struct ptx_kernel *kernel_find(const char *name)
{
    for (struct ptx_usage *usage = kernels; usage != NULL; usage = usage->next) {
        if (strcmp(usage->name, name) == 0)
            return (struct ptx_kernel *)((char *)usage - offsetof(struct ptx_kernel, usage));
    }
    return NULL;
}

static void kernel_add(struct ptx_kernel *kernel)
{
    /* PTX need not say which parameters are pointers, so each access translates its address. */
    static const bool no_pointers[FAKE_PARAMS_MAX];
    /* A kernel can appear twice, since one source file may include another. */
    if (kernel_find(kernel->base.name) != NULL)
        return;
    kernel->base.param_bytes = kernel->param_bytes;
    kernel->base.param_pointer = no_pointers;
    kernel->base.runs = &kernel->usage.run_count;
    kernel->usage = (struct ptx_usage){
        .next = kernels, .name = kernel->base.name, .instruction_count = kernel->code_count};
    kernels = &kernel->usage;
}

static void module_load(void)
{
    static glob_t files;
    if (files.gl_pathc != 0)
        return;
    char pattern[PATH_MAX];
    const char *folder = getenv("GM_FAKE_CUDA_PTX");
    (void)snprintf(pattern, sizeof pattern, "%s/*.ptx", folder != NULL ? folder : ".");
    if (glob(pattern, 0, NULL, &files) != 0)
        fake_fail("no file matches %s", pattern);
    for (size_t i = 0; i < files.gl_pathc; i++)
        ptx_file_parse(files.gl_pathv[i], kernel_add);
}

const struct fake_kernel *fake_kernel_find(const char *name)
{
    module_load();
    const struct ptx_kernel *kernel = kernel_find(name);
    return kernel != NULL ? &kernel->base : NULL;
}

void fake_kernel_run(const struct fake_kernel *kernel, void *const *params, struct fake_dim grid,
                     struct fake_dim block, unsigned shared_bytes)
{
    static uint32_t launch_count;
    struct ptx_launch launch = {.kernel = (struct ptx_kernel *)kernel,
                                .params = params,
                                .grid = grid,
                                .thread_count = block.x,
                                .shared_bytes = shared_bytes,
                                .number = ++launch_count};
    if (fake_device_now() == PTX_SCOUT) {
        launch.kernel->usage.scouted = true;
        return;
    }
    ptx_grid_run(&launch);
    launch.kernel->usage.run_count++;
    cost += launch.cost;
}

struct ptx_usage *gm_fake_ptx_usage(void)
{
    module_load();
    return kernels;
}

uint64_t gm_fake_ptx_cost(void)
{
    return cost;
}
