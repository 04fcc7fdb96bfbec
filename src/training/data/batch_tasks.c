#include "training/data/batch_tasks.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"

enum { TOKEN_BYTES = 4, X = 0, Y = 1 };
#define NONE UINT32_MAX

static const struct gm_sequence *sequence_at(const struct gm_sample_choice *choice, uint32_t sample,
                                             uint32_t side)
{
    return gm_samples_at(choice->samples, (uint64_t)choice->numbers[sample] * choice->sides + side);
}

static enum gm_status tokens_read(const struct gm_sample_choice *choice, int field,
                                  const struct gm_sequence *sequence, void *out,
                                  struct gm_error *err)
{
    const struct gm_dataset *data = &choice->samples->data;
    assert(!choice->samples->lengths_only);
    return gm_blob_store_read(data->store, &data->fields[field].root, TOKEN_BYTES * sequence->first,
                              out, (size_t)TOKEN_BYTES * sequence->length, err);
}

static struct gm_sample_size sample_measure(const struct gm_sample_choice *choice, uint32_t sample)
{
    struct gm_sample_size size = {0};
    for (uint32_t side = 0; side < choice->sides; side++)
        gm_sample_size_add(&size, sequence_at(choice, sample, side));
    return size;
}

enum gm_status gm_sample_choice_measure(const struct gm_sample_choice *choice,
                                        struct gm_sample_size *sizes, struct gm_error *err)
{
    (void)err;
    for (uint32_t i = 0; i < choice->count; i++)
        sizes[i] = sample_measure(choice, i);
    return GM_OK;
}

struct writing {
    const struct gm_sample_choice *choice;
    const struct gm_packed_shape *shape;
    uint32_t pieces;
    uint64_t epoch_tasks;
    const uint32_t *rows; /* the row of each sample's pieces in the current epoch */
    /* Linked lists of the samples whose first piece is in each row: `first` is indexed by row, and
       `next` by sample. */
    uint32_t *first, *next;
    struct gm_blob_writer *writers[2];
    uint64_t words[2];
    uint8_t *sequence[2]; /* buffers for one sequence's tokens and targets */
    /* The task that is being filled: */
    uint8_t *fields[2];
    struct gm_packed_writer task;
    uint32_t *filled;  /* the tokens placed in each row so far */
    uint32_t prefixes; /* a bit mask of the prefixes that the task contains */
    /* For each prefix, the position of a sequence that begins with it. */
    uint32_t prefix_positions[GM_PREFIXES_MAX];
};

/* Lets a sample's first sequence share the longest prefix that the task has already. */
static void sequence_prefix_reuse(struct writing *w, const struct gm_prefix *prefix,
                                  struct gm_packed_sequence *sequence)
{
    sequence->common = gm_prefix_length(prefix) - gm_prefix_set_add(&w->prefixes, prefix);
    for (; gm_prefix_length(prefix) > sequence->common; prefix = prefix->parent)
        w->prefix_positions[prefix->number] = sequence->position;
    sequence->like = prefix != NULL ? w->prefix_positions[prefix->number] : 0;
}

static enum gm_status sample_add(struct writing *w, uint32_t sample, struct gm_error *err)
{
    const struct gm_sample_size size = sample_measure(w->choice, sample);
    const bool swapped = sequence_at(w->choice, sample, 0)->length < size.longer;
    struct gm_packed_sequence packed = {.tokens = w->sequence[X], .targets = w->sequence[Y]};
    for (uint32_t side = 0; side < w->choice->sides; side++) {
        const struct gm_sequence *sequence = sequence_at(w->choice, sample, side);
        const uint32_t row =
            w->rows[sample * w->pieces + (side + swapped) % w->pieces] % w->shape->rows;
        assert(w->filled[row] + sequence->length <= w->shape->length);
        for (int i = X; i <= Y; i++)
            GM_TRY(tokens_read(w->choice, i, sequence, w->sequence[i], err));
        packed.length = sequence->length;
        packed.position = row * w->shape->length + w->filled[row];
        if (side == 0)
            sequence_prefix_reuse(w, size.prefix, &packed);
        gm_packed_writer_add(&w->task, &packed);
        w->filled[row] += sequence->length;
        /* The second sequence of a preference pair shares its start with the first. */
        packed.like = packed.position;
        packed.common = size.repeated;
    }
    return GM_OK;
}

static enum gm_status task_write(struct writing *w, uint64_t task, struct gm_error *err)
{
    w->task = gm_packed_writer_begin(w->shape, w->fields[X], w->fields[Y]);
    w->prefixes = 0;
    memset(w->filled, 0, w->shape->rows * sizeof *w->filled);
    for (uint32_t row = 0; row < w->shape->rows; row++) {
        for (uint32_t at = w->first[task * w->shape->rows + row]; at != NONE; at = w->next[at])
            GM_TRY(sample_add(w, at, err));
    }
    for (int i = X; i <= Y; i++)
        GM_TRY(gm_blob_writer_write(w->writers[i], w->fields[i], TOKEN_BYTES * w->words[i], err));
    return GM_OK;
}

static void row_sample_lists_build(struct writing *w, const uint32_t *rows)
{
    w->rows = rows;
    memset(w->first, 0xff, w->epoch_tasks * w->shape->rows * sizeof *w->first);
    for (uint32_t sample = w->choice->count; sample-- > 0;) {
        const uint32_t row = rows[(size_t)sample * w->pieces];
        w->next[sample] = w->first[row];
        w->first[row] = sample;
    }
}

static enum gm_status tasks_write(struct writing *w, const uint32_t *rows, uint64_t tasks,
                                  struct gm_dataset *out, struct gm_error *err)
{
    for (int i = X; i <= Y; i++)
        GM_TRY(gm_blob_writer_new(out->store, &w->writers[i], err));
    for (uint64_t task = 0; task < tasks; task++) {
        if (task % w->epoch_tasks == 0)
            row_sample_lists_build(w, rows + task / w->epoch_tasks * w->choice->count * w->pieces);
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

/* Writes a few bytes in place of each field's data. They depend on the samples' digests, so that
   different samples still give different hashes. */
static enum gm_status placeholders_write(const struct writing *w, uint64_t tasks,
                                         struct gm_dataset *out, struct gm_error *err)
{
    const struct gm_sample_choice *choice = w->choice;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < choice->count; i++)
        sum += sequence_at(choice, i, 0)->digest;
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
                        .pieces = batching->pieces,
                        .epoch_tasks = (uint64_t)batching->steps * batching->shards,
                        .words = {gm_packed_x_words(shape), gm_packed_y_word_count(shape)}};
    enum gm_status status;
    *out = (struct gm_dataset){.store = choice->samples->data.store};
    w.next = gm_mem_new(choice->count + (w.epoch_tasks + 1) * shape->rows, sizeof *w.next);
    w.fields[X] = gm_mem_new(w.words[X] + w.words[Y] + 2 * (uint64_t)shape->length, TOKEN_BYTES);
    if (choice->samples->lengths_only) {
        status = placeholders_write(&w, steps * batching->shards, out, err);
    } else if (w.next != NULL && w.fields[X] != NULL) {
        w.filled = w.next + choice->count;
        w.first = w.filled + shape->rows;
        w.fields[Y] = w.fields[X] + TOKEN_BYTES * w.words[X];
        w.sequence[X] = w.fields[Y] + TOKEN_BYTES * w.words[Y];
        w.sequence[Y] = w.sequence[X] + (size_t)TOKEN_BYTES * shape->length;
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
