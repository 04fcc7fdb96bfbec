/* Tests a broker whose disk is full, slow or unreadable, or whose state violates an invariant. */
#include "gm_test.h"

#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>

#include "office.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/state.h"
#include "training/data/blob/blob_store_impl.h"

/* A limit on file sizes stands in for a full disk. */
static void disk_limit(uint64_t size_bytes, struct rlimit *prior)
{
    cr_assert_eq(getrlimit(RLIMIT_FSIZE, prior), 0);
    struct rlimit small = {size_bytes, prior->rlim_max};
    signal(SIGXFSZ, SIG_IGN);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &small), 0);
}

Test(trouble, a_full_disk_is_said_loses_nothing_and_passes)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person house;
    struct gm_person requester;
    struct rlimit prior;
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    struct gm_reply reply;
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);

    /* The broker must not grant a lease that it cannot store. */
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[0] = 1;
    ask.lease_ask.memory_bytes = 1 << 30;
    ask.lease_ask.profiles = GM_PROFILES_ALL;
    memset(ask.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    disk_limit(4096, &prior);
    gm_person_ask(&house, &ask, &reply);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &prior), 0);
    cr_assert_eq(reply.message.type, GM_MESSAGE_ERROR);
    cr_assert(reply.message.error.status == GM_NO_SPACE || reply.message.error.status == GM_IO);
    cr_assert_gt(reply.message.error.retry_ms, 0);
    gm_reply_fini(&reply);

    /* For a while afterwards, the broker grants no leases and says why. */
    gm_person_ask(&house, &ask, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_LEASE_NONE);
    cr_assert_gt(reply.message.lease_none.reason.size_bytes, 20);
    gm_reply_fini(&reply);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_RUNNING);

    gm_person_fini(&house);
    gm_person_fini(&requester);
    office_close(&office);
    office_open(&office);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    cr_assert_eq(office_work(&house, &lab, 2), GM_VERDICT_ACCEPTED);
    gm_person_fini(&house);
    office_fini(&office);
    gm_lab_fini(&lab);
}

Test(trouble, who_submits_while_no_file_can_be_opened_is_told_to_come_back)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person requester;
    struct rlimit prior;
    struct gm_reply reply;
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_files_upload(&requester, &lab);
    struct gm_message submit = {.type = GM_MESSAGE_SUBMIT};
    memcpy(submit.submit.recipe, lab.recipe_root.bytes, GM_ROOT_BYTES);

    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &prior), 0);
    const struct rlimit none = {3, prior.rlim_max};
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    gm_person_ask(&requester, &submit, &reply);
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &prior), 0);
    cr_assert_eq(reply.message.type, GM_MESSAGE_ERROR);
    cr_assert_eq(reply.message.error.status, GM_BUSY);
    cr_assert_gt(reply.message.error.retry_ms, 0);
    gm_reply_fini(&reply);

    gm_person_ask(&requester, &submit, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_SUBMITTED);
    gm_reply_fini(&reply);
    gm_person_fini(&requester);
    office_fini(&office);
    gm_lab_fini(&lab);
}

struct sender {
    struct gm_person person;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    pthread_t thread;
};

static void *sender_run(void *context)
{
    struct sender *sender = context;
    office_submit(&sender->person, &sender->lab, sender->job);
    return NULL;
}

static size_t staged_count(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->core);
    const size_t count = runner->broker->staged_count;
    (void)pthread_mutex_unlock(&runner->core);
    return count;
}

/* The test imitates a slow disk by holding the lock under which an uploaded blob's file gets its
   name. */
Test(trouble, nobody_else_waits_for_the_disk_under_an_upload)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person house, requester;
    struct sender sender;
    struct gm_reply lease;
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    office_init(&office);
    office_lab(&lab);
    struct gm_lab_options another = lab.options;
    another.seed++;
    gm_lab_init(&sender.lab, &another);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    gm_person_init(&sender.person, STRANGER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);

    struct gm_blob_store *blobs = office.runner->blobs;
    const size_t staged = staged_count(office.runner);
    (void)pthread_mutex_lock(&blobs->naming);
    cr_assert_eq(pthread_create(&sender.thread, NULL, sender_run, &sender), 0);
    do
        cr_assert_eq(office_job(&requester, job, &step), GM_JOB_RUNNING);
    while (staged_count(office.runner) == staged);
    cr_assert(gm_person_lease(&house, 1, 10000, &lease));
    gm_reply_fini(&lease);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_RUNNING);
    (void)pthread_mutex_unlock(&blobs->naming);
    cr_assert_eq(pthread_join(sender.thread, NULL), 0);

    gm_person_fini(&house);
    gm_person_fini(&requester);
    gm_person_fini(&sender.person);
    office_fini(&office);
    gm_lab_fini(&lab);
    gm_lab_fini(&sender.lab);
}

static bool has_pending_deletions(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->core);
    const bool some = runner->gone.count > 0;
    (void)pthread_mutex_unlock(&runner->core);
    return some;
}

/* Within a second, the broker deletes unreferenced blobs in the order of their hashes. Once the
   last one is gone, all others have had their turn. */
Test(trouble, a_blob_that_is_announced_before_it_is_let_go_stays)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person requester;
    size_t last = 0;
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    for (size_t i = 1; i < lab.file_count; i++) {
        if (gm_hash_compare(&lab.files[i].root, &lab.files[last].root) > 0)
            last = i;
    }
    struct gm_lab others = lab; /* This is a shallow copy, so `lab` still owns the files. */
    others.files[last] = others.files[--others.file_count];
    do { /* Retry if the deletion ran before the second upload. */
        office_files_upload(&requester, &lab);
        office_stages_end(office.runner);
        office_files_upload(&requester, &others);
    } while (!has_pending_deletions(office.runner));
    while (gm_blob_store_has(office.runner->blobs, &lab.files[last].root, NULL))
        (void)sched_yield();
    for (size_t i = 0; i < others.file_count; i++)
        cr_assert(gm_blob_store_has(office.runner->blobs, &others.files[i].root, NULL),
                  "file %zu of %zu bytes", i, others.files[i].size_bytes);
    gm_person_fini(&requester);
    office_fini(&office);
    gm_lab_fini(&lab);
}

/* The test marks a task as waiting for a replay that does not exist. A lease on it would come from
   an impossible state, so the broker must stop instead. */
Test(trouble, a_broken_rule_stops_the_broker_and_stores_nothing)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person house;
    struct gm_person requester;
    struct gm_reply reply;
    uint8_t job[GM_ID_BYTES];
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);
    cr_assert_eq(pthread_mutex_lock(&office.runner->core), 0);
    office.runner->broker->jobs[0]->tasks[0]->replaying = true;
    cr_assert_eq(pthread_mutex_unlock(&office.runner->core), 0);

    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[0] = 1;
    ask.lease_ask.memory_bytes = 1 << 30;
    ask.lease_ask.profiles = GM_PROFILES_ALL;
    memset(ask.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    gm_person_ask(&house, &ask, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_ERROR);
    cr_assert_eq(reply.message.error.status, GM_BUSY, "it is worth to come back");
    gm_reply_fini(&reply);
    gm_person_fini(&house);
    gm_person_fini(&requester);
    office_close(&office);
    cr_assert_eq(office.ended, GM_INTERNAL);
    cr_assert_not_null(strstr(office.err.text, "a task waits for a replay that is over (task "));

    office_open(&office);
    cr_assert_eq(office.runner->broker->lease_count, 0);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    cr_assert_eq(office_work(&house, &lab, 1), GM_VERDICT_ACCEPTED);
    gm_person_fini(&house);
    office_fini(&office);
    gm_lab_fini(&lab);
}
