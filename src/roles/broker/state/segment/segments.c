#include "roles/broker/state/segment/segments.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

/* ---- creating and removing segments ---- */

enum gm_status gm_broker_segment_add(struct gm_broker_job *job, struct gm_broker_lease *lease,
                                     struct gm_broker_segment **out)
{
    struct gm_broker_segmenting *all = &job->segments;
    *out = lease->segment = gm_mem_new(1, sizeof **out);
    if (*out == NULL)
        return GM_NO_MEMORY;
    (*out)->lease = lease;
    gm_buf_init(&(*out)->links, GM_SEGMENT_STEPS_MAX * sizeof(struct gm_broker_link));
    gm_buf_init(&(*out)->losses, (size_t)GM_SEGMENT_STEPS_MAX * GM_BROKER_LOSSES_BYTES);
    gm_buf_init(&(*out)->fed, (size_t)GM_SEGMENT_STEPS_MAX * GM_BROKER_FED_STEP_BYTES);
    return gm_list_insert((void ***)&all->at, &all->count, &all->capacity, all->count, *out);
}

enum gm_status gm_broker_segment_plan_set(struct gm_broker_segment *segment,
                                          struct gm_bytes encoding, struct gm_error *err)
{
    GM_TRY(gm_broker_text_set(&segment->encoding, encoding));
    return gm_segment_decode(gm_broker_text_view(&segment->encoding), &segment->plan, err);
}

enum gm_status gm_broker_segment_plan_copy(struct gm_broker_segment *segment,
                                           const struct gm_segment *plan)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    gm_segment_encode(plan, &bytes);
    const enum gm_status status =
        bytes.status != GM_OK ? bytes.status
                              : gm_broker_segment_plan_set(segment, gm_buf_view(&bytes), NULL);
    gm_buf_fini(&bytes);
    return status;
}

void gm_broker_segment_free(struct gm_broker_segment *segment)
{
    if (segment == NULL)
        return;
    while (segment->query_count > 0)
        gm_broker_query_remove(segment, segment->queries);
    gm_mem_free(segment->queries);
    gm_broker_text_fini(&segment->encoding);
    gm_broker_text_fini(&segment->roots);
    gm_broker_text_fini(&segment->handed_roots);
    gm_broker_text_fini(&segment->results);
    gm_buf_fini(&segment->links);
    gm_buf_fini(&segment->losses);
    gm_buf_fini(&segment->fed);
    gm_mem_free(segment);
}

enum gm_status gm_broker_segment_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *segment)
{
    GM_TRY(gm_broker_segment_blocks_drop(segment, broker->out));
    for (size_t i = job->segments.count; i-- > 0;) {
        if (job->segments.at[i] == segment)
            gm_list_remove((void **)job->segments.at, &job->segments.count, i);
    }
    gm_broker_segment_mark_changed(job, segment);
    segment->lease->segment = NULL;
    gm_broker_segment_free(segment);
    broker->out->sweep = true;
    return GM_OK;
}

struct gm_broker_segment *gm_broker_segment_find(const struct gm_broker *broker,
                                                 const struct gm_broker_id *lease)
{
    const struct gm_broker_lease *found = gm_broker_lease_find(broker, lease);
    return found == NULL ? NULL : found->segment;
}

void gm_broker_segment_mark_changed(struct gm_broker_job *job, struct gm_broker_segment *segment)
{
    gm_broker_mark_set(&segment->lease->mark);
    job->touched = job->dirty = job->news = true;
}

void gm_broker_segment_totals_reduce(struct gm_broker_job *job, uint32_t steps)
{
    struct gm_broker_segmenting *all = &job->segments;
    steps = gm_broker_unit(job)->segment_steps(job, steps);
    all->steps -= steps < all->steps ? steps : all->steps;
    all->audits -= steps < all->audits ? steps : all->audits;
    all->replayed -= steps < all->replayed ? steps : all->replayed;
    if (all->unreplayed > all->steps)
        all->unreplayed = all->steps;
    job->dirty = true;
}

enum gm_status gm_broker_query_add(struct gm_broker_segment *segment, struct gm_broker_query **out)
{
    GM_TRY(GM_LIST_ROOM(segment->queries, segment->query_count, segment->query_capacity));
    *out = &segment->queries[segment->query_count++];
    **out = (struct gm_broker_query){.state = GM_BROKER_QUERY_ASKED};
    return GM_OK;
}

void gm_broker_query_remove(struct gm_broker_segment *segment, struct gm_broker_query *query)
{
    gm_broker_text_fini(&query->query);
    gm_broker_text_fini(&query->commit);
    const size_t later = --segment->query_count - (size_t)(query - segment->queries);
    memmove(query, query + 1, later * sizeof *query);
}

struct gm_query gm_broker_query_read(const struct gm_broker_query *query)
{
    struct gm_bytes bytes = gm_broker_text_view(&query->query);
    struct gm_query decoded;
    return gm_query_decode_next(&bytes, &decoded, NULL) == GM_OK
               ? decoded
               : (struct gm_query){.kind = GM_QUERY_AUDIT};
}

struct gm_broker_query *gm_broker_query_find(const struct gm_broker_segment *segment,
                                             uint64_t number)
{
    for (size_t i = 0; i < segment->query_count; i++) {
        if (segment->queries[i].number == number)
            return &segment->queries[i];
    }
    return NULL;
}

/* ---- inspecting segments ---- */

const struct gm_broker_id *gm_broker_run_parent(const struct gm_broker_segment *run)
{
    if (run->plan.purpose == GM_SEGMENT_TRAIN)
        return &run->follows;
    return run->plan.purpose == GM_SEGMENT_REPLAY ? &run->checks : &run->answers;
}

bool gm_broker_is_diloco(const struct gm_broker_job *job)
{
    return gm_diloco_is_outer(&job->recipe);
}

uint32_t gm_broker_segment_step(const struct gm_broker_segment *segment)
{
    return segment->lease->task.step;
}

bool gm_broker_segment_began_as_training(const struct gm_broker_segment *segment)
{
    return segment->plan.purpose == GM_SEGMENT_TRAIN || segment->demoted;
}

const struct gm_program *gm_broker_segment_uploads(const struct gm_broker_job *job,
                                                   const struct gm_broker_segment *segment)
{
    if (!(gm_broker_segment_began_as_training(segment) || segment->hands_over) ||
        !gm_segment_result_is_uploaded(&segment->plan, gm_broker_segment_recipe(job),
                                       gm_broker_segment_done(segment)))
        return NULL;
    return gm_broker_unit(job)->segment_result(job);
}

bool gm_broker_divergence_claimed(const struct gm_broker_job *job)
{
    const uint32_t step = job->segments.claimed_step;
    if (job->segments.claim == GM_BROKER_CLAIM_NONE)
        return false;
    if (gm_broker_unit(job)->chained)
        return step == job->step;
    const struct gm_broker_task *task =
        gm_broker_task_find(job, gm_broker_unit(job)->segment_task(job, step));
    return task != NULL && task->state == GM_BROKER_READY;
}

bool gm_broker_run_backs_nan_claim(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run)
{
    return run->is_claim && run->plan.first == job->segments.claimed_step &&
           gm_broker_divergence_claimed(job);
}

bool gm_broker_ended_by_claim(const struct gm_broker_job *job)
{
    return gm_broker_job_shown_state(job) == GM_JOB_DIVERGED &&
           job->segments.claim != GM_BROKER_CLAIM_NONE;
}

void gm_broker_claim_forget(struct gm_broker_job *job)
{
    job->segments.claim = GM_BROKER_CLAIM_NONE;
    job->segments.claimed_step = 0;
    job->segments.claimant = (struct gm_key_public){{0}};
    job->dirty = true;
}

uint32_t gm_broker_segment_done(const struct gm_broker_segment *segment)
{
    return (uint32_t)(segment->links.size_bytes / sizeof(struct gm_broker_link));
}

uint32_t gm_broker_segment_end(const struct gm_broker_segment *segment)
{
    return segment->plan.first + gm_broker_segment_done(segment);
}

struct gm_segment_head gm_broker_segment_head(const struct gm_broker_segment *segment,
                                              uint32_t count)
{
    const struct gm_segment *plan = &segment->plan;
    if (count == 0)
        return (struct gm_segment_head){.chain = gm_segment_chain_begin(plan),
                                        .state = gm_state_root(plan->state, plan->state_count)};
    const struct gm_broker_link *link = (const struct gm_broker_link *)segment->links.data;
    const uint32_t last = plan->first + count - 1;
    const uint64_t flops = gm_broker_segment_fed(segment, last).flops,
                   before = count > 1 ? gm_broker_segment_fed(segment, last - 1).flops : 0;
    return (struct gm_segment_head){count, link[count - 1].chain, link[count - 1].state, flops,
                                    flops - before};
}

uint64_t gm_broker_segment_done_flops(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment)
{
    const uint32_t count = gm_broker_segment_done(segment);
    const struct gm_segment_head head =
        count == 0 ? (struct gm_segment_head){.count = 0} : gm_broker_segment_head(segment, count);
    return gm_segment_head_flops(&segment->plan, gm_broker_segment_recipe(job), job->sizes.cost,
                                 &head);
}

uint64_t gm_broker_segment_flops(const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment)
{
    return segment->lease->state == GM_BROKER_LEASE_LIVE
               ? gm_segment_flops(gm_broker_segment_recipe(job), job->sizes.cost,
                                  segment->plan.first, segment->plan.count)
               : gm_broker_segment_done_flops(job, segment);
}

/* Audits draw tasks by their cost, so on average they verify no less than the mean task. */
uint64_t gm_broker_segment_audited_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment)
{
    uint64_t each = job->sizes.audit_flops, task_count = 0;
    for (uint32_t step = segment->plan.first;
         job->recipe.tariff == GM_TARIFF_ANSWERS && step < gm_broker_segment_end(segment); step++) {
        const struct gm_feed feed = gm_broker_segment_fed(segment, step).fed.feed;
        task_count += feed.shard_count + feed.rollout_count;
    }
    if (task_count > 0)
        each =
            gm_u64_min(each, (gm_broker_segment_done_flops(job, segment) - segment->decode_flops) /
                                 task_count);
    return segment->audits * each;
}

static bool has_losses(const struct gm_broker_segment *segment)
{
    return segment->losses.size_bytes ==
           (size_t)gm_broker_segment_done(segment) * GM_BROKER_LOSSES_BYTES;
}

static enum gm_status fed_step_append(struct gm_broker_segment *segment,
                                      const struct gm_step_fed *fed, uint64_t flops)
{
    uint8_t bytes[GM_BROKER_FED_STEP_BYTES];
    gm_broker_fed_step_encode(
        &(struct gm_broker_fed_step){gm_step_fed_stored_form(fed), segment->next.blob, flops},
        bytes);
    gm_buf_append(&segment->fed, bytes, sizeof bytes);
    segment->next = (struct gm_broker_fed_step){.flops = 0};
    return segment->fed.status;
}

enum gm_status gm_broker_segment_append(const struct gm_broker_job *job,
                                        struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit)
{
    const struct gm_segment_head before =
        gm_broker_segment_head(segment, gm_broker_segment_done(segment));
    const struct gm_segment_head head =
        gm_segment_head_after_step(&segment->plan, &job->sizes.cost, &before, commit);
    const struct gm_broker_link link = {head.chain, head.state};
    uint8_t losses[GM_BROKER_LOSSES_BYTES];
    if (job->recipe.fed)
        GM_TRY(fed_step_append(segment, &commit->fed, head.fed_flops));
    if (commit->fed.feed.lengths != NULL)
        segment->decode_flops +=
            head.last_flops - gm_feed_flops(&job->sizes.cost.fed, &commit->fed.feed, false);
    gm_store_u32(losses, commit->loss);
    gm_store_u32(losses + 4, commit->validation[0]);
    gm_store_u32(losses + 8, commit->validation[1]);
    if (has_losses(segment))
        gm_buf_append(&segment->losses, losses, sizeof losses);
    GM_TRY(segment->losses.status);
    gm_buf_append(&segment->links, &link, sizeof link);
    return segment->links.status;
}

static const struct gm_broker_link *step_chain_link(const struct gm_broker_segment *segment,
                                                    uint32_t step)
{
    assert(step >= segment->plan.first && step < gm_broker_segment_end(segment));
    return (const struct gm_broker_link *)segment->links.data + (step - segment->plan.first);
}

const struct gm_hash *gm_broker_segment_state(const struct gm_broker_segment *segment,
                                              uint32_t step)
{
    return step == segment->plan.first ? &segment->lease->inputs_root
                                       : &step_chain_link(segment, step - 1)->state;
}

static const uint8_t *losses_of(const struct gm_broker_segment *segment, uint32_t step)
{
    return segment->losses.data + (size_t)(step - segment->plan.first) * GM_BROKER_LOSSES_BYTES;
}

/* The hash chains also cover intermediate tensors, but are comparable only if both runs record
   those and began at the same step. Otherwise states, answers and losses are compared. */
bool gm_broker_step_agrees(const struct gm_broker_segment *a, const struct gm_broker_segment *b,
                           uint32_t step)
{
    if (!a->plan.untraced && !b->plan.untraced && a->plan.first == b->plan.first)
        return gm_hash_equal(&step_chain_link(a, step)->chain, &step_chain_link(b, step)->chain);
    const struct gm_broker_fed_step fed[] = {gm_broker_segment_fed(a, step),
                                             gm_broker_segment_fed(b, step)};
    return gm_hash_equal(&step_chain_link(a, step)->state, &step_chain_link(b, step)->state) &&
           gm_hash_equal(&fed[0].fed.results, &fed[1].fed.results) &&
           (!has_losses(a) || !has_losses(b) ||
            memcmp(losses_of(a, step), losses_of(b, step), GM_BROKER_LOSSES_BYTES) == 0);
}

uint32_t gm_broker_segment_open_queries(const struct gm_broker_segment *segment)
{
    uint32_t count = 0;
    for (size_t i = 0; i < segment->query_count; i++)
        count += segment->queries[i].state < GM_BROKER_QUERY_ARRIVED;
    return count;
}

bool gm_broker_segment_owes_proof(const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < segment->query_count; i++) {
        if (segment->queries[i].state < GM_BROKER_QUERY_ARRIVED &&
            gm_broker_query_read(&segment->queries[i]).kind != GM_QUERY_ANSWERS)
            return true;
    }
    return false;
}

uint64_t gm_broker_segment_audits_asked(const struct gm_broker_segment *segment)
{
    uint64_t count = segment->asked;
    for (uint32_t step = segment->plan.first;
         segment->fed.size_bytes > 0 && step < gm_broker_segment_end(segment); step++)
        count -= gm_broker_segment_fed(segment, step).fed.feed.rollout_count > 0;
    return count;
}

struct gm_broker_segment *gm_broker_segment_next(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *about,
                                                 enum gm_segment_purpose purpose, size_t *at)
{
    while (*at < job->segments.count) {
        struct gm_broker_segment *segment = job->segments.at[(*at)++];
        if (segment->plan.purpose == purpose &&
            gm_broker_id_equal(gm_broker_run_parent(segment), &about->lease->id))
            return segment;
    }
    return NULL;
}

struct gm_broker_segment *gm_broker_segment_tip(const struct gm_broker_job *job)
{
    struct gm_broker_segment *tip = NULL;
    for (size_t i = 0; i < job->segments.count; i++) {
        struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->plan.purpose == GM_SEGMENT_TRAIN && !segment->adopted &&
            (tip == NULL || segment->plan.first > tip->plan.first))
            tip = segment;
    }
    return tip;
}

uint32_t gm_broker_job_progress(const struct gm_broker_job *job)
{
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const uint32_t head = gm_broker_job_head(job);
    return tip != NULL && gm_broker_unit(job)->chained && gm_broker_segment_end(tip) > head
               ? gm_broker_segment_end(tip)
               : head;
}

void gm_broker_setback_note(struct gm_broker_job *job, const char *format, ...)
{
    struct gm_broker_setback *setback = &job->setback;
    if (setback->step < gm_broker_job_progress(job))
        setback->step = gm_broker_job_progress(job);
    if (setback->step == 0)
        return;
    const size_t at =
        (size_t)snprintf(setback->why, sizeof setback->why, "it went back from %s %u, because ",
                         gm_broker_unit(job)->word, setback->step);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(setback->why + at, sizeof setback->why - at, format, arguments);
    va_end(arguments);
}

const char *gm_broker_setback_why(const struct gm_broker_job *job)
{
    const uint32_t until = job->setback.step != 0 ? job->setback.step : job->recipe.step_count;
    return gm_broker_job_progress(job) < until ? job->setback.why : "";
}

bool gm_broker_segment_delivered(const struct gm_broker_segment *segment)
{
    return segment->lease->state == GM_BROKER_LEASE_DONE && segment->query_count == 0;
}
