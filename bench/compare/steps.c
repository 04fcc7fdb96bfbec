/* Our side of bench/compare/run: training steps of one model, as many as each line on the standard
   input says, so that two programs can take turns on the same processor.

       bench_steps CONFIG BATCH SEQ THREADS

   CONFIG is a model's config.json, as text. Prints "ready NAME", then for each line the mean
   seconds of a step's gradients and of its update. */
#include <stdio.h>
#include <string.h>

#include "backends/registry.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "training/hw/train_step.h"

static enum gm_status timed(struct gm_train_step *step, enum gm_train_part part, double *seconds,
                            struct gm_error *err)
{
    uint64_t start_ns = gm_clock_monotonic_ns();
    GM_TRY(gm_train_step_run(step, part, err));
    *seconds += (double)(gm_clock_monotonic_ns() - start_ns) * 1e-9;
    return GM_OK;
}

static enum gm_status serve(struct gm_train_step *step, struct gm_error *err)
{
    char line[16];
    while (fgets(line, sizeof line, stdin) != NULL) {
        double gradients_s = 0, update_s = 0;
        uint64_t count;
        line[strcspn(line, "\n")] = '\0';
        GM_TRY(gm_text_u64("steps", line, 1, 1 << 20, &count, err));
        for (uint64_t i = 0; i < count; i++) {
            GM_TRY(timed(step, GM_TRAIN_GRADIENTS, &gradients_s, err));
            GM_TRY(timed(step, GM_TRAIN_UPDATE, &update_s, err));
        }
        (void)printf("%.9f %.9f\n", gradients_s / (double)count, update_s / (double)count);
        (void)fflush(stdout);
    }
    return GM_OK;
}

static enum gm_status run(char **argv, struct gm_error *err)
{
    uint64_t batch, seq, threads;
    struct gm_device *device;
    struct gm_train_step step;
    struct gm_device_info info;
    GM_TRY(gm_text_u64("BATCH", argv[2], 1, 1 << 20, &batch, err));
    GM_TRY(gm_text_u64("SEQ", argv[3], 1, 1 << 20, &seq, err));
    GM_TRY(gm_text_u64("THREADS", argv[4], 1, 1024, &threads, err));
    const struct gm_device_options options = {.thread_count = (uint32_t)threads};
    GM_TRY(gm_device_open("cpu", &options, &device, err));
    enum gm_status status =
        gm_train_step_init(&step, device, argv[1], batch, seq, GM_PROFILE_EXACT, err);
    if (status == GM_OK) {
        device->ops->info(device, &info);
        (void)printf("ready Gradmill on %s\n", info.name);
        (void)fflush(stdout);
        status = serve(&step, err);
    }
    gm_train_step_fini(&step);
    device->ops->close(device);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err;
    if (argc != 5) {
        (void)fputs("usage: bench_steps CONFIG BATCH SEQ THREADS\n", stderr);
        return 2;
    }
    if (run(argv, &err) == GM_OK)
        return 0;
    (void)fprintf(stderr, "bench_steps: %s\n", err.text);
    return 1;
}
