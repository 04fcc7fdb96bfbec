#include "scene.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "training/conformance/host_run.h"
#include "training/model/adapter.h"

enum { LORA_RANK = 8 };

static void must(enum gm_status status, const struct gm_error *err)
{
    cr_assert_eq(status, GM_OK, "%s", err->text);
}

void scene_adapt(struct gm_training *training, uint64_t rank, enum gm_profile profile)
{
    struct gm_error err = {.text = ""};
    struct gm_model *base = training->model;
    struct gm_program **programs = training->programs;
    struct gm_adapter adapter;
    must(gm_adapter_init(&adapter, base, &err), &err);
    adapter.rank = rank;
    adapter.alpha = 2.0 * (double)rank;
    for (uint32_t i = 0; i < base->param_count; i++)
        adapter.beside[i] = gm_adapter_fits(base, &base->params[i]);
    must(gm_model_adapt(base, &adapter, NULL, &training->model, &err), &err);
    gm_adapter_fini(&adapter);
    gm_program_free(programs[GM_TRAINING_GRAD_A]);
    must(gm_train_grad_program(training->model, training->setup->batch, training->setup->seq,
                               &programs[GM_TRAINING_GRAD_A], &err),
         &err);
    programs[GM_TRAINING_GRAD_B] = programs[GM_TRAINING_GRAD_A];
    gm_program_profile_set(programs[GM_TRAINING_GRAD_A], profile);
}

/* The adapter's weights are random and stand before the base's. The scene keeps copies. */
static void adapter_scene_init(struct scene_training *t, uint64_t seed, enum gm_profile profile)
{
    struct gm_error err = {.text = ""};
    struct gm_draw draw = {.seed = seed};
    struct gm_tensor *of_base = t->inputs;
    scene_adapt(&t->training, LORA_RANK, profile);
    const struct gm_program *p = t->training.programs[GM_TRAINING_GRAD_A];
    const uint32_t count = t->training.model->param_count;
    t->inputs = gm_mem_new(p->input_count, sizeof *t->inputs);
    memcpy(t->inputs + count, of_base, (p->input_count - count) * sizeof *of_base);
    gm_mem_free(of_base);
    for (uint32_t i = 0; i < count; i++) {
        must(gm_host_tensor_new(&p->inputs[i].desc, &t->inputs[i], &err), &err);
        gm_draw_fill(&draw, &t->inputs[i], GM_FILL_NORMAL, 0);
        for (uint64_t j = 0; j < gm_tensor_count(&t->inputs[i].desc); j++)
            ((float *)t->inputs[i].data)[j] *= 0.03125f;
    }
    scene_init(&t->scene, p, t->inputs, t->training.model->vocab, 1, seed);
    gm_host_tensors_fini(t->inputs, count);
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
    const size_t name_size = strcspn(family, "+");
    while (strncmp(gm_training_setups[at].name, family, name_size) != 0)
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
    if (family[name_size] == '+')
        adapter_scene_init(t, seed, profile);
    else
        scene_init(&t->scene, p, t->inputs, t->training.model->vocab, 1, seed);
    scene_run(&t->scene, device, t->scene.program);
}

void scene_training_fini(struct scene_training *t)
{
    scene_fini(&t->scene);
    gm_mem_free(t->inputs);
    gm_training_state_fini(&t->training, &t->state);
    gm_training_fini(&t->training);
}
