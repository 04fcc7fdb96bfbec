/* The oracle of the fault-injection test. It works out what workers and buyers are owed, from their
   messages to and from the broker and from the ledger's postings. */
#include <stdlib.h>
#include <string.h>

#include "faults.h"
#include "foundations/base/mem.h"
#include "foundations/trust/sha256.h"
#include "training/job/cost.h"

uint64_t gm_faults_note_moment(const struct gm_faults *faults, const struct gm_faults_lease *lease,
                               enum gm_faults_note_kind kind, bool surviving)
{
    for (size_t i = faults->note_count; i-- > 0;) {
        const struct gm_faults_note *note = &faults->notes[i];
        if (note->kind == kind && &faults->leases[note->lease] == lease &&
            (!surviving || gm_faults_moment_survives(faults, note->moment)))
            return note->moment;
    }
    return 0;
}

/* ---- weights ---- */

/* Returns the event number at which the ledger last slashed this cheater, or any if `liar` is NULL.
   Returns 0 if it never did. */
static uint64_t last_slash_moment(const struct gm_faults *faults, const struct gm_machine *liar)
{
    for (size_t i = faults->posting_count; i-- > 0;) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        if (posting->kind == GM_POSTING_FORFEIT &&
            (liar == NULL || memcmp(posting->moves[0].from.bytes + 1, liar->key.public_key.bytes,
                                    GM_KEY_BYTES) == 0))
            return faults->postings[i].moment;
    }
    return 0;
}

static bool is_delivered_lie(const struct gm_faults *faults, const struct gm_faults_note *note,
                             size_t job)
{
    const struct gm_faults_lease *lease = &faults->leases[note->lease];
    return lease->job == job && lease->lied && gm_faults_moment_survives(faults, note->moment) &&
           (note->kind == GM_FAULTS_DELIVERED || note->kind == GM_FAULTS_ACCEPTED);
}

/* Returns whether an honest worker was called into a dispute about this forged result. A restore
   must not forget such a dispute. */
static bool was_contested(const struct gm_faults *faults, const struct gm_faults_lease *lie)
{
    const uint64_t attested = gm_faults_note_moment(faults, lie, GM_FAULTS_ATTESTED, true);
    for (const struct gm_faults_lease *rerun = faults->leases;
         rerun < faults->leases + faults->lease_count; rerun++) {
        /* Later reruns may belong to a dispute about an earlier run of the same steps. */
        if (rerun->purpose == GM_SEGMENT_DISPUTE && rerun->job == lie->job &&
            !rerun->holder->liar && rerun->step == lie->step)
            return gm_faults_is_ancestor(faults, attested, rerun->granted) &&
                   !gm_faults_lost_in_fork(faults, rerun->granted);
    }
    return false;
}

static bool has_unfound_lie(const struct gm_faults *faults, size_t job)
{
    for (const struct gm_faults_note *note = faults->notes;
         note < faults->notes + faults->note_count; note++) {
        const struct gm_faults_lease *lease = &faults->leases[note->lease];
        if (is_delivered_lie(faults, note, job) && !gm_sim_banned(faults->sim, lease->key) &&
            last_slash_moment(faults, lease->holder) < note->moment &&
            !was_contested(faults, lease))
            return true;
    }
    return false;
}

/* Returns the event number at which a forged result was last fully delivered to this job, or 0. */
static uint64_t last_lie_moment(const struct gm_faults *faults, size_t job)
{
    for (size_t i = faults->note_count; i-- > 0;) {
        if (is_delivered_lie(faults, &faults->notes[i], job))
            return faults->notes[i].moment;
    }
    return 0;
}

static void answers_compare(struct gm_faults *faults, size_t index, uint32_t steps)
{
    const struct gm_faults_job *job = &faults->jobs[index];
    const struct gm_sim_job *own = &faults->sim->market.jobs[job->buyer];
    struct gm_message ask = {.type = GM_MESSAGE_FEEDS_ASK};
    memcpy(ask.feeds_ask.job, job->id, GM_ID_BYTES);
    for (uint32_t step = 0; step < steps; step++) {
        const struct gm_hash right = gm_simulate_answers_hash(own, step, 0);
        if (gm_simulate_feed_make(&faults->sim->market, own, step, 0).rollout_count == 0)
            continue;
        ask.feeds_ask.step = step;
        const struct gm_message *reply =
            gm_sim_ask(faults->sim, &faults->buyers[job->buyer].key, &ask);
        GM_FAULTS_CHECK(faults,
                        reply->type == GM_MESSAGE_FEEDS &&
                            memcmp(reply->feeds.answers, right.bytes, GM_HASH_SIZE) == 0,
                        "answers: job %zu is called clean, but those of step %u are false", index,
                        step);
        GM_FAULTS_CHECK(faults, gm_blob_table_find(&faults->at->blobs, &right) != NULL,
                        "answers: those of step %u of job %zu cannot be fetched", step, index);
    }
    faults->counts[GM_FAULTS_CLEAN_FED]++;
    faults->counts[GM_FAULTS_TOKENS_CAUGHT] +=
        faults->sim->options.misconduct >= GM_FORGES_TOKENS && last_lie_moment(faults, index) != 0;
}

static void weights_compare(struct gm_faults *faults, size_t index)
{
    const struct gm_faults_job *job = &faults->jobs[index];
    const struct gm_lab *lab = &faults->sim->options.labs[job->buyer];
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask.step = UINT64_MAX};
    memcpy(ask.state_ask.job, job->id, GM_ID_BYTES);
    const bool done = gm_faults_status(faults, job)->state == GM_JOB_DONE;
    const struct gm_message *reply = gm_sim_ask(faults->sim, &faults->buyers[job->buyer].key, &ask);
    /* The job was cancelled before it had any weights. */
    if (!done && reply->type == GM_MESSAGE_ERROR)
        return;
    const struct gm_msg_state_info *state = &reply->state_info;
    const uint32_t stop = faults->buyers[job->buyer].stop_step;
    faults->counts[GM_FAULTS_FED_STOPPED] += done && stop != 0;
    GM_FAULTS_CHECK(faults,
                    reply->type == GM_MESSAGE_STATE_INFO &&
                        (!done || state->step == (stop != 0 ? stop : gm_lab_last_step(lab))),
                    "weights: job %zu is done without its last step's weights", index);
    struct gm_hash *alone = calloc(lab->recipe.state_count, sizeof *alone);
    if (lab->recipe.site_count == 0)
        gm_lab_alone(lab, (uint32_t)state->step, alone);
    else /* A federated job's weights depend on which sites took part, and no site cheats. */
        memcpy(alone, state->roots.data, lab->recipe.state_count * sizeof *alone);
    faults->counts[GM_FAULTS_CLEAN_FEDERATED] += lab->recipe.site_count != 0 && done;
    const struct gm_bytes expected = {alone->bytes, lab->recipe.state_count * sizeof *alone};
    GM_FAULTS_CHECK(faults,
                    gm_bytes_equal(state->roots, expected) && gm_fake_root_taint_read(alone) == 0,
                    "weights: job %zu is %s and called clean, but differs from train", index,
                    done ? "done" : "cancelled");
    for (size_t i = 0; i < lab->recipe.state_count; i++)
        GM_FAULTS_CHECK(faults, gm_blob_table_find(&faults->at->blobs, &alone[i]) != NULL,
                        "weights: tensor %zu of job %zu cannot be fetched", i, index);
    free(alone);
    faults->counts[GM_FAULTS_CLEAN]++;
    if (lab->recipe.fed)
        answers_compare(faults, index, (uint32_t)state->step);
}

/* Checks that a job with doubtful steps had a reason to be marked. Such jobs skip the comparison of
   weights, so a broker that marked every job would otherwise pass. */
static void doubtful_mark_check(struct gm_faults *faults, size_t job, bool suspected)
{
    bool touched = false;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        /* A replay with a different result justifies the mark, even before anybody is convicted. */
        suspected |= lease->job == job && lease->purpose != 0 &&
                     (lease->lied || (lease->claims_nan && lease->holder->liar));
        touched |= lease->job == job && lease->holder->liar &&
                   gm_faults_note_moment(faults, lease, GM_FAULTS_ATTESTED, true) != 0;
    }
    GM_FAULTS_CHECK(faults, touched && suspected, "weights: job %zu is marked without a reason",
                    job);
    faults->counts[GM_FAULTS_MARKED]++;
}

/* An undetected forgery excuses wrong weights in its own job only. That job must report steps that
   only one key computed, unless both keys belong to one cheater. */
void gm_faults_weights_check(struct gm_faults *faults)
{
    const struct gm_message ask = {.type = GM_MESSAGE_BROKER_ASK};
    const bool banned =
        gm_sim_ask(faults->sim, &faults->sim->market.key, &ask)->broker_info.banned.size_bytes;
    const uint64_t forfeit = last_slash_moment(faults, NULL);
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_msg_job_info *info = gm_faults_status(faults, &faults->jobs[i]);
        const uint64_t lie = last_lie_moment(faults, i);
        if (info != NULL && info->doubtful_steps != 0)
            doubtful_mark_check(faults, i,
                                faults->sim->caught_count + faults->sim->market.evasions != 0 ||
                                    banned || forfeit != 0);
        if (info == NULL ||
            (has_unfound_lie(faults, i) &&
             (info->single_steps != 0 ||
              (faults->sim->options.colludes && gm_faults_has_lie_by_two_keys(faults, i)))))
            continue;
        const uint64_t done = faults->jobs[i].done;
        faults->counts[GM_FAULTS_LIAR_CAUGHT] += lie != 0;
        faults->counts[GM_FAULTS_CAUGHT_SILENT] += lie != 0 && !banned;
        faults->counts[GM_FAULTS_CAUGHT_LATER] += lie != 0 && done > lie && done < forfeit;
        faults->counts[GM_FAULTS_RECHECK_PAID] += faults->jobs[i].approved != 0;
        if (info->doubtful_steps == 0)
            weights_compare(faults, i);
    }
}

/* ---- pay ---- */

static uint64_t lease_nano(const struct gm_faults_lease *lease, uint64_t price)
{
    const unsigned _BitInt(128) product = (unsigned _BitInt(128))lease->flops * price;
    return (uint64_t)(product / GM_COST_UNIT);
}

static bool was_restored(const struct gm_faults *faults, uint64_t since, uint64_t until,
                         bool lacking_blobs)
{
    for (size_t i = 0; i < faults->branch_count; i++) {
        const struct gm_faults_branch *branch = &faults->branches[i];
        if (since < branch->first && branch->first <= until &&
            (branch->lacks_blobs || !lacking_blobs))
            return true;
    }
    return false;
}

/* Returns whether the worker began this segment from the state of its own previous one, which it
   never uploaded. */
static bool follows_undelivered_segment(const struct gm_faults *faults,
                                        const struct gm_faults_lease *lease)
{
    for (const struct gm_faults_lease *before = lease;
         lease->purpose == GM_SEGMENT_TRAIN && before > faults->leases;) {
        if ((--before)->holder != lease->holder)
            continue;
        return before->job == lease->job && before->purpose == GM_SEGMENT_TRAIN &&
               before->step + before->step_count == lease->step && before->pay_count == 0 &&
               (gm_faults_note_moment(faults, before, GM_FAULTS_DELIVERED, true) == 0 ||
                follows_undelivered_segment(faults, before));
    }
    return false;
}

/* Checks that an honest worker's unpaid lease has one of the permitted reasons. */
static void unpaid_check(struct gm_faults *faults, const struct gm_faults_lease *lease)
{
    const size_t index = (size_t)(lease - faults->leases);
    const uint64_t accepted = gm_faults_note_moment(faults, lease, GM_FAULTS_ACCEPTED, false);
    const uint64_t refused = gm_faults_note_moment(faults, lease, GM_FAULTS_REFUSED, false);
    /* "Lost work is redone and paid anew": docs/reference/broker.md, PostgreSQL failover. */
    if (accepted != 0 && gm_faults_lost_in_fork(faults, accepted)) {
        faults->counts[GM_FAULTS_UNPAID_FORK]++;
        return;
    }
    GM_FAULTS_CHECK(faults, accepted == 0, "pay: lease %zu was accepted and is not paid", index);
    if (lease->purpose == GM_SEGMENT_TRAIN && lease->taint != 0 && lease->zeros_count >= 2) {
        /* This is the exception to the first invariant of SECURITY.md. */
        faults->counts[GM_FAULTS_UNPAID_ZEROS]++;
        return;
    }
    if (follows_undelivered_segment(faults,
                                    lease)) { /* The second invariant of SECURITY.md allows this. */
        faults->counts[GM_FAULTS_UNPAID_FOLLOWER]++;
        return;
    }
    /* A result cannot be audited once its blobs are lost, or while its job lacks other blobs. */
    const bool delivered = gm_faults_note_moment(faults, lease, GM_FAULTS_DELIVERED, true) != 0;
    const uint64_t voided = refused != 0 ? refused : faults->jobs[lease->job].cut_short;
    GM_FAULTS_CHECK(faults, !delivered || was_restored(faults, lease->granted, voided, true),
                    "pay: lease %zu was delivered in time and is not paid%s", index,
                    faults->jobs[lease->job].cancelled != 0 ? ", and its job was cancelled" : "");
    /* A worker whose audit had passed before the failover does not ask again, so it never hears the
       refusal (docs/internals/market.md, "Missing blobs"). */
    if (delivered && refused == 0) {
        faults->counts[GM_FAULTS_UNPAID_UNTOLD]++;
        return;
    }
    /* A result without a verdict is not in the ledger yet, so a restore loses it with the broker's
       state. */
    if (gm_faults_note_moment(faults, lease, GM_FAULTS_DELIVERED, false) != 0 ||
        (refused != 0 && was_restored(faults, lease->granted, refused, false)))
        faults->counts[GM_FAULTS_UNPAID_LOST]++;
    else /* The only reason left is that the worker never finished the lease. */
        GM_FAULTS_CHECK(faults, refused == 0, "pay: lease %zu was in time and was turned away",
                        index);
}

static bool is_named_for_pay(const struct gm_faults *faults, const struct gm_faults_lease *lease)
{
    const struct gm_faults_buyer *buyer = &faults->buyers[faults->jobs[lease->job].buyer];
    bool named = false;
    for (uint32_t i = 0; i < buyer->payee_count; i++)
        named |= gm_key_public_equal(&buyer->payees[i], &lease->holder->key.public_key);
    return named;
}

void gm_faults_pay_check(struct gm_faults *faults)
{
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        struct gm_faults_lease *lease =
            gm_faults_lease_find(faults, posting->lease, faults->postings[i].moment);
        if (posting->kind != GM_POSTING_PAY)
            continue;
        GM_FAULTS_CHECK(faults, lease != NULL && lease->pay_count++ == 0,
                        "pay: posting %zu pays for no lease, or for one that was paid", i);
        lease->pay_nano = posting->moves[0].nano;
        lease->paid = faults->postings[i].moment;
        const struct gm_account held =
            gm_account_make(GM_ACCOUNT_HELD, lease->holder->key.public_key.bytes);
        /* The pay may be one nano-credit more, because fractions are carried over from earlier
           leases. */
        GM_FAULTS_CHECK(faults,
                        gm_account_compare(&posting->moves[0].to, &held) == 0 &&
                            posting->moves[0].nano - lease_nano(lease, lease->price) <= 1,
                        "pay: posting %zu is not what its lease promised", i);
    }
    for (size_t i = 0; !faults->sim->options.pool && i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        const bool at_site = gm_faults_job_of(faults, lease)->recipe.site_count != 0;
        /* A rerun in a dispute is paid only to its winner. */
        if (lease->holder->trusted || lease->holder->liar || lease->purpose == GM_SEGMENT_DISPUTE)
            continue;
        if (at_site && !is_named_for_pay(faults, lease)) {
            GM_FAULTS_CHECK(faults, lease->price == 0, "pay: lease %zu pays an unnamed site", i);
            continue;
        }
        GM_FAULTS_CHECK(faults, lease->price != 0, "pay: lease %zu has no price", i);
        if (lease->pay_count == 0)
            unpaid_check(faults, lease);
        faults->counts[at_site               ? GM_FAULTS_PAID_SITE
                       : lease->purpose == 0 ? GM_FAULTS_PAID
                       : gm_diloco_is_outer(&gm_faults_job_of(faults, lease)->recipe)
                           ? GM_FAULTS_PAID_REPLICA
                           : GM_FAULTS_PAID_SEGMENT] += lease->pay_count;
    }
}

/* ---- cost ---- */

static bool is_same_task(const struct gm_faults_lease *a, const struct gm_faults_lease *b)
{
    return a->job == b->job && a->step == b->step && a->position == b->position &&
           gm_hash_equal(&a->program, &b->program);
}

/* Returns the most that doing this task once may cost, counting only runs that really happened: its
   result, a repetition by another key, and one result or replay by a trusted worker. */
static uint64_t task_cost_max_nano(const struct gm_faults *faults, const bool *counts,
                                   const struct gm_faults_lease *task)
{
    const struct gm_faults_lease *house = NULL, *first = NULL, *second = NULL;
    const uint64_t price = faults->sim->options.price;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        if (!counts[i] || lease->job != task->job || !gm_hash_equal(&lease->task, &task->task))
            continue;
        if (lease->holder->trusted)
            house = lease;
        else if (first == NULL)
            first = lease;
        else if (lease->key != first->key)
            second = lease;
    }
    return (house == NULL ? 0 : lease_nano(house, price) + 1) +
           (first == NULL ? 0 : lease_nano(first, price) + 1) * (second == NULL ? 1 : 2);
}

/* Returns the most that the steps committed in the job's segments may cost, if each is done
   once. */
static uint64_t steps_cost_max_nano(const struct gm_faults *faults, const bool *counts, size_t job)
{
    const struct gm_sim_job *own = &faults->sim->market.jobs[faults->jobs[job].buyer];
    uint64_t sum = 0;
    for (uint32_t step = 0; step < own->inner.step_count; step++) {
        const struct gm_faults_lease one = {.flops = gm_faults_step_flops(faults, own, step, true)};
        bool house = false, second = false, twin = false;
        size_t first = SIZE_MAX;
        for (size_t i = 0; i < faults->lease_count; i++) {
            const struct gm_faults_lease *lease = &faults->leases[i];
            if (!counts[i] || lease->purpose == 0 || step - lease->step >= lease->step_count)
                continue;
            house |= lease->holder->trusted;
            twin |= lease->purpose == GM_SEGMENT_REPLAY && lease->untraced;
            first = first == SIZE_MAX && !lease->holder->trusted ? lease->key : first;
            second |= !lease->holder->trusted && lease->key != first;
        }
        /* If the first worker is lost, the trusted worker that was repeating its steps may also
           take its place. */
        const int runs = house + (first != SIZE_MAX) + second;
        sum += (lease_nano(&one, faults->sim->options.price) + 1) *
               (uint64_t)(runs + (runs == 1 && twin));
    }
    return sum;
}

/* Returns the job's cost with each task counted once, however often restores, bans and stragglers
   had it repeated. A buyer who has asked for a recheck pays for all work from then on. */
static uint64_t job_cost_max_nano(const struct gm_faults *faults, size_t job)
{
    static bool counts[GM_FAULTS_LEASES_MAX], seen[GM_FAULTS_LEASES_MAX];
    const uint64_t approved = faults->jobs[job].approved;
    uint64_t sum = 0;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        const uint64_t attested =
            lease->job == job ? gm_faults_note_moment(faults, lease, GM_FAULTS_ATTESTED, true) : 0;
        const bool asked_for = approved != 0 && attested > approved;
        sum += asked_for ? lease_nano(lease, faults->sim->options.price) + 1 : 0;
        counts[i] = attested != 0 && !asked_for;
        seen[i] = !counts[i] || lease->purpose != 0;
    }
    sum += steps_cost_max_nano(faults, counts, job);
    for (size_t i = 0; i < faults->lease_count; i++) {
        uint64_t most = 0;
        for (size_t j = i; j < faults->lease_count && (j > i || !seen[i]); j++) {
            if (seen[j] || !is_same_task(&faults->leases[i], &faults->leases[j]))
                continue;
            const uint64_t nano = task_cost_max_nano(faults, counts, &faults->leases[j]);
            most = nano > most ? nano : most;
            seen[j] = true;
        }
        sum += most;
    }
    return sum;
}

/* Returns the extra cost that a cheater may cause. A second key's repetition is paid even if the
   result that it checks is dropped at a ban, and the replacement may be repeated too
   (docs/reference/billing.md, "What is paid"). The winner's rerun in a dispute is also paid
   (docs/internals/segments.md). */
static uint64_t liar_replicas_nano(const struct gm_faults *faults, size_t job)
{
    const uint64_t caught = last_slash_moment(faults, NULL);
    uint64_t sum = 0;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *first = &faults->leases[i];
        bool replicated = false;
        for (size_t j = i + 1; first->job == job && first->holder->liar && first->pay_count > 0 &&
                               j < faults->lease_count;
             j++) {
            const struct gm_faults_lease *other = &faults->leases[j];
            replicated |= other->job == job && other->granted < caught && other->pay_count > 0 &&
                          gm_hash_equal(&other->task, &first->task);
        }
        replicated |=
            first->job == job && first->purpose == GM_SEGMENT_DISPUTE && first->pay_count > 0;
        sum += replicated ? lease_nano(first, first->price) + 1 : 0;
    }
    return sum;
}

/* Returns the extra cost allowed for disputes, since "--redo does not limit the first three
   disputes" (docs/reference/billing.md). Each has two keys recompute a segment or a round. */
static uint64_t disputes_nano(const struct gm_faults *faults, size_t job, uint64_t once_nano)
{
    const struct gm_recipe *recipe = &faults->sim->market.jobs[faults->jobs[job].buyer].recipe;
    uint64_t count = 0, most = gm_diloco_is_outer(recipe) ? once_nano / recipe->step_count : 0;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        if (lease->job != job || lease->purpose == 0 || lease->purpose == GM_SEGMENT_DISPUTE ||
            !(lease->lied || lease->claims_nan || lease->false_tokens))
            continue;
        count++;
        most = gm_u64_max(most, lease_nano(lease, lease->price) + 1);
        /* A cheater's second run stops at the first difference, but the whole segment is
           recomputed. */
        for (size_t j = 0; lease->purpose == GM_SEGMENT_REPLAY && j < faults->lease_count; j++) {
            const struct gm_faults_lease *segment = &faults->leases[j];
            if (segment->job == job && segment->purpose == GM_SEGMENT_TRAIN &&
                segment->step == lease->step)
                most = gm_u64_max(most, lease_nano(segment, segment->price) + 1);
        }
    }
    return gm_u64_min(count, 3) * 2 * most;
}

/* Returns the pay of twins, which repeat another worker's steps, whose first worker was lost. They
   are paid although another key may have to confirm the next run (SECURITY.md, second
   invariant). */
static uint64_t orphan_twins_nano(const struct gm_faults *faults, size_t job)
{
    const struct gm_faults_lease *end = faults->leases + faults->lease_count;
    uint64_t sum = 0;
    for (const struct gm_faults_lease *first = faults->leases; first < end; first++) {
        if (first->job != job || first->purpose != GM_SEGMENT_TRAIN ||
            (first->step_count == first->plan_count &&
             gm_faults_note_moment(faults, first, GM_FAULTS_DELIVERED, true) != 0))
            continue;
        const struct gm_faults_lease *twin = first + 1;
        while (twin < end && (twin->job != job || twin->step != first->step))
            twin++;
        if (twin < end && twin->purpose == GM_SEGMENT_REPLAY && twin->untraced &&
            twin->pay_count > 0)
            sum += lease_nano(twin, twin->price) + 1;
    }
    return sum;
}

/* Returns the total budget that the buyer has given the job. */
static uint64_t budget_given_nano(const struct gm_faults *faults, const struct gm_faults_job *job)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        if (posting->kind == GM_POSTING_BUDGET && posting->note[0] == '\0' &&
            memcmp(posting->job, job->id, GM_ID_BYTES) == 0)
            sum += posting->moves[0].nano;
    }
    return sum;
}

int64_t gm_faults_cost_nano(const struct gm_faults *faults, const struct gm_faults_job *job)
{
    const struct gm_account own =
        gm_account_make(GM_ACCOUNT_FREE, faults->buyers[job->buyer].key.public_key.bytes);
    int64_t sum = 0;
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        for (uint32_t j = 0;
             j < posting->move_count && memcmp(posting->job, job->id, GM_ID_BYTES) == 0; j++) {
            const struct gm_posting_move *move = &posting->moves[j];
            sum += gm_account_compare(&move->from, &own) == 0 ? (int64_t)move->nano : 0;
            sum -= gm_account_compare(&move->to, &own) == 0 ? (int64_t)move->nano : 0;
        }
    }
    return sum;
}

/* Returns the pay for honest segments that no restore has undone, minus what cheaters' stakes have
   paid in the buyer's place. */
static int64_t surviving_pay_nano(struct gm_faults *faults, size_t job)
{
    int64_t sum = 0;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        if (lease->job != job || lease->purpose != GM_SEGMENT_TRAIN || lease->holder->liar ||
            gm_faults_note_moment(faults, lease, GM_FAULTS_DELIVERED, true) == 0)
            continue;
        sum += (int64_t)lease->pay_nano;
        faults->counts[GM_FAULTS_KEPT_PAID] += !gm_faults_moment_survives(faults, lease->paid);
    }
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        if (posting->kind == GM_POSTING_AMENDS &&
            memcmp(posting->job, faults->jobs[job].id, GM_ID_BYTES) == 0)
            sum -= (int64_t)posting->moves[0].nano;
    }
    return sum;
}

void gm_faults_cost_check(struct gm_faults *faults)
{
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_faults_job *job = &faults->jobs[i];
        const int64_t cost = gm_faults_cost_nano(faults, job);
        const uint64_t once = job_cost_max_nano(faults, i);
        const bool lost = gm_faults_status(faults, job) == NULL;
        const uint64_t redo = lost ? 0 : budget_given_nano(faults, job) * job->redo_ppm / GM_PPM;
        gm_log(&faults->log, GM_LOG_INFO, "job %zu cost %lld of %llu + %llu", i, (long long)cost,
               (unsigned long long)once, (unsigned long long)redo);
        const uint64_t replicas = lost ? 0
                                       : liar_replicas_nano(faults, i) +
                                             disputes_nano(faults, i, once) +
                                             orphan_twins_nano(faults, i);
        const int64_t kept = surviving_pay_nano(faults, i);
        GM_FAULTS_CHECK(faults, lost || cost >= kept,
                        "cost: job %zu cost %lld, but keeps segments that were paid %lld", i,
                        (long long)cost, (long long)kept);
        faults->counts[GM_FAULTS_REPLICA_OF_LIAR] += cost > (int64_t)(once + redo);
        GM_FAULTS_CHECK(faults, cost <= (int64_t)(once + redo + replicas),
                        "cost: job %zu%s cost %lld, but its work is worth %llu and --redo %llu", i,
                        lost ? ", which is lost," : "", (long long)cost, (unsigned long long)once,
                        (unsigned long long)redo);
    }
}
