/* `bench_sweep FOLDER` times the broker's garbage collection of blobs while many 8B jobs are
   running. Each job keeps five checkpoints of a LoRA adapter, and one job changes between two
   collections. */
#include <stdio.h>
#include <stdlib.h>

#include "foundations/base/mem.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/table.h"

enum { JOBS = 1000, STATES = 5, ROOTS = 1344, SWEEPS = 10 };

static struct gm_hash roots[STATES + 1][ROOTS];

static enum gm_status blobs_write(struct gm_blob_store *store, struct gm_error *err)
{
    for (uint32_t i = 0; i < (STATES + 1) * ROOTS; i++) {
        struct gm_blob_writer *writer;
        GM_TRY(gm_blob_writer_new(store, &writer, err));
        GM_TRY(gm_blob_writer_write(writer, &i, sizeof i, err));
        GM_TRY(gm_blob_writer_commit(writer, &roots[i / ROOTS][i % ROOTS], err));
    }
    return GM_OK;
}

static enum gm_status jobs_add(struct gm_broker *broker)
{
    for (uint32_t i = 1; i <= JOBS; i++) {
        struct gm_broker_job *job;
        struct gm_broker_id id = {{0}};
        gm_store_u32(id.bytes, i);
        GM_TRY(gm_broker_job_add(broker, i, id, &job));
        GM_TRY(gm_broker_buyer_get(broker, &job->owner, &job->buyer));
        job->state = GM_JOB_RUNNING;
        job->recipe_root = roots[0][0];
        for (uint32_t step = 0; step < STATES; step++)
            GM_TRY(gm_broker_kept_add(job, step, roots[step], ROOTS));
    }
    return GM_OK;
}

static enum gm_status sweeps_time(struct gm_broker *broker, struct gm_blob_store *store)
{
    static struct gm_broker_holds holds, gone;
    static struct gm_broker_archive archive;
    GM_TRY(gm_broker_holds_update(&holds, &archive, store, broker, &gone));
    const uint64_t start_ms = gm_broker_now_ms();
    for (uint32_t i = 0; i < SWEEPS; i++) {
        GM_TRY(gm_broker_kept_add(broker->jobs[i], STATES, roots[STATES], ROOTS));
        GM_TRY(gm_broker_holds_update(&holds, &archive, store, broker, &gone));
    }
    printf("%d jobs: %.0f ms for a sweep\n", JOBS,
           (double)(gm_broker_now_ms() - start_ms) / SWEEPS);
    return GM_OK;
}

static enum gm_status benchmark_run(const char *folder, struct gm_error *err)
{
    static struct gm_key key;
    static struct gm_broker_config config;
    static struct gm_broker *broker;
    static struct gm_blob_store *store;
    gm_key_from_seed(&key, (const uint8_t[GM_KEY_SIZE]){1});
    gm_broker_config_init(&config);
    config.access = GM_ACCESS_OPEN;
    config.key = &key;
    GM_TRY(gm_broker_new(&config, &broker, err));
    GM_TRY(gm_blob_store_open(folder, 0, &store, err));
    GM_TRY(blobs_write(store, err));
    GM_TRY(jobs_add(broker));
    return sweeps_time(broker, store);
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = "usage: bench_sweep EMPTY_FOLDER"};
    if (argc == 2 && benchmark_run(argv[1], &err) == GM_OK)
        return EXIT_SUCCESS;
    (void)fprintf(stderr, "%s\n", err.text);
    return EXIT_FAILURE;
}
