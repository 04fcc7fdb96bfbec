#include "roles/broker/jobs/loss_curve.h"

#include <string.h>

#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "training/job/best.h"

enum { ANSWER_BYTES = 48 << 10 };

/* Extends the curve to `count` points. New points are NaN until a loss is recorded. */
static enum gm_status curve_grow(struct gm_broker_job *job, size_t count)
{
    struct gm_buf *points = &job->losses.curve;
    const size_t wanted = count * GM_POINT_BYTES;
    if (points->limit_bytes == 0)
        gm_buf_init(points, SIZE_MAX);
    if (points->size_bytes >= wanted)
        return GM_OK;
    const size_t more = wanted - points->size_bytes;
    uint8_t *room = gm_buf_extend(points, more);
    if (room == NULL)
        return GM_NO_MEMORY;
    memset(room, 0xff, more);
    return GM_OK;
}

enum gm_status gm_broker_loss_curve_note(struct gm_broker_job *job, uint32_t step, bool validation,
                                         uint32_t loss)
{
    GM_TRY(curve_grow(job, (size_t)step + 1));
    gm_store_u32(job->losses.curve.data + (size_t)step * GM_POINT_BYTES + (validation ? 4 : 0),
                 loss);
    const uint32_t block = step / GM_BROKER_LOSS_CURVE_BLOCK;
    job->losses.curve_fresh = block < job->losses.curve_fresh ? block : job->losses.curve_fresh;
    return GM_OK;
}

uint32_t gm_broker_loss_curve_at(const struct gm_broker_job *job, uint32_t step)
{
    const size_t at = (size_t)step * GM_POINT_BYTES;
    return at < job->losses.curve.size_bytes ? gm_load_u32(job->losses.curve.data + at)
                                             : job->losses.last;
}

uint32_t gm_broker_loss_curve_last_step(const struct gm_broker_job *job, uint32_t step)
{
    const struct gm_recipe *recipe = &job->recipe;
    return recipe->patience == 0
               ? gm_broker_feeds_end(job)
               : gm_best_last_step(recipe,
                                   gm_best_find(recipe, gm_buf_view(&job->losses.curve), step));
}

bool gm_broker_loss_curve_evaluated(const struct gm_broker_job *job, uint32_t step)
{
    return gm_best_loss_bits(gm_buf_view(&job->losses.curve), step) != GM_LOSS_UNKNOWN;
}

uint32_t gm_broker_loss_newest(const struct gm_broker_job *job)
{
    return gm_broker_job_repeats(job) && job->losses.last != UINT32_MAX
               ? gm_broker_loss_curve_at(job, gm_broker_job_head(job) - 1)
               : job->losses.last;
}

uint32_t gm_broker_loss_curve_validation(const struct gm_broker_job *job)
{
    const size_t points = job->losses.curve.size_bytes / GM_POINT_BYTES;
    const size_t end = (size_t)gm_broker_job_progress(job) + 1;
    for (size_t i = points < end ? points : end; job->losses.validation != UINT32_MAX && i-- > 0;) {
        const uint32_t loss = gm_load_u32(job->losses.curve.data + i * GM_POINT_BYTES + 4);
        if (loss != UINT32_MAX)
            return loss;
    }
    return job->losses.validation;
}

enum gm_status gm_broker_loss_curve_load(struct gm_broker_job *job, uint32_t block,
                                         struct gm_bytes bytes)
{
    const size_t first = (size_t)block * GM_BROKER_LOSS_CURVE_BLOCK;
    const size_t count = bytes.size_bytes / GM_POINT_BYTES;
    if (bytes.size_bytes % GM_POINT_BYTES != 0 || count > GM_BROKER_LOSS_CURVE_BLOCK)
        return GM_INVALID;
    GM_TRY(curve_grow(job, first + count));
    if (count > 0)
        memcpy(job->losses.curve.data + first * GM_POINT_BYTES, bytes.data, bytes.size_bytes);
    return GM_OK;
}

enum gm_status gm_broker_loss_curve_import(struct gm_broker_job *job, uint32_t step,
                                           struct gm_bytes points)
{
    const size_t count = points.size_bytes / GM_POINT_BYTES;
    for (size_t i = 0; i < count && i <= step; i++) {
        const uint32_t loss = gm_load_u32(points.data + i * GM_POINT_BYTES);
        const uint32_t validation = gm_load_u32(points.data + i * GM_POINT_BYTES + 4);
        GM_TRY(gm_broker_loss_curve_note(job, (uint32_t)i, false, loss));
        GM_TRY(gm_broker_loss_curve_note(job, (uint32_t)i, true, validation));
        if (i == 0 && loss != GM_LOSS_LOST_ROUND)
            job->losses.first = loss;
        if (i < step && loss != GM_LOSS_LOST_ROUND)
            job->losses.last = loss;
        if (validation != UINT32_MAX)
            job->losses.validation = validation;
    }
    return GM_OK;
}

uint32_t gm_broker_loss_curve_empty_rounds(const struct gm_broker_job *job, uint32_t *last)
{
    const size_t points = job->losses.curve.size_bytes / GM_POINT_BYTES;
    uint32_t count = 0;
    if (job->losses.last != UINT32_MAX) /* A job that has a training loss is not federated. */
        return 0;
    for (uint32_t step = 0; step < job->step && step < points; step++) {
        if (gm_load_u32(job->losses.curve.data + (size_t)step * GM_POINT_BYTES) ==
            GM_LOSS_LOST_ROUND) {
            count++;
            *last = step;
        }
    }
    return count;
}

static struct gm_bytes points_slice(const struct gm_buf *points, size_t first_bytes,
                                    size_t most_bytes)
{
    if (first_bytes >= points->size_bytes)
        return (struct gm_bytes){NULL, 0};
    const size_t left = points->size_bytes - first_bytes;
    return (struct gm_bytes){points->data + first_bytes, left < most_bytes ? left : most_bytes};
}

struct gm_bytes gm_broker_loss_curve_block(const struct gm_broker_job *job, uint32_t block)
{
    const size_t block_bytes = (size_t)GM_BROKER_LOSS_CURVE_BLOCK * GM_POINT_BYTES;
    return points_slice(&job->losses.curve, block * block_bytes, block_bytes);
}

enum gm_status gm_broker_loss_curve_ask(struct gm_broker *broker,
                                        const struct gm_msg_curve_ask *ask)
{
    const struct gm_broker_job *job = gm_broker_job_seen(broker, ask->job);
    struct gm_message reply = {.type = GM_MESSAGE_CURVE};
    if (job == NULL)
        return gm_broker_no_job(broker);
    struct gm_buf until = job->losses.curve;
    const size_t end = ((size_t)gm_broker_job_progress(job) + 1) * GM_POINT_BYTES;
    until.size_bytes = until.size_bytes < end ? until.size_bytes : end;
    if (ask->first > gm_broker_job_progress(job))
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    GM_TRY(gm_broker_out_copy(
        broker->out, points_slice(&until, (size_t)ask->first * GM_POINT_BYTES, ANSWER_BYTES),
        &reply.curve.points));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
