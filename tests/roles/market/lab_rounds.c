/* Builds DiLoCo and fed test jobs ("labs") for simulated markets, composing their recipes from a
   job file as `submit` does. */
#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/scratch.h"
#include "lab.h"
#include "training/trainer/compose/compose.h"

enum { PATH_SIZE = 1024 };

#define MUST(call) cr_assert_eq(call, GM_OK, "%s: %s", #call, err.text)

static void file_write(char path[static PATH_SIZE], const char *folder, const char *name,
                       const char *text)
{
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    FILE *file;
    (void)snprintf(path, PATH_SIZE, "%s/%s", folder, name);
    cr_assert_not_null(file = fopen(path, "w"));
    cr_assert_eq(fwrite(bytes.data, 1, bytes.size_bytes, file), bytes.size_bytes);
    cr_assert_eq(fclose(file), 0);
}

/* Writes a file of `prefix`, which holds the header's length, `header`, and `size_bytes` zeros. */
static void zeros_write(const char *folder, const char *name, struct gm_bytes prefix,
                        const char *header, long size_bytes)
{
    char path[PATH_SIZE];
    FILE *file;
    (void)snprintf(path, PATH_SIZE, "%s/%s", folder, name);
    cr_assert_not_null(file = fopen(path, "wb"));
    cr_assert_eq(fwrite(prefix.data, 1, prefix.size_bytes, file), prefix.size_bytes);
    cr_assert_ge(fputs(header, file), 0);
    cr_assert(fseek(file, size_bytes - 1, SEEK_CUR) == 0 && fputc(0, file) == 0);
    cr_assert_eq(fclose(file), 0);
}

static void array_write(const char *folder, const char *name, int rows, int width)
{
    static const uint8_t prefix[] = {0x93, 'N', 'U', 'M', 'P', 'Y', 1, 0, 118, 0};
    char shape[118], header[119];
    (void)snprintf(shape, sizeof shape,
                   "{'descr': '|u1', 'fortran_order': False, 'shape': (%d, %d)}", rows, width);
    (void)snprintf(header, sizeof header, "%-117s\n", shape);
    zeros_write(folder, name, (struct gm_bytes){prefix, sizeof prefix}, header, (long)rows * width);
}

/* Writes a model that audits can check only in part, and returns the job's "model" and "data"
   sections. A softmax tile needs a whole row, and these rows exceed the limit of 16 MiB. The matmul
   before the softmax can be audited. */
static const char *unauditable_model_write(const char *folder, int rows)
{
    enum { ROW = 4400000 };
    static const char weights[] =
        "{\"w\": {\"dtype\": \"F32\", \"shape\": [1], \"data_offsets\": [0, 4]},"
        " \"m\": {\"dtype\": \"F32\", \"shape\": [4, 4], \"data_offsets\": [4, 68]}}";
    static const uint8_t prefix[8] = {sizeof weights - 1};
    char path[PATH_SIZE], graph[1024];
    array_write(folder, "x.npy", rows, ROW);
    array_write(folder, "y.npy", rows, 1);
    zeros_write(folder, "w.safetensors", (struct gm_bytes){prefix, sizeof prefix}, weights, 68);
    (void)snprintf(graph, sizeof graph,
                   "{\"model_type\": \"gradmill-graph\", \"version\": 1, \"x\": \"u8\","
                   " \"y\": \"u32\", \"parameters\": [[\"w\", [1]]], \"frozen\": [[\"m\", [4, 4]]],"
                   " \"fields\": [[\"image\", \"x\", [%d]], [\"label\", \"y\", []]], \"loss\": 9,"
                   " \"nodes\": [[\"scale_by\", [2, 0]], [\"reshape\", [4], [], [[0, %d], 4]],"
                   " [\"matmul\", [5, 1], [0, 1, 0]], [\"reshape\", [6], [], [[0, 1], %d]],"
                   " [\"softmax\", [7], [1]], [\"sum\", [8]]]}",
                   ROW, ROW / 4, ROW);
    file_write(path, folder, "graph.json", graph);
    return "\"model\": {\"config\": \"graph.json\", \"weights\": \"w.safetensors\"},"
           " \"data\": {\"kind\": \"arrays\", \"x\": \"x.npy\", \"y\": \"y.npy\"";
}

static void diloco_job_write(const void *ctx, const char *folder, char path[static PATH_SIZE])
{
    static char data[4000];
    const struct gm_lab_rounds *given = ctx;
    char rounds[128] = "", job[1024];
    memset(data, 'x', sizeof data - 1);
    file_write(path, folder, "text.txt", data);
    file_write(path, folder, "config.json",
               "{\"model_type\": \"gpt2\", \"vocab_size\": 256, \"n_positions\": 8,"
               " \"n_embd\": 16, \"n_layer\": 1, \"n_head\": 1}");
    if (!given->ordinary)
        (void)snprintf(rounds, sizeof rounds,
                       "\"diloco\": {\"replicas\": %u, \"inner_steps\": %u},", given->replicas,
                       given->inner_steps);
    const char *model = given->wide ? unauditable_model_write(folder, 2 * (int)given->replicas)
                                    : "\"model\": {\"config\": \"config.json\"},"
                                      " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\"";
    (void)snprintf(job, sizeof job,
                   "{\"version\": %d, \"name\": \"rounds\", %s, \"validation\": %s},"
                   " \"verify\": {%s}, \"train\": {%s %s %s \"steps\": %u, \"batch\": %u,"
                   " \"shards\": %u, \"eval_every\": %u, \"eval_batches\": 1,"
                   " \"optimizer\": {\"name\": \"sgd\", \"lr\": 1}}}",
                   given->version_3 || given->wide ? 3 : 1, model, given->evaluates ? "0.2" : "0",
                   given->verify == NULL ? "" : given->verify, rounds,
                   given->train == NULL ? "" : given->train,
                   given->wide ? "" : "\"seq\": 8, \"dropout\": 0,", given->steps,
                   2 * given->replicas, 2 * given->replicas, given->inner_steps);
    file_write(path, folder, "job.json", job);
}

static void fed_job_write(const void *ctx, const char *folder, char path[static PATH_SIZE])
{
    const struct gm_lab_fed *given = ctx;
    char prompts[8192] = "", job[1024];
    for (uint32_t i = 0; i < given->steps * given->shards; i++)
        (void)snprintf(prompts + strlen(prompts), sizeof prompts - strlen(prompts),
                       "{\"prompt\": [%s1]}\n",
                       given->version_3 ? "1, 2, 3, 4, 5, 6, 7, 8, 9, 1, 2, 3, 4, 5, 6, " : "");
    file_write(path, folder, "prompts.jsonl", prompts);
    file_write(path, folder, "config.json",
               "{\"model_type\": \"llama\", \"vocab_size\": 256, \"max_position_embeddings\": 128,"
               " \"hidden_size\": 16, \"intermediate_size\": 16, \"num_hidden_layers\": 1,"
               " \"num_attention_heads\": 1, \"eos_token_id\": null}");
    (void)snprintf(job, sizeof job,
                   "{\"version\": %d, \"name\": \"fed\", \"model\": {\"config\": \"config.json\"},"
                   " \"objective\": {\"name\": \"%s\", \"answers\": 2, \"tokens\": %d},"
                   " \"data\": {\"kind\": \"text\", \"path\": \"prompts.jsonl\"},"
                   " \"verify\": {\"replicate\": %d}, \"train\": {\"steps\": %u, \"batch\": %u,"
                   " \"shards\": %u, \"optimizer\": {\"name\": \"sgd\", \"lr\": 1}}}",
                   given->version_3 ? 3 : 1, given->generates ? "generate" : "grpo",
                   given->version_3 ? 80 : 7, given->twins, given->steps, 2 * given->shards,
                   given->shards);
    file_write(path, folder, "job.json", job);
}

static void blob_copy(struct gm_lab *lab, struct gm_blob_store *store, const struct gm_hash *root)
{
    uint64_t size_bytes = 0;
    cr_assert(gm_blob_store_has(store, root, &size_bytes));
    uint8_t *bytes = malloc(size_bytes);
    cr_assert_eq(gm_blob_store_read(store, root, 0, bytes, size_bytes, NULL), GM_OK);
    (void)gm_lab_file_add(lab, (struct gm_bytes){bytes, size_bytes});
    free(bytes);
}

static void lab_compose(struct gm_lab *lab, uint64_t seed, enum gm_compose_aim aim, const void *ctx,
                        void (*write)(const void *ctx, const char *folder,
                                      char path[static PATH_SIZE]))
{
    char path[PATH_SIZE];
    const struct gm_job_source source = {.path = path, .has_rewards = true, .feeds = true};
    struct gm_error err = {.text = ""};
    struct gm_blob_store *store;
    struct gm_composed composed;
    char *folder;
    *lab = (struct gm_lab){.options.diverge_step = UINT32_MAX};
    MUST(gm_scratch_make(&folder, &err));
    MUST(gm_blob_store_open(folder, 0, &store, &err));
    write(ctx, folder, path);
    MUST(gm_compose_source(&source, aim, store, &composed, &err));
    for (size_t i = 0; i < composed.blob_count; i++)
        blob_copy(lab, store, &composed.blobs[i]);
    lab->recipe = composed.recipe;
    composed.recipe = (struct gm_recipe){0};
    lab->recipe.seed += seed;
    gm_lab_recipe_add(lab);
    gm_composed_fini(&composed);
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
}

void gm_lab_rounds_init(struct gm_lab *lab, const struct gm_lab_rounds *rounds)
{
    /* The wide model starts from a weights file, which GM_COMPOSE_OUTLINE would not read. */
    lab_compose(lab, rounds->seed, rounds->wide ? GM_COMPOSE_TRAINING : GM_COMPOSE_OUTLINE, rounds,
                diloco_job_write);
}

void gm_lab_fed_init(struct gm_lab *lab, const struct gm_lab_fed *fed)
{
    lab_compose(lab, fed->seed, GM_COMPOSE_OUTLINE, fed, fed_job_write);
}
