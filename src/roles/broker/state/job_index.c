#include "roles/broker/state/job_index.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/table.h"

static int compare_id(const void *key, const void *element)
{
    return memcmp(key, ((const struct gm_broker_job *)element)->id.bytes, GM_ID_BYTES);
}

static size_t id_index_find(const struct gm_broker_job_index *index, const struct gm_broker_id *id,
                            int *found)
{
    return gm_list_find((void *const *)index->by_id, index->count, id->bytes, compare_id, found);
}

static void active_insert(struct gm_broker_job_index *index, struct gm_broker_job *job)
{
    size_t at = index->active_count++;
    for (; at > 0 && index->active[at - 1]->number > job->number; at--)
        index->active[at] = index->active[at - 1];
    index->active[at] = job;
    job->listing.archive_serial = 0;
}

enum gm_status gm_broker_index_add(struct gm_broker_job_index *index, struct gm_broker_job *job)
{
    int found;
    const size_t at = id_index_find(index, &job->id, &found);
    GM_TRY(gm_list_room((void **)&index->active, index->count, &index->active_capacity,
                        sizeof(struct gm_broker_job *)));
    GM_TRY(gm_list_room((void **)&index->by_id, index->count, &index->by_id_capacity,
                        sizeof(struct gm_broker_job *)));
    GM_TRY(gm_list_insert((void ***)&index->by_id, &index->count, &index->by_id_capacity, at, job));
    job->index = index;
    active_insert(index, job);
    return GM_OK;
}

void gm_broker_index_remove(struct gm_broker_job_index *index, struct gm_broker_job *job)
{
    int found;
    const size_t at = id_index_find(index, &job->id, &found);
    gm_list_remove((void **)index->by_id, &index->count, at);
    for (size_t i = index->active_count; i-- > 0;) {
        if (index->active[i] == job)
            gm_list_remove((void **)index->active, &index->active_count, i);
    }
    struct gm_broker_job **link = &index->visited;
    while (*link != NULL && *link != job)
        link = &(*link)->listing.visited_next;
    if (*link != NULL)
        *link = job->listing.visited_next;
    index->archive_serial++;
}

void gm_broker_index_fini(struct gm_broker_job_index *index)
{
    gm_mem_free(index->by_id);
    gm_mem_free(index->active);
}

void gm_broker_job_visit(struct gm_broker_job *job)
{
    if (job->listing.archive_serial == 0 || job->listing.visited)
        return;
    job->listing.visited = true;
    job->listing.visited_next = job->index->visited;
    job->index->visited = job;
}

struct gm_broker_job *gm_broker_job_find(const struct gm_broker *broker,
                                         const struct gm_broker_id *id)
{
    int found;
    const size_t at = id_index_find(&broker->index, id, &found);
    if (!found)
        return NULL;
    gm_broker_job_visit(broker->index.by_id[at]);
    return broker->index.by_id[at];
}

static void job_activate_or_archive(struct gm_broker_job_index *index, struct gm_broker_job *job)
{
    if (job->state == GM_JOB_RUNNING) {
        index->archive_serial += job->listing.archive_serial != 0;
        active_insert(index, job);
    } else if (job->listing.archive_serial == 0 || job->listing.archive_stale || job->dirty) {
        job->listing.archive_serial = ++index->archive_serial;
    }
    job->dirty = job->listing.archive_stale = job->listing.visited = false;
    job->losses.curve_fresh = UINT32_MAX;
}

void gm_broker_index_settle(struct gm_broker_job_index *index)
{
    const size_t count = index->active_count;
    index->active_count = 0;
    for (size_t i = 0; i < count; i++)
        job_activate_or_archive(index, index->active[i]);
    for (; index->visited != NULL; index->visited = index->visited->listing.visited_next)
        job_activate_or_archive(index, index->visited);
}
