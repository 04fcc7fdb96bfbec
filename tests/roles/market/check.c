/* What must hold after every step of the broker, whatever happened, and what the broker cannot know
   or look at in each step. The rest is its own to check (broker/state/checks/invariant.h): a step
   does it over what it changed, the snapshot that is compared with the store over everything. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_verdict.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"

static bool is_stored(const struct gm_sim *sim, const struct gm_hash *root)
{
    return gm_blob_table_find(&sim->at->blobs, root) != NULL;
}

/* ---- what is stored is what is held ---- */

static int compare_entries(const void *a, const void *b)
{
    return gm_entry_key_compare(&((const struct gm_entry *)a)->key,
                                &((const struct gm_entry *)b)->key);
}

struct walk {
    const struct gm_sim_broker *at;
    struct gm_broker_out held;
    size_t place;
    bool rebuilt;
};

/* A start gives open segments more time, and does not store that. */
static bool may_differ(const struct gm_sim_broker *at, const struct gm_entry_key *key)
{
    const struct gm_broker_lease *lease =
        key->kind == GM_ENTRY_LEASE ? gm_simulate_lease_find(at, key->bytes) : NULL;
    return lease != NULL && lease->role == GM_BROKER_SEGMENT;
}

static enum gm_status walk_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct walk *walk = ctx;
    (void)err;
    if (entry->key.kind == GM_ENTRY_MAIL) /* only the other partition reads it */
        return GM_OK;
    const size_t place = walk->place++;
    return place < walk->held.entry_count &&
                   compare_entries(entry, &walk->held.entries[place]) == 0 &&
                   (gm_bytes_equal(entry->value, walk->held.entries[place].value) ||
                    ((walk->at->life > 1 || walk->rebuilt) && may_differ(walk->at, &entry->key)))
               ? GM_OK
               : GM_INVALID;
}

bool gm_sim_is_stored(const struct gm_sim_broker *at, const struct gm_broker *broker)
{
    struct walk walk = {.at = at, .rebuilt = broker != at->broker};
    gm_broker_out_init(&walk.held);
    cr_assert_eq(gm_broker_snapshot(broker, &walk.held), GM_OK, "%s", walk.held.err.text);
    if (walk.held.entry_count > 0)
        qsort(walk.held.entries, walk.held.entry_count, sizeof(struct gm_entry), compare_entries);
    const bool equal = gm_store_scan(at->store, walk_visit, &walk, NULL) == GM_OK &&
                       walk.place == walk.held.entry_count;
    gm_broker_out_fini(&walk.held);
    return equal;
}

/* A broker made of what is stored holds the same, and the same tasks are ready in it. */
static void rebuilt_check(struct gm_sim *sim)
{
    const struct gm_broker *broker = sim->at->broker;
    struct gm_broker *rebuilt = NULL;
    GM_SIM_MUST(sim, gm_simulate_broker_load(sim->at, &rebuilt, &err));
    GM_SIM_CHECK(sim, gm_sim_is_stored(sim->at, rebuilt), "a rebuilt broker holds something else");
    GM_SIM_CHECK(sim, rebuilt->job_count == broker->job_count, "a rebuilt broker has other jobs");
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *a = broker->jobs[i];
        const struct gm_broker_job *b = rebuilt->jobs[i];
        if (gm_broker_job_wanted_step(a) != a->step) /* it does not begin the step anew */
            continue;
        bool equal = a->task_count == b->task_count;
        for (size_t j = 0; equal && j < a->task_count; j++)
            equal = gm_task_id_equal(a->tasks[j]->id, b->tasks[j]->id) &&
                    a->tasks[j]->state == b->tasks[j]->state;
        GM_SIM_CHECK(sim, equal, "a rebuilt broker has other tasks");
    }
    gm_broker_free(rebuilt);
}

/* ---- leases ---- */

static const struct gm_machine *agent_of(const struct gm_sim *sim,
                                         const struct gm_broker_lease *lease)
{
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        const struct gm_machine *agent = &sim->market.machines[i];
        if (agent->slot == lease->slot && gm_key_public_equal(&agent->key.public_key, &lease->key))
            return agent;
    }
    return NULL;
}

/* A lease is of a slot that offers its profile, beside no more than a slot may hold. */
static void lease_check(struct gm_sim *sim, const struct gm_broker_lease *lease,
                        enum gm_profile profile)
{
    const struct gm_machine *agent = agent_of(sim, lease);
    const bool proof = lease->role == GM_BROKER_PROOF;
    size_t held = 0;
    size_t proofs = 0;
    GM_SIM_CHECK(sim, agent != NULL, "a lease of no slot");
    GM_SIM_CHECK(sim, profile == GM_PROFILE_PRIVATE || (agent->profiles >> profile & 1),
                 "a lease of a profile that its slot does not offer");
    GM_SIM_CHECK(
        sim, agent->trusted || (lease->role != GM_BROKER_REPLAY && lease->role != GM_BROKER_REDO),
        "a replay by anybody");
    GM_SIM_CHECK(sim, !agent->trusted || lease->role != GM_BROKER_REPLICA,
                 "a replica by the house");
    GM_SIM_CHECK(sim, !agent->trusted || !proof, "a proof by the house");
    for (size_t i = 0; i < sim->at->broker->lease_count; i++) {
        const struct gm_broker_lease *other = sim->at->broker->leases[i];
        if (other->slot != lease->slot || !gm_key_public_equal(&other->key, &lease->key))
            continue;
        held += proof ? other->role == GM_BROKER_PROOF && other->state == GM_BROKER_LEASE_LIVE
                      : gm_broker_lease_open(other);
        proofs += other->role == GM_BROKER_PROOF && gm_broker_lease_open(other);
    }
    GM_SIM_CHECK(sim, held <= sim->at->config.leases_per_slot, "a slot holds too many leases");
    GM_SIM_CHECK(sim, proofs <= 1, "a device has two open proofs");
}

/* While somebody works on a task, nobody but the house can learn what it gives. */
static void hidden_check(struct gm_sim *sim, const struct gm_broker_task *task)
{
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        const struct gm_machine *agent = &sim->market.machines[i];
        for (uint32_t j = 0; !agent->trusted && agent->slot == 0 && j < task->root_count; j++)
            GM_SIM_CHECK(
                sim, !gm_broker_may_read(sim->at->broker, &agent->key.public_key, &task->roots[j]),
                "a result is served while others work on it");
    }
}

/* What an answer is owed for can be compared until it has been. */
static void inputs_check(struct gm_sim *sim, const struct gm_broker_lease *lease)
{
    for (size_t at = 0; at < lease->inputs.size_bytes; at += sizeof(struct gm_hash))
        GM_SIM_CHECK(sim, is_stored(sim, (const struct gm_hash *)(lease->inputs.data + at)),
                     "an input of a comparison is not stored");
}

static void leases_check(struct gm_sim *sim)
{
    uint32_t under_way = 0;
    for (size_t i = 0; i < sim->at->broker->lease_count; i++) {
        const struct gm_broker_lease *lease = sim->at->broker->leases[i];
        const struct gm_broker_job *job = gm_broker_job_find(sim->at->broker, &lease->job);
        if (gm_broker_lease_open(lease))
            lease_check(sim, lease,
                        job == NULL ? GM_PROFILE_EXACT
                                    : gm_graph_profile(&job->recipe, lease->task.kind));
        if (lease->state == GM_BROKER_LEASE_LIVE && lease->role == GM_BROKER_REPLICA)
            hidden_check(sim, gm_broker_task_find(job, lease->task));
        inputs_check(sim, lease);
        if (lease->audit != GM_BROKER_AUDIT_ANSWERED)
            continue;
        under_way += lease->checking;
        GM_SIM_CHECK(sim,
                     lease->verdict != GM_VERDICT_PENDING || is_stored(sim, &lease->answer_root),
                     "an answer is swept before it is checked");
    }
    GM_SIM_CHECK(sim, under_way <= sim->at->config.checks_max, "too many checks at once");
}

static bool is_liar(const struct gm_sim *sim, const struct gm_key_public *key)
{
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        if (gm_key_public_equal(&sim->market.machines[i].key.public_key, key))
            return sim->market.machines[i].liar;
    }
    return false;
}

/* Honest keys are never banned, and lose neither trust nor pay, whatever answers they owe. */
static void workers_check(struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->at->broker->worker_count; i++) {
        const struct gm_broker_worker *worker = sim->at->broker->workers[i];
        if (is_liar(sim, &worker->key))
            continue;
        GM_SIM_CHECK(sim, !worker->banned, "an honest key is banned");
        GM_SIM_CHECK(sim, worker->faults == 0 && worker->escrow.voided == 0,
                     "an honest key has lost pay");
    }
}

/* ---- jobs ---- */

/* Here every result is audited that can be, and trust is asked for from the start. */
static void task_check(struct gm_sim *sim, const struct gm_broker_job *job,
                       const struct gm_broker_task *task)
{
    for (uint32_t i = 0; task->state >= GM_BROKER_UPLOADED &&
                         task->id.step >= gm_broker_job_oldest(job) && i < task->root_count;
         i++)
        GM_SIM_CHECK(sim, is_stored(sim, &task->roots[i]), "a result is not stored");
    if (task->state < GM_BROKER_COMMITTED || gm_broker_is_house(sim->at->broker, &task->key) ||
        gm_broker_is_diloco(job) ||
        gm_graph_profile(&job->recipe, task->id.kind) != GM_PROFILE_EXACT)
        return;
    const struct gm_broker_lease *lease = gm_broker_lease_find(sim->at->broker, &task->lease);
    const struct gm_broker_worker *worker = gm_broker_worker_find(sim->at->broker, &task->key);
    GM_SIM_CHECK(sim, lease->audit != GM_BROKER_AUDIT_NONE, "a result is not audited");
    /* What was drawn in this very step: trust may fall later, before an answer sets the time anew.
     */
    uint64_t flops = gm_program_flops(gm_graph_program(&job->recipe, &job->programs, task->id));
    GM_SIM_CHECK(sim,
                 task->state != GM_BROKER_COMMITTED ||
                     lease->upload_mono_ms != gm_simulate_broker_now(sim->at).mono_ms ||
                     lease->answer.size_bytes != 0 || task->replay != GM_BROKER_UNSEEN ||
                     worker->verified_flops / flops >= sim->at->config.replay_first,
                 "a new key's result is to be taken unseen");
}

static void job_check(struct gm_sim *sim, const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++)
        task_check(sim, job, job->tasks[i]);
    const bool behind = gm_broker_job_behind(job) != NULL;
    for (size_t i = 0; i < job->kept_count; i++) {
        const struct gm_broker_kept *kept = job->kept[i];
        uint32_t count =
            behind && kept->step == job->step ? job->recipe.param_count : kept->root_count;
        for (uint32_t j = 0; j < count; j++)
            GM_SIM_CHECK(sim, is_stored(sim, &kept->roots[j]), "a kept state is not stored");
    }
    GM_SIM_CHECK(sim,
                 job->state != GM_JOB_RUNNING ||
                     job->kept_count <= 2 + sim->at->config.keep_checkpoints + job->task_count +
                                            sim->at->config.recheck_checkpoints +
                                            job->doubtful_steps,
                 "more states are kept than are needed");
}

/* ---- verdicts ---- */

static bool finding_fits(const struct gm_broker_lease *lease, const struct gm_verdict_token *said)
{
    switch (said->finding) {
    case GM_FINDING_AUDITED:
        return lease->verdict == GM_VERDICT_ACCEPTED && lease->audit == GM_BROKER_AUDIT_RIGHT;
    case GM_FINDING_ACCEPTED:
    case GM_FINDING_REPLAYED:
        return lease->verdict == GM_VERDICT_ACCEPTED;
    case GM_FINDING_REJECTED:
        return lease->verdict == GM_VERDICT_REJECTED && lease->audit != GM_BROKER_AUDIT_WRONG;
    case GM_FINDING_FRAUD:
        return lease->verdict == GM_VERDICT_REJECTED && lease->audit == GM_BROKER_AUDIT_WRONG;
    case GM_FINDING_SILENT:
        return lease->verdict == GM_VERDICT_VOID && lease->audit == GM_BROKER_AUDIT_SILENT;
    case GM_FINDING_VOID:
        return lease->verdict == GM_VERDICT_VOID && lease->audit != GM_BROKER_AUDIT_SILENT;
    }
    return false;
}

void gm_sim_tokens_check(const struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->at->broker->lease_count; i++) {
        const struct gm_broker_lease *lease = sim->at->broker->leases[i];
        struct gm_verdict_token said;
        struct gm_error err = {.text = ""};
        if (lease->verdict == 0 || lease->verdict == GM_VERDICT_PENDING)
            continue;
        struct gm_bytes token = {lease->verdict_token.data, lease->verdict_token.size_bytes};
        GM_SIM_CHECK(sim, gm_verdict_token_open(&said, token, &err) == GM_OK, err.text);
        GM_SIM_CHECK(sim, finding_fits(lease, &said), "a verdict that says something else");
        GM_SIM_CHECK(sim, said.has_challenge == (lease->challenge.size_bytes != 0),
                     "a challenge denied");
        GM_SIM_CHECK(sim, said.has_answer == (lease->answer.size_bytes != 0), "an answer denied");
    }
}

/* ---- what is sent ---- */

bool gm_sim_help_note(struct gm_sim *sim, uint32_t hand, const struct gm_task *task)
{
    const struct gm_machine *machine = &sim->market.machines[hand / 2],
                            *site = machine - machine->slot;
    struct gm_sim_help *help = sim->helps;
    struct gm_hash name;
    if (task->sum.part != GM_SECAGG_HELP || machine->trusted)
        return true;
    cr_assert_eq(gm_task_hash(task, &name), GM_OK);
    while (help->site != NULL &&
           (help->site != site || !gm_hash_equal(&help->round, &task->sum.round)))
        help++;
    cr_assert(help < sim->helps + GM_SIM_HELPS_MAX - 1);
    if (help->site == NULL)
        *help = (struct gm_sim_help){site, task->sum.round, name};
    const bool helps = gm_hash_equal(&help->task, &name);
    GM_SIM_CHECK(sim, helps || sim->restored, "a site is asked for help with two sums of a round");
    return helps;
}

/* A simulated step's state does not depend on what it was computed from, unless that was a lie. So
   whatever is leased without a lie among its inputs must be what the job does alone. */
static void lease_sent_check(struct gm_sim *sim, const struct gm_msg_lease *sent)
{
    struct gm_lease_token token;
    struct gm_segment segment;
    struct gm_task task;
    cr_assert_eq(gm_lease_token_open(&token, sent->token, NULL), GM_OK);
    const struct gm_broker_id id = gm_broker_id_of(token.job);
    const struct gm_broker_job *job = gm_broker_job_find(sim->at->broker, &id);
    if (job == NULL)
        return;
    const struct gm_lab *lab =
        &sim->options
             .labs[gm_simulate_job_named(&sim->market, &job->recipe_root) - sim->market.jobs];
    if (sent->segment != 0) {
        cr_assert_eq(gm_segment_decode(sent->task, &segment, NULL), GM_OK);
        GM_SIM_CHECK(sim, gm_lab_segment_fits(lab, &segment),
                     "a segment begins from a wrong state");
        return;
    }
    cr_assert_eq(gm_task_decode(sent->task, &task, NULL), GM_OK);
    GM_SIM_CHECK(sim, gm_lab_task_fits(lab, &task), "an update or an evaluation has wrong inputs");
    gm_task_fini(&task);
}

void gm_sim_decision_check(struct gm_sim *sim)
{
    const struct gm_broker_out *out = &sim->at->decided;
    bool missing = false;
    for (size_t i = 0; i < sim->market.broker_count; i++)
        missing |= sim->blobs_missing[i];
    GM_SIM_CHECK(sim, missing || sim->market.starved == 0, "a segment cannot fetch its state");
    sim->market.starved = 0;
    for (size_t i = 0; i < out->reply_count; i++) {
        if (out->replies[i].message.type == GM_MESSAGE_LEASE)
            lease_sent_check(sim, &out->replies[i].message.lease);
    }
    for (size_t i = 0; i < out->check_count; i++) {
        const struct gm_broker_check *check = &out->checks[i];
        GM_SIM_CHECK(sim,
                     check->side_count > 0 ||
                         (check->task.size_bytes > 0 && check->attestation.size_bytes > 0 &&
                          check->challenge.size_bytes > 0 && check->answer.size_bytes > 0 &&
                          check->lease_token.size_bytes > 0),
                     "a check lacks a token");
    }
}

/* Steps that began before the state was whole, and updates that had to be computed again for it. */
static void step_note(struct gm_sim *sim, size_t index)
{
    const struct gm_broker_job *job = sim->at->broker->jobs[index];
    struct gm_sim_step *last = &sim->steps[index];
    const struct gm_broker_task *behind = gm_broker_job_behind(job);
    const bool repeats = behind != NULL && behind->state < GM_BROKER_COMMITTED;
    sim->early_count += behind != NULL && job->step > last->step;
    sim->back_count += repeats && !last->repeats;
    *last = (struct gm_sim_step){job->step, repeats};
}

void gm_sim_check(struct gm_sim *sim)
{
    GM_SIM_CHECK(sim, gm_sim_is_stored(sim->at, sim->at->broker),
                 "what is stored is not what is held");
    workers_check(sim);
    gm_sim_ledger_check(sim);
    if (*gm_sim_blobs_missing(sim))
        return;
    leases_check(sim);
    for (size_t i = 0; i < sim->at->broker->job_count; i++) {
        job_check(sim, sim->at->broker->jobs[i]);
        if (i < GM_SIM_LABS_MAX)
            step_note(sim, i);
    }
    if (sim->options.rebuild_every != 0 && sim->figures.decisions % sim->options.rebuild_every == 0)
        rebuilt_check(sim);
}
