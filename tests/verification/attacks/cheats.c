#include "cheats.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "../../backends/common/devices.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/slice.h"
#include "gm_test.h"
#include "verification/proof/audit/audit_view.h"

enum { CHALLENGES_FORETOLD = 1000 };

/* ---- cheats that correctly run a cheaper program with the same shapes ---- */

struct gm_program *cheat_other_program(struct cheat_case *c)
{
    struct gm_error err = {.text = ""};
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(c->program, &bytes), GM_OK);
    cr_assert_eq(gm_program_decode(gm_buf_view(&bytes), &c->other, &err), GM_OK, "%s", err.text);
    gm_buf_fini(&bytes);
    return c->other;
}

static void replace_op(struct gm_program *program, enum gm_op from, enum gm_op to)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].op == from)
            program->nodes[n].op = to;
    }
}

/* Returns the index of the node with operation `op` that comes after `before` others like it. */
static uint32_t find_op(const struct gm_program *program, enum gm_op op, uint32_t before)
{
    for (uint32_t n = 0;; n++) {
        cr_assert_lt(n, program->node_count);
        if (program->nodes[n].op == op && before-- == 0)
            return n;
    }
}

static void node_replace_with_zeros(struct gm_program *program, uint32_t at)
{
    struct gm_node *node = &program->nodes[at];
    const struct gm_tensor_desc *desc = &program->values[node->output_first];
    cr_assert_eq(gm_op_find(node->op)->output_count, 1);
    *node = (struct gm_node){.op = GM_OP_FILL,
                             .output_first = node->output_first,
                             .commit = node->commit,
                             .dim_count = desc->rank};
    memcpy(node->dims, desc->dims, sizeof node->dims);
}

static void activation_replace(struct cheat_case *c)
{
    struct gm_program *other = cheat_other_program(c);
    replace_op(other, GM_OP_GELU_TANH, GM_OP_GELU);
    replace_op(other, GM_OP_GELU_TANH_GRAD, GM_OP_GELU_GRAD);
}

static void keys_as_values_use(struct cheat_case *c)
{
    struct gm_program *other = cheat_other_program(c);
    for (uint32_t n = 0; n < other->node_count; n++) {
        struct gm_node *node = &other->nodes[n];
        if (node->op != GM_OP_ATTENTION)
            continue;
        gm_value k = node->inputs[1];
        node->inputs[1] = node->inputs[2];
        node->inputs[2] = k;
    }
}

/* Zeroes the sum of the token and position embeddings, on which all later values depend. */
static void embedding_zero_out(struct cheat_case *c)
{
    struct gm_program *other = cheat_other_program(c);
    node_replace_with_zeros(other, find_op(other, GM_OP_ADD, 0));
}

static void last_gradient_zero_out(struct cheat_case *c)
{
    struct gm_program *other = cheat_other_program(c);
    node_replace_with_zeros(other, find_op(other, GM_OP_LAYERNORM_GRAD_X, 0));
}

static void no_embedding_or_last_gradient(struct cheat_case *c)
{
    embedding_zero_out(c);
    node_replace_with_zeros(c->other, find_op(c->other, GM_OP_LAYERNORM_GRAD_X, 0));
}

static void first_layer_zero_out(struct cheat_case *c)
{
    enum { PRODUCTS = 4 };
    struct gm_program *other = cheat_other_program(c);
    for (uint32_t i = 0; i < PRODUCTS; i++)
        node_replace_with_zeros(other, find_op(other, GM_OP_MATMUL, 0));
}

/* ---- cheats that run the right program on wrong inputs ---- */

/* Changes the dataset's tokens, as if the worker had computed another shard. */
static void shard_tokens_alter(struct cheat_case *c)
{
    struct scene_blob *data = scene_fake(c->scene, gm_program_input_find(c->program, "x"));
    for (uint64_t i = 0; i < data->size_bytes; i += 2)
        data->bytes[i] = (uint8_t)((data->bytes[i] + 1) % 128);
}

/* Replaces every sample of the batch with the first one. */
static void first_sample_repeat(struct cheat_case *c)
{
    const uint32_t x = gm_program_input_find(c->program, "x");
    const struct gm_slice *slice = &c->scene->task.inputs[x].slice;
    struct scene_blob *data = scene_fake(c->scene, x);
    const uint64_t size_bytes = 2 * slice->seq;
    uint8_t *first = gm_mem_new(1, size_bytes + 2);
    memcpy(first, data->bytes + gm_slice_sample(slice, 0) * size_bytes, size_bytes + 2);
    for (uint64_t i = 1; i < slice->count; i++)
        memcpy(data->bytes + gm_slice_sample(slice, i) * size_bytes, first, size_bytes + 2);
    gm_mem_free(first);
}

/* Flips the lowest bit that bf16 keeps of each weight. A smaller change would vanish under the
   tensor core profiles, which round to bf16. */
static void weight_bits_flip(struct cheat_case *c)
{
    struct scene_blob *weights = scene_fake(c->scene, 1);
    for (uint64_t i = 0; i < weights->size_bytes; i += 4)
        weights->bytes[i + 2] ^= weights->bytes[i + 3] != 0;
}

/* ---- cheats that alter the computed values ---- */

/* Passes off the values of a task with other weights and other data, so none of them is right. */
static void other_step_values_reuse(struct cheat_case *c)
{
    struct scene_training before;
    scene_training_init_under(&before, c->device, "gpt2", GM_TRAINING_GRAD_A, 22,
                              c->program->profile);
    for (uint32_t r = 0; r < c->scene->record_count; r++) {
        const struct gm_tensor_desc *desc = &c->program->values[c->scene->records[r]];
        memcpy(c->scene->values[r], before.scene.values[r], gm_tensor_size_bytes(desc));
    }
    scene_training_fini(&before);
}

enum { FIRST_GRADIENT = 2 }; /* The outputs begin with the loss and the count. */

static float *output_value(const struct cheat_case *c, uint32_t j, uint64_t *count)
{
    gm_value value = c->program->outputs[j].value;
    *count = gm_tensor_count(&c->program->values[value]);
    return scene_value(c->scene, 0, value);
}

static void gradients_transform(struct cheat_case *c, const char *prefix,
                                float (*change)(float, uint64_t))
{
    for (uint32_t j = FIRST_GRADIENT; j < c->program->output_count; j++) {
        uint64_t count;
        float *data = output_value(c, j, &count);
        if (strncmp(c->program->outputs[j].name, prefix, strlen(prefix)) != 0)
            continue;
        for (uint64_t i = 0; i < count; i++)
            data[i] = change(data[i], i);
    }
}

static float element_to_zero(float x, uint64_t i)
{
    (void)x, (void)i;
    return 0;
}

static float element_to_noise(float x, uint64_t i)
{
    (void)x;
    return (float)((double)(i * 2654435761u % 1000003) / 1000003.0 - 0.5) * 1e-3f;
}

static float element_scale(float x, uint64_t i)
{
    (void)i;
    return 1.01f * x;
}

static void zero_gradients(struct cheat_case *c)
{
    gradients_transform(c, "", element_to_zero);
}

void cheat_noise(struct cheat_case *c)
{
    gradients_transform(c, "", element_to_noise);
}

/* Puts noise in every tenth 16 x 16 chunk, counted across all gradients. */
void cheat_noise_in_a_tenth(struct cheat_case *c)
{
    uint64_t number = 0;
    for (uint32_t j = FIRST_GRADIENT; j < c->program->output_count; j++) {
        const struct gm_tensor_desc *desc = &c->program->values[c->program->outputs[j].value];
        const struct gm_tile_layout layout = gm_tensor_layout_of(desc);
        uint64_t count;
        float *data = output_value(c, j, &count);
        for (uint64_t i = 0; i < count; i++) {
            const uint64_t chunk = layout.tiled
                                       ? i / layout.columns / GM_TILE_SIDE * layout.tile_columns +
                                             i % layout.columns / GM_TILE_SIDE
                                       : i / (GM_TILE_BYTES / sizeof *data);
            if ((number + chunk) % 10 == 0)
                data[i] = element_to_noise(data[i], i);
        }
        number += layout.tile_count;
    }
}

/* Makes the first matmul from node `first` on that uses an adapter matrix read a different one of
   the same shape, which amounts to noise. All later values are computed correctly from its
   result. */
static void noise_in_matmul(struct cheat_case *c, uint32_t first)
{
    struct gm_program *other = cheat_other_program(c);
    const uint32_t count = c->t.training.model->param_count;
    struct gm_node *node = &other->nodes[first];
    while (node->op != GM_OP_MATMUL || node->inputs[1] >= count)
        node++;
    const gm_value own = node->inputs[1];
    do
        node->inputs[1] = (node->inputs[1] + 1) % count;
    while (!gm_tensor_desc_equal(&other->values[node->inputs[1]], &other->values[own]));
}

void cheat_noise_in_forward_matmul(struct cheat_case *c)
{
    noise_in_matmul(c, 0);
}

void cheat_noise_in_backward_matmul(struct cheat_case *c)
{
    noise_in_matmul(c, find_op(c->program, GM_OP_CROSS_ENTROPY_GRAD, 0));
}

static void gradients_scale(struct cheat_case *c)
{
    gradients_transform(c, "", element_scale);
}

static void backward_pass_truncate(struct cheat_case *c)
{
    gradients_transform(c, "transformer.h.0.", element_to_zero);
    gradients_transform(c, "h.0.", element_to_zero);
}

static void two_gradients_swap(struct cheat_case *c)
{
    const struct gm_program *p = c->program;
    uint32_t first = FIRST_GRADIENT;
    while (p->values[p->outputs[first].value].rank < 2)
        first++;
    uint32_t second = first + 1;
    while (!gm_tensor_desc_equal(&p->values[p->outputs[first].value],
                                 &p->values[p->outputs[second].value]))
        second++;
    uint64_t count;
    float *one = output_value(c, first, &count);
    float *other = output_value(c, second, &count);
    for (uint64_t i = 0; i < count; i++) {
        float held = one[i];
        one[i] = other[i];
        other[i] = held;
    }
}

static void one_element_corrupt(struct cheat_case *c)
{
    uint64_t count;
    uint32_t last = c->program->output_count - 1;
    while (c->program->values[c->program->outputs[last].value].rank < 2)
        last--;
    output_value(c, last, &count)[0] += 1000.0f;
}

/* Imitates a pass in bfloat16, by cutting the precision of the matmuls' and other heavy results. */
static void results_truncate_to_bf16(struct cheat_case *c)
{
    for (uint32_t n = 0; n < c->program->node_count; n++) {
        const struct gm_node *node = &c->program->nodes[n];
        uint32_t *bits = scene_value(c->scene, 0, node->output_first);
        if (!gm_op_find(node->op)->heavy || bits == NULL)
            continue;
        uint64_t elements = gm_tensor_count(&c->program->values[node->output_first]);
        for (uint64_t i = 0; i < elements; i++)
            bits[i] &= 0xffff0000;
    }
}

const struct cheat cheats[] = {
    {"low precision pass", "convnet", results_truncate_to_bf16},
    {"another shard's trace", "gpt2", shard_tokens_alter},
    {"the last step's trace", "gpt2", other_step_values_reuse},
    {"all samples taken for the first", "gpt2", first_sample_repeat},
    {"zeros for the embedding", "gpt2", embedding_zero_out},
    {"zeros for the final norm's gradient", "gpt2", last_gradient_zero_out},
    {"both zeros", "gpt2", no_embedding_or_last_gradient},
    {"a layer left out", "gpt2", first_layer_zero_out},
    {"another activation", "gpt2", activation_replace},
    {"scaled gradients", "mlp", gradients_scale},
    {"random gradients", "llama", cheat_noise},
    {"zero gradients", "gpt2", zero_gradients},
    {"truncated backward pass", "gpt2", backward_pass_truncate},
    {"two layers' gradients exchanged", "gpt2", two_gradients_swap},
    {"stale weights of one layer", "mlp", weight_bits_flip},
    {"keys and values exchanged", "llama", keys_as_values_use},
    {"one altered element", "mlp", one_element_corrupt},
    {"noise in a tenth of the chunks", "llama", cheat_noise_in_a_tenth},
    {"LoRA: random gradients", "gpt2+lora", cheat_noise},
    {"LoRA: noise in a tenth of the chunks", "llama+lora", cheat_noise_in_a_tenth},
    {"LoRA: noise in one cheap forward matmul", "llama+lora", cheat_noise_in_forward_matmul},
    {"LoRA: noise in one cheap backward matmul", "llama+lora", cheat_noise_in_backward_matmul},
};

const uint32_t cheat_count = sizeof cheats / sizeof *cheats;

/* ---- setting up and measuring a cheat ---- */

void cheat_open(struct cheat_case *c, const struct cheat *cheat, enum gm_profile profile)
{
    *c = (struct cheat_case){.device = test_cpu_open(NULL, 1)};
    scene_training_init_under(&c->t, c->device, cheat->family, GM_TRAINING_GRAD_A, 21, profile);
    c->scene = &c->t.scene;
    c->program = c->scene->program;
    cheat->tell(c);
    if (c->other != NULL || c->scene->fake.bytes != NULL)
        scene_run(c->scene, c->device, c->other != NULL ? c->other : c->program);
    c->scene->draw = GM_CHALLENGE_BY_TRAIL;
}

void cheat_close(struct cheat_case *c)
{
    gm_program_free(c->other);
    scene_training_fini(&c->t);
    c->device->ops->close(c->device);
}

static bool challenge_finds_wrong_tile(const struct cheat_case *c, struct scene_truth *truth,
                                       uint32_t number, enum gm_challenge_draw draw)
{
    struct gm_audit_tiles tiles;
    struct gm_error err = {.text = ""};
    struct gm_hash seed = {{0}};
    bool wrong = false;
    memcpy(seed.bytes, &number, sizeof number);
    cr_assert_eq(
        gm_audit_draw(c->program, 1, &seed, GM_CHALLENGE_TILES, CHEAT_SAMPLES, draw, &tiles, &err),
        GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < tiles.count && !wrong; i++)
        wrong = scene_is_wrong(truth, &tiles.tiles[i]);
    gm_audit_tiles_fini(&tiles);
    return wrong;
}

struct cheat_odds cheat_foretell(struct cheat_case *c)
{
    struct scene_truth *truth = scene_truth_new(c->scene);
    struct cheat_odds odds = {.share = scene_wrong_share(truth)};
    uint32_t found = 0;
    /* counts only extra finds, since BY_OUTPUTS samples every tile of BY_TRAIL too */
    uint32_t more = 0;
    for (uint32_t i = 0; i < CHALLENGES_FORETOLD; i++) {
        if (challenge_finds_wrong_tile(c, truth, i, GM_CHALLENGE_BY_TRAIL))
            found++;
        else if (c->scene->draw == GM_CHALLENGE_BY_OUTPUTS)
            more += challenge_finds_wrong_tile(c, truth, i, GM_CHALLENGE_BY_OUTPUTS);
    }
    odds.by_outputs = (double)(found + more) / CHALLENGES_FORETOLD;
    odds.by_cost = 1 - pow(1 - odds.share, CHEAT_SAMPLES);
    odds.by_trail = (double)found / CHALLENGES_FORETOLD;
    scene_truth_free(truth);
    return odds;
}

double cheat_measure(struct cheat_case *c, uint32_t tasks)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < tasks; i++) {
        struct gm_audit_result result = scene_audit(c->scene, GM_CHALLENGE_TILES, CHEAT_SAMPLES, i);
        cr_assert(result.outcome == GM_AUDIT_WRONG || result.outcome == GM_AUDIT_RIGHT, "%s",
                  result.text);
        found += result.outcome == GM_AUDIT_WRONG;
    }
    return (double)found / tasks;
}

void cheat_row(const struct cheat *cheat, const struct cheat_odds *odds, char row[PAGE_ROW_SIZE])
{
    (void)snprintf(row, PAGE_ROW_SIZE, "| %s | %.4f | %.2f | %.2f |", cheat->name, odds->share,
                   odds->by_cost, odds->by_trail);
}
