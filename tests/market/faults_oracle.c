/* What workers and buyers are owed, worked out from the messages that they exchanged with the
   broker and from the ledger's postings. */
#include <stdlib.h>
#include <string.h>

#include "faults.h"
#include "job/cost.h"
#include "trust/attestation.h"
#include "trust/sha256.h"
#include "trust/token_lease.h"

/* ---- histories ---- */

void gm_faults_branch(struct gm_faults *faults, uint64_t from, bool forks)
{
    cr_assert_lt(faults->branch_count, GM_FAULTS_BRANCHES_MAX);
    faults->sim->restored = true;
    faults->branches[faults->branch_count++] =
        (struct gm_faults_branch){faults->sim->figures.decisions + 1, from, forks, false};
}

static bool is_ancestor(const struct gm_faults *faults, uint64_t moment, uint64_t later)
{
    for (size_t i = faults->branch_count; i-- > 0;) {
        const struct gm_faults_branch *branch = &faults->branches[i];
        if (branch->first <= later && branch->first > moment)
            later = branch->from;
    }
    return moment <= later;
}

bool gm_faults_survives(const struct gm_faults *faults, uint64_t moment)
{
    return is_ancestor(faults, moment, UINT64_MAX);
}

bool gm_faults_forked(const struct gm_faults *faults, uint64_t moment)
{
    for (size_t i = 0; i < faults->branch_count; i++) {
        const struct gm_faults_branch *branch = &faults->branches[i];
        if (branch->forks && branch->from < moment && moment < branch->first)
            return true;
    }
    return false;
}

/* ---- observation ---- */

struct gm_faults_job *gm_faults_job_find(struct gm_faults *faults, const uint8_t *id)
{
    for (size_t i = 0; i < faults->job_count; i++) {
        if (memcmp(faults->jobs[i].id, id, GM_ID_BYTES) == 0)
            return &faults->jobs[i];
    }
    return NULL;
}

/* A request that is repeated after a restore makes a second lease with the same id. */
static struct gm_faults_lease *lease_find(struct gm_faults *faults, const uint8_t *id,
                                          uint64_t moment)
{
    for (size_t i = faults->lease_count; i-- > 0;) {
        if (faults->leases[i].granted <= moment &&
            memcmp(faults->leases[i].id, id, GM_ID_BYTES) == 0)
            return &faults->leases[i];
    }
    return NULL;
}

static const struct gm_sim_job *job_of(const struct gm_faults *faults,
                                       const struct gm_faults_lease *lease)
{
    return &faults->sim->market.jobs[faults->jobs[lease->job].buyer];
}

static void task_observe(const struct gm_faults *faults, struct gm_bytes encoding,
                         struct gm_faults_lease *lease)
{
    struct gm_task task;
    cr_assert_eq(gm_task_decode(encoding, &task, NULL), GM_OK);
    const struct gm_program *program = gm_simulate_program_of(job_of(faults, lease)->given, &task);
    lease->step = task.step;
    lease->taint = gm_fake_task_taint(&task);
    lease->flops = lease->holder->house ? gm_cost_house_flops(program) : gm_program_flops(program);
    for (uint32_t i = 0; i < task.input_count; i++) {
        if (task.inputs[i].kind == GM_TASK_INPUT_SLICE)
            lease->position = task.inputs[i].slice.position;
    }
    if (task.sum.part != GM_SECAGG_NONE) /* a stand-in reads no data */
        lease->position = (uint64_t)task.sum.part << 32 | task.sum.own;
    gm_task_fini(&task);
}

static void segment_observe(struct gm_bytes encoding, struct gm_faults_lease *lease)
{
    struct gm_segment segment;
    cr_assert_eq(gm_segment_decode(encoding, &segment, NULL), GM_OK);
    lease->step = segment.first;
    lease->purpose = segment.purpose;
    lease->taint = gm_fake_taint(&segment.state[0]);
}

static void lease_observe(struct gm_faults *faults, const struct gm_broker_reply *reply)
{
    const struct gm_market_sim *market = &faults->sim->market;
    const uint64_t moment = faults->sim->figures.decisions;
    const struct gm_msg_lease *given = &reply->message.lease;
    struct gm_lease_token token;
    cr_assert_eq(gm_lease_token_open(&token, given->token, NULL), GM_OK);
    const struct gm_faults_job *job = gm_faults_job_find(faults, token.job);
    struct gm_faults_lease *lease = lease_find(faults, token.lease, moment);
    if (lease != NULL && memcmp(lease->nonce, token.nonce, sizeof token.nonce) == 0)
        return;
    cr_assert_not_null(job);
    GM_FAULTS_CHECK(faults, faults->lease_count < GM_FAULTS_LEASES_MAX,
                    "progress: %zu leases were not enough", faults->lease_count);
    const struct gm_machine *holder =
        &market->machines[market->waiters[reply->handle - GM_SIM_CLIENT_HANDLE - 1].hand / 2];
    lease = &faults->leases[faults->lease_count++];
    *lease = (struct gm_faults_lease){.holder = holder,
                                      .key = gm_sim_key_of(faults->sim, holder),
                                      .job = (size_t)(job - faults->jobs),
                                      .task = token.task,
                                      .program = token.program,
                                      .price = token.price,
                                      .granted = moment,
                                      .due_ms = market->now_ms + given->deadline_ms,
                                      .heard_ms = market->now_ms};
    memcpy(lease->id, token.lease, GM_ID_BYTES);
    memcpy(lease->nonce, token.nonce, sizeof token.nonce);
    if (given->segment != 0)
        segment_observe(given->task, lease);
    else
        task_observe(faults, given->task, lease);
    gm_log(&faults->log, GM_LOG_DEBUG,
           "lease %zu: job %zu step %u position %llu program %02x purpose %d taint %llu, key %zu",
           faults->lease_count - 1, lease->job, lease->step, (unsigned long long)lease->position,
           lease->program.bytes[0], (int)lease->purpose, (unsigned long long)lease->taint,
           lease->key);
}

/* A segment is worth the steps that the broker has taken from its worker. */
static void commit_observe(const struct gm_faults *faults, struct gm_faults_lease *lease,
                           const struct gm_msg_commit *said, const struct gm_msg_committed *taken)
{
    const struct gm_sim_job *job = job_of(faults, lease);
    struct gm_bytes rest = said->steps;
    for (uint32_t step = (uint32_t)said->first; rest.size_bytes > 0; step++) {
        struct gm_step_commit commit;
        cr_assert_eq(gm_step_commit_take(&job->inner, step, &rest, &commit, NULL), GM_OK);
        lease->lied |= step < lease->step + taken->count && gm_fake_taint(&commit.trace) != 0;
    }
    lease->step_count = (uint32_t)taken->count;
    lease->flops = gm_segment_flops(&job->inner, job->cost, lease->step, lease->step_count);
}

static void note_add(struct gm_faults *faults, enum gm_faults_note_kind kind,
                     const struct gm_faults_lease *lease)
{
    static const char *const names[] = {"attested", "delivered", "accepted", "refused"};
    const size_t index = (size_t)(lease - faults->leases);
    cr_assert_lt(faults->note_count, GM_FAULTS_NOTES_MAX);
    faults->notes[faults->note_count++] =
        (struct gm_faults_note){kind, index, faults->sim->figures.decisions};
    gm_log(&faults->log, GM_LOG_DEBUG, "lease %zu: %s%s", index, names[kind],
           lease->lied ? ", a lie" : "");
}

/* Each of these messages begins with its lease's id. */
static bool is_about_lease(enum gm_message_type type)
{
    return type == GM_MESSAGE_HEARTBEAT || type == GM_MESSAGE_ATTEST || type == GM_MESSAGE_ANSWER ||
           type == GM_MESSAGE_UPLOADED || type == GM_MESSAGE_VERDICT_ASK ||
           type == GM_MESSAGE_RELEASE || type == GM_MESSAGE_COMMIT;
}

static void result_observe(struct gm_faults *faults, const struct gm_message *request,
                           const struct gm_message *reply)
{
    const struct gm_sim *sim = faults->sim;
    struct gm_faults_lease *lease =
        lease_find(faults, request->heartbeat.lease, sim->figures.decisions);
    if (lease == NULL)
        return;
    const uint64_t verdict = reply->type == GM_MESSAGE_VERDICT ? reply->verdict.state : 0;
    /* A question about a verdict gets the same error while the lease is still open. */
    const bool stale = reply->type == GM_MESSAGE_ERROR && reply->error.status == GM_STALE &&
                       request->type != GM_MESSAGE_VERDICT_ASK;
    const bool over = stale ||
                      (reply->type == GM_MESSAGE_HEARTBEAT_OK && reply->heartbeat_ok.live == 0) ||
                      verdict == GM_VERDICT_VOID || verdict == GM_VERDICT_REJECTED;
    lease->late |= request->type == GM_MESSAGE_RELEASE || sim->market.now_ms >= lease->due_ms ||
                   sim->market.now_ms - lease->heard_ms > 3 * sim->at->config.heartbeat_ms;
    if (request->type == GM_MESSAGE_HEARTBEAT || request->type == GM_MESSAGE_ATTEST ||
        request->type == GM_MESSAGE_COMMIT)
        lease->heard_ms = sim->market.now_ms;
    if (reply->type == GM_MESSAGE_COMMITTED)
        commit_observe(faults, lease, &request->commit, &reply->committed);
    if (request->type == GM_MESSAGE_ATTEST && reply->type == GM_MESSAGE_RECEIPT) {
        struct gm_attestation said;
        lease->claims_nan = gm_attestation_open(&said, request->attest.token, NULL) == GM_OK &&
                            said.work.status == GM_WORK_DIVERGED;
        struct gm_hash root = {{0}};
        if (request->attest.roots.size_bytes > 0)
            memcpy(root.bytes, request->attest.roots.data, GM_HASH_SIZE);
        lease->lied |= lease->purpose == 0 && gm_fake_taint(&root) > lease->taint;
        note_add(faults, GM_FAULTS_ATTESTED, lease);
    }
    if (verdict == GM_VERDICT_PENDING || verdict == GM_VERDICT_ACCEPTED)
        note_add(faults, verdict == GM_VERDICT_PENDING ? GM_FAULTS_DELIVERED : GM_FAULTS_ACCEPTED,
                 lease);
    if (over && !lease->late)
        note_add(faults, GM_FAULTS_REFUSED, lease);
}

static void command_observe(struct gm_faults *faults, struct gm_faults_command *command,
                            const struct gm_message *reply)
{
    const struct gm_message *request = &command->message;
    gm_log(&faults->log, GM_LOG_DEBUG, "command %zu, %s: %s", (size_t)(command - faults->commands),
           gm_message_name(request->type), gm_message_name(reply->type));
    if (reply->type == GM_MESSAGE_ERROR)
        return;
    if (command->booked == 0 || gm_faults_forked(faults, command->booked))
        command->booked = faults->sim->figures.decisions;
    if (request->type == GM_MESSAGE_SUBMIT &&
        gm_faults_job_find(faults, reply->submitted.job) == NULL) {
        cr_assert_lt(faults->job_count, GM_FAULTS_JOBS_MAX);
        struct gm_faults_job *job = &faults->jobs[faults->job_count++];
        *job =
            (struct gm_faults_job){.buyer = command->buyer, .redo_ppm = request->submit.redo_ppm};
        memcpy(job->id, reply->submitted.job, GM_ID_BYTES);
    }
    if (request->type == GM_MESSAGE_BUDGET) {
        struct gm_faults_job *job = gm_faults_job_find(faults, request->budget.job);
        if (request->budget.redo_ppm != GM_AS_IT_IS && request->budget.redo_ppm > job->redo_ppm)
            job->redo_ppm = request->budget.redo_ppm;
        if (request->budget.recheck == GM_RECHECK_PAY && job->approved == 0)
            job->approved = faults->sim->figures.decisions;
    }
}

static void request_observe(struct gm_faults *faults, const struct gm_message *request,
                            const struct gm_message *reply)
{
    if (is_about_lease(request->type))
        result_observe(faults, request, reply);
    for (size_t i = 0; i < faults->command_count; i++) {
        if (request == &faults->commands[i].message)
            command_observe(faults, &faults->commands[i], reply);
    }
}

static void posting_observe(struct gm_faults *faults, struct gm_bytes token)
{
    if (faults->posting_count == faults->posting_capacity) {
        faults->posting_capacity = 2 * faults->posting_capacity + 256;
        faults->postings =
            realloc(faults->postings, faults->posting_capacity * sizeof *faults->postings);
        cr_assert_not_null(faults->postings);
    }
    struct gm_faults_posting *posting = &faults->postings[faults->posting_count++];
    *posting = (struct gm_faults_posting){.hash = gm_sha256(&token, 1),
                                          .moment = faults->sim->figures.decisions};
    if (faults->sim->options.partition_count > 0) /* a fork may lose a transfer */
        cr_assert_eq(gm_posting_token_open(&posting->token, token, NULL), GM_OK);
}

void gm_faults_observe(struct gm_faults *faults, const struct gm_broker_event *event)
{
    const struct gm_broker_out *out = &faults->sim->at->decided;
    for (size_t i = 0; i < out->line_count; i++)
        gm_log(&faults->log, out->lines[i].level, "%s", out->lines[i].text);
    for (size_t i = 0; i < out->reply_count; i++) {
        if (event->kind == GM_BROKER_REQUEST && out->replies[i].handle == event->handle)
            request_observe(faults, event->message, &out->replies[i].message);
    }
    for (size_t i = 0; i < out->reply_count; i++) {
        if (out->replies[i].message.type == GM_MESSAGE_LEASE)
            lease_observe(faults, &out->replies[i]);
    }
    for (size_t i = 0; i < out->entry_count; i++) {
        if (out->entries[i].key.kind == GM_ENTRY_LOG &&
            gm_token_kind_of(out->entries[i].value) == GM_TOKEN_POSTING)
            posting_observe(faults, out->entries[i].value);
    }
}

/* The last moment of such a note, in the surviving history or in any; 0: there is none. */
static uint64_t noted(const struct gm_faults *faults, const struct gm_faults_lease *lease,
                      enum gm_faults_note_kind kind, bool surviving)
{
    for (size_t i = faults->note_count; i-- > 0;) {
        const struct gm_faults_note *note = &faults->notes[i];
        if (note->kind == kind && &faults->leases[note->lease] == lease &&
            (!surviving || gm_faults_survives(faults, note->moment)))
            return note->moment;
    }
    return 0;
}

/* ---- weights ---- */

/* The last moment at which the ledger says that the liar was found out; 0: it never does. */
static uint64_t forfeit_moment(const struct gm_faults *faults)
{
    for (size_t i = faults->posting_count; i-- > 0;) {
        if (faults->postings[i].token.kind == GM_POSTING_FORFEIT)
            return faults->postings[i].moment;
    }
    return 0;
}

/* The last moment at which a lie was delivered in full to this job; 0: none was. */
static uint64_t lie_moment(const struct gm_faults *faults, size_t job)
{
    for (size_t i = faults->note_count; i-- > 0;) {
        const struct gm_faults_note *note = &faults->notes[i];
        const struct gm_faults_lease *lease = &faults->leases[note->lease];
        if (lease->job == job && lease->lied && gm_faults_survives(faults, note->moment) &&
            (note->kind == GM_FAULTS_DELIVERED || note->kind == GM_FAULTS_ACCEPTED))
            return note->moment;
    }
    return 0;
}

static void weights_compare(struct gm_faults *faults, size_t index)
{
    const struct gm_faults_job *job = &faults->jobs[index];
    const struct gm_lab *lab = &faults->sim->options.labs[job->buyer];
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask.step = UINT64_MAX};
    memcpy(ask.state_ask.job, job->id, GM_ID_BYTES);
    const bool done = gm_faults_status(faults, job)->state == GM_JOB_DONE;
    const struct gm_message *reply = gm_sim_ask(faults->sim, &faults->buyers[job->buyer].key, &ask);
    if (!done && reply->type == GM_MESSAGE_ERROR) /* cancelled before it had weights */
        return;
    const struct gm_msg_state_info *state = &reply->state_info;
    GM_FAULTS_CHECK(faults,
                    reply->type == GM_MESSAGE_STATE_INFO &&
                        (!done || state->step == gm_lab_last_step(lab)),
                    "weights: job %zu is done without its last step's weights", index);
    struct gm_hash *alone = calloc(lab->recipe.state_count, sizeof *alone);
    if (lab->recipe.site_count == 0)
        gm_lab_alone(lab, (uint32_t)state->step, alone);
    else /* its weights depend on which sites took part, and none of them lies */
        memcpy(alone, state->roots.data, lab->recipe.state_count * sizeof *alone);
    faults->counts[GM_FAULTS_CLEAN_FEDERATED] += lab->recipe.site_count != 0 && done;
    const struct gm_bytes expected = {alone->bytes, lab->recipe.state_count * sizeof *alone};
    GM_FAULTS_CHECK(faults, gm_bytes_equal(state->roots, expected) && gm_fake_taint(alone) == 0,
                    "weights: job %zu is %s and called clean, but differs from train", index,
                    done ? "done" : "cancelled");
    for (size_t i = 0; i < lab->recipe.state_count; i++)
        GM_FAULTS_CHECK(faults, gm_blob_table_find(&faults->at->blobs, &alone[i]) != NULL,
                        "weights: tensor %zu of job %zu cannot be fetched", i, index);
    free(alone);
    faults->counts[GM_FAULTS_CLEAN]++;
}

/* Marking every job would pass the comparison. */
static void mark_check(struct gm_faults *faults, size_t job, bool suspected)
{
    bool touched = false;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        /* A replay that differs is reason enough, before anybody is convicted. */
        suspected |= lease->job == job && lease->purpose != 0 &&
                     (lease->lied || (lease->claims_nan && lease->holder->liar));
        touched |= lease->job == job && lease->holder->liar &&
                   noted(faults, lease, GM_FAULTS_ATTESTED, true) != 0;
    }
    GM_FAULTS_CHECK(faults, touched && suspected, "weights: job %zu is marked without a reason",
                    job);
    faults->counts[GM_FAULTS_MARKED]++;
}

/* A lie that nobody found excuses the job that it was told in, and no other. */
void gm_faults_weights_check(struct gm_faults *faults)
{
    const struct gm_message ask = {.type = GM_MESSAGE_BROKER_ASK};
    const bool banned =
        gm_sim_ask(faults->sim, &faults->sim->market.key, &ask)->broker_info.banned.size_bytes;
    const uint64_t forfeit = forfeit_moment(faults);
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_msg_job_info *info = gm_faults_status(faults, &faults->jobs[i]);
        const uint64_t lie = lie_moment(faults, i);
        if (info != NULL && info->doubtful_steps != 0)
            mark_check(faults, i,
                       faults->sim->caught_count + faults->sim->market.evasions != 0 || banned ||
                           forfeit != 0);
        if (info == NULL || (lie != 0 && !banned && forfeit < lie))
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
    __extension__ const unsigned __int128 product = (unsigned __int128)lease->flops * price;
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

static bool is_contested(const struct gm_faults *faults, const struct gm_faults_lease *lease)
{
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *other = &faults->leases[i];
        if (other->lied && other->job == lease->job && gm_hash_equal(&other->task, &lease->task) &&
            noted(faults, other, GM_FAULTS_ATTESTED, true) != 0)
            return true;
    }
    return false;
}

/* It repeats an accepted result. Such a lease delivers by attesting, and uploads nothing. */
static bool is_replica(const struct gm_faults *faults, const struct gm_faults_lease *lease)
{
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *other = &faults->leases[i];
        if (other != lease && other->job == lease->job && other->granted < lease->granted &&
            gm_hash_equal(&other->task, &lease->task) &&
            noted(faults, other, GM_FAULTS_ACCEPTED, true) != 0)
            return true;
    }
    return false;
}

/* An honest worker's lease has no pay. These are the only reasons for which it may have none. */
static void unpaid_check(struct gm_faults *faults, const struct gm_faults_lease *lease)
{
    const size_t index = (size_t)(lease - faults->leases);
    const uint64_t accepted = noted(faults, lease, GM_FAULTS_ACCEPTED, false);
    const uint64_t refused = noted(faults, lease, GM_FAULTS_REFUSED, false);
    /* "Lost work is redone and paid anew": docs/reference/broker.md, PostgreSQL failover. */
    if (accepted != 0 && gm_faults_forked(faults, accepted)) {
        faults->counts[GM_FAULTS_UNPAID_FORK]++;
        return;
    }
    GM_FAULTS_CHECK(faults, accepted == 0, "pay: lease %zu was accepted and is not paid", index);
    /* "A contested result is not paid": docs/reference/billing.md, When a job is cancelled. */
    if (faults->jobs[lease->job].cancelled != 0 && is_contested(faults, lease) &&
        noted(faults, lease, is_replica(faults, lease) ? GM_FAULTS_ATTESTED : GM_FAULTS_DELIVERED,
              true) != 0) {
        faults->counts[GM_FAULTS_UNPAID_CONTESTED]++;
        return;
    }
    /* A result cannot be audited once its blobs are lost. */
    GM_FAULTS_CHECK(faults,
                    noted(faults, lease, GM_FAULTS_DELIVERED, true) == 0 ||
                        (refused != 0 && was_restored(faults, lease->granted, refused, true)),
                    "pay: lease %zu was delivered in time and is not paid%s", index,
                    faults->jobs[lease->job].cancelled != 0 ? ", and its job was cancelled" : "");
    /* A result without a verdict is in the state alone, so it is lost with it. */
    if (noted(faults, lease, GM_FAULTS_DELIVERED, false) != 0 ||
        (refused != 0 && was_restored(faults, lease->granted, refused, false)))
        faults->counts[GM_FAULTS_UNPAID_LOST]++;
    else /* else its worker never finished it */
        GM_FAULTS_CHECK(faults, refused == 0, "pay: lease %zu was in time and was turned away",
                        index);
}

void gm_faults_pay_check(struct gm_faults *faults)
{
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        struct gm_faults_lease *lease =
            lease_find(faults, posting->lease, faults->postings[i].moment);
        if (posting->kind != GM_POSTING_PAY)
            continue;
        GM_FAULTS_CHECK(faults, lease != NULL && lease->pay_count++ == 0,
                        "pay: posting %zu pays for no lease, or for one that was paid", i);
        const struct gm_account held =
            gm_account_make(GM_ACCOUNT_HELD, lease->holder->key.public_key.bytes);
        /* Fractions of a nano-credit are carried over. */
        GM_FAULTS_CHECK(faults,
                        gm_account_compare(&posting->moves[0].to, &held) == 0 &&
                            posting->moves[0].nano - lease_nano(lease, lease->price) <= 1,
                        "pay: posting %zu is not what its lease promised", i);
    }
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        /* Sites train for their own sake, and a rerun in a dispute is paid only to its winner. */
        if (lease->holder->house || lease->holder->liar ||
            job_of(faults, lease)->recipe.site_count != 0 || lease->purpose == GM_SEGMENT_DISPUTE)
            continue;
        GM_FAULTS_CHECK(faults, lease->price != 0, "pay: lease %zu has no price", i);
        if (lease->pay_count == 0)
            unpaid_check(faults, lease);
        faults->counts[lease->purpose == 0 ? GM_FAULTS_PAID
                       : gm_diloco_is_outer(&job_of(faults, lease)->recipe)
                           ? GM_FAULTS_PAID_REPLICA
                           : GM_FAULTS_PAID_SEGMENT] += lease->pay_count;
    }
}

/* ---- cost ---- */

static bool is_same_place(const struct gm_faults_lease *a, const struct gm_faults_lease *b)
{
    return a->job == b->job && a->step == b->step && a->position == b->position &&
           gm_hash_equal(&a->program, &b->program);
}

/* What it may cost to do this task once, of the work that was really done: its result, a replica by
   another key, and one result or replay by a trusted worker. */
static uint64_t once_nano(const struct gm_faults *faults, const bool *counts,
                          const struct gm_faults_lease *task)
{
    const struct gm_faults_lease *house = NULL, *first = NULL, *second = NULL;
    const uint64_t price = faults->sim->options.price;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        if (!counts[i] || lease->job != task->job || !gm_hash_equal(&lease->task, &task->task))
            continue;
        if (lease->holder->house)
            house = lease;
        else if (first == NULL)
            first = lease;
        else if (lease->key != first->key)
            second = lease;
    }
    return (house == NULL ? 0 : lease_nano(house, price) + 1) +
           (first == NULL ? 0 : lease_nano(first, price) + 1) * (second == NULL ? 1 : 2);
}

/* The same of the steps that segments have committed. */
static uint64_t steps_once_nano(const struct gm_faults *faults, const bool *counts, size_t job)
{
    const struct gm_sim_job *own = &faults->sim->market.jobs[faults->jobs[job].buyer];
    uint64_t sum = 0;
    for (uint32_t step = 0; step < own->inner.step_count; step++) {
        const struct gm_faults_lease one = {.flops =
                                                gm_segment_flops(&own->inner, own->cost, step, 1)};
        bool house = false, second = false;
        size_t first = SIZE_MAX;
        for (size_t i = 0; i < faults->lease_count; i++) {
            const struct gm_faults_lease *lease = &faults->leases[i];
            if (!counts[i] || lease->purpose == 0 || step - lease->step >= lease->step_count)
                continue;
            house |= lease->holder->house;
            first = first == SIZE_MAX && !lease->holder->house ? lease->key : first;
            second |= !lease->holder->house && lease->key != first;
        }
        sum += (lease_nano(&one, faults->sim->options.price) + 1) *
               (uint64_t)(house + (first != SIZE_MAX) + second);
    }
    return sum;
}

/* Each task of each step once, however often restores, bans and stragglers had it repeated. A buyer
 * who has asked for a recheck pays for all work from then on. */
static uint64_t job_once_nano(const struct gm_faults *faults, size_t job)
{
    static bool counts[GM_FAULTS_LEASES_MAX], seen[GM_FAULTS_LEASES_MAX];
    const uint64_t approved = faults->jobs[job].approved;
    uint64_t sum = 0;
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        const uint64_t attested =
            lease->job == job ? noted(faults, lease, GM_FAULTS_ATTESTED, true) : 0;
        const bool asked_for = approved != 0 && attested > approved;
        sum += asked_for ? lease_nano(lease, faults->sim->options.price) + 1 : 0;
        counts[i] = attested != 0 && !asked_for;
        seen[i] = !counts[i] || lease->purpose != 0;
    }
    sum += steps_once_nano(faults, counts, job);
    for (size_t i = 0; i < faults->lease_count; i++) {
        uint64_t most = 0;
        for (size_t j = i; j < faults->lease_count && (j > i || !seen[i]); j++) {
            if (seen[j] || !is_same_place(&faults->leases[i], &faults->leases[j]))
                continue;
            const uint64_t nano = once_nano(faults, counts, &faults->leases[j]);
            most = nano > most ? nano : most;
            seen[j] = true;
        }
        sum += most;
    }
    return sum;
}

/* A replica is paid even if the result that it checks is dropped at a ban, and the result that
   takes its place may get a replica of its own: docs/reference/billing.md, What is paid. So is
   the winner's rerun in a dispute: docs/internals/segments.md. */
static uint64_t liar_replicas_nano(const struct gm_faults *faults, size_t job)
{
    const uint64_t caught = forfeit_moment(faults);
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

/* What the buyer chose to give to the job. */
static uint64_t given_nano(const struct gm_faults *faults, const struct gm_faults_job *job)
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

/* What has left the buyer's account because of the job, and has not come back. */
static int64_t cost_nano(const struct gm_faults *faults, const struct gm_faults_job *job)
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

void gm_faults_cost_check(struct gm_faults *faults)
{
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_faults_job *job = &faults->jobs[i];
        const int64_t cost = cost_nano(faults, job);
        const uint64_t once = job_once_nano(faults, i);
        const bool lost = gm_faults_status(faults, job) == NULL;
        const uint64_t redo = lost ? 0 : given_nano(faults, job) * job->redo_ppm / GM_PPM;
        gm_log(&faults->log, GM_LOG_INFO, "job %zu cost %lld of %llu + %llu", i, (long long)cost,
               (unsigned long long)once, (unsigned long long)redo);
        const uint64_t replicas = lost ? 0 : liar_replicas_nano(faults, i);
        faults->counts[GM_FAULTS_REPLICA_OF_LIAR] += cost > (int64_t)(once + redo);
        GM_FAULTS_CHECK(faults, cost <= (int64_t)(once + redo + replicas),
                        "cost: job %zu%s cost %lld, but its work is worth %llu and --redo %llu", i,
                        lost ? ", which is lost," : "", (long long)cost, (unsigned long long)once,
                        (unsigned long long)redo);
    }
}
