/* Writes a base model of any size with random bf16 weights, in a few MB of memory:

     random_base CONFIG FOLDER

   FOLDER gets config.json and model.safetensors. Matrices are uniform with the standard deviation
   that the config asks for; norms are one and biases zero. The same config gives the same file. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "training/model/weights.h"

enum { PART = 1 << 19 };

/* Fills `count` bf16 values of a parameter, four from each step of a xorshift generator. */
static void param_values_fill(const struct gm_param *param, uint64_t *state, uint16_t *out,
                              uint64_t count)
{
    const bool random = param->init == GM_INIT_NORMAL || param->init == GM_INIT_UNIFORM;
    const double bound = param->init == GM_INIT_NORMAL ? 1.732 * param->scale : param->scale;
    const float factor = random ? (float)(bound / 32768) : 0;
    const float middle = param->init == GM_INIT_ONE ? 1 : 0;
    for (uint64_t i = 0; i < count; i += 4) {
        *state ^= *state << 13;
        *state ^= *state >> 7;
        *state ^= *state << 17;
        for (uint64_t j = 0; j < 4; j++) {
            const float value = middle + (factor * (float)(int16_t)(*state >> (16 * j)));
            uint32_t bits;
            memcpy(&bits, &value, sizeof bits);
            out[i + j] = (uint16_t)(bits >> 16);
        }
    }
}

static enum gm_status params_write(const struct gm_model *model,
                                   struct gm_safetensors_writer *writer, struct gm_error *err)
{
    static uint16_t part[PART];
    uint64_t state = 0x9e3779b97f4a7c15;
    for (uint32_t i = 0; i < model->param_count; i++) {
        for (uint64_t left = gm_tensor_count(&model->params[i].desc); left > 0;) {
            const uint64_t count = left < PART ? left : PART;
            param_values_fill(&model->params[i], &state, part, count);
            GM_TRY(gm_safetensors_writer_write(writer, part, count * sizeof *part, err));
            left -= count;
        }
    }
    return GM_OK;
}

static enum gm_status base_write(struct gm_model *model, const char *folder, struct gm_error *err)
{
    char path[4096];
    struct gm_safetensors_writer *writer;
    const struct gm_bytes config = {(const uint8_t *)model->config_text,
                                    strlen(model->config_text)};
    GM_TRY(gm_dir_make(folder, 0755, err));
    (void)snprintf(path, sizeof path, "%s/config.json", folder);
    GM_TRY(gm_file_write(path, 0644, config, err));
    for (uint32_t i = 0; i < model->param_count; i++) {
        struct gm_tensor_desc *desc = &model->params[i].desc;
        const uint64_t experts = model->params[i].experts;
        desc->dtype = GM_DTYPE_BF16;
        if (experts > 0)
            *desc = gm_tensor_desc_make(
                desc->dtype, 3, (uint64_t[]){experts, desc->dims[0] / experts, desc->dims[1]});
    }
    (void)snprintf(path, sizeof path, "%s/model.safetensors", folder);
    GM_TRY(gm_weights_writer_new(model, path, &writer, err));
    const enum gm_status status = params_write(model, writer, err);
    if (status == GM_OK)
        return gm_safetensors_writer_commit(writer, err);
    gm_safetensors_writer_discard(writer);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_model *model = NULL;
    enum gm_status status = argc == 3
                                ? gm_model_load(argv[1], true, &model, &err)
                                : gm_error_set(&err, GM_USAGE, "usage: random_base CONFIG FOLDER");
    if (model != NULL)
        status = base_write(model, argv[2], &err);
    gm_model_free(model);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status != GM_OK;
}
