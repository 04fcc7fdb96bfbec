/* An audit that finds mostly zeros triggers a replay. These tests measure, on exported graphs,
   which cheaters that catches and how often it replays an honest worker. Without GM_TRIALS they
   print the figures of bench/results/audits.md. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "../../backends/common/devices.h"
#include "cheats.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "graphs.h"
#include "training/conformance/host_run.h"
#include "verification/proof/audit/audit_view.h"

enum { SAMPLES = 8 };
static const double SELDOM = 0.2;

struct task {
    struct graph graph;
    bool padded; /* Two thirds of the tokens are padding, or two thirds of each image are black. */
    bool biased; /* The biases are not zero, as in a pretrained model. */
    bool forged; /* Every tensor is zeros, as in a state that a segment's worker has forged. */
    bool drowns; /* The worker puts one huge number into each token's embedding. */
};

/* These are the shares of audits that proved a wrong tile, that found mostly zeros by the rule for
   shards, and that did so by the rule for segments, which counts only the forward pass. */
struct noticed {
    double proven, shards, segments;
};

static void weight_make(const struct task *task, const char *name, struct gm_draw *draw,
                        struct gm_tensor *tensor)
{
    const uint64_t count = gm_tensor_count(&tensor->desc), fan_in = count / tensor->desc.dims[0];
    float *numbers = tensor->data;
    gm_draw_fill(draw, tensor, GM_FILL_NORMAL, 0);
    for (uint64_t i = 0; i < count; i++) {
        if (task->forged || name[0] == 'z' || (name[0] == 'b' && !task->biased))
            numbers[i] = 0;
        else if (name[0] == 'w')
            numbers[i] /= sqrtf((float)fan_in);
        else
            numbers[i] = (name[0] == 'g' ? 1.0F : 0.0F) + (numbers[i] / 10);
    }
}

/* Fills x and y with random samples. In a padded text, only 8 to 24 of the 48 tokens are real. */
static void random_samples_fill(const struct task *task, struct gm_draw *draw, struct gm_tensor *x,
                                struct gm_tensor *y)
{
    gm_draw_fill(draw, x, GM_FILL_POSITIVE, 0);
    gm_draw_fill(draw, y, GM_FILL_INDEX, GRAPH_CLASSES);
    for (uint64_t i = 0; i < SAMPLES; i++) {
        float *row = (float *)x->data + (i * x->desc.dims[1]);
        uint32_t *ids = (uint32_t *)y->data + (i * y->desc.dims[1]);
        const uint64_t length = task->padded ? 8 + (16 * i + 3) / (SAMPLES - 1) : GRAPH_TOKENS;
        if (task->graph.body == GRAPH_CONVNET) {
            memset(row, 0, task->padded ? sizeof *row * GRAPH_SIDE * GRAPH_SIDE * 2 / 3 : 0);
            continue;
        }
        for (uint64_t t = 0; t < GRAPH_TOKENS; t++) {
            row[t] = t < length ? 0 : -1e4F;
            row[GRAPH_TOKENS + t] = t < length ? 1 / (float)length : 0;
            ids[t] = t < length ? ids[t] : 0;
        }
    }
}

static void scene_open(struct scene *scene, const struct task *task,
                       const struct gm_program *program)
{
    const uint32_t x = gm_program_input_find(program, "x"), y = gm_program_input_find(program, "y");
    struct gm_tensor *inputs = gm_mem_new(program->input_count, sizeof *inputs);
    struct gm_draw draw = {.seed = 1};
    for (uint32_t i = 0; i < program->input_count; i++) {
        cr_assert_eq(gm_host_tensor_new(&program->inputs[i].desc, &inputs[i], NULL), GM_OK);
        if (i != x && i != y)
            weight_make(task, program->inputs[i].name, &draw, &inputs[i]);
    }
    random_samples_fill(task, &draw, &inputs[x], &inputs[y]);
    scene_init(scene, program, inputs, GRAPH_CLASSES, 1, 1);
    scene_rows_set(scene, x, &inputs[x]);
    scene_rows_set(scene, y, &inputs[y]);
    gm_host_tensors_fini(inputs, program->input_count);
    gm_mem_free(inputs);
}

static void huge_embeddings_inject(struct scene *scene)
{
    const uint32_t table = gm_program_input_find(scene->program, "wtokens");
    const struct gm_tile_layout layout = gm_tensor_layout_of(&scene->program->inputs[table].desc);
    uint8_t *bytes = scene_fake(scene, table)->bytes;
    const float huge = 1e25F;
    for (uint64_t r = 0; r < layout.rows; r++)
        memcpy(bytes + (r / GM_TILE_SIDE * layout.tile_columns * GM_TILE_BYTES) +
                   (r % GM_TILE_SIDE * GM_TILE_ROW_BYTES),
               &huge, sizeof huge);
}

/* Runs the task and audits it many times. The check for zeros ignores tiles of the outputs, so the
   faster kind of challenge, which samples none, is enough. */
static struct noticed program_audit(const char *name, const struct task *task,
                                    const struct gm_program *program)
{
    const uint32_t audits = (uint32_t)gm_trials(200, 25, 25);
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct scene *scene = gm_mem_new(1, sizeof *scene);
    uint32_t proven = 0, shards = 0, segments = 0;
    scene_open(scene, task, program);
    if (task->drowns)
        huge_embeddings_inject(scene);
    scene_run(scene, device, program);
    scene_attest(scene);
    scene->draw = GM_CHALLENGE_BY_TRAIL;
    for (uint32_t i = 0; i < audits; i++) {
        struct gm_buf answer;
        scene_challenge(scene, GM_CHALLENGE_TILES, CHEAT_SAMPLES, i);
        scene_answer(scene, &answer);
        const struct gm_audit_result result = scene_check(scene, gm_buf_view(&answer));
        gm_buf_fini(&answer);
        cr_assert(result.outcome == GM_AUDIT_RIGHT || task->drowns, "%s: %s", name, result.text);
        proven += result.outcome == GM_AUDIT_WRONG;
        shards += result.idle;
        segments += result.idle_forward;
    }
    scene_fini(scene);
    gm_mem_free(scene);
    device->ops->close(device);
    const struct noticed out = {(double)proven / audits, (double)shards / audits,
                                (double)segments / audits};
    (void)fprintf(stderr, "%-42s proven %.2f, zeros in shards %.2f, in segments %.2f\n", name,
                  out.proven, out.shards, out.segments);
    return out;
}

static struct noticed task_audit(const char *name, struct task task)
{
    struct gm_program *program = graph_program(&task.graph, SAMPLES);
    const struct noticed out = program_audit(name, &task, program);
    gm_program_free(program);
    return out;
}

/* ---- honest workers ---- */

Test(zeros, of_padding_are_not_in_the_forward_pass_of_any_loss)
{
    static const char *const names[] = {"padded", "padded, logistic loss",
                                        "padded, an auxiliary loss", "padded, a penalty"};
    for (enum graph_loss loss = 0; loss <= GRAPH_PENALTY; loss++) {
        const struct noticed honest =
            task_audit(names[loss], (struct task){.graph.loss = loss, .padded = true});
        cr_assert_eq(honest.segments, 0, "%s", names[loss]);
        cr_assert_lt(honest.shards, SELDOM, "%s", names[loss]);
    }
}

Test(zeros, of_pooling_adapters_and_relus_seldom_cause_a_replay)
{
    const struct {
        const char *name;
        struct task task;
    } cases[] = {
        {"first token", {.padded = false}},
        {"mean of the tokens, padded", {.graph.mean = true, .padded = true}},
        {"new LoRA, padded", {.graph.lora = true, .padded = true}},
        {"attention by hand, padded", {.graph.body = GRAPH_HANDWRITTEN, .padded = true}},
        {"ReLUs", {.graph.body = GRAPH_CONVNET}},
        {"ReLUs, black, biased", {.graph.body = GRAPH_CONVNET, .padded = true, .biased = true}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct noticed honest = task_audit(cases[i].name, cases[i].task);
        cr_assert_lt(honest.shards, SELDOM, "%s", cases[i].name);
        cr_assert_lt(honest.segments, SELDOM, "%s", cases[i].name);
    }
}

/* A classifier head of zeros passes no gradient back. To an audit, that looks just like a cheater's
   model that is certain of every label. */
Test(zeros, behind_a_head_of_zeros_cause_replays_of_shards_only)
{
    const struct noticed honest =
        task_audit("head of zeros", (struct task){.graph.zero_head = true});
    cr_assert_gt(honest.shards, 0.5);
    cr_assert_lt(honest.segments, SELDOM);
}

Test(zeros, of_black_pixels_reach_the_forward_pass_if_nothing_is_added_to_them)
{
    const struct noticed honest =
        task_audit("ReLUs, black", (struct task){.graph.body = GRAPH_CONVNET, .padded = true});
    cr_assert_gt(honest.segments, 0);
    cr_assert_lt(honest.segments, 0.5);
    cr_assert_lt(honest.shards, 0.5);
}

/* ---- liars ---- */

Test(zeros, of_a_forged_state_are_noticed_with_any_loss)
{
    static const char *const names[] = {"forged", "forged, logistic loss",
                                        "forged, an auxiliary loss", "forged, a penalty"};
    for (enum graph_loss loss = 0; loss <= GRAPH_PENALTY; loss++) {
        const struct noticed liar = task_audit(
            names[loss], (struct task){.graph.loss = loss, .padded = true, .forged = true});
        cr_assert_gt(liar.segments, 0.8, "%s", names[loss]);
        cr_assert_gt(liar.shards, 0.8, "%s", names[loss]);
    }
}

/* A segment's check for zeros covers the work up to the first output, normally the loss. But a
   buyer may send any program, even one whose first output is an input or precedes the work. */
Test(zeros, are_noticed_behind_a_first_output_that_is_no_loss)
{
    const struct task task = {.graph.loss = GRAPH_PENALTY, .forged = true};
    struct gm_program *program = graph_program(&task.graph, SAMPLES);
    uint32_t n = 0;
    while (program->nodes[n].op != GM_OP_MSE)
        n++;
    program->nodes[n].commit |= 1;
    program->outputs[0].value = program->nodes[n].output_first;
    cr_assert_gt(program_audit("forged, an early output", &task, program).segments, 0.8);
    program->outputs[0].value = 0;
    cr_assert_gt(program_audit("forged, an input as output", &task, program).segments, 0.8);
    gm_program_free(program);
}

/* Either an audited tile proves the lie, or the audit finds mostly zeros and asks for a replay. */
Test(zeros, after_a_huge_embedding_are_noticed)
{
    const struct noticed liar =
        task_audit("drowned", (struct task){.padded = true, .drowns = true});
    cr_assert_gt(liar.proven + liar.shards, 0.8);
}

/* Nonzero biases hide the zeros, a limitation that docs/internals/audits.md states. The lie is in
   one of four tiles of the embedding, so audits still catch it sometimes. */
Test(zeros, after_a_huge_embedding_are_hidden_by_biases)
{
    const struct noticed liar = task_audit(
        "drowned, biased", (struct task){.padded = true, .drowns = true, .biased = true});
    cr_assert_gt(liar.proven, 0);
    cr_assert_lt(liar.shards, SELDOM, "the page can promise more");
}
