#include "training/data/text/text_rows.h"

#include <assert.h>

#include "foundations/base/mem.h"

enum { TOKEN_BYTES = 4 };

enum gm_status gm_text_rows_open(struct gm_text_rows *rows, struct gm_blob_store *store,
                                 uint64_t seq, struct gm_error *err)
{
    *rows = (struct gm_text_rows){.seq = seq};
    enum gm_status status = GM_OK;
    for (int i = 0; i < 2 && status == GM_OK; i++) {
        rows->rows[i] = gm_mem_new(seq, TOKEN_BYTES);
        status = rows->rows[i] == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                       : gm_blob_writer_new(store, &rows->writers[i], err);
    }
    if (status != GM_OK)
        gm_text_rows_discard(rows);
    return status;
}

static void token_append(struct gm_text_rows *rows, uint32_t token, uint32_t target)
{
    gm_store_u32(rows->rows[0] + TOKEN_BYTES * rows->filled, token);
    gm_store_u32(rows->rows[1] + TOKEN_BYTES * rows->filled, target);
    rows->targets_open += target != GM_TARGET_NONE;
    rows->filled++;
}

static uint32_t token_at(const struct gm_sample_tokens *tokens, size_t at)
{
    return gm_load_u32(tokens->ids.data + TOKEN_BYTES * at);
}

static uint32_t target_at(const struct gm_sample_tokens *tokens, size_t at)
{
    return tokens->learned.data[at] != 0 ? token_at(tokens, at) : GM_TARGET_NONE;
}

static void row_pad(struct gm_text_rows *rows, uint64_t end)
{
    for (; rows->filled < end; rows->padding_count++)
        token_append(rows, rows->padding, GM_TARGET_NONE);
}

/* Pads and writes the current row. A row without targets is dropped, since it adds no loss. */
static enum gm_status row_end(struct gm_text_rows *rows, struct gm_error *err)
{
    const uint64_t targets = rows->targets_open;
    if (targets > 0)
        row_pad(rows, rows->seq);
    const uint64_t length = rows->filled;
    rows->filled = rows->targets_open = 0;
    if (targets == 0)
        return GM_OK;
    for (int i = 0; i < 2; i++)
        GM_TRY(gm_blob_writer_write(rows->writers[i], rows->rows[i], TOKEN_BYTES * length, err));
    rows->row_count++;
    rows->token_count += length;
    rows->target_count += targets;
    return GM_OK;
}

enum gm_status gm_text_rows_end_row(struct gm_text_rows *rows, struct gm_error *err)
{
    rows->follows = false;
    return row_end(rows, err);
}

enum gm_status gm_text_rows_add(struct gm_text_rows *rows, const struct gm_sample_tokens *lesson,
                                bool alone, struct gm_error *err)
{
    if (alone)
        GM_TRY(gm_text_rows_end_row(rows, err));
    for (size_t i = 0; i < lesson->learned.size_bytes; i++) {
        if (rows->follows)
            token_append(rows, rows->before, target_at(lesson, i));
        rows->before = token_at(lesson, i);
        rows->follows = true;
        if (rows->filled < rows->seq)
            continue;
        GM_TRY(row_end(rows, err));
        if (alone)
            break;
    }
    return alone ? gm_text_rows_end_row(rows, err) : GM_OK;
}

static void sequence_fill(struct gm_text_rows *rows, const struct gm_sample_tokens *tokens)
{
    const uint64_t half = rows->seq / 2, end = rows->filled + half;
    for (size_t i = 1; i < tokens->learned.size_bytes && i < half; i++)
        token_append(rows, token_at(tokens, i - 1), target_at(tokens, i));
    row_pad(rows, end);
}

enum gm_status gm_text_rows_add_pair(struct gm_text_rows *rows,
                                     const struct gm_sample_tokens *chosen,
                                     const struct gm_sample_tokens *rejected, struct gm_error *err)
{
    assert(rows->filled == 0 && rows->seq % 2 == 0);
    sequence_fill(rows, chosen);
    sequence_fill(rows, rejected);
    return row_end(rows, err);
}

static void row_buffers_free(struct gm_text_rows *rows)
{
    gm_mem_free(rows->rows[0]);
    gm_mem_free(rows->rows[1]);
    rows->rows[0] = rows->rows[1] = NULL;
}

enum gm_status gm_text_rows_commit(struct gm_text_rows *rows, struct gm_dataset *out,
                                   struct gm_error *err)
{
    enum gm_status status = row_end(rows, err);
    const uint64_t dims[2] = {rows->row_count, rows->seq};
    if (status != GM_OK) {
        gm_text_rows_discard(rows);
        return status;
    }
    row_buffers_free(rows);
    for (uint32_t i = 0; i < 2; i++) {
        out->fields[i].desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, dims);
        status = gm_blob_writer_commit(rows->writers[i], &out->fields[i].root, err);
        rows->writers[i] = NULL;
        if (status != GM_OK) {
            gm_blob_writer_discard(rows->writers[1]);
            gm_dataset_fini(out);
            return status;
        }
        out->field_count = i + 1;
    }
    return GM_OK;
}

void gm_text_rows_discard(struct gm_text_rows *rows)
{
    row_buffers_free(rows);
    gm_blob_writer_discard(rows->writers[0]);
    gm_blob_writer_discard(rows->writers[1]);
    rows->writers[0] = rows->writers[1] = NULL;
}
