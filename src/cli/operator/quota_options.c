#include "cli/operator/quota_options.h"

#include "foundations/base/text.h"

enum { COUNT_MAX = 1000000, HALF_LIFE_MS_MIN = 1000 };

static enum gm_status disk_quota_read(const struct gm_args *args, const char *option,
                                      uint64_t *out_bytes, struct gm_error *err)
{
    GM_TRY(gm_args_size(args, option, out_bytes, err));
    return *out_bytes != 0 ? GM_OK
                           : gm_error_set(err, GM_USAGE, "%s: 0 would refuse every upload", option);
}

enum gm_status gm_quota_options_read(const struct gm_args *args, struct gm_broker_config *rules,
                                     struct gm_error *err)
{
    struct gm_broker_quotas *quotas = &rules->quotas;
    uint64_t jobs;
    GM_TRY(gm_args_u64(args, "--max-jobs", 1, COUNT_MAX, &jobs, err));
    rules->jobs_max = (uint32_t)jobs;
    GM_TRY(gm_args_u64(args, "--key-jobs", 1, COUNT_MAX, &quotas->jobs, err));
    GM_TRY(gm_args_u64(args, "--unfunded-jobs", 1, COUNT_MAX, &quotas->unfunded_jobs, err));
    GM_TRY(gm_args_u64(args, "--key-requests", 0, COUNT_MAX, &quotas->requests_per_s, err));
    GM_TRY(disk_quota_read(args, "--max-staged", &rules->stage_bytes_total_max, err));
    GM_TRY(disk_quota_read(args, "--key-staged", &rules->stage_bytes_max, err));
    GM_TRY(disk_quota_read(args, "--unfunded-staged", &quotas->unfunded_bytes, err));
    GM_TRY(gm_args_size(args, "--disk", &quotas->disk_bytes, err));
    GM_TRY(
        gm_text_credits("--deposit", gm_args_value(args, "--deposit"), &quotas->deposit_nano, err));
    GM_TRY(gm_args_duration(args, "--share-half-life", &quotas->half_life_ms, err));
    if (quotas->half_life_ms < HALF_LIFE_MS_MIN)
        return gm_error_set(err, GM_USAGE, "--share-half-life: at least 1s");
    return GM_OK;
}
