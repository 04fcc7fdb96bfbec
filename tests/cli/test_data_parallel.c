/* Tests local data-parallel training. Each "device" here is the CPU, opened once more. */
#include "gm_test.h"
#include "gm_trials.h"

#include "backends/registry.h"
#include "bench_job.h"
#include "foundations/base/os/clock.h"
#include "training/trainer/local/local_rollouts.h"

enum { DEVICES_MAX = 3, STEPS = 4 };

/* A device that counts what is written to it, and can be made slow or faulty. */
struct spy {
    /* This member comes first, so that a device's ops pointer can be cast to the spy. */
    struct gm_device_ops ops;
    const struct gm_device_ops *own;
    uint64_t written_bytes, run_count;
    bool slow, lost, diverges;
};

struct rig {
    struct spy spies[DEVICES_MAX]; /* one for each device, in the order of opening */
    struct gm_placement placement;
    struct gm_local *local;
};

static struct spy *spy_of(const struct gm_device *device)
{
    return (struct spy *)device->ops;
}

static enum gm_status spy_write(struct gm_buffer *target, uint64_t offset_bytes, const void *source,
                                uint64_t size_bytes, struct gm_error *err)
{
    struct spy *spy = spy_of(target->device);
    spy->written_bytes += size_bytes;
    return spy->own->write(target, offset_bytes, source, size_bytes, err);
}

static enum gm_status spy_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                              struct gm_buffer *const *outputs, struct gm_error *err)
{
    struct spy *spy = spy_of(prepared->device);
    spy->run_count++;
    if (spy->slow)
        gm_clock_wait_ms(20);
    if (spy->lost)
        return gm_error_set(err, GM_UNAVAILABLE, "it is unplugged");
    return spy->own->run(prepared, inputs, outputs, err);
}

static enum gm_status spy_finite_check(struct gm_buffer *const *buffers, uint32_t count,
                                       bool *finite, struct gm_error *err)
{
    const struct spy *spy = spy_of(buffers[0]->device);
    GM_TRY(spy->own->finite(buffers, count, finite, err));
    *finite = *finite && !spy->diverges;
    return GM_OK;
}

/* Opens `count` devices and assigns the job to them. `limits` has each one's memory in bytes, or is
   NULL for no limits. */
static void rig_devices_assign(struct rig *rig, const struct gm_composed *composed, uint32_t count,
                               const uint64_t *limits)
{
    static const char *const names[DEVICES_MAX] = {"a", "b", "c"};
    struct gm_error err = {.status = GM_OK};
    *rig = (struct rig){.placement.count = count};
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_device_options options = {.thread_count = 1,
                                                  .memory_bytes_max = limits ? limits[i] : 0};
        struct gm_device *device;
        struct spy *spy = &rig->spies[i];
        cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
        *spy = (struct spy){.ops = *device->ops, .own = device->ops};
        spy->ops.write = spy_write;
        spy->ops.run = spy_run;
        spy->ops.finite = spy_finite_check;
        device->ops = &spy->ops;
        rig->placement.devices[i] = (struct gm_placed){.device = device, .name = names[i]};
    }
    cr_assert_eq(gm_placement_choose(&rig->placement, composed, &err), GM_OK, "%s", err.text);
}

static uint64_t (*clock_ns)(void) = gm_clock_monotonic_ns;

/* With this stopped clock no device seems slower than another, so each gets a shard in every
   step. */
static uint64_t stopped_clock_ns(void)
{
    return 1;
}

static void rig_open(struct rig *rig, const struct gm_composed *composed, uint32_t count,
                     const uint64_t *limits)
{
    struct gm_error err = {.status = GM_OK};
    rig_devices_assign(rig, composed, count, limits);
    cr_assert_eq(gm_local_new(composed, rig->placement.devices[0].device, &rig->local, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(gm_local_spread(rig->local, &rig->placement, clock_ns, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(gm_local_start(rig->local, &err), GM_OK, "%s", err.text);
}

static void rig_close(struct rig *rig)
{
    gm_local_free(rig->local);
    for (uint32_t i = 0; i < rig->placement.count; i++) {
        struct gm_device *device = rig->placement.devices[i].device;
        device->ops = spy_of(device)->own;
        device->ops->close(device);
    }
}

/* Runs what is left of STEPS steps, writes model.safetensors, and closes the rig. */
static struct gm_hash rig_train_to_end(struct rig *rig, struct bench_job *job)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_hash hash;
    while (rig->local->step < STEPS) {
        cr_assert_eq(gm_local_step(rig->local, &err), GM_OK, "%s", err.text);
        if (rig->local->step == STEPS - 1)
            cr_assert_eq(gm_local_evaluate(rig->local, &err), GM_OK, "%s", err.text);
    }
    cr_assert_eq(gm_local_write_model(rig->local, gm_folder_path(&job->folder, "model.safetensors"),
                                      &hash, &err),
                 GM_OK, "%s", err.text);
    for (uint32_t i = 0; rig->local->parallel != NULL && i < rig->placement.used_count; i++)
        cr_assert_gt(gm_data_parallel_shard_count(rig->local->parallel, i), 0);
    rig_close(rig);
    return hash;
}

static struct gm_hash single_device_hash(struct bench_job *job, const struct gm_composed *composed)
{
    struct rig rig;
    rig_open(&rig, composed, 1, NULL);
    cr_assert_null(rig.local->parallel);
    return rig_train_to_end(&rig, job);
}

static void finish_hash_expect(struct rig *rig, struct bench_job *job,
                               const struct gm_hash *expected)
{
    const struct gm_hash hash = rig_train_to_end(rig, job);
    cr_assert(gm_hash_equal(&hash, expected));
}

Test(replicas, the_hash_is_that_of_one_device_whichever_is_slow)
{
    /* The update task sums 2 shards itself, while 11 need a reduction tree. */
    static const int shards[] = {2, 11};
    for (size_t i = 0; i < sizeof shards / sizeof *shards; i++) {
        struct bench_job job;
        bench_job_open(&job, shards[i]);
        const struct gm_hash expected = single_device_hash(&job, &job.composed);
        for (size_t slow = 0; slow < DEVICES_MAX; slow++) {
            if (gm_trials_least() && slow != i)
                continue;
            struct rig rig;
            rig_open(&rig, &job.composed, DEVICES_MAX, NULL);
            cr_assert_eq(rig.placement.used_count, shards[i] == 2 ? 2 : 3);
            rig.spies[slow].slow = true;
            finish_hash_expect(&rig, &job, &expected);
        }
        bench_job_close(&job);
    }
}

/* Finds the smallest memory in which a device can be the main one, and in which it can compute
   shards. */
static void least_memory_find(const struct gm_composed *composed, uint64_t *main_bytes,
                              uint64_t *shard_bytes)
{
    struct rig rig;
    rig_devices_assign(&rig, composed, 2, (uint64_t[]){1024, 2048});
    cr_assert_eq(rig.placement.used_count, 0);
    cr_assert_str_eq(rig.placement.devices[0].name, "b");
    *main_bytes = rig.placement.devices[0].memory.peak_bytes;
    rig_close(&rig);
    rig_devices_assign(&rig, composed, 2, (uint64_t[]){1024, *main_bytes});
    cr_assert_eq(rig.placement.used_count, 1);
    cr_assert_eq(rig.placement.devices[1].role, GM_PLACED_TOO_SMALL);
    *shard_bytes = rig.placement.devices[1].memory.peak_bytes;
    rig_close(&rig);
}

/* At these limits, the main device has no room for a shard's result that arrives early, and the
   other device has none for the optimizer's state. */
Test(replicas, every_device_stays_within_the_least_memory_for_its_role)
{
    struct bench_job job;
    struct rig rig;
    uint64_t main_bytes, shard_bytes;
    bench_job_open(&job, 11);
    const struct gm_hash expected = single_device_hash(&job, &job.composed);
    least_memory_find(&job.composed, &main_bytes, &shard_bytes);
    cr_assert_lt(shard_bytes, main_bytes);
    for (int slow = 1; slow <= 2; slow++) {
        rig_open(&rig, &job.composed, 3, (uint64_t[]){shard_bytes - 1, shard_bytes, main_bytes});
        cr_assert_eq(rig.placement.used_count, 2);
        cr_assert_str_eq(rig.placement.devices[0].name, "c");
        cr_assert_str_eq(rig.placement.devices[1].name, "b");
        rig.spies[slow].slow = true;
        finish_hash_expect(&rig, &job, &expected);
    }
    bench_job_close(&job);
}

static float loss_after_a_step(struct rig *rig)
{
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_local_step(rig->local, &err), GM_OK, "%s", err.text);
    for (int i = 0; i < DEVICES_MAX; i++)
        rig->spies[i].run_count = 0;
    cr_assert_eq(gm_local_evaluate(rig->local, &err), GM_OK, "%s", err.text);
    return rig->local->loss_validation;
}

Test(replicas, devices_share_an_evaluation_within_their_least_memory_and_give_the_loss_of_one)
{
    struct gm_error err = {.status = GM_OK};
    struct bench_job job;
    struct gm_composed composed;
    struct rig rig;
    uint64_t main_bytes, shard_bytes;
    bench_job_open(&job, 3);
    const struct gm_job_source source = {.path = gm_folder_path(&job.folder, "job.json"),
                                         .setting_count = 1,
                                         .settings = {"version=3"}};
    cr_assert_eq(gm_compose_source(&source, GM_COMPOSE_TRAINING, job.store, &composed, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(composed.recipe.evaluate_tasks, 49);
    rig_open(&rig, &composed, 1, NULL);
    const float alone = loss_after_a_step(&rig);
    rig_close(&rig);

    least_memory_find(&composed, &main_bytes, &shard_bytes);
    rig_open(&rig, &composed, 3, (uint64_t[]){main_bytes, shard_bytes, shard_bytes});
    rig.spies[0].slow = true;
    cr_assert_eq(loss_after_a_step(&rig), alone);
    cr_assert_eq(rig.spies[0].run_count + rig.spies[1].run_count + rig.spies[2].run_count, 49);
    for (int i = 0; i < DEVICES_MAX; i++)
        rig.spies[i].lost = true;
    cr_assert_eq(gm_local_evaluate(rig.local, &err), GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, "unplugged"), "%s", err.text);
    rig_close(&rig);
    gm_composed_fini(&composed);
    bench_job_close(&job);
}

Test(replicas, a_failed_shard_ends_the_step_and_leaves_the_state)
{
    struct bench_job job;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, 11);
    const struct gm_hash expected = single_device_hash(&job, &job.composed);
    clock_ns = stopped_clock_ns;
    for (int i = 0; i < DEVICES_MAX; i++) {
        struct rig rig;
        char text[64];
        rig_open(&rig, &job.composed, DEVICES_MAX, NULL);
        rig.spies[i].lost = true;
        cr_assert_eq(gm_local_step(rig.local, &err), GM_UNAVAILABLE);
        (void)snprintf(text, sizeof text, "%c: step 0: gradient: it is unplugged", 'a' + i);
        cr_assert_str_eq(err.text, text);
        rig.spies[i].lost = false;
        rig.spies[i].diverges = true;
        cr_assert_eq(gm_local_step(rig.local, &err), GM_DIVERGED);
        cr_assert_eq(strstr(err.text, "step 0: the gradient holds NaN"), err.text, "%s", err.text);
        rig.spies[i].diverges = false;
        finish_hash_expect(&rig, &job, &expected);
    }
    clock_ns = gm_clock_monotonic_ns;
    bench_job_close(&job);
}

Test(replicas, frozen_weights_go_to_each_device_once)
{
    static const char text[] =
        "{\"version\": 1, \"name\": \"lora\", \"model\": {\"base\": \".\"}, \"adapter\": "
        "{\"rank\": 1},"
        " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0.1},"
        " \"train\": {\"steps\": 9, \"batch\": 2, \"seq\": 8, \"shards\": 2, \"dropout\": 0,"
        " \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.01}}}";
    struct bench_job job;
    struct gm_composed lora;
    struct rig rig;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, 1);
    (void)single_device_hash(&job, &job.composed);
    gm_folder_write(&job.folder, "lora.json", text, sizeof text - 1);
    cr_assert_eq(gm_compose(gm_folder_path(&job.folder, "lora.json"), GM_COMPOSE_TRAINING,
                            job.store, &lora, &err),
                 GM_OK, "%s", err.text);
    const struct gm_hash expected = single_device_hash(&job, &lora);
    const uint64_t frozen_bytes = gm_model_size_bytes(job.composed.model);
    rig_open(&rig, &lora, 2, NULL);
    for (int step = 0; step < 2; step++) { /* Every device gets a shard in both steps. */
        rig.spies[1].written_bytes = 0;
        cr_assert_eq(gm_local_step(rig.local, &err), GM_OK, "%s", err.text);
        const uint64_t other_bytes = rig.spies[1].written_bytes - gm_model_size_bytes(lora.model);
        cr_assert(step == 0 ? other_bytes >= frozen_bytes : other_bytes < 1024);
    }
    finish_hash_expect(&rig, &job, &expected);
    gm_composed_fini(&lora);
    bench_job_close(&job);
}

/* Trains a GRPO job on `count` devices, and returns the final hash. The rewards depend on the
   tokens, so any different answer changes it. */
static struct gm_hash grpo_hash(struct bench_job *job, const struct gm_composed *grpo,
                                uint32_t count)
{
    struct rig rig;
    struct gm_error err = {.status = GM_OK};
    rig_open(&rig, grpo, count, NULL);
    while (rig.local->step < STEPS) {
        const struct gm_rollout_batch batch = {.updates = rig.local->step};
        struct gm_rollouts rollouts;
        rig.spies[count - 1].run_count = 0;
        cr_assert_eq(gm_local_rollouts_sample(rig.local, batch, &rollouts, &err), GM_OK, "%s",
                     err.text);
        cr_assert_gt(rig.spies[count - 1].run_count, 0);
        for (uint32_t i = 0; i < rollouts.count; i++)
            rollouts.list[i].reward = (float)rollouts.list[i].answer.tokens[0];
        cr_assert_eq(gm_local_rollouts_step(rig.local, &rollouts, &err), GM_OK, "%s", err.text);
        gm_local_rollouts_fini(&rollouts);
    }
    return rig_train_to_end(&rig, job);
}

/* Eight answers are divided among three devices, which splits the answers of both prompts. */
Test(replicas, all_devices_sample_and_give_the_answers_of_one)
{
    static const char text[] =
        "{\"version\": 1, \"name\": \"grpo\", \"model\": {\"base\": \".\"}, \"adapter\": "
        "{\"rank\": 1},"
        " \"objective\": {\"name\": \"grpo\", \"answers\": 4, \"tokens\": 4},"
        " \"data\": {\"kind\": \"text\", \"path\": \"prompts.jsonl\"},"
        " \"train\": {\"steps\": 9, \"batch\": 8, \"seq\": 8, \"shards\": 8, \"dropout\": 0}}";
    static const char prompts[] = "{\"prompt\": [1, 2, 3]}\n{\"prompt\": [4, 5]}\n";
    struct bench_job job;
    struct gm_composed grpo;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, 1);
    (void)single_device_hash(&job, &job.composed);
    gm_folder_write(&job.folder, "prompts.jsonl", prompts, sizeof prompts - 1);
    const struct gm_job_source source = {
        .path = gm_folder_path(&job.folder, "grpo.json"), .text = text, .has_rewards = true};
    cr_assert_eq(gm_compose_source(&source, GM_COMPOSE_TRAINING, job.store, &grpo, &err), GM_OK,
                 "%s", err.text);
    const struct gm_hash one = grpo_hash(&job, &grpo, 1), three = grpo_hash(&job, &grpo, 3);
    cr_assert(gm_hash_equal(&one, &three));
    gm_composed_fini(&grpo);
    bench_job_close(&job);
}
