/* A model with an adapter must give the same logits whether or not its merged layers fit in the
   device's memory. */
#include "gm_test.h"

#include <string.h>

#include "devices.h"
#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "training/conformance/draw.h"
#include "training/model/adapter.h"
#include "training/model/safetensors/safetensors.h"
#include "training/trainer/generate/token_writer.h"

#define MUST(call) cr_assert_eq(call, GM_OK, "%s", err.text)

enum { VOCAB = 40, WINDOW = 8 };

static void weights_write(const struct gm_model *model, const char *path)
{
    struct gm_safetensors_writer *writer;
    struct gm_draw draw = {.seed = model->param_count};
    struct gm_error err = {0};
    MUST(gm_weights_writer_new(model, path, &writer, &err));
    for (uint32_t i = 0; i < model->param_count; i++) {
        const uint64_t size_bytes = gm_tensor_size_bytes(&model->params[i].desc);
        const uint16_t small = model->params[i].desc.dtype == GM_DTYPE_F16 ? 0x2c00 : 0x3c00;
        uint16_t *halves = gm_mem_new(size_bytes, 1);
        cr_assert_not_null(halves);
        for (uint64_t j = 0; j < size_bytes / 2; j++)
            halves[j] = (uint16_t)((gm_draw_u32(&draw) & 0x81ff) | small);
        MUST(gm_safetensors_writer_write(writer, halves, size_bytes, &err));
        gm_mem_free(halves);
    }
    MUST(gm_safetensors_writer_commit(writer, &err));
}

/* Writes a base model and an adapter for all its linear layers. Returns the size in bytes of those
   layers once they are merged. */
static uint64_t models_write(struct gm_folder *base, struct gm_folder *tuned, const char *config,
                             enum gm_dtype dtype)
{
    struct gm_model *model, *adapted;
    struct gm_adapter adapter;
    struct gm_error err = {0};
    uint64_t merged_bytes = 0;
    char *text;
    gm_folder_write(base, "config.json", config, strlen(config));
    MUST(gm_model_load(gm_folder_path(base, "config.json"), true, &model, &err));
    MUST(gm_adapter_init(&adapter, model, &err));
    adapter.rank = 3;
    adapter.alpha = 7;
    for (uint32_t i = 0; i < model->param_count; i++) {
        struct gm_param *param = &model->params[i];
        adapter.beside[i] = gm_adapter_fits(model, param);
        merged_bytes += adapter.beside[i] ? gm_tensor_size_bytes(&param->desc) : 0;
        param->desc.dtype = dtype;
    }
    weights_write(model, gm_folder_path(base, "model.safetensors"));
    MUST(gm_adapter_write(&adapter, model, base->path, NULL, &text, &err));
    gm_folder_write(tuned, gm_adapter_config_file, text, strlen(text));
    MUST(gm_model_adapt(model, &adapter, text, &adapted, &err));
    weights_write(adapted, gm_folder_path(tuned, gm_adapter_weights_file));
    gm_adapter_fini(&adapter);
    gm_model_free(adapted);
    return merged_bytes;
}

/* Stores the logits after a prompt in out[0], and after one more token in out[1]. Closes the
   device. */
static void logits_make(const char *path, struct gm_device *device, float out[2][VOCAB])
{
    static const uint32_t tokens[] = {7, 31, 2, 19};
    struct gm_writer writer;
    struct gm_sampler sampler;
    struct gm_error err = {0};
    MUST(gm_writer_open(path, NULL, WINDOW, device, &writer, &err));
    MUST(gm_sampler_init(&sampler, VOCAB, 0, 0, 0, &err));
    for (uint32_t i = 0, next; i < 2; i++) {
        MUST(gm_writer_next(&writer, &sampler, tokens, 3 + i, i, &next, &err));
        memcpy(out[i], writer.logits, sizeof out[i]);
    }
    gm_sampler_fini(&sampler);
    gm_writer_close(&writer);
    device->ops->close(device);
}

static void model_check(const char *config, enum gm_dtype dtype)
{
    struct gm_folder base = gm_folder_new(), tuned = gm_folder_new();
    const uint64_t merged_bytes = models_write(&base, &tuned, config, dtype);
    struct test_devices devices;
    float wanted[2][VOCAB], found[2][VOCAB];
    logits_make(tuned.path, test_cpu_open(NULL, 1), wanted);
    logits_make(base.path, test_cpu_open(NULL, 1), found);
    cr_assert(memcmp((const uint8_t *)found, (const uint8_t *)wanted, sizeof found) != 0);
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        logits_make(tuned.path, test_device_open_limited(&devices.devices[i], merged_bytes), found);
        cr_assert_arr_eq(found, wanted, sizeof found, "%s", test_device_text(&devices.devices[i]));
    }
    gm_folder_free(&tuned);
    gm_folder_free(&base);
}

Test(late_merge, llama_in_bf16)
{
    model_check("{\"model_type\": \"llama\", \"vocab_size\": 40, \"hidden_size\": 128,"
                " \"intermediate_size\": 203, \"num_hidden_layers\": 6,"
                " \"num_attention_heads\": 2, \"max_position_embeddings\": 8}",
                GM_DTYPE_BF16);
}

Test(late_merge, gpt2_in_f16)
{
    model_check("{\"model_type\": \"gpt2\", \"vocab_size\": 40, \"n_embd\": 102, \"n_layer\": 10,"
                " \"n_head\": 2, \"n_positions\": 8}",
                GM_DTYPE_F16);
}

/* Computes the logits after a long prompt, and returns false if memory runs out. Closes the
   device. */
static bool long_text_run(const char *path, struct gm_device *device, float out[VOCAB])
{
    enum { COUNT = 33 };
    static const uint32_t tokens[COUNT] = {7, 31, 2, 19};
    struct gm_writer writer;
    struct gm_sampler sampler;
    struct gm_error err = {0};
    uint32_t next;
    MUST(gm_writer_open(path, NULL, 0, device, &writer, &err));
    MUST(gm_sampler_init(&sampler, VOCAB, 0, 0, 0, &err));
    const enum gm_status status = gm_writer_next(&writer, &sampler, tokens, COUNT, 0, &next, &err);
    cr_assert(status == GM_OK || status == GM_LIMIT, "%s", err.text);
    memcpy(out, writer.logits, VOCAB * sizeof *out);
    gm_sampler_fini(&sampler);
    gm_writer_close(&writer);
    device->ops->close(device);
    return status == GM_OK;
}

Test(late_merge, a_text_that_fits_some_memory_fits_any_more)
{
    struct gm_folder base = gm_folder_new(), tuned = gm_folder_new();
    const uint64_t merged_bytes =
        models_write(&base, &tuned,
                     "{\"model_type\": \"llama\", \"vocab_size\": 40, \"hidden_size\": 128,"
                     " \"intermediate_size\": 203, \"num_hidden_layers\": 6,"
                     " \"num_attention_heads\": 2, \"max_position_embeddings\": 200}",
                     GM_DTYPE_BF16);
    struct test_devices devices;
    float wanted[VOCAB], found[VOCAB];
    bool fitted = false;
    test_devices_cpu(&devices);
    cr_assert(long_text_run(tuned.path, test_cpu_open(NULL, 1), wanted));
    for (uint64_t tenths = 8; tenths <= 16; tenths++) {
        const bool fits =
            long_text_run(tuned.path,
                          test_device_open_limited(&devices.devices[devices.count - 1],
                                                   merged_bytes / 10 * tenths),
                          found);
        cr_assert(fits || (!fitted && tenths < 14), "%u tenths", (unsigned)tenths);
        if (fits)
            cr_assert_arr_eq(found, wanted, sizeof found);
        fitted = fits;
    }
    gm_folder_free(&tuned);
    gm_folder_free(&base);
}
