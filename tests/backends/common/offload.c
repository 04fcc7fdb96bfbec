#include "offload.h"

#include <stdio.h>
#include <string.h>

#include "backends/registry.h"
#include "gm_test.h"

enum { TENSOR_BYTES = 4 * OFFLOAD_COUNT, TENSORS = 1 + OFFLOAD_LAYERS };

static gm_value copy(struct gm_builder *b, gm_value x)
{
    return gm_builder_node(b, GM_OP_COPY, 1, &x, NULL, 0, NULL);
}

static gm_value residual_layer_add(struct gm_builder *b, gm_value x, gm_value weight,
                                   gm_value residual)
{
    gm_value y = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, weight}, (uint64_t[]){0, 0, 0},
                                 0, NULL);
    return gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){y, residual}, NULL, 0, NULL);
}

/* Builds a forward and a backward pass through the layers. Each weight is fetched one layer ahead,
   and each layer's result is saved to the host going forward and fetched going backward. */
static struct gm_program *program_make(void)
{
    struct gm_builder *b = gm_builder_new();
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){OFFLOAD_SIDE, OFFLOAD_SIDE});
    gm_value in[TENSORS];
    gm_value out[TENSORS];
    char name[16];
    for (int i = 0; i < TENSORS; i++) {
        (void)snprintf(name, sizeof name, "in%d", i);
        in[i] = gm_builder_input(b, GM_SOURCE_TENSOR, name, desc);
    }
    gm_value x = in[0];
    gm_value next = copy(b, in[1]);
    for (int i = 1; i < TENSORS; i++) {
        const gm_value weight = next;
        next = copy(b, in[i < OFFLOAD_LAYERS ? i + 1 : i]);
        x = residual_layer_add(b, x, weight, x);
        out[i] = copy(b, x);
    }
    for (int i = OFFLOAD_LAYERS; i > 0; i--) {
        const gm_value weight = next;
        const gm_value saved = copy(b, out[i]);
        next = i > 1 ? copy(b, in[i - 1]) : GM_VALUE_NONE;
        x = residual_layer_add(b, x, weight, saved);
    }
    out[0] = x;
    for (int j = 0; j < TENSORS; j++) {
        (void)snprintf(name, sizeof name, "out%d", j);
        gm_builder_output(b, name, out[j]);
    }
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].op == GM_OP_COPY)
            program->nodes[n].commit = 0;
    }
    return program;
}

void offload_init(struct offload *o, struct gm_device *device)
{
    const struct gm_device_ops *ops = device->ops;
    struct gm_error err = {0};
    *o = (struct offload){.device = device, .program = program_make()};
    cr_assert_eq(gm_plan_new(o->program, GM_TRACE_NONE, &o->plan, &err), GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < 2 * TENSORS; i++) {
        const uint32_t t = i % TENSORS;
        struct gm_buffer **buffer = i < TENSORS ? &o->inputs[t] : &o->outputs[t];
        o->plan->values[i < TENSORS ? t : o->program->outputs[t].value].host = t > 0;
        enum gm_status status =
            (t > 0 ? ops->host_buffer_new : ops->buffer_new)(device, TENSOR_BYTES, buffer, &err);
        cr_assert_eq(status, GM_OK, "%s", err.text);
    }
    cr_assert_eq(ops->prepare(device, o->plan, GM_PROFILE_EXACT, NULL, &o->prepared, &err), GM_OK,
                 "%s", err.text);
}

void offload_fini(struct offload *o)
{
    o->device->ops->prepared_free(o->prepared);
    for (int t = 0; t < TENSORS; t++) {
        o->device->ops->buffer_free(o->inputs[t]);
        o->device->ops->buffer_free(o->outputs[t]);
    }
    gm_plan_free(o->plan);
    gm_program_free(o->program);
}

static void random_inputs_run(struct offload *o, uint32_t seed,
                              uint32_t out[TENSORS][OFFLOAD_COUNT])
{
    const struct gm_device_ops *ops = o->device->ops;
    struct gm_error err = {0};
    for (int t = 0; t < TENSORS; t++) {
        float x[OFFLOAD_COUNT];
        for (int i = 0; i < OFFLOAD_COUNT; i++) {
            seed = seed * 1664525U + 1013904223U;
            x[i] = (float)(int32_t)seed * 0x1p-33F;
        }
        cr_assert_eq(ops->write(o->inputs[t], 0, x, sizeof x, &err), GM_OK, "%s", err.text);
    }
    cr_assert_eq(ops->run(o->prepared, o->inputs, o->outputs, &err), GM_OK, "%s", err.text);
    for (int t = 0; t < TENSORS; t++)
        cr_assert_eq(ops->read(o->outputs[t], 0, out[t], TENSOR_BYTES, &err), GM_OK, "%s",
                     err.text);
}

bool offload_agrees(struct offload *o, uint32_t seed)
{
    const struct gm_device_options options = {.thread_count = 1,
                                              .host_memory_bytes = OFFLOAD_HOST_BYTES};
    uint32_t got[TENSORS][OFFLOAD_COUNT];
    uint32_t want[TENSORS][OFFLOAD_COUNT];
    struct gm_device_list list = {0};
    struct gm_device *cpu = NULL;
    struct offload reference;
    cr_assert_eq(gm_backend_probe("cpu", &list, NULL), GM_OK);
    cr_assert_eq(gm_backend_find("cpu")->open(&list.devices[0], &options, &cpu, NULL), GM_OK);
    offload_init(&reference, cpu);
    random_inputs_run(&reference, seed, want);
    offload_fini(&reference);
    cpu->ops->close(cpu);
    random_inputs_run(o, seed, got);
    return memcmp(got, want, sizeof got) == 0;
}

void offload_stretches_check(struct offload *o)
{
    const struct gm_device_ops *ops = o->device->ops;
    const uint32_t mark[OFFLOAD_COUNT] = {1, 2, 3};
    uint32_t last[OFFLOAD_COUNT];
    atomic_bool stop = false;
    o->device->stop = &stop;
    o->device->stretch_flops = gm_program_operations(o->program) / 5;
    for (uint32_t seed = 0; seed < 3; seed++) {
        atomic_store(&stop, false);
        cr_assert(offload_agrees(o, seed), "run %u", seed);
        atomic_store(&stop, true);
        cr_assert_eq(ops->write(o->outputs[0], 0, mark, sizeof mark, NULL), GM_OK);
        cr_assert_eq(ops->run(o->prepared, o->inputs, o->outputs, NULL), GM_CANCELLED);
        cr_assert_eq(ops->wait(o->device, NULL), GM_OK);
        cr_assert_eq(ops->read(o->outputs[0], 0, last, sizeof last, NULL), GM_OK);
        cr_assert_arr_eq(last, mark, sizeof mark);
    }
    o->device->stop = NULL;
}
