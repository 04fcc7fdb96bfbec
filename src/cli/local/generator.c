#include "cli/local/generator.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/plain_text.h"
#include "cli/hardware/device_notes.h"

enum { TOKENS_MAX = 1 << 24, BEFORE_MAX = 1 << 20 };

static enum gm_status temperature_read(const struct gm_args *args, float *out, struct gm_error *err)
{
    const char *text = gm_args_value(args, "--temperature");
    char *end = NULL;
    double value = strtod(text, &end);
    bool digits = strspn(text, "0123456789.eE+-") == strlen(text) && text[0] != '\0';
    if (!digits || *end != '\0' || !(value >= 0 && value <= 1000))
        return gm_error_set(err, GM_USAGE,
                            "--temperature: \"%s\": expected a number from 0 to 1000", text);
    *out = (float)value;
    return GM_OK;
}

void gm_generator_base_warn(const struct gm_pretrained *model)
{
    if (model->other_base)
        gm_plain_print(stderr,
                       "gradmill: warning: %s has other weights than the base model that this "
                       "adapter was trained on\n",
                       model->folder);
}

enum gm_status gm_generator_open(const struct gm_args *args, struct gm_generator *teller,
                                 struct gm_error *err)
{
    float temperature = 0;
    uint64_t window, top, seed;
    GM_TRY(temperature_read(args, &temperature, err));
    GM_TRY(gm_args_u64(args, "--tokens", 1, TOKENS_MAX, &teller->wanted, err));
    GM_TRY(gm_args_u64(args, "--top-k", 0, UINT32_MAX, &top, err));
    GM_TRY(gm_args_u64(args, "--seed", 0, UINT64_MAX, &seed, err));
    GM_TRY(gm_args_u64(args, "--window", 0, UINT32_MAX, &window, err));
    GM_TRY(gm_device_from_args(args, gm_cli_device_notes(args), &teller->device, err));
    GM_TRY(gm_writer_open(args->operands[0], gm_args_value(args, "--base"), (uint32_t)window,
                          teller->device, &teller->writer, err));
    gm_generator_base_warn(&teller->writer.source);
    const uint32_t vocab = teller->writer.model->vocab;
    const bool local = access(args->operands[0], F_OK) == 0;
    GM_TRY(gm_token_io_open(local ? args->operands[0] : teller->writer.source.folder, vocab,
                            &teller->speech, err));
    if (teller->speech.kind != GM_TOKEN_IO_WORDS) /* an adapter may leave words to its base */
        GM_TRY(gm_token_io_open(teller->writer.source.folder, vocab, &teller->speech, err));
    return gm_sampler_init(&teller->sampler, vocab, temperature, (uint32_t)top, seed, err);
}

void gm_generator_close(struct gm_generator *teller)
{
    gm_sampler_fini(&teller->sampler);
    gm_token_io_close(&teller->speech);
    gm_mem_free(teller->tokens);
    if (teller->writer.model != NULL)
        gm_writer_close(&teller->writer);
    if (teller->device != NULL)
        teller->device->ops->close(teller->device);
}

enum gm_status gm_generator_begin(struct gm_generator *teller, struct gm_bytes ids,
                                  struct gm_error *err)
{
    const size_t count = ids.size_bytes / sizeof(uint32_t);
    if (count == 0 || count > BEFORE_MAX)
        return gm_error_set(err, GM_USAGE, "the prompt has %zu tokens; expected 1 to %d", count,
                            BEFORE_MAX);
    uint32_t *tokens = gm_mem_resize(teller->tokens, count + teller->wanted, sizeof *tokens);
    if (tokens == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    teller->tokens = tokens;
    teller->before_count = teller->count = count;
    for (size_t i = 0; i < count; i++) {
        tokens[i] = gm_load_u32(ids.data + sizeof *tokens * i);
        if (tokens[i] >= teller->writer.model->vocab)
            return gm_error_set(err, GM_INVALID, "token %zu is %u, the model has only %u", i,
                                tokens[i], teller->writer.model->vocab);
    }
    return GM_OK;
}

enum gm_status gm_generator_go(struct gm_generator *teller, struct gm_error *err)
{
    for (uint64_t i = 0; i < teller->wanted; i++) {
        uint32_t next;
        GM_TRY(gm_writer_next(&teller->writer, &teller->sampler, teller->tokens, teller->count, i,
                              &next, err));
        if (gm_token_io_ends(&teller->speech, next) || gm_model_is_end(teller->writer.model, next))
            break;
        teller->tokens[teller->count++] = next;
        if (!teller->quiet)
            gm_token_io_print(&teller->speech, next, false);
    }
    return GM_OK;
}
