/* Copies between host and GPU memory overlap with kernels, and must work in any order that their
   CUDA events allow. */
#include <stdlib.h>

#include "../common/offload.h"
#include "backends/cuda/prepared.h"
#include "gm_test.h"
#include "kit.h"

static struct gm_steps *gpu_offload_open(struct offload *o, const char *order)
{
    const struct gm_device_options options = {.level = "plain",
                                              .host_memory_bytes = OFFLOAD_HOST_BYTES};
    struct gm_device_list list = {0};
    struct gm_device *device = NULL;
    cr_assert_eq(setenv("GM_FAKE_CUDA_ORDER", order, 1), 0);
    cr_assert_eq(gm_backend_probe("cuda", &list, NULL), GM_OK);
    cr_assert(list.devices[0].discrete);
    cr_assert_eq(gm_backend_find("cuda")->open(&list.devices[0], &options, &device, NULL), GM_OK);
    offload_init(o, device);
    return &((struct gm_cuda_prepared *)o->prepared)->steps;
}

static void gpu_offload_close(struct offload *o)
{
    offload_fini(o);
    o->device->ops->close(o->device);
}

static void on_operation_count(void *ctx, const struct gm_program *program, uint32_t node,
                               uint64_t start_ns, uint64_t end_ns)
{
    (void)program, (void)node, (void)start_ns, (void)end_ns;
    ++*(uint32_t *)ctx;
}

Test(cuda_offload, every_order_gives_the_same_bits_launched_replayed_and_watched)
{
    static const char *const orders[] = {"lazy", "copies", "eager", "1", "2", "3"};
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        struct offload o;
        gpu_offload_open(&o, orders[i]);
        const uint64_t graphs = cuda_counter("graphs");
        for (uint32_t seed = 0; seed < 3; seed++)
            cr_assert(offload_agrees(&o, seed), "order %s, run %u", orders[i], seed);
        cr_assert_eq(cuda_counter("graphs"), graphs + 2);
        uint32_t operations = 0;
        const struct gm_device_watch watch = {.ctx = &operations, .operation = on_operation_count};
        o.device->watch = &watch;
        cr_assert(offload_agrees(&o, 3), "order %s, watched", orders[i]);
        cr_assert_eq(operations, 4 * OFFLOAD_LAYERS);
        cr_assert_eq(cuda_counter("gm_k_copy_f32"), 0);
        gpu_offload_close(&o);
    }
}

Test(cuda_offload, a_weight_travels_while_a_matmul_runs)
{
    struct offload o;
    const struct gm_steps *steps = gpu_offload_open(&o, "lazy");
    cr_assert_eq(steps->transfer_count, 4 * OFFLOAD_LAYERS);
    for (uint32_t t = 1; t < steps->transfer_count; t++) {
        const struct gm_transfer_step *transfer = &steps->transfers[t];
        bool beside = transfer->source >= o.program->input_count;
        for (uint32_t n = transfer->start; n < transfer->due; n++)
            beside = beside || o.program->nodes[n].op == GM_OP_MATMUL;
        /* The exception is where the backward pass begins: there a saved activation is needed at
           once, and waits for all earlier copies. */
        cr_assert(beside || t == 2 * OFFLOAD_LAYERS - 1, "transfer %u", t);
    }
    gpu_offload_close(&o);
}

Test(cuda_offload, the_fake_driver_shows_a_missing_wait)
{
    for (int early = 0; early < 2; early++) {
        struct offload o;
        struct gm_steps *steps = gpu_offload_open(&o, early ? "copies" : "lazy");
        for (uint32_t t = 0; t < steps->transfer_count; t++) {
            struct gm_transfer_step *transfer = &steps->transfers[t];
            if (early)
                transfer->start -= transfer->start > 0;
            else
                transfer->due += transfer->due < o.program->node_count;
        }
        cr_assert_not(offload_agrees(&o, 1), "launched, early: %d", early);
        cr_assert_not(offload_agrees(&o, 2), "as a graph, early: %d", early);
        gpu_offload_close(&o);
    }
}

Test(cuda_offload, a_long_run_can_be_stopped_between_its_stretches)
{
    static const char *const orders[] = {"lazy", "copies", "eager", "1"};
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        struct offload o;
        (void)gpu_offload_open(&o, orders[i]);
        offload_stretches_check(&o);
        gpu_offload_close(&o);
    }
}
