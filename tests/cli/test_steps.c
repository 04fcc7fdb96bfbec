/* A job in its steady state, alone and on the market: every step finds the memory that an earlier
   one had, in the same places. So the device is asked for none, which costs it more than a small
   task, and what it recorded of a run can be replayed. */
#include "gm_test.h"

#include "backends/registry.h"
#include "bench_job.h"
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"
#include "tally.h"
#include "training/trainer/local/local_job.h"

enum { SETTLED = 8, STEPS = 14 };

static struct gm_device *device_open(void)
{
    struct gm_device *device;
    struct gm_error err = {.status = GM_OK};
    struct gm_device_options options = {.thread_count = 1};
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
    tally_start(device);
    return device;
}

static void device_close(struct gm_device *device)
{
    tally_stop();
    device->ops->close(device);
}

static void expect_nothing_new(const struct tally *before, int shards, uint32_t step)
{
    struct tally now = tally_now();
    cr_assert_gt(now.runs, before->runs);
    cr_assert_eq(now.buffers, before->buffers, "%d shards: step %u takes %llu buffers", shards,
                 step, (unsigned long long)(now.buffers - before->buffers));
    cr_assert_eq(now.new_sets, before->new_sets, "%d shards: step %u has other places", shards,
                 step);
}

/* ---- alone ---- */

static void train_alone(int shards)
{
    struct bench_job job;
    struct gm_local *local;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, shards);
    struct gm_device *device = device_open();
    cr_assert_eq(gm_local_new(&job.composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "%s", err.text);
    for (uint32_t step = 0; step < STEPS; step++) {
        struct tally before = tally_now();
        if (step % 2 == 0)
            cr_assert_eq(gm_local_evaluate(local, &err), GM_OK, "%s", err.text);
        cr_assert_eq(gm_local_step(local, &err), GM_OK, "%s", err.text);
        if (step >= SETTLED)
            expect_nothing_new(&before, shards, step);
    }
    gm_local_free(local);
    device_close(device);
    bench_job_close(&job);
}

Test(steps, training_alone_asks_for_no_memory_once_it_runs)
{
    static const int shards[] = {1, 2, 4, 9};
    for (size_t i = 0; i < sizeof shards / sizeof *shards; i++)
        train_alone(shards[i]);
}

/* ---- on the market ---- */

struct market {
    struct bench_job job;
    struct gm_executor *worker, *house;
    struct gm_hash *state;
    uint64_t fetched; /* tensors */
};

static enum gm_status program_read(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    struct market *market = ctx;
    uint64_t size_bytes;
    cr_assert(gm_blob_store_has(market->job.store, name, &size_bytes));
    uint8_t *room = gm_buf_extend(out, size_bytes);
    cr_assert_not_null(room);
    return gm_blob_store_read(market->job.store, name, 0, room, size_bytes, err);
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct market *market = ctx;
    market->fetched += offset_bytes == 0;
    return gm_blob_store_read(market->job.store, root, offset_bytes, out, size_bytes, err);
}

static enum gm_status data_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct market *market = ctx;
    return gm_blob_store_read(market->job.store, root, offset_bytes, out, size_bytes, err);
}

static void upload(struct market *market, struct gm_executor *executor,
                   const struct gm_task_output *output)
{
    struct gm_tile_layout layout;
    struct gm_hash root;
    struct gm_error err = {.status = GM_OK};
    if (gm_blob_store_has(market->job.store, &output->root, NULL))
        return;
    cr_assert_eq(gm_tile_layout_init(&layout, 4, output->desc.rank, output->desc.dims, &err),
                 GM_OK);
    uint8_t *blob = gm_mem_new(layout.blob_bytes, 1);
    cr_assert_eq(gm_executor_read_blob(executor, &output->root, 0, blob, layout.blob_bytes, &err),
                 GM_OK, "%s", err.text);
    struct gm_bytes bytes = {blob, layout.blob_bytes};
    cr_assert_eq(gm_blob_store_put(market->job.store, bytes, &root, &err), GM_OK, "%s", err.text);
    gm_mem_free(blob);
}

/* The roots of the outputs, which are uploaded and let go. */
static void task_run(struct market *market, struct gm_executor *executor, struct gm_task_id id,
                     const struct gm_hash *inputs, size_t input_count, struct gm_hash *outputs)
{
    struct gm_task task;
    struct gm_task_result result;
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_graph_task(&market->job.composed.recipe, &market->job.composed.programs, id,
                               inputs, input_count, &task),
                 GM_OK);
    cr_assert_eq(gm_executor_run(executor, &task, &result, &err), GM_OK, "%s", err.text);
    gm_task_fini(&task);
    for (uint32_t i = 0; i < result.output_count; i++) {
        upload(market, executor, &result.outputs[i]);
        outputs[i] = result.outputs[i].root;
    }
    gm_task_result_drop(executor, &result);
}

/* From the gradients of all shards, which the update adds up itself, to the next state. */
static void trusted_work(struct market *market, uint32_t step, const struct gm_hash *gradients)
{
    const struct gm_recipe *recipe = &market->job.composed.recipe;
    const size_t gradient_count =
        (size_t)recipe->shard_count * (recipe->param_count + GM_OUTPUT_GRADIENTS);
    const size_t count = recipe->state_count + gradient_count;
    struct gm_hash *tensors = gm_mem_new(count, sizeof *tensors);
    memcpy(tensors, market->state, recipe->state_count * sizeof *tensors);
    memcpy(tensors + recipe->state_count, gradients, gradient_count * sizeof *tensors);
    task_run(market, market->house, (struct gm_task_id){GM_TASK_UPDATE, step, 0, 0}, tensors, count,
             market->state);
    gm_mem_free(tensors);
}

static void market_open(struct market *market, struct gm_device *device, int shards)
{
    struct gm_task_source source = {
        .ctx = market, .program = program_read, .read = tensor_read, .data = data_read};
    *market = (struct market){.worker = NULL};
    bench_job_open(&market->job, shards);
    cr_assert_eq(gm_executor_new(device, &source, true, &market->worker, NULL), GM_OK);
    cr_assert_eq(gm_executor_new(device, &source, true, &market->house, NULL), GM_OK);
    gm_executor_set_keeping(market->house, false);
    size_t state_count = market->job.composed.recipe.state_count;
    market->state = gm_mem_new(state_count + GM_UPDATE_FIGURES, sizeof *market->state);
    task_run(market, market->house, (struct gm_task_id){.kind = GM_TASK_INIT}, NULL, 0,
             market->state);
}

static void market_close(struct market *market)
{
    gm_mem_free(market->state);
    gm_executor_free(market->worker);
    gm_executor_free(market->house);
    bench_job_close(&market->job);
}

/* A house worker takes in what it gave out: that it still has. */
Test(steps, workers_ask_for_no_memory_once_they_run_and_fetch_what_they_did_not_make)
{
    enum { SHARDS = 3 };
    struct market market;
    struct gm_device *device = device_open();
    market_open(&market, device, SHARDS);
    const struct gm_recipe *recipe = &market.job.composed.recipe;
    uint32_t outputs = recipe->param_count + GM_OUTPUT_GRADIENTS;
    struct gm_hash *gradients = gm_mem_new((size_t)SHARDS * outputs, sizeof *gradients);
    for (uint32_t step = 0; step < STEPS; step++) {
        struct tally before = tally_now();
        market.fetched = 0;
        for (uint32_t i = 0; i < SHARDS; i++)
            task_run(&market, market.worker, (struct gm_task_id){GM_TASK_GRADIENT, step, 0, i},
                     market.state, recipe->param_count, gradients + (size_t)i * outputs);
        cr_assert_le(market.fetched, recipe->param_count, "weights travel once a step");
        market.fetched = 0;
        trusted_work(&market, step, gradients);
        if (step < SETTLED)
            continue;
        cr_assert_le(market.fetched, SHARDS * outputs, "gradients, and not the state");
        expect_nothing_new(&before, SHARDS, step);
    }
    gm_mem_free(gradients);
    market_close(&market);
    device_close(device);
}
