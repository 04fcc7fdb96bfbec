/* "diloco" in the section "train" of a job file. */
#include <inttypes.h>

#include "training/model/job/job_sections.h"

enum { INNER_STEPS_MAX = 1 << 14, REPLICA_SHARDS_MAX = 1024 };

/* bench/results/diloco.md has the measurements behind these defaults. */
static const struct gm_job_diloco defaults = {
    .outer = {.lr = 1, .momentum = 0.8}, .inner_lr_factor = 0.7, .inner_beta1 = 0.3};

#define FIELD(name_, kind_, member)                                                                \
    .name = (name_), .kind = (kind_), .offset = offsetof(struct gm_job_diloco, member)

enum gm_status gm_job_diloco_parse(struct gm_job *job, const json_t *train, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {FIELD("replicas", GM_FIELD_U64, outer.replicas), .required = true, .min = 2,
         .max = GM_OUTER_REPLICAS_MAX},
        GM_COUNT(inner_steps, struct gm_job_diloco, true, 1, INNER_STEPS_MAX),
        {FIELD("outer_lr", GM_FIELD_REAL, outer.lr), .low = 1e-6, .high = 10},
        {FIELD("outer_momentum", GM_FIELD_REAL, outer.momentum), .low = 0, .high = 0.999},
        {FIELD("inner_lr_factor", GM_FIELD_REAL, inner_lr_factor), .low = 1e-3, .high = 10},
        {FIELD("inner_beta1", GM_FIELD_REAL, inner_beta1), .low = 0, .high = 0.999},
    };
    const json_t *object = json_object_get(train, "diloco");
    struct gm_job_diloco *diloco = &job->train.diloco;
    if (object == NULL || json_is_null(object))
        return GM_OK;
    *diloco = defaults;
    GM_TRY(gm_json_read(job->doc, object, "train.diloco", fields, GM_FIELD_COUNT(fields), diloco,
                        err));
    if (job->second_first == 0)
        job->train.shards = diloco->outer.replicas;
    return GM_OK;
}

struct gm_update_config gm_job_inner_update(const struct gm_job *job)
{
    const struct gm_job_diloco *diloco = &job->train.diloco;
    struct gm_update_config update = job->train.update;
    update.optimizer.lr *= diloco->inner_lr_factor;
    for (uint32_t i = 0; i < update.optimizer.group_count; i++)
        update.optimizer.groups[i].lr *= diloco->inner_lr_factor;
    update.schedule.min_lr *= diloco->inner_lr_factor;
    update.optimizer.beta1 = diloco->inner_beta1;
    return update;
}

static enum gm_status replicas_divide_check(const struct gm_job *job, const char *path,
                                            uint64_t count, struct gm_error *err)
{
    const uint64_t replicas = job->train.diloco.outer.replicas;
    if (count % replicas == 0)
        return GM_OK;
    return gm_json_fail(job->doc, path, GM_INVALID, err,
                        "%" PRIu64 " cannot be divided among %" PRIu64
                        " replicas; write a multiple of %" PRIu64 ", such as %" PRIu64,
                        count, replicas, replicas, (count / replicas + 1) * replicas);
}

enum gm_status gm_job_diloco_check(const struct gm_job *job, struct gm_error *err)
{
    const struct gm_job_train *train = &job->train;
    const uint64_t replicas = train->diloco.outer.replicas;
    if (replicas == 0)
        return GM_OK;
    if (job->data.kind == GM_DATA_PRIVATE)
        return gm_json_fail(job->doc, "train.diloco", GM_UNSUPPORTED, err,
                            "cannot be used with \"private\" data; federated jobs take local steps "
                            "with \"rounds\"");
    if (!gm_profile_is_exact(job->profile))
        return gm_json_fail(job->doc, "train.diloco", GM_UNSUPPORTED, err,
                            "cannot be used with the profile %s, because replicas are checked bit "
                            "for bit; write \"precision\": \"bf16\" instead of \"profile\"",
                            gm_profile_name(job->profile));
    if (!job->data.batched)
        GM_TRY(replicas_divide_check(job, "train.batch", train->batch, err));
    if (job->second_first != 0 &&
        (train->shards % replicas != 0 || job->second_first % (train->shards / replicas) != 0))
        return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                            "a replica runs under one profile; write how many of the %" PRIu64
                            " replicas each has, or the same multiple of both numbers",
                            replicas);
    GM_TRY(replicas_divide_check(job, "train.shards", train->shards, err));
    if (train->shards / replicas > REPLICA_SHARDS_MAX)
        return gm_json_fail(job->doc, "train.shards", GM_LIMIT, err,
                            "a replica can have %d shards; write at most %" PRIu64,
                            REPLICA_SHARDS_MAX, REPLICA_SHARDS_MAX * replicas);
    return GM_OK;
}
