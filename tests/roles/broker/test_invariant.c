/* When a test corrupts the broker's state, the broker must notice, name the violated invariant, and
   store nothing. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/jobs/job.h"
#include "roles/broker/state/checks/invariant.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/table.h"
#include "story.h"
#include "upgrade.h"

/* A job at step 0: its first gradient is accepted, the second waits for its audit, the third is
   leased. */
struct scene {
    struct story story;
    struct gm_broker *broker;
    struct gm_broker_job *job;
    struct gm_broker_task *accepted, *uploaded, *leased;
    struct gm_broker_worker *worker;
};

static struct gm_broker_lease *lease_of(const struct scene *scene,
                                        const struct gm_broker_task *task)
{
    return gm_broker_lease_find(scene->broker, &task->lease);
}

static void scene_init(struct scene *scene)
{
    struct story *story = &scene->story;
    story_init(story, 0);
    cr_assert_eq(story_deliver(story, GM_DESK_WORKER, 1), GM_VERDICT_ACCEPTED);
    story->desk.checks_held = true;
    cr_assert_eq(story_deliver(story, GM_DESK_WORKER, 2), GM_VERDICT_PENDING);
    story_begin(story, GM_DESK_WORKER, 3);
    scene->broker = story->desk.broker;
    scene->job = scene->broker->jobs[0];
    scene->accepted = scene->job->tasks[0];
    scene->uploaded = scene->job->tasks[1];
    scene->leased = scene->job->tasks[2];
    scene->worker = gm_broker_worker_find(scene->broker, &scene->accepted->key);
}

/* Marks everything as changed and runs one tick, so that all invariants are checked. */
static enum gm_status full_check_tick(struct scene *scene)
{
    struct gm_desk *desk = &scene->story.desk;
    const struct gm_broker_event tick = {.kind = GM_BROKER_TICK,
                                         .now = {desk->now_ms, desk->unix_ms, 0}};
    scene->job->dirty = true;
    for (size_t i = 0; i < scene->job->task_count; i++)
        gm_broker_mark_set(&scene->job->tasks[i]->mark);
    for (size_t i = 0; i < scene->job->provenance_count; i++)
        gm_broker_mark_set(&scene->job->provenance[i]->mark);
    for (size_t i = 0; i < scene->broker->lease_count; i++)
        gm_broker_mark_set(&scene->broker->leases[i]->mark);
    for (size_t i = 0; i < scene->broker->worker_count; i++)
        gm_broker_mark_set(&scene->broker->workers[i]->mark);
    gm_broker_out_reset(&desk->out);
    return gm_broker_step(scene->broker, &tick, &desk->out);
}

/* ---- corruptions, each of which breaks one thing ---- */

static void job_mark_done(struct scene *scene)
{
    scene->job->state = GM_JOB_DONE;
}

static void job_step_corrupt(struct scene *scene)
{
    scene->job->step = 1;
}

static void task_step_corrupt(struct scene *scene)
{
    scene->leased->id.step = 1;
}

static void lease_mark_over(struct scene *scene)
{
    lease_of(scene, scene->leased)->state = GM_BROKER_LEASE_OVER;
}

static void leased_task_mark_ready(struct scene *scene)
{
    scene->leased->state = GM_BROKER_READY;
}

static void lease_task_index_corrupt(struct scene *scene)
{
    lease_of(scene, scene->leased)->task.index = 9;
    scene->leased->state = GM_BROKER_READY;
}

static void task_mark_replaying(struct scene *scene)
{
    scene->accepted->replaying = true;
}

static void replica_assign_to_author(struct scene *scene)
{
    struct gm_broker_lease *lease = lease_of(scene, scene->leased);
    scene->leased->state = GM_BROKER_READY;
    lease->task = scene->accepted->id;
    lease->role = GM_BROKER_REPLICA;
    scene->accepted->replica = GM_BROKER_REPLICA_RUNNING;
    scene->accepted->replica_lease = lease->id;
}

static void pending_audit_drop(struct scene *scene)
{
    lease_of(scene, scene->uploaded)->audit = GM_BROKER_AUDIT_NONE;
}

static void audit_mark_failed(struct scene *scene)
{
    lease_of(scene, scene->accepted)->audit = GM_BROKER_AUDIT_FAILED;
}

static void audit_answer_clear(struct scene *scene)
{
    lease_of(scene, scene->uploaded)->answer.size_bytes = 0;
}

static void lease_mark_redo(struct scene *scene)
{
    struct gm_broker_lease *lease = lease_of(scene, scene->leased);
    lease->key = scene->story.desk.keys[GM_DESK_HOUSE].public_key;
    lease->role = GM_BROKER_REDO;
}

static void challenge_pending_early(struct scene *scene)
{
    cr_assert_eq(gm_broker_task_inputs(scene->job, scene->leased->id,
                                       &lease_of(scene, scene->leased)->inputs),
                 GM_OK);
}

static void challenge_pending_orphaned(struct scene *scene)
{
    struct gm_broker_lease *lease = lease_of(scene, scene->uploaded);
    cr_assert_eq(gm_broker_task_inputs(scene->job, scene->uploaded->id, &lease->inputs), GM_OK);
    lease->job.bytes[0] ^= 1;
}

static void worker_mark_banned(struct scene *scene)
{
    scene->worker->banned = true;
    gm_broker_escrow_void(&scene->worker->escrow);
}

static void banned_worker_escrow_add(struct scene *scene)
{
    worker_mark_banned(scene);
    gm_broker_escrow_hold(&scene->worker->escrow, 1, 0);
    scene->accepted->replay = scene->uploaded->replay = GM_BROKER_CONFIRMED;
}

static const struct breach {
    void (*make)(struct scene *scene);
    const char *says;
} breaches[] = {
    {job_mark_done, "a job that is over has tasks (job "},
    {job_step_corrupt, "the running state is not kept (job "},
    {task_step_corrupt, "a task of the future (job "},
    {lease_mark_over, "a task waits for a lease that is over (task "},
    {leased_task_mark_ready, "an open lease that its task does not know (lease "},
    {lease_task_index_corrupt, "an open lease without its task (lease "},
    {task_mark_replaying, "a task waits for a replay that is over (task "},
    {replica_assign_to_author, "a key checks its own work (lease "},
    {pending_audit_drop, "a result waits for nothing (task "},
    {audit_mark_failed, "a result was taken whose audit was not right (task "},
    {audit_answer_clear, "a check without an answer (lease "},
    {lease_mark_redo, "a comparison without inputs (lease "},
    {challenge_pending_early, "an answer is owed that may still come (lease "},
    {challenge_pending_orphaned, "a comparison about a job that is forgotten (lease "},
    {worker_mark_banned, "an unseen result of a banned key (task "},
    {banned_worker_escrow_add, "a banned key has pay to come (worker "},
};

Test(invariant, a_step_names_the_rule_that_it_finds_broken)
{
    for (size_t i = 0; i < sizeof breaches / sizeof *breaches; i++) {
        struct scene scene;
        const struct gm_broker_out *out = &scene.story.desk.out;
        scene_init(&scene);
        cr_assert_eq(full_check_tick(&scene), GM_OK, "%zu: %s", i, out->err.text);
        breaches[i].make(&scene);
        cr_assert_eq(full_check_tick(&scene), GM_INTERNAL, "%s", breaches[i].says);
        cr_assert_eq(strncmp(out->err.text, breaches[i].says, strlen(breaches[i].says)), 0,
                     "%s, not %s", out->err.text, breaches[i].says);
        story_fini(&scene.story);
    }
}

/* A step of the broker checks the invariants only of the records that it changed. */
Test(invariant, what_a_step_left_alone_is_not_its_affair)
{
    struct scene scene;
    scene_init(&scene);
    task_mark_replaying(&scene);
    gm_desk_tick(&scene.story.desk, 1);
    story_fini(&scene.story);
}

Test(invariant, no_task_is_removed_under_an_open_lease)
{
    struct scene scene;
    scene_init(&scene);
    scene.broker->out = &scene.story.desk.out;
    cr_assert_eq(gm_broker_task_remove(scene.broker, scene.job, scene.leased), GM_INTERNAL);
    cr_assert_not_null(strstr(scene.broker->out->err.text, "under an open lease"));
    story_fini(&scene.story);
}

/* Earlier versions could store escrowed pay for a banned key, which must not stop this version from
   starting. */
Test(invariant, pay_that_came_to_a_banned_key_is_voided_when_it_is_loaded)
{
    struct story story;
    struct gm_buf value;
    struct gm_broker_worker worker = {.banned = true, .escrow = {.held = {7}}};
    story_init(&story, 0);
    worker.key = story.desk.keys[GM_DESK_OTHER].public_key;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(gm_broker_worker_fields, &worker, &value);
    struct gm_entry entry = {.key = gm_broker_worker_key(&worker.key),
                             .value = gm_buf_view(&value)};
    cr_assert_eq(gm_store_apply(story.desk.store, &entry, 1, NULL), GM_OK);
    gm_buf_fini(&value);
    gm_desk_upgrade(&story.desk);
    gm_desk_restart(&story.desk);
    cr_assert_eq(story_standing(&story, GM_DESK_OTHER).held_flops, 0);
    cr_assert_eq(story_standing(&story, GM_DESK_OTHER).void_flops, 7);
    story_fini(&story);
}
