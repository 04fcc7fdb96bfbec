/* Tests tensors that the executor keeps in host memory. Device and host each have their own limit,
   and a tensor moves between them without being fetched again. */
#include "gm_test.h"

#include "backends/registry.h"
#include "blobs.h"
#include "training/executor/state.h"

enum { SIDE = 512, COUNT = SIDE * SIDE, TENSOR_BYTES = 4 * COUNT, TENSORS = 4 };

static struct {
    struct blobs blobs;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_input input;
    struct gm_hash roots[TENSORS];
    float data[COUNT];
} the;

/* Opens an executor whose host memory has room for two tensors. */
static void set_up(void)
{
    const struct gm_device_options options = {.thread_count = 1,
                                              .host_memory_bytes = 2 * (uint64_t)TENSOR_BYTES};
    blobs_init(&the.blobs);
    the.input = (struct gm_input){.source = GM_SOURCE_TENSOR, .desc = shape_f32(SIDE, SIDE)};
    for (uint32_t t = 0; t < TENSORS; t++) {
        for (uint32_t i = 0; i < COUNT; i++)
            the.data[i] = (float)(i + t);
        the.roots[t] = blobs_put_tensor(&the.blobs, &the.input.desc, the.data);
    }
    const struct gm_task_source source = blobs_source(&the.blobs);
    cr_assert_eq(gm_device_open("cpu", &options, &the.device, NULL), GM_OK);
    cr_assert_eq(gm_executor_new(the.device, &source, false, &the.executor, NULL), GM_OK);
}

static void tear_down(void)
{
    gm_executor_free(the.executor);
    the.device->ops->close(the.device);
    blobs_fini(&the.blobs);
}

static enum gm_status tensor_load(uint32_t t, bool host)
{
    return gm_executor_load_input(the.executor, &the.roots[t], &the.input, host, NULL);
}

static enum gm_status tensor_move(uint32_t t, bool host)
{
    struct gm_node reader = {.op = GM_OP_RELU, .input_count = 1};
    const struct gm_program program = {
        .input_count = 1, .inputs = &the.input, .node_count = 1, .nodes = &reader};
    return gm_executor_move(the.executor, &the.roots[t], &program, 0, host, NULL);
}

static const struct gm_cached_tensor *cached_tensor_find(uint32_t t)
{
    return gm_tensor_cache_find(&the.executor->tensors, &the.roots[t], &the.input.desc);
}

static void tensor_location_expect(uint32_t t, bool host)
{
    cr_assert_not_null(cached_tensor_find(t));
    cr_assert_eq(cached_tensor_find(t)->buffer->host, host);
    cr_assert_eq(gm_executor_get(the.executor, &the.roots[t], &the.input.desc, the.data, NULL),
                 GM_OK);
    for (uint32_t i = 0; i < COUNT; i += 1001)
        cr_assert_eq(the.data[i], (float)(i + t));
}

Test(executor_host, a_full_host_evicts_only_host_tensors_that_nobody_holds)
{
    set_up();
    cr_assert_eq(tensor_load(0, false), GM_OK);
    gm_executor_release(the.executor, &the.roots[0], &the.input.desc);
    cr_assert_eq(tensor_load(1, true), GM_OK);
    cr_assert_eq(tensor_load(2, true), GM_OK);
    cr_assert_eq(tensor_load(3, true), GM_LIMIT);
    gm_executor_release(the.executor, &the.roots[1], &the.input.desc);
    cr_assert_eq(tensor_load(3, true), GM_OK);
    cr_assert_null(cached_tensor_find(1));
    tensor_location_expect(0, false);
    tensor_location_expect(2, true);
    tensor_location_expect(3, true);
    tear_down();
}

Test(executor_host, a_tensor_moves_with_its_holds_and_frees_its_old_room)
{
    set_up();
    cr_assert_eq(tensor_load(0, false), GM_OK);
    cr_assert_eq(tensor_load(1, true), GM_OK);
    cr_assert_eq(tensor_load(2, true), GM_OK);
    const uint64_t reads = the.blobs.reads;
    cr_assert_eq(tensor_move(0, true), GM_LIMIT);
    tensor_location_expect(0, false);
    cr_assert_eq(tensor_move(1, false), GM_OK);
    cr_assert_eq(tensor_move(0, true), GM_OK);
    tensor_location_expect(0, true);
    tensor_location_expect(1, false);
    cr_assert_eq(the.blobs.reads, reads);
    for (int host = 0; host < 2; host++)
        cr_assert_not(gm_tensor_cache_drop_one(&the.executor->tensors, host, true));
    tear_down();
}
