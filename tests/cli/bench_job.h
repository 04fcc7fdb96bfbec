/* A job of twelve layers as `gradmill train` makes it from its files, small enough for tests. */
#ifndef GM_TESTS_CLI_BENCH_JOB_H
#define GM_TESTS_CLI_BENCH_JOB_H

#include "gm_folder.h"
#include "training/trainer/compose/compose.h"

struct bench_job {
    struct gm_folder folder;
    struct gm_blob_store *store;
    struct gm_composed composed;
};

void bench_job_open(struct bench_job *job, int shards);
void bench_job_close(struct bench_job *job);

#endif
