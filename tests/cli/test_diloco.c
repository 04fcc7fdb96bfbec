/* DiLoCo jobs, from their files to the weights, in one process. */
#include "gm_test.h"

#include <math.h>
#include <stdlib.h>

#include "backends/registry.h"
#include "foundations/base/os/clock.h"
#include "gm_folder.h"
#include "training/job/diloco.h"
#include "training/job/recipe_check.h"
#include "training/trainer/local/local_job.h"

#define MUST(call) cr_assert_eq((call), GM_OK, "%s", err.text)

enum { REPLICAS = 3, SHARDS = 2, INNER_STEPS = 4, STEPS = 10, ROUNDS = 3 };
enum { PARAMS_MAX = 16, ELEMENTS_MAX = 4096, DEVICES_MAX = 3 };

#define NUMBERS                                                                                    \
    "\"steps\": 10, \"batch\": 12, \"shards\": 6, \"clip_norm\": 1, \"schedule\": {\"name\": "     \
    "\"linear\"}, "
#define ADAMW                                                                                      \
    "\"optimizer\": {\"lr\": 0.01, \"betas\": [0.9, 0.999], \"eps\": 1e-4, \"weight_decay\": 0.1}"
#define SGD "\"optimizer\": {\"name\": \"sgd\", \"lr\": 0.01, \"momentum\": 0.9}"
#define DILOCO                                                                                     \
    ", \"diloco\": {\"replicas\": 3, \"inner_steps\": 4, \"outer_lr\": 0.6, "                      \
    "\"outer_momentum\": 0.7, \"inner_beta1\": 0.7}"

struct job {
    struct gm_folder folder;
    struct gm_blob_store *store;
    struct gm_composed composed;
};

static enum gm_status job_open(struct job *job, const char *top, const char *train,
                               struct gm_error *err)
{
    static const char config[] = "{\"model_type\": \"gpt2\", \"n_layer\": 1, \"n_head\": 2,"
                                 " \"n_embd\": 8, \"n_positions\": 8, \"vocab_size\": 256}";
    char file[1024], text[4000];
    uint32_t word = 1;
    for (size_t i = 0; i < sizeof text; i++) {
        word = word * 1664525u + 1013904223u;
        text[i] = (char)(' ' + (word >> 16) % 90);
    }
    (void)snprintf(
        file, sizeof file,
        "{\"version\": 1, \"name\": \"rounds\", %s \"model\": {\"config\": \"config.json\"},"
        " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0.1},"
        " \"train\": {\"seq\": 8, \"dropout\": 0, %s}}",
        top, train);
    job->folder = gm_folder_new();
    gm_folder_write(&job->folder, "config.json", config, sizeof config - 1);
    gm_folder_write(&job->folder, "text.txt", text, sizeof text);
    gm_folder_write(&job->folder, "job.json", file, strlen(file));
    GM_TRY(gm_blob_store_open(gm_folder_path(&job->folder, "blobs"), 0, &job->store, err));
    GM_TRY(gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_TRAINING, job->store,
                      &job->composed, err));
    return gm_recipe_programs_check(&job->composed.recipe, &job->composed.programs, err);
}

static void job_close(struct job *job)
{
    gm_composed_fini(&job->composed);
    gm_blob_store_close(job->store);
    gm_folder_free(&job->folder);
}

struct run {
    struct gm_placement placement;
    struct gm_local *local;
};

static void run_open(struct run *run, const struct job *job, uint32_t devices, uint64_t limit_bytes)
{
    const struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = limit_bytes};
    struct gm_error err = {0};
    struct gm_placed *placed = run->placement.devices;
    *run = (struct run){.placement.count = devices};
    for (uint32_t i = 0; i < devices; i++) {
        placed[i].name = "cpu";
        MUST(gm_device_open("cpu", &options, &placed[i].device, &err));
    }
    MUST(gm_placement_choose(&run->placement, &job->composed, &err));
    cr_assert_eq(run->placement.used_count, devices);
    MUST(gm_local_new(&job->composed, placed->device, &run->local, &err));
    MUST(gm_local_spread(run->local, &run->placement, gm_clock_monotonic_ns, &err));
}

static void run_close(struct run *run)
{
    gm_local_free(run->local);
    for (uint32_t i = 0; i < run->placement.count; i++)
        run->placement.devices[i].device->ops->close(run->placement.devices[i].device);
}

/* ---- the job file ---- */

Test(diloco, intervals_are_rounded_up_to_rounds)
{
    struct job job;
    struct gm_error err = {0};
    MUST(job_open(&job, "\"profile\": {\"tensor25/2\": 4, \"tensor24/2\": 2},",
                  NUMBERS "\"eval_every\": 5, \"save_every\": 4, " ADAMW DILOCO, &err));
    const struct gm_recipe *recipe = &job.composed.recipe;
    cr_assert(recipe->step_count == ROUNDS && recipe->diloco.step_count == STEPS);
    cr_assert(recipe->shard_count == REPLICAS && recipe->diloco.shard_count == SHARDS);
    cr_assert(recipe->evaluate_every == 2 && recipe->save_every == 1);
    cr_assert(recipe->checkpoint_every == 1 && recipe->second_first == 2);
    job_close(&job);
}

Test(diloco, epochs_and_defaults)
{
    struct job job;
    struct gm_error err = {0};
    MUST(job_open(&job, "",
                  "\"epochs\": 2, \"batch\": 64, " ADAMW
                  ", \"diloco\": {\"replicas\": 64, \"inner_steps\": 500}",
                  &err));
    const struct gm_recipe *recipe = &job.composed.recipe;
    cr_assert_eq(recipe->diloco.step_count, (2 * recipe->train[0].samples_total + 63) / 64);
    cr_assert_eq(recipe->diloco.inner_steps, recipe->diloco.step_count);
    cr_assert(recipe->step_count == 1 && recipe->diloco.shard_count == 1);
    job_close(&job);
}

Test(diloco, refusals_say_what_to_write)
{
    static const char *const cases[][3] = {
        {"", "\"steps\": 9, \"batch\": 8, " ADAMW DILOCO,
         "train.batch: 8 cannot be divided among 3 replicas; write a multiple of 3, such as 9"},
        {"", "\"steps\": 9, \"batch\": 12, \"shards\": 4, " ADAMW DILOCO, "train.shards: 4 cannot"},
        {"\"profile\": \"fast/1\",", NUMBERS ADAMW DILOCO,
         "cannot be used with the profile fast/1"},
        {"\"profile\": {\"tensor25/2\": 3, \"tensor24/2\": 3},", NUMBERS ADAMW DILOCO,
         "a replica runs under one profile"},
        {"", NUMBERS ADAMW ", \"replicas\": 3", "did you mean \"train.diloco.replicas\""},
        {"", NUMBERS ADAMW ", \"diloco\": {\"replicas\": 3}", "train.diloco.inner_steps"},
        {"", NUMBERS ADAMW ", \"diloco\": true", "train.diloco"},
        {"",
         NUMBERS ADAMW
         ", \"diloco\": {\"replicas\": 3, \"inner_steps\": 4, \"outer_momentum\": [0.5]}",
         "train.diloco.outer_momentum"},
        {"", NUMBERS ADAMW ", \"diloco\": {\"replicas\": 1, \"inner_steps\": 4}",
         "train.diloco.replicas"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct job job;
        struct gm_error err = {0};
        cr_assert_neq(job_open(&job, cases[i][0], cases[i][1], &err), GM_OK, "%s", cases[i][2]);
        cr_assert_not_null(strstr(err.text, cases[i][2]), "%s", err.text);
        job_close(&job);
    }
}

/* ---- a plain reference implementation of DiLoCo ----
   Only its gradients come from the engine. They are computed by the same job without DiLoCo, so a
   replica that saw the wrong samples would be noticed too. */

struct plain {
    struct gm_local *local; /* the job without DiLoCo, which computes the gradients */
    bool adamw;
    uint32_t params;
    size_t starts[PARAMS_MAX + 1], count;
    double theta[ELEMENTS_MAX], error[ELEMENTS_MAX], momentum[ELEMENTS_MAX];
    double loss; /* the mean loss of the last round */
};

static void weights_read(const struct plain *plain, struct gm_local *local, double *out)
{
    struct gm_error err = {0};
    float values[ELEMENTS_MAX];
    for (uint32_t p = 0; p < plain->params; p++)
        MUST(gm_executor_get(local->executor, &local->state[p], gm_local_state_desc(local, p),
                             values + plain->starts[p], &err));
    for (size_t i = 0; i < plain->count; i++)
        out[i] = values[i];
}

static double norm_of(const double *x, size_t count)
{
    double squares = 0;
    for (size_t i = 0; i < count; i++)
        squares += x[i] * x[i];
    return sqrt(squares);
}

/* Adds one shard's share of a replica's mean gradient to `sum`, and returns its share of the mean
   loss. */
static double gradient_add(const struct plain *plain, const double *weights, uint32_t number,
                           uint32_t shard, double *sum)
{
    struct gm_local *local = plain->local;
    struct gm_error err = {0};
    struct gm_hash roots[PARAMS_MAX];
    struct gm_task_result result;
    float values[ELEMENTS_MAX], loss;
    const double tokens = 12.0 * 8 / REPLICAS;
    for (size_t i = 0; i < plain->count; i++)
        values[i] = (float)weights[i];
    for (uint32_t p = 0; p < plain->params; p++) {
        const struct gm_tensor tensor = {*gm_local_state_desc(local, p), values + plain->starts[p]};
        MUST(gm_executor_put(local->executor, &tensor, &roots[p], &err));
        MUST(gm_executor_hold(local->executor, &roots[p], &tensor.desc));
    }
    const struct gm_step step = {.recipe = &local->composed->recipe,
                                 .programs = &local->composed->programs,
                                 .executor = local->executor,
                                 .number = number,
                                 .state = roots};
    MUST(gm_step_gradient(&step, shard, &result, &err));
    MUST(gm_executor_get(local->executor, &result.outputs->root, &result.outputs->desc, &loss,
                         &err));
    for (uint32_t p = 0; p < plain->params; p++) {
        const struct gm_task_output *output = &result.outputs[GM_OUTPUT_GRADIENTS + p];
        MUST(gm_executor_get(local->executor, &output->root, &output->desc,
                             values + plain->starts[p], &err));
        gm_executor_release(local->executor, &roots[p], &output->desc);
    }
    gm_task_result_drop(local->executor, &result);
    for (size_t i = 0; i < plain->count; i++)
        sum[i] += values[i] / tokens;
    return loss / tokens;
}

/* Imitates 4-bit quantization. Each block of 64 is rounded to multiples of a scale, which is a
   seventh of its largest magnitude, rounded up to 8 significant bits. */
static void quantize(const struct plain *plain, double *x)
{
    for (uint32_t p = 0; p < plain->params; p++) {
        for (size_t first = plain->starts[p]; first < plain->starts[p + 1]; first += 64) {
            const size_t end =
                first + 64 < plain->starts[p + 1] ? first + 64 : plain->starts[p + 1];
            double top = 0;
            int exponent;
            for (size_t i = first; i < end; i++)
                top = fmax(top, fabs(x[i]));
            const double fraction = frexp(top / 7, &exponent);
            const double scale = ldexp(ceil(fraction * 256) / 256, exponent);
            for (size_t i = first; i < end && scale > 0; i++)
                x[i] = rint(x[i] / scale) * scale;
        }
    }
}

static void replica_train(struct plain *plain, uint32_t first, uint32_t replica, double *way)
{
    const uint32_t count = first + INNER_STEPS < STEPS ? INNER_STEPS : STEPS - first;
    double w[ELEMENTS_MAX], m[ELEMENTS_MAX] = {0}, v[ELEMENTS_MAX] = {0};
    memcpy(w, plain->theta, sizeof w);
    for (uint32_t t = 1; t <= count; t++) {
        const uint32_t step = first + t - 1;
        const double lr = 0.7 * 0.01 * (1 - (double)step / STEPS);
        double g[ELEMENTS_MAX] = {0};
        for (uint32_t shard = replica * SHARDS; shard < (replica + 1) * SHARDS; shard++)
            plain->loss += gradient_add(plain, w, step, shard, g) / count / REPLICAS;
        const double clip = fmin(1, 1 / norm_of(g, plain->count));
        for (size_t i = 0, p = 0; i < plain->count; i++) {
            p += i == plain->starts[p + 1];
            const double decay = plain->local->composed->model->params[p].decay ? 0.1 : 0;
            m[i] = plain->adamw ? 0.7 * m[i] + 0.3 * clip * g[i] : 0.9 * m[i] + clip * g[i];
            v[i] = 0.999 * v[i] + 0.001 * clip * g[i] * clip * g[i];
            const double adam =
                m[i] / (1 - pow(0.7, t)) / (sqrt(v[i] / (1 - pow(0.999, t))) + 1e-4);
            w[i] -= lr * (plain->adamw ? adam + decay * w[i] : m[i]);
        }
    }
    for (size_t i = 0; i < plain->count; i++)
        way[i] = plain->theta[i] - w[i];
    quantize(plain, way);
}

static void round_train(struct plain *plain, uint32_t round)
{
    double ways[REPLICAS][ELEMENTS_MAX], n[REPLICAS], sent[ELEMENTS_MAX];
    plain->loss = 0;
    for (uint32_t k = 0; k < REPLICAS; k++) {
        replica_train(plain, round * INNER_STEPS, k, ways[k]);
        n[k] = norm_of(ways[k], plain->count);
    }
    const double mu = 0.7;
    const double median = fmax(fmin(n[0], n[1]), fmin(fmax(n[0], n[1]), n[2]));
    for (size_t i = 0; i < plain->count; i++) {
        double g = 0;
        for (uint32_t k = 0; k < REPLICAS; k++)
            g += fmin(1, median / n[k]) * ways[k][i] / REPLICAS;
        plain->momentum[i] = mu * plain->momentum[i] + g;
        plain->error[i] -= 0.6 * (g + mu * plain->momentum[i]);
    }
    memcpy(sent, plain->error, sizeof sent);
    quantize(plain, sent);
    for (size_t i = 0; i < plain->count; i++) {
        plain->theta[i] += sent[i];
        plain->error[i] -= sent[i];
    }
}

/* A value near a quantization boundary may round either way, so only nine weights in ten must
   agree, to within a thousandth of the mean change. */
static void weights_compare(const struct plain *plain, const double *start, const double *engine)
{
    double movement = 0;
    size_t close = 0;
    for (size_t i = 0; i < plain->count; i++)
        movement += fabs(plain->theta[i] - start[i]) / (double)plain->count;
    for (size_t i = 0; i < plain->count; i++)
        close += fabs(plain->theta[i] - engine[i]) < 1e-3 * movement;
    cr_assert_gt(close, plain->count * 9 / 10, "%zu of %zu", close, plain->count);
}

static void diloco_reference_compare(const char *ordinary, const char *in_rounds, bool adamw)
{
    struct gm_error err = {0};
    struct job jobs[2];
    struct run runs[2];
    double start[ELEMENTS_MAX], engine[ELEMENTS_MAX];
    for (int i = 0; i < 2; i++) {
        MUST(job_open(&jobs[i], "", i == 0 ? ordinary : in_rounds, &err));
        run_open(&runs[i], &jobs[i], 1, 0);
        MUST(gm_local_start(runs[i].local, &err));
    }
    struct plain plain = {
        .local = runs[0].local, .adamw = adamw, .params = jobs[0].composed.recipe.param_count};
    cr_assert_le(plain.params, PARAMS_MAX);
    for (uint32_t p = 0; p < plain.params; p++)
        plain.starts[p + 1] = plain.count += gm_tensor_count(gm_local_state_desc(plain.local, p));
    cr_assert_le(plain.count, ELEMENTS_MAX);
    weights_read(&plain, plain.local, plain.theta);
    memcpy(start, plain.theta, sizeof start);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        round_train(&plain, round);
        MUST(gm_local_step(runs[1].local, &err));
        cr_assert_float_eq(runs[1].local->loss_last, plain.loss, 1e-4);
        weights_read(&plain, runs[1].local, engine);
        weights_compare(&plain, start, engine);
    }
    for (int i = 0; i < 2; i++) {
        run_close(&runs[i]);
        job_close(&jobs[i]);
    }
}

Test(diloco, trains_as_a_plain_implementation_does)
{
    diloco_reference_compare(NUMBERS ADAMW, NUMBERS ADAMW DILOCO, true);
    diloco_reference_compare(NUMBERS SGD, NUMBERS SGD DILOCO, false);
}

/* ---- the same hash however the job is run ---- */

static struct gm_hash run_finish(struct run *run, const struct job *job)
{
    struct gm_error err = {0};
    struct gm_hash hash;
    while (run->local->step < ROUNDS) {
        MUST(gm_local_step(run->local, &err));
        MUST(gm_local_evaluate(run->local, &err));
    }
    MUST(gm_local_write_model(run->local, gm_folder_path(&job->folder, "model.safetensors"), &hash,
                              &err));
    run_close(run);
    return hash;
}

static void cancel(void *cancelled, uint32_t replica, uint32_t job_step, float loss)
{
    (void)replica;
    cr_assert(isfinite(loss));
    if (job_step == INNER_STEPS + 1)
        atomic_store((atomic_bool *)cancelled, true);
}

/* Returns the final hash of a job that is cancelled in the middle of its second round, and then
   resumed. */
static struct gm_hash resumed_job_hash(const struct job *job, uint64_t limit_bytes)
{
    struct gm_error err = {0};
    struct run run;
    atomic_bool cancelled = false;
    run_open(&run, job, 1, limit_bytes);
    cr_assert_eq(run.local->memory.parks, limit_bytes != 0);
    run.local->watch = (struct gm_round_watch){&cancelled, cancel, &cancelled};
    MUST(gm_local_start(run.local, &err));
    MUST(gm_local_step(run.local, &err));
    cr_assert_eq(gm_local_step(run.local, &err), GM_CANCELLED);
    cr_assert_eq(atomic_load(&run.local->inner_steps), REPLICAS * INNER_STEPS + 2);
    MUST(gm_local_save(run.local, gm_folder_path(&job->folder, "checkpoint"), &err));
    run_close(&run);
    run_open(&run, job, 1, limit_bytes);
    MUST(gm_local_resume(run.local, gm_folder_path(&job->folder, "checkpoint"), &err));
    cr_assert_eq(run.local->step, 1);
    return run_finish(&run, job);
}

Test(diloco, devices_memory_and_interruptions_do_not_change_the_hash)
{
    struct gm_error err = {0};
    struct gm_local_memory least;
    struct gm_hash hashes[4];
    struct job job;
    struct run run;
    MUST(job_open(&job, "", NUMBERS ADAMW DILOCO, &err));
    for (int i = 0; i < 2; i++) {
        run_open(&run, &job, i == 0 ? 1 : DEVICES_MAX, 0);
        MUST(gm_local_memory_minimum_plan(&job.composed, run.placement.devices->device, 0, &least,
                                          &err));
        MUST(gm_local_start(run.local, &err));
        hashes[i] = run_finish(&run, &job);
    }
    hashes[2] = resumed_job_hash(&job, 0);
    hashes[3] = resumed_job_hash(&job, least.peak_bytes);
    for (int i = 1; i < 4; i++)
        cr_assert(gm_hash_equal(&hashes[i], &hashes[0]), "run %d", i);
    job_close(&job);
}
