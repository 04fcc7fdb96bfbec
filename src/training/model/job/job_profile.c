#include "training/model/job/job_profile.h"

#include <inttypes.h>
#include <string.h>

static struct gm_field profile_share_field_spec(enum gm_profile profile, size_t offset)
{
    return (struct gm_field){.name = gm_profile_name(profile),
                             .kind = GM_FIELD_U64,
                             .offset = offset,
                             .required = true,
                             .min = 1,
                             .max = GM_JOB_SHARDS_MAX - 1};
}

/* Parses a "profile" such as { "tensor25/2": 6, "tensor24/2": 2 }, which says how many shards of
   each step run under each profile. Both profiles must have the same version. */
static enum gm_status profile_shares_parse(struct gm_job *job, const json_t *shares,
                                           const json_t *train, struct gm_error *err)
{
    struct {
        uint64_t first, second;
    } count = {0, 0};
    const bool old = json_object_get(shares, gm_profile_name(GM_PROFILE_TENSOR25_1)) != NULL;
    job->profile = old ? GM_PROFILE_TENSOR25_1 : GM_PROFILE_TENSOR25;
    job->second_profile = old ? GM_PROFILE_TENSOR24_1 : GM_PROFILE_TENSOR24;
    const struct gm_field fields[] = {
        profile_share_field_spec(job->profile, 0),
        profile_share_field_spec(job->second_profile, sizeof count.first)};
    if (json_object_size(shares) != 2 || json_object_get(shares, fields[0].name) == NULL ||
        json_object_get(shares, fields[1].name) == NULL)
        return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                            "shards can be divided only between \"%s\" and \"%s\"", fields[0].name,
                            fields[1].name);
    GM_TRY(gm_json_read(job->doc, shares, "profile", fields, 2, &count, err));
    const json_t *shards = json_object_get(train, "shards");
    if (shards != NULL && (uint64_t)json_integer_value(shards) != count.first + count.second)
        return gm_json_fail(job->doc, "train.shards", GM_INVALID, err,
                            "the profiles divide %" PRIu64 " shards", count.first + count.second);
    job->train.shards = count.first + count.second;
    job->second_first = count.first;
    return GM_OK;
}

/* Each precision always maps to the same profile, whatever device is available, so that a job's
   hash depends only on its file. */
static const struct {
    const char *name;
    enum gm_profile profile;
} precisions[GM_JOB_PRECISION_ABSENT] = {
    {"f32", GM_PROFILE_EXACT}, {"bf16", GM_PROFILE_TENSOR24}, {"int8", GM_PROFILE_INT8}};

bool gm_precision_find(const char *name, enum gm_profile *out)
{
    for (int i = 0; i < GM_JOB_PRECISION_ABSENT; i++) {
        if (strcmp(name, precisions[i].name) == 0) {
            *out = precisions[i].profile;
            return true;
        }
    }
    return false;
}

enum gm_status gm_job_profile_parse(struct gm_job *job, const struct gm_job_profile *given,
                                    const json_t *train, struct gm_error *err)
{
    if (given->precision != GM_JOB_PRECISION_ABSENT &&
        json_object_get(job->doc->root, "profile") != NULL)
        return gm_json_fail(job->doc, "precision", GM_INVALID, err,
                            "a job has either \"precision\" or \"profile\"");
    job->profile = given->precision == GM_JOB_PRECISION_ABSENT
                       ? given->profile
                       : precisions[given->precision].profile;
    job->f32_forward = given->f32_forward;
    if (job->f32_forward && job->profile == GM_PROFILE_INT8 &&
        given->precision != GM_JOB_PRECISION_ABSENT)
        job->profile = GM_PROFILE_INT8_2;
    if (job->f32_forward && (given->shares != NULL || (job->profile != GM_PROFILE_INT8_2 &&
                                                       job->profile != GM_PROFILE_EXACT)))
        return gm_json_fail(job->doc, "f32_forward", GM_INVALID, err,
                            "needs \"profile\": \"int8/2\"");
    return given->shares == NULL ? GM_OK : profile_shares_parse(job, given->shares, train, err);
}

enum gm_status gm_job_int8_choose(struct gm_job *job, struct gm_error *err)
{
    if (job->profile != GM_PROFILE_INT8 || job->adapter.wanted)
        return GM_OK;
    job->profile = GM_PROFILE_INT8_2;
    if (json_object_get(job->doc->root, "precision") != NULL)
        return GM_OK;
    return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                        "int8/1 is for the matmuls with a frozen base, and this job trains all "
                        "weights: write \"int8/2\"");
}

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

enum gm_status gm_job_precision_check(const struct gm_json *doc, struct gm_error *err)
{
    const json_t *train = json_object_get(doc->root, "train");
    const json_t *profile = json_object_get(doc->root, "profile");
    const json_t *given = json_object_get(train, "precision");
    const bool named = is_text(profile, "bf16") || is_text(profile, "int8");
    const char *path = named                                        ? "profile"
                       : json_object_get(doc->root, "bf16") != NULL ? "bf16"
                       : json_object_get(train, "bf16") != NULL     ? "train.bf16"
                       : given != NULL                              ? "train.precision"
                                                                    : NULL;
    if (path == NULL)
        return GM_OK;
    if (named)
        given = profile;
    return gm_json_fail(
        doc, path, GM_INVALID, err, "write \"precision\": \"%s\" at the top level of the job",
        is_text(given, "int8") || is_text(given, "f32") ? json_string_value(given) : "bf16");
}
