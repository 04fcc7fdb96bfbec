/* What checking a proof of capacity costs beside the chain that is proven.

     bench_chain [SIZE [STEPS [DRAWS]]]     1024 101 20

   runs a chain of so many products on the CPU, as a worker does, with a trace, and checks it by as
   many elements as a broker asks for, and by as many whole tiles. Times are the processor's, of all
   threads together, so that other programs on the machine hardly show. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "../../tests/verification/proof/scene.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "verification/proof/capacity/capacity.h"

static void must(enum gm_status status, const struct gm_error *err)
{
    if (status == GM_OK)
        return;
    fprintf(stderr, "bench_chain: %s\n", err->text);
    exit(1);
}

static double cpu_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

/* Seconds of one run; the one before touches the memory for the first time. */
static double chain_time(struct gm_device *device, const struct gm_program *program)
{
    const struct gm_exec_args args = {.seed = 1, .iterations = 1};
    struct gm_error err = {.text = ""};
    struct gm_buffer *inputs[1] = {NULL};
    struct gm_buffer *strip;
    struct gm_exec *exec;
    double start_s = 0;
    const uint64_t strip_bytes = gm_tensor_size_bytes(&program->values[program->outputs[0].value]);
    must(device->ops->buffer_new(device, strip_bytes, &strip, &err), &err);
    must(gm_exec_new(device, program, GM_PROFILE_EXACT, GM_TRACE_KEPT, &exec, &err), &err);
    for (int i = 0; i < 2; i++) {
        start_s = cpu_s();
        must(gm_exec_run(exec, &args, inputs, &strip, NULL, &err), &err);
    }
    double took_s = cpu_s() - start_s;
    gm_exec_free(exec);
    device->ops->buffer_free(strip);
    return took_s;
}

static void audits(struct scene *scene, enum gm_challenge_kind kind, uint64_t samples,
                   uint64_t draws, double chain_s)
{
    const double work = (double)gm_program_flops(scene->program);
    double check_s = 0, flops = 0, opened = 0;
    for (uint64_t draw = 0; draw < draws; draw++) {
        struct gm_buf answer;
        scene_challenge(scene, kind, samples, draw);
        scene_answer(scene, &answer);
        double start_s = cpu_s();
        struct gm_audit_result result = scene_check(scene, gm_buf_view(&answer));
        check_s += (cpu_s() - start_s) / (double)draws;
        flops += (double)result.flops / (double)draws;
        opened += (double)result.opened_bytes / (double)draws;
        if (result.outcome != GM_AUDIT_RIGHT)
            fprintf(stderr, "an honest answer is not right: %s\n", result.text);
        gm_buf_fini(&answer);
    }
    printf("  %3llu %-8s  %.2g of its operations, %.1f MiB opened, %.2f ms: %.2g of its time\n",
           (unsigned long long)samples, gm_challenge_kind_name(kind), flops / work,
           opened / 1048576, 1e3 * check_s, check_s / chain_s);
}

static uint64_t number(int argc, char **argv, int index, uint64_t otherwise)
{
    return index < argc ? strtoull(argv[index], NULL, 10) : otherwise;
}

int main(int argc, char **argv)
{
    static struct scene scene;
    const struct gm_capacity_shape shape = {(uint32_t)number(argc, argv, 1, 1024),
                                            (uint32_t)number(argc, argv, 2, 101), GM_PROFILE_EXACT};
    const uint64_t draws = number(argc, argv, 3, 20);
    const struct gm_device_options options = {.thread_count = 1};
    struct gm_error err = {.text = ""};
    struct gm_program *program;
    struct gm_device *device;
    must(gm_capacity_program(&shape, &program, &err), &err);
    must(gm_device_open("cpu", &options, &device, &err), &err);
    double chain_s = chain_time(device, program);
    printf("%u products of %u: %.3g operations in %.2f s, checked by\n", shape.steps, shape.size,
           (double)gm_program_flops(program), chain_s);
    scene_init(&scene, program, NULL, 1, 1, 1);
    scene_run(&scene, device, program);
    scene_attest(&scene);
    audits(&scene, GM_CHALLENGE_ELEMENTS, gm_capacity_samples(&shape), draws, chain_s);
    audits(&scene, GM_CHALLENGE_TILES, gm_capacity_samples(&shape), draws, chain_s);
    scene_fini(&scene);
    device->ops->close(device);
    gm_program_free(program);
    return 0;
}
