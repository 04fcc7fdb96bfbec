/* bench_plans prints the device memory that the planner needs for the gradient task of a rank-16
   adapter on Llama 3.1 8B, with all tensors hashed. It also shows the recomputation and host memory
   that each memory limit costs. The device's own overhead is not included. */
#include <stdio.h>
#include <time.h>

#include "../../tests/backends/common/shapes.h"
#include "foundations/tensors/plan.h"

static const double GB = 1e9;

static int row_print(const struct gm_program *program, const char *name, double device_gb,
                     double host_gb)
{
    const struct gm_plan_limits limits = {(uint64_t)(device_gb * GB), (uint64_t)(host_gb * GB), 0};
    struct gm_plan *plan;
    const clock_t start = clock();
    if (gm_plan_nearest(program, GM_TRACE_ROOTS, limits, &plan, NULL) != GM_OK)
        return 1;
    (void)printf("  %-24s %6.2f GB, %5.2f GB of the host, %4.1f %% recomputed, planned in %.2f s\n",
                 name, (double)gm_plan_device_bytes(plan) / GB, (double)plan->host_bytes / GB,
                 100 * (double)plan->recompute_flops / (double)gm_program_flops(program),
                 (double)(clock() - start) / CLOCKS_PER_SEC);
    gm_plan_free(plan);
    return 0;
}

int main(void)
{
    const enum gm_dtype bases[] = {GM_DTYPE_BF16, GM_DTYPE_NF4};
    int failed = 0;
    for (int i = 0; i < 4; i++) {
        const struct shape shape = {shape_llama_8b, 1, i % 2 == 0 ? 2048 : 8192, 16, bases[i / 2]};
        struct gm_program *program = shape_program(&shape);
        (void)printf("%s, %llu tokens\n", gm_dtype_name(shape.base), (unsigned long long)shape.seq);
        failed |= row_print(program, "no limit", 1000, 0);
        failed |= row_print(program, "24 GB", 24, 64);
        failed |= row_print(program, "12 GB", 12, 64);
        failed |= row_print(program, "least", 0, 0);
        failed |= row_print(program, "least with host memory", 0, 64);
        gm_program_free(program);
    }
    return failed;
}
