/* Reads a config.json by its family's table of fields, as transformers' config classes do. */
#include <inttypes.h>
#include <string.h>

#include "training/model/families/decoder.h"

/* The JSON object with the text model's fields, and its path in the document. */
struct source {
    const struct gm_json *doc;
    const json_t *object;
    const char *path;
    char at[GM_JSON_PATH_CHARS];
};

static const char *field_path(struct source *s, const char *field)
{
    return gm_json_path(s->at, s->path, field);
}

static enum gm_status sizes_check(struct source *s, struct gm_decoder *c, struct gm_error *err)
{
    const char *missing = c->hidden_size == 0               ? "hidden_size"
                          : c->intermediate_size == 0       ? "intermediate_size"
                          : c->num_hidden_layers == 0       ? "num_hidden_layers"
                          : c->num_attention_heads == 0     ? "num_attention_heads"
                          : c->vocab_size == 0              ? "vocab_size"
                          : c->max_position_embeddings == 0 ? "max_position_embeddings"
                                                            : NULL;
    if (missing != NULL)
        return gm_json_fail(s->doc, field_path(s, missing), GM_INVALID, err, "is missing");
    if (c->num_key_value_heads == 0)
        c->num_key_value_heads = c->num_attention_heads;
    if (c->num_attention_heads % c->num_key_value_heads != 0)
        return gm_json_fail(s->doc, field_path(s, "num_key_value_heads"), GM_INVALID, err,
                            "%" PRIu64 " does not divide num_attention_heads, %" PRIu64,
                            c->num_key_value_heads, c->num_attention_heads);
    if (c->head_dim == 0 && c->hidden_size % c->num_attention_heads != 0)
        return gm_json_fail(s->doc, field_path(s, "hidden_size"), GM_INVALID, err,
                            "%" PRIu64 " is not a multiple of num_attention_heads, %" PRIu64,
                            c->hidden_size, c->num_attention_heads);
    if (c->head_dim == 0)
        c->head_dim = c->hidden_size / c->num_attention_heads;
    if (c->head_dim % 2 != 0)
        return gm_json_fail(s->doc, field_path(s, "head_dim"), GM_INVALID, err,
                            "%" PRIu64 " is odd, and rotary positions turn pairs", c->head_dim);
    c->full_head_dim = c->head_dim;
    c->full_kv_heads = c->num_key_value_heads;
    return GM_OK;
}

/* ---- rotary positions ---- */

static enum gm_status rope_read(struct source *s, const struct gm_decoder *c, const json_t *node,
                                const char *field, struct gm_rotary *rope, struct gm_error *err)
{
    return gm_rotary_read(
        s->doc, json_is_null(node) ? NULL : node, node == NULL ? s->path : field_path(s, field),
        rope == &c->rope ? c->full_head_dim : c->head_dim, c->max_position_embeddings, rope, err);
}

/* Reads the RoPE settings. In a model with separate ones for full and sliding layers,
   "rope_parameters" has an entry for each type. Settings that name no type, as in older files,
   apply only to the full layers. */
static enum gm_status ropes_read(struct source *s, struct gm_decoder *c, struct gm_error *err)
{
    const json_t *all = c->rope_parameters;
    /* transformers reads the outer original length only for models with a single RoPE. */
    if (c->sliding_rope.rope_theta != 0)
        c->rope.outer_original = 0;
    const json_t *full = json_object_get(all, "full_attention");
    /* Proportional RoPE was only the default, which explicit settings replace. */
    if (full != NULL && c->rope.type == GM_ROTARY_PROPORTIONAL)
        c->rope = (struct gm_rotary){.rope_theta = c->rope.rope_theta};
    GM_TRY(rope_read(s, c, c->rope_scaling, "rope_scaling", &c->rope, err));
    const json_t *sliding = json_object_get(all, "sliding_attention");
    const size_t typed = (size_t)(full != NULL) + (size_t)(sliding != NULL);
    if (c->sliding_rope.rope_theta == 0)
        return rope_read(s, c, all, "rope_parameters", &c->rope, err);
    if (typed == 0 && json_object_size(all) > 0)
        gm_warn(s->doc->warnings,
                "config.json: rope_parameters names no type of layer, so transformers ignores it, "
                "but Gradmill applies it to the full layers; for both to agree, override it with "
                "the same settings under \"full_attention\"");
    if (typed == 0)
        GM_TRY(rope_read(s, c, all, "rope_parameters", &c->rope, err));
    else if (typed < json_object_size(all))
        return gm_json_fail(s->doc, field_path(s, "rope_parameters"), GM_INVALID, err,
                            "expected nothing beside \"full_attention\" and \"sliding_attention\"");
    GM_TRY(rope_read(s, c, full, "rope_parameters.full_attention", &c->rope, err));
    return rope_read(s, c, sliding, "rope_parameters.sliding_attention", &c->sliding_rope, err);
}

/* Marks the layers without RoPE: those with 0 in "no_rope_layers", or else every
   no_rope_layer_interval-th. */
static enum gm_status no_rope_layers_read(struct source *s, struct gm_decoder *c,
                                          struct gm_error *err)
{
    uint64_t has[GM_MODEL_LAYERS_MAX];
    const uint64_t interval = c->no_rope_layer_interval;
    size_t count = 0;
    if (c->no_rope_layers != NULL)
        GM_TRY(gm_json_read_u64s(s->doc, c->no_rope_layers, field_path(s, "no_rope_layers"),
                                 c->num_hidden_layers, GM_MODEL_LAYERS_MAX, 0, 1, has, &count,
                                 err));
    for (size_t i = 0; i < c->num_hidden_layers; i++)
        c->no_rope[i] = count > 0 ? has[i] == 0 : interval > 0 && (i + 1) % interval == 0;
    return GM_OK;
}

/* ---- types of layers ---- */

static bool is_full_by_default(const struct gm_decoder *c, size_t layer)
{
    /* SmolLM3 uses a sliding window in its layers without RoPE. */
    if (c->no_rope_layer_interval > 0)
        return !c->no_rope[layer];
    return layer < c->max_window_layers ||
           (c->full_interval > 0 && (layer + 1) % c->full_interval == 0);
}

static enum gm_status types_read(struct source *s, struct gm_decoder *c, struct gm_error *err)
{
    const char *other = c->mixer != NULL ? c->mixer->layer_type : "sliding_attention";
    if (c->mixer == NULL && c->sliding_window == 0 && c->sliding_rope.rope_theta == 0)
        return GM_OK; /* All layers use full attention. */
    if (c->layer_types != NULL && json_array_size(c->layer_types) < c->num_hidden_layers)
        return gm_json_fail(s->doc, field_path(s, "layer_types"), GM_INVALID, err,
                            "expected an array with a type for each of the %" PRIu64 " layers",
                            c->num_hidden_layers);
    for (size_t i = 0; i < c->num_hidden_layers; i++) {
        const char *name = json_string_value(json_array_get(c->layer_types, i));
        const bool full =
            name != NULL ? strcmp(name, "full_attention") == 0 : is_full_by_default(c, i);
        if (c->layer_types != NULL && (name == NULL || (!full && strcmp(name, other) != 0)))
            return gm_json_fail(
                s->doc, field_path(s, "layer_types"), GM_UNSUPPORTED, err,
                "the type of layer %zu is not supported (expected full_attention|%s)", i, other);
        c->types[i] = full ? GM_LAYER_FULL : c->mixer != NULL ? GM_LAYER_MIXER : GM_LAYER_SLIDING;
    }
    return GM_OK;
}

/* Marks the layers without experts: those in "mlp_only_layers", and all but every
   decoder_sparse_step-th. */
static enum gm_status mlp_only_layers_read(struct source *s, struct gm_decoder *c,
                                           struct gm_error *err)
{
    uint64_t listed[GM_MODEL_LAYERS_MAX];
    size_t count = 0;
    if (c->mlp_only_layers != NULL)
        GM_TRY(gm_json_read_u64s(s->doc, c->mlp_only_layers, field_path(s, "mlp_only_layers"), 0,
                                 GM_MODEL_LAYERS_MAX, 0, GM_MODEL_LAYERS_MAX - 1, listed, &count,
                                 err));
    for (size_t i = 0; i < c->num_hidden_layers; i++)
        c->mlp_only[i] = c->decoder_sparse_step > 0 && (i + 1) % c->decoder_sparse_step != 0;
    while (count > 0)
        c->mlp_only[listed[--count]] = true;
    return GM_OK;
}

/* ---- the whole config ---- */

/* Sets the value to 0 if the field is null, which for these fields means "none" rather than the
   default. */
static void null_field_clear(const struct source *s, const char *field, uint64_t *value)
{
    if (json_is_null(json_object_get(s->object, field)))
        *value = 0;
}

/* Reads "pad_token_id". A negative id counts from the vocabulary's end, and an id outside the
   vocabulary means no padding token. */
static void pad_token_read(const struct source *s, struct gm_decoder *c)
{
    const json_t *value = json_object_get(s->object, "pad_token_id");
    const json_int_t vocab = (json_int_t)c->vocab_size;
    json_int_t id = value == NULL ? (json_int_t)c->padding : json_integer_value(value);
    id += id < 0 ? vocab : 0;
    c->has_padding =
        (value == NULL ? c->has_padding : json_is_integer(value)) && id >= 0 && id < vocab;
    c->padding = c->has_padding ? (uint32_t)id : 0;
}

/* The top-level fields are read last, so their "tie_word_embeddings" overrides that of
   "text_config". */
static enum gm_status fields_read(struct source *s, const struct gm_decoder_kind *kind,
                                  struct gm_decoder *c, struct gm_error *err)
{
    if (kind->outer_fields == NULL)
        return gm_json_read(s->doc, s->object, "", kind->fields, kind->field_count, c, err);
    s->path = "text_config";
    s->object = json_object_get(s->doc->root, s->path);
    GM_TRY(gm_json_read(s->doc, s->object, s->path, kind->fields, kind->field_count, c, err));
    return gm_json_read(s->doc, s->doc->root, "", kind->outer_fields, kind->outer_field_count, c,
                        err);
}

enum gm_status gm_decoder_parse(const struct gm_json *doc, bool dropout_off, void *target,
                                struct gm_error *err)
{
    return gm_decoder_parse_as(gm_model_family_of(doc)->decoder, doc, dropout_off, target, err);
}

enum gm_status gm_decoder_parse_as(const struct gm_decoder_kind *kind, const struct gm_json *doc,
                                   bool dropout_off, struct gm_decoder *c, struct gm_error *err)
{
    struct source s = {.doc = doc, .object = doc->root, .path = ""};
    *c = kind->absent;
    c->names = c->names != NULL ? c->names : &gm_norms_before;
    c->hidden_act = c->hidden_act != 0 ? c->hidden_act : GM_ACTIVATION_SILU;
    c->rms_norm_eps = c->rms_norm_eps != 0 ? c->rms_norm_eps : 1e-6;
    c->initializer_range = 0.02;
    GM_TRY(fields_read(&s, kind, c, err));
    null_field_clear(&s, "num_key_value_heads", &c->num_key_value_heads);
    null_field_clear(&s, "sliding_window", &c->sliding_window);
    null_field_clear(&s, "hidden_size_per_layer_input", &c->hidden_size_per_layer_input);
    if (!c->use_sliding_window)
        c->sliding_window = 0;
    c->qkv_bias = c->qkv_bias || c->attention_bias;
    GM_TRY(sizes_check(&s, c, err));
    pad_token_read(&s, c);
    GM_TRY(no_rope_layers_read(&s, c, err));
    GM_TRY(types_read(&s, c, err));
    GM_TRY(mlp_only_layers_read(&s, c, err));
    if (kind->layers != NULL)
        GM_TRY(kind->layers(doc, s.path, c, err));
    GM_TRY(ropes_read(&s, c, err));
    GM_TRY(gm_decoder_experts_check(doc, s.path, c, err));
    c->mlp_only_layers = c->rope_scaling = c->rope_parameters = c->no_rope_layers = c->layer_types =
        NULL;
    GM_TRY(gm_dropout_check(doc, field_path(&s, "attention_dropout"), c->attention_dropout,
                            dropout_off, err));
    GM_TRY(gm_dropout_check(doc, field_path(&s, "resid_pdrop"), c->resid_pdrop, dropout_off, err));
    GM_TRY(gm_dropout_check(doc, field_path(&s, "embd_pdrop"), c->embd_pdrop, dropout_off, err));
    return kind->finish != NULL ? kind->finish(doc, s.path, c, err) : GM_OK;
}
