/* Tests the benchmark's reference LoRA jobs: how far they are scaled down and what is reported, but
   never their speed. */
#include "backends/registry.h"
#include "gm_test.h"
#include "training/hw/lora.h"
#include "training/hw/train_step.h"

static const double SMALLEST_FLOPS = 3e9;

static struct gm_device *cpu_open(uint64_t memory_bytes)
{
    const struct gm_device_options options = {.thread_count = 2, .memory_bytes_max = memory_bytes};
    struct gm_device *device = NULL;
    cr_assert_eq(gm_device_open("cpu", &options, &device, NULL), GM_OK);
    return device;
}

static enum gm_status lora_measure(uint64_t memory_bytes, double flops_max, bool (*stop)(void *),
                                   struct gm_figure *out)
{
    const struct gm_bench_calls calls = {.stop = stop};
    const struct gm_lora_effort effort = {flops_max, 1, &calls};
    struct gm_device *device = cpu_open(memory_bytes);
    struct gm_error err = {.text = ""};
    const enum gm_status status = gm_lora_measure(device, GM_LORA, &effort, out, &err);
    device->ops->close(device);
    return status;
}

static bool stop_always(void *ctx)
{
    (void)ctx;
    return true;
}

Test(lora, shapes_have_the_published_numbers_of_parameters)
{
    static const uint64_t counts[GM_SHAPE_COUNT] = {
        134515008, 1235814400, 3212749824, 8030261248, 14770033664, 32763876352, 70553706496};
    for (int id = 0; id < GM_SHAPE_COUNT; id++) {
        struct gm_model *model;
        cr_assert_eq(gm_shape_model_new(&gm_shapes[id], GM_DTYPE_BF16, &model, NULL), GM_OK);
        cr_assert_eq(gm_model_element_count(model->base), counts[id], "%s", gm_shapes[id].name);
        gm_model_free(model);
    }
}

Test(lora, a_cut_loses_layers_first_and_then_tokens)
{
    const struct gm_lora_job *job = &gm_lora_jobs[GM_LORA];
    struct gm_lora_cut cut;
    cr_assert(gm_lora_cut_choose(job, 1e12, &cut));
    cr_assert(cut.shape.layers == 30 && cut.shape.vocab == 49152 && cut.batch * cut.seq == 1024);
    cr_assert(gm_lora_cut_choose(job, 1.1e11, &cut));
    cr_assert(cut.shape.layers == 5 && cut.shape.vocab == 8192 && cut.batch * cut.seq == 1024);
    cr_assert(gm_lora_cut_choose(job, SMALLEST_FLOPS, &cut));
    cr_assert(cut.shape.layers == 1 && cut.batch == 1 && cut.seq == 128);
    cr_assert(!gm_lora_cut_choose(job, 1e9, &cut));
    cr_assert(!gm_lora_cut_choose(job, 0, &cut));
    cr_assert(!gm_lora_cut_choose(&gm_lora_jobs[GM_QLORA], 1e12, &cut));
    cr_assert(gm_lora_cut_choose(&gm_lora_jobs[GM_QLORA], 3e12, &cut));
    cr_assert(cut.shape.layers == 1 && cut.seq == 2048);
}

Test(lora, a_cut_stands_for_the_whole_job)
{
    struct gm_report_figures figures = {.count = 1};
    const struct gm_figure *figure = &figures.list[0];
    cr_assert_eq(lora_measure(UINT64_C(2) << 30, SMALLEST_FLOPS, NULL, &figures.list[0]), GM_OK);
    cr_assert_str_eq(figure->name, "LoRA 135M, 2 x 512, scaled");
    cr_assert(figure->sample_count == 1 && figure->samples_ns[0] > 0 && figure->work == 1024);
    cr_assert(figure->flops > 5e11 && figure->flops < 9e11);
    cr_assert_eq(figure->profile, GM_PROFILE_EXACT);
    cr_assert_eq(gm_lora_measurement_find(&figures, GM_LORA), figure);
    cr_assert_null(gm_lora_measurement_find(&figures, GM_QLORA));
}

Test(lora, a_device_too_slow_or_too_small_for_the_job_has_no_figure)
{
    struct gm_figure figure;
    cr_assert_eq(lora_measure(0, 1e9, NULL, &figure), GM_OK);
    cr_assert_eq(figure.sample_count, 0);
    /* The scaled-down job would fit into both 200 and 300 MiB, and the full model's weights into
       300, but the full job into neither. */
    for (uint64_t mib = 200; mib <= 300; mib += 100) {
        cr_assert_eq(lora_measure(mib << 20, SMALLEST_FLOPS, NULL, &figure), GM_OK);
        cr_assert_eq(figure.sample_count, 0);
    }
    cr_assert_eq(lora_measure(0, SMALLEST_FLOPS, stop_always, &figure), GM_CANCELLED);
}

/* The benchmark's arbitrary weights must not give NaN or infinity, which would fail its run. */
Test(lora, arbitrary_nf4_weights_give_finite_steps)
{
    const struct gm_shape shape = {"tiny", "llama", 2, 64, 128, 4, 2, 256, 64, false};
    struct gm_train_step step = {.device = cpu_open(0), .trace = GM_TRACE_ROOTS};
    struct gm_device *device = step.device;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_shape_model_new(&shape, GM_DTYPE_NF4, &step.model, NULL), GM_OK);
    cr_assert_eq(gm_train_step_prepare(&step, 1, 32, GM_PROFILE_TENSOR24, &err), GM_OK, "%s",
                 err.text);
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(gm_train_step_run(&step, GM_TRAIN_GRADIENTS, &err), GM_OK, "%s", err.text);
        cr_assert_eq(gm_train_step_run(&step, GM_TRAIN_UPDATE, &err), GM_OK, "%s", err.text);
    }
    gm_train_step_fini(&step);
    device->ops->close(device);
}
