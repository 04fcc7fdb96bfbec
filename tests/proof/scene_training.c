#include "scene.h"

#include <string.h>

#include "base/mem.h"
#include "gm_test.h"

static void must(enum gm_status status, const struct gm_error *err)
{
    cr_assert_eq(status, GM_OK, "%s", err->text);
}

void scene_training_init(struct scene_training *t, struct gm_device *device, const char *family,
                         enum gm_training_program program, uint64_t seed)
{
    scene_training_init_under(t, device, family, program, seed, GM_PROFILE_EXACT);
}

void scene_training_init_under(struct scene_training *t, struct gm_device *device,
                               const char *family, enum gm_training_program program, uint64_t seed,
                               enum gm_profile profile)
{
    struct gm_error err = {.text = ""};
    uint32_t at = 0;
    *t = (struct scene_training){0};
    while (strcmp(gm_training_setups[at].name, family) != 0)
        at++;
    must(gm_training_init(&t->training, &gm_training_setups[at], seed, &err), &err);
    for (int p = 0; p < (int)program; p++) {
        struct gm_tensor *outputs;
        must(gm_training_run(&t->training, device, GM_PROFILE_EXACT, (enum gm_training_program)p, 0,
                             &t->state, &outputs, &err),
             &err);
        gm_training_state_put(&t->training, &t->state, (enum gm_training_program)p, outputs);
    }
    struct gm_program *p = t->training.programs[program];
    gm_program_profile_set(p, profile);
    t->inputs = gm_mem_new(p->input_count, sizeof *t->inputs);
    gm_training_inputs(&t->training, program, &t->state, t->inputs);
    scene_init(&t->scene, p, t->inputs, t->training.model->vocab, 1, seed);
    scene_run(&t->scene, device, p);
}

void scene_training_fini(struct scene_training *t)
{
    scene_fini(&t->scene);
    gm_mem_free(t->inputs);
    gm_training_state_fini(&t->training, &t->state);
    gm_training_fini(&t->training);
}
