/* Lists the kernel launches of one program of an 8B QLoRA job or of an exported model for
   bench/gpu/count, as one JSON object per line. The last line has the totals, the market
   simulator's estimate of the time for hashing all tensors, and the copies to and from host memory.
   No kernel is run. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../tests/backends/cuda/traffic.h"
#include "backends/common/transfers.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/profile.h"
#include "training/hw/shape.h"
#include "training/model/programs/train_programs.h"
#include "training/rollout/cache_rows.h"
#include "training/rollout/decode_program.h"
#include "verification/rules/speed.h"

static void launch_print(const struct traffic_launch *launch)
{
    printf("{\"kernel\": \"%s\", \"root\": %s, \"aside\": %s, \"bytes\": %" PRIu64
           ", \"hashed_bytes\": %" PRIu64 ", \"flops\": %" PRIu64
           ", \"node\": %u, \"launches\": %" PRIu64 "}\n",
           gm_kernel_name(launch->step->kernel), launch->step->root ? "true" : "false",
           launch->step->aside ? "true" : "false", launch->bytes, launch->hashed_bytes,
           launch->flops, launch->step->node, launch->launches);
}

static void transfers_print(const struct gm_plan *plan)
{
    struct gm_transfer_step *transfers;
    uint32_t count;
    if (gm_transfers_find(plan, &transfers, &count) != GM_OK)
        abort();
    printf("\"host_bytes\": %" PRIu64 ", \"transfers\": [", plan->host_bytes);
    for (uint32_t i = 0; i < count; i++)
        printf("%s{\"bytes\": %" PRIu64 ", \"start\": %u, \"due\": %u}", i > 0 ? ", " : "",
               transfers[i].size_bytes, transfers[i].start, transfers[i].due);
    printf("]");
    gm_mem_free(transfers);
}

/* Builds a "packed", "grpo" or "check" program. `text` is its shape, as
   ROWS,LENGTH,HEAD,DISTINCT. */
static enum gm_status shaped_program_make(const struct gm_model *model, const char *kind,
                                          const char *text, struct gm_program **out)
{
    uint32_t numbers[4];
    for (int i = 0; i < 4; i++) {
        char *end;
        numbers[i] = (uint32_t)strtoul(text, &end, 10);
        if (*end != (i < 3 ? ',' : '\0'))
            return GM_USAGE;
        text = end + 1;
    }
    const struct gm_packed_shape shape = {.rows = numbers[0],
                                          .length = numbers[1],
                                          .head = numbers[2],
                                          .longest = numbers[1],
                                          .distinct = numbers[3]};
    if (strcmp(kind, "check") == 0)
        return gm_train_rollout_program(model, &(struct gm_rollout_sampling){0, 1, shape.length},
                                        shape.rows, shape.length, out, NULL);
    if (strcmp(kind, "grpo") == 0 && shape.distinct > 0)
        return gm_train_shared_program(model, 1, &shape, out, NULL);
    if (strcmp(kind, "grpo") == 0)
        return gm_train_weighted_program(model, 1, shape.rows, shape.length, out, NULL);
    return gm_train_packed_program(model, NULL, GM_LOSS_WITH_GRADIENTS, &shape, out, NULL);
}

/* Builds the gradient program for all weights of GPT-2 small. */
static enum gm_status gpt2_program_make(uint32_t tokens, struct gm_program **out)
{
    static const char config[] =
        "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,"
        "\"n_embd\":768,\"n_head\":12,\"n_layer\":12}";
    struct gm_json *doc;
    struct gm_model *model = nullptr;
    GM_TRY(gm_json_parse("GPT-2", (struct gm_bytes){(const uint8_t *)config, sizeof config - 1},
                         &doc, nullptr));
    enum gm_status status = gm_model_new(doc, true, &model, nullptr);
    if (status == GM_OK)
        status = gm_train_grad_program(model, tokens / 1024, 1024, out, nullptr);
    gm_model_free(model);
    gm_json_free(doc);
    return status;
}

static enum gm_status model_make(const char *path, struct gm_model **out)
{
    struct gm_error err = {};
    const enum gm_status status =
        path == nullptr ? gm_shape_model_new(&gm_shapes[GM_SHAPE_8B], GM_DTYPE_NF4, out, &err)
                        : gm_model_load(path, false, out, &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "bench_launches: %s\n", err.text);
    return status;
}

/* Builds the program that `kind` names, for the exported graph at `path` if that is not NULL.
   `sizes` is the number of tokens for "gradient" and "gpt2", or of a graph's samples, the number of
   summed gradients for "update" and "reduction", CONTEXT[,ANSWERS] for "decoding" (64 answers by
   default), and a shape otherwise. */
static enum gm_status program_make(const char *kind, const char *sizes, const char *path,
                                   enum gm_profile profile, struct gm_program **out)
{
    char *end;
    const uint32_t size = (uint32_t)strtoul(sizes, &end, 10);
    const uint32_t answers =
        *end == ',' ? (uint32_t)strtoul(end + 1, NULL, 10) : GM_DECODE_SLOTS_MAX;
    const struct gm_update_config update = {
        .optimizer =
            {.kind = GM_OPTIMIZER_ADAMW, .lr = 1e-4, .beta1 = 0.9, .beta2 = 0.95, .eps = 1e-8},
        .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 1000},
        .clip_norm = 1};
    const struct gm_decode_shape decoding = {.profile = profile,
                                             .rows = answers,
                                             .cache_rows = answers * size,
                                             .keys = size,
                                             .samples = true,
                                             .temperature = 1};
    struct gm_model *model;
    if (strcmp(kind, "gpt2") == 0)
        return gpt2_program_make(size, out);
    GM_TRY(model_make(path, &model));
    enum gm_status status = GM_USAGE;
    if (strcmp(kind, "gradient") == 0)
        status = gm_train_grad_program(model, path != NULL ? size : 1, path != NULL ? 1 : size, out,
                                       NULL);
    model->packed = strcmp(kind, "grpo") == 0;
    if (strcmp(kind, "packed") == 0 || strcmp(kind, "grpo") == 0 || strcmp(kind, "check") == 0)
        status = shaped_program_make(model, kind, sizes, out);
    if (strcmp(kind, "update") == 0)
        status = gm_train_update_program(model, &update, size, out, NULL);
    if (strcmp(kind, "reduction") == 0)
        status = gm_train_reduce_program(model, size, out, NULL);
    if (strcmp(kind, "decoding") == 0)
        status = gm_decode_program(model, &decoding, out, NULL);
    gm_model_free(model);
    return status;
}

int main(int argc, char **argv)
{
    enum gm_profile profile;
    struct gm_program *program;
    if (argc < 6 || argc > 7 || !gm_profile_find(argv[1], &profile) ||
        program_make(argv[4], argv[5], argv[6], profile, &program) != GM_OK) {
        (void)fputs("usage: bench_launches PROFILE untraced|traced|audited GB[,HOST_GB] "
                    "gradient|gpt2|packed|grpo|check|reduction|update|decoding SIZE [GRAPH]\n",
                    stderr);
        return 2;
    }
    char *rest;
    struct gm_plan_limits limits = {.device_bytes = (uint64_t)(strtod(argv[3], &rest) * 1e9)};
    if (*rest == ',')
        limits.host_bytes = (uint64_t)(strtod(rest + 1, NULL) * 1e9);
    const enum gm_trace trace = strcmp(argv[2], "untraced") == 0 ? GM_TRACE_NONE : GM_TRACE_ROOTS;
    const struct traffic_options options = {strcmp(argv[2], "audited") == 0, launch_print};
    const struct gm_tuning tuning = traffic_tuning(profile);
    uint64_t needed_bytes;
    struct gm_plan *plan = traffic_plan(program, profile, trace, limits, &needed_bytes);
    const struct traffic all = traffic_of(plan, &tuning, &options);
    printf("{\"launches\": %" PRIu64 ", \"bytes\": %" PRIu64
           ", \"simulated_trace_ms\": %.1f, \"paid_flops\": %" PRIu64
           ", \"gathered_bytes\": %.0f, ",
           all.launches, all.bytes, gm_speed_task_ms(INFINITY, 0, gm_speed_traced_bytes(program)),
           gm_program_flops(program), gm_speed_gathered_bytes(program));
    transfers_print(plan);
    puts("}");
    gm_plan_free(plan);
    gm_program_free(program);
    return 0;
}
