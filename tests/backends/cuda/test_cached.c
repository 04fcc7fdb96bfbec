/* Compares CUDA attention over a KV cache with the CPU, at the lengths where its sums are split: at
   tiles, at segments of 1,024 keys and at blocks of 4,096. Conformance cases would be too slow at
   these lengths. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "kernels/num/span.h"
#include "kit.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

enum { TOKENS = 4, KEYS = 4200, ROWS = 4400, HEADS = 3, HEAD_DIM = 24 };
enum { Q, CACHE, SPANS, INPUTS };

static const uint32_t SPANS_GIVEN[TOKENS][GM_SPAN_WORDS] = {
    {KEYS, 1001, 3300, 7}, {0, 0, 0, 0}, {1025, 1001, 3300, 20}, {1, 0, 0, 4399}};

/* Fills a KV cache with random values. Rows that no token attends to hold NaN, as uninitialized
   memory may. */
static void cache_fill(struct gm_draw *draw, struct gm_tensor *cache, uint32_t window)
{
    const uint64_t cols = cache->desc.dims[1];
    uint32_t *words = memset(cache->data, 0xff, gm_tensor_size_bytes(&cache->desc));
    for (uint32_t token = 0; token < TOKENS; token++) {
        const struct gm_span span = gm_span_of(SPANS_GIVEN[token], 0, window);
        for (uint32_t key = span.first; key < span.end; key++) {
            /* Each word has magnitudes from 1/8 to 2, whether it is read as one f32 or as two
               bf16. */
            for (uint64_t i = 0; i < cols; i++)
                words[gm_span_row(&span, key) * cols + i] =
                    ((uint32_t)gm_draw_range(draw, 0, UINT32_MAX) & 0x81ff81ff) | 0x3e003e00;
        }
    }
}

static void cache_kernel_launch_count(void *count, const char *name, uint64_t start_ns,
                                      uint64_t end_ns)
{
    (void)start_ns, (void)end_ns;
    *(int *)count += strstr(name, "cached_tile") != NULL || strstr(name, "tensor_cached") != NULL;
}

static void case_check(struct gm_device *const devices[2], enum gm_profile profile, uint32_t window)
{
    const struct gm_tensor_desc descs[INPUTS] = {
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){TOKENS, 1, HEADS * HEAD_DIM}),
        gm_tensor_desc_make(
            GM_DTYPE_U32, 2,
            (uint64_t[]){ROWS, profile == GM_PROFILE_EXACT ? 2 * HEAD_DIM : HEAD_DIM}),
        gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){TOKENS, GM_SPAN_WORDS})};
    const uint64_t attrs[GM_OP_ATTRS_MAX] = {HEADS, 1, gm_attr_from_f32(0.2F), window, KEYS};
    struct gm_draw draw = {.seed = window};
    struct gm_tensor inputs[INPUTS], outputs[2];
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    gm_value in[INPUTS];
    int count = 0;
    for (int i = 0; i < INPUTS; i++) {
        cr_assert_eq(gm_host_tensor_new(&descs[i], &inputs[i], NULL), GM_OK);
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR,
                                 (const char *[]){"q", "cache", "spans"}[i], descs[i]);
    }
    gm_draw_fill(&draw, &inputs[Q], GM_FILL_NORMAL, 0);
    cache_fill(&draw, &inputs[CACHE], window);
    memcpy(inputs[SPANS].data, SPANS_GIVEN, sizeof SPANS_GIVEN);
    gm_builder_output(
        builder, "o",
        gm_builder_planned(builder, GM_OP_ATTENTION_CACHED, INPUTS, in, attrs, descs[Q]));
    cr_assert_eq(gm_builder_finish(builder, &program, NULL), GM_OK);
    gm_program_profile_set(program, profile);
    devices[0]->watch =
        &(struct gm_device_watch){.ctx = &count, .kernel = cache_kernel_launch_count};
    for (int i = 0; i < 2; i++)
        cr_assert_eq(gm_host_run(devices[i], program, profile,
                                 &(struct gm_exec_args){.iterations = 1}, inputs, &outputs[i],
                                 NULL),
                     GM_OK);
    devices[0]->watch = NULL;
    cr_assert_eq(count, 2, "the plain kernels have run");
    cr_assert_eq(memcmp(outputs[0].data, outputs[1].data, gm_tensor_size_bytes(&descs[Q])), 0,
                 "%s, window %u", gm_profile_name(profile), window);
    gm_host_tensors_fini(inputs, INPUTS);
    gm_host_tensors_fini(outputs, 2);
    gm_program_free(program);
}

static void card_check(const char *capability, enum gm_profile profile)
{
    cr_assert_eq(setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1), 0);
    struct gm_device *const devices[2] = {cuda_open(NULL), reference_open()};
    case_check(devices, profile, 0);
    case_check(devices, profile, 37);
    case_check(devices, profile, 301);
    for (int i = 0; i < 2; i++)
        devices[i]->ops->close(devices[i]);
}

Test(cuda_cached, in_f32)
{
    card_check("75", GM_PROFILE_EXACT);
}

Test(cuda_cached, on_the_tensor_cores_of_ada)
{
    card_check("89", GM_PROFILE_TENSOR24);
}

Test(cuda_cached, on_the_tensor_cores_of_hopper)
{
    card_check("90", GM_PROFILE_TENSOR25);
}
