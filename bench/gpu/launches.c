/* Lists the launches of an 8B QLoRA step for bench/gpu/count, one JSON object on each line. The
   last line has what the simulator expects of the trace. Nothing runs.

   bench_launches tensor24|tensor25 untraced|traced|audited */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "../../tests/backend/shapes.h"
#include "../../tests/cuda/traffic.h"
#include "rules/speed.h"

static const uint64_t CARD_BYTES = 23000000000;

static void launch_print(const struct traffic_launch *launch)
{
    printf("{\"kernel\": \"%s\", \"root\": %s, \"aside\": %s, \"bytes\": %" PRIu64
           ", \"hashed_bytes\": %" PRIu64 ", \"flops\": %" PRIu64 "}\n",
           gm_kernel_name(launch->step->kernel), launch->step->root ? "true" : "false",
           launch->step->aside ? "true" : "false", launch->bytes, launch->hashed_bytes,
           launch->flops);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fputs("usage: bench_launches tensor24|tensor25 untraced|traced|audited\n", stderr);
        return 2;
    }
    const enum gm_profile profile =
        strcmp(argv[1], "tensor25") == 0 ? GM_PROFILE_TENSOR25 : GM_PROFILE_TENSOR24;
    const enum gm_trace trace = strcmp(argv[2], "untraced") == 0 ? GM_TRACE_NONE : GM_TRACE_ROOTS;
    const struct traffic_options options = {strcmp(argv[2], "audited") == 0, launch_print};
    const struct gm_tuning tuning = traffic_tuning(profile);
    struct gm_program *program =
        shape_program(&(struct shape){shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4});
    uint64_t needed_bytes;
    struct gm_plan *plan = traffic_plan(program, profile, trace, CARD_BYTES, &needed_bytes);
    const struct traffic all = traffic_of(plan, &tuning, &options);
    printf("{\"launches\": %" PRIu64 ", \"bytes\": %" PRIu64 ", \"simulated_trace_ms\": %.1f}\n",
           all.launches, all.bytes, gm_speed_task_ms(INFINITY, 0, gm_speed_traced_bytes(program)));
    gm_plan_free(plan);
    gm_program_free(program);
    return 0;
}
