/* Runs a federated job in one process, with the real code of the sites and of the trusted worker,
   but without the delays of a broker.

       bench_rounds JOB SITES [LIAR] [dying|still]

   SITES contains the sites' worker folders "1", "2", ..., one for each of the job's data sets. LIAR
   is the number of a site that sends its gradient times -100, or 0 for none. With "dying", a
   different site is absent in every round. With "still", no round runs, so the initial weights are
   scored. The output is the final accuracy and mean loss on the buyer's data, and the largest
   privacy budget (epsilon) that any site spent. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backends/registry.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/privacy/budget_log.h"
#include "roles/federated/site.h"
#include "training/trainer/compose/compose.h"

enum { SITES_MAX = 64 };
static const float LIE = -100;

struct rounds {
    struct gm_blob_store *store;
    struct gm_composed job;
    struct gm_device *device;
    struct gm_executor *executor;
    struct gm_site *sites[SITES_MAX];
    uint32_t liar; /* the cheating site's number, counted from 1; 0 for none */
    bool dying;
    struct gm_hash *state;
    struct gm_task_result results[SITES_MAX];
};

static void check(enum gm_status status, const struct gm_error *err)
{
    if (status == GM_OK)
        return;
    (void)fprintf(stderr, "bench_rounds: %s\n", err->text);
    exit(1);
}

/* ---- reading the inputs of tasks ---- */

static enum gm_status program_read(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    const struct rounds *rounds = ctx;
    uint64_t size_bytes = 0;
    (void)gm_blob_store_has(rounds->store, name, &size_bytes);
    return gm_blob_store_read(rounds->store, name, 0, gm_buf_extend(out, size_bytes), size_bytes,
                              err);
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct rounds *rounds = ctx;
    if (gm_blob_store_has(rounds->store, root, NULL))
        return gm_blob_store_read(rounds->store, root, offset_bytes, out, size_bytes, err);
    return gm_executor_read_part(rounds->executor, root, offset_bytes, out, size_bytes, err);
}

static struct gm_task_source task_source_of(struct rounds *rounds)
{
    return (struct gm_task_source){
        .ctx = rounds, .program = program_read, .read = tensor_read, .data = tensor_read};
}

/* ---- tasks ---- */

static struct gm_task_result trusted_task_run(struct rounds *rounds, struct gm_task_id id,
                                              const struct gm_hash *tensors, size_t count)
{
    struct gm_error err = {.text = ""};
    struct gm_task_result result;
    struct gm_task task;
    check(gm_graph_task(&rounds->job.recipe, &rounds->job.programs, id, tensors, count, &task),
          &err);
    check(gm_executor_run(rounds->executor, &task, &result, &err), &err);
    gm_task_fini(&task);
    return result;
}

static void gradients_corrupt(struct rounds *rounds, struct gm_task_result *result)
{
    struct gm_error err = {.text = ""};
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < result->output_count; i++) {
        struct gm_task_output *output = &result->outputs[i];
        const uint64_t count = gm_tensor_count(&output->desc);
        float *values = gm_mem_new(count, sizeof *values);
        const struct gm_tensor tensor = {output->desc, values};
        check(gm_executor_get(rounds->executor, &output->root, &output->desc, values, &err), &err);
        gm_executor_release(rounds->executor, &output->root, &output->desc);
        for (uint64_t j = 0; j < count; j++)
            values[j] *= LIE;
        check(gm_executor_put(rounds->executor, &tensor, &output->root, &err), &err);
        check(gm_executor_hold(rounds->executor, &output->root, &output->desc), &err);
        gm_mem_free(values);
    }
}

static void site_run(struct rounds *rounds, uint32_t step, uint32_t number)
{
    const struct gm_recipe *recipe = &rounds->job.recipe;
    const struct gm_task_id id = {GM_TASK_GRADIENT, step, 0, number};
    const struct gm_site_place place = {rounds->device, task_source_of(rounds), rounds->executor,
                                        NULL};
    const bool gone = rounds->dying && step % recipe->site_count == number;
    struct gm_task_result *result = &rounds->results[number];
    struct gm_error err = {.text = ""};
    struct gm_task task;
    check(
        gm_graph_task(recipe, &rounds->job.programs, id, rounds->state, recipe->param_count, &task),
        &err);
    enum gm_status status =
        gm_site_run(gone ? NULL : rounds->sites[number], &place, &task, result, &err);
    if (status == GM_REFUSED) /* The site's privacy budget is spent, so treat it as absent. */
        status = gm_site_run(NULL, &place, &task, result, &err);
    check(status, &err);
    if (!gone && number + 1 == rounds->liar)
        gradients_corrupt(rounds, result);
    gm_task_fini(&task);
}

/* Sums the sites' results along the job's reduction tree, and returns the roots of the remaining
   results, concatenated. Each sum replaces its operands in `rounds->results`. */
static struct gm_hash *operands_make(struct rounds *rounds, uint32_t step, size_t *count)
{
    const struct gm_recipe *recipe = &rounds->job.recipe;
    const size_t each = recipe->param_count + GM_OUTPUT_GRADIENTS;
    uint32_t width = recipe->site_count;
    struct gm_hash *roots = gm_mem_new(width * each, sizeof *roots);
    for (uint32_t level = 0; level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; level > 0 && i < gm_graph_width(recipe, level); i++) {
            const struct gm_task_id id = {GM_TASK_REDUCE, step, level, i};
            const struct gm_graph_span span = gm_graph_operands(recipe, id);
            struct gm_task_result sum = rounds->results[span.first];
            if (span.count > 1)
                sum = trusted_task_run(rounds, id, roots + span.first * each, span.count * each);
            for (uint32_t j = 0; j < span.count && span.count > 1; j++)
                gm_task_result_drop(rounds->executor, &rounds->results[span.first + j]);
            rounds->results[i] = sum;
        }
        width = gm_graph_width(recipe, level);
        for (size_t i = 0; i < width * each; i++)
            roots[i] = rounds->results[i / each].outputs[i % each].root;
    }
    *count = width * each;
    return roots;
}

static void step_run(struct rounds *rounds, uint32_t step)
{
    const struct gm_recipe *recipe = &rounds->job.recipe;
    size_t count;
    for (uint32_t i = 0; i < recipe->site_count; i++)
        site_run(rounds, step, i);
    struct gm_hash *operands = operands_make(rounds, step, &count);
    struct gm_hash *tensors = gm_mem_new(recipe->state_count + count, sizeof *tensors);
    memcpy(tensors, rounds->state, recipe->state_count * sizeof *tensors);
    memcpy(tensors + recipe->state_count, operands, count * sizeof *tensors);
    const struct gm_task_id id = {GM_TASK_UPDATE, step, 0, 0};
    struct gm_task_result next = trusted_task_run(rounds, id, tensors, recipe->state_count + count);
    for (uint32_t i = 0; i < count / (recipe->param_count + GM_OUTPUT_GRADIENTS); i++)
        gm_task_result_drop(rounds->executor, &rounds->results[i]);
    for (uint32_t i = 0; i < recipe->state_count; i++) {
        const struct gm_tensor_desc *desc = &next.outputs[i].desc;
        if (step > 0 || i >= recipe->given_count)
            gm_executor_release(rounds->executor, &rounds->state[i], desc);
        /* The tensor stays alive because `next` is never dropped. */
        rounds->state[i] = next.outputs[i].root;
    }
    gm_mem_free(next.outputs);
    gm_mem_free(next.records);
    gm_mem_free(operands);
    gm_mem_free(tensors);
}

/* ---- final evaluation ---- */

/* Returns whether the most likely class is the row's label. A text is judged at its first token
   that counts towards the loss. */
static bool is_prediction_right(struct rounds *rounds, const struct gm_task_output *output,
                                uint64_t row)
{
    const struct gm_recipe *recipe = &rounds->job.recipe;
    const uint64_t places = recipe->tokens_per_sample, classes = rounds->job.model->vocab;
    struct gm_error err = {.text = ""};
    uint32_t *targets = gm_mem_new(places, sizeof *targets);
    float *logits = gm_mem_new(places * classes, sizeof *logits);
    check(gm_executor_get(rounds->executor, &output->root, &output->desc, logits, &err), &err);
    check(gm_blob_store_read(rounds->store, &recipe->evaluate[1].root,
                             row * places * sizeof *targets, targets, places * sizeof *targets,
                             &err),
          &err);
    uint64_t at = 0;
    while (at < places && targets[at] >= classes)
        at++;
    bool most = at < places;
    for (uint64_t i = 0; i < classes && most; i++)
        most = i == targets[at] || logits[at * classes + targets[at]] > logits[at * classes + i];
    gm_mem_free(targets);
    gm_mem_free(logits);
    return most;
}

/* Returns the model's accuracy on the buyer's validation rows, which it runs one by one. */
static double validation_accuracy(struct rounds *rounds)
{
    const struct gm_recipe *recipe = &rounds->job.recipe;
    const struct gm_slice *x = &recipe->evaluate[0];
    const uint32_t params = recipe->param_count, weights = params + recipe->frozen_count;
    struct gm_error err = {.text = ""};
    struct gm_program *program;
    struct gm_buf bytes;
    struct gm_task task;
    uint64_t right = 0;
    check(gm_train_logits_program(rounds->job.model, recipe->texts ? recipe->tokens_per_sample : 0,
                                  &program, &err),
          &err);
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    check(gm_program_encode(program, &bytes), &err);
    check(gm_task_init(&task, program->input_count), &err);
    check(gm_blob_store_put(rounds->store, gm_buf_view(&bytes), &task.program, &err), &err);
    for (uint32_t i = 0; i < weights; i++)
        task.inputs[i] = (struct gm_task_input){.kind = GM_TASK_INPUT_TENSOR,
                                                .root = i < params ? rounds->state[i]
                                                                   : recipe->frozen[i - params]};
    task.inputs[weights] = (struct gm_task_input){.kind = GM_TASK_INPUT_SLICE, .slice = *x};
    task.inputs[weights].slice.count = 1;
    for (uint64_t row = 0; row < x->count; row++) {
        struct gm_task_result result;
        task.inputs[weights].slice.position = row;
        check(gm_executor_run(rounds->executor, &task, &result, &err), &err);
        right += is_prediction_right(rounds, &result.outputs[0], row);
        gm_task_result_drop(rounds->executor, &result);
    }
    gm_task_fini(&task);
    gm_buf_fini(&bytes);
    gm_program_free(program);
    return (double)right / (double)x->count;
}

static double mean_loss(struct rounds *rounds)
{
    const struct gm_task_id id = {GM_TASK_EVALUATE, rounds->job.recipe.step_count, 0, 0};
    struct gm_error err = {.text = ""};
    struct gm_task_result result =
        trusted_task_run(rounds, id, rounds->state, rounds->job.recipe.param_count);
    float loss;
    uint32_t count;
    check(gm_executor_get(rounds->executor, &result.outputs[0].root, &result.outputs[0].desc, &loss,
                          &err),
          &err);
    check(gm_executor_get(rounds->executor, &result.outputs[1].root, &result.outputs[1].desc,
                          &count, &err),
          &err);
    return (double)loss / count;
}

struct spending {
    char *private_dir;
    double most;
};

static enum gm_status epsilon_max_update(void *ctx, const char *name, struct gm_error *err)
{
    struct spending *spending = ctx;
    struct gm_site_dataset set;
    struct gm_budget_log ledger;
    GM_TRY(gm_site_dataset_open(spending->private_dir, name, NULL, &set, err));
    char *folder = gm_site_path(spending->private_dir, "budgets", set.policy.budget);
    if (gm_budget_log_open(&ledger, folder, false, err) == GM_OK) {
        spending->most = fmax(spending->most,
                              gm_rdp_epsilon(&ledger.budget, set.policy.delta, set.policy.epsilon));
        gm_budget_log_close(&ledger);
    }
    gm_mem_free(folder);
    gm_site_dataset_close(&set);
    return GM_OK;
}

/* ---- setup ---- */

static char *site_dir(const char *sites, uint32_t number)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%u", number + 1);
    return gm_path_join(sites, name);
}

static void rounds_open(struct rounds *rounds, const char *job, const char *sites,
                        const char *blobs)
{
    const struct gm_device_options options = {.thread_count = 1};
    struct gm_error err = {.text = ""};
    check(gm_blob_store_open(blobs, 0, &rounds->store, &err), &err);
    check(gm_compose(job, GM_COMPOSE_TRAINING, rounds->store, &rounds->job, &err), &err);
    check(gm_device_open("cpu", &options, &rounds->device, &err), &err);
    const struct gm_task_source source = task_source_of(rounds);
    check(gm_executor_new(rounds->device, &source, false, &rounds->executor, &err), &err);
    const struct gm_recipe *recipe = &rounds->job.recipe;
    for (uint32_t i = 0; i < recipe->site_count && i < SITES_MAX; i++) {
        char *dir = site_dir(sites, i);
        check(gm_site_open(dir, &rounds->sites[i], &err), &err);
        gm_mem_free(dir);
    }
    const struct gm_task_result made =
        trusted_task_run(rounds, (struct gm_task_id){.kind = GM_TASK_INIT}, NULL, 0);
    rounds->state = gm_mem_new(recipe->state_count, sizeof *rounds->state);
    for (uint32_t i = 0; i < recipe->state_count; i++)
        rounds->state[i] =
            i < recipe->given_count ? recipe->given[i] : made.outputs[i - recipe->given_count].root;
}

int main(int argc, char **argv)
{
    static struct rounds rounds;
    char blobs[] = "/tmp/bench-rounds-XXXXXX";
    struct gm_error err = {.text = ""};
    struct spending spending = {.most = 0};
    if (argc < 3 || mkdtemp(blobs) == NULL) {
        (void)fprintf(stderr, "usage: bench_rounds JOB SITES [LIAR] [dying|still]\n");
        return 2;
    }
    rounds.liar = argc > 3 ? (uint32_t)strtoul(argv[3], NULL, 10) : 0;
    rounds.dying = argc > 4 && strcmp(argv[4], "dying") == 0;
    const bool still = argc > 4 && !rounds.dying;
    rounds_open(&rounds, argv[1], argv[2], blobs);
    for (uint32_t step = 0; step < rounds.job.recipe.step_count && !still; step++)
        step_run(&rounds, step);
    for (uint32_t i = 0; i < rounds.job.recipe.site_count; i++) {
        char *dir = site_dir(argv[2], i);
        gm_site_close(rounds.sites[i]);
        spending.private_dir = gm_path_join(dir, "private");
        check(gm_site_datasets_list(spending.private_dir, epsilon_max_update, &spending, &err),
              &err);
        gm_mem_free(spending.private_dir);
        gm_mem_free(dir);
    }
    (void)printf("%.4f %.4f %.4f\n", validation_accuracy(&rounds), mean_loss(&rounds),
                 spending.most);
    gm_executor_free(rounds.executor);
    rounds.device->ops->close(rounds.device);
    gm_composed_fini(&rounds.job);
    gm_blob_store_close(rounds.store);
    /* The folder's blobs were deleted along with their owners, except for the last program. */
    (void)rmdir(blobs);
    return 0;
}
