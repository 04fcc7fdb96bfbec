/* A worker that kept nothing answers by running the task exactly once more, in the memory of the
   task itself, with the bytes of a worker that kept every value. On every device there is. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "../backend/devices.h"
#include "base/mem.h"
#include "conformance/host_run.h"
#include "executor/executor.h"
#include "scene.h"
#include "trust/root.h"

/* An executor on the task of a scene, whose own answers are made from whole values. */
struct rig {
    struct scene *scene;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_task_result result;
};

/* A device's operations, with its runs counted. */
static struct {
    struct gm_device_ops ops;
    const struct gm_device_ops *real;
    uint32_t runs;
} counted;

static enum gm_status run_counted(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                                  struct gm_buffer *const *outputs, struct gm_error *err)
{
    counted.runs++;
    return counted.real->run(prepared, inputs, outputs, err);
}

static struct gm_device *counting(struct gm_device *device)
{
    counted.real = device->ops;
    counted.ops = *device->ops;
    counted.ops.run = run_counted;
    device->ops = &counted.ops;
    return device;
}

static enum gm_status program_read(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    const struct scene *scene = ctx;
    (void)name, (void)err;
    return gm_program_encode(scene->program, out);
}

static enum gm_status rig_run(struct rig *rig, struct gm_error *err)
{
    const struct gm_audit_known known = scene_known(rig->scene);
    const struct gm_task_source source = {
        .ctx = rig->scene, .program = program_read, .read = known.read, .data = known.read};
    cr_assert_eq(gm_executor_new(rig->device, &source, true, &rig->executor, err), GM_OK);
    gm_executor_set_keeping(rig->executor, false);
    return gm_executor_run(rig->executor, &rig->scene->task, &rig->result, err);
}

static void rig_end(struct rig *rig)
{
    gm_task_result_drop(rig->executor, &rig->result);
    gm_executor_free(rig->executor);
}

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    const struct rig *rig = ctx;
    return gm_executor_tap(rig->executor, tap, err);
}

static void outputs_are_intact(const struct rig *rig)
{
    for (uint32_t j = 0; j < rig->result.output_count; j++) {
        const struct gm_task_output *output = &rig->result.outputs[j];
        struct gm_tile_layout layout;
        cr_assert_eq(gm_tensor_layout(&output->desc, &layout, NULL), GM_OK);
        void *data = gm_mem_new(layout.data_bytes, 1);
        cr_assert_eq(gm_executor_get(rig->executor, &output->root, &output->desc, data, NULL),
                     GM_OK);
        const struct gm_hash root = gm_tensor_root(&layout, data);
        cr_assert(gm_hash_equal(&root, &output->root), "output %u", j);
        gm_mem_free(data);
    }
}

static void answers_alike(struct rig *rig, enum gm_challenge_kind kind, const char *text)
{
    struct scene *scene = rig->scene;
    struct gm_error err = {0};
    struct gm_buf whole;
    struct gm_buf streamed;
    scene->draw = GM_CHALLENGE_BY_OUTPUTS;
    scene_attest(scene);
    scene_challenge(scene, kind, 8, 1);
    scene_answer(scene, &whole);
    const struct gm_audit_case audit = scene_case(scene);
    const struct gm_audit_known known = scene_known(scene);
    gm_buf_init(&streamed, GM_AUDIT_ANSWER_MAX);
    counted.runs = 0;
    cr_assert_eq(gm_audit_answer_make(&audit, rig->result.records, rig->result.record_count,
                                      &(struct gm_audit_values){rig, values_tap}, &known, &streamed,
                                      &err),
                 GM_OK, "%s: %s", text, err.text);
    cr_assert_eq(counted.runs, scene->task.iterations, "%s", text);
    cr_assert(gm_bytes_equal(gm_buf_view(&streamed), gm_buf_view(&whole)), "%s", text);
    cr_assert_eq(scene_check(scene, gm_buf_view(&streamed)).outcome, GM_AUDIT_RIGHT, "%s", text);
    outputs_are_intact(rig);
    gm_buf_fini(&whole);
    gm_buf_fini(&streamed);
}

/* Takes all the memory that the device has left, if its limit is this small. */
enum { BALLAST_BITS = 26 };

static void ballast_take(struct gm_device *device, struct gm_buffer **ballast)
{
    for (int bit = BALLAST_BITS; bit-- > 0;) {
        if (device->ops->buffer_new(device, (uint64_t)1 << bit, &ballast[bit], NULL) != GM_OK)
            ballast[bit] = NULL;
    }
}

static void scene_answers(struct scene *scene, struct gm_device *device, const char *text)
{
    struct gm_buffer *ballast[BALLAST_BITS];
    struct gm_error err = {0};
    struct rig rig = {.scene = scene, .device = device};
    cr_assert_eq(rig_run(&rig, &err), GM_OK, "%s: %s", text, err.text);
    ballast_take(device, ballast);
    answers_alike(&rig, GM_CHALLENGE_FULL_SET, text);
    answers_alike(&rig, GM_CHALLENGE_OPERATION, text);
    for (int bit = 0; bit < BALLAST_BITS; bit++)
        device->ops->buffer_free(ballast[bit]);
    rig_end(&rig);
}

static void family_answers(struct gm_device *cpu, struct gm_device *device, const char *family,
                           enum gm_profile profile)
{
    static struct scene_training t;
    char text[64];
    (void)snprintf(text, sizeof text, "%s, %s", family, gm_profile_name(profile));
    scene_training_init_under(&t, cpu, family, GM_TRAINING_GRAD_A, 3, profile);
    scene_answers(&t.scene, device, text);
    scene_training_fini(&t);
}

/* Three iterations with a carry, values of more than one piece, and outputs that share their
   buffers in the executor's cache: two equal ones, and one that equals an input. */
static void awkward_answers(struct gm_device *cpu, struct gm_device *device)
{
    static struct scene scene;
    const uint64_t dims[2][2] = {{13200, 20}, {20, 20}};
    const uint64_t plain[3] = {0};
    struct gm_draw draw = {.seed = 1};
    struct gm_tensor inputs[2];
    struct gm_program *program;
    for (int i = 0; i < 2; i++) {
        const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, dims[i]);
        cr_assert_eq(gm_host_tensor_new(&desc, &inputs[i], NULL), GM_OK);
        for (uint64_t j = 0; j < gm_tensor_count(&desc); j++)
            ((float *)inputs[i].data)[j] = (float)gm_draw_range(&draw, 1, 1000) / 8192;
    }
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", inputs[0].desc);
    const gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", inputs[1].desc);
    const gm_value h = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, w}, plain, 0, NULL);
    gm_builder_output(b, "x", gm_builder_node(b, GM_OP_RELU, 1, &h, NULL, 0, NULL));
    gm_builder_output(b, "w", gm_builder_node(b, GM_OP_RELU, 1, &w, NULL, 0, NULL));
    for (int i = 0; i < 2; i++)
        gm_builder_output(b, i == 0 ? "square" : "twin",
                          gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){w, w}, plain, 0, NULL));
    gm_builder_carry(b, 0, 0);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    scene_init(&scene, program, inputs, 0, 3, 1);
    scene_run(&scene, cpu, program);
    scene_answers(&scene, device, "awkward");
    scene_fini(&scene);
    gm_program_free(program);
    gm_host_tensors_fini(inputs, 2);
}

Test(answer_rerun, every_family_on_every_device)
{
    struct test_devices devices;
    struct gm_device *cpu = test_cpu_open(NULL, 1);
    test_devices_each(&devices);
    for (uint32_t d = 0; d < devices.count; d++) {
        (void)fprintf(stderr, "on %s\n", test_device_text(&devices.devices[d]));
        struct gm_device *device =
            counting(test_device_open_limited(&devices.devices[d], (uint64_t)1 << BALLAST_BITS));
        for (uint32_t i = 0; i < gm_training_setup_count; i++)
            family_answers(cpu, device, gm_training_setups[i].name, GM_PROFILE_EXACT);
        family_answers(cpu, device, "llama+lora", GM_PROFILE_EXACT);
        family_answers(cpu, device, "gpt2+lora", GM_PROFILE_TENSOR24);
        family_answers(cpu, device, "llama", GM_PROFILE_TENSOR25);
        awkward_answers(cpu, device);
        device->ops->close(device);
    }
    cpu->ops->close(cpu);
}
