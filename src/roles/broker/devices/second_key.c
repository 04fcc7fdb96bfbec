#include "roles/broker/devices/second_key.h"

#include <math.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/siblings.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/draw.h"
#include "verification/rules/fit.h"

enum { WAIT_SEGMENTS = 6 };

static const struct gm_key_public nobody;

uint64_t gm_broker_checker_start_wait_ms(const struct gm_broker *broker)
{
    return WAIT_SEGMENTS * broker->config.segment_ms + broker->config.lease_ms_min;
}

/* ---- strikes: a key's failures as a checker ---- */

/* Returns the index of the key's entry among the job's strikes, or the last index if it has
   none. */
static size_t strike_entry_index(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    size_t at = 0;
    while (at + 1 < GM_BROKER_KEYS_NOTED &&
           !gm_key_public_equal(&job->segments.second.strikes[at].key, key))
        at++;
    return at;
}

static uint32_t strikes_of(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    const struct gm_broker_strike *strike =
        &job->segments.second.strikes[strike_entry_index(job, key)];
    return gm_key_public_equal(&strike->key, key) ? strike->count : 0;
}

void gm_broker_strikes_add_or_clear(struct gm_broker_job *job, const struct gm_key_public *key,
                                    uint32_t count)
{
    struct gm_broker_strike *strikes = job->segments.second.strikes;
    const uint32_t before = strikes_of(job, key);
    if (count == 0 && before == 0)
        return;
    memmove(strikes + 1, strikes, strike_entry_index(job, key) * sizeof *strikes);
    strikes[0] = (struct gm_broker_strike){*key, count == 0 ? 0 : before + count};
    job->segments.supply.mono_ms = 0;
}

/* ---- keys that can run the job ---- */

/* Returns the FLOP/s of the peer's fastest slot that can compute for the job. That is 0 if the
   speed is unknown, and -1 if there is no such slot. */
static double best_slot_rate(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_peer *peer)
{
    double rate = -1;
    if (peer != NULL && strikes_of(job, &peer->key) >= GM_BROKER_STRIKES_OUT)
        return rate;
    for (uint32_t slot = 0; peer != NULL && slot < GM_SLOTS_MAX; slot++) {
        if (!peer->slots[slot].asked ||
            !gm_broker_slot_heard(broker, peer, slot, broker->event->now.mono_ms))
            continue;
        const struct gm_broker_parked request = gm_broker_slot_request(peer, slot);
        if (gm_broker_slot_can_run(broker, job, &request))
            rate = fmax(rate, gm_broker_slot_rate(broker, job, &peer->key, slot));
    }
    return rate;
}

bool gm_broker_key_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key)
{
    return best_slot_rate(broker, job, gm_broker_peer_find(broker, key)) >= 0;
}

/* ---- keys that serve other jobs ---- */

/* Returns the other running job for which the peer is the standing checker (second key), or
   NULL. */
static const struct gm_broker_job *other_checked_job(const struct gm_broker *broker,
                                                     const struct gm_broker_job *job,
                                                     const struct gm_broker_peer *peer)
{
    const struct gm_broker_job *other = gm_broker_job_find(broker, &peer->second_of);
    if (other == NULL || other == job || other->segments.count == 0 || gm_broker_job_over(other) ||
        !gm_key_public_equal(&other->segments.second.key, &peer->key))
        return NULL;
    /* The key has nothing to check while its own owner computes that job. */
    const struct gm_broker_segment *tip = gm_broker_segment_tip(other);
    return tip == NULL ||
                   gm_broker_keys_are_independent(broker, other, &tip->lease->key, &peer->key)
               ? other
               : NULL;
}

/* Returns the other job of which the slot holds an open segment, or NULL. */
static const struct gm_broker_id *other_leased_job(const struct gm_broker *broker,
                                                   const struct gm_broker_job *job,
                                                   const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (lease->slot == request->slot && lease->segment != NULL && gm_broker_lease_open(lease) &&
            !gm_broker_id_equal(&lease->job, &job->id))
            return &lease->job;
    }
    return NULL;
}

/* Whether the peer has a device left for the job that keeps up with the benchmark `first_claimed`.
   Another job's checker is idle between two runs, but one of its devices still counts as taken. */
static bool has_free_device(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_peer *peer, double first_claimed)
{
    const struct gm_broker_job *seconded = other_checked_job(broker, job, peer);
    uint32_t free_count = 0;
    for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        if (!peer->slots[slot].asked ||
            !gm_broker_slot_heard(broker, peer, slot, broker->event->now.mono_ms))
            continue;
        const struct gm_broker_parked request = gm_broker_slot_request(peer, slot);
        const struct gm_broker_id *leased = other_leased_job(broker, job, &request);
        const double claimed =
            (double)gm_broker_rate_claimed(broker, &peer->key, slot, job->recipe.profile);
        if (leased != NULL && seconded != NULL && gm_broker_id_equal(leased, &seconded->id))
            seconded = NULL;
        free_count += leased == NULL &&
                      (claimed == 0 || gm_fit_is_fast_enough(claimed, first_claimed)) &&
                      gm_broker_slot_can_run(broker, job, &request) &&
                      gm_broker_slot_keeps_up(broker, job, &request);
    }
    return free_count > (seconded != NULL ? 1 : 0);
}

bool gm_broker_key_is_busy_elsewhere(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     const struct gm_key_public *key)
{
    return gm_broker_key_can_run(broker, job, key) &&
           !has_free_device(broker, job, gm_broker_peer_find(broker, key), 0);
}

bool gm_broker_lottery_skips_key(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key)
{
    return broker->config.draws_evenly && gm_broker_key_is_busy_elsewhere(broker, job, key);
}

/* ---- drawing a key at random ---- */

struct lottery {
    const struct gm_broker *broker;
    const struct gm_broker_job *job;
    /* The same salt gives each key the same random number again. */
    const struct gm_broker_id *salt;
    /* No key of the owner of `checked` takes part, and neither does the key `excluded`. */
    const struct gm_key_public *checked, *excluded;
    /* Only keys past probation take part, and only if they are not on the panel of testers yet. */
    bool for_panel;
    /* If this is set, only keys with a free device for repeating this lease take part. */
    const struct gm_broker_lease *idle_for;
    gm_broker_draw_admits *admits; /* This may be NULL. */
};

/* Whether the peer offers a device now. A worker that has just left or paused has not timed out
   yet, and the job would wait for it if it were drawn. */
static bool has_device_offered(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        if (gm_broker_device_is_offered(broker, peer, slot, broker->event->now.mono_ms))
            return true;
    }
    return false;
}

static bool lottery_entrant_get(const void *ctx, size_t index, struct gm_draw_entrant *out)
{
    const struct lottery *lottery = ctx;
    const struct gm_broker *broker = lottery->broker;
    const struct gm_broker_peer *peer = broker->peers[index];
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    if (peer->house || (worker != NULL && worker->banned) ||
        !gm_broker_keys_are_independent(broker, lottery->job, lottery->checked, &peer->key) ||
        gm_key_public_equal(&peer->key, lottery->excluded) ||
        (lottery->admits != NULL && !lottery->admits(broker, lottery->job, &peer->key)))
        return false;
    out->flops_per_s = best_slot_rate(broker, lottery->job, peer);
    if (out->flops_per_s < 0 || !has_device_offered(broker, peer))
        return false;
    const struct gm_broker_lease *first = lottery->idle_for;
    if (first != NULL &&
        !has_free_device(broker, lottery->job, peer,
                         (double)gm_broker_rate_claimed(broker, &first->key, first->slot,
                                                        lottery->job->recipe.profile)))
        return false;
    out->weight = first != NULL ? 0 : gm_broker_weight(worker, broker->event->now.unix_ms);
    out->established = gm_broker_is_established(broker, lottery->job, &peer->key);
    out->struck = strikes_of(lottery->job, &peer->key) >= GM_BROKER_STRIKES_MAX;
    out->lot = gm_audit_lot(broker->config.key, lottery->salt->bytes, &peer->key);
    const struct gm_broker_job_supply *supply = &lottery->job->segments.supply;
    return !lottery->for_panel ||
           (out->established &&
            !gm_key_public_among(&peer->key, supply->panel, supply->panel_count));
}

/* Whether workers may still be reconnecting after the broker's start. They retry only every ten
   seconds. */
static bool has_just_started(const struct gm_broker *broker)
{
    enum { RETURN_HEARTBEATS = 8 };
    return broker->event->now.mono_ms - broker->loaded_mono_ms <
           RETURN_HEARTBEATS * broker->config.heartbeat_ms;
}

/* Whether draws must wait for known keys to reconnect after the broker's start. Otherwise whoever
   connects first would win. */
static bool awaits_reconnecting_keys(const struct gm_broker *broker)
{
    const struct gm_broker_time now = broker->event->now;
    if (!has_just_started(broker))
        return false;
    for (size_t i = 0; i < broker->worker_count; i++) {
        const struct gm_broker_worker *worker = broker->workers[i];
        const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &worker->key);
        if (!worker->banned && gm_broker_weight(worker, now.unix_ms) > 0 &&
            (peer == NULL || peer->heard_mono_ms < broker->loaded_mono_ms))
            return true;
    }
    return false;
}

/* Draws a key, or returns zeros if none is eligible. `tier` may be NULL. */
static struct gm_key_public lottery_winner_draw(const struct lottery *lottery,
                                                enum gm_draw_tier *tier)
{
    const struct gm_broker *broker = lottery->broker;
    const struct gm_draw_result result = gm_draw_checker_key(
        lottery_entrant_get, lottery, awaits_reconnecting_keys(broker) ? 0 : broker->peer_count);
    if (tier != NULL)
        *tier = result.tier;
    return result.tier == GM_DRAW_NOBODY ? nobody : broker->peers[result.index]->key;
}

/* Once a key was drawn evenly, the job's reports say so for good. */
static void choice_note(const struct gm_broker *broker, struct gm_broker_job *job,
                        enum gm_draw_tier tier)
{
    struct gm_broker_second_key *second = &job->segments.second;
    const bool even = broker->config.draws_evenly || second->choice == GM_SECOND_EVEN;
    second->choice = tier == GM_DRAW_WEIGHTED && !even ? GM_SECOND_WEIGHTED : GM_SECOND_EVEN;
    job->dirty = job->news = true;
}

struct gm_key_public gm_broker_checker_draw(const struct gm_broker *broker,
                                            struct gm_broker_job *job,
                                            gm_broker_draw_admits *admits,
                                            const struct gm_key_public *checked)
{
    enum gm_draw_tier tier;
    const struct gm_key_public key = lottery_winner_draw(
        &(struct lottery){broker, job, &job->id, checked, &nobody, false, NULL, admits}, &tier);
    if (tier != GM_DRAW_NOBODY)
        choice_note(broker, job, tier);
    return key;
}

bool gm_broker_weighted_draw(const struct gm_broker *broker, const struct gm_broker_job *job,
                             gm_broker_draw_admits *admits, const struct gm_key_public *checked,
                             struct gm_key_public *out)
{
    enum gm_draw_tier tier;
    const struct gm_key_public key = lottery_winner_draw(
        &(struct lottery){broker, job, &job->id, checked, &nobody, false, NULL, admits}, &tier);
    *out = tier == GM_DRAW_WEIGHTED ? key : nobody;
    return !awaits_reconnecting_keys(broker);
}

double gm_broker_checkers_effective_count(const struct gm_broker *broker,
                                          const struct gm_broker_job *job,
                                          gm_broker_draw_admits *admits)
{
    return gm_draw_effective_count(
        lottery_entrant_get,
        &(struct lottery){broker, job, &job->id, &nobody, &nobody, false, NULL, admits},
        broker->peer_count);
}

/* Under --draw even, returns a key that is free to repeat the segment, or else zeros. */
static struct gm_key_public idle_key_draw(const struct gm_broker *broker,
                                          const struct gm_broker_job *job,
                                          const struct gm_broker_segment *segment,
                                          const struct gm_key_public *excluded)
{
    enum gm_draw_tier tier;
    if (!broker->config.draws_evenly || segment == NULL ||
        job->segments.second.choice == GM_SECOND_NAMED)
        return nobody;
    const struct gm_broker_lease *first = segment->lease;
    const struct gm_key_public key = lottery_winner_draw(
        &(struct lottery){broker, job, &job->id, &first->key, excluded, false, first, NULL}, &tier);
    return tier == GM_DRAW_STRUCK ? nobody : key;
}

/* ---- the job's second key, which repeats all of its steps ---- */

static bool is_for_second_key(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment)
{
    return gm_broker_keys_are_independent(broker, job, &segment->lease->key,
                                          &job->segments.second.key);
}

/* Returns the first segment that waits for the second key, or NULL. */
static const struct gm_broker_segment *waiting_segment(const struct gm_broker *broker,
                                                       const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (is_for_second_key(broker, job, segment) &&
            gm_broker_second_run_wanted(broker, job, segment))
            return segment;
    }
    return NULL;
}

/* Whether the key is checking work for any job. All jobs count, or a buyer could force a new draw
   by keeping the key busy. */
static bool is_checking(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (gm_broker_lease_open(lease) &&
            (lease->segment != NULL ? !gm_broker_segment_began_as_training(lease->segment)
                                    : lease->role == GM_BROKER_REPLICA))
            return true;
    }
    return false;
}

uint64_t gm_broker_checker_absence_max_ms(const struct gm_broker *broker,
                                          const struct gm_broker_job *job)
{
    enum { DILOCO_SILENCES = 4 };
    if (job->segments.second.choice == GM_SECOND_WEIGHTED)
        return broker->config.segment_ms;
    /* An even draw is worth little, and all of a DiLoCo job's workers would wait with it. */
    return gm_broker_is_diloco(job) ? DILOCO_SILENCES * gm_broker_silence_ms(&broker->config)
                                    : broker->config.lease_ms_min;
}

bool gm_broker_checker_is_out(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_member *member = gm_broker_member_record(broker, key);
    return (worker != NULL && worker->banned) ||
           (member != NULL && (member->banned || member->removed)) ||
           strikes_of(job, key) >= GM_BROKER_STRIKES_MAX;
}

static bool second_key_has_failed(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_second_key *second = &job->segments.second;
    const uint64_t now_ms = broker->event->now.mono_ms;
    return gm_broker_checker_is_out(broker, job, &second->key) ||
           now_ms - second->heard_mono_ms > gm_broker_checker_absence_max_ms(broker, job) ||
           now_ms - second->busy_mono_ms > gm_broker_checker_start_wait_ms(broker);
}

static void second_key_update(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_second_key *second = &job->segments.second;
    const uint64_t now_ms = broker->event->now.mono_ms;
    const struct gm_broker_segment *waiting = waiting_segment(broker, job);
    const bool needed = waiting != NULL;
    const bool drawn = !gm_broker_is_nobody(&second->key);
    const bool loaded = second->heard_mono_ms == 0;
    if (loaded || gm_broker_key_can_run(broker, job, &second->key))
        second->heard_mono_ms = now_ms;
    if (loaded || !needed || is_checking(broker, &second->key))
        second->busy_mono_ms = now_ms;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &second->key);
    if (peer != NULL && other_checked_job(broker, job, peer) == NULL)
        /* Setting this here also covers a key that the buyer named, and a restart of the broker. */
        peer->second_of = job->id;
    if (!needed || second->choice == GM_SECOND_NAMED)
        return;
    const bool vacant = !drawn || second_key_has_failed(broker, job);
    if (!vacant && !gm_broker_lottery_skips_key(broker, job, &second->key))
        return;
    enum gm_draw_tier tier = GM_DRAW_NEW;
    struct gm_key_public key = idle_key_draw(broker, job, waiting, &second->key);
    if (vacant && gm_broker_is_nobody(&key))
        key = lottery_winner_draw(
            &(struct lottery){broker, job, &job->id, &nobody, &second->key, false, NULL, NULL},
            &tier);
    if (gm_broker_is_nobody(&key) || (drawn && tier == GM_DRAW_STRUCK))
        return;
    choice_note(broker, job, tier);
    second->key = key;
    gm_broker_peer_find(broker, &key)->second_of = job->id;
    second->heard_mono_ms = second->busy_mono_ms = now_ms;
}

/* ---- the checker of a segment ---- */

/* Draws the key that repeats a segment. With the job's id as the salt, the same key wins again and
   already has the model. A DiLoCo job has too many replays for one key, so it uses the lease's
   id. */
static struct gm_key_public checker_draw(const struct gm_broker *broker,
                                         const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    const bool required = segment->second == GM_BROKER_SECOND_REQUIRED;
    if (required && !gm_broker_unit(job)->chained)
        return gm_broker_pair_second(job, &lease->key);
    if (required && is_for_second_key(broker, job, segment))
        return job->segments.second.key;
    const bool even = required && job->segments.second.choice == GM_SECOND_EVEN;
    const struct gm_key_public idle =
        even ? idle_key_draw(broker, job, segment, &segment->quitter) : nobody;
    if (!gm_broker_is_nobody(&idle))
        return idle;
    const struct gm_broker_id *salt = gm_broker_unit(job)->chained ? &job->id : &lease->id;
    const struct gm_key_public key = lottery_winner_draw(
        &(struct lottery){broker, job, salt, &lease->key, &segment->quitter, false, NULL, NULL},
        NULL);
    const double rate = best_slot_rate(broker, job, gm_broker_peer_find(broker, &key));
    return gm_broker_second_run_mandatory(segment) ||
                   gm_broker_replay_fits(broker, job, segment, rate)
               ? key
               : nobody;
}

/* A mandatory replay has no deadline. If the worker drawn for it does not begin in time, that
   worker gets the maximum of strikes, so that the next draw prefers another one. */
static void idle_checker_penalize(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_segment *segment)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (!segment->owed || segment->second == GM_BROKER_SECOND_REQUIRED)
        return;
    if (gm_broker_is_nobody(&segment->checker) || is_checking(broker, &segment->checker) ||
        !gm_broker_second_run_affordable(broker, job, segment)) {
        segment->drawn_mono_ms = now_ms;
    } else if (now_ms - segment->drawn_mono_ms > gm_broker_checker_start_wait_ms(broker)) {
        if (strikes_of(job, &segment->checker) < GM_BROKER_STRIKES_MAX)
            gm_broker_strikes_add_or_clear(job, &segment->checker, GM_BROKER_STRIKES_MAX);
        segment->drawn_mono_ms = now_ms;
    }
}

/* ---- claims of NaN ---- */

/* Whether this key, which is past probation, has reproduced the claim that a step yields NaN. With
   NULL, whether any such key has. */
static bool has_reproduced_nan(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_key_public *own = &job->segments.at[i]->lease->key;
        if (gm_broker_run_backs_nan_claim(job, job->segments.at[i]) &&
            (key != NULL ? gm_key_public_equal(own, key)
                         : !gm_key_public_equal(own, &job->segments.claimant)))
            return true;
    }
    return false;
}

/* A few keys on probation may test the claim too. A finite result from them refutes it, but their
   NaN does not confirm it. */
bool gm_broker_may_test_nan_claim(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_key_public *key)
{
    const struct gm_broker_segmenting *all = &job->segments;
    if (gm_broker_is_vouched(broker, job, key))
        return true;
    if (!gm_broker_keys_are_independent(broker, job, key, &all->claimant) ||
        has_reproduced_nan(job, key))
        return false;
    if (gm_broker_is_established(broker, job, key))
        return gm_key_public_among(key, all->supply.panel, all->supply.panel_count);
    return all->claimer_count < GM_BROKER_KEYS_NOTED &&
           !gm_key_public_among(key, all->claimers, all->claimer_count);
}

/* Whether a claim of NaN still waits for a panel member, or for a key that the buyer trusts. A
   DiLoCo job does not wait for the latter, since a trusted worker may be too slow for a replica and
   has its own rule there. */
static bool nan_claim_awaits_checker(const struct gm_broker *broker,
                                     const struct gm_broker_job *job)
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    for (uint32_t i = 0; i < supply->panel_count; i++) {
        if (!has_reproduced_nan(job, &supply->panel[i]))
            return true;
    }
    for (size_t i = 0; gm_broker_unit(job)->chained && i < broker->peer_count; i++) {
        if (gm_broker_is_vouched(broker, job, &broker->peers[i]->key) &&
            best_slot_rate(broker, job, broker->peers[i]) >= 0)
            return true;
    }
    return false;
}

static bool is_nan_confirmed_by_panel(const struct gm_broker *broker,
                                      const struct gm_broker_job *job)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (job->segments.nan_contested || !has_reproduced_nan(job, NULL))
        return false;
    if (has_just_started(broker))
        return false; /* Honest keys may not have reconnected yet. */
    return !nan_claim_awaits_checker(broker, job) ||
           now_ms - job->step_mono_ms > gm_broker_checker_start_wait_ms(broker);
}

void gm_broker_nan_panel_update(const struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_segmenting *all = &job->segments;
    const struct lottery lottery = {broker,  job,  &job->id, &all->claimant,
                                    &nobody, true, NULL,     NULL};
    if (!gm_broker_divergence_claimed(job))
        return;
    while (all->supply.panel_count < GM_BROKER_PANEL_KEYS) {
        const struct gm_key_public key = lottery_winner_draw(&lottery, NULL);
        if (gm_broker_is_nobody(&key))
            break;
        all->supply.panel[all->supply.panel_count++] = key;
        job->news |= !has_reproduced_nan(job, &key);
    }
    if (all->claim == GM_BROKER_CLAIM_OPEN && is_nan_confirmed_by_panel(broker, job)) {
        all->claim = GM_BROKER_CLAIM_CONFIRMED;
        job->dirty = true;
    }
}

void gm_broker_checkers_update(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_job_supply *supply = &job->segments.supply;
    if (gm_recipe_has_twins(&job->recipe) &&
        (gm_broker_unit(job)->chained || job->segments.second.choice == GM_SECOND_NAMED))
        second_key_update(broker, job);
    for (size_t i = 0; i < job->segments.count; i++) {
        struct gm_broker_segment *segment = job->segments.at[i];
        if (!gm_broker_second_run_wanted(broker, job, segment))
            continue;
        idle_checker_penalize(broker, job, segment);
        const struct gm_key_public key = checker_draw(broker, job, segment);
        job->news |= !gm_key_public_equal(&key, &segment->checker);
        segment->checker = key;
        if (!gm_broker_second_run_mandatory(segment) || supply->lacks_second)
            continue;
        supply->awaited = key;
        supply->lacks_second = !gm_broker_key_can_run(broker, job, &key);
    }
}
