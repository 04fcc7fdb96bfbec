/* "diloco" in the section "train" of a job file. */
#include <inttypes.h>

#include "model/job_sections.h"

enum { INNER_STEPS_MAX = 1 << 14, REPLICA_SHARDS_MAX = 1024 };

/* docs/reference/job-file.md names these defaults. */
static const struct gm_job_diloco defaults = {.outer = {.lr = 1, .momentum = {0.5, 0.9}}};
static const double DEFAULT_BETA1 = 0.5;

/* One number for all rounds, or those of the first and the last. */
static enum gm_status momentum_parse(struct gm_job *job, const json_t *given, struct gm_error *err)
{
    double *ends = job->train.diloco.outer.momentum;
    for (size_t i = 0; given != NULL && i < 2; i++) {
        const json_t *value = json_array_size(given) == 2 ? json_array_get(given, i) : given;
        ends[i] = json_number_value(value);
        if (!json_is_number(value) || ends[i] < 0 || ends[i] > 0.999)
            return gm_json_fail(
                job->doc, "train.diloco.outer_momentum", GM_INVALID, err,
                "expected a number from 0 to 0.999, or two as [first round, last round]");
    }
    return GM_OK;
}

#define FIELD(name_, kind_, member)                                                                \
    .name = (name_), .kind = (kind_), .offset = offsetof(struct gm_job_diloco, member)

enum gm_status gm_job_diloco_parse(struct gm_job *job, const json_t *train, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {FIELD("replicas", GM_FIELD_U64, outer.replicas), .required = true, .min = 2,
         .max = GM_OUTER_REPLICAS_MAX},
        GM_COUNT(inner_steps, struct gm_job_diloco, true, 1, INNER_STEPS_MAX),
        {FIELD("outer_lr", GM_FIELD_REAL, outer.lr), .low = 1e-6, .high = 10},
        GM_IGNORED("outer_momentum"),
    };
    const json_t *object = json_object_get(train, "diloco");
    struct gm_job_diloco *diloco = &job->train.diloco;
    if (object == NULL || json_is_null(object))
        return GM_OK;
    *diloco = defaults;
    job->train.update.optimizer.beta1 = DEFAULT_BETA1;
    GM_TRY(gm_json_read(job->doc, object, "train.diloco", fields, GM_FIELD_COUNT(fields), diloco,
                        err));
    GM_TRY(momentum_parse(job, json_object_get(object, "outer_momentum"), err));
    if (job->second_first == 0)
        job->train.shards = diloco->outer.replicas;
    return GM_OK;
}

static enum gm_status multiple_check(const struct gm_job *job, const char *path, uint64_t count,
                                     struct gm_error *err)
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
    GM_TRY(multiple_check(job, "train.batch", train->batch, err));
    if (job->second_first != 0 &&
        (train->shards % replicas != 0 || job->second_first % (train->shards / replicas) != 0))
        return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                            "a replica runs under one profile; write how many of the %" PRIu64
                            " replicas each has, or the same multiple of both numbers",
                            replicas);
    GM_TRY(multiple_check(job, "train.shards", train->shards, err));
    if (train->shards / replicas > REPLICA_SHARDS_MAX)
        return gm_json_fail(job->doc, "train.shards", GM_LIMIT, err,
                            "a replica can have %d shards; write at most %" PRIu64,
                            REPLICA_SHARDS_MAX, REPLICA_SHARDS_MAX * replicas);
    return GM_OK;
}
