#include "bench_job.h"

#include "gm_test.h"

static const char config[] = "{\"model_type\": \"gpt2\", \"n_layer\": 12, \"n_head\": 2,"
                             " \"n_embd\": 8, \"n_positions\": 8, \"vocab_size\": 256}";

static void files_write(const struct gm_folder *folder, int shards)
{
    char job[1024];
    char text[4000];
    uint32_t word = 1; /* no two samples are the same, and so no two results */
    for (size_t i = 0; i < sizeof text; i++) {
        word = word * 1664525u + 1013904223u;
        text[i] = (char)(' ' + (word >> 16) % 90);
    }
    (void)snprintf(job, sizeof job,
                   "{\"version\": 1, \"name\": \"steps\", \"model\": {\"config\": \"config.json\"},"
                   " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0.1},"
                   " \"train\": {\"steps\": 100, \"batch\": %d, \"seq\": 8, \"shards\": %d,"
                   " \"seed\": 3, \"dropout\": 0, \"clip_norm\": 1.0,"
                   " \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.001, \"weight_decay\": 0.1}}}",
                   shards, shards);
    gm_folder_write(folder, "config.json", config, sizeof config - 1);
    gm_folder_write(folder, "text.txt", text, sizeof text);
    gm_folder_write(folder, "job.json", job, strlen(job));
}

void bench_job_open(struct bench_job *job, int shards)
{
    struct gm_error err = {.status = GM_OK};
    job->folder = gm_folder_new();
    files_write(&job->folder, shards);
    enum gm_status status =
        gm_blob_store_open(gm_folder_path(&job->folder, "blobs"), 0, &job->store, &err);
    cr_assert_eq(status, GM_OK, "%s", err.text);
    status = gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_TRAINING, job->store,
                        &job->composed, &err);
    cr_assert_eq(status, GM_OK, "%s", err.text);
}

void bench_job_close(struct bench_job *job)
{
    gm_composed_fini(&job->composed);
    gm_blob_store_close(job->store);
    gm_folder_free(&job->folder);
}
