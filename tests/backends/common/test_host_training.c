/* An adapter job whose base model does not fit the device must train from host memory, and end with
   the same weights as on the CPU. */
#include <stdio.h>
#include <string.h>

#include "devices.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "training/executor/state.h"
#include "training/model/weights.h"
#include "training/trainer/generate/executor_decode.h"
#include "training/trainer/local/local_job.h"

/* The base model has 300 kB, and so exceeds DEVICE_BYTES. */
enum { DEVICE_BYTES = 250000, HOST_BYTES = 1 << 20, STEPS = 3 };

static const char CONFIG[] =
    "{\"model_type\": \"llama\", \"vocab_size\": 256, \"hidden_size\": 32,"
    " \"intermediate_size\": 256, \"num_attention_heads\": 2, \"num_hidden_layers\": 5,"
    " \"max_position_embeddings\": 8, \"tie_word_embeddings\": false}";
static const char TEXT[] = "Weights that do not fit the card wait in the host's memory.";

/* Writes the base model. With `repeats`, all weights of one shape are equal, except for the
   head. */
static void base_write(const struct gm_folder *folder, bool repeats)
{
    struct gm_model *model = NULL;
    struct gm_safetensors_writer *writer = NULL;
    uint32_t seed = 1;
    gm_folder_write(folder, "config.json", CONFIG, sizeof CONFIG - 1);
    cr_assert_eq(gm_model_load(gm_folder_path(folder, "config.json"), true, &model, NULL), GM_OK);
    for (uint32_t i = 0; i < model->param_count; i++)
        model->params[i].desc.dtype = GM_DTYPE_BF16;
    cr_assert_eq(
        gm_weights_writer_new(model, gm_folder_path(folder, "model.safetensors"), &writer, NULL),
        GM_OK);
    for (uint32_t i = 0; i < model->param_count; i++) {
        seed = repeats ? 1 + (strstr(model->params[i].name, "lm_head") != NULL) : seed;
        for (uint64_t left = gm_tensor_count(&model->params[i].desc); left > 0; left -= 32) {
            uint16_t weights[32];
            for (int j = 0; j < 32; j++) {
                seed = seed * 1664525U + 1013904223U;
                weights[j] = (uint16_t)(0x3d00 | (seed >> 16 & 0x80ff)); /* 1/32 to 1/8, signed */
            }
            cr_assert_eq(gm_safetensors_writer_write(writer, weights, sizeof weights, NULL), GM_OK);
        }
    }
    cr_assert_eq(gm_safetensors_writer_commit(writer, NULL), GM_OK);
    gm_model_free(model);
}

/* A device wrapper that imitates drivers which refuse one large allocation although they have the
   memory. */
static struct {
    struct gm_device_ops ops;
    const struct gm_device_ops *real;
    uint64_t arena_bytes_max;  /* the largest allocation allowed, or 0 for no limit */
    uint64_t arena_bytes_most; /* the largest allocation requested so far */
    uint32_t plan_count;
} picky;

static uint64_t counting_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                        enum gm_profile profile)
{
    picky.plan_count++;
    return picky.real->overhead_bytes(device, plan, profile);
}

static enum gm_status arena_limited_prepare(struct gm_device *device, const struct gm_plan *plan,
                                            enum gm_profile profile, struct gm_buffer *workspace,
                                            struct gm_prepared **out, struct gm_error *err)
{
    if (plan->arena_bytes > picky.arena_bytes_most)
        picky.arena_bytes_most = plan->arena_bytes;
    if (picky.arena_bytes_max != 0 && plan->arena_bytes > picky.arena_bytes_max)
        return gm_error_set(err, GM_LIMIT, "too much at once");
    return picky.real->prepare(device, plan, profile, workspace, out, err);
}

/* Trains the job and stores the final hash. The device's start-up test is skipped, since it needs
   more memory than these devices have. */
static enum gm_status train(const struct gm_folder *folder, const struct gm_composed *composed,
                            const struct gm_device_info *info,
                            const struct gm_device_options *options, struct gm_hash *hash,
                            struct gm_error *err)
{
    struct gm_device *device = NULL;
    struct gm_local *local = NULL;
    cr_assert_eq(gm_backend_find(info->backend)->open(info, options, &device, NULL), GM_OK);
    picky.real = device->ops;
    picky.ops = *device->ops;
    picky.ops.prepare = arena_limited_prepare;
    picky.ops.overhead_bytes = counting_overhead_bytes;
    device->ops = &picky.ops;
    enum gm_status status = gm_local_new(composed, device, &local, err);
    if (status == GM_OK)
        status = gm_local_start(local, err);
    for (int step = 0; status == GM_OK && step < STEPS; step++) {
        picky.plan_count = 0;
        status = gm_local_step(local, err);
        cr_assert(step == 0 || picky.plan_count == 0, "%s plans again in step %d", info->backend,
                  step);
    }
    if (status == GM_OK)
        status = gm_local_write_model(local, gm_folder_path(folder, "out.safetensors"), hash, err);
    gm_local_free(local);
    device->ops->close(device);
    return status;
}

static struct gm_blob_store *job_compose(const struct gm_folder *folder, const char *profile,
                                         struct gm_composed *composed)
{
    struct gm_blob_store *store = NULL;
    struct gm_error err = {0};
    char job[512];
    (void)snprintf(
        job, sizeof job,
        "{\"version\": 1, \"name\": \"host\", \"profile\": \"%s\", \"model\": {\"base\": \".\"},"
        " \"adapter\": {\"rank\": 1},"
        " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0},"
        " \"train\": {\"steps\": %d, \"batch\": 1, \"seq\": 4}}",
        profile, STEPS);
    gm_folder_write(folder, "text.txt", TEXT, sizeof TEXT - 1);
    gm_folder_write(folder, "job.json", job, strlen(job));
    cr_assert_eq(gm_blob_store_open(gm_folder_path(folder, "blobs"), 0, &store, NULL), GM_OK);
    cr_assert_eq(
        gm_compose(gm_folder_path(folder, "job.json"), GM_COMPOSE_TRAINING, store, composed, &err),
        GM_OK, "%s", err.text);
    return store;
}

static void profile_check(const char *profile)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_composed composed;
    struct test_devices devices;
    struct gm_error err = {0};
    struct gm_hash want;
    base_write(&folder, false);
    struct gm_blob_store *store = job_compose(&folder, profile, &composed);
    test_devices_each(&devices);
    struct gm_device_options options = {.thread_count = 1};
    cr_assert_eq(train(&folder, &composed, &devices.devices[0].info, &options, &want, &err), GM_OK,
                 "%s", err.text);
    struct gm_hash got;
    picky.arena_bytes_max = picky.arena_bytes_most * 3 / 4;
    cr_assert_eq(train(&folder, &composed, &devices.devices[0].info, &options, &got, &err), GM_OK,
                 "%s", err.text);
    cr_assert(gm_hash_equal(&got, &want));
    picky.arena_bytes_max = picky.arena_bytes_most = 0;
    options.memory_bytes_max = DEVICE_BYTES;
    for (uint32_t i = 0; i < devices.count; i++) {
        const struct test_device *which = &devices.devices[i];
        if (strcmp(which->info.backend, "cpu") == 0)
            continue;
        options.host_memory_bytes = 0;
        cr_assert_neq(train(&folder, &composed, &which->info, &options, &got, &err), GM_OK);
        options.host_memory_bytes = HOST_BYTES;
        cr_assert_eq(train(&folder, &composed, &which->info, &options, &got, &err), GM_OK, "%s: %s",
                     test_device_text(which), err.text);
        cr_assert(gm_hash_equal(&got, &want), "%s", test_device_text(which));
    }
    gm_composed_fini(&composed);
    gm_blob_store_close(store);
    gm_folder_free(&folder);
    if (strcmp(devices.devices[devices.count - 1].info.backend, "cpu") == 0)
        cr_skip_test("there is no device but the CPU");
}

Test(host_training, gives_the_cpus_hash_under_the_exact_profile)
{
    profile_check("exact-f32/1");
}

Test(host_training, gives_the_cpus_hash_under_a_tensor_profile)
{
    profile_check("tensor25/2");
}

static enum gm_status loss_record(void *loss, const struct gm_answer *answer, struct gm_error *err)
{
    (void)err;
    *(float *)loss = -answer->logprobs[0];
    return GM_OK;
}

/* Returns the loss of a sampled token. On a GPU, the embedding table begins in host memory. */
static float token_sample(const struct gm_composed *composed, const struct gm_device_info *info)
{
    const struct gm_device_options options = {.thread_count = 1, .host_memory_bytes = HOST_BYTES};
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_program *gradient = composed->programs.gradient;
    const struct gm_decode_request request = {
        (uint32_t[]){5}, 1, 1, &(struct gm_decode_ends){0}, 0, 1};
    struct gm_device *device = NULL;
    struct gm_local *local = NULL;
    struct gm_error err = {0};
    float loss = 0;
    uint32_t table = recipe->param_count;
    while (!gm_plan_is_table(gradient, table))
        table++;
    cr_assert_eq(gm_backend_find(info->backend)->open(info, &options, &device, NULL), GM_OK);
    cr_assert_eq(gm_local_new(composed, device, &local, NULL), GM_OK);
    cr_assert_eq(gm_local_start(local, NULL), GM_OK);
    const struct gm_hash *root = &recipe->frozen[table - recipe->param_count];
    const bool host = strcmp(info->backend, "cpu") != 0;
    cr_assert_eq(gm_executor_lend(local->executor, root, gradient, table, NULL), GM_OK);
    cr_assert_eq(gm_executor_move(local->executor, root, gradient, table, host, NULL), GM_OK);
    gm_executor_release(local->executor, root, &gradient->inputs[table].desc);
    const struct gm_step step = {.recipe = recipe,
                                 .programs = &composed->programs,
                                 .executor = local->executor,
                                 .state = local->state};
    const struct gm_decoding decoding = {
        .model = composed->model, .answered = loss_record, .ctx = &loss, .kept = &local->decoder};
    cr_assert_eq(gm_step_decode(&step, decoding, &request, 1, &err), GM_OK, "%s", err.text);
    cr_assert(local->decoder.buffers[true].inputs[table] ==
              gm_executor_input_use(local->executor, root, &gradient->inputs[table]));
    gm_local_free(local);
    device->ops->close(device);
    return loss;
}

/* Equal tensors share a buffer. If the embedding table shares one with a weight in host memory,
   that buffer has to move to the device. */
Test(host_training, samples_with_a_table_that_equals_a_later_weight)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_composed composed;
    struct test_devices devices;
    base_write(&folder, true);
    struct gm_blob_store *store = job_compose(&folder, "exact-f32/1", &composed);
    test_devices_each(&devices);
    const float expected = token_sample(&composed, &devices.devices[0].info);
    cr_assert_gt(expected, 0);
    cr_assert_eq(token_sample(&composed, &devices.devices[devices.count - 1].info), expected);
    gm_composed_fini(&composed);
    gm_blob_store_close(store);
    gm_folder_free(&folder);
}
