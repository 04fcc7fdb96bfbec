#include "lab.h"

#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/simulate/state.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"

enum { MODEL_TEXT_SIZE = 512 };

/* Layers between its inputs and outputs: none, one of 48, or as many as asked for. */
static void model_write(const struct gm_lab_options *options, char out[static MODEL_TEXT_SIZE])
{
    size_t at = (size_t)snprintf(
        out, MODEL_TEXT_SIZE,
        "{\"model_type\": \"gradmill-mlp\", \"inputs\": 3, \"outputs\": 2, \"loss\": \"mse\","
        " \"hidden\": [%s",
        options->quantized ? "64, 64"
        : options->hidden  ? "48"
                           : "");
    for (uint32_t i = 0; i < options->depth; i++)
        at += (size_t)snprintf(out + at, MODEL_TEXT_SIZE - at, i == 0 ? "16" : ", 16");
    (void)snprintf(out + at, MODEL_TEXT_SIZE - at, "]}");
}

struct gm_hash gm_lab_file_add(struct gm_lab *lab, struct gm_bytes bytes)
{
    struct gm_lab_file *file = &lab->files[lab->file_count++];
    cr_assert(lab->file_count <= GM_LAB_FILES_MAX);
    file->data = malloc(bytes.size_bytes);
    file->size_bytes = bytes.size_bytes;
    memcpy(file->data, bytes.data, bytes.size_bytes);
    file->root = gm_blake3(bytes.data, bytes.size_bytes);
    return file->root;
}

static struct gm_hash program_add(struct gm_lab *lab, struct gm_program *program)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    struct gm_hash root = gm_lab_file_add(lab, gm_buf_view(&bytes));
    gm_buf_fini(&bytes);
    gm_program_free(program);
    return root;
}

/* A data set: its name's text, and zeros up to the size asked for. */
static struct gm_hash data_add(struct gm_lab *lab, const char *what, size_t size_bytes)
{
    char text[160];
    int length = snprintf(text, sizeof text, "%s %s", lab->options.name, what);
    if (size_bytes < (size_t)length)
        size_bytes = (size_t)length;
    uint8_t *bytes = calloc(1, size_bytes);
    memcpy(bytes, text, (size_t)length);
    struct gm_hash root = gm_lab_file_add(lab, (struct gm_bytes){bytes, size_bytes});
    free(bytes);
    return root;
}

/* Numbers between -1 and 1, different for each seed. */
static struct gm_hash numbers_add(struct gm_lab *lab, const char *what, uint64_t count)
{
    float *numbers = calloc(count, sizeof *numbers);
    uint32_t state = (uint32_t)lab->options.seed * 2654435761u + (uint32_t)what[0];
    for (uint64_t i = 0; i < count; i++) {
        state = state * 1664525u + 1013904223u;
        numbers[i] = (float)(int32_t)state / 2147483648.0f;
    }
    struct gm_hash root =
        gm_lab_file_add(lab, (struct gm_bytes){(const uint8_t *)numbers, count * sizeof *numbers});
    free(numbers);
    return root;
}

static struct gm_slice slice_make(struct gm_lab *lab, const char *what, size_t size_bytes,
                                  uint64_t width)
{
    uint64_t dims[2] = {1000, width};
    return (struct gm_slice){
        .kind = GM_SLICE_ROWS,
        .root = lab->options.real_data ? numbers_add(lab, what, dims[0] * width)
                                       : data_add(lab, what, size_bytes),
        .desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, dims),
        .samples_total = 900,
        .count = 4,
        .shuffle = true,
        .order_seed = 7,
    };
}

static void evaluation_divide(struct gm_recipe *recipe, uint32_t tasks)
{
    recipe->evaluate_tasks = tasks;
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        struct gm_slice *slice = &recipe->evaluate[i];
        slice->samples_total = gm_u64_max(slice->samples_total, tasks * slice->count);
        slice->desc.dims[0] = gm_u64_max(slice->desc.dims[0], slice->samples_total);
    }
}

/* Which reductions the graph needs. */
static void reductions_add(struct gm_lab *lab, const struct gm_model *model)
{
    struct gm_recipe *recipe = &lab->recipe;
    if (recipe->keys != NULL)
        return;
    for (uint32_t level = 1; level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            struct gm_program *program;
            static const struct gm_hash none;
            uint32_t count = gm_graph_operands(recipe, id).count;
            if (count < 2 || !gm_hash_equal(&recipe->reduce_programs[count], &none))
                continue;
            cr_assert_eq(gm_train_reduce_program(model, count, &program, NULL), GM_OK);
            recipe->reduce_programs[count] = program_add(lab, program);
        }
    }
}

static void programs_add(struct gm_lab *lab, const struct gm_model *model)
{
    struct gm_recipe *recipe = &lab->recipe;
    struct gm_update_config update = {.optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 0.1}};
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    uint64_t batch = recipe->site_count != 0 ? 1 : recipe->samples_per_step / recipe->shard_count;
    update.schedule.total_steps = recipe->step_count;
    cr_assert_eq(gm_train_init_program(model, GM_OPTIMIZER_SGD, lab->options.given, &program, &err),
                 GM_OK, "%s", err.text);
    recipe->init_program = program_add(lab, program);
    cr_assert_eq(gm_train_grad_program(model, batch, 0, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, recipe->profile);
    recipe->gradient_program = program_add(lab, program);
    if (recipe->second_first != 0) {
        cr_assert_eq(gm_train_grad_program(model, batch, 0, &program, &err), GM_OK, "%s", err.text);
        gm_program_profile_set(program, recipe->second_profile);
        recipe->second_program = program_add(lab, program);
    }
    struct gm_task_id id = {.kind = GM_TASK_UPDATE};
    cr_assert_eq(gm_train_update_program(model, &update, gm_graph_operands(recipe, id).count,
                                         &program, &err),
                 GM_OK, "%s", err.text);
    recipe->update_program = program_add(lab, program);
    if (recipe->evaluate_every != 0) {
        cr_assert_eq(gm_train_eval_program(model, 4, 0, &program, &err), GM_OK, "%s", err.text);
        gm_program_profile_set(program, recipe->profile);
        recipe->evaluate_program = program_add(lab, program);
    }
    reductions_add(lab, model);
}

static enum gm_status lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                             struct gm_error *err)
{
    const struct gm_lab *lab = ctx;
    for (size_t i = 0; i < lab->file_count; i++) {
        if (gm_hash_equal(&lab->files[i].root, name)) {
            *out = (struct gm_bytes){lab->files[i].data, lab->files[i].size_bytes};
            return GM_OK;
        }
    }
    return gm_error_set(err, GM_NOT_FOUND, "no such file");
}

void gm_lab_recipe_add(struct gm_lab *lab)
{
    struct gm_error err = {.text = ""};
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    cr_assert_eq(gm_recipe_check(&lab->recipe, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_recipe_encode(&lab->recipe, &bytes), GM_OK);
    lab->recipe_root = gm_lab_file_add(lab, gm_buf_view(&bytes));
    gm_buf_fini(&bytes);
    struct gm_blob_lookup files = {lab, lookup};
    cr_assert_eq(gm_recipe_programs_load(&lab->recipe, &files, &lab->programs, &err), GM_OK, "%s",
                 err.text);
}

/* Names of data that is nowhere, and whose it is. */
static void sites_make(struct gm_recipe *recipe, bool secure, uint32_t local_steps)
{
    recipe->profile = GM_PROFILE_PRIVATE;
    recipe->clip = 1;
    recipe->local = (struct gm_local_steps){local_steps != 0 ? local_steps : 1, 1, 0};
    recipe->site_count = recipe->shard_count;
    recipe->sites = calloc(recipe->site_count, sizeof *recipe->sites);
    recipe->keys = secure ? calloc(recipe->site_count, sizeof *recipe->keys) : NULL;
    if (secure)
        recipe->sum_version = GM_SECAGG_V2;
    for (uint32_t i = 0; i < recipe->site_count; i++) {
        const uint8_t seed[GM_KEY_SIZE] = {(uint8_t)(i + 1)};
        struct gm_key key;
        gm_key_from_seed(&key, seed);
        if (secure)
            recipe->keys[i] = key.public_key;
        recipe->sites[i] = gm_blake3(seed, sizeof seed);
    }
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        recipe->train[i].shuffle = false;
        recipe->train[i].order_seed = 0;
        recipe->train[i].count = 1;
    }
}

/* Takes the base. Only the names of its tensors matter. */
static struct gm_model *quantized_adapt(struct gm_lab *lab, struct gm_model *base)
{
    struct gm_recipe *recipe = &lab->recipe;
    struct gm_error err = {.text = ""};
    struct gm_adapter adapter;
    struct gm_model *model;
    cr_assert_eq(gm_adapter_init(&adapter, base, &err), GM_OK, "%s", err.text);
    adapter.rank = 1;
    adapter.alpha = 1.0;
    recipe->frozen_count = base->param_count;
    recipe->frozen = calloc(recipe->frozen_count, sizeof *recipe->frozen);
    for (uint32_t i = 0; i < base->param_count; i++) {
        struct gm_tensor_desc *desc = &base->params[i].desc;
        adapter.beside[i] = desc->rank == 2;
        if (desc->rank == 2 && desc->dims[0] == 64 && desc->dims[1] == 64)
            desc->dtype = GM_DTYPE_NF4;
        recipe->frozen[i] = data_add(lab, base->params[i].name, 0);
    }
    cr_assert_eq(gm_model_adapt(base, &adapter, NULL, &model, &err), GM_OK, "%s", err.text);
    gm_adapter_fini(&adapter);
    return model;
}

void gm_lab_init(struct gm_lab *lab, const struct gm_lab_options *options)
{
    struct gm_json *json;
    struct gm_model *model;
    struct gm_error err = {.text = ""};
    char config[MODEL_TEXT_SIZE];
    model_write(options, config);
    struct gm_bytes text = {(const uint8_t *)config, strlen(config)};
    memset(lab, 0, sizeof *lab);
    lab->options = *options;
    cr_assert_eq(gm_json_parse("model", text, &json, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_model_new(json, false, &model, &err), GM_OK, "%s", err.text);
    gm_json_free(json);
    if (options->quantized)
        model = quantized_adapt(lab, model);
    struct gm_recipe *recipe = &lab->recipe;
    snprintf(recipe->name, sizeof recipe->name, "%s", options->name);
    recipe->seed = options->seed;
    recipe->step_count = options->step_count;
    recipe->shard_count = options->shard_count;
    recipe->fanin = options->fanin != 0 ? options->fanin : 8;
    recipe->update_fanin = options->update_fanin != 0 ? options->update_fanin : 1;
    recipe->samples_per_step =
        options->shard_count * (options->shard_samples != 0 ? options->shard_samples : 2);
    recipe->param_count = model->param_count;
    recipe->state_count = model->param_count * 2;
    recipe->checkpoint_every = options->checkpoint_every;
    recipe->evaluate_every = options->evaluate_every;
    recipe->save_every = options->save_every;
    recipe->patience = options->patience;
    recipe->audit_samples = options->audit_samples;
    recipe->tokens_per_sample = 1;
    recipe->profile = options->profile;
    recipe->second_first = options->second_first;
    recipe->second_profile =
        options->second_first != 0 ? (enum gm_profile)(options->profile + 1) : GM_PROFILE_EXACT;
    recipe->replay_ppm = options->replay_ppm;
    recipe->replicate_ppm = options->replicate_ppm;
    recipe->train[0] = slice_make(lab, "x", options->data_bytes, 3);
    recipe->train[1] = slice_make(lab, "y", 0, 2);
    recipe->evaluate[0] = recipe->train[0];
    recipe->evaluate[1] = recipe->train[1];
    if (options->evaluate_every != 0 && options->evaluate_tasks > 1)
        evaluation_divide(recipe, options->evaluate_tasks);
    if (options->secure || options->sites)
        sites_make(recipe, options->secure, options->local_steps);
    if (options->given) {
        recipe->given_count = recipe->param_count;
        recipe->given = calloc(recipe->given_count, sizeof *recipe->given);
        for (uint32_t i = 0; i < recipe->given_count; i++) {
            char what[40];
            snprintf(what, sizeof what, "parameter %u", i);
            recipe->given[i] = data_add(lab, what, 0);
        }
    }
    programs_add(lab, model);
    gm_model_free(model);
    gm_lab_recipe_add(lab);
}

void gm_lab_fini(struct gm_lab *lab)
{
    for (size_t i = 0; i < lab->file_count; i++)
        free(lab->files[i].data);
    gm_recipe_programs_fini(&lab->programs);
    gm_recipe_fini(&lab->recipe);
}

const struct gm_program *gm_lab_program(const struct gm_lab *lab, const struct gm_task *task)
{
    return gm_simulate_program_of(
        &(struct gm_simulate_job){.recipe = &lab->recipe, .programs = &lab->programs}, task);
}

static bool file_has(void *lab, const struct gm_hash *root, uint64_t *size_bytes)
{
    struct gm_bytes bytes = {NULL, 0};
    if (lookup(lab, root, &bytes, NULL) != GM_OK)
        return false;
    *size_bytes = bytes.size_bytes;
    return true;
}

/* Where only a file's name matters, it is shorter than its tensor, and zeros follow. */
static enum gm_status file_read(void *lab, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    struct gm_bytes bytes = {NULL, 0};
    GM_TRY(lookup(lab, root, &bytes, NULL));
    memset(out, 0, size_bytes);
    if (offset_bytes < bytes.size_bytes)
        memcpy(out, bytes.data + offset_bytes,
               gm_u64_min(size_bytes, bytes.size_bytes - offset_bytes));
    return GM_OK;
}

struct gm_simulate_job gm_lab_job(struct gm_lab *lab, struct gm_hash names[static GM_LAB_FILES_MAX])
{
    for (size_t i = 0; i < lab->file_count; i++)
        names[i] = lab->files[i].root;
    return (struct gm_simulate_job){.recipe = &lab->recipe,
                                    .programs = &lab->programs,
                                    .blobs = names,
                                    .blob_count = lab->file_count,
                                    .files = {lab, file_has, file_read}};
}
