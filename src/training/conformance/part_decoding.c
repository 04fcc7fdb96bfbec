/* Tests attention over a KV cache, which other tests miss because no task contains it. Each token
   of a sequence is one row of the batch, and must match the reference's causal attention bit for
   bit. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "kernels/num/span.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"
#include "training/conformance/suite.h"

enum { CASES_QUICK = 4, CASES_FULL = 40, TOKENS_MAX = 100 };
enum { Q, K, V, SPANS, INPUT_COUNT };

struct trial {
    uint64_t tokens, heads, kv_heads, head_dim;
    uint64_t window; /* the sliding window, or 0 if a token sees all earlier keys */
    char text[128];
    struct gm_tensor inputs[INPUT_COUNT], want;
    struct gm_program *training, *decoding;
};

/* Places the prompt's keys after the answer's in the cache, so that the kernel has to read two
   separate ranges of rows. */
static void attention_spans_fill(uint32_t *words, uint32_t tokens, uint32_t prompt)
{
    for (uint32_t t = 0; t < tokens; t++, words += GM_SPAN_WORDS) {
        words[GM_SPAN_END] = t + 1;
        words[GM_SPAN_SHARED] = prompt;
        words[GM_SPAN_SHARED_ROW] = tokens - prompt;
        words[GM_SPAN_OWN_ROW] = 0;
    }
}

static enum gm_status inputs_draw(struct trial *t, uint64_t seed, struct gm_error *err)
{
    struct gm_draw draw = {.seed = seed};
    t->tokens = gm_draw_range(&draw, 2, TOKENS_MAX);
    t->kv_heads = gm_draw_range(&draw, 1, 2);
    t->heads = t->kv_heads * gm_draw_range(&draw, 1, 3);
    t->head_dim = 8 * gm_draw_range(&draw, 1, 8);
    if (seed % 4 == 3) { /* Use more heads and dimensions than fit in one tile of the GPU kernel. */
        t->tokens = t->tokens / 8 + 2;
        t->heads = t->kv_heads * 9;
        t->head_dim += 64;
    }
    t->window = seed % 2 == 0 ? 0 : gm_draw_range(&draw, 1, t->tokens - 1);
    (void)snprintf(t->text, sizeof t->text,
                   "seed %" PRIu64 ", %" PRIu64 " tokens, %" PRIu64 " heads of %" PRIu64
                   ", window %" PRIu64,
                   seed, t->tokens, t->heads, t->head_dim, t->window);
    for (int i = Q; i <= V; i++) {
        const uint64_t dims[] = {1, t->tokens, (i == Q ? t->heads : t->kv_heads) * t->head_dim};
        const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 3, dims);
        GM_TRY(gm_host_tensor_new(&desc, &t->inputs[i], err));
        gm_draw_fill(&draw, &t->inputs[i], GM_FILL_NORMAL, 0);
    }
    const struct gm_tensor_desc spans =
        gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){t->tokens, GM_SPAN_WORDS});
    GM_TRY(gm_host_tensor_new(&spans, &t->inputs[SPANS], err));
    attention_spans_fill(t->inputs[SPANS].data, (uint32_t)t->tokens,
                         (uint32_t)gm_draw_range(&draw, 1, t->tokens - 1));
    return GM_OK;
}

static gm_value cached_attention_add(struct gm_builder *builder, const struct trial *t,
                                     const gm_value in[static INPUT_COUNT], uint64_t scale,
                                     bool halves)
{
    const uint64_t dims[] = {t->tokens, t->kv_heads * t->head_dim * (halves ? 1 : 2)};
    const gm_value cache =
        gm_builder_planned(builder, GM_OP_CACHE_WRITE, 3, &in[K], (uint64_t[GM_OP_ATTRS_MAX]){0},
                           gm_tensor_desc_make(GM_DTYPE_U32, 2, dims));
    return gm_builder_planned(
        builder, GM_OP_ATTENTION_CACHED, 3, (gm_value[]){in[Q], cache, in[SPANS]},
        (uint64_t[GM_OP_ATTRS_MAX]){t->heads, t->kv_heads, scale, t->window, t->tokens},
        t->inputs[Q].desc);
}

static gm_value causal_attention_add(struct gm_builder *builder, const struct trial *t,
                                     const gm_value in[static INPUT_COUNT], uint64_t scale)
{
    const gm_value offsets =
        gm_builder_node(builder, GM_OP_IOTA, 0, NULL, &t->tokens, 2, (uint64_t[]){1, t->tokens});
    const gm_value first =
        gm_builder_node(builder, GM_OP_FIRST_KEYS, 1, &offsets, &t->window, 0, NULL);
    return gm_builder_node(builder, GM_OP_ATTENTION, 4, (gm_value[]){in[Q], in[K], in[V], first},
                           (uint64_t[]){t->heads, t->kv_heads, 1, scale}, 0, NULL);
}

static enum gm_status program_make(const struct trial *t, enum gm_profile profile, bool cached,
                                   struct gm_program **out, struct gm_error *err)
{
    static const char *const names[INPUT_COUNT] = {"q", "k", "v", "spans"};
    const uint64_t scale = gm_attr_from_f32(1 / sqrtf((float)t->head_dim));
    gm_value in[INPUT_COUNT];
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for a case of decoding");
    for (int i = 0; i < INPUT_COUNT; i++)
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, names[i], t->inputs[i].desc);
    gm_builder_output(builder, "o",
                      cached
                          ? cached_attention_add(builder, t, in, scale, gm_profile_tc(profile) != 0)
                          : causal_attention_add(builder, t, in, scale));
    GM_TRY(gm_builder_finish(builder, out, err));
    gm_program_profile_set(*out, profile);
    return GM_OK;
}

static void device_output_compare(struct gm_suite *suite, uint32_t subject, const struct trial *t)
{
    struct gm_conformance_result result = {.name = "decoding", .text = t->text};
    struct gm_error fault = {0};
    struct gm_tensor got;
    const enum gm_status status =
        gm_host_run(suite->subjects[subject].device, t->decoding, suite->options->profile,
                    &(struct gm_exec_args){.iterations = 1}, t->inputs, &got, &fault);
    if (status != GM_OK && status != GM_DIVERGED) {
        gm_suite_report_broken(suite, subject, result.name, t->text, &fault);
        return;
    }
    gm_suite_compare_all(&result, t->decoding, &t->want, &got);
    gm_suite_report(suite, subject, &result);
    gm_host_tensors_fini(&got, 1);
}

static enum gm_status trial_run(struct gm_suite *suite, struct trial *t, struct gm_error *err)
{
    GM_TRY(inputs_draw(t, suite->options->seed * 1000 + suite->index, err));
    GM_TRY(program_make(t, suite->options->profile, false, &t->training, err));
    GM_TRY(program_make(t, suite->options->profile, true, &t->decoding, err));
    GM_TRY(gm_host_run(suite->reference, t->training, GM_PROFILE_EXACT,
                       &(struct gm_exec_args){.iterations = 1}, t->inputs, &t->want, err));
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            device_output_compare(suite, i, t);
    }
    return GM_OK;
}

enum gm_status gm_suite_decoding(struct gm_suite *suite, struct gm_error *err)
{
    if (!gm_suite_wants(suite, "decoding"))
        return GM_OK;
    suite->count = suite->options->scale == GM_CONFORMANCE_QUICK ? CASES_QUICK : CASES_FULL;
    for (; suite->index < suite->count; suite->index++) {
        struct trial t = {0};
        GM_TRY(gm_suite_go_on(suite, err));
        const enum gm_status status = trial_run(suite, &t, err);
        gm_host_tensors_fini(t.inputs, INPUT_COUNT);
        gm_host_tensors_fini(&t.want, 1);
        gm_program_free(t.training);
        gm_program_free(t.decoding);
        GM_TRY(status);
    }
    return GM_OK;
}
