/* Records for the test oracle what workers and buyers have exchanged with the broker, and which of
   it restores have undone. */
#include <stdlib.h>
#include <string.h>

#include "faults.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/sha256.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"

/* ---- rollbacks by restores and failovers ---- */

void gm_faults_history_branch_add(struct gm_faults *faults, uint64_t from, bool forks)
{
    cr_assert_lt(faults->branch_count, GM_FAULTS_BRANCHES_MAX);
    faults->sim->restored = true;
    faults->branches[faults->branch_count++] =
        (struct gm_faults_branch){faults->sim->figures.decisions + 1, from, forks, false};
}

bool gm_faults_is_ancestor(const struct gm_faults *faults, uint64_t moment, uint64_t later)
{
    for (size_t i = faults->branch_count; i-- > 0;) {
        const struct gm_faults_branch *branch = &faults->branches[i];
        if (branch->first <= later && branch->first > moment)
            later = branch->from;
    }
    return moment <= later;
}

bool gm_faults_moment_survives(const struct gm_faults *faults, uint64_t moment)
{
    return gm_faults_is_ancestor(faults, moment, UINT64_MAX);
}

bool gm_faults_lost_in_fork(const struct gm_faults *faults, uint64_t moment)
{
    for (size_t i = 0; i < faults->branch_count; i++) {
        const struct gm_faults_branch *branch = &faults->branches[i];
        if (branch->forks && branch->from < moment && moment < branch->first)
            return true;
    }
    return false;
}

/* ---- recording messages ---- */

struct gm_faults_job *gm_faults_job_find(struct gm_faults *faults, const uint8_t *id)
{
    for (size_t i = 0; i < faults->job_count; i++) {
        if (memcmp(faults->jobs[i].id, id, GM_ID_BYTES) == 0)
            return &faults->jobs[i];
    }
    return NULL;
}

struct gm_faults_lease *gm_faults_lease_find(struct gm_faults *faults, const uint8_t *id,
                                             uint64_t moment)
{
    for (size_t i = faults->lease_count; i-- > 0;) {
        if (faults->leases[i].granted <= moment &&
            memcmp(faults->leases[i].id, id, GM_ID_BYTES) == 0)
            return &faults->leases[i];
    }
    return NULL;
}

const struct gm_sim_job *gm_faults_job_of(const struct gm_faults *faults,
                                          const struct gm_faults_lease *lease)
{
    return &faults->sim->market.jobs[faults->jobs[lease->job].buyer];
}

static void task_observe(const struct gm_faults *faults, struct gm_bytes encoding,
                         struct gm_faults_lease *lease)
{
    struct gm_task task;
    cr_assert_eq(gm_task_decode(encoding, &task, NULL), GM_OK);
    const struct gm_simulate_job *job = gm_faults_job_of(faults, lease)->given;
    const struct gm_program *program = gm_simulate_program_of(job, &task);
    lease->step = task.step;
    lease->taint = gm_fake_task_inputs_taint_max(&task);
    lease->flops = lease->holder->trusted ? gm_cost_trusted_flops(program)
                                          : gm_simulate_task_flops(job, program, &task);
    for (uint32_t i = 0; i < task.input_count; i++) {
        const struct gm_slice *slice = &task.inputs[i].slice;
        /* The tasks of a round's sites differ only in their datasets. */
        if (task.inputs[i].kind == GM_TASK_INPUT_SLICE)
            lease->position = task.profile == GM_PROFILE_PRIVATE ? gm_load_u64(slice->root.bytes)
                                                                 : slice->position;
    }
    /* A secure-aggregation task that stands in for an absent site reads no data, so the phase and
       the site identify these tasks. */
    if (task.sum.part != GM_SECAGG_NONE)
        lease->position = (uint64_t)task.sum.part << 32 | task.sum.own;
    gm_task_fini(&task);
}

static void segment_observe(struct gm_bytes encoding, struct gm_faults_lease *lease)
{
    struct gm_segment segment;
    cr_assert_eq(gm_segment_decode(encoding, &segment, NULL), GM_OK);
    lease->step = segment.first;
    lease->purpose = segment.purpose;
    lease->plan_count = segment.count;
    lease->untraced = segment.untraced;
    lease->taint = gm_fake_root_taint_read(&segment.state[0]);
}

static void terms_observe(const struct gm_faults *faults, const struct gm_lease_token *token,
                          struct gm_faults_lease *lease)
{
    const struct gm_bytes held = gm_broker_text_view(&faults->at->broker->ledger.book.terms);
    const struct gm_hash hash = gm_token_hash(held);
    struct gm_terms_token terms;
    cr_assert(gm_hash_equal(&hash, &token->terms));
    cr_assert_eq(gm_terms_token_open(&terms, held, NULL), GM_OK);
    lease->fee_ppm = terms.terms.fee_ppm;
    lease->burn_ppm = terms.terms.burn_ppm;
}

static void lease_observe(struct gm_faults *faults, const struct gm_broker_reply *reply)
{
    const struct gm_market_sim *market = &faults->sim->market;
    const uint64_t moment = faults->sim->figures.decisions;
    const struct gm_msg_lease *given = &reply->message.lease;
    struct gm_lease_token token;
    cr_assert_eq(gm_lease_token_open(&token, given->token, NULL), GM_OK);
    const struct gm_faults_job *job = gm_faults_job_find(faults, token.job);
    struct gm_faults_lease *lease = gm_faults_lease_find(faults, token.lease, moment);
    if (lease != NULL && memcmp(lease->nonce, token.nonce, sizeof token.nonce) == 0)
        return;
    cr_assert_not_null(job);
    GM_FAULTS_CHECK(faults, faults->lease_count < GM_FAULTS_LEASES_MAX,
                    "progress: %zu leases were not enough", faults->lease_count);
    const struct gm_machine *holder =
        &market->machines[market->waiters[reply->handle - GM_SIM_CLIENT_HANDLE - 1].hand / 2];
    lease = &faults->leases[faults->lease_count++];
    *lease = (struct gm_faults_lease){.holder = holder,
                                      .life = holder->hands[0].life,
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
    if (token.price != 0)
        terms_observe(faults, &token, lease);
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

uint64_t gm_faults_step_flops(const struct gm_faults *faults, const struct gm_sim_job *job,
                              uint32_t step, bool decodes)
{
    struct gm_feed feed = gm_simulate_feed_make(&faults->sim->market, job, step, 0);
    const struct gm_hash honest = gm_simulate_answers_hash(job, step, 0);
    uint8_t lengths[GM_SIM_LENGTHS_BYTES];
    /* Inflated answer lengths that no replay detects are paid, but never more than the token limit
       would cost. */
    if (faults->sim->options.misconduct != GM_LENGTHENS_ANSWERS)
        gm_simulate_lengths_make(&faults->sim->market, job, step, &honest, &feed, lengths);
    return job->recipe.fed ? gm_feed_flops(&job->cost.fed, &feed, decodes)
                           : gm_segment_flops(&job->inner, job->cost, step, 1);
}

static void signature_add(struct gm_faults *faults, const struct gm_faults_lease *lease,
                          uint32_t step, uint64_t part, struct gm_hash root)
{
    cr_assert_lt(faults->signature_count, GM_FAULTS_NOTES_MAX);
    faults->signatures[faults->signature_count++] = (struct gm_faults_signature){
        (size_t)(lease - faults->leases), step, part, root, faults->sim->figures.decisions};
}

/* Records a committed step's signed result. A DiLoCo replica counts only with its last step. */
static void step_observe(struct gm_faults *faults, const struct gm_faults_lease *lease,
                         uint32_t step, struct gm_hash root)
{
    const struct gm_sim_job *job = gm_faults_job_of(faults, lease);
    if (!gm_diloco_is_outer(&job->recipe)) {
        signature_add(faults, lease, step, GM_FAULTS_WHOLE, root);
    } else if (gm_segment_step_ends_replica(&job->inner, step)) {
        const struct gm_task_id task = gm_diloco_run_at(&job->recipe.diloco, step).task;
        signature_add(faults, lease, task.step, task.index, root);
    }
}

/* Records a segment's commit. Only the steps that the broker accepted count towards its pay. */
static void commit_observe(struct gm_faults *faults, struct gm_faults_lease *lease,
                           const struct gm_msg_commit *said, const struct gm_msg_committed *taken)
{
    const struct gm_sim_job *job = gm_faults_job_of(faults, lease);
    struct gm_bytes rest = said->steps;
    for (uint32_t step = (uint32_t)said->first; rest.size_bytes > 0; step++) {
        struct gm_step_commit commit;
        cr_assert_eq(gm_step_commit_decode_next(&job->inner, step, &rest, &commit, NULL), GM_OK);
        if (step < lease->step + taken->count && lease->purpose != GM_SEGMENT_DISPUTE)
            step_observe(faults, lease, step, commit.state);
        lease->lied |=
            step < lease->step + taken->count && gm_fake_root_taint_read(&commit.trace) != 0;
        lease->false_tokens |= job->recipe.fed && lease->holder->liar &&
                               !gm_hash_equal(&commit.fed.results, &commit.fed.answers);
        lease->taint = gm_u64_max(lease->taint, gm_fake_root_taint_read(&commit.fed.feed.rows));
        if (job->recipe.tariff != GM_TARIFF_ANSWERS)
            continue;
        cr_assert_lt(step - lease->step, GM_FAULTS_FED_STEPS_MAX);
        lease->fed_flops[step - lease->step] =
            gm_feed_flops(&job->cost.fed, &commit.fed.feed, lease->purpose == GM_SEGMENT_TRAIN);
    }
    lease->step_count = (uint32_t)taken->count;
    lease->flops = 0;
    for (uint32_t i = 0; i < lease->step_count; i++)
        lease->flops += job->recipe.tariff == GM_TARIFF_ANSWERS
                            ? lease->fed_flops[i]
                            : gm_faults_step_flops(faults, job, lease->step + i,
                                                   lease->purpose == GM_SEGMENT_TRAIN);
}

static void lease_event_record(struct gm_faults *faults, enum gm_faults_note_kind kind,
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

void gm_faults_downtime_record(struct gm_faults *faults, uint64_t away_ms)
{
    gm_log(&faults->log, GM_LOG_INFO, "== the broker is away for %llu ms",
           (unsigned long long)away_ms);
    faults->counts[GM_FAULTS_SUSPENSION]++;
    for (size_t i = 0; i < faults->lease_count; i++) {
        faults->leases[i].due_ms += away_ms;
        faults->leases[i].heard_ms += away_ms;
    }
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
        gm_faults_lease_find(faults, request->heartbeat.lease, sim->figures.decisions);
    if (lease == NULL)
        return;
    const uint64_t verdict = reply->type == GM_MESSAGE_VERDICT ? reply->verdict.state : 0;
    /* GM_STALE means that the lease is over, except for a verdict query, which also gets it while
       the lease is open. */
    const bool stale = reply->type == GM_MESSAGE_ERROR && reply->error.status == GM_STALE &&
                       request->type != GM_MESSAGE_VERDICT_ASK;
    const bool over = stale ||
                      (reply->type == GM_MESSAGE_HEARTBEAT_OK && reply->heartbeat_ok.live == 0) ||
                      verdict == GM_VERDICT_VOID || verdict == GM_VERDICT_REJECTED;
    lease->late |= request->type == GM_MESSAGE_RELEASE || sim->market.now_ms >= lease->due_ms ||
                   sim->market.now_ms - lease->heard_ms > gm_broker_silence_ms(&sim->at->config);
    /* The network can deliver a request again after the worker that sent it was killed. */
    lease->late |= lease->life != lease->holder->hands[0].life;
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
        lease->lied |= gm_fake_root_taint_read(&root) > lease->taint;
        lease_event_record(faults, GM_FAULTS_ATTESTED, lease);
        if (gm_hash_equal(&lease->program,
                          &gm_faults_job_of(faults, lease)->recipe.gradient_program))
            signature_add(faults, lease, lease->step, lease->position, root);
    }
    if (verdict == GM_VERDICT_PENDING || verdict == GM_VERDICT_ACCEPTED)
        lease_event_record(faults,
                           verdict == GM_VERDICT_PENDING ? GM_FAULTS_DELIVERED : GM_FAULTS_ACCEPTED,
                           lease);
    if (over && !lease->late)
        lease_event_record(faults, GM_FAULTS_REFUSED, lease);
}

/* Returns whether the warning says that a submission only re-uploaded a paused job's files
   (docs/reference/broker.md, "Missing blobs"). */
static bool warns_nothing_booked(struct gm_bytes warning)
{
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    if (warning.size_bytes > 0)
        memcpy(text, warning.data, warning.size_bytes);
    return strstr(text, "nothing is booked") != NULL;
}

static void cancel_observe(struct gm_faults *faults, const struct gm_msg_cancel *cancel)
{
    const struct gm_broker_id id = gm_broker_id_of(cancel->job);
    if (gm_broker_job_find(faults->sim->at->broker, &id)->broken)
        gm_faults_job_find(faults, cancel->job)->cut_short = faults->sim->figures.decisions;
}

static void command_observe(struct gm_faults *faults, struct gm_faults_command *command,
                            const struct gm_message *reply)
{
    const struct gm_message *request = &command->message;
    gm_log(&faults->log, GM_LOG_DEBUG, "command %zu, %s: %s", (size_t)(command - faults->commands),
           gm_message_name(request->type), gm_message_name(reply->type));
    if (reply->type == GM_MESSAGE_ERROR)
        return;
    if (reply->type == GM_MESSAGE_SUBMITTED && warns_nothing_booked(reply->submitted.warning))
        return;
    if (command->booked == 0 || gm_faults_lost_in_fork(faults, command->booked))
        command->booked = faults->sim->figures.decisions;
    if (request->type == GM_MESSAGE_SUBMIT &&
        gm_faults_job_find(faults, reply->submitted.job) == NULL) {
        cr_assert_lt(faults->job_count, GM_FAULTS_JOBS_MAX);
        struct gm_faults_job *job = &faults->jobs[faults->job_count++];
        *job =
            (struct gm_faults_job){.buyer = command->buyer, .redo_ppm = request->submit.redo_ppm};
        memcpy(job->id, reply->submitted.job, GM_ID_BYTES);
    }
    if (request->type == GM_MESSAGE_CANCEL)
        cancel_observe(faults, &request->cancel);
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
            gm_mem_resize(faults->postings, faults->posting_capacity, sizeof *faults->postings);
        cr_assert_not_null(faults->postings);
    }
    struct gm_faults_posting *posting = &faults->postings[faults->posting_count++];
    *posting = (struct gm_faults_posting){.hash = gm_sha256(&token, 1),
                                          .moment = faults->sim->figures.decisions};
    /* Decode the posting now, since a forked ledger may lose a transfer between partitions. */
    if (faults->sim->options.partition_count > 0)
        cr_assert_eq(gm_posting_token_open(&posting->token, token, NULL), GM_OK);
}

/* Logs a hash of the stored entries. Comparing one seed's logs then shows whether a code change has
   altered what the broker stores. */
static void entries_log(const struct gm_faults *faults, const struct gm_broker_out *out)
{
    struct gm_blake3 hasher;
    if (faults->log.stream == NULL || out->entry_count == 0)
        return;
    gm_blake3_init(&hasher);
    for (const struct gm_entry *at = out->entries; at < out->entries + out->entry_count; at++) {
        gm_blake3_update(&hasher, at->key.bytes, at->key.size_bytes);
        if (!at->drop && at->value.size_bytes > 0)
            gm_blake3_update(&hasher, at->value.data, at->value.size_bytes);
    }
    const struct gm_hash hash = gm_blake3_final(&hasher);
    gm_log(&faults->log, GM_LOG_DEBUG, "stored %zu: %016llx", out->entry_count,
           (unsigned long long)gm_load_u64(hash.bytes));
}

void gm_faults_observe(struct gm_faults *faults, const struct gm_broker_event *event)
{
    const struct gm_broker_out *out = &faults->sim->at->decided;
    entries_log(faults, out);
    if (event->kind == GM_BROKER_CHECKED && event->checked->idle)
        gm_faults_lease_find(faults, event->checked->lease, UINT64_MAX)->zeros_count++;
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
