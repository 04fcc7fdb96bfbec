#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/checks/invariant.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

uint32_t gm_broker_jobs_running(const struct gm_broker *broker)
{
    uint32_t running = 0;
    for (size_t i = 0; i < broker->index.active_count; i++)
        running += broker->index.active[i]->state == GM_JOB_RUNNING;
    return running;
}

static int compare_job(const void *key, const void *element)
{
    const uint64_t *number = key;
    const struct gm_broker_job *job = element;
    return *number < job->number ? -1 : *number > job->number;
}

enum gm_status gm_broker_job_add(struct gm_broker *broker, uint64_t number, struct gm_broker_id id,
                                 struct gm_broker_job **out)
{
    int found;
    size_t at =
        gm_list_find((void *const *)broker->jobs, broker->job_count, &number, compare_job, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_job *job = gm_mem_new(1, sizeof *job);
    if (job == NULL)
        return GM_NO_MEMORY;
    job->number = number;
    job->id = id;
    job->marks = &broker->marks;
    job->losses.curve_fresh = UINT32_MAX;
    job->dirty = true;
    *out = job;
    GM_TRY(gm_list_insert((void ***)&broker->jobs, &broker->job_count, &broker->job_capacity, at,
                          job));
    return gm_broker_index_add(&broker->index, job);
}

static void task_free(struct gm_broker_task *task)
{
    gm_mem_free(task->roots);
    gm_mem_free(task);
}

static void past_free(struct gm_broker_past *past)
{
    gm_broker_text_fini(&past->attestation);
    gm_mem_free(past);
}

void gm_broker_job_free(struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->past_count; i++)
        past_free(job->past[i]);
    gm_mem_free(job->past);
    for (size_t i = 0; i < job->task_count; i++)
        task_free(job->tasks[i]);
    for (size_t i = 0; i < job->kept_count; i++) {
        gm_mem_free(job->kept[i]->roots);
        gm_mem_free(job->kept[i]);
    }
    gm_broker_provenance_fini(job);
    gm_broker_feeds_fini(job);
    gm_broker_text_fini(&job->payees);
    gm_broker_text_fini(&job->workers);
    gm_buf_fini(&job->losses.curve);
    gm_mem_free((void *)job->segments.at);
    for (size_t i = 0; i < job->segments.second.pair_count; i++)
        gm_mem_free(job->segments.second.pairs[i]);
    gm_mem_free((void *)job->segments.second.pairs);
    gm_mem_free(job->tasks);
    gm_mem_free(job->kept);
    gm_mem_free(job->federation.sites);
    gm_mem_free(job->federation.away);
    gm_mem_free(job->federation.seen_mono_ms);
    gm_broker_text_fini(&job->federation.missed);
    if (job->loaded) {
        gm_recipe_programs_fini(&job->programs);
        gm_recipe_fini(&job->recipe);
    }
    gm_mem_free(job);
}

void gm_broker_counts_add(struct gm_broker_counts *counts, const struct gm_broker_job *job,
                          int64_t times)
{
    for (const struct gm_schema_field *f = gm_broker_tally_fields; f->type != NULL; f++) {
        uint64_t *sum = gm_schema_target(f, &counts->tally);
        *sum += (uint64_t)times * *(const uint64_t *)gm_schema_source(f, &job->tally);
    }
    counts->reissued += (uint64_t)times * job->reissued;
    counts->rewinds += (uint64_t)times * job->rewinds;
}

enum gm_status gm_broker_job_remove(struct gm_broker *broker, struct gm_broker_job *job)
{
    gm_broker_counts_add(&broker->counts, job, 1);
    while (job->task_count > 0)
        GM_TRY(gm_broker_task_remove(broker, job, job->tasks[job->task_count - 1]));
    while (job->kept_count > 0)
        GM_TRY(gm_broker_kept_remove(broker, job, job->kept_count - 1));
    GM_TRY(gm_broker_provenance_drop(broker, job));
    GM_TRY(gm_broker_feeds_drop(broker, job, 0));
    while (job->past_count > 0)
        GM_TRY(gm_broker_past_remove(broker, job, job->past_count - 1));
    for (uint32_t i = 0; i < gm_broker_loss_curve_blocks(job); i++)
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_loss_curve_key(&job->id, i)));
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_job_key(&job->id)));
    int found;
    size_t at = gm_list_find((void *const *)broker->jobs, broker->job_count, &job->number,
                             compare_job, &found);
    gm_list_remove((void **)broker->jobs, &broker->job_count, at);
    gm_broker_index_remove(&broker->index, job);
    gm_broker_job_free(job);
    broker->out->sweep = true;
    return GM_OK;
}

/* ---- tasks ---- */

static int compare_ids(const struct gm_task_id *a, const struct gm_task_id *b)
{
    if (a->step != b->step)
        return a->step < b->step ? -1 : 1;
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->level != b->level)
        return a->level < b->level ? -1 : 1;
    return a->index < b->index ? -1 : a->index > b->index;
}

static int compare_task(const void *key, const void *element)
{
    return compare_ids(key, &((const struct gm_broker_task *)element)->id);
}

struct gm_broker_task *gm_broker_task_find(const struct gm_broker_job *job, struct gm_task_id id)
{
    int found;
    size_t at = gm_list_find((void *const *)job->tasks, job->task_count, &id, compare_task, &found);
    return found ? job->tasks[at] : NULL;
}

size_t gm_broker_task_place(const struct gm_broker_job *job, struct gm_task_id id)
{
    int found;
    return gm_list_find((void *const *)job->tasks, job->task_count, &id, compare_task, &found);
}

enum gm_status gm_broker_task_add(struct gm_broker_job *job, struct gm_task_id id,
                                  struct gm_broker_task **out)
{
    int found;
    size_t at = gm_list_find((void *const *)job->tasks, job->task_count, &id, compare_task, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_task *task = gm_mem_new(1, sizeof *task);
    if (task == NULL)
        return GM_NO_MEMORY;
    task->id = id;
    task->state = GM_BROKER_READY;
    gm_broker_mark_init(&task->mark, job->marks, GM_ENTRY_TASK, task, job);
    job->news = job->news || id.kind == GM_TASK_GRADIENT;
    *out = task;
    return gm_list_insert((void ***)&job->tasks, &job->task_count, &job->task_capacity, at, task);
}

bool gm_broker_task_stored(const struct gm_broker_task *task)
{
    return task->state != GM_BROKER_READY || task->id.kind == GM_TASK_EVALUATE ||
           task->id.step < task->mark.job->step;
}

enum gm_status gm_broker_task_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task)
{
    const struct gm_entry_key key = gm_broker_task_key(&job->id, task->id);
    GM_TRY(gm_broker_hold(broker->out, &key, gm_broker_parting_broken(broker, task)));
    GM_TRY(gm_broker_out_drop(broker->out, key));
    gm_list_remove((void **)job->tasks, &job->task_count, gm_broker_task_place(job, task->id));
    gm_broker_mark_clear(&task->mark);
    task_free(task);
    broker->out->sweep = true;
    return GM_OK;
}

/* ---- results of kept steps ---- */

static void blobs_changed(struct gm_broker_job *job)
{
    job->listing.archive_stale = true;
    gm_broker_job_visit(job);
}

static int compare_past(const void *key, const void *element)
{
    return compare_ids(key, &((const struct gm_broker_past *)element)->id);
}

enum gm_status gm_broker_past_add(struct gm_broker_job *job, struct gm_task_id id,
                                  struct gm_broker_past **out)
{
    int found;
    size_t at = gm_list_find((void *const *)job->past, job->past_count, &id, compare_past, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_past *past = gm_mem_new(1, sizeof *past);
    if (past == NULL)
        return GM_NO_MEMORY;
    past->id = id;
    blobs_changed(job);
    gm_broker_mark_init(&past->mark, job->marks, GM_ENTRY_PAST, past, job);
    *out = past;
    return gm_list_insert((void ***)&job->past, &job->past_count, &job->past_capacity, at, past);
}

enum gm_status gm_broker_past_remove(struct gm_broker *broker, struct gm_broker_job *job, size_t at)
{
    struct gm_broker_past *past = job->past[at];
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_past_key(&job->id, past->id)));
    gm_list_remove((void **)job->past, &job->past_count, at);
    gm_broker_mark_clear(&past->mark);
    blobs_changed(job);
    past_free(past);
    return GM_OK;
}

/* ---- states that are kept ---- */

static int compare_kept(const void *key, const void *element)
{
    const uint32_t *step = key;
    const struct gm_broker_kept *kept = element;
    return *step < kept->step ? -1 : *step > kept->step;
}

struct gm_broker_kept *gm_broker_kept_find(const struct gm_broker_job *job, uint32_t step)
{
    int found;
    size_t at =
        gm_list_find((void *const *)job->kept, job->kept_count, &step, compare_kept, &found);
    return found ? job->kept[at] : NULL;
}

enum gm_status gm_broker_kept_add(struct gm_broker_job *job, uint32_t step,
                                  const struct gm_hash *roots, size_t root_count)
{
    int found;
    size_t at =
        gm_list_find((void *const *)job->kept, job->kept_count, &step, compare_kept, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_kept *kept = gm_mem_new(1, sizeof *kept);
    if (kept == NULL)
        return GM_NO_MEMORY;
    kept->roots = gm_mem_new(root_count, sizeof *kept->roots);
    if (kept->roots == NULL) {
        gm_mem_free(kept);
        return GM_NO_MEMORY;
    }
    if (root_count != 0)
        memcpy(kept->roots, roots, root_count * sizeof *roots);
    kept->root_count = (uint32_t)root_count;
    kept->step = step;
    blobs_changed(job);
    kept->drawn = job->tally.drawn;
    kept->spent_nano = job->budget.spent_nano;
    gm_broker_mark_init(&kept->mark, job->marks, GM_ENTRY_STATE, kept, job);
    return gm_list_insert((void ***)&job->kept, &job->kept_count, &job->kept_capacity, at, kept);
}

enum gm_status gm_broker_kept_remove(struct gm_broker *broker, struct gm_broker_job *job, size_t at)
{
    struct gm_broker_kept *kept = job->kept[at];
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_kept_key(&job->id, kept->step)));
    gm_list_remove((void **)job->kept, &job->kept_count, at);
    gm_broker_mark_clear(&kept->mark);
    blobs_changed(job);
    gm_mem_free(kept->roots);
    gm_mem_free(kept);
    broker->out->sweep = true;
    return GM_OK;
}
