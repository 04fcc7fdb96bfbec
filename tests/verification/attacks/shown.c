#include "shown.h"

#include <stdlib.h>
#include <string.h>

enum { SAMPLES = 8 };

void shown_init(struct shown *shown, const struct gm_audit_view *view, uint64_t iterations,
                uint32_t challenges)
{
    *shown = (struct shown){.view = view, .iterations = iterations};
    shown->values = calloc((size_t)challenges * iterations, view->program->value_count);
}

void shown_fini(struct shown *shown)
{
    free(shown->values);
}

static uint8_t *values_of(const struct shown *shown, uint32_t number, uint64_t iteration)
{
    return shown->values +
           (number * shown->iterations + iteration) * shown->view->program->value_count;
}

static bool is_committed(const struct gm_audit_view *view, gm_value value)
{
    const uint32_t node = view->producers[value];
    return gm_audit_committed(view->program, node, value - view->program->nodes[node].output_first);
}

/* Marks `value` as exposed by a sampled tile. The unhashed values that it is computed from are
   marked too, since the auditor recomputes them. */
static void exposed_mark(const struct gm_audit_view *view, uint8_t *values, gm_value value,
                         uint8_t what)
{
    const struct gm_program *program = view->program;
    const struct gm_node *node = &program->nodes[view->producers[value]];
    if ((values[value] & what) == what)
        return;
    values[value] |= what;
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (node->inputs[i] >= program->input_count && !is_committed(view, node->inputs[i]))
            exposed_mark(view, values, node->inputs[i], what);
    }
}

enum gm_status shown_draw(struct shown *shown, uint32_t number, enum gm_challenge_kind kind,
                          enum gm_challenge_draw draw, struct gm_error *err)
{
    const struct gm_program *program = shown->view->program;
    struct gm_audit_tiles tiles;
    struct gm_hash seed = {{0}};
    memcpy(seed.bytes, &number, sizeof number);
    GM_TRY(gm_audit_draw(program, shown->iterations, &seed, kind, SAMPLES, draw, &tiles, err));
    for (uint32_t i = 0; i < tiles.count; i++) {
        const struct gm_audit_tile *tile = &tiles.tiles[i];
        gm_value value = program->nodes[tile->node].output_first + tile->output;
        bool first = tile->chunk * 2 < gm_tensor_layout_of(&program->values[value]).tile_count;
        exposed_mark(shown->view, values_of(shown, number, tile->iteration), value,
                     first ? SHOWS_WHOLE | SHOWS_HALF : SHOWS_WHOLE);
    }
    gm_audit_tiles_fini(&tiles);
    return GM_OK;
}

bool shown_exposes_lies(const struct shown *shown, uint32_t number, const struct idle_lie *lies,
                        uint32_t count, uint8_t extent)
{
    for (uint32_t i = 0; i < count; i++) {
        if ((values_of(shown, number, lies[i].iteration)[lies[i].value] & extent) != 0)
            return true;
    }
    return false;
}

#define GPT2(vocab, embd, layers, heads)                                                           \
    "{\"model_type\":\"gpt2\",\"vocab_size\":" #vocab ",\"n_positions\":1024,\"n_embd\":" #embd    \
    ",\"n_layer\":" #layers ",\"n_head\":" #heads ",\"activation_function\":\"gelu_new\","         \
    "\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0}"

struct gm_training_setup realistic_model_setup(uint32_t number)
{
    static const struct {
        const char *name, *config;
        uint64_t batch, seq;
    } models[PEOPLES_MODELS] = {
        {"GPT 6 x 384", GPT2(256, 384, 6, 6), 8, 128},
        {"GPT-2 124M", GPT2(50257, 768, 12, 12), 4, 512},
        {"SmolLM2-135M",
         "{\"model_type\":\"llama\",\"hidden_size\":576,\"intermediate_size\":1536,"
         "\"num_hidden_layers\":30,\"num_attention_heads\":9,\"num_key_value_heads\":3,"
         "\"vocab_size\":49152,\"max_position_embeddings\":8192,\"tie_word_embeddings\":true,"
         "\"rms_norm_eps\":1e-5,\"rope_theta\":100000,\"hidden_act\":\"silu\"}",
         4, 512},
    };
    struct gm_training_setup setup = gm_training_setups[0];
    setup.name = models[number].name;
    setup.config = models[number].config;
    setup.batch = models[number].batch;
    setup.seq = models[number].seq;
    return setup;
}
