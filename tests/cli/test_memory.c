/* Compares a job's planned memory with what is really allocated on the device, and the broker's
   estimates for scheduling with what a worker's planner needs. */
#include "gm_test.h"

#include "backends/registry.h"
#include "gm_folder.h"
#include "training/job/memory.h"
#include "training/trainer/local/local_job.h"

enum { BLOCKS_MAX = 1 << 14, LIMITS = 3, HOST_STEPS = 8, ADAPTER_STEPS = 24 };

/* ---- a device that counts its memory ---- */

static struct {
    const struct gm_device_ops *own;
    struct gm_device_ops ops;
    struct {
        const void *owner;
        uint64_t size_bytes;
    } blocks[BLOCKS_MAX];
    size_t count;
    uint64_t bytes, peak_bytes;
    uint64_t plans, requests;              /* counts of prepared plans and of allocations */
    uint64_t refused_first, refused_count; /* The allocations in this range of numbers fail. */
} meter;

static enum gm_status allocation_count_or_refuse(struct gm_error *err)
{
    const bool refused = meter.requests++ - meter.refused_first < meter.refused_count;
    return refused ? gm_error_set(err, GM_NO_MEMORY, "another program has the memory") : GM_OK;
}

static uint64_t overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile)
{
    meter.plans++;
    return meter.own->overhead_bytes(device, plan, profile);
}

static void block_add(const void *owner, uint64_t size_bytes)
{
    cr_assert_lt(meter.count, BLOCKS_MAX);
    meter.blocks[meter.count].owner = owner;
    meter.blocks[meter.count++].size_bytes = size_bytes;
    meter.bytes += size_bytes;
    meter.peak_bytes = meter.bytes > meter.peak_bytes ? meter.bytes : meter.peak_bytes;
}

static void block_remove(const void *owner)
{
    for (size_t i = 0; i < meter.count; i++) {
        if (meter.blocks[i].owner != owner)
            continue;
        meter.bytes -= meter.blocks[i].size_bytes;
        meter.blocks[i] = meter.blocks[--meter.count];
        return;
    }
}

static enum gm_status buffer_new(struct gm_device *device, uint64_t size_bytes,
                                 struct gm_buffer **out, struct gm_error *err)
{
    GM_TRY(allocation_count_or_refuse(err));
    GM_TRY(meter.own->buffer_new(device, size_bytes, out, err));
    block_add(*out, size_bytes);
    return GM_OK;
}

static void buffer_free(struct gm_buffer *buffer)
{
    block_remove(buffer);
    meter.own->buffer_free(buffer);
}

static enum gm_status prepare(struct gm_device *device, const struct gm_plan *plan,
                              enum gm_profile profile, struct gm_buffer *workspace,
                              struct gm_prepared **out, struct gm_error *err)
{
    GM_TRY(allocation_count_or_refuse(err));
    GM_TRY(meter.own->prepare(device, plan, profile, workspace, out, err));
    block_add(*out, workspace != NULL
                        ? meter.own->unshared_bytes(device, plan, profile)
                        : plan->arena_bytes + meter.own->overhead_bytes(device, plan, profile));
    return GM_OK;
}

static void prepared_free(struct gm_prepared *prepared)
{
    block_remove(prepared);
    meter.own->prepared_free(prepared);
}

static struct gm_device *device_open(struct gm_device_options options)
{
    struct gm_device *device;
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
    meter.own = device->ops;
    meter.ops = *device->ops;
    meter.ops.buffer_new = buffer_new;
    meter.ops.buffer_free = buffer_free;
    meter.ops.prepare = prepare;
    meter.ops.prepared_free = prepared_free;
    meter.ops.overhead_bytes = overhead_bytes;
    meter.peak_bytes = meter.requests = 0;
    device->ops = &meter.ops;
    return device;
}

static void device_close(struct gm_device *device)
{
    device->ops = meter.own;
    device->ops->close(device);
}

/* ---- jobs ---- */

struct shape {
    uint32_t hidden, intermediate, layers, heads, key_heads, vocab, seq, batch, shards;
    bool adapter; /* An adapter job has no weight files here, and can only be planned. */
};

struct job {
    struct gm_folder folder;
    struct gm_blob_store *store;
    struct gm_composed composed;
};

static void job_open(struct job *job, struct shape s)
{
    static const uint8_t tokens[1 << 19] = {1};
    char text[1024];
    struct gm_error err = {.status = GM_OK};
    job->folder = gm_folder_new();
    (void)snprintf(text, sizeof text,
                   "{\"model_type\": \"llama\", \"hidden_size\": %u, \"intermediate_size\": %u,"
                   " \"num_hidden_layers\": %u, \"num_attention_heads\": %u,"
                   " \"num_key_value_heads\": %u, \"vocab_size\": %u,"
                   " \"max_position_embeddings\": 8192, \"torch_dtype\": \"bfloat16\"}",
                   s.hidden, s.intermediate, s.layers, s.heads, s.key_heads, s.vocab);
    gm_folder_write(&job->folder, "config.json", text, strlen(text));
    gm_folder_write(&job->folder, "tokens.bin", tokens, sizeof tokens);
    (void)snprintf(text, sizeof text,
                   "{\"version\": 1, \"name\": \"memory\", %s, \"data\": {\"kind\": \"tokens\","
                   " \"path\": \"tokens.bin\", \"validation\": 0.1}, \"train\": {\"steps\": 3,"
                   " \"batch\": %u, \"seq\": %u, \"shards\": %u,"
                   " \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.001}}}",
                   s.adapter ? "\"model\": {\"base\": \".\"}, \"adapter\": {\"rank\": 16}"
                             : "\"model\": {\"config\": \"config.json\"}",
                   s.batch, s.seq, s.shards);
    gm_folder_write(&job->folder, "job.json", text, strlen(text));
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&job->folder, "blobs"), 0, &job->store, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_OUTLINE,
                            job->store, &job->composed, &err),
                 GM_OK, "%s", err.text);
}

static void job_close(struct job *job)
{
    gm_composed_fini(&job->composed);
    gm_blob_store_close(job->store);
    gm_folder_free(&job->folder);
}

/* Trains under `limit_bytes` and checks the peak. Stores the job's minimum and its planned
   memory. */
static void peak_memory_check(const struct job *job, int steps, uint64_t limit_bytes,
                              uint64_t *least_bytes, uint64_t *peak_bytes)
{
    struct gm_local *local;
    struct gm_local_memory least;
    struct gm_error err = {.status = GM_OK};
    struct gm_device *device =
        device_open((struct gm_device_options){.thread_count = 1, .memory_bytes_max = limit_bytes});
    cr_assert_eq(gm_local_memory_minimum_plan(&job->composed, device, 0, &least, &err), GM_OK);
    cr_assert_eq(gm_local_new(&job->composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert(local->memory.fits);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "%s", err.text);
    for (int step = 0; step < steps; step++) {
        meter.plans = meter.requests = 0;
        cr_assert_eq(gm_local_evaluate(local, &err), GM_OK, "%s", err.text);
        cr_assert_eq(gm_local_step(local, &err), GM_OK, "%s", err.text);
    }
    cr_assert_eq(meter.plans, 0, "limit %llu: the last step was planned again",
                 (unsigned long long)limit_bytes);
    cr_assert(meter.requests == 0 || !local->memory.steady);
    cr_assert(local->memory.steady || limit_bytes != 0);
    *least_bytes = least.peak_bytes;
    *peak_bytes = local->memory.peak_bytes;
    const double ratio = (double)meter.peak_bytes / (double)*peak_bytes;
    cr_assert(ratio > 0.9 && ratio < 1.1, "%u shards, limit %llu: planned %llu, taken %llu",
              job->composed.recipe.shard_count, (unsigned long long)limit_bytes,
              (unsigned long long)*peak_bytes, (unsigned long long)meter.peak_bytes);
    gm_local_free(local);
    device_close(device);
}

Test(memory, a_run_takes_what_was_planned)
{
    static const struct shape shapes[] = {{32, 64, 6, 2, 1, 512, 64, 4, 1, false},
                                          {64, 128, 2, 2, 1, 256, 16, 3, 3, false},
                                          {32, 64, 3, 2, 1, 256, 32, 19, 19, false}};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct job job;
        uint64_t least_bytes, most_bytes, peak_bytes;
        job_open(&job, shapes[i]);
        peak_memory_check(&job, 3, 0, &least_bytes, &most_bytes);
        for (uint64_t k = 0; k < LIMITS; k++)
            peak_memory_check(&job, 3, least_bytes + (most_bytes - least_bytes) * k / LIMITS,
                              &least_bytes, &peak_bytes);
        job_close(&job);
    }
}

static struct gm_hash weights_train(struct job *job)
{
    struct gm_hash hash;
    struct gm_local *local;
    struct gm_error err = {.status = GM_OK};
    struct gm_device *device = device_open((struct gm_device_options){.thread_count = 1});
    const unsigned long long first = meter.refused_first;
    cr_assert_eq(gm_local_new(&job->composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "request %llu: %s", first, err.text);
    for (int step = 0; step < 2; step++)
        cr_assert_eq(gm_local_step(local, &err), GM_OK, "request %llu: %s", first, err.text);
    cr_assert_eq(gm_local_write_model(local, gm_folder_path(&job->folder, "out"), &hash, &err),
                 GM_OK);
    gm_local_free(local);
    device_close(device);
    return hash;
}

/* The update overwrites the only copy of the training state in place, so it must not fail
   halfway. */
Test(memory, refused_allocations_never_cost_the_state)
{
    struct job job;
    job_open(&job, (struct shape){16, 16, 1, 2, 1, 16, 4, 2, 2, false});
    const struct gm_hash expected = weights_train(&job);
    const uint64_t count = meter.requests;
    cr_assert_gt(count, 50);
    meter.refused_count = 5;
    for (meter.refused_first = 0; meter.refused_first < count; meter.refused_first++) {
        const struct gm_hash found = weights_train(&job);
        cr_assert(gm_hash_equal(&found, &expected));
    }
    meter.refused_count = 0;
    job_close(&job);
}

/* Writes the job's initial weights, and replaces the job with an adapter on them. */
static void job_convert_to_adapter(struct job *job, uint32_t shards)
{
    char text[512];
    struct gm_hash name;
    struct gm_local *local;
    struct gm_error err = {.status = GM_OK};
    struct gm_device *device = device_open((struct gm_device_options){.thread_count = 1});
    cr_assert_eq(gm_local_new(&job->composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(
        gm_local_write_model(local, gm_folder_path(&job->folder, "model.safetensors"), &name, &err),
        GM_OK, "%s", err.text);
    gm_local_free(local);
    device_close(device);
    gm_composed_fini(&job->composed);
    (void)snprintf(
        text, sizeof text,
        "{\"version\": 1, \"name\": \"adapter\", \"model\": {\"base\": \".\"}, \"adapter\": "
        "{\"rank\": 2},"
        " \"data\": {\"kind\": \"tokens\", \"path\": \"tokens.bin\", \"validation\": 0.1},"
        " \"train\": {\"steps\": %d, \"batch\": %u, \"seq\": 8, \"shards\": %u}}",
        ADAPTER_STEPS, shards, shards);
    gm_folder_write(&job->folder, "job.json", text, strlen(text));
    cr_assert_eq(gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_TRAINING,
                            job->store, &job->composed, &err),
                 GM_OK, "%s", err.text);
}

/* An adapter's gradients are small beside its base model, so a leak of old gradients would show
   only after many steps. */
Test(memory, a_long_run_of_an_adapter_takes_what_was_planned)
{
    for (uint32_t shards = 1; shards <= 3; shards += 2) {
        struct job job;
        uint64_t least_bytes, peak_bytes;
        job_open(&job, (struct shape){64, 128, 2, 2, 1, 256, 8, 1, 1, false});
        job_convert_to_adapter(&job, shards);
        peak_memory_check(&job, ADAPTER_STEPS, 0, &least_bytes, &peak_bytes);
        job_close(&job);
    }
}

static struct gm_task_memory task_memory(const struct gm_program *program)
{
    struct gm_task_memory memory;
    cr_assert_eq(gm_task_memory_estimate_plain(program, &memory, NULL), GM_OK);
    cr_assert_eq(gm_task_memory_estimate_least(program, GM_PROFILE_EXACT, &memory, NULL), GM_OK);
    return memory;
}

static void needed_memory_check(const struct gm_program *program,
                                const struct gm_task_memory *memory, uint64_t host_bytes)
{
    struct gm_plan *plan;
    struct gm_exec_memory taken;
    const uint64_t needed_bytes = gm_task_memory_needed(memory, host_bytes);
    struct gm_device *device =
        device_open((struct gm_device_options){.host_memory_bytes = host_bytes});
    cr_assert_eq(gm_exec_plan(device, program, GM_PROFILE_EXACT, GM_TRACE_ROOTS, needed_bytes,
                              &plan, &taken, NULL),
                 GM_OK);
    cr_assert(gm_exec_device_bytes(taken) <= needed_bytes && taken.host_bytes <= host_bytes,
              "with %llu of the host's it takes %llu, the broker says %llu",
              (unsigned long long)host_bytes, (unsigned long long)gm_exec_device_bytes(taken),
              (unsigned long long)needed_bytes);
    gm_plan_free(plan);
    device_close(device);
}

Test(memory, a_worker_can_plan_within_what_the_broker_asks_of_it)
{
    static const struct shape shapes[] = {{256, 704, 6, 4, 2, 4096, 256, 2, 1, true},
                                          {4096, 14336, 4, 32, 8, 128256, 2048, 1, 1, true}};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct job job;
        job_open(&job, shapes[i]);
        const struct gm_program *program = job.composed.programs.gradient;
        const struct gm_task_memory memory = task_memory(program);
        cr_assert(memory.offloaded_bytes < memory.least_bytes &&
                  memory.least_bytes < memory.plain_bytes);
        for (uint64_t k = 0; k <= HOST_STEPS; k++)
            needed_memory_check(program, &memory, memory.host_bytes * k / HOST_STEPS);
        job_close(&job);
    }
}

/* This program has a few dozen nodes, but splitting its logits into bands of rows would make tens
   of thousands. */
Test(memory, a_program_that_is_slow_to_plan_keeps_its_plain_figure)
{
    struct job job;
    struct gm_program *program;
    job_open(&job, (struct shape){32, 64, 2, 2, 1, 4096, 64, 1, 1, true});
    cr_assert_eq(gm_train_grad_program(job.composed.model, 1 << 16, 64, &program, NULL), GM_OK);
    const struct gm_task_memory memory = task_memory(program);
    cr_assert_eq(memory.least_bytes, memory.plain_bytes);
    gm_program_free(program);
    job_close(&job);
}
