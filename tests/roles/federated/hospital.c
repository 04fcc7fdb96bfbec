#include "hospital.h"

#include "backends/registry.h"
#include "gm_test.h"
#include "roles/federated/dataset/dataset.h"

enum { ROWS = HOSPITAL_PEOPLE + HOSPITAL_RECORDS - 1, HEADER = 128 };

static void npy_write(const struct gm_folder *folder, const char *name, const char *type,
                      const char *shape, const void *data, size_t size_bytes)
{
    char file[HEADER + 4 * ROWS * HOSPITAL_INPUTS] = "\x93NUMPY\x01";
    file[8] = HEADER - 10;
    memset(file + 10, ' ', HEADER - 11);
    file[HEADER - 1] = '\n';
    const int length =
        snprintf(file + 10, HEADER - 11, "{'descr': '%s', 'fortran_order': False, 'shape': %s}",
                 type, shape);
    file[10 + length] = ' ';
    memcpy(file + HEADER, data, size_bytes);
    gm_folder_write(folder, name, file, HEADER + size_bytes);
}

void hospital_data_write(const struct gm_folder *folder, const char *name, float first)
{
    float x[ROWS][HOSPITAL_INPUTS];
    uint8_t y[ROWS];
    char people[ROWS * 16], path[64], shape[32];
    size_t length = 0;
    for (int i = 0; i < ROWS; i++) {
        y[i] = i % 2;
        for (int j = 0; j < HOSPITAL_INPUTS; j++)
            x[i][j] = (float)(i * 7 % 11 + j) * (y[i] ? 0.1f : -0.1f);
        length += (size_t)snprintf(people + length, sizeof people - length, "p%d\r\n",
                                   i < HOSPITAL_RECORDS ? 0 : i);
    }
    x[0][0] = first;
    (void)mkdir(gm_folder_path(folder, name), 0755);
    (void)snprintf(path, sizeof path, "%s/x.npy", name);
    (void)snprintf(shape, sizeof shape, "(%d, %d)", ROWS, HOSPITAL_INPUTS);
    npy_write(folder, path, "<f4", shape, x, sizeof x);
    (void)snprintf(path, sizeof path, "%s/y.npy", name);
    (void)snprintf(shape, sizeof shape, "(%d,)", ROWS);
    npy_write(folder, path, "|u1", shape, y, sizeof y);
    (void)snprintf(path, sizeof path, "%s/people.txt", name);
    gm_folder_write(folder, path, people, length);
}

char *hospital_buyer(char out[static GM_KEY_HEX_SIZE])
{
    const uint8_t seed[GM_KEY_SIZE] = {200};
    struct gm_key key;
    gm_key_from_seed(&key, seed);
    return gm_key_public_hex(out, &key.public_key);
}

void hospital_dataset_add_at(const struct gm_folder *folder, const char *worker, const char *name,
                             const char *policy, char card[static GM_CARD_TEXT_SIZE])
{
    char private_dir[64];
    struct gm_site_dataset set;
    struct gm_error err = {0};
    (void)snprintf(private_dir, sizeof private_dir, "%s/private", worker);
    (void)mkdir(gm_folder_path(folder, worker), 0755);
    char named[4096], hex[GM_KEY_HEX_SIZE];
    (void)snprintf(named, sizeof named, "{\"buyers\": [\"%s\"], %s", hospital_buyer(hex),
                   policy + 1);
    gm_folder_write(folder, "policy.json", named, strlen(named));
    cr_assert_eq(gm_site_dataset_add(gm_folder_path(folder, private_dir), name,
                                     gm_folder_path(folder, name),
                                     gm_folder_path(folder, "policy.json"), NULL, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_site_dataset_open(gm_folder_path(folder, private_dir), name, NULL, &set, &err),
                 GM_OK, "%s", err.text);
    (void)gm_card_text(card, &set.card);
    gm_site_dataset_close(&set);
}

void hospital_dataset_add(const struct gm_folder *folder, const char *name, const char *policy)
{
    char card[GM_CARD_TEXT_SIZE];
    hospital_dataset_add_at(folder, "worker", name, policy, card);
}

/* ---- composing a job on the site's dataset ---- */

static enum gm_status program_read(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    const struct hospital *hospital = ctx;
    uint64_t size_bytes;
    cr_assert(gm_blob_store_has(hospital->store, name, &size_bytes));
    return gm_blob_store_read(hospital->store, name, 0, gm_buf_extend(out, size_bytes), size_bytes,
                              err);
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct hospital *hospital = ctx;
    return gm_executor_read_part(hospital->executor, root, offset_bytes, out, size_bytes, err);
}

static struct gm_task_source source_of(struct hospital *hospital)
{
    return (struct gm_task_source){
        .ctx = hospital, .program = program_read, .read = tensor_read, .data = tensor_read};
}

static void job_write(const struct gm_folder *folder, char cards[][GM_CARD_TEXT_SIZE], int count,
                      const char *more)
{
    static const char config[] =
        "{\"model_type\": \"gradmill-mlp\", \"inputs\": 4, \"hidden\": [8], "
        "\"outputs\": 2}";
    char job[8192];
    size_t length = (size_t)snprintf(job, sizeof job,
                                     "{\"version\": 1, \"name\": \"t\", \"model\": {\"config\": "
                                     "\"config.json\"}, \"data\": {\"kind\": "
                                     "\"private\", \"sets\": [");
    for (int i = 0; i < count; i++)
        length += (size_t)snprintf(job + length, sizeof job - length, "%s\"%s\"",
                                   i == 0 ? "" : ", ", cards[i]);
    (void)snprintf(job + length, sizeof job - length,
                   "]}, \"train\": {\"steps\": 9, \"batch\": %d, \"optimizer\": {\"name\": "
                   "\"sgd\", \"lr\": 0.1}%s}}",
                   10 * count, more);
    gm_folder_write(folder, "config.json", config, sizeof config - 1);
    gm_folder_write(folder, "job.json", job, strlen(job));
}

void hospital_open(struct hospital *hospital, const struct gm_folder *folder, const char *name)
{
    hospital_open_with(hospital, folder, name, "");
}

void hospital_open_sets(struct hospital *hospital, const struct gm_folder *folder,
                        char cards[][GM_CARD_TEXT_SIZE], int count, const char *more)
{
    const struct gm_device_options options = {.thread_count = 1};
    const struct gm_task_id init = {.kind = GM_TASK_INIT};
    struct gm_task task;
    struct gm_error err = {0};
    *hospital = (struct hospital){.store = NULL};
    job_write(folder, cards, count, more);
    cr_assert_eq(gm_blob_store_open(gm_folder_path(folder, "blobs"), 0, &hospital->store, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_compose(gm_folder_path(folder, "job.json"), GM_COMPOSE_TRAINING,
                            hospital->store, &hospital->job, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_device_open("cpu", &options, &hospital->device, &err), GM_OK, "%s", err.text);
    const struct gm_task_source source = source_of(hospital);
    cr_assert_eq(gm_executor_new(hospital->device, &source, false, &hospital->executor, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(
        gm_graph_task(&hospital->job.recipe, &hospital->job.programs, init, NULL, 0, &task), GM_OK);
    cr_assert_eq(gm_executor_run(hospital->executor, &task, &hospital->weights, &err), GM_OK, "%s",
                 err.text);
    gm_task_fini(&task);
}

void hospital_open_with(struct hospital *hospital, const struct gm_folder *folder, const char *name,
                        const char *more)
{
    char card[1][GM_CARD_TEXT_SIZE];
    struct gm_site_dataset set;
    struct gm_error err = {0};
    cr_assert_eq(
        gm_site_dataset_open(gm_folder_path(folder, "worker/private"), name, NULL, &set, &err),
        GM_OK, "%s", err.text);
    (void)gm_card_text(card[0], &set.card);
    gm_site_dataset_close(&set);
    hospital_open_sets(hospital, folder, card, 1, more);
    cr_assert_eq(gm_site_open(gm_folder_path(folder, "worker"), &hospital->site, &err), GM_OK, "%s",
                 err.text);
    cr_assert_not_null(hospital->site);
}

void hospital_close(struct hospital *hospital)
{
    gm_site_close(hospital->site);
    gm_task_result_drop(hospital->executor, &hospital->weights);
    gm_executor_free(hospital->executor);
    hospital->device->ops->close(hospital->device);
    gm_composed_fini(&hospital->job);
    gm_blob_store_close(hospital->store);
}

struct gm_task hospital_task(const struct hospital *hospital, uint32_t step)
{
    const struct gm_task_id id = {.kind = GM_TASK_GRADIENT, .step = step};
    const struct gm_recipe *recipe = &hospital->job.recipe;
    struct gm_hash roots[16];
    struct gm_task task;
    cr_assert_le(recipe->param_count, 16);
    for (uint32_t i = 0; i < recipe->param_count; i++)
        roots[i] = hospital->weights.outputs[i].root;
    cr_assert_eq(
        gm_graph_task(recipe, &hospital->job.programs, id, roots, recipe->param_count, &task),
        GM_OK);
    return task;
}

struct gm_site_place hospital_place(struct hospital *hospital)
{
    return (struct gm_site_place){hospital->device, source_of(hospital), hospital->executor, NULL};
}
