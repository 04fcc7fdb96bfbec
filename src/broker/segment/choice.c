#include "broker/segment/choice.h"

#include <stdio.h>

#include "base/text.h"
#include "broker/billing/pay.h"
#include "broker/billing/terms.h"
#include "broker/schedule/fit.h"
#include "broker/schedule/lease.h"
#include "broker/schedule/uplink.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "job/best.h"
#include "segment/room.h"

enum {
    /* Shards are checked more closely, so segments have to be this much faster... */
    GAIN_TIMES = 2,
    GAIN_MS = 30000,  /* ...and save this much of the job's time */
    RETURN_TIMES = 3, /* and shards this much, before a job goes back to them */
    WARN_TIMES = 3,
    HELD_ROUNDS = 2,
    STEP_SECONDS_MAX = 1800,
    LOCAL_BYTES_PER_MS = 100000,
    SURVEY_MS = 1000,
    SMALL_MARKET = 1024, /* peers times jobs: up to here a survey follows every change at once */
};

/* ---- one slot ---- */

struct gm_broker_parked gm_broker_slot_request(const struct gm_broker_peer *peer, uint32_t slot)
{
    const struct gm_broker_slot *own = &peer->slots[slot];
    return (struct gm_broker_parked){.key = peer->key,
                                     .house = peer->house,
                                     .slot = slot,
                                     .profiles = own->profiles,
                                     .operations = own->operations,
                                     .memory_bytes = own->memory_bytes,
                                     .host_memory_bytes = own->host_memory_bytes,
                                     .segment_bytes = own->segment_bytes,
                                     .price_min = own->price_min,
                                     .paid_only = own->paid_only};
}

uint64_t gm_broker_segment_price(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return job->budget.priced ? gm_broker_price(broker) : 0;
}

/* What stays on the device beside a task of this kind. */
static uint64_t resident_bytes(const struct gm_broker_job *job, enum gm_task_kind kind)
{
    const struct gm_recipe *recipe = gm_broker_segment_recipe(job);
    const uint64_t result_bytes = job->upload_bytes[GM_TASK_GRADIENT];
    const uint64_t results = gm_segment_results_held(recipe);
    if (kind == GM_TASK_UPDATE || kind == GM_TASK_PACK)
        return job->segments.frozen_bytes;
    if (kind != GM_TASK_REDUCE)
        return job->segments.state_bytes + (kind == GM_TASK_EVALUATE ? 0 : results * result_bytes);
    /* A reduction's own memory includes its operands. */
    const uint64_t others = results >= recipe->fanin ? results + 1 - recipe->fanin : 0;
    return job->segments.state_bytes + others * result_bytes + job->segments.frozen_bytes;
}

static bool runs_in_segments(const struct gm_broker_job *job, enum gm_task_kind kind)
{
    return kind != GM_TASK_UPDATE || !gm_broker_is_diloco(job);
}

uint64_t gm_broker_held_bytes(const struct gm_broker_job *job)
{
    return GM_SEGMENT_HELD_STATES * job->segments.state_bytes +
           HELD_ROUNDS * job->segments.weights_bytes;
}

uint64_t gm_broker_device_bytes(const struct gm_broker_job *job)
{
    uint64_t most = 0;
    for (enum gm_task_kind kind = GM_TASK_GRADIENT; kind <= GM_TASK_PACK; kind++) {
        const uint64_t bytes = job->memory[kind].least_bytes + resident_bytes(job, kind);
        if (job->memory[kind].plain_bytes != 0 && runs_in_segments(job, kind) && bytes > most)
            most = bytes;
    }
    return most;
}

bool gm_broker_segment_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    if (request->segment_bytes < gm_broker_held_bytes(job) || request->segment_bytes == 0 ||
        (worker != NULL && worker->banned) || gm_broker_unpaid_declined(broker, job, request) ||
        (!request->house && gm_broker_segment_price(broker, job) < request->price_min))
        return false;
    /* Only the worker of a segment reads the recipe, and an older one would refuse this one. */
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (gm_recipe_saves(&job->recipe) &&
        (peer == NULL || (peer->slots[request->slot].features & GM_FEATURE_BEST) == 0))
        return false;
    /* A step cannot be cut short, so a CPU must not keep a large job from GPUs for hours. */
    const double rate = gm_broker_pace(broker, job, &request->key, request->slot);
    if (rate > 0 && (double)job->segments.cost.step_flops / rate > STEP_SECONDS_MAX)
        return false;
    for (enum gm_task_kind kind = GM_TASK_GRADIENT; kind <= GM_TASK_PACK; kind++) {
        struct gm_broker_parked rest = *request;
        if (job->memory[kind].plain_bytes == 0 || !runs_in_segments(job, kind))
            continue;
        /* Frozen weights that a plan leaves in host memory are not on the device. */
        uint64_t held_bytes = resident_bytes(job, kind);
        if (kind != GM_TASK_GRADIENT && kind != GM_TASK_EVALUATE &&
            request->host_memory_bytes >= job->segments.frozen_bytes)
            held_bytes -= job->segments.frozen_bytes;
        if (held_bytes > rest.memory_bytes)
            return false;
        rest.memory_bytes -= held_bytes;
        const enum gm_broker_lack lack = gm_broker_lacks(broker, job, kind, &rest);
        if (lack != GM_BROKER_LACKS_NOTHING && lack != GM_BROKER_LACKS_LINE)
            return false;
    }
    return true;
}

uint64_t gm_broker_segment_trust(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const uint64_t flops = job->flops[GM_TASK_GRADIENT];
    return worker == NULL ? 0 : worker->verified_flops / (flops == 0 ? 1 : flops);
}

bool gm_broker_is_veteran(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    return gm_broker_is_house(broker, key) || broker->config.audit_samples == 0 ||
           gm_broker_segment_trust(broker, job, key) >= GM_BROKER_PROBATION_AUDITS;
}

bool gm_broker_pace_known(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key, uint32_t slot)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL &&
           gm_hash_equal(&peer->slots[slot].pace.program, &job->recipe.gradient_program);
}

double gm_broker_pace(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_key_public *key, uint32_t slot)
{
    return gm_broker_pace_known(broker, job, key, slot)
               ? gm_broker_peer_find(broker, key)->slots[slot].pace.flops_per_s
               : (double)gm_broker_rate_claimed(broker, key, slot, job->recipe.profile);
}

void gm_broker_pace_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_lease *lease, uint64_t flops, double took_ms)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    if (peer != NULL && took_ms > 0)
        peer->slots[lease->slot].pace =
            (struct gm_broker_pace){job->recipe.gradient_program, (double)flops * 1000 / took_ms};
}

/* ---- all slots ---- */

/* Of those that would be given the job's shards. */
struct crowd {
    uint32_t count;
    double sum_ms, per_ms; /* of the time that each takes for a shard; of its reciprocal */
    double best_rate;
    bool house_there;
    double house_ms; /* of the fastest trusted one; negative: none fits */
};

static bool is_lacking(enum gm_broker_lack lack)
{
    return lack != GM_BROKER_LACKS_NOTHING && lack != GM_BROKER_LACKS_LINE &&
           lack != GM_BROKER_LACKS_LUCK;
}

/* With shards, reductions, updates and evaluations are left to trusted workers. */
static bool runs_all_tasks(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request)
{
    for (enum gm_task_kind kind = GM_TASK_REDUCE; kind <= GM_TASK_EVALUATE; kind++) {
        if (job->memory[kind].plain_bytes != 0 &&
            is_lacking(gm_broker_lacks(broker, job, kind, request)))
            return false;
    }
    return true;
}

static void crowd_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_broker_parked *request, double rate, struct crowd *crowd)
{
    const enum gm_broker_lack lack = gm_broker_lacks(broker, job, GM_TASK_GRADIENT, request);
    crowd->house_there |= request->house;
    if (is_lacking(lack))
        return;
    const double compute_ms = rate == 0 ? 0 : (double)job->flops[GM_TASK_GRADIENT] * 1000 / rate;
    const double ms = compute_ms + gm_broker_upload_ms(broker, &request->key, request->slot,
                                                       job->upload_bytes[GM_TASK_GRADIENT]);
    if (request->house && (crowd->house_ms < 0 || compute_ms < crowd->house_ms) &&
        runs_all_tasks(broker, job, request))
        crowd->house_ms = compute_ms;
    crowd->best_rate = rate > crowd->best_rate ? rate : crowd->best_rate;
    if (rate == 0 || lack == GM_BROKER_LACKS_LINE)
        return;
    crowd->count++;
    crowd->sum_ms += ms;
    crowd->per_ms += 1 / ms;
}

static double larger(double a, double b)
{
    return a > b ? a : b;
}

/* A step waits for its slowest shard, and the job for the replays. */
static double shards_ms(const struct gm_broker_job *job, const struct crowd *crowd)
{
    const double shards = job->recipe.shard_count;
    if (crowd->count == 0)
        return 0;
    return larger(larger(crowd->sum_ms / crowd->count, shards / crowd->per_ms),
                  shards * crowd->house_ms * job->recipe.replay_ppm / GM_PPM);
}

static bool has_segment(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        if (own.at[i]->segment != NULL && own.at[i]->slot == request->slot &&
            own.at[i]->state == GM_BROKER_LEASE_LIVE)
            return true;
    }
    return false;
}

/* Of a slot beside the broker, with an evaluation and both transfers. */
static double step_delivery_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request, double rate)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const bool has_model = gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job);
    return ((double)all->cost.step_flops + (double)all->cost.evaluate_flops) * 1000 / rate +
           (double)(all->state_bytes + (has_model ? 0 : all->frozen_bytes)) / LOCAL_BYTES_PER_MS +
           gm_broker_upload_ms(broker, &request->key, request->slot, all->state_bytes);
}

static void taker_add(const struct gm_broker *broker, struct gm_broker_job *job,
                      const struct gm_broker_parked *request, double rate)
{
    struct gm_broker_survey *survey = &job->segments.survey;
    survey->takers++;
    survey->taker_mono_ms = broker->event->now.mono_ms;
    survey->others += !gm_key_public_equal(&request->key, &job->segments.claimant) &&
                      !gm_key_public_equal(&request->key, &job->segments.suspect);
    survey->best_rate = larger(survey->best_rate, rate);
    if (has_segment(broker, request))
        return;
    if (request->house) {
        const double ms = rate == 0 ? 0 : step_delivery_ms(broker, job, request, rate);
        if (survey->house_step_ms == 0 || (ms > 0 && ms < survey->house_step_ms))
            survey->house_step_ms = ms;
        return;
    }
    survey->idle_rate = larger(survey->idle_rate, rate);
    survey->veterans += gm_broker_is_veteran(broker, job, &request->key);
}

/* A job that runs in segments goes on so until shards are known to be faster, or until it has
   waited in vain for a worker. */
static enum gm_broker_choice choice_of(const struct gm_broker *broker,
                                       const struct gm_broker_job *job, const struct crowd *crowd)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const struct gm_broker_survey *survey = &all->survey;
    const bool waited =
        broker->event->now.mono_ms - survey->taker_mono_ms > broker->config.lease_ms_min;
    if (gm_broker_is_diloco(job))
        return GM_BROKER_SEGMENTS_DILOCO;
    if (!gm_segment_suits(&job->recipe))
        return GM_BROKER_SHARDS_UNSUITED;
    if (broker->config.segments == GM_SEGMENTS_NEVER)
        return GM_BROKER_SHARDS_FORCED;
    if (gm_broker_divergence_claimed(job) && survey->house_able)
        return GM_BROKER_SHARDS_DIVERGING;
    const bool forced = broker->config.segments == GM_SEGMENTS_ALWAYS;
    if (survey->takers == 0 &&
        (waited ? survey->house_able || !all->chosen : !forced && !all->chosen))
        return GM_BROKER_SHARDS_NO_TAKER;
    if (forced)
        return GM_BROKER_SEGMENTS_FORCED;
    if (!survey->house_able && (crowd->house_there || all->chosen))
        return GM_BROKER_SEGMENTS_NO_REPLAYS;
    const double alone_ms =
        survey->best_rate == 0 ? 0 : (double)all->cost.step_flops * 1000 / survey->best_rate;
    const double saved_ms = (survey->shards_ms - alone_ms) * (job->recipe.step_count - job->step);
    const bool faster =
        all->chosen
            ? survey->shards_ms == 0 || survey->shards_ms * RETURN_TIMES >= alone_ms
            : alone_ms > 0 && survey->shards_ms >= GAIN_TIMES * alone_ms && saved_ms >= GAIN_MS;
    return faster ? GM_BROKER_SEGMENTS_FASTER : GM_BROKER_SHARDS_FAST_ENOUGH;
}

static void survey_make(struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t now = broker->event->now.mono_ms;
    struct gm_broker_survey *survey = &job->segments.survey;
    struct crowd crowd = {.house_ms = -1};
    const bool suits = gm_segment_suits(&job->recipe);
    *survey = (struct gm_broker_survey){.mono_ms = now,
                                        .serial = broker->offers_serial,
                                        .taker_mono_ms = survey->taker_mono_ms == 0 ||
                                                                 gm_broker_segment_tip(job) != NULL
                                                             ? now
                                                             : survey->taker_mono_ms};
    for (size_t i = 0; job->recipe.site_count == 0 && i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (!peer->slots[slot].asked || !gm_broker_slot_heard(broker, peer, slot, now))
                continue;
            const struct gm_broker_parked request = gm_broker_slot_request(peer, slot);
            const double rate = gm_broker_pace(broker, job, &peer->key, slot);
            crowd_add(broker, job, &request, rate, &crowd);
            if (suits && gm_broker_segment_fits(broker, job, &request))
                taker_add(broker, job, &request, rate);
        }
    }
    survey->house_able =
        crowd.house_ms >= 0 && crowd.house_ms <= (double)broker->config.lease_ms_min;
    survey->slots = (uint64_t)crowd.count;
    survey->shards_ms = shards_ms(job, &crowd);
    if (crowd.best_rate > 0)
        survey->alone_ms = (double)job->segments.cost.step_flops * 1000 / crowd.best_rate;
    survey->choice = choice_of(broker, job, &crowd);
    const bool chosen = survey->choice >= GM_BROKER_SEGMENTS_FORCED;
    if (chosen != (job->segments.chosen != 0))
        job->dirty = job->news = true;
    job->segments.chosen = chosen;
}

void gm_broker_surveys_make(struct gm_broker *broker)
{
    const uint64_t size = broker->peer_count * broker->index.active_count;
    for (size_t i = 0; i < broker->index.active_count; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        const struct gm_broker_survey *survey = &job->segments.survey;
        if (job->state == GM_JOB_RUNNING && !job->broken &&
            (survey->mono_ms == 0 ||
             broker->event->now.mono_ms - survey->mono_ms >= SURVEY_MS + size / 10 ||
             (survey->serial != broker->offers_serial && size <= SMALL_MARKET)))
            survey_make(broker, job);
    }
}

bool gm_broker_shards_begun(const struct gm_broker_job *job)
{
    for (size_t i = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, job->step, 0, 0});
         i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind != GM_TASK_EVALUATE &&
            (task->id.kind != GM_TASK_GRADIENT || task->state != GM_BROKER_READY))
            return true;
    }
    return false;
}

bool gm_broker_in_segments(const struct gm_broker_job *job)
{
    return gm_broker_is_diloco(job) || gm_broker_segment_tip(job) != NULL ||
           (job->segments.chosen && !gm_broker_shards_begun(job));
}

/* ---- for people ---- */

void gm_broker_choice_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    static const char *const reasons[] = {
        [GM_BROKER_SHARDS_UNSUITED] = "segments need an exact profile and at most 1024 shards",
        [GM_BROKER_SHARDS_FORCED] = "the operator has turned segments off",
        [GM_BROKER_SHARDS_NO_TAKER] =
            "no connected worker can run its segments (too old, too small or too slow)",
        [GM_BROKER_SHARDS_FAST_ENOUGH] = "segments would not save much",
        [GM_BROKER_SHARDS_DIVERGING] = "a trusted worker is to confirm that this step diverges",
        [GM_BROKER_SEGMENTS_FORCED] = "the operator prefers them",
        [GM_BROKER_SEGMENTS_DILOCO] = "each replica of a DiLoCo job is one",
        [GM_BROKER_SEGMENTS_FASTER] = "shards would be slower",
        [GM_BROKER_SEGMENTS_NO_REPLAYS] =
            "no trusted worker has the memory and speed for its shards and evaluations",
    };
    const struct gm_broker_survey *survey = &job->segments.survey;
    const int length =
        snprintf(out, GM_WIRE_TEXT_MAX, "it runs in %s, because %s",
                 job->segments.chosen ? "segments" : "shards", reasons[survey->choice]);
    if (survey->shards_ms > 0 && survey->alone_ms > 0 && !gm_broker_is_diloco(job) &&
        survey->choice != GM_BROKER_SEGMENTS_NO_REPLAYS)
        (void)snprintf(
            out + length, GM_WIRE_TEXT_MAX - (size_t)length,
            "; at the known rates and bandwidth a step takes %.3f s in shards, and %.3f s "
            "on the fastest worker alone",
            survey->shards_ms / 1000, survey->alone_ms / 1000);
}

bool gm_broker_choice_warns(struct gm_broker *broker, struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_survey *survey = &job->segments.survey;
    char why[GM_WIRE_TEXT_MAX];
    survey_make(broker, job);
    if (job->segments.chosen || survey->shards_ms < WARN_TIMES * survey->alone_ms ||
        (survey->shards_ms - survey->alone_ms) * job->recipe.step_count < GAIN_MS)
        return false;
    gm_broker_choice_text(job, why);
    (void)snprintf(
        out, GM_WIRE_TEXT_MAX,
        "this job will take about %.0f times as long here as on one worker alone: %.400s",
        survey->shards_ms / survey->alone_ms, why);
    return true;
}
