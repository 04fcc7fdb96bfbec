#include "foundations/text/sample.h"

#include <string.h>

#include "foundations/base/mem.h"

/* ---- a sample's text ---- */

void gm_text_sample_init(struct gm_text_sample *passage)
{
    *passage = (struct gm_text_sample){0};
    gm_buf_init(&passage->text, UINT32_MAX);
    gm_buf_init(&passage->ends, SIZE_MAX);
}

void gm_text_sample_fini(struct gm_text_sample *passage)
{
    gm_buf_fini(&passage->text);
    gm_buf_fini(&passage->ends);
}

void gm_text_sample_clear(struct gm_text_sample *passage)
{
    passage->text.size_bytes = passage->ends.size_bytes = 0;
    passage->text.status = passage->ends.status = GM_OK;
    passage->learned = false;
}

void gm_text_sample_add(struct gm_text_sample *passage, struct gm_bytes text, bool learned)
{
    if (text.size_bytes == 0)
        return;
    if (learned != passage->learned) {
        const size_t end = passage->text.size_bytes;
        gm_buf_append(&passage->ends, &end, sizeof end);
        passage->learned = learned;
    }
    gm_buf_append(&passage->text, text.data, text.size_bytes);
}

/* ---- a sample's tokens ---- */

void gm_sample_tokens_init(struct gm_sample_tokens *lesson)
{
    gm_buf_init(&lesson->ids, SIZE_MAX);
    gm_buf_init(&lesson->learned, SIZE_MAX);
}

void gm_sample_tokens_fini(struct gm_sample_tokens *lesson)
{
    gm_buf_fini(&lesson->ids);
    gm_buf_fini(&lesson->learned);
}

void gm_sample_tokens_clear(struct gm_sample_tokens *lesson)
{
    lesson->ids.size_bytes = lesson->learned.size_bytes = 0;
}

void gm_sample_tokens_add(struct gm_sample_tokens *lesson, uint32_t id, bool learned)
{
    uint8_t *at = gm_buf_extend(&lesson->ids, sizeof id);
    const uint8_t flag = learned;
    if (at != NULL)
        gm_store_u32(at, id);
    gm_buf_append(&lesson->learned, &flag, 1);
}

/* ---- tokenizing a sample ---- */

/* Computes each token's loss mask by walking the tokens' texts alongside `ends`, the offsets where
   the mask flips. */
static enum gm_status loss_mask_compute(const struct gm_tokenizer *tokenizer, const size_t *ends,
                                        size_t end_count, size_t size, size_t first,
                                        struct gm_sample_tokens *out)
{
    size_t at = 0, next = 0;
    for (size_t i = first; i < out->ids.size_bytes; i += sizeof(uint32_t)) {
        while (next < end_count && ends[next] <= at)
            next++;
        uint8_t learned = next % 2 == 1;
        at += gm_tokenizer_token_text(tokenizer, gm_load_u32(out->ids.data + i)).size_bytes;
        learned |= next < end_count && ends[next] < at;
        gm_buf_append(&out->learned, &learned, 1);
    }
    return at == size ? GM_OK : GM_UNSUPPORTED;
}

enum gm_status gm_text_sample_encode(const struct gm_text_sample *passage,
                                     const struct gm_tokenizer *tokenizer,
                                     struct gm_sample_tokens *out, struct gm_error *err)
{
    const struct gm_bytes text = gm_buf_view(&passage->text);
    const size_t first = out->ids.size_bytes;
    const size_t end_count = passage->ends.size_bytes / sizeof(size_t);
    size_t *ends = gm_mem_new(end_count, sizeof *ends);
    size_t size = 0;
    if (ends == NULL || passage->text.status != GM_OK || passage->ends.status != GM_OK) {
        gm_mem_free(ends);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for a text of %zu bytes",
                            text.size_bytes);
    }
    if (end_count > 0)
        memcpy(ends, passage->ends.data, passage->ends.size_bytes);
    enum gm_status status = gm_tokenizer_encode(tokenizer, text, true, &out->ids, err);
    if (status == GM_OK)
        status = gm_tokenizer_offsets_map(tokenizer, text, ends, end_count, &size, err);
    if (status == GM_OK && loss_mask_compute(tokenizer, ends, end_count, size, first, out) != GM_OK)
        status = gm_error_set(err, GM_UNSUPPORTED,
                              "has characters that the model's vocabulary does not know");
    gm_mem_free(ends);
    if (status == GM_OK && (out->ids.status != GM_OK || out->learned.status != GM_OK))
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory for the tokens");
    return status;
}
