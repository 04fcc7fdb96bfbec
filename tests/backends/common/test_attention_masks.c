/* Tests attention with the operand `first` (each query's first visible key) on the kernels that
   skip masked tiles. The sequences are long enough to skip whole segments and blocks, which would
   be too slow for the conformance suite's reference. */
#include <math.h>
#include <string.h>

#include "devices.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "training/conformance/host_run.h"

enum { Q, K, V, D_O, FIRST, INPUTS, OUTPUTS = 6 };

struct shape {
    uint64_t batch, t_count, heads, head_dim;
    uint32_t (*first)(uint32_t query);
};

static uint32_t window_first_key(uint32_t query)
{
    return query < 70 ? 0 : query - 70;
}

static uint32_t documents_first_key(uint32_t query)
{
    return query - query % 171;
}

/* Returns a query's first visible key. Most queries see only themselves, and a few reach back over
   tiles that no neighbor sees. */
static uint32_t scattered_first_key(uint32_t query)
{
    return query % 2111 == 2110 ? 3 : query % 301 == 300 ? query - 200 : UINT32_MAX - query;
}

/* Mixes the mask of scattered_first_key() with short documents. A query that sees one key has a dq
   of zero, so with that mask alone, bf16's rounding errors would be measured against almost
   nothing. */
static uint32_t uneven_first_key(uint32_t query)
{
    return query % 301 == 300 || query % 7 == 0 ? scattered_first_key(query) : query - query % 37;
}

static struct gm_program *program_of(const struct shape *s)
{
    static const char *const inputs[INPUTS] = {"q", "k", "v", "do", "first"};
    static const char *const outputs[OUTPUTS] = {"o", "m", "l", "dq", "dk", "dv"};
    const uint64_t attrs[] = {s->heads, 1, 1, gm_attr_from_f32(0.3f)};
    struct gm_builder *builder = gm_builder_new();
    gm_value in[INPUTS];
    for (int i = 0; i < INPUTS; i++) {
        const uint64_t dims[] = {s->batch, s->t_count,
                                 (i == K || i == V ? 1 : s->heads) * s->head_dim};
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, inputs[i],
                                 i == FIRST ? gm_tensor_desc_make(GM_DTYPE_U32, 2, dims)
                                            : gm_tensor_desc_make(GM_DTYPE_F32, 3, dims));
    }
    gm_value o = gm_builder_node(builder, GM_OP_ATTENTION, 4,
                                 (gm_value[]){in[Q], in[K], in[V], in[FIRST]}, attrs, 0, NULL);
    const gm_value all[] = {in[Q], in[K], in[V], o, o + 1, o + 2, in[D_O], in[FIRST]};
    gm_value dq = gm_builder_node(builder, GM_OP_ATTENTION_GRAD, 8, all, attrs, 0, NULL);
    for (uint32_t j = 0; j < OUTPUTS; j++)
        gm_builder_output(builder, outputs[j], j < 3 ? o + j : dq + j - 3);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Fills the inputs with random values, and gives each sample a different mask. */
static void random_inputs_make(const struct shape *s, const struct gm_program *program,
                               struct gm_tensor *in)
{
    uint32_t seed = 1;
    for (int i = 0; i < INPUTS; i++) {
        const uint64_t count = gm_tensor_count(&program->inputs[i].desc);
        in[i] = (struct gm_tensor){program->inputs[i].desc, gm_mem_new(count, 4)};
        for (uint64_t n = 0; n < count; n++) {
            seed = seed * 1664525u + 1013904223u;
            if (i == FIRST)
                ((uint32_t *)in[i].data)[n] =
                    s->first((uint32_t)(n % s->t_count)) + 9 * (uint32_t)(n / s->t_count);
            else
                ((float *)in[i].data)[n] = (float)(int32_t)seed * 0x1p-31f;
        }
    }
}

static void run(struct gm_device *device, const struct gm_program *program, enum gm_profile profile,
                const struct gm_tensor *in, struct gm_tensor *out)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_error err = {0};
    cr_assert_eq(gm_host_run(device, program, profile, &args, in, out, &err), GM_OK, "%s",
                 err.text);
}

/* Returns whether no element is off by more than a fiftieth of the largest, which is the tolerance
   for bf16 operands. */
static bool is_near(const struct gm_tensor *want, const struct gm_tensor *got)
{
    const float *x = want->data, *y = got->data;
    float most = 0.0f, worst = 0.0f;
    for (uint64_t i = 0; i < gm_tensor_count(&want->desc); i++) {
        most = fmaxf(most, fabsf(x[i]));
        worst = fmaxf(worst, fabsf(x[i] - y[i]));
    }
    return worst <= 0.02f * most;
}

static void shape_check(struct gm_device *device, enum gm_profile profile, const struct shape *s)
{
    struct gm_device *cpu = test_cpu_open(NULL, 1);
    struct gm_program *program = program_of(s);
    struct gm_tensor in[INPUTS], want[OUTPUTS], got[OUTPUTS];
    random_inputs_make(s, program, in);
    run(cpu, program, GM_PROFILE_EXACT, in, want);
    run(device, program, profile, in, got);
    for (int j = 0; j < OUTPUTS; j++) {
        cr_expect(profile == GM_PROFILE_FAST
                      ? is_near(&want[j], &got[j])
                      : memcmp(want[j].data, got[j].data, gm_tensor_size_bytes(&want[j].desc)) == 0,
                  "%s of %u tokens", program->outputs[j].name, (unsigned)s->t_count);
        gm_mem_free(want[j].data);
        gm_mem_free(got[j].data);
    }
    for (int i = 0; i < INPUTS; i++)
        gm_mem_free(in[i].data);
    gm_program_free(program);
    cpu->ops->close(cpu);
}

static void check_backend(const char *backend, enum gm_profile profile, const struct shape *shapes,
                          size_t count)
{
    struct test_devices devices;
    test_devices_of(backend, true, &devices);
    for (uint32_t d = 0; d < devices.count; d++) {
        if (devices.devices[d].level != NULL && strcmp(devices.devices[d].level, "plain") == 0)
            continue;
        struct gm_device *device = test_device_open(&devices.devices[d]);
        if (!device->profiles[profile])
            cr_skip_test("the device does not offer the profile");
        for (size_t i = 0; i < count; i++)
            shape_check(device, profile, &shapes[i]);
        device->ops->close(device);
    }
}

static const struct shape EXACT[] = {
    {1, 4300, 1, 32, window_first_key},    {2, 1300, 2, 32, documents_first_key},
    {1, 4300, 1, 32, scattered_first_key}, {2, 330, 2, 256, window_first_key},
    {1, 330, 1, 96, scattered_first_key},
};

Test(attention_masks, opencl_is_exact)
{
    check_backend("opencl", GM_PROFILE_EXACT, EXACT, sizeof EXACT / sizeof *EXACT);
}

Test(attention_masks, cuda_is_exact)
{
    check_backend("cuda", GM_PROFILE_EXACT, EXACT, sizeof EXACT / sizeof *EXACT);
}

Test(attention_masks, cuda_is_near_in_fast)
{
    static const struct shape shapes[] = {{2, 330, 2, 64, window_first_key},
                                          {1, 530, 1, 64, documents_first_key},
                                          {1, 640, 1, 64, uneven_first_key}};
    check_backend("cuda", GM_PROFILE_FAST, shapes, sizeof shapes / sizeof *shapes);
}
