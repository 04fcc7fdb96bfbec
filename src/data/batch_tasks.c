#include "data/batch_tasks.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "data/packing.h"
#include "data/text/text_rows.h"

enum { TOKEN_BYTES = 4, X = 0, Y = 1 };
#define NONE UINT32_MAX

static uint64_t sequence_place(const struct gm_sample_choice *choice, uint32_t sample,
                               uint32_t side, uint64_t *first)
{
    return gm_samples_place(choice->samples,
                            (uint64_t)choice->numbers[sample] * choice->sides + side, first);
}

static enum gm_status tokens_read(const struct gm_sample_choice *choice, int field, uint64_t first,
                                  uint64_t count, void *out, struct gm_error *err)
{
    const struct gm_dataset *data = &choice->samples->data;
    assert(!choice->samples->lengths_only);
    return gm_blob_store_read(data->store, &data->fields[field].root, TOKEN_BYTES * first, out,
                              TOKEN_BYTES * count, err);
}

enum gm_status gm_sample_choice_measure(const struct gm_sample_choice *choice,
                                        struct gm_sample_size *sizes, struct gm_error *err)
{
    (void)err;
    for (uint32_t i = 0; i < choice->count; i++) {
        sizes[i] = (struct gm_sample_size){0};
        for (uint32_t side = 0; side < choice->sides; side++)
            gm_sample_size_add(&sizes[i],
                               gm_samples_at(choice->samples,
                                             (uint64_t)choice->numbers[i] * choice->sides + side));
    }
    return GM_OK;
}

struct writing {
    const struct gm_sample_choice *choice;
    const struct gm_packed_shape *shape;
    uint64_t epoch_tasks;
    uint32_t *first, *next; /* an epoch's lists of samples: by row, and by sample */
    struct gm_blob_writer *writers[2];
    uint64_t words[2];
    uint8_t *fields[2];                 /* of the task that is being filled */
    uint8_t *targets;                   /* of one sequence */
    uint32_t position, entry, sequence; /* the next ones in that task */
};

static enum gm_status sequence_add(struct writing *w, uint32_t sample, uint32_t side,
                                   struct gm_error *err)
{
    uint64_t first;
    const uint64_t length = sequence_place(w->choice, sample, side, &first);
    uint8_t *x = w->fields[X] + (size_t)TOKEN_BYTES * w->position, *y = w->fields[Y];
    assert(w->position % w->shape->length + length <= w->shape->length);
    GM_TRY(tokens_read(w->choice, X, first, length, x, err));
    GM_TRY(tokens_read(w->choice, Y, first, length, w->targets, err));
    gm_store_u32(x, gm_load_u32(x) | GM_TOKEN_BEGINS);
    for (uint64_t i = 0; i < length; i++, w->position++) {
        const uint32_t target = gm_load_u32(w->targets + TOKEN_BYTES * i);
        if (w->shape->head == 0) {
            gm_store_u32(y + (size_t)TOKEN_BYTES * w->position, target);
        } else if (target != GM_TARGET_NONE) {
            assert(w->entry < w->shape->head);
            gm_packed_entry_set(y, GM_PACKED_TARGETS, w->entry, target);
            gm_packed_entry_set(y, GM_PACKED_POSITIONS, w->entry, w->position);
            gm_packed_entry_set(y, GM_PACKED_SEQUENCES, w->entry++, w->sequence);
        }
    }
    w->sequence++;
    return GM_OK;
}

static enum gm_status task_write(struct writing *w, uint64_t task, struct gm_error *err)
{
    for (uint64_t i = 0; i < w->words[X]; i++)
        gm_store_u32(w->fields[X] + TOKEN_BYTES * i, GM_TOKEN_BEGINS);
    gm_packed_y_clear(w->shape, w->fields[Y]);
    w->entry = w->sequence = 0;
    for (uint32_t row = 0; row < w->shape->rows; row++) {
        w->position = row * w->shape->length;
        for (uint32_t at = w->first[task * w->shape->rows + row]; at != NONE; at = w->next[at]) {
            for (uint32_t side = 0; side < w->choice->sides; side++)
                GM_TRY(sequence_add(w, at, side, err));
        }
    }
    for (int i = X; i <= Y; i++)
        GM_TRY(gm_blob_writer_write(w->writers[i], w->fields[i], TOKEN_BYTES * w->words[i], err));
    return GM_OK;
}

static void lists_link(struct writing *w, const uint32_t *rows)
{
    memset(w->first, 0xff, w->epoch_tasks * w->shape->rows * sizeof *w->first);
    for (uint32_t sample = w->choice->count; sample-- > 0;) {
        w->next[sample] = w->first[rows[sample]];
        w->first[rows[sample]] = sample;
    }
}

static enum gm_status tasks_write(struct writing *w, const uint32_t *rows, uint64_t tasks,
                                  struct gm_dataset *out, struct gm_error *err)
{
    for (int i = X; i <= Y; i++)
        GM_TRY(gm_blob_writer_new(out->store, &w->writers[i], err));
    for (uint64_t task = 0; task < tasks; task++) {
        if (task % w->epoch_tasks == 0)
            lists_link(w, rows + task / w->epoch_tasks * w->choice->count);
        GM_TRY(task_write(w, task % w->epoch_tasks, err));
    }
    for (int i = X; i <= Y; i++) {
        struct gm_blob_writer *writer = w->writers[i];
        w->writers[i] = NULL;
        GM_TRY(gm_blob_writer_commit(writer, &out->fields[i].root, err));
        out->fields[out->field_count++].desc =
            gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){tasks, w->words[i]});
    }
    return GM_OK;
}

/* Each field is a few bytes, which differ between different samples as the real ones would. */
static enum gm_status placeholders_write(const struct writing *w, uint64_t tasks,
                                         struct gm_dataset *out, struct gm_error *err)
{
    const struct gm_sample_choice *choice = w->choice;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < choice->count; i++)
        sum += gm_samples_at(choice->samples, (uint64_t)choice->numbers[i] * choice->sides)->digest;
    for (uint32_t i = X; i <= Y; i++) {
        const uint64_t words[] = {tasks, w->words[i], i, sum};
        GM_TRY(gm_blob_store_put(out->store,
                                 (struct gm_bytes){(const uint8_t *)words, sizeof words},
                                 &out->fields[i].root, err));
        out->fields[out->field_count++].desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, words);
    }
    return GM_OK;
}

enum gm_status gm_batch_tasks_write(const struct gm_sample_choice *choice,
                                    const struct gm_batching *batching, const uint32_t *rows,
                                    uint64_t steps, struct gm_dataset *out, struct gm_error *err)
{
    const struct gm_packed_shape *shape = &batching->shape;
    struct writing w = {.choice = choice,
                        .shape = shape,
                        .epoch_tasks = (uint64_t)batching->steps * batching->shards,
                        .words = {gm_packed_x_words(shape), gm_packed_y_words(shape)}};
    enum gm_status status;
    *out = (struct gm_dataset){.store = choice->samples->data.store};
    w.next = gm_mem_new(choice->count + w.epoch_tasks * shape->rows, sizeof *w.next);
    w.fields[X] = gm_mem_new(w.words[X] + w.words[Y] + shape->length, TOKEN_BYTES);
    if (choice->samples->lengths_only) {
        status = placeholders_write(&w, steps * batching->shards, out, err);
    } else if (w.next != NULL && w.fields[X] != NULL) {
        w.first = w.next + choice->count;
        w.fields[Y] = w.fields[X] + TOKEN_BYTES * w.words[X];
        w.targets = w.fields[Y] + TOKEN_BYTES * w.words[Y];
        status = tasks_write(&w, rows, steps * batching->shards, out, err);
    } else {
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory to pack the samples");
    }
    gm_blob_writer_discard(w.writers[X]);
    gm_blob_writer_discard(w.writers[Y]);
    gm_mem_free(w.next);
    gm_mem_free(w.fields[X]);
    if (status != GM_OK)
        gm_dataset_fini(out);
    return status;
}
