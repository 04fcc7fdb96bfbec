#include "office.h"

#include "gm_test.h"

#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "roles/broker/server/state.h"
#include "roles/broker/state/state.h"

static void *office_run(void *context)
{
    struct office *office = context;
    office->ended = gm_broker_runner_run(office->runner, &office->err);
    if (office->ended != GM_OK)
        fprintf(stderr, "the broker ended: %s\n", office->err.text);
    return NULL;
}

void office_open(struct office *office)
{
    struct gm_error err = {.text = ""};
    struct gm_broker_runner_config config = {.address = "tcp://127.0.0.1:0",
                                             .folder = office->folder};
    gm_broker_config_init(&config.rules);
    config.rules.key = &office->key;
    config.rules.house = &office->house_key.public_key;
    config.rules.house_count = 1;
    config.rules.access = office->access == GM_ACCESS_KEEP ? GM_ACCESS_OPEN : office->access;
    /* The tests' fake results have no intermediate values to audit. */
    config.rules.audit_samples = 0;
    cr_assert_eq(gm_broker_runner_new(&config, &office->runner, &err), GM_OK, "%s", err.text);
    office->port = gm_broker_runner_port(office->runner);
    cr_assert_eq(pthread_create(&office->thread, NULL, office_run, office), 0);
}

void office_close(struct office *office)
{
    gm_broker_runner_stop(office->runner);
    cr_assert_eq(pthread_join(office->thread, NULL), 0);
    gm_broker_runner_free(office->runner);
}

void office_init(struct office *office)
{
    uint8_t seed[GM_KEY_SIZE] = {1};
    memset(office, 0, sizeof *office);
    gm_key_from_seed(&office->key, seed);
    seed[0] = HOUSE;
    gm_key_from_seed(&office->house_key, seed);
    snprintf(office->folder, sizeof office->folder, "/tmp/gm-office-XXXXXX");
    cr_assert_not_null(mkdtemp(office->folder));
    office_open(office);
}

size_t folder_clear(const char *folder)
{
    char path[512];
    size_t count = 0;
    DIR *dir = opendir(folder);
    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        if (entry->d_name[0] == '.')
            continue;
        snprintf(path, sizeof path, "%s/%s", folder, entry->d_name);
        count += unlink(path) == 0;
    }
    closedir(dir);
    rmdir(folder);
    return count;
}

void office_fini(struct office *office)
{
    char blobs[96];
    office_close(office);
    snprintf(blobs, sizeof blobs, "%s/blobs", office->folder);
    cr_assert_gt(folder_clear(blobs), 0);
    folder_clear(office->folder);
}

static enum gm_status file_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_lab *lab = ctx;
    (void)err;
    for (size_t i = 0; i < lab->file_count; i++) {
        if (!gm_hash_equal(&lab->files[i].root, root))
            continue;
        memcpy(out, lab->files[i].data + offset_bytes, size_bytes);
        return GM_OK;
    }
    return GM_NOT_FOUND;
}

void office_files_upload(struct gm_person *person, struct gm_lab *lab)
{
    struct gm_blob_source source = {lab, file_read};
    struct gm_error err = {.text = ""};
    for (size_t i = 0; i < lab->file_count; i++) {
        struct gm_blob_name name = {lab->files[i].root, lab->files[i].size_bytes};
        cr_assert_eq(gm_transfer_put(&person->transfer, NULL, &name, 1, &source, &err), GM_OK, "%s",
                     err.text);
    }
}

void office_submit(struct gm_person *person, struct gm_lab *lab, uint8_t job[GM_ID_BYTES])
{
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT};
    struct gm_reply reply;
    memcpy(message.submit.recipe, lab->recipe_root.bytes, GM_ROOT_BYTES);
    gm_person_ask(person, &message, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_ERROR, "a recipe that is not there was taken");
    gm_reply_fini(&reply);
    office_files_upload(person, lab);
    gm_person_ask(person, &message, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_SUBMITTED, "%.*s",
                 (int)reply.message.error.text.size_bytes,
                 (const char *)reply.message.error.text.data);
    memcpy(job, reply.message.submitted.job, GM_ID_BYTES);
    gm_reply_fini(&reply);
}

void office_lab(struct gm_lab *lab)
{
    struct gm_lab_options options = {.name = "loopback",
                                     .seed = 1,
                                     .step_count = 2,
                                     .shard_count = 2,
                                     .checkpoint_every = 1,
                                     .data_bytes = (5 << 20) / 2,
                                     .diverge_step = UINT32_MAX};
    gm_lab_init(lab, &options);
}

uint64_t office_work(struct gm_person *person, const struct gm_lab *lab, uint8_t request)
{
    struct gm_reply lease;
    struct gm_handwork done;
    cr_assert(gm_person_lease(person, request, 10000, &lease), "no task for request %u", request);
    gm_person_work(person, lab, &lease, &done);
    gm_reply_fini(&lease);
    uint64_t verdict = gm_person_deliver(person, &done);
    gm_handwork_fini(&done);
    return verdict;
}

uint64_t office_job(struct gm_person *person, const uint8_t job[GM_ID_BYTES], uint64_t *step)
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_ASK};
    struct gm_reply reply;
    memcpy(ask.job_ask.job, job, GM_ID_BYTES);
    gm_person_ask(person, &ask, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_JOB_INFO);
    uint64_t state = reply.message.job_info.state;
    *step = reply.message.job_info.step;
    gm_reply_fini(&reply);
    return state;
}

void office_stages_end(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->core);
    const uint64_t stage_ms = runner->broker->config.stage_ms;
    runner->broker->config.stage_ms = 0;
    while (runner->broker->staged_count > 0) {
        (void)pthread_mutex_unlock(&runner->core);
        (void)sched_yield();
        (void)pthread_mutex_lock(&runner->core);
    }
    runner->broker->config.stage_ms = stage_ms;
    (void)pthread_mutex_unlock(&runner->core);
}
