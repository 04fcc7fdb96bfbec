#include "training/data/text/text_spans.h"

#include "foundations/base/mem.h"
#include "training/data/packing.h"
#include "training/data/text/text_rows.h"

enum { TOKEN_BYTES = 4 };

static void token_add(struct gm_text_spans *out, const struct gm_tokenizer *tokenizer, uint32_t id,
                      bool learned)
{
    const struct gm_bytes text = gm_tokenizer_token_text(tokenizer, id);
    if (out->count == 0 || out->spans[out->count - 1].learned != learned)
        out->spans[out->count++] =
            (struct gm_text_span){.learned = learned, .from = out->text.size_bytes};
    out->spans[out->count - 1].tokens++;
    out->spans[out->count - 1].size_bytes += text.size_bytes;
    out->tokens++;
    out->targets += learned;
    gm_buf_append(&out->text, text.data, text.size_bytes);
}

static void tokens_add(struct gm_text_spans *out, const struct gm_tokenizer *tokenizer,
                       const uint8_t *x, const uint8_t *y, uint64_t seq)
{
    for (uint64_t i = 1; i < seq; i++)
        seq = (gm_load_u32(x + TOKEN_BYTES * i) & GM_TOKEN_BEGINS) != 0 ? i : seq;
    while (seq > 0 && gm_load_u32(y + TOKEN_BYTES * (seq - 1)) == GM_TARGET_NONE)
        seq--;
    token_add(out, tokenizer, gm_load_u32(x) & ~GM_TOKEN_BEGINS, false);
    for (uint64_t i = 0; i < seq; i++) {
        const uint32_t target = gm_load_u32(y + TOKEN_BYTES * i);
        const bool learned = target != GM_TARGET_NONE;
        token_add(out, tokenizer, learned ? target : gm_load_u32(x + TOKEN_BYTES * (i + 1)),
                  learned);
    }
}

enum gm_status gm_text_spans_read(const struct gm_dataset *dataset,
                                  const struct gm_tokenizer *tokenizer, uint64_t place,
                                  uint64_t seq, struct gm_text_spans *out, struct gm_error *err)
{
    const uint64_t size = TOKEN_BYTES * seq;
    uint8_t *rows = gm_mem_new(2, size);
    *out = (struct gm_text_spans){.spans = gm_mem_new(seq + 1, sizeof *out->spans)};
    gm_buf_init(&out->text, SIZE_MAX);
    enum gm_status status = rows != NULL && out->spans != NULL ? GM_OK : GM_NO_MEMORY;
    for (uint32_t i = 0; i < 2 && status == GM_OK; i++)
        status = gm_blob_store_read(dataset->store, &dataset->fields[i].root, TOKEN_BYTES * place,
                                    rows + i * size, size, err);
    if (status == GM_OK) {
        tokens_add(out, tokenizer, rows, rows + size, seq);
        status = out->text.status;
    }
    gm_mem_free(rows);
    if (status != GM_OK)
        gm_text_spans_fini(out);
    return status == GM_NO_MEMORY ? gm_error_set(err, status, "not enough memory") : status;
}

void gm_text_spans_fini(struct gm_text_spans *spans)
{
    gm_mem_free(spans->spans);
    gm_buf_fini(&spans->text);
    *spans = (struct gm_text_spans){0};
}
