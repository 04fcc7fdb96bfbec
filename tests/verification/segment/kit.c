#include "kit.h"

#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/root.h"
#include "training/executor/state.h"
#include "training/trainer/local/local_job.h"

thread_local struct gm_error kit_err;

void kit_must(enum gm_status status, const char *text)
{
    if (status == GM_OK)
        return;
    (void)fprintf(stderr, "%s: status %d: %s\n", text, (int)status, kit_err.text);
    abort();
}

#define HOLDS(condition) kit_must((condition) ? GM_OK : GM_INTERNAL, #condition)

static void *block_new(size_t count, size_t size_bytes)
{
    void *block = gm_mem_new(count, size_bytes);
    if (block == NULL)
        abort();
    return block;
}

static struct gm_device *device_open(void)
{
    const struct gm_device_options options = {.thread_count = 1};
    struct gm_device *device;
    MUST(gm_device_open("cpu", &options, &device, &kit_err));
    return device;
}

static struct gm_key key_of(uint8_t name)
{
    const uint8_t seed[32] = {name};
    struct gm_key key;
    gm_key_from_seed(&key, seed);
    return key;
}

/* ---- jobs ---- */

static void text_write(const struct kit_job *job, const char *name, const char *text)
{
    gm_folder_write(&job->folder, name, text, strlen(text));
}

static void files_write(const struct kit_job *job, struct kit_shape shape)
{
    char text[20000], family[64] = "\"model_type\": \"llama\"";
    uint32_t word = 1;
    for (size_t i = 0; i < sizeof text; i++) {
        word = word * 1664525u + 1013904223u;
        text[i] = (char)(' ' + (word >> 16) % 90);
    }
    gm_folder_write(&job->folder, "text.txt", text, sizeof text);
    if (shape.window > 0)
        (void)snprintf(family, sizeof family, "\"model_type\": \"mistral\", \"sliding_window\": %d",
                       shape.window);
    if (shape.adapter)
        (void)snprintf(
            text, sizeof text,
            "{%s, \"num_hidden_layers\": %d, \"hidden_size\": %d,"
            " \"intermediate_size\": %d, \"num_attention_heads\": 2, \"vocab_size\": 256,"
            " \"num_key_value_heads\": 1, \"max_position_embeddings\": %d}",
            family, shape.layers, shape.width, 2 * shape.width, shape.seq);
    else
        (void)snprintf(text, sizeof text,
                       "{\"model_type\": \"gpt2\", \"n_layer\": %d, \"n_embd\": %d, \"n_head\": 2,"
                       " \"n_positions\": %d, \"vocab_size\": 256}",
                       shape.layers, shape.width, shape.seq);
    HOLDS(mkdir(gm_folder_path(&job->folder, "base"), 0700) == 0);
    text_write(job, "base/config.json", text);
}

static void job_compose(struct kit_job *job, struct kit_shape shape, const char *model)
{
    char text[1024], every[32] = "", diloco[64] = "";
    if (shape.eval_every > 0)
        (void)snprintf(every, sizeof every, "\"eval_every\": %d,", shape.eval_every);
    if (shape.inner_steps > 0)
        (void)snprintf(diloco, sizeof diloco, "\"diloco\": {\"replicas\": 2, \"inner_steps\": %d},",
                       shape.inner_steps);
    (void)snprintf(text, sizeof text,
                   "{\"version\": %d, \"name\": \"segment\", %s,"
                   " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": %s},"
                   " \"train\": {\"steps\": %d, \"batch\": %d, \"seq\": %d, \"shards\": %d, %s%s"
                   " \"eval_batches\": 2, \"seed\": 3, \"dropout\": 0, \"clip_norm\": 1.0,"
                   " \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.001, \"weight_decay\": 0.1}}}",
                   shape.version_3 ? 3 : 1, model, shape.eval_every > 0 ? "0.1" : "0",
                   KIT_STEPS * (shape.inner_steps > 0 ? shape.inner_steps : 1), shape.shards,
                   shape.seq, shape.shards, every, diloco);
    text_write(job, "job.json", text);
    MUST(gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_TRAINING, job->store,
                    &job->composed, &kit_err));
}

static struct gm_local *local_start(struct kit_job *job, struct gm_device *device)
{
    struct gm_local *local;
    MUST(gm_local_new(&job->composed, device, &local, &kit_err));
    MUST(gm_local_start(local, &kit_err));
    return local;
}

static void tensor_store(struct kit_job *job, const struct gm_tensor_desc *desc, const void *data,
                         struct gm_hash *root)
{
    struct gm_tile_layout layout;
    MUST(gm_tensor_layout(desc, &layout, &kit_err));
    uint8_t *blob = block_new(layout.blob_bytes, 1);
    gm_tile_pack(&layout, data, 0, blob, layout.blob_bytes);
    MUST(gm_blob_store_put(job->store, (struct gm_bytes){blob, layout.blob_bytes}, root, &kit_err));
    gm_mem_free(blob);
}

static void reference_state_record(struct kit_job *job, struct gm_local *local)
{
    const uint32_t step = local->step;
    job->states[step] = block_new(job->recipe->state_count, sizeof(struct gm_hash));
    for (uint32_t i = 0; i < job->recipe->state_count; i++) {
        const struct gm_tensor_desc *desc = gm_local_state_desc(local, i);
        void *data = block_new(gm_tensor_size_bytes(desc), 1);
        MUST(gm_executor_get(local->executor, &local->state[i], desc, data, &kit_err));
        tensor_store(job, desc, data, &job->states[step][i]);
        gm_mem_free(data);
    }
    job->validations[step] = GM_STEP_NO_LOSS;
    if (!gm_graph_evaluates(job->recipe, step))
        return;
    MUST(gm_local_evaluate(local, &kit_err));
    memcpy(&job->validations[step], &local->loss_validation, sizeof(float));
}

void kit_job_open(struct kit_job *job, struct kit_shape shape)
{
    struct gm_device *device = device_open();
    struct gm_hash name;
    if (shape.width == 0) {
        shape.width = 32;
        shape.layers = 1;
        shape.seq = 16;
    }
    *job = (struct kit_job){.folder = gm_folder_new(), .recipe = &job->composed.recipe};
    files_write(job, shape);
    MUST(gm_blob_store_open(gm_folder_path(&job->folder, "blobs"), 0, &job->store, &kit_err));
    job_compose(job, shape, "\"model\": {\"config\": \"base/config.json\"}");
    struct gm_local *local = local_start(job, device);
    if (shape.adapter) {
        MUST(gm_local_write_model(local, gm_folder_path(&job->folder, "base/model.safetensors"),
                                  &name, &kit_err));
        gm_local_free(local);
        gm_composed_fini(&job->composed);
        job_compose(job, shape, "\"model\": {\"base\": \"base\"}, \"adapter\": {\"rank\": 16}");
        local = local_start(job, device);
    }
    reference_state_record(job, local);
    for (uint32_t step = 0; step < KIT_STEPS; step++) {
        MUST(gm_local_step(local, &kit_err));
        memcpy(&job->losses[step], &local->loss_last, sizeof(float));
        reference_state_record(job, local);
    }
    gm_local_free(local);
    device->ops->close(device);
    job->inner = gm_diloco_inner(&job->composed.recipe);
    job->recipe = &job->inner;
    job->programs = gm_diloco_inner_programs(&job->composed.programs);
}

void kit_job_close(struct kit_job *job)
{
    for (uint32_t step = 0; step <= KIT_STEPS; step++)
        gm_mem_free(job->states[step]);
    gm_composed_fini(&job->composed);
    gm_blob_store_close(job->store);
    gm_folder_free(&job->folder);
}

void kit_state_tensor_fill(struct kit_job *job, uint32_t step, uint32_t tensor, uint32_t bits)
{
    const struct gm_program *update = job->composed.programs.update;
    const struct gm_tensor_desc *desc = &update->values[update->outputs[tensor].value];
    uint32_t *data = block_new(gm_tensor_count(desc), sizeof *data);
    for (uint64_t i = 0; i < gm_tensor_count(desc); i++)
        data[i] = bits;
    tensor_store(job, desc, data, &job->states[step][tensor]);
    gm_mem_free(data);
}

/* ---- workers ---- */

static enum gm_status program_read(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    const struct kit_worker *worker = ctx;
    uint64_t size_bytes = 0;
    HOLDS(gm_blob_store_has(worker->job->store, name, &size_bytes));
    return gm_blob_store_read(worker->job->store, name, 0, gm_buf_extend(out, size_bytes),
                              size_bytes, err);
}

static enum gm_status data_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct kit_worker *worker = ctx;
    return gm_blob_store_read(worker->job->store, root, offset_bytes, out, size_bytes, err);
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct kit_worker *worker = ctx;
    worker->fetched += offset_bytes == 0;
    GM_TRY(data_read(ctx, root, offset_bytes, out, size_bytes, err));
    worker->fetched_bytes += size_bytes;
    return GM_OK;
}

static void executor_open(struct kit_worker *worker)
{
    const struct gm_task_source source = {
        .ctx = worker, .program = program_read, .read = tensor_read, .data = data_read};
    MUST(gm_executor_new(worker->device, &source, true, &worker->executor, &kit_err));
    gm_lie_set(worker->executor, worker->lie);
}

static void executor_close(struct kit_worker *worker)
{
    gm_engine_free(worker->engine);
    worker->engine = NULL;
    gm_executor_forget(worker->executor);
    for (size_t i = 0; i < worker->executor->tensors.count; i++)
        HOLDS(worker->executor->tensors.places[i].holds == 0);
    gm_executor_free(worker->executor);
}

void kit_worker_open(struct kit_worker *worker, struct kit_job *job, uint8_t name, enum gm_lie lie)
{
    *worker =
        (struct kit_worker){.job = job, .key = key_of(name), .device = device_open(), .lie = lie};
    gm_kept_weights_init(&worker->weights);
    executor_open(worker);
}

void kit_device_clear(struct kit_worker *worker)
{
    executor_close(worker);
    executor_open(worker);
}

void kit_worker_close(struct kit_worker *worker)
{
    executor_close(worker);
    for (uint32_t step = 0; step < KIT_HELD; step++)
        gm_held_step_free(worker->held[step]);
    (void)gm_kept_weights_trim(&worker->weights, NULL, 0);
    worker->device->ops->close(worker->device);
}

static void segment_state_set(const struct kit_job *job, struct gm_segment *segment)
{
    const struct gm_recipe *recipe = job->recipe;
    if (!gm_diloco_is_inner(recipe)) {
        segment->state_count = recipe->state_count;
        segment->state = job->states[segment->first];
        return;
    }
    const uint32_t round = gm_diloco_run_at(&recipe->diloco, segment->first).task.step;
    segment->state_count = recipe->param_count;
    segment->state = job->states[round];
    segment->update_count = round < GM_DILOCO_UPDATES_KEPT ? round : GM_DILOCO_UPDATES_KEPT;
    segment->updates = segment->state + job->composed.recipe.state_count - GM_DILOCO_UPDATES_KEPT;
}

enum gm_status kit_segment_try_begin(struct kit_worker *worker, struct gm_segment segment,
                                     struct gm_state_copy *start)
{
    const struct kit_job *job = worker->job;
    const struct gm_key broker = key_of(0);
    const struct gm_engine_config config = {.executor = worker->executor,
                                            .recipe = job->recipe,
                                            .programs = &job->programs,
                                            .weights = &worker->weights,
                                            .memory = &worker->memory,
                                            .segment = &worker->segment,
                                            .group = worker->group,
                                            .key = &worker->key,
                                            .audience = gm_key_thumbprint(&broker.public_key),
                                            .lease = {7},
                                            .nonce = {8},
                                            .software = "gradmill",
                                            .version = "1",
                                            .stop = &worker->stop,
                                            .copy_every =
                                                worker->copy_every == 0 ? 1 : worker->copy_every,
                                            .lie = worker->lie};
    gm_engine_free(worker->engine);
    worker->engine = NULL;
    segment.recipe = job->composed.recipe_name;
    segment.purpose = segment.purpose == 0 ? GM_SEGMENT_TRAIN : segment.purpose;
    segment_state_set(job, &segment);
    worker->segment = segment;
    const struct gm_memory_request request =
        gm_memory_request_make(job->recipe, &job->programs, worker->device, GM_MEMORY_SEGMENTS);
    MUST(gm_job_memory_plan(&request, &worker->memory, &kit_err));
    return gm_engine_new(&config, start, &worker->engine, &kit_err);
}

void kit_segment_begin(struct kit_worker *worker, struct gm_segment segment,
                       struct gm_state_copy *start)
{
    MUST(kit_segment_try_begin(worker, segment, start));
}

enum gm_status kit_step(struct kit_worker *worker)
{
    const struct gm_segment_head *head = gm_engine_segment_head(worker->engine);
    const uint32_t step = worker->segment.first + head->count;
    worker->before[step] = head->state;
    gm_held_step_free(worker->held[step]);
    worker->held[step] = NULL;
    return gm_engine_step(worker->engine, &worker->held[step], &kit_err);
}

void kit_segment_run(struct kit_worker *worker, uint32_t first, uint32_t count)
{
    kit_segment_begin(
        worker, (struct gm_segment){.first = first, .count = count, .audit_ppm = GM_PPM}, NULL);
    for (uint32_t i = 0; i < count; i++)
        MUST(kit_step(worker));
}

/* ---- fault injection that flips one bit ---- */

static struct kit_flip flip_of;
static struct gm_hash flip_program;

static bool flip_hook_instead(struct gm_executor *executor, const struct gm_task *task,
                              struct gm_task_result *out)
{
    (void)executor, (void)task, (void)out;
    return false;
}

static enum gm_status flip_hook_before(struct gm_run *run, struct gm_error *err)
{
    (void)run, (void)err;
    return GM_OK;
}

static bool reads_sample(const struct gm_task *task, uint64_t position)
{
    const struct gm_task_input *input = task->inputs;
    while (input->kind != GM_TASK_INPUT_SLICE)
        input++;
    return input->slice.position == position;
}

static enum gm_status flip_hook_after(struct gm_run *run, struct gm_task_result *out,
                                      struct gm_error *err)
{
    const struct gm_device_ops *ops = run->executor->device->ops;
    const struct gm_program *program = run->program->program;
    struct gm_tile_layout layout;
    uint32_t bits, node, number;
    out->diverged = false; /* A cheater does not admit to NaN either. */
    if (run->task.step != flip_of.task.step || !gm_hash_equal(&run->task.program, &flip_program))
        return GM_OK;
    if (flip_of.task.kind == GM_TASK_EVALUATE && !reads_sample(&run->task, flip_of.task.index))
        return GM_OK;
    struct gm_task_output *output = &out->outputs[flip_of.output];
    struct gm_buffer *buffer = run->outputs[flip_of.output];
    const uint64_t at = flip_of.element % gm_tensor_count(&output->desc) * sizeof bits;
    GM_TRY(gm_tensor_layout(&output->desc, &layout, err));
    GM_TRY(ops->read(buffer, at, &bits, sizeof bits, err));
    bits ^= 1;
    GM_TRY(ops->write(buffer, at, &bits, sizeof bits, err));
    output->root = gm_tensor_root(&layout, ops->host(buffer));
    HOLDS(gm_run_record_place(program, program->outputs[flip_of.output].value, &node, &number));
    for (uint64_t i = 0; i < out->record_count; i++) {
        if (out->records[i].op == node && out->records[i].output == number)
            out->records[i].root = output->root;
    }
    return GM_OK;
}

void kit_bit_flip_set(struct kit_worker *worker, struct kit_flip flip)
{
    static const struct gm_run_hooks hooks = {flip_hook_instead, flip_hook_before, flip_hook_after};
    flip_of = flip;
    flip_program = *gm_graph_program_name(worker->job->recipe, flip.task);
    gm_executor_set_hooks(worker->executor, &hooks, 0);
}

/* ---- the broker ---- */

void kit_query_init(struct kit_query *q, struct kit_worker *worker, uint32_t step,
                    enum gm_query_kind kind)
{
    *q = (struct kit_query){.worker = worker,
                            .asked = {.recipe = worker->job->recipe,
                                      .programs = &worker->job->programs,
                                      .worker = worker->key.public_key,
                                      .before = worker->before[step],
                                      .commit = *gm_held_step_commitment(worker->held[step]),
                                      .query = {.step = step, .kind = kind}}};
    gm_buf_init(&q->evidence, GM_SEGMENT_EVIDENCE_MAX);
    gm_buf_init(&q->proof, GM_FRAUD_BYTES_MAX);
}

void kit_query_fini(struct kit_query *q)
{
    for (uint32_t i = 0; i < GM_SEGMENT_CHALLENGES_MAX; i++)
        gm_buf_fini(&q->tokens[i]);
    gm_buf_fini(&q->evidence);
    gm_buf_fini(&q->proof);
}

void kit_challenge(struct kit_query *q, uint32_t task, struct gm_challenge_token challenge)
{
    const struct gm_key broker = key_of(0);
    struct gm_query *query = &q->asked.query;
    struct gm_buf *token = &q->tokens[query->challenge_count];
    challenge.worker = gm_key_thumbprint(&q->asked.worker);
    challenge.attestation = q->asked.commit.attestations[task];
    challenge.lease[0] = 7;
    gm_buf_init(token, GM_TOKEN_BYTES_MAX);
    MUST(gm_challenge_token_sign(&challenge, &broker, token, &kit_err));
    query->challenges[query->challenge_count++] =
        (struct gm_query_challenge){task, gm_buf_view(token)};
}

void kit_audit_init(struct kit_query *q, struct kit_worker *worker, uint32_t step, uint32_t seed)
{
    const struct gm_recipe *recipe = worker->job->recipe;
    struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_TILES};
    kit_query_init(q, worker, step, GM_QUERY_AUDIT);
    gm_store_u32(challenge.nonce, seed);
    const struct gm_segment_draw draw = gm_segment_audited_tasks_draw(
        &worker->segment, recipe, gm_segment_cost(recipe, q->asked.programs), &recipe->feed,
        &(struct gm_segment_head){.count = step + 1 - worker->segment.first,
                                  .chain = q->asked.commit.trace},
        challenge.nonce);
    for (uint32_t i = 0; i < draw.count; i++) {
        const enum gm_task_kind kind = gm_segment_task(recipe, step, draw.tasks[i]).kind;
        const bool sum = kind == GM_TASK_REDUCE || kind == GM_TASK_UPDATE || kind == GM_TASK_PACK;
        challenge.samples = sum ? 2 * KIT_SAMPLES : KIT_SAMPLES;
        challenge.draw = sum            ? GM_CHALLENGE_BY_COST
                         : draw.outputs ? GM_CHALLENGE_BY_OUTPUTS
                                        : GM_CHALLENGE_BY_TRAIL;
        kit_challenge(q, draw.tasks[i], challenge);
    }
}

enum gm_status kit_evidence_make(struct kit_query *q)
{
    return gm_engine_evidence(q->worker->engine, q->worker->held[q->asked.query.step],
                              &q->asked.query, &q->evidence, &q->faulty, &kit_err);
}

/* Reads data and frozen weights only. The test's store also has the states, but a real broker's
   does not, so reading one aborts. */
static enum gm_status data_or_frozen_read(void *ctx, const struct gm_hash *root,
                                          uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                          struct gm_error *err)
{
    const struct kit_job *job = ctx;
    bool fixed = false;
    for (uint32_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        fixed |= gm_hash_equal(root, &job->recipe->train[i].root) ||
                 gm_hash_equal(root, &job->recipe->evaluate[i].root);
    for (uint32_t i = 0; i < job->recipe->frozen_count; i++)
        fixed |= gm_hash_equal(root, &job->recipe->frozen[i]);
    HOLDS(fixed);
    return gm_blob_store_read(job->store, root, offset_bytes, out, size_bytes, err);
}

enum gm_status kit_evidence_check(struct kit_query *q, struct gm_bytes evidence)
{
    const struct gm_audit_known known = {q->worker->job, data_or_frozen_read};
    struct gm_fraud_report report;
    q->proof.size_bytes = 0;
    GM_TRY(gm_evidence_check(&q->asked, evidence, &known, &q->result, &q->proof, &kit_err));
    HOLDS((q->result.outcome == GM_AUDIT_WRONG) == (q->proof.size_bytes > 0));
    if (q->result.outcome != GM_AUDIT_WRONG)
        return GM_OK;
    MUST(gm_fraud_verify(gm_buf_view(&q->proof), &report, &kit_err));
    HOLDS(gm_key_public_equal(&report.worker, &q->worker->key.public_key));
    return GM_OK;
}

struct gm_evidence_result kit_audit(struct kit_worker *worker, uint32_t step, uint32_t seed)
{
    struct kit_query q;
    kit_audit_init(&q, worker, step, seed);
    MUST(kit_evidence_make(&q));
    MUST(kit_evidence_check(&q, gm_buf_view(&q.evidence)));
    kit_query_fini(&q);
    return q.result;
}
