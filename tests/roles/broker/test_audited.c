/* The real thing: a broker with its thread that checks answers, and whole workers on a processor,
   over the loopback. Honest work passes every audit; a lie ends in a proof that stands alone. */
#include "gm_test.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/registry.h"
#include "gm_folder.h"
#include "person.h"
#include "roles/broker/server/runner.h"
#include "roles/worker/server/runner.h"
#include "verification/proof/fraud/fraud.h"

enum { BROKER = 1, HOUSE = 2, HONEST = 3, LIAR = 4, REQUESTER = 5 };

static struct gm_key key_of(uint8_t number)
{
    struct gm_key key;
    uint8_t seed[GM_KEY_SIZE] = {number};
    gm_key_from_seed(&key, seed);
    return key;
}

struct office {
    struct gm_folder folder;
    struct gm_key key, house;
    struct gm_broker_runner *runner;
    pthread_t thread;
    uint16_t port;
};

static void *office_run(void *context)
{
    struct office *office = context;
    struct gm_error err = {.text = ""};
    if (gm_broker_runner_run(office->runner, &err) != GM_OK)
        fprintf(stderr, "the broker ended: %s\n", err.text);
    return NULL;
}

static void office_open(struct office *office)
{
    struct gm_error err = {.text = ""};
    struct gm_broker_runner_config config = {.address = "tcp://127.0.0.1:0",
                                             .folder = office->folder.path};
    gm_broker_config_init(&config.rules);
    config.rules.access = GM_ACCESS_OPEN;
    config.rules.key = &office->key;
    config.rules.house = &office->house.public_key;
    config.rules.house_count = 1;
    config.rules.replay_first = 0; /* audits alone decide */
    config.rules.replica_ppm_min = 0;
    config.rules.audit_samples = 64; /* so that chance has no say */
    config.rules.audit_full_every = 4;
    config.rules.audit_whole_every = 3;
    cr_assert_eq(gm_broker_runner_new(&config, &office->runner, &err), GM_OK, "%s", err.text);
    office->port = gm_broker_runner_port(office->runner);
    cr_assert_eq(pthread_create(&office->thread, NULL, office_run, office), 0);
}

static void office_close(struct office *office)
{
    gm_broker_runner_stop(office->runner);
    cr_assert_eq(pthread_join(office->thread, NULL), 0);
    gm_broker_runner_free(office->runner);
}

/* A worker at work. */
struct shift {
    struct gm_key key;
    struct gm_folder folder;
    struct gm_device *device;
    struct gm_blob_store *store;
    struct gm_client *client;
    struct gm_runner *runner;
    pthread_t thread;
    enum gm_status status;
    struct gm_error err;
};

static void *shift_run(void *context)
{
    struct shift *shift = context;
    shift->status = gm_runner_run(shift->runner, &shift->err);
    return NULL;
}

static void shift_begin(struct shift *shift, const struct office *office, uint8_t who,
                        enum gm_lie lie)
{
    const struct gm_device_options options = {.thread_count = 1};
    char address[64];
    memset(shift, 0, sizeof *shift);
    shift->key = key_of(who);
    shift->folder = gm_folder_new();
    (void)snprintf(address, sizeof address, "tcp://127.0.0.1:%u", office->port);
    struct gm_client_config client = {
        .address = address, .key = &shift->key, .broker = office->key.public_key};
    cr_assert_eq(gm_client_open(&client, &shift->client, &shift->err), GM_OK);
    cr_assert_eq(gm_device_open("cpu", &options, &shift->device, &shift->err), GM_OK);
    cr_assert_eq(
        gm_blob_store_open(gm_folder_path(&shift->folder, "blobs"), 0, &shift->store, &shift->err),
        GM_OK, "%s", shift->err.text);
    struct gm_runner_slot slot = {.device = shift->device, .memory_bytes = 64 << 20};
    struct gm_runner_config config = {.key = &shift->key,
                                      .client = shift->client,
                                      .broker = office->key.public_key,
                                      .slots = &slot,
                                      .slot_count = 1,
                                      .store = shift->store,
                                      .receipts = shift->folder.path,
                                      .version = "0.1.0",
                                      .lie = lie};
    cr_assert_eq(gm_runner_new(&config, &shift->runner, &shift->err), GM_OK, "%s", shift->err.text);
    cr_assert_eq(pthread_create(&shift->thread, NULL, shift_run, shift), 0);
}

static void shift_end(struct shift *shift)
{
    gm_runner_drain(shift->runner);
    cr_assert_eq(pthread_join(shift->thread, NULL), 0);
    gm_runner_free(shift->runner);
    gm_client_close(shift->client);
    gm_blob_store_close(shift->store);
    shift->device->ops->close(shift->device);
    gm_folder_free(&shift->folder);
}

static enum gm_status file_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_lab *lab = ctx;
    for (size_t i = 0; i < lab->file_count; i++) {
        if (!gm_hash_equal(&lab->files[i].root, root))
            continue;
        memcpy(out, lab->files[i].data + offset_bytes, size_bytes);
        return GM_OK;
    }
    return gm_error_set(err, GM_NOT_FOUND, "no such file");
}

static void submit(struct gm_person *person, struct gm_lab *lab, uint8_t job[GM_ID_BYTES])
{
    struct gm_blob_source source = {lab, file_read};
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT};
    struct gm_reply reply;
    for (size_t i = 0; i < lab->file_count; i++) {
        struct gm_blob_name name = {lab->files[i].root, lab->files[i].size_bytes};
        cr_assert_eq(gm_transfer_put(&person->transfer, NULL, &name, 1, &source, NULL), GM_OK);
    }
    memcpy(message.submit.recipe, lab->recipe_root.bytes, GM_ROOT_BYTES);
    gm_person_ask(person, &message, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_SUBMITTED);
    memcpy(job, reply.message.submitted.job, GM_ID_BYTES);
    gm_reply_fini(&reply);
}

/* The job ends; the broker paces who asks, as it does all who wait for a lease that there is not.
 */
static enum gm_job_state job_await(struct gm_person *person, const uint8_t job[GM_ID_BYTES])
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_ASK};
    struct gm_message pace = {.type = GM_MESSAGE_LEASE_ASK,
                              .lease_ask = {.wait_ms = 50, .profiles = GM_PROFILES_ALL}};
    enum gm_job_state state = GM_JOB_RUNNING;
    memcpy(ask.job_ask.job, job, GM_ID_BYTES);
    while (state == GM_JOB_RUNNING) {
        struct gm_reply reply;
        pace.lease_ask.request[0]++;
        gm_person_ask(person, &pace, &reply);
        gm_reply_fini(&reply);
        gm_person_ask(person, &ask, &reply);
        state = (enum gm_job_state)reply.message.job_info.state;
        gm_reply_fini(&reply);
    }
    return state;
}

static struct gm_msg_job_audit audit_ask(struct gm_person *person, const uint8_t job[GM_ID_BYTES])
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_AUDIT_ASK};
    struct gm_reply reply;
    memcpy(ask.job_audit_ask.job, job, GM_ID_BYTES);
    gm_person_ask(person, &ask, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_JOB_AUDIT);
    struct gm_msg_job_audit audit = reply.message.job_audit;
    gm_reply_fini(&reply);
    return audit;
}

static const struct gm_lab_options real = {.name = "real",
                                           .seed = 3,
                                           .step_count = 5,
                                           .shard_count = 6,
                                           .checkpoint_every = 2,
                                           .evaluate_every = 2,
                                           .real_data = true,
                                           .hidden = true,
                                           .shard_samples = 24,
                                           .diverge_step = UINT32_MAX};

struct scene {
    struct office office;
    struct gm_lab lab;
    struct gm_person requester;
    struct shift house, worker;
    uint8_t job[GM_ID_BYTES];
};

static void scene_begin(struct scene *scene, uint8_t who, enum gm_lie lie)
{
    memset(scene, 0, sizeof *scene);
    gm_lab_init(&scene->lab, &real);
    scene->office.folder = gm_folder_new();
    scene->office.key = key_of(BROKER);
    scene->office.house = key_of(HOUSE);
    office_open(&scene->office);
    gm_person_init(&scene->requester, REQUESTER, scene->office.port, &scene->office.key.public_key);
    submit(&scene->requester, &scene->lab, scene->job);
    shift_begin(&scene->worker, &scene->office, who, lie);
    shift_begin(&scene->house, &scene->office, HOUSE, GM_LIE_NONE);
}

static void scene_end(struct scene *scene)
{
    shift_end(&scene->house);
    shift_end(&scene->worker);
    gm_person_fini(&scene->requester);
    office_close(&scene->office);
    gm_folder_free(&scene->office.folder);
    gm_lab_fini(&scene->lab);
}

Test(audited, every_audit_of_honest_work_is_right)
{
    static struct scene scene;
    scene_begin(&scene, HONEST, GM_LIE_NONE);
    cr_assert_eq(job_await(&scene.requester, scene.job), GM_JOB_DONE);
    struct gm_msg_job_audit audit = audit_ask(&scene.requester, scene.job);
    cr_assert_gt(audit.accepted, 0, "the house did it all");
    cr_assert_eq(audit.audits, audit.accepted);
    cr_assert_eq(audit.results, audit.accepted);
    cr_assert_ge(audit.tiles, audit.audits);
    cr_assert_eq(audit.wrong, 0);
    cr_assert_eq(audit.silent, 0);
    scene_end(&scene);
}

/* The only file in the office's folder of proofs, or the first of several. */
static void proof_read(const struct office *office, struct gm_buf *out)
{
    DIR *dir = opendir(gm_folder_path(&office->folder, "fraud"));
    struct dirent *entry;
    char path[GM_FOLDER_PATH_SIZE] = "";
    cr_assert_not_null(dir);
    while ((entry = readdir(dir)) != NULL) {
        if (entry->d_name[0] != '.')
            snprintf(path, sizeof path, "%s/fraud/%.64s", office->folder.path, entry->d_name);
    }
    closedir(dir);
    gm_buf_init(out, GM_FRAUD_BYTES_MAX);
    cr_assert_eq(gm_file_read(path, out, NULL), GM_OK, "no proof is kept");
}

Test(audited, a_lie_ends_in_a_proof_that_stands_alone_and_the_job_in_its_weights)
{
    static struct scene scene;
    struct gm_buf proof;
    struct gm_fraud_report report;
    struct gm_error err = {.text = ""};
    scene_begin(&scene, LIAR, GM_LIE_SCALED);
    cr_assert_eq(job_await(&scene.requester, scene.job), GM_JOB_DONE);
    struct gm_msg_job_audit audit = audit_ask(&scene.requester, scene.job);
    cr_assert_eq(audit.accepted, 0, "a lie was taken");
    cr_assert_eq(audit.wrong, 1, "%llu results, %llu silent", (unsigned long long)audit.results,
                 (unsigned long long)audit.silent);
    proof_read(&scene.office, &proof);
    cr_assert_eq(gm_fraud_verify(gm_buf_view(&proof), &report, &err), GM_OK, "%s", err.text);
    cr_assert(gm_key_public_equal(&report.worker, &scene.worker.key.public_key));
    gm_buf_fini(&proof);
    scene_end(&scene);
}
