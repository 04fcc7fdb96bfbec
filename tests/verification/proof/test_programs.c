/* Whole programs: what any backend wrote into its trace comes back from the leaves of its cone,
   through whatever lies between. */
#include <stdio.h>

#include "gm_test.h"
#include "kit.h"
#include "random_run.h"
#include "training/conformance/training.h"

enum { TRAINING_CHUNKS = 250 };

static void audit_value(const struct gm_program *program, const struct gm_tensor *values,
                        gm_value value, struct audit_cost *cost, const char *text)
{
    uint64_t chunks = value_chunks(program, value);
    for (uint64_t chunk = 0; chunk < chunks; chunk++)
        test_audit(program, values, value, chunk, cost, text);
}

static void audit_random_program(uint64_t seed, struct gm_device *device, struct audit_cost *cost)
{
    struct random_run run;
    struct gm_error err = {0};
    char text[64];
    (void)snprintf(text, sizeof text, "random program %llu", (unsigned long long)seed);
    cr_assert_eq(random_run_init(&run, seed, (uint32_t)(10 + seed % 50), &err), GM_OK, "%s: %s",
                 text, err.text);
    cr_assert_eq(random_run_on(&run, device, &err), GM_OK, "%s: %s", text, err.text);
    const struct gm_tensor *values = values_of(run.program, run.outputs);
    for (gm_value v = 0; v < run.program->value_count; v++) {
        if (value_is_committed(run.program, v))
            audit_value(run.program, values, v, cost, text);
    }
    random_run_fini(&run);
}

Test(programs, of_any_operations_are_recomputed_chunk_by_chunk)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    for (uint64_t seed = 0; seed < 60; seed++)
        audit_random_program(seed, device, &cost);
    (void)fprintf(stderr, "%llu tiles\n", (unsigned long long)cost.tiles);
    device->ops->close(device);
}

/* Random chunks of random committed values. */
static void audit_some(const struct gm_program *program, const struct gm_tensor *outputs,
                       uint64_t seed, struct audit_cost *cost, const char *text)
{
    const struct gm_tensor *values = values_of(program, outputs);
    struct gm_draw draw = {.seed = seed};
    for (int i = 0; i < TRAINING_CHUNKS; i++) {
        gm_value v = (gm_value)gm_draw_range(&draw, 0, program->value_count - 1);
        uint64_t chunks = value_chunks(program, v);
        if (value_is_committed(program, v))
            test_audit(program, values, v, gm_draw_range(&draw, 0, chunks - 1), cost, text);
    }
}

static void audit_training(const struct gm_training_setup *setup, struct gm_device *device,
                           struct audit_cost *cost)
{
    struct gm_training t;
    struct gm_training_state state = {0};
    struct gm_error err = {0};
    cr_assert_eq(gm_training_init(&t, setup, 5, &err), GM_OK, "%s", err.text);
    for (int p = 0; p < GM_TRAINING_PROGRAM_COUNT; p++) {
        if (p != GM_TRAINING_GRAD_B)
            cr_assert_eq(values_show(t.programs[p], &err), GM_OK);
    }
    for (int p = 0; p < GM_TRAINING_PROGRAM_COUNT; p++) {
        struct gm_tensor *outputs = NULL;
        cr_assert_eq(gm_training_run(&t, device, GM_PROFILE_EXACT, (enum gm_training_program)p, 3,
                                     &state, &outputs, &err),
                     GM_OK, "%s: %s", setup->name, err.text);
        char text[64];
        (void)snprintf(text, sizeof text, "%s, %s", setup->name,
                       gm_training_program_name((enum gm_training_program)p));
        audit_some(t.programs[p], outputs, (uint64_t)p, cost, text);
        gm_training_state_put(&t, &state, (enum gm_training_program)p, outputs);
    }
    gm_training_state_fini(&t, &state);
    gm_training_fini(&t);
}

Test(programs, that_train_every_family_are_recomputed)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    for (uint32_t i = 0; i < gm_training_setup_count; i++)
        audit_training(&gm_training_setups[i], device, &cost);
    (void)fprintf(stderr, "%llu tiles, %.1f kflop and %.1f KiB of leaves each\n",
                  (unsigned long long)cost.tiles, (double)cost.flops / (double)cost.tiles / 1e3,
                  (double)cost.leaf_bytes / (double)cost.tiles / 1024);
    device->ops->close(device);
}
