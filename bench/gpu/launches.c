/* Lists the launches of an 8B QLoRA step for bench/gpu/count, one JSON object on each line. The
   last line has what the simulator expects of the trace. Nothing runs.

   bench_launches PROFILE untraced|traced|audited GB */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../tests/backend/shapes.h"
#include "../../tests/cuda/traffic.h"
#include "core/profile.h"
#include "rules/speed.h"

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
    enum gm_profile profile;
    if (argc != 4 || !gm_profile_find(argv[1], &profile)) {
        (void)fputs("usage: bench_launches PROFILE untraced|traced|audited GB\n", stderr);
        return 2;
    }
    const uint64_t card_bytes = strtoull(argv[3], NULL, 10) * 1000000000;
    const enum gm_trace trace = strcmp(argv[2], "untraced") == 0 ? GM_TRACE_NONE : GM_TRACE_ROOTS;
    const struct traffic_options options = {strcmp(argv[2], "audited") == 0, launch_print};
    const struct gm_tuning tuning = traffic_tuning(profile);
    struct gm_program *program =
        shape_program(&(struct shape){shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4});
    uint64_t needed_bytes;
    struct gm_plan *plan = traffic_plan(program, profile, trace, card_bytes, &needed_bytes);
    const struct traffic all = traffic_of(plan, &tuning, &options);
    printf("{\"launches\": %" PRIu64 ", \"bytes\": %" PRIu64 ", \"simulated_trace_ms\": %.1f}\n",
           all.launches, all.bytes, gm_speed_task_ms(INFINITY, 0, gm_speed_traced_bytes(program)));
    gm_plan_free(plan);
    gm_program_free(program);
    return 0;
}
