#include "roles/client/jobs.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/warnings.h"

/* A broker takes an empty name for no filter, and a job may have ended since it was listed. */
static bool job_matches_filter(const struct gm_jobs_filter *filter, const struct gm_job_view *job)
{
    return (!filter->running || job->state == GM_JOB_RUNNING || job->rechecking) &&
           (filter->match == NULL ||
            gm_job_matches(gm_message_text(filter->match), job->job, job->name));
}

static enum gm_status partition_jobs_visit(struct gm_market *market,
                                           const struct gm_jobs_filter *filter,
                                           gm_jobs_visit_fn *visit, void *ctx, struct gm_error *err)
{
    const struct gm_message request = {
        .type = GM_MESSAGE_JOB_LIST,
        .job_list = {.match = gm_message_text(filter->match != NULL ? filter->match : ""),
                     .running = filter->running,
                     .own = filter->own}};
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_JOB_LISTED, &reply, err));
    const struct gm_bytes ids = reply.message.job_listed.jobs;
    enum gm_status status = GM_OK;
    for (size_t at = 0; at < ids.size_bytes && status == GM_OK; at += GM_ID_BYTES) {
        struct gm_job_view job;
        status = gm_job_view_get(market, ids.data + at, &job, err);
        if (status == GM_OK && job_matches_filter(filter, &job))
            status = visit(ctx, &job, err);
        else if (status == GM_NOT_FOUND) /* The job has expired since it was listed. */
            status = GM_OK;
    }
    gm_reply_fini(&reply);
    return status;
}

enum gm_status gm_market_jobs(struct gm_market *market, const struct gm_jobs_filter *filter,
                              gm_jobs_visit_fn *visit, void *ctx, struct gm_error *err)
{
    struct gm_market_tour tour = {0};
    while (gm_market_tour_next(market, &tour))
        GM_TRY(partition_jobs_visit(market, filter, visit, ctx, err));
    return gm_market_tour_end(&tour, err);
}

enum { SHOWN_MAX = 4, SHORT_ID_BYTES = 4, SUBMISSION_BYTES_MAX = 4096 };

struct matches {
    size_t count, running_count;
    uint8_t running[GM_ID_BYTES];
    struct gm_job_view newest[SHOWN_MAX]; /* a ring buffer of the newest matches */
};

static enum gm_status match_add(void *ctx, const struct gm_job_view *job, struct gm_error *err)
{
    struct matches *matches = ctx;
    (void)err;
    matches->newest[matches->count++ % SHOWN_MAX] = *job;
    if (job->state == GM_JOB_RUNNING) {
        matches->running_count++;
        memcpy(matches->running, job->job, GM_ID_BYTES);
    }
    return GM_OK;
}

/* A name is only known to be unique once all partitions have answered. */
static enum gm_status matches_find(struct gm_market *market, const char *text,
                                   struct matches *matches, struct gm_error *err)
{
    for (uint32_t retries = 0;; retries++) {
        *matches = (struct matches){.count = 0};
        const enum gm_status status = gm_market_jobs(
            market, &(struct gm_jobs_filter){.match = text}, match_add, matches, err);
        if (status != GM_PEER || !market->transfer.endures || !atomic_load(&market->reached))
            return status;
        GM_TRY(gm_market_partition_await(market, retries, err));
    }
}

static enum gm_status ambiguous_name_error(const struct matches *matches, const char *text,
                                           struct gm_error *err)
{
    char list[SHOWN_MAX * 64] = "", hex[GM_JOB_HEX_SIZE];
    size_t length = 0;
    for (size_t i = 1; i <= matches->count && i <= SHOWN_MAX; i++) {
        const struct gm_job_view *job = &matches->newest[(matches->count - i) % SHOWN_MAX];
        gm_hex_encode(hex, job->job, SHORT_ID_BYTES);
        length += (size_t)snprintf(list + length, sizeof list - length, "%s%s (%s, %s %llu)",
                                   i > 1 ? ", " : "", hex, gm_job_state_name(job->state),
                                   gm_job_view_unit(job), (unsigned long long)job->step);
    }
    return gm_error_set(err, GM_USAGE,
                        "\"%.64s\" matches %zu jobs, so give the start of an id. The newest are %s",
                        text, matches->count, list);
}

bool gm_job_of_folder(const char *folder, uint8_t id[static GM_ID_BYTES])
{
    static const uint8_t none[GM_ID_BYTES];
    const size_t job_at = strlen("recipe \njob ") + GM_HASH_HEX_SIZE - 1;
    char hex[GM_JOB_HEX_SIZE] = "", *path = gm_path_join(folder, GM_SUBMISSION_FILE);
    struct gm_buf text;
    gm_buf_init(&text, SUBMISSION_BYTES_MAX);
    if (folder[0] != '\0' && path != NULL && gm_file_read(path, &text, NULL) == GM_OK &&
        text.size_bytes >= job_at + sizeof hex)
        memcpy(hex, text.data + job_at, sizeof hex - 1);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return gm_hex_decode(id, GM_ID_BYTES, hex) && memcmp(id, none, sizeof none) != 0;
}

/* A unique job name takes precedence over a folder of that name, so that it means the same in every
   directory. */
enum gm_status gm_market_job_find(struct gm_market *market, const char *text,
                                  enum gm_job_choice choice, uint8_t id[static GM_ID_BYTES],
                                  struct gm_error *err)
{
    struct matches matches;
    if (gm_hex_decode(id, GM_ID_BYTES, text))
        return GM_OK;
    const bool is_folder = gm_job_of_folder(text, id);
    if (is_folder && (gm_path_is_absolute(text) || text[0] == '.'))
        return GM_OK;
    GM_TRY(matches_find(market, text, &matches, err));
    const bool running = choice == GM_JOB_ONLY_RUNNING && matches.running_count == 1;
    if (matches.count == 0 && !is_folder)
        return gm_error_set(err, GM_USAGE,
                            "\"%.64s\" is not a job's id, its first %d digits or more, or a job's "
                            "name or folder (gradmill status lists your jobs)",
                            text, GM_JOB_PREFIX_DIGITS_MIN);
    if (matches.count != 1 && !running)
        return is_folder ? GM_OK : ambiguous_name_error(&matches, text, err);
    const uint8_t *named = running ? matches.running : matches.newest[0].job;
    if (is_folder && memcmp(id, named, GM_ID_BYTES) != 0 && market->tell != NULL)
        market->tell(market->tell_ctx, GM_WARNING "the folder of this name belongs to another job; "
                                                  "to mean that one, begin the name with ./");
    memcpy(id, named, GM_ID_BYTES);
    return GM_OK;
}

enum gm_status gm_market_job_cancel(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                    struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_CANCEL};
    memcpy(request.cancel.job, id, GM_ID_BYTES);
    return gm_market_send_ok(market, &request, err);
}
