#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/list.h"

static size_t find(const struct gm_hash *roots, size_t count, const struct gm_hash *root,
                   bool *found)
{
    size_t low = 0;
    size_t high = count;
    *found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = gm_hash_compare(root, &roots[middle]);
        if (order == 0) {
            *found = true;
            return middle;
        }
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static enum gm_status insert(struct gm_broker_holds *holds, size_t at, const struct gm_hash *root)
{
    GM_TRY(GM_LIST_ROOM(holds->roots, holds->count, holds->capacity));
    memmove(holds->roots + at + 1, holds->roots + at, (holds->count - at) * sizeof *holds->roots);
    holds->roots[at] = *root;
    holds->count++;
    return GM_OK;
}

enum gm_status gm_broker_holds_take(struct gm_broker_holds *holds, struct gm_blob_store *store,
                                    const struct gm_hash *root)
{
    bool found;
    size_t at = find(holds->roots, holds->count, root, &found);
    enum gm_status status = found ? GM_EXISTS : insert(holds, at, root);
    if (status != GM_OK)
        gm_blob_store_release(store, root);
    return status == GM_EXISTS ? GM_OK : status;
}

/* A list that grows, with a sticky failure. */
struct live {
    struct gm_hash *roots;
    size_t count, capacity;
    enum gm_status status;
};

static void live_add(void *ctx, const struct gm_hash *root)
{
    struct live *live = ctx;
    if (live->status == GM_OK)
        live->status = GM_LIST_ROOM(live->roots, live->count, live->capacity);
    if (live->status == GM_OK)
        live->roots[live->count++] = *root;
}

/* ---- one job ---- */

struct gm_broker_job_holds {
    uint64_t number;
    uint64_t serial;       /* of a finished job: the broker's; of a running one: the last sweep's */
    struct gm_hash *roots; /* in the order in which the broker names them */
    bool *held;
    size_t held_count, count;
};

/* Takes the list, also on failure. */
static enum gm_status job_list(struct gm_broker_job_holds *job, const struct live *live)
{
    job->roots = live->roots;
    job->held = gm_mem_new(live->count, sizeof *job->held);
    job->count = job->held == NULL ? 0 : live->count;
    return job->held == NULL ? GM_NO_MEMORY : live->status;
}

static void job_hold(struct gm_broker_job_holds *job, struct gm_blob_store *store)
{
    for (size_t i = 0; i < job->count && job->held_count < job->count; i++) {
        if (!job->held[i] && gm_blob_store_hold(store, &job->roots[i])) {
            job->held[i] = true;
            job->held_count++;
        }
    }
}

static void job_fini(struct gm_broker_job_holds *job)
{
    gm_mem_free(job->roots);
    gm_mem_free(job->held);
}

/* What is not let go for lack of memory stays on the disk until the next start. */
static void job_drop(struct gm_broker_job_holds *job, struct gm_broker_holds *gone)
{
    for (size_t i = 0; i < job->count; i++) {
        if (job->held[i] && GM_LIST_ROOM(gone->roots, gone->count, gone->capacity) == GM_OK)
            gone->roots[gone->count++] = job->roots[i];
    }
    job_fini(job);
}

void gm_broker_archive_fini(struct gm_broker_archive *archive)
{
    for (size_t i = 0; i < archive->count; i++)
        job_fini(&archive->jobs[i]);
    for (size_t i = 0; i < archive->running_count; i++)
        job_fini(&archive->running[i]);
    gm_mem_free(archive->jobs);
    gm_mem_free(archive->running);
}

/* ---- running jobs ---- */

struct comparison {
    const struct gm_broker_job_holds *job;
    size_t count;
    bool differs;
};

static void root_compare(void *ctx, const struct gm_hash *root)
{
    struct comparison *seen = ctx;
    seen->differs = seen->differs || seen->count == seen->job->count ||
                    memcmp(root, &seen->job->roots[seen->count++], sizeof *root) != 0;
}

/* A thousand jobs of 8B name millions of blobs. Reading their names is cheap; sorting them, or
   looking them up in the store, is not. NULL: the job names other blobs than at the last sweep. */
static struct gm_broker_job_holds *running_find(struct gm_broker_archive *archive,
                                                const struct gm_broker *broker, size_t at,
                                                uint64_t number)
{
    for (size_t i = 0; i < archive->running_count; i++) {
        struct comparison seen = {.job = &archive->running[i]};
        if (seen.job->number != number)
            continue;
        gm_broker_running_roots(broker, at, root_compare, &seen);
        if (!seen.differs && seen.count == seen.job->count)
            return &archive->running[i];
    }
    return NULL;
}

static enum gm_status running_hold(struct gm_broker_archive *archive, struct gm_blob_store *store,
                                   const struct gm_broker *broker)
{
    uint64_t number;
    archive->sweep_count++;
    for (size_t at = 0; gm_broker_running(broker, at, &number); at++) {
        struct gm_broker_job_holds *job = running_find(archive, broker, at, number);
        if (job == NULL) {
            struct live live = {.status = GM_OK};
            GM_TRY(
                GM_LIST_ROOM(archive->running, archive->running_count, archive->running_capacity));
            job = &archive->running[archive->running_count++];
            *job = (struct gm_broker_job_holds){.number = number};
            gm_broker_running_roots(broker, at, live_add, &live);
            GM_TRY(job_list(job, &live));
        }
        job->serial = archive->sweep_count;
        job_hold(job, store);
    }
    return GM_OK;
}

static void running_sift(struct gm_broker_archive *archive, struct gm_broker_holds *gone)
{
    for (size_t i = archive->running_count; i-- > 0;) {
        if (archive->running[i].serial == archive->sweep_count)
            continue;
        job_drop(&archive->running[i], gone);
        archive->running[i] = archive->running[--archive->running_count];
    }
}

/* ---- finished jobs ---- */

/* The broker's archived jobs, into `out`. Those that `old` has unchanged get no roots. */
static enum gm_status archive_list(const struct gm_broker_archive *old,
                                   const struct gm_broker *broker, struct gm_broker_archive *out)
{
    struct gm_broker_job_holds job = {.roots = NULL};
    size_t capacity = 0, known = 0;
    for (size_t at = 0; gm_broker_archived(broker, at, &job.number, &job.serial); at++) {
        struct live live = {.status = GM_OK};
        if (job.serial == 0)
            continue;
        GM_TRY(GM_LIST_ROOM(out->jobs, out->count, capacity));
        while (known < old->count && old->jobs[known].number < job.number)
            known++;
        out->jobs[out->count++] = job;
        if (old->current && known < old->count && old->jobs[known].serial == job.serial)
            continue;
        gm_broker_archived_roots(broker, at, live_add, &live);
        GM_TRY(job_list(&out->jobs[out->count - 1], &live));
    }
    return GM_OK;
}

/* Nothing changes if it fails. The caller holds the blobs of new jobs. */
static enum gm_status archive_renew(struct gm_broker_archive *archive,
                                    const struct gm_broker *broker, struct gm_broker_holds *gone)
{
    struct gm_broker_archive fresh = {.jobs = NULL};
    const enum gm_status status = archive_list(archive, broker, &fresh);
    if (status != GM_OK) {
        gm_broker_archive_fini(&fresh);
        return status;
    }
    for (size_t i = 0, at = 0; i < archive->count; i++) {
        struct gm_broker_job_holds *job = &archive->jobs[i];
        while (at < fresh.count && fresh.jobs[at].number < job->number)
            at++;
        if (archive->current && at < fresh.count && fresh.jobs[at].serial == job->serial)
            fresh.jobs[at] = *job;
        else
            job_drop(job, gone);
    }
    gm_mem_free(archive->jobs);
    archive->jobs = fresh.jobs;
    archive->count = fresh.count;
    archive->serial = gm_broker_archive_serial(broker);
    archive->current = true;
    return GM_OK;
}

static enum gm_status archive_update(struct gm_broker_archive *archive, struct gm_blob_store *store,
                                     const struct gm_broker *broker, struct gm_broker_holds *gone)
{
    if (!archive->current || archive->serial != gm_broker_archive_serial(broker))
        GM_TRY(archive_renew(archive, broker, gone));
    else if (archive->incomplete_count == 0)
        return GM_OK;
    archive->incomplete_count = 0;
    for (size_t i = 0; i < archive->count; i++) {
        job_hold(&archive->jobs[i], store);
        archive->incomplete_count += archive->jobs[i].held_count < archive->jobs[i].count;
    }
    return GM_OK;
}

/* ---- the sweep ---- */

/* Keeps those of the set that live; the others go. */
static enum gm_status holds_sift(struct gm_broker_holds *holds, const struct live *live,
                                 struct gm_broker_holds *gone)
{
    enum gm_status status = GM_OK;
    size_t kept = 0;
    for (size_t i = 0; i < holds->count; i++) {
        bool found;
        (void)find(live->roots, live->count, &holds->roots[i], &found);
        if (!found && status == GM_OK)
            status = GM_LIST_ROOM(gone->roots, gone->count, gone->capacity);
        if (!found && status == GM_OK)
            gone->roots[gone->count++] = holds->roots[i];
        else
            holds->roots[kept++] = holds->roots[i];
    }
    holds->count = kept;
    return status;
}

enum gm_status gm_broker_holds_update(struct gm_broker_holds *holds,
                                      struct gm_broker_archive *archive,
                                      struct gm_blob_store *store, const struct gm_broker *broker,
                                      struct gm_broker_holds *gone)
{
    struct live live = {.status = GM_OK};
    gm_broker_loose_roots(broker, live_add, &live);
    if (live.status == GM_OK && live.count > 0)
        qsort(live.roots, live.count, sizeof *live.roots, gm_hash_order);
    for (size_t i = 0; live.status == GM_OK && i < live.count; i++) {
        bool found;
        size_t at = find(holds->roots, holds->count, &live.roots[i], &found);
        if (!found && gm_blob_store_hold(store, &live.roots[i]))
            live.status = insert(holds, at, &live.roots[i]);
    }
    /* Blobs pass between the set and the jobs, so none lets go before all others hold. */
    if (live.status == GM_OK)
        live.status = running_hold(archive, store, broker);
    if (live.status == GM_OK)
        live.status = archive_update(archive, store, broker, gone);
    if (live.status == GM_OK)
        running_sift(archive, gone);
    if (live.status == GM_OK)
        live.status = holds_sift(holds, &live, gone);
    gm_mem_free(live.roots);
    return live.status;
}
