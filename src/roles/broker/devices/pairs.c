#include "roles/broker/devices/pairs.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/first_key.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/trust.h"

enum { DRAWS_MAX = 16 }; /* Each draw looks at all peers, so one update makes at most this many. */

static const struct gm_key_public nobody;
static const uint32_t no_step = UINT32_MAX;

/* ---- the job's list ---- */

static int compare_pair(const void *key, const void *element)
{
    const struct gm_broker_pair *pair = element;
    return memcmp(key, pair->key.bytes, GM_KEY_SIZE);
}

static size_t pair_index(const struct gm_broker_job *job, const struct gm_key_public *key,
                         int *found)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    return gm_list_find((void *const *)all->pairs, all->pair_count, key->bytes, compare_pair,
                        found);
}

static struct gm_broker_pair *pair_find(const struct gm_broker_job *job,
                                        const struct gm_key_public *key)
{
    int found;
    const size_t at = pair_index(job, key, &found);
    return found ? job->segments.second.pairs[at] : NULL;
}

/* Returns NULL for zeros, or without memory, in which case the next update tries again. */
static struct gm_broker_pair *pair_get(const struct gm_broker *broker, struct gm_broker_job *job,
                                       const struct gm_key_public *key)
{
    struct gm_broker_second_key *all = &job->segments.second;
    int found;
    const size_t at = pair_index(job, key, &found);
    if (found)
        return all->pairs[at];
    struct gm_broker_pair *pair = gm_broker_is_nobody(key) ? NULL : gm_mem_new(1, sizeof *pair);
    if (pair == NULL)
        return NULL;
    *pair = (struct gm_broker_pair){.key = *key,
                                    .waiting_step = no_step,
                                    .waiting_step_before = no_step,
                                    .heard_mono_ms = broker->event->now.mono_ms};
    return gm_list_insert((void ***)&all->pairs, &all->pair_count, &all->pair_capacity, at, pair) ==
                   GM_OK
               ? pair
               : NULL;
}

struct gm_key_public gm_broker_pair_second(const struct gm_broker_job *job,
                                           const struct gm_key_public *key)
{
    if (job->segments.second.choice == GM_SECOND_NAMED)
        return job->segments.second.key;
    const struct gm_broker_pair *pair = pair_find(job, key);
    return pair == NULL ? nobody : pair->second;
}

/* ---- who may check ---- */

/* A trusted worker replays a new key's shards anyway, so no shard needs such a key's word. */
static bool may_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_key_public *key)
{
    return gm_broker_is_diloco(job) ||
           !gm_broker_key_is_new(broker, job, key,
                                 gm_u64_max(1, job->sizes.flops[GM_TASK_GRADIENT]));
}

static bool has_seat(const struct gm_broker_pair *pair)
{
    return pair != NULL && (pair->drawn || !gm_broker_is_nobody(&pair->partner));
}

static bool may_be_drawn(const struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_key_public *key)
{
    return !has_seat(pair_find(job, key)) && may_check(broker, job, key);
}

static bool may_be_partner(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key)
{
    return may_be_drawn(broker, job, key) && !gm_broker_key_is_busy_elsewhere(broker, job, key);
}

static bool serves_nobody(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    const struct gm_broker_pair *pair = pair_find(job, key);
    return (pair == NULL || pair->served_count == 0) && may_be_drawn(broker, job, key);
}

static bool is_present(const struct gm_broker *broker, const struct gm_broker_pair *pair)
{
    return pair->heard_mono_ms == broker->event->now.mono_ms;
}

static bool has_left(const struct gm_broker *broker, const struct gm_broker_job *job,
                     const struct gm_broker_pair *pair)
{
    return broker->event->now.mono_ms - pair->heard_mono_ms >
           gm_broker_checker_absence_max_ms(broker, job);
}

/* ---- results that wait ---- */

static void result_note(const struct gm_broker *broker, struct gm_broker_job *job,
                        const struct gm_key_public *key, uint32_t step)
{
    struct gm_broker_pair *pair = pair_get(broker, job, key);
    if (pair != NULL && step < pair->waiting_step)
        pair->waiting_step = step;
}

/* Returns whether any result waits for a second key. */
static bool waiting_results_note(const struct gm_broker *broker, struct gm_broker_job *job)
{
    bool any = false;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->replica == GM_BROKER_REPLICA_DUE || task->replica == GM_BROKER_REPLICA_RUNNING) {
            result_note(broker, job, &task->key, task->id.step);
            any = true;
        }
    }
    for (size_t i = 0; gm_broker_is_diloco(job) && i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (run->adopted && run->second == GM_BROKER_SECOND_REQUIRED) {
            result_note(broker, job, &run->lease->key, gm_broker_segment_step(run));
            any = true;
        }
    }
    return any;
}

/* ---- checkers that fail ---- */

/* A second key that confirms nothing for long, whatever leases it takes, comes last in later
   draws. */
static void idle_second_penalize(const struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_pair *pair)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (pair->waiting_step == no_step || pair->waiting_step != pair->waiting_step_before ||
        gm_broker_is_nobody(&pair->second)) {
        pair->waiting_mono_ms = now_ms;
    } else if (now_ms - pair->waiting_mono_ms > gm_broker_checker_start_wait_ms(broker)) {
        gm_broker_strikes_add_or_clear(job, &pair->second, GM_BROKER_STRIKES_MAX);
        pair->waiting_mono_ms = now_ms;
    }
}

static bool has_failed(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_pair *pair)
{
    return has_left(broker, job, pair) || gm_broker_checker_is_out(broker, job, &pair->key);
}

/* Ends the pairs whose second key has failed, and forgets keys that have left. */
static void failed_checkers_drop(const struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_second_key *all = &job->segments.second;
    for (size_t i = 0; i < all->pair_count; i++) {
        struct gm_broker_pair *pair = all->pairs[i], *second = pair_find(job, &pair->second);
        struct gm_broker_pair *partner = pair_find(job, &pair->partner);
        idle_second_penalize(broker, job, pair);
        pair->drawn = pair->drawn && !has_failed(broker, job, pair);
        pair->hosts = pair->hosts && pair->drawn;
        if (partner != NULL && has_failed(broker, job, pair))
            pair->partner = partner->partner = nobody;
        if (second == NULL || has_failed(broker, job, second) ||
            !gm_broker_keys_are_independent(broker, job, &pair->key, &second->key))
            pair->second = nobody;
        else
            second->served_count += pair->waiting_step != no_step || is_present(broker, pair);
    }
    for (size_t i = all->pair_count; i-- > 0;) {
        if (all->pairs[i]->waiting_step == no_step && has_left(broker, job, all->pairs[i])) {
            gm_mem_free(all->pairs[i]);
            gm_list_remove((void **)all->pairs, &all->pair_count, i);
        }
    }
}

/* ---- drawing and pairing ---- */

/* Draws the checkers that the job lacks, and returns whether it has gained any. */
static bool checkers_draw(const struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    const uint64_t keys =
        (uint64_t)(gm_broker_checkers_effective_count(broker, job, may_check) + 0.5);
    const uint64_t wanted =
        gm_u64_min(gm_u64_min((keys + 1) / 2, job->recipe.shard_count),
                   job->segments.supply.has_seats ? job->pairs_max : UINT64_MAX);
    uint64_t count = 0, draws = 0;
    bool has_host = false;
    for (size_t i = 0; i < all->pair_count; i++) {
        count += all->pairs[i]->drawn;
        has_host |= all->pairs[i]->hosts;
    }
    for (; count + draws < wanted && draws < DRAWS_MAX; draws++) {
        const struct gm_key_public key = gm_broker_checker_draw(broker, job, may_be_drawn, &nobody);
        struct gm_broker_pair *pair = pair_get(broker, job, &key);
        if (pair == NULL)
            break;
        pair->drawn = true;
        pair->hosts = !has_host && draws == 0;
    }
    return draws > 0;
}

/* Gives each checker the next free key as its partner, and returns whether any has got one. */
static bool partners_draw(const struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    uint64_t draws = 0;
    bool gained = false;
    for (size_t i = 0; i < all->pair_count && draws < DRAWS_MAX; i++) {
        struct gm_broker_pair *checker = all->pairs[i];
        struct gm_key_public key;
        if (!checker->drawn || !gm_broker_is_nobody(&checker->partner))
            continue;
        draws++;
        (void)gm_broker_weighted_draw(broker, job, may_be_partner, &checker->key, &key);
        struct gm_broker_pair *partner = pair_get(broker, job, &key);
        if (partner == NULL)
            continue;
        checker->partner = key;
        partner->partner = checker->key;
        gained = job->news = true;
    }
    return gained;
}

static struct gm_broker_pair *least_busy_checker(const struct gm_broker *broker,
                                                 const struct gm_broker_job *job,
                                                 const struct gm_key_public *checked, bool *any)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    struct gm_broker_pair *found = NULL;
    *any = false;
    for (size_t i = 0; i < all->pair_count; i++) {
        struct gm_broker_pair *pair = all->pairs[i];
        if (!(job->segments.supply.has_seats ? pair->hosts : pair->drawn) ||
            !gm_broker_keys_are_independent(broker, job, checked, &pair->key))
            continue;
        *any = true;
        if (is_present(broker, pair) && (found == NULL || pair->served_count < found->served_count))
            found = pair;
    }
    return found;
}

/* A key whose owner has all of the job's checkers gets a drawn key, as these checkers do. */
static struct gm_broker_pair *second_choose(const struct gm_broker *broker,
                                            struct gm_broker_job *job,
                                            const struct gm_broker_pair *pair)
{
    bool has_checker;
    if (!gm_broker_is_nobody(&pair->partner) &&
        gm_broker_keys_are_independent(broker, job, &pair->key, &pair->partner))
        return pair_find(job, &pair->partner);
    struct gm_broker_pair *checker = least_busy_checker(broker, job, &pair->key, &has_checker);
    if (!pair->drawn && has_checker)
        return checker;
    struct gm_key_public key = gm_broker_checker_draw(broker, job, serves_nobody, &pair->key);
    if (gm_broker_is_nobody(&key))
        key = gm_broker_checker_draw(broker, job, may_check, &pair->key);
    return pair_get(broker, job, &key);
}

static void seconds_assign(const struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    bool gained = checkers_draw(broker, job);
    gained |= job->segments.supply.has_seats && partners_draw(broker, job);
    for (size_t i = 0; gained && i < all->pair_count; i++) {
        all->pairs[i]->second = nobody;
        all->pairs[i]->served_count = 0;
    }
    /* An entry that is inserted meanwhile only makes the loop see another one twice. */
    for (size_t i = 0; i < all->pair_count; i++) {
        struct gm_broker_pair *pair = all->pairs[i], *second;
        if (pair->waiting_step == no_step || !gm_broker_is_nobody(&pair->second) ||
            (second = second_choose(broker, job, pair)) == NULL)
            continue;
        pair->second = second->key;
        second->served_count++;
    }
}

/* Without any key that has weight, a draw would protect nothing. */
static bool needs_seats(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    struct gm_key_public key;
    return gm_broker_draws_both_keys(broker, job) && !job->segments.chosen &&
           (!gm_broker_weighted_draw(broker, job, may_check, &nobody, &key) ||
            !gm_broker_is_nobody(&key));
}

static void pairs_renew(const struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_broker_second_key *all = &job->segments.second;
    for (size_t i = 0; i < all->pair_count; i++) {
        struct gm_broker_pair *pair = all->pairs[i];
        pair->waiting_step_before = pair->waiting_step;
        pair->waiting_step = no_step;
        pair->served_count = 0;
        if (gm_broker_key_can_run(broker, job, &pair->key))
            pair->heard_mono_ms = broker->event->now.mono_ms;
    }
    const bool needed = waiting_results_note(broker, job);
    failed_checkers_drop(broker, job);
    job->segments.supply.has_seats = needs_seats(broker, job);
    if (needed || job->segments.supply.has_seats)
        seconds_assign(broker, job);
}

bool gm_broker_lacks_seat(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    return job->segments.supply.has_seats && !has_seat(pair_find(job, key)) &&
           gm_broker_needs_twin(broker, job, key) && may_check(broker, job, key) &&
           !gm_broker_job_is_open_to_all(broker, job);
}

static void task_checker_set(struct gm_broker_job *job, struct gm_broker_task *task)
{
    const struct gm_key_public second = gm_broker_pair_second(job, &task->key);
    job->news |= !gm_key_public_equal(&second, &task->checker);
    task->checker = second;
}

void gm_broker_pairs_update(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (!gm_recipe_has_twins(&job->recipe))
        return;
    struct gm_broker_owners checkers = {};
    for (size_t i = 0; checkers.count < 2 && i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        if (!peer->house && may_check(broker, job, &peer->key) &&
            gm_broker_key_can_run(broker, job, &peer->key))
            gm_broker_owners_add(broker, job, &checkers, &peer->key);
    }
    job->segments.supply.has_two_checkers = checkers.count == 2;
    if (job->segments.second.choice != GM_SECOND_NAMED)
        pairs_renew(broker, job);
    for (size_t i = 0; i < job->task_count; i++) {
        if (job->tasks[i]->replica == GM_BROKER_REPLICA_DUE)
            task_checker_set(job, job->tasks[i]);
    }
}
