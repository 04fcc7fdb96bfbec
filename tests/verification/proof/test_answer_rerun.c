/* A worker that kept no intermediate values answers an audit by running the task exactly once more,
   within the task's own memory. The answer must have the same bytes as that of a worker that kept
   every value. The tests run on every available device. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "../../backends/common/devices.h"
#include "../../backends/common/shapes.h"
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "scene.h"
#include "training/conformance/host_run.h"
#include "training/executor/executor.h"

/* An executor that runs the task of a test scene. The scene makes the reference answers from
   complete values. */
struct rig {
    struct scene *scene;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_task_result result;
};

/* A wrapper of a device's operations that counts its runs. With `tiny` it claims to have almost no
   memory, so that tasks get their smallest memory plan. */
static struct {
    struct gm_device_ops ops;
    const struct gm_device_ops *real;
    uint32_t runs;
    bool tiny;
    /* How many prepared plans had values that are split into bands, recomputed, or in host
       memory. */
    uint32_t bands, recomputed, on_host;
} counted;

static enum gm_status run_counted(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                                  struct gm_buffer *const *outputs, struct gm_error *err)
{
    counted.runs++;
    return counted.real->run(prepared, inputs, outputs, err);
}

static void fake_info_get(const struct gm_device *device, struct gm_device_info *out)
{
    counted.real->info(device, out);
    if (counted.tiny)
        out->memory_bytes = 1;
}

static enum gm_status prepare_counted(struct gm_device *device, const struct gm_plan *plan,
                                      enum gm_profile profile, struct gm_buffer *workspace,
                                      struct gm_prepared **out, struct gm_error *err)
{
    bool bands = false;
    for (gm_value v = 0; v < plan->program->value_count; v++)
        bands = bands || plan->values[v].origin_offset_bytes > 0;
    counted.bands += bands;
    counted.recomputed += plan->recompute_flops > 0;
    counted.on_host += plan->host_bytes > 0;
    return counted.real->prepare(device, plan, profile, workspace, out, err);
}

static struct gm_device *device_wrap_counting(struct gm_device *device)
{
    counted.real = device->ops;
    counted.ops = *device->ops;
    counted.ops.run = run_counted;
    counted.ops.info = fake_info_get;
    counted.ops.prepare = prepare_counted;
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

static enum gm_status values_stream_to_tap(void *ctx, const struct gm_tap *tap,
                                           struct gm_error *err)
{
    const struct rig *rig = ctx;
    return gm_executor_tap(rig->executor, tap, err);
}

static void expect_outputs_intact(const struct rig *rig)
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

static void same_answer_check(struct rig *rig, enum gm_challenge_kind kind, const char *text)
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
                                      &(struct gm_audit_values){rig, values_stream_to_tap}, &known,
                                      &streamed, &err),
                 GM_OK, "%s: %s", text, err.text);
    cr_assert_eq(counted.runs, scene->task.iterations, "%s", text);
    cr_assert(gm_bytes_equal(gm_buf_view(&streamed), gm_buf_view(&whole)), "%s", text);
    cr_assert_eq(scene_check(scene, gm_buf_view(&streamed)).outcome, GM_AUDIT_RIGHT, "%s", text);
    expect_outputs_intact(rig);
    gm_buf_fini(&whole);
    gm_buf_fini(&streamed);
}

/* free_memory_exhaust() allocates all of a device's remaining memory, if that is below
   2^BALLAST_BITS bytes. */
enum { BALLAST_BITS = 26 };

static void free_memory_exhaust(struct gm_device *device, struct gm_buffer **ballast)
{
    for (int bit = BALLAST_BITS; bit-- > 0;) {
        if (device->ops->buffer_new(device, (uint64_t)1 << bit, &ballast[bit], NULL) != GM_OK)
            ballast[bit] = NULL;
    }
}

static void scene_answers_check(struct scene *scene, struct gm_device *device, const char *text)
{
    struct gm_buffer *ballast[BALLAST_BITS];
    struct gm_error err = {0};
    struct rig rig = {.scene = scene, .device = device};
    cr_assert_eq(rig_run(&rig, &err), GM_OK, "%s: %s", text, err.text);
    free_memory_exhaust(device, ballast);
    same_answer_check(&rig, GM_CHALLENGE_FULL_SET, text);
    same_answer_check(&rig, GM_CHALLENGE_OPERATION, text);
    for (int bit = 0; bit < BALLAST_BITS; bit++)
        device->ops->buffer_free(ballast[bit]);
    rig_end(&rig);
}

static void family_answers_check(struct gm_device *cpu, struct gm_device *device,
                                 const char *family, enum gm_profile profile)
{
    static struct scene_training t;
    char text[64];
    (void)snprintf(text, sizeof text, "%s, %s", family, gm_profile_name(profile));
    scene_training_init_under(&t, cpu, family, GM_TRAINING_GRAD_A, 3, profile);
    scene_answers_check(&t.scene, device, text);
    scene_training_fini(&t);
}

/* Tests the awkward cases: three iterations with a carried value, values larger than one streamed
   piece, and outputs that share buffers in the executor's cache, namely two equal ones and one that
   equals an input. */
static void edge_case_answers_check(struct gm_device *cpu, struct gm_device *device)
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
    scene_answers_check(&scene, device, "awkward");
    scene_fini(&scene);
    gm_program_free(program);
    gm_host_tensors_fini(inputs, 2);
}

static struct gm_device *device_open(const struct test_device *which)
{
    const struct gm_device_options options = {.thread_count = which->thread_count,
                                              .memory_bytes_max = (uint64_t)1 << BALLAST_BITS,
                                              .host_memory_bytes = (uint64_t)1 << BALLAST_BITS};
    struct gm_device *device;
    struct gm_error err = {0};
    (void)fprintf(stderr, "on %s\n", test_device_text(which));
    cr_assert_eq(gm_device_open_info(&which->info, &options, &device, &err), GM_OK, "%s", err.text);
    return device_wrap_counting(device);
}

Test(answer_rerun, every_family_on_every_device)
{
    struct test_devices devices;
    struct gm_device *cpu = test_cpu_open(NULL, 1);
    test_devices_each(&devices);
    for (uint32_t d = 0; d < devices.count; d++) {
        struct gm_device *device = device_open(&devices.devices[d]);
        for (uint32_t i = 0; i < gm_training_setup_count; i++)
            family_answers_check(cpu, device, gm_training_setups[i].name, GM_PROFILE_EXACT);
        family_answers_check(cpu, device, "llama+lora", GM_PROFILE_EXACT);
        family_answers_check(cpu, device, "gpt2+lora", GM_PROFILE_TENSOR24);
        family_answers_check(cpu, device, "llama+lora", GM_PROFILE_INT8);
        family_answers_check(cpu, device, "llama", GM_PROFILE_INT8_2);
        family_answers_check(cpu, device, "llama", GM_PROFILE_TENSOR25);
        edge_case_answers_check(cpu, device);
        device->ops->close(device);
    }
    cpu->ops->close(cpu);
}

/* ---- memory plans with recomputation, bands and offloading ---- */

#define DECODER(type, more)                                                                        \
    "{\"model_type\":\"" type "\",\"vocab_size\":83,\"max_position_embeddings\":64,"               \
    "\"hidden_size\":16,\"intermediate_size\":40,\"num_hidden_layers\":3,"                         \
    "\"num_attention_heads\":2,\"num_key_value_heads\":1" more "}"

enum { VOCAB = 83, SHAPES_ON_GPUS = 2 };

static const struct shape SHAPES[] = {
    {DECODER("llama", ",\"tie_word_embeddings\":false"), 2, 21, 2, GM_DTYPE_BF16},
    {"{\"model_type\":\"gradmill-mlp\",\"inputs\":4,\"hidden\":[8,8],\"outputs\":83}", 2100, 0, 0,
     0},
    {"{\"model_type\":\"gpt2\",\"vocab_size\":83,\"n_positions\":32,\"n_embd\":8,\"n_head\":2,"
     "\"n_layer\":1}",
     70, 31, 0, 0},
    {DECODER("llama", ",\"tie_word_embeddings\":true"), 101, 16, 2, GM_DTYPE_F32},
    {DECODER("qwen3", ",\"head_dim\":8"), 1, 40, 4, GM_DTYPE_BF16},
};

static void weights_fill(struct gm_draw *draw, struct gm_tensor *tensor)
{
    for (uint64_t i = 0; i < gm_tensor_count(&tensor->desc); i++) {
        const float x = (float)gm_draw_range(draw, 0, 1000) / 2000 - 0.25f;
        uint32_t bits;
        memcpy(&bits, &x, sizeof bits);
        if (tensor->desc.dtype == GM_DTYPE_BF16)
            ((uint16_t *)tensor->data)[i] = (uint16_t)(bits >> 16);
        else
            ((uint32_t *)tensor->data)[i] = bits;
    }
}

static void shape_answers_check(struct gm_device *cpu, struct gm_device *device,
                                const struct shape *shape, enum gm_profile profile)
{
    static struct scene scene;
    struct gm_draw draw = {.seed = 2};
    struct gm_program *program = shape_program(shape);
    struct gm_tensor *inputs = gm_mem_new(program->input_count, sizeof *inputs);
    gm_program_profile_set(program, profile);
    for (uint32_t i = 0; i < program->input_count; i++) {
        cr_assert_eq(gm_host_tensor_new(&program->inputs[i].desc, &inputs[i], NULL), GM_OK);
        weights_fill(&draw, &inputs[i]);
    }
    scene_init(&scene, program, inputs, VOCAB, 1, 1);
    scene_run(&scene, cpu, program);
    scene_answers_check(&scene, device, shape->config);
    scene_fini(&scene);
    gm_host_tensors_fini(inputs, program->input_count);
    gm_mem_free(inputs);
    gm_program_free(program);
}

Test(answer_rerun, with_recomputation_bands_and_host_memory)
{
    struct test_devices devices;
    struct gm_device *cpu = test_cpu_open(NULL, 1);
    test_devices_each(&devices);
    for (uint32_t d = 0; d < devices.count; d++) {
        struct gm_device *device = device_open(&devices.devices[d]);
        struct gm_device_info info;
        device->ops->info(device, &info);
        const bool all = strcmp(info.backend, "cpu") == 0;
        counted.tiny = true;
        counted.bands = counted.recomputed = counted.on_host = 0;
        for (size_t i = 0; i < (all ? sizeof SHAPES / sizeof *SHAPES : SHAPES_ON_GPUS); i++)
            shape_answers_check(cpu, device, &SHAPES[i], GM_PROFILE_EXACT);
        shape_answers_check(cpu, device, &SHAPES[0], GM_PROFILE_TENSOR25);
        cr_assert_gt(counted.bands, 0);
        cr_assert_gt(counted.recomputed, 0);
        cr_assert_eq(counted.on_host > 0, info.host_memory_bytes > 0);
        counted.tiny = false;
        device->ops->close(device);
    }
    cpu->ops->close(cpu);
}
