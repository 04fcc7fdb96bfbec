/* Audits of honest workers: everything that can be asked for is right, on every program. */
#include <stdio.h>

#include "../../backends/common/devices.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/autodiff.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "long_program.h"
#include "scene.h"
#include "training/conformance/program_gen.h"

static struct gm_device *device_open(void)
{
    return test_cpu_open(NULL, 2);
}

/* Whether it is idle, too: nothing but zeros. */
static bool right(struct scene *scene, enum gm_challenge_kind kind, uint64_t samples, uint64_t draw,
                  const char *what, uint64_t *tiles)
{
    struct gm_audit_result result = scene_audit(scene, kind, samples, draw);
    cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s, draw %llu: %s", what,
                 (unsigned long long)draw, result.text);
    *tiles += result.tile_count;
    return result.idle;
}

static void audit_family(const char *family)
{
    struct gm_device *device = device_open();
    uint64_t tiles = 0;
    for (int p = 0; p < GM_TRAINING_PROGRAM_COUNT; p++) {
        struct scene_training t;
        scene_training_init(&t, device, family, (enum gm_training_program)p, 11);
        for (uint64_t draw = 0; draw < gm_trials(20, 9, 3); draw++) {
            t.scene.draw = (enum gm_challenge_draw)(GM_CHALLENGE_BY_COST + draw % 3);
            cr_assert(!right(&t.scene, GM_CHALLENGE_TILES, 8, draw, family, &tiles));
        }
        for (uint64_t draw = 0; draw < 4; draw++)
            (void)right(&t.scene, GM_CHALLENGE_OPERATION, 2, draw, family, &tiles);
        cr_assert(!right(&t.scene, GM_CHALLENGE_FULL_SET, 8, 77, family, &tiles));
        scene_training_fini(&t);
    }
    (void)fprintf(stderr, "%s: %llu tiles\n", family, (unsigned long long)tiles);
    device->ops->close(device);
}

Test(audit, of_an_honest_gpt2_is_right)
{
    audit_family("gpt2");
}

Test(audit, of_an_honest_llama_is_right)
{
    audit_family("llama");
}

/* tests/verification/attacks/test_outputs.c measures the odds. */
Test(audit, of_an_adapter_is_right_until_its_gradients_are_noise)
{
    struct gm_device *device = device_open();
    struct gm_draw noise = {.seed = 5};
    struct scene_training t;
    uint64_t tiles = 0;
    scene_training_init(&t, device, "llama+lora", GM_TRAINING_GRAD_A, 11);
    const struct gm_program *program = t.scene.program;
    t.scene.draw = GM_CHALLENGE_BY_OUTPUTS;
    cr_assert(!right(&t.scene, GM_CHALLENGE_TILES, 8, 0, "an adapter", &tiles));
    for (uint32_t j = 2; j < program->output_count; j++) { /* after loss and count */
        const gm_value value = program->outputs[j].value;
        struct gm_tensor gradient = {.desc = program->values[value],
                                     .data = scene_value(&t.scene, 0, value)};
        gm_draw_fill(&noise, &gradient, GM_FILL_NORMAL, 0);
    }
    for (uint64_t draw = 0; draw < 8; draw++)
        cr_assert_eq(scene_audit(&t.scene, GM_CHALLENGE_TILES, 1, draw).outcome, GM_AUDIT_WRONG);
    scene_training_fini(&t);
    device->ops->close(device);
}

Test(audit, of_an_honest_mlp_is_right)
{
    audit_family("mlp");
}

Test(audit, of_an_honest_convnet_is_right)
{
    audit_family("convnet");
}

Test(audit, reaches_through_iterations_and_long_products)
{
    struct gm_device *device = device_open();
    struct gm_program *program = long_program();
    struct gm_tensor inputs[LONG_INPUTS];
    struct scene scene;
    uint64_t tiles = 0;
    long_inputs(program, inputs);
    scene_init(&scene, program, inputs, 0, 4, 3);
    scene_run(&scene, device, program);
    for (uint64_t draw = 0; draw < 40; draw++) {
        scene.draw = (enum gm_challenge_draw)(GM_CHALLENGE_BY_COST + draw % 3);
        (void)right(&scene, GM_CHALLENGE_TILES, 4, draw, "carries", &tiles);
    }
    (void)right(&scene, GM_CHALLENGE_FULL_SET, 0, 1, "carries", &tiles);
    cr_assert_gt(tiles, 40);
    scene_fini(&scene);
    gm_host_tensors_fini(inputs, LONG_INPUTS);
    gm_program_free(program);
    device->ops->close(device);
}

Test(audit, of_random_programs_is_right)
{
    struct gm_device *device = device_open();
    uint64_t tiles = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct gm_program_gen_options options = {
            .seed = seed, .op_count = 12 + (uint32_t)seed, .elements_max = 3000};
        struct gm_program *program;
        struct gm_tensor *inputs;
        struct gm_error err = {.text = ""};
        struct scene scene;
        uint32_t given = 0;
        char what[64];
        cr_assert_eq(gm_program_gen(&options, &program, &err), GM_OK, "%s", err.text);
        inputs = gm_mem_new(program->input_count, sizeof *inputs);
        for (uint32_t i = 0; i < program->input_count; i++) {
            if (program->inputs[i].source != GM_SOURCE_TENSOR &&
                program->inputs[i].source != GM_SOURCE_DATA)
                continue;
            cr_assert_eq(gm_host_tensor_new(&program->inputs[i].desc, &inputs[given], &err), GM_OK);
            gm_program_gen_fill(program, i, seed, inputs[given++].data);
        }
        (void)snprintf(what, sizeof what, "random program %llu", (unsigned long long)seed);
        scene_init(&scene, program, inputs, 2, 1 + (uint32_t)seed % 3, seed);
        scene_run(&scene, device, program);
        (void)right(&scene, GM_CHALLENGE_FULL_SET, 8, seed, what, &tiles);
        scene.draw = GM_CHALLENGE_BY_OUTPUTS;
        (void)right(&scene, GM_CHALLENGE_TILES, 8, seed, what, &tiles);
        scene.draw = GM_CHALLENGE_NEWEST;
        (void)right(&scene, GM_CHALLENGE_TILES, 8, seed, what, &tiles);
        scene_fini(&scene);
        gm_host_tensors_fini(inputs, given);
        gm_mem_free(inputs);
        gm_program_free(program);
    }
    (void)fprintf(stderr, "random programs: %llu tiles\n", (unsigned long long)tiles);
    device->ops->close(device);
}
