/* Computes the size of audit evidence for large models from their programs' shapes, without running
   them. bench/results/audits.md has the output. */
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "verification/proof/answer/answer.h"
#include "verification/segment/reply.h"

static const char LLAMA_8B[] =
    "{\"model_type\": \"llama\", \"hidden_size\": 4096, \"intermediate_size\": 14336,"
    " \"num_attention_heads\": 32, \"num_key_value_heads\": 8, \"num_hidden_layers\": 32,"
    " \"vocab_size\": 128256, \"max_position_embeddings\": 8192, \"tie_word_embeddings\": false,"
    " \"torch_dtype\": \"bfloat16\"}";

static const char GPT2[] =
    "{\"model_type\": \"gpt2\", \"n_layer\": 12, \"n_head\": 12, \"n_embd\": 768,"
    " \"n_positions\": 1024, \"vocab_size\": 50257}";

static void shape_only_job_open(struct kit_job *job, const char *config, const char *model, int seq)
{
    static const char bytes[1 << 16] =
        "\x93NUMPY\x01\x00\x46\x00{'descr': '<u2', 'fortran_order': False, 'shape': (32728,), }"
        "        \n";
    char text[512];
    *job = (struct kit_job){.folder = gm_folder_new(), .recipe = &job->composed.recipe};
    (void)snprintf(
        text, sizeof text,
        "{\"version\": 1, \"name\": \"large\", %s, \"data\": {\"kind\": \"tokens\", \"path\": "
        "\"tokens.npy\"},"
        " \"train\": {\"steps\": 9, \"batch\": 8, \"seq\": %d, \"shards\": 8, \"dropout\": 0,"
        " \"clip_norm\": 1.0, \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.001}}}",
        model, seq);
    gm_folder_write(&job->folder, "job.json", text, strlen(text));
    gm_folder_write(&job->folder, "config.json", config, strlen(config));
    gm_folder_write(&job->folder, "tokens.npy", bytes, sizeof bytes);
    MUST(gm_blob_store_open(gm_folder_path(&job->folder, "blobs"), 0, &job->store, &kit_err));
    MUST(gm_compose(gm_folder_path(&job->folder, "job.json"), GM_COMPOSE_OUTLINE, job->store,
                    &job->composed, &kit_err));
}

/* Returns the mean size in MiB of the answers to random audits of a task. None may exceed the
   limits. */
static double reply_mib(const struct kit_job *job, struct gm_task_id id,
                        enum gm_challenge_draw draw, uint64_t samples)
{
    const char *asked = getenv("GM_DRAWS");
    const uint32_t draws = asked != NULL     ? (uint32_t)strtoul(asked, NULL, 10)
                           : gm_trials_few() ? 1
                                             : 3;
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {.work.status = GM_WORK_DONE};
    struct gm_challenge_token challenge = {
        .kind = GM_CHALLENGE_TILES, .draw = draw, .samples = samples};
    const struct gm_audit_case audit = {
        .program = gm_graph_program(job->recipe, &job->composed.programs, id),
        .task = &task,
        .attestation = &attestation,
        .challenge = &challenge};
    double mean = 0, most = 0;
    for (uint32_t i = 0; i < draws; i++) {
        uint64_t size_bytes;
        gm_store_u32(challenge.nonce, i);
        MUST(gm_audit_opened_size(&audit, &size_bytes, &kit_err));
        const double mib = (double)size_bytes / (1 << 20);
        mean += mib / draws;
        most = mib > most ? mib : most;
    }
    MUST(gm_reply_limit_check(&audit, id.kind, &kit_err));
    (void)fprintf(stderr, "  %-8s draw %d, %3d samples: mean %6.1f MiB, most %6.1f MiB\n",
                  gm_task_kind_name(id.kind), (int)draw, (int)samples, mean, most);
    return mean;
}

static void sizes_check(const char *config, const char *model, int seq, double sums_mib_max)
{
    struct kit_job job;
    shape_only_job_open(&job, config, model, seq);
    const uint32_t count = gm_segment_task_count(job.recipe, 1);
    (void)fprintf(stderr, "%s, %d tokens: %u tasks, manifest of %zu KiB\n", model, seq, count,
                  gm_manifest_task_root_index(job.recipe, 1, count) * GM_HASH_SIZE >> 10);
    const struct gm_task_id gradient = gm_segment_task(job.recipe, 1, 0);
    cr_assert_lt(reply_mib(&job, gradient, GM_CHALLENGE_BY_TRAIL, KIT_SAMPLES), 200);
    cr_assert_lt(reply_mib(&job, gradient, GM_CHALLENGE_BY_OUTPUTS, KIT_SAMPLES), 400);
    for (uint32_t i = job.recipe->shard_count; i < count; i++) {
        const struct gm_task_id id = gm_segment_task(job.recipe, 1, i);
        if (id.index == 0 && id.kind != GM_TASK_EVALUATE)
            cr_assert_lt(reply_mib(&job, id, GM_CHALLENGE_BY_COST, 2 * KIT_SAMPLES), sums_mib_max);
    }
    kit_job_close(&job);
}

Test(sizes, an_adapter_on_8b_parameters)
{
    sizes_check(LLAMA_8B,
                "\"model\": {\"base\": \".\", \"quantize\": \"nf4\"}, \"adapter\": {\"rank\": 16}",
                2048, 40);
}

Test(sizes, all_of_gpt2)
{
    sizes_check(GPT2, "\"model\": {\"config\": \"config.json\"}", 1024, 40);
}

/* ---- a dispute about a value that is too expensive to open ---- */

static const uint8_t ZEROS[GM_TILE_BYTES];

/* Fabricates a task's trace records, with the first outputs of the two operations in `changed`
   altered. */
static void task_trace_fabricate(struct gm_manifest *manifest, struct gm_hash *roots,
                                 uint32_t index, const uint32_t changed[static 2],
                                 struct gm_buf *out)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {.work.status = GM_WORK_DONE};
    const struct gm_audit_case audit = {.program = gm_manifest_program(manifest, index),
                                        .task = &task,
                                        .attestation = &attestation};
    struct gm_answer_shape shape;
    struct gm_record *records;
    MUST(gm_answer_shape_begin(&shape, &audit, &kit_err));
    struct gm_hash *hashes = gm_mem_new(shape.record_count, sizeof *hashes);
    const struct gm_bytes bytes = {(const uint8_t *)hashes, shape.record_count * sizeof *hashes};
    cr_assert_not_null(hashes);
    for (uint32_t i = 0; i < shape.record_count; i++) {
        const uint32_t node = shape.view.producers[shape.records[i]];
        hashes[i] = gm_blake3(ZEROS, sizeof ZEROS);
        hashes[i].bytes[0] ^= audit.program == manifest->programs->update &&
                              (node == changed[0] || node == changed[1]);
    }
    roots += gm_manifest_task_root_index(manifest->recipe, manifest->step, index);
    MUST(gm_answer_records(&shape, bytes, &records, &kit_err));
    MUST(gm_trace_root(records, shape.record_count, roots, &kit_err));
    for (uint32_t j = 0; j < audit.program->output_count; j++)
        roots[1 + j] = gm_answer_root(&shape, bytes, 0, audit.program->outputs[j].value);
    gm_cbor_put_bytes(out, bytes.data, bytes.size_bytes);
    gm_mem_free(records);
    gm_mem_free(hashes);
    gm_answer_shape_fini(&shape);
}

static struct gm_evidence_case dispute_evidence_fabricate(const struct kit_job *job,
                                                          const uint32_t changed[static 2],
                                                          struct gm_buf *out)
{
    const uint32_t count = gm_segment_task_count(job->recipe, 1);
    struct gm_hash *roots =
        gm_mem_new(gm_manifest_task_root_index(job->recipe, 1, count), sizeof *roots);
    static const uint8_t no_evaluations[16];
    struct gm_manifest manifest = {.recipe = job->recipe,
                                   .programs = &job->composed.programs,
                                   .step = 1,
                                   .roots = roots,
                                   .evaluations = no_evaluations};
    cr_assert_leq(gm_manifest_evaluations_bytes(job->recipe), sizeof no_evaluations);
    struct gm_buf parts;
    cr_assert_not_null(roots);
    gm_buf_init(&parts, GM_SEGMENT_EVIDENCE_MAX);
    gm_buf_init(out, GM_SEGMENT_EVIDENCE_MAX);
    for (uint32_t i = 0; i < count; i++)
        task_trace_fabricate(&manifest, roots, i, changed, &parts);
    gm_manifest_encode(&manifest, count, out);
    gm_buf_append(out, parts.data, parts.size_bytes);
    const struct gm_evidence_case side = {.recipe = job->recipe,
                                          .programs = manifest.programs,
                                          .before = gm_state_root(roots, job->recipe->state_count),
                                          .commit = gm_manifest_commitment_make(&manifest),
                                          .query = {.step = 1, .kind = GM_QUERY_TRACE}};
    gm_buf_fini(&parts);
    gm_mem_free(roots);
    return side;
}

static struct gm_evidence_difference difference_of(const struct kit_job *job, uint32_t first,
                                                   uint32_t second)
{
    struct gm_evidence_difference difference;
    struct gm_buf sides[2];
    const struct gm_evidence_case cases[2] = {
        dispute_evidence_fabricate(job, (uint32_t[]){UINT32_MAX, UINT32_MAX}, &sides[0]),
        dispute_evidence_fabricate(job, (uint32_t[]){first, second}, &sides[1])};
    MUST(gm_evidence_compare(cases,
                             (struct gm_bytes[]){gm_buf_view(&sides[0]), gm_buf_view(&sides[1])},
                             &difference, &kit_err));
    cr_assert(difference.valid[0] && difference.valid[1]);
    gm_buf_fini(&sides[0]);
    gm_buf_fini(&sides[1]);
    return difference;
}

/* Returns the first operation from `node` on for which challenging its first chunk gives the status
   `wanted`. */
static uint32_t node_find(const struct gm_program *program, uint32_t node, enum gm_status wanted)
{
    for (;; node++) {
        struct gm_audit_tiles tiles;
        cr_assert_lt(node, program->node_count);
        const enum gm_status status =
            gm_audit_strips(program, &(struct gm_audit_tile){.node = node}, NULL, &tiles, NULL);
        gm_audit_tiles_fini(&tiles);
        if (status == wanted)
            return node;
    }
}

Test(sizes, a_dispute_passes_over_what_is_too_expensive)
{
    struct kit_job job;
    shape_only_job_open(&job, GPT2, "\"model\": {\"config\": \"config.json\"}", 1024);
    const struct gm_program *update = job.composed.programs.update;
    const uint32_t large = node_find(update, 0, GM_LIMIT), small = node_find(update, large, GM_OK);
    cr_assert_not(difference_of(&job, large, large).found);
    const struct gm_evidence_difference difference = difference_of(&job, large, small);
    cr_assert(difference.found && difference.place.node == small);
    kit_job_close(&job);
}
