/* Tests a base model that is quantized while it is read. It must get the dtypes that its config
   predicts, and a worker must derive the same tensors from its own copy of the published model. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/trust/merkle/root.h"
#include "gm_folder.h"
#include "training/model/local_weights.h"
#include "training/model/weights.h"

/* attn.c_proj is square, and the rows of mlp.c_proj are whole blocks of Q8_0 but not of NF4. */
static const char gpt2[] = "{\"model_type\": \"gpt2\", \"dtype\": \"bfloat16\", \"n_layer\": 1,"
                           " \"n_head\": 2, \"n_embd\": 64, \"n_inner\": 96, \"n_positions\": 8,"
                           " \"vocab_size\": 40}";
enum { WEIGHTS_MAX = 64 * 192 };

static struct gm_model *model_make(enum gm_dtype quantize)
{
    struct gm_json *doc;
    struct gm_model *model;
    const struct gm_bytes text = {(const uint8_t *)gpt2, sizeof gpt2 - 1};
    cr_assert_eq(gm_json_parse("config.json", text, &doc, NULL), GM_OK);
    cr_assert_eq(gm_model_new(doc, true, &model, NULL), GM_OK);
    gm_json_free(doc);
    model->quantize = quantize;
    return model;
}

static void base_write(const char *path, uint16_t first_weight)
{
    static uint16_t values[WEIGHTS_MAX];
    struct gm_safetensors_writer *writer;
    struct gm_model *model = model_make(0);
    for (uint32_t i = 0; i < WEIGHTS_MAX; i++)
        values[i] = (uint16_t)((0x3c00 + (i * i % 509)) | (i % 3 == 0 ? 0x8000 : 0));
    values[0] = first_weight;
    for (uint32_t i = 0; i < model->param_count; i++)
        model->params[i].desc.dtype = GM_DTYPE_BF16;
    cr_assert_eq(gm_weights_writer_new(model, path, &writer, NULL), GM_OK);
    for (uint32_t i = 0; i < model->param_count; i++) {
        const uint64_t size_bytes = gm_tensor_size_bytes(&model->params[i].desc);
        cr_assert_eq(gm_safetensors_writer_write(writer, values, size_bytes, NULL), GM_OK);
    }
    cr_assert_eq(gm_safetensors_writer_commit(writer, NULL), GM_OK);
    gm_model_free(model);
}

static void local_weights_check(const char *folder, const struct gm_weights *weights,
                                uint32_t index)
{
    static uint8_t imported[4 * WEIGHTS_MAX];
    static uint8_t found[4 * WEIGHTS_MAX];
    const struct gm_param *param = &weights->model->params[index];
    const struct gm_tensor_sink sink = gm_tensor_sink_memory(found);
    struct gm_input input = {.frozen = true, .desc = param->desc};
    struct gm_tile_layout layout;
    memcpy(input.name, param->name, sizeof param->name);
    cr_assert_eq(gm_weights_read(weights, index, imported, NULL), GM_OK);
    cr_assert_eq(gm_tensor_layout(&param->desc, &layout, NULL), GM_OK);
    const struct gm_hash root = gm_tensor_root(&layout, imported);
    cr_assert(gm_local_weights_read(folder, &input, &root, &sink), "%s", param->name);
    cr_assert_eq(memcmp(imported, found, layout.data_bytes), 0, "%s", param->name);
}

Test(quantize, the_config_foretells_the_types_and_a_worker_makes_the_same_tensors)
{
    struct gm_folder folder = gm_folder_new();
    setenv("HF_HUB_CACHE", gm_folder_path(&folder, "nothing"), 1);
    base_write(gm_folder_path(&folder, "model.safetensors"), 0);
    for (enum gm_dtype type = GM_DTYPE_NF4; type <= GM_DTYPE_Q8; type++) {
        struct gm_model *model = model_make(type);
        struct gm_model *expected = model_make(type);
        struct gm_weights *weights;
        uint32_t quantized = 0;
        cr_assert_eq(
            gm_weights_open(model, gm_folder_path(&folder, "model.safetensors"), &weights, NULL),
            GM_OK);
        gm_weights_keep_types(weights, model, false);
        gm_weights_expect_types(expected, false);
        for (uint32_t i = 0; i < model->param_count; i++) {
            cr_assert(gm_tensor_desc_equal(&model->params[i].desc, &expected->params[i].desc));
            cr_assert_eq(model->params[i].transposed, expected->params[i].transposed);
            quantized += model->params[i].desc.dtype == type;
            if (model->params[i].desc.dtype == type || !model->params[i].transposed)
                local_weights_check(folder.path, weights, i);
        }
        cr_assert_eq(quantized, type == GM_DTYPE_NF4 ? 3 : 4);
        gm_weights_close(weights);
        gm_model_free(expected);
        gm_model_free(model);
    }
    gm_folder_free(&folder);
}

Test(quantize, a_weight_that_is_nan_is_refused_by_its_tensors_name)
{
    static float values[WEIGHTS_MAX];
    static const char name[] = "transformer.h.0.attn.c_attn.weight";
    struct gm_folder folder = gm_folder_new();
    struct gm_model *model = model_make(GM_DTYPE_NF4);
    struct gm_weights *weights;
    struct gm_error err = {.status = GM_OK};
    base_write(gm_folder_path(&folder, "w"), 0x7fc0);
    cr_assert_eq(gm_weights_open(model, gm_folder_path(&folder, "w"), &weights, NULL), GM_OK);
    cr_assert_eq(gm_weights_read(weights, gm_model_param_find(model, name), values, &err),
                 GM_INVALID);
    cr_assert(strstr(err.text, name) != NULL && strstr(err.text, "NaN") != NULL, "%s", err.text);
    gm_weights_close(weights);
    gm_model_free(model);
    gm_folder_free(&folder);
}
