/* What audits and fraud proofs of a training step of GPT-2 with 124 million weights cost.

     bench_audit [BATCH [SEQ [DRAWS [SAMPLES [PROFILE]]]]]     1 256 20 8 exact-f32/1

   runs the gradient task once on the CPU, then, over so many challenges of so many samples, without
   and with the first one's trail: the verifier's work as a share of the step's, the opened bytes as
   a share of the upload, the answer's size, and the time of answering and checking, each on one
   thread; and the time of checking as many tiles one by one. Then everything is spoilt, and of
   every tile drawn a fraud proof is made: its size, and the time to check it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "../../tests/verification/proof/scene.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/conformance/host_run.h"
#include "verification/proof/answer/answer.h"

struct bench {
    uint64_t batch, seq, draws, samples;
    enum gm_profile profile;
    struct gm_device *device;
    struct gm_model *model;
    struct gm_program *init, *grad;
    struct gm_tensor *weights;
    struct scene scene;
};

static void must(enum gm_status status, const struct gm_error *err)
{
    if (status == GM_OK)
        return;
    fprintf(stderr, "bench_audit: %s\n", err->text);
    exit(1);
}

static double seconds_since(uint64_t start_ns)
{
    return (double)(gm_clock_monotonic_ns() - start_ns) * 1e-9;
}

static void model_open(struct bench *b)
{
    static const char text[] =
        "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,\"n_embd\":768,"
        "\"n_layer\":12,\"n_head\":12,\"activation_function\":\"gelu_new\","
        "\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0}";
    struct gm_error err = {.text = ""};
    struct gm_json *doc = NULL;
    must(gm_json_parse("gpt2", (struct gm_bytes){(const uint8_t *)text, sizeof text - 1}, &doc,
                       &err),
         &err);
    must(gm_model_new(doc, true, &b->model, &err), &err);
    gm_json_free(doc);
    must(gm_train_init_program(b->model, GM_OPTIMIZER_SGD, false, &b->init, &err), &err);
    must(gm_train_grad_program(b->model, b->batch, b->seq, &b->grad, &err), &err);
    gm_program_profile_set(b->grad, b->profile);
}

static void bench_open(struct bench *b)
{
    const struct gm_device_options options = {.thread_count = 2};
    const struct gm_exec_args args = {.seed = 1, .iterations = 1};
    struct gm_error err = {.text = ""};
    model_open(b);
    must(gm_device_open("cpu", &options, &b->device, &err), &err);
    b->weights = gm_mem_new(b->init->output_count, sizeof *b->weights);
    must(gm_host_run(b->device, b->init, GM_PROFILE_EXACT, &args, NULL, b->weights, &err), &err);
    /* The first outputs are the parameters, in the order of the gradient program's inputs. */
    scene_init(&b->scene, b->grad, b->weights, b->model->vocab, 1, 1);
    uint64_t start_ns = gm_clock_monotonic_ns();
    scene_run(&b->scene, b->device, b->grad);
    printf("GPT-2 124M, %llu tokens: %.3g flops, %u records, computed and kept in %.1f s\n",
           (unsigned long long)(b->batch * b->seq), (double)gm_program_flops(b->grad),
           b->scene.record_count, seconds_since(start_ns));
}

static void bench_close(struct bench *b)
{
    scene_fini(&b->scene);
    gm_host_tensors_fini(b->weights, b->init->output_count);
    gm_mem_free(b->weights);
    gm_program_free(b->init);
    gm_program_free(b->grad);
    gm_model_free(b->model);
    b->device->ops->close(b->device);
}

static uint64_t upload_bytes(const struct gm_program *program)
{
    uint64_t size_bytes = 0;
    for (uint32_t j = 0; j < program->output_count; j++)
        size_bytes += gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
    return size_bytes;
}

/* Of this process: the machine may be busy with others. */
static double cpu_s(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static void audits(struct bench *b, enum gm_challenge_draw by)
{
    double flops = 0, opened = 0, size = 0, size_most = 0, size_s = 0, answer_s = 0, check_s = 0;
    const double all_flops = (double)gm_program_flops(b->grad);
    const double upload = (double)upload_bytes(b->grad);
    const double n = (double)b->draws;
    b->scene.draw = by;
    for (uint64_t draw = 0; draw < b->draws; draw++) {
        struct gm_buf answer;
        struct gm_error err = {.text = ""};
        uint64_t size_bytes;
        scene_challenge(&b->scene, GM_CHALLENGE_TILES, b->samples, draw);
        const struct gm_audit_case audit = scene_case(&b->scene);
        double start_s = cpu_s();
        must(gm_audit_answer_size(&audit, &size_bytes, &err), &err);
        size_s += cpu_s() - start_s;
        start_s = cpu_s();
        scene_answer(&b->scene, &answer);
        answer_s += cpu_s() - start_s;
        start_s = cpu_s();
        struct gm_audit_result result = scene_check(&b->scene, gm_buf_view(&answer));
        check_s += cpu_s() - start_s;
        if (result.outcome != GM_AUDIT_RIGHT)
            fprintf(stderr, "an honest answer is not right: %s\n", result.text);
        flops += (double)result.flops;
        opened += (double)result.opened_bytes;
        size += (double)answer.size_bytes;
        size_most = (double)answer.size_bytes > size_most ? (double)answer.size_bytes : size_most;
        gm_buf_fini(&answer);
    }
    printf("%llu audits of %llu samples%s, on average:\n", (unsigned long long)b->draws,
           (unsigned long long)b->samples, by == GM_CHALLENGE_BY_TRAIL ? " and a trail" : "");
    printf("  verifier's work   %.3g flops, %.2g of the step's\n", flops / n,
           flops / n / all_flops);
    printf("  opened            %.0f KiB, %.2f %% of the upload of %.0f MiB\n", opened / n / 1024,
           100 * opened / n / upload, upload / 1048576);
    printf("  answer            %.0f KiB, at most %.0f KiB\n", size / n / 1024, size_most / 1024);
    printf(
        "  processor's time  answering %.0f ms, values in memory; its size %.1f ms; checking %.1f "
        "ms\n",
        1e3 * answer_s / n, 1e3 * size_s / n, 1e3 * check_s / n);
}

static int ascending(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static void single_tiles(struct bench *b)
{
    const uint64_t count = b->draws * b->samples;
    double *ms = gm_mem_new(count, sizeof *ms), sum_ms = 0;
    b->scene.draw = GM_CHALLENGE_BY_COST;
    for (uint64_t draw = 0; draw < count; draw++) {
        struct gm_buf answer;
        scene_challenge(&b->scene, GM_CHALLENGE_TILES, 1, draw);
        scene_answer(&b->scene, &answer);
        const double start_s = cpu_s();
        const struct gm_audit_result result = scene_check(&b->scene, gm_buf_view(&answer));
        ms[draw] = 1e3 * (cpu_s() - start_s);
        sum_ms += ms[draw];
        if (result.outcome != GM_AUDIT_RIGHT)
            fprintf(stderr, "an honest answer is not right: %s\n", result.text);
        gm_buf_fini(&answer);
    }
    qsort(ms, count, sizeof *ms, ascending);
    if (count > 0)
        printf("an audit of one tile is checked in %.1f ms, the median; mean %.1f, at most %.1f\n",
               ms[count / 2], sum_ms / (double)count, ms[count - 1]);
    gm_mem_free(ms);
}

static void full_set(struct bench *b)
{
    struct gm_buf answer;
    scene_challenge(&b->scene, GM_CHALLENGE_FULL_SET, b->samples, 0);
    uint64_t start_ns = gm_clock_monotonic_ns();
    scene_answer(&b->scene, &answer);
    double answer_s = seconds_since(start_ns);
    start_ns = gm_clock_monotonic_ns();
    struct gm_audit_result result = scene_check(&b->scene, gm_buf_view(&answer));
    double check_s = seconds_since(start_ns);
    printf(
        "a full set: %u tiles, %.1f MiB, %.2g of the step's work, answered in %.1f s, checked in "
        "%.2f s%s\n",
        result.tile_count, (double)answer.size_bytes / 1048576,
        (double)result.flops / (double)gm_program_flops(b->grad), answer_s, check_s,
        result.outcome == GM_AUDIT_RIGHT ? "" : ": NOT RIGHT");
    gm_buf_fini(&answer);
}

/* ---- fraud proofs ---- */

enum { TALLIES_MAX = 128, FULL_PROOFS = 60 };

/* Of proofs of one kind about values of one shape from one operation. */
struct tally {
    const char *op;
    char shape[GM_TENSOR_TEXT_CHARS];
    enum gm_fraud_kind kind;
    uint64_t count;
    double size_sum, size_most, ms_most;
};

static struct tally *tally_of(struct tally *tallies, const char *op,
                              const struct gm_tensor_desc *desc, enum gm_fraud_kind kind)
{
    char shape[GM_TENSOR_TEXT_CHARS];
    gm_tensor_desc_text(shape, desc);
    for (struct tally *t = tallies; t < tallies + TALLIES_MAX; t++) {
        if (t->op == NULL) {
            *t = (struct tally){.op = op, .kind = kind};
            memcpy(t->shape, shape, sizeof shape);
        }
        if (t->op == op && t->kind == kind && strcmp(t->shape, shape) == 0)
            return t;
    }
    exit(1);
}

static void spoil(struct bench *b)
{
    for (uint32_t r = 0; r < b->scene.record_count; r++) {
        gm_value value = b->scene.records[r];
        float *data = b->scene.values[r];
        uint64_t count = gm_tensor_count(&b->grad->values[value]);
        for (uint64_t i = 0; i < count && b->grad->values[value].dtype == GM_DTYPE_F32; i++)
            data[i] = data[i] * 1.5f + 1.0f;
    }
    scene_attest(&b->scene);
}

static void prove(struct bench *b, const struct gm_audit_tile *tile, enum gm_fraud_kind kind,
                  struct gm_bytes answer, struct tally *tallies)
{
    const struct gm_node *node = &b->grad->nodes[tile->node];
    struct gm_audit_result result = {
        .outcome = GM_AUDIT_WRONG, .kind = kind, .tile = *tile, .stage = 1};
    struct gm_fraud_report report;
    struct gm_error err = {.text = ""};
    struct gm_audit_case audit = scene_case(&b->scene);
    struct gm_audit_known known = scene_known(&b->scene);
    struct gm_buf proof, token;
    scene_answer_token(&b->scene, answer, &token);
    gm_buf_init(&proof, GM_FRAUD_BYTES_MAX);
    enum gm_status status =
        gm_fraud_make(&audit, gm_buf_view(&token), answer, &known, &result, &proof, &err);
    gm_buf_fini(&token);
    if (status == GM_REFUSED) { /* right all the same: of whole numbers, which are not spoilt */
        gm_buf_fini(&proof);
        return;
    }
    must(status, &err);
    uint64_t start_ns = gm_clock_monotonic_ns();
    must(gm_fraud_verify(gm_buf_view(&proof), &report, &err), &err);
    double ms = 1e3 * seconds_since(start_ns);
    double size = (double)proof.size_bytes;
    struct tally *t = tally_of(tallies, gm_op_find(node->op)->name,
                               &b->grad->values[node->output_first + tile->output], kind);
    t->count++;
    t->size_sum += size;
    t->size_most = size > t->size_most ? size : t->size_most;
    t->ms_most = ms > t->ms_most ? ms : t->ms_most;
    gm_buf_fini(&proof);
}

/* Of a long sum two: its states do not end in what was spoilt; and, once the second of them is
   restated, its stage is wrong. */
static void prove_all(struct bench *b, const struct gm_answer_shape *shape, struct gm_buf *answer,
                      struct tally *tallies)
{
    for (uint32_t i = 0; i < shape->tiles.count; i++) {
        const struct gm_audit_tile *tile = &shape->tiles.tiles[i];
        const struct gm_cone_stages stages = gm_answer_stages(b->grad, tile);
        if (stages.count == 0) {
            prove(b, tile, GM_FRAUD_TILE, gm_buf_view(answer), tallies);
            continue;
        }
        prove(b, tile, GM_FRAUD_SUM, gm_buf_view(answer), tallies);
        uint64_t at = gm_answer_states_at(shape, i) + stages.state_bytes;
        answer->data[at] ^= 0x40;
        prove(b, tile, GM_FRAUD_STAGE, gm_buf_view(answer), tallies);
        answer->data[at] ^= 0x40;
    }
}

static void proofs(struct bench *b)
{
    static const char *const kinds[] = {"", "tile", "stage", "sum"};
    static struct tally tallies[TALLIES_MAX];
    struct gm_buf program;
    spoil(b);
    for (uint64_t draw = 0; draw <= b->draws; draw++) { /* the last is a full set: a long draw */
        struct gm_answer_shape shape;
        struct gm_error err = {.text = ""};
        struct gm_buf answer;
        scene_challenge(&b->scene, draw < b->draws ? GM_CHALLENGE_TILES : GM_CHALLENGE_FULL_SET,
                        b->samples, draw);
        scene_answer(&b->scene, &answer);
        struct gm_audit_case audit = scene_case(&b->scene);
        must(gm_answer_shape_init(&shape, &audit, &err), &err);
        if (draw == b->draws && shape.tiles.count > FULL_PROOFS)
            shape.tiles.count = FULL_PROOFS;
        prove_all(b, &shape, &answer, tallies);
        gm_answer_shape_fini(&shape);
        gm_buf_fini(&answer);
    }
    gm_buf_init(&program, GM_PROGRAM_ENCODED_MAX);
    if (gm_program_encode(b->grad, &program) == GM_OK)
        printf("fraud proofs, of which the program is %zu KiB and the roots %u KiB:\n",
               program.size_bytes / 1024, b->scene.record_count * GM_HASH_SIZE / 1024);
    gm_buf_fini(&program);
    for (const struct tally *t = tallies; t < tallies + TALLIES_MAX && t->op != NULL; t++)
        printf("  %-16s %-24s %-8s %4llu: %5.0f KiB on average, at most %5.0f, checked in %5.1f "
               "ms at most\n",
               t->op, t->shape, kinds[t->kind], (unsigned long long)t->count,
               t->size_sum / (double)t->count / 1024, t->size_most / 1024, t->ms_most);
}

static uint64_t number(int argc, char **argv, int index, uint64_t otherwise)
{
    return index < argc ? strtoull(argv[index], NULL, 10) : otherwise;
}

int main(int argc, char **argv)
{
    static struct bench bench;
    bench.batch = number(argc, argv, 1, 1);
    bench.seq = number(argc, argv, 2, 256);
    bench.draws = number(argc, argv, 3, 20);
    bench.samples = number(argc, argv, 4, 8);
    if (argc > 5 &&
        !(gm_profile_find(argv[5], &bench.profile) && gm_profile_is_exact(bench.profile))) {
        fprintf(stderr, "bench_audit: %s is no profile that is audited\n", argv[5]);
        return gm_status_exit_code(GM_USAGE);
    }
    bench_open(&bench);
    scene_attest(&bench.scene);
    single_tiles(&bench);
    audits(&bench, GM_CHALLENGE_BY_COST);
    audits(&bench, GM_CHALLENGE_BY_TRAIL);
    full_set(&bench);
    proofs(&bench);
    bench_close(&bench);
    return 0;
}
