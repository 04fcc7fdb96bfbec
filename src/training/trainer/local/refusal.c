#include "training/trainer/local/refusal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "training/trainer/compose/compose_documents.h"
#include "training/trainer/result/model_card.h"

/* The search for a remedy tries this many evenly spaced sequence lengths and amounts of host
   memory. */
enum { STEPS = 16 };

enum remedy { SHARDS, EVALUATION, SEQ, QUANTIZE, HOST, REMEDY_COUNT };

struct change {
    struct gm_compose_changes job;
    uint64_t host_bytes;
};

struct adviser {
    const char *job_path;
    const struct gm_composed *composed;
    const struct gm_device *device;
    struct gm_device_info info;
    uint64_t host_step_bytes;
    bool cuts; /* whether to suggest a shorter sequence length */
};

uint64_t gm_size_option_format(char out[static GM_SIZE_OPTION_CHARS], uint64_t size_bytes)
{
    const bool small = size_bytes < UINT64_C(16) << 20;
    const uint64_t unit = small ? 1 << 10 : 1 << 20, count = (size_bytes + unit - 1) / unit;
    (void)snprintf(out, GM_SIZE_OPTION_CHARS, "%" PRIu64 "%s", count, small ? "KiB" : "MiB");
    return count * unit;
}

/* Plans the least memory that the job needs with `change`. If the changed job cannot be composed or
   planned, the result says that it does not fit. */
static struct gm_local_memory least_memory_with_change(const struct adviser *a,
                                                       const struct change *change)
{
    struct gm_local_memory memory = {.fits = false};
    struct gm_composed variant;
    if (gm_compose_variant(a->job_path, a->composed, &change->job, &variant, NULL) != GM_OK)
        return memory;
    if (gm_local_memory_minimum_plan(&variant, a->device, change->host_bytes, &memory, NULL) !=
        GM_OK)
        memory.fits = false;
    gm_composed_fini(&variant);
    return memory;
}

static bool shard_count_is_valid(const struct gm_job_train *train, uint64_t shards)
{
    const uint64_t replicas = train->diloco.outer.replicas;
    return train->batch % shards == 0 && (replicas == 0 || shards % replicas == 0);
}

/* Returns the next larger number of shards that the job can have, at most its batch size. */
static uint64_t next_valid_shard_count(uint64_t shards, const struct gm_job_train *train)
{
    while (shards < train->batch && !shard_count_is_valid(train, ++shards))
        continue;
    return shards;
}

/* Returns how many strengths ("doses") of a remedy can be tried. Dose 1 is the mildest change. */
static uint32_t remedy_strength_count(const struct adviser *a, enum remedy remedy)
{
    const struct gm_job *job = a->composed->job;
    const struct gm_model *base = a->composed->model->base;
    uint32_t count = 0;
    switch (remedy) {
    case SHARDS:
        for (uint64_t shards = job->train.shards + 1; shards <= GM_RECIPE_SHARDS_MAX; shards++)
            count += shard_count_is_valid(&job->train, shards);
        return count;
    case EVALUATION:
        return !job->traits->evaluates_in_tasks && a->composed->programs.evaluate != NULL &&
               job->train.eval_batches > 1;
    case SEQ:
        return a->cuts && job->train.seq >= STEPS ? STEPS - 1 : 0;
    case QUANTIZE: /* Rounding can undo the training of a fine-tuned base. */
        return base != NULL && !base->bnb && gm_job_keeps_types(job) &&
               !gm_model_card_says(job->base, GM_CARD_TUNED);
    default:
        return a->host_step_bytes > 0 ? STEPS : 0;
    }
}

static void remedy_apply(const struct adviser *a, enum remedy remedy, uint32_t dose,
                         struct change *change)
{
    const struct gm_job_train *train = &a->composed->job->train;
    char text[GM_SIZE_OPTION_CHARS];
    for (uint32_t i = 0; remedy == SHARDS && i < dose; i++)
        change->job.shards =
            next_valid_shard_count(i == 0 ? train->shards : change->job.shards, train);
    if (remedy == EVALUATION)
        change->job.eval_batches = 1;
    if (remedy == SEQ)
        change->job.seq = train->seq * (STEPS - dose) / STEPS;
    if (remedy == QUANTIZE)
        change->job.quantize = "nf4";
    if (remedy == HOST)
        change->host_bytes = gm_size_option_format(text, a->host_step_bytes * dose);
}

static bool remedy_fits(const struct adviser *a, enum remedy remedy, uint32_t dose,
                        struct change change)
{
    remedy_apply(a, remedy, dose, &change);
    return least_memory_with_change(a, &change).fits;
}

/* Adds to `change` the mildest setting of a remedy that makes the job fit, or returns false. More
   shards also leave more gradients waiting in memory, so shard counts are tried in order, not by
   bisection. */
static bool remedy_find(const struct adviser *a, enum remedy remedy, struct change *change)
{
    const uint32_t count = remedy_strength_count(a, remedy);
    uint32_t low = 1, high = remedy == SHARDS ? 1 : count;
    while (high > 0 && high <= count && !remedy_fits(a, remedy, high, *change))
        low = ++high;
    if (high == 0 || high > count)
        return false;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (remedy_fits(a, remedy, middle, *change))
            high = middle;
        else
            low = middle + 1;
    }
    remedy_apply(a, remedy, high, change);
    return true;
}

/* Combines remedies when none is enough alone. It starts with all at their strongest, and then
   takes back what is not needed, beginning with those that change what the model learns. */
static bool remedy_combination_find(const struct adviser *a, const struct change *none,
                                    struct change *out)
{
    static const enum remedy order[] = {SEQ, QUANTIZE, HOST, EVALUATION, SHARDS};
    *out = *none;
    for (size_t i = 0; i < REMEDY_COUNT; i++) {
        struct change rest = *out;
        for (size_t k = i + 1; k < REMEDY_COUNT; k++) {
            if (remedy_strength_count(a, order[k]) > 0)
                remedy_apply(a, order[k], remedy_strength_count(a, order[k]), &rest);
        }
        if (least_memory_with_change(a, &rest).fits)
            continue;
        if (!remedy_find(a, order[i], &rest))
            return false;
        out->job.seq = order[i] == SEQ ? rest.job.seq : out->job.seq;
        out->job.shards = order[i] == SHARDS ? rest.job.shards : out->job.shards;
        out->host_bytes = order[i] == HOST ? rest.host_bytes : out->host_bytes;
        if (order[i] == QUANTIZE || order[i] == EVALUATION)
            remedy_apply(a, order[i], 1, out);
    }
    return true;
}

/* Finds a combination of quantization and more shards. That is the usual way to fit a small GPU, so
   it is suggested even where a shorter sequence or host memory would do. Returns false if it does
   not fit, or if one of the two is enough. */
static bool qlora_find(const struct adviser *a, const struct change *none, struct change *out)
{
    *out = *none;
    if (remedy_strength_count(a, QUANTIZE) == 0 || remedy_find(a, SHARDS, out))
        return false;
    remedy_apply(a, QUANTIZE, 1, out);
    return !least_memory_with_change(a, out).fits && remedy_find(a, SHARDS, out);
}

static void change_append(const struct adviser *a, const struct change *change,
                          char text[static GM_ERROR_TEXT_SIZE])
{
    const struct gm_compose_changes *job = &change->job;
    char parts[GM_ERROR_TEXT_SIZE] = "", size[GM_SIZE_OPTION_CHARS], loss[GM_SEQ_LOSS_CHARS];
    if (job->shards != 0)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " and \"shards\": %" PRIu64, job->shards);
    if (job->eval_batches != 0)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " and \"eval_batches\": %" PRIu64,
                       job->eval_batches);
    if (job->seq != 0)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " and \"seq\": %" PRIu64, job->seq);
    if (job->seq != 0 && a->composed->job->data.batched)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " (which %s)",
                       gm_seq_loss_text(loss, gm_composed_seq_loss(a->composed, job->seq)));
    if (job->quantize != NULL)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " and \"quantize\": \"%s\"", job->quantize);
    (void)gm_size_option_format(size, change->host_bytes);
    if (change->host_bytes != a->info.host_memory_bytes)
        gm_text_append(parts, GM_ERROR_TEXT_SIZE, " and --host-memory %s%s", size,
                       a->info.discrete ? "" : " on a GPU");
    if (parts[0] != '\0')
        gm_text_append(text, GM_ERROR_TEXT_SIZE, "; or with%s", parts + strlen(" and"));
}

enum gm_status gm_local_refuse_with_remedy(const char *job_path, const struct gm_composed *composed,
                                           const struct gm_device *device,
                                           const struct gm_local_memory *memory,
                                           const char *seq_remedy, struct gm_error *err)
{
    struct adviser a = {
        .job_path = job_path, .composed = composed, .device = device, .cuts = seq_remedy == NULL};
    char text[GM_ERROR_TEXT_SIZE] = "", least[GM_SIZE_OPTION_CHARS], limit[GM_TEXT_SIZE_CHARS];
    device->ops->info(device, &a.info);
    const struct change none = {.host_bytes = a.info.host_memory_bytes};
    const uint64_t host_bytes =
        least_memory_with_change(&a, &(struct change){.host_bytes = UINT64_MAX}).host_bytes;
    if (host_bytes > none.host_bytes)
        a.host_step_bytes = (host_bytes + STEPS - 1) / STEPS;
    struct change combination;
    if (qlora_find(&a, &none, &combination))
        change_append(&a, &combination, text);
    for (enum remedy remedy = SHARDS; remedy < REMEDY_COUNT; remedy++) {
        struct change change = none;
        if (remedy_find(&a, remedy, &change))
            change_append(&a, &change, text);
    }
    if (text[0] == '\0' && remedy_combination_find(&a, &none, &combination))
        change_append(&a, &combination, text);
    if (seq_remedy != NULL)
        gm_text_append(text, GM_ERROR_TEXT_SIZE, "; or %s", seq_remedy);
    if (composed->job->base != NULL && !composed->job->adapter.wanted)
        gm_text_append(text, GM_ERROR_TEXT_SIZE,
                       "; LoRA (\"adapter\": {}) needs far less than training all weights");
    if (gm_device_buffer_excess_bytes(device, memory->buffer_bytes) > 0) {
        (void)gm_size_option_format(least, memory->buffer_bytes);
        return gm_error_set(err, GM_LIMIT,
                            "the job needs a buffer of %s, and this device's driver allows %s. "
                            "Try it on another device%s",
                            least, gm_text_from_size(limit, device->buffer_bytes_max), text);
    }
    (void)gm_size_option_format(least, memory->peak_bytes);
    return gm_error_set(err, GM_LIMIT,
                        "the job does not fit %s of memory. It fits with --memory %s, on a device "
                        "that has as much%s",
                        gm_text_from_size(limit, memory->limit_bytes), least, text);
}

enum gm_status gm_local_refuse_too_large(const char *job_path, const struct gm_composed *composed,
                                         const struct gm_device *device,
                                         const struct gm_local_memory *memory, struct gm_error *err)
{
    return gm_local_refuse_with_remedy(job_path, composed, device, memory, NULL, err);
}
