/* What must hold after every step of the broker, whatever happened, and what the broker cannot know
   or look at in each step. The rest is its own to check (broker/state/invariant.h): a step does it
   over what it changed, the snapshot that is compared with the store over everything. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "broker/schedule/job.h"
#include "broker/schedule/lease.h"
#include "broker/state/doubt.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/verify/audit.h"
#include "sim_state.h"
#include "trust/token_verdict.h"

#define CHECK(sim, holds, what)                                                                    \
    cr_assert(holds, "seed %llu, event %llu: %s", (unsigned long long)(sim)->options.seed,         \
              (unsigned long long)(sim)->event_count, what)

/* ---- what is stored is what is held ---- */

static int compare_entries(const void *a, const void *b)
{
    return gm_entry_key_compare(&((const struct gm_entry *)a)->key,
                                &((const struct gm_entry *)b)->key);
}

struct walk {
    const struct gm_broker_out *out;
    size_t at;
    bool equal;
};

static enum gm_status walk_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct walk *walk = ctx;
    (void)err;
    walk->equal = walk->equal && walk->at < walk->out->entry_count &&
                  gm_entry_key_compare(&entry->key, &walk->out->entries[walk->at].key) == 0 &&
                  gm_bytes_equal(entry->value, walk->out->entries[walk->at].value);
    walk->at++;
    return GM_OK;
}

static void stored_check(struct gm_sim *sim, const struct gm_broker *broker, const char *what)
{
    struct gm_broker_out out;
    gm_broker_out_init(&out);
    CHECK(sim, gm_broker_snapshot(broker, &out) == GM_OK, out.err.text);
    if (out.entry_count > 0)
        qsort(out.entries, out.entry_count, sizeof *out.entries, compare_entries);
    struct walk walk = {&out, 0, true};
    cr_assert_eq(gm_store_scan(sim->store, walk_visit, &walk, NULL), GM_OK);
    CHECK(sim, walk.equal && walk.at == out.entry_count, what);
    gm_broker_out_fini(&out);
}

/* A broker made of what is stored holds the same, and the same tasks are ready in it. */
static void rebuilt_check(struct gm_sim *sim)
{
    struct gm_broker *broker = sim->broker;
    gm_sim_broker_start(sim);
    struct gm_broker *rebuilt = sim->broker;
    sim->broker = broker;
    stored_check(sim, rebuilt, "a rebuilt broker holds something else");
    CHECK(sim, rebuilt->job_count == broker->job_count, "a rebuilt broker has other jobs");
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *a = broker->jobs[i];
        const struct gm_broker_job *b = rebuilt->jobs[i];
        if (gm_broker_job_wanted_step(a) != a->step) /* it does not begin the step anew */
            continue;
        bool equal = a->task_count == b->task_count;
        for (size_t j = 0; equal && j < a->task_count; j++)
            equal = gm_task_id_equal(a->tasks[j]->id, b->tasks[j]->id) &&
                    a->tasks[j]->state == b->tasks[j]->state;
        CHECK(sim, equal, "a rebuilt broker has other tasks");
    }
    gm_broker_free(rebuilt);
}

/* ---- leases ---- */

static const struct gm_sim_agent *agent_of(const struct gm_sim *sim,
                                           const struct gm_broker_lease *lease)
{
    for (size_t i = 0; i < sim->agent_count; i++) {
        const struct gm_sim_agent *agent = &sim->agents[i];
        if (agent->slot == lease->slot && gm_key_public_equal(&agent->key.public_key, &lease->key))
            return agent;
    }
    return NULL;
}

/* A lease is of a slot that offers its profile, beside no more than a slot may hold. */
static void lease_check(struct gm_sim *sim, const struct gm_broker_lease *lease,
                        enum gm_profile profile)
{
    const struct gm_sim_agent *agent = agent_of(sim, lease);
    const bool proof = lease->role == GM_BROKER_PROOF;
    size_t held = 0;
    CHECK(sim, agent != NULL, "a lease of no slot");
    CHECK(sim, profile == GM_PROFILE_PRIVATE || (agent->profiles >> profile & 1),
          "a lease of a profile that its slot does not offer");
    CHECK(sim, agent->house || (lease->role != GM_BROKER_REPLAY && lease->role != GM_BROKER_REDO),
          "a replay by anybody");
    CHECK(sim, !agent->house || lease->role != GM_BROKER_REPLICA, "a replica by the house");
    CHECK(sim, !agent->house || !proof, "a proof by the house");
    for (size_t i = 0; i < sim->broker->lease_count; i++) {
        const struct gm_broker_lease *other = sim->broker->leases[i];
        if (other->slot != lease->slot || !gm_key_public_equal(&other->key, &lease->key))
            continue;
        held += proof ? other->role == GM_BROKER_PROOF && other->state == GM_BROKER_LEASE_LIVE
                      : gm_broker_lease_open(other);
    }
    CHECK(sim, held <= sim->config.leases_per_slot, "a slot holds too many leases");
}

/* While somebody works on a task, nobody but the house can learn what it gives. */
static void hidden_check(struct gm_sim *sim, const struct gm_broker_task *task)
{
    for (size_t i = 0; i < sim->agent_count; i++) {
        const struct gm_sim_agent *agent = &sim->agents[i];
        for (uint32_t j = 0; !agent->house && agent->slot == 0 && j < task->root_count; j++)
            CHECK(sim, !gm_broker_may_read(sim->broker, &agent->key.public_key, &task->roots[j]),
                  "a result is served while others work on it");
    }
}

/* What an answer is owed for can be compared until it has been. */
static void inputs_check(struct gm_sim *sim, const struct gm_broker_lease *lease)
{
    for (size_t at = 0; at < lease->inputs.size_bytes; at += sizeof(struct gm_hash))
        CHECK(sim, gm_blob_set_has(&sim->blobs, (const struct gm_hash *)(lease->inputs.data + at)),
              "an input of a comparison is not stored");
}

static void leases_check(struct gm_sim *sim)
{
    uint32_t under_way = 0;
    for (size_t i = 0; i < sim->broker->lease_count; i++) {
        const struct gm_broker_lease *lease = sim->broker->leases[i];
        const struct gm_broker_job *job = gm_broker_job_find(sim->broker, &lease->job);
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
        CHECK(sim,
              lease->verdict != GM_VERDICT_PENDING ||
                  gm_blob_set_has(&sim->blobs, &lease->answer_root),
              "an answer is swept before it is checked");
    }
    CHECK(sim, under_way <= sim->config.checks_max, "too many checks at once");
}

static bool is_liar(const struct gm_sim *sim, const struct gm_key_public *key)
{
    for (size_t i = 0; i < sim->agent_count; i++) {
        if (gm_key_public_equal(&sim->agents[i].key.public_key, key))
            return sim->agents[i].liar;
    }
    return false;
}

/* Honest keys are never banned, and lose neither trust nor pay, whatever answers they owe. */
static void workers_check(struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->broker->worker_count; i++) {
        const struct gm_broker_worker *worker = sim->broker->workers[i];
        if (is_liar(sim, &worker->key))
            continue;
        CHECK(sim, !worker->banned, "an honest key is banned");
        CHECK(sim, worker->faults == 0 && worker->escrow.voided == 0, "an honest key has lost pay");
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
        CHECK(sim, gm_blob_set_has(&sim->blobs, &task->roots[i]), "a result is not stored");
    if (task->state < GM_BROKER_COMMITTED || gm_broker_is_house(sim->broker, &task->key) ||
        gm_graph_profile(&job->recipe, task->id.kind) != GM_PROFILE_EXACT)
        return;
    const struct gm_broker_lease *lease = gm_broker_lease_find(sim->broker, &task->lease);
    const struct gm_broker_worker *worker = gm_broker_worker_find(sim->broker, &task->key);
    CHECK(sim, lease->audit != GM_BROKER_AUDIT_NONE, "a result is not audited");
    /* What was drawn in this very step: trust may fall later, before an answer sets the time anew.
     */
    uint64_t flops = gm_program_flops(gm_graph_program(&job->recipe, &job->programs, task->id));
    CHECK(sim,
          task->state != GM_BROKER_COMMITTED ||
              lease->upload_mono_ms != gm_sim_broker_time(sim).mono_ms ||
              lease->answer.size_bytes != 0 || task->replay != GM_BROKER_UNSEEN ||
              worker->verified_flops / flops >= sim->config.replay_first,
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
            CHECK(sim, gm_blob_set_has(&sim->blobs, &kept->roots[j]), "a kept state is not stored");
    }
    CHECK(sim,
          job->state != GM_JOB_RUNNING ||
              job->kept_count <= 2 + sim->config.keep_checkpoints + job->task_count +
                                     sim->config.recheck_checkpoints + job->doubtful_steps,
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
    for (size_t i = 0; i < sim->broker->lease_count; i++) {
        const struct gm_broker_lease *lease = sim->broker->leases[i];
        struct gm_verdict_token said;
        struct gm_error err = {.text = ""};
        if (lease->verdict == 0 || lease->verdict == GM_VERDICT_PENDING)
            continue;
        struct gm_bytes token = {lease->verdict_token.data, lease->verdict_token.size_bytes};
        CHECK(sim, gm_verdict_token_open(&said, token, &err) == GM_OK, err.text);
        CHECK(sim, finding_fits(lease, &said), "a verdict that says something else");
        CHECK(sim, said.has_challenge == (lease->challenge.size_bytes != 0), "a challenge denied");
        CHECK(sim, said.has_answer == (lease->answer.size_bytes != 0), "an answer denied");
    }
}

void gm_sim_help_note(struct gm_sim *sim, const struct gm_sim_agent *agent,
                      const struct gm_task *task, const struct gm_hash *name)
{
    struct gm_sim_help *help = sim->helps;
    if (task->sum.part != GM_SECAGG_HELP || agent->house)
        return;
    while (help->process != 0 &&
           (help->process != agent->process || !gm_hash_equal(&help->round, &task->sum.round)))
        help++;
    cr_assert(help < sim->helps + GM_SIM_HELPS_MAX - 1);
    cr_assert(help->process == 0 || gm_hash_equal(&help->task, name),
              "seed %llu: a site is asked for help with two sums of a round",
              (unsigned long long)sim->options.seed);
    *help = (struct gm_sim_help){agent->process, task->sum.round, *name};
}

/* Steps that began before the state was whole, and updates that had to be computed again for it. */
static void step_note(struct gm_sim *sim, size_t index)
{
    const struct gm_broker_job *job = sim->broker->jobs[index];
    struct gm_sim_step *last = &sim->steps[index];
    const struct gm_broker_task *behind = gm_broker_job_behind(job);
    const bool repeats = behind != NULL && behind->state < GM_BROKER_COMMITTED;
    sim->early_count += behind != NULL && job->step > last->step;
    sim->back_count += repeats && !last->repeats;
    *last = (struct gm_sim_step){job->step, repeats};
}

void gm_sim_check(struct gm_sim *sim)
{
    stored_check(sim, sim->broker, "what is stored is not what is held");
    workers_check(sim);
    gm_sim_ledger_check(sim);
    if (sim->blobs_missing)
        return;
    leases_check(sim);
    for (size_t i = 0; i < sim->broker->job_count; i++) {
        job_check(sim, sim->broker->jobs[i]);
        if (i < GM_SIM_LABS_MAX)
            step_note(sim, i);
    }
    if (sim->options.rebuild_every != 0 && sim->event_count % sim->options.rebuild_every == 0)
        rebuilt_check(sim);
}
