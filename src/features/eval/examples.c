#include "features/eval/examples.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/data/records.h"
#include "training/data/text/text_record_prompt.h"
#include "training/data/text/text_record_values.h"

enum { ID_BYTES = 4 };

struct reading {
    const struct gm_example_source *source;
    gm_example_take *take;
    void *ctx;
    struct gm_record_reader *samples, *prompts; /* Either may be NULL. */
    struct gm_sample_tokens window;
    struct gm_subset_draw draw;
    uint64_t taken, truncated, left_out, passed_over;
    bool label_classes;
    /* The error for the first record with "label": 0, which is raised unless the labels turn out to
       be classes. */
    struct gm_error label_zero;
};

static enum gm_status vocab_check(const struct reading *r, const struct gm_sample_tokens *tokens,
                                  struct gm_error *err)
{
    for (size_t at = 0; tokens != NULL && at < tokens->ids.size_bytes; at += ID_BYTES) {
        const uint32_t id = gm_load_u32(tokens->ids.data + at);
        if (id >= r->source->vocab)
            return gm_error_set(err, GM_INVALID, "has the token %u, and the model has only %u", id,
                                r->source->vocab);
    }
    return GM_OK;
}

static enum gm_status example_check(const struct reading *r, const struct gm_example *example,
                                    struct gm_error *err)
{
    if (r->source->asks && example->document)
        return gm_error_set(err, GM_USAGE, "is a text, and has no prompt that could be answered");
    GM_TRY(vocab_check(r, example->sides[0], err));
    GM_TRY(vocab_check(r, example->sides[1], err));
    return vocab_check(r, example->prompt != NULL ? &example->prompt->tokens : NULL, err);
}

static enum gm_status example_emit(struct reading *r, const struct gm_example *example,
                                   struct gm_error *err)
{
    const enum gm_status status = example_check(r, example, err);
    if (status != GM_OK)
        return example->line > 0
                   ? gm_error_at(err, status, "%s:%" PRIu64, example->path, example->line)
                   : gm_error_at(err, status, "%s", example->path);
    if (atomic_load(r->source->stop))
        return gm_error_set(err, GM_CANCELLED, "the evaluation was stopped");
    struct gm_example shown = *example;
    shown.path = r->source->shown_path != NULL ? r->source->shown_path : example->path;
    r->taken++;
    return r->take(r->ctx, &shown, err);
}

/* ---- windows ---- */

/* Emits the current window as an example. Its last token begins the next window. */
static enum gm_status window_emit(struct reading *r, const char *path, struct gm_error *err)
{
    struct gm_sample_tokens *window = &r->window;
    const size_t count = window->learned.size_bytes;
    if (window->ids.status != GM_OK || window->learned.status != GM_OK)
        return gm_error_no_memory(err);
    if (count < 2)
        return GM_OK;
    const uint32_t last = gm_load_u32(window->ids.data + (count - 1) * ID_BYTES);
    GM_TRY(example_emit(r, &(struct gm_example){.path = path, .sides = {window}, .document = true},
                        err));
    gm_sample_tokens_clear(window);
    gm_sample_tokens_add(window, last, false);
    return GM_OK;
}

static enum gm_status window_token_add(struct reading *r, const char *path, uint32_t id,
                                       struct gm_error *err)
{
    gm_sample_tokens_add(&r->window, id, r->window.learned.size_bytes > 0);
    return r->window.learned.size_bytes > r->source->document_seq ? window_emit(r, path, err)
                                                                  : GM_OK;
}

/* Tokenizes the prefix of `text` whose tokens cannot depend on what follows, and removes it. */
static enum gm_status text_chunk_tokenize(struct reading *r, const char *path, struct gm_buf *text,
                                          bool begins, bool ends, struct gm_error *err)
{
    const struct gm_tokenizer *tokenizer = r->source->speech->voice.tokenizer;
    struct gm_bytes part = gm_buf_view(text);
    struct gm_buf ids;
    if (!ends)
        part.size_bytes = gm_tokenizer_split_point(tokenizer, part);
    if (part.size_bytes == 0)
        return GM_OK;
    if (begins && gm_tokenizer_bos_token(tokenizer) != GM_TOKEN_NONE)
        gm_sample_tokens_add(&r->window, gm_tokenizer_bos_token(tokenizer), false);
    gm_buf_init(&ids, SIZE_MAX);
    enum gm_status status = gm_tokenizer_encode(tokenizer, part, begins, &ids, err);
    for (size_t at = 0; status == GM_OK && at < ids.size_bytes; at += ID_BYTES)
        status = window_token_add(r, path, gm_load_u32(ids.data + at), err);
    gm_buf_fini(&ids);
    text->size_bytes -= part.size_bytes;
    memmove(text->data, text->data + part.size_bytes, text->size_bytes);
    return status;
}

static enum gm_status plain_read(struct reading *r, struct gm_text_file *file, struct gm_buf *text,
                                 struct gm_error *err)
{
    const struct gm_buf *ids = &r->window.ids;
    const uint32_t end = r->source->speech->voice.end;
    const char *path = file->file.path;
    GM_TRY(gm_plain_name_check(path, err));
    gm_sample_tokens_clear(&r->window);
    /* If the buffer has no safe place to split, it is not searched again until it has doubled. */
    for (bool ends = false; !ends;) {
        const size_t left = text->size_bytes;
        while (!ends && text->size_bytes <= 2 * left) {
            const size_t before = text->size_bytes;
            GM_TRY(gm_text_file_read(file, text, err));
            ends = text->size_bytes == before;
        }
        GM_TRY(text_chunk_tokenize(r, path, text, ids->size_bytes == 0, ends, err));
    }
    if (ids->size_bytes > 0 && end != GM_TOKEN_NONE &&
        gm_load_u32(ids->data + ids->size_bytes - ID_BYTES) != end)
        GM_TRY(window_token_add(r, path, end, err));
    return window_emit(r, path, err);
}

/* ---- bytes and token ids ---- */

static bool pattern_is_token_files(const char *pattern)
{
    struct gm_files files;
    if (gm_files_find(pattern, &files, NULL) != GM_OK)
        return false;
    const char *dot = strrchr(files.paths[0], '.');
    const bool found = dot != NULL && (strcmp(dot, ".bin") == 0 || strcmp(dot, ".npy") == 0);
    gm_files_fini(&files);
    return found;
}

bool gm_examples_are_ids(const struct gm_example_source *source)
{
    return source->speech->kind != GM_TOKEN_IO_WORDS || pattern_is_token_files(source->pattern);
}

static enum gm_status field_read(struct reading *r, const struct gm_dataset *data,
                                 struct gm_error *err)
{
    const struct gm_dataset_field *field = &data->fields[0];
    const uint64_t size_bytes = gm_tensor_size_bytes(&field->desc);
    const uint64_t width = gm_dtype_size_bytes(field->desc.dtype);
    uint8_t piece[1 << 12];
    for (uint64_t first = 0; first < size_bytes; first += sizeof piece) {
        const uint64_t some = gm_u64_min(sizeof piece, size_bytes - first);
        GM_TRY(gm_blob_store_read(data->store, &field->root, first, piece, some, err));
        for (uint64_t at = 0; at < some; at += width) {
            uint8_t id[ID_BYTES] = {0};
            memcpy(id, piece + at, width);
            GM_TRY(window_token_add(r, r->source->pattern, gm_load_u32(id), err));
        }
    }
    return window_emit(r, r->source->pattern, err);
}

static enum gm_status ids_import(struct reading *r, struct gm_blob_store *store,
                                 struct gm_error *err)
{
    const struct gm_example_source *source = r->source;
    const struct gm_dataset_needs needs = {.vocab = source->vocab};
    struct gm_dataset data;
    gm_blob_store_cancel_on(store, source->stop);
    if (pattern_is_token_files(source->pattern))
        GM_TRY(gm_dataset_import_tokens(store, source->pattern, &needs, &data, err));
    else if (source->speech->kind == GM_TOKEN_IO_BYTES)
        GM_TRY(gm_dataset_import_bytes(store, source->pattern, &data, err));
    else
        return gm_error_set(err, GM_INVALID,
                            "%s: the model has no tokenizer, so it needs token ids in .bin or .npy "
                            "files",
                            source->pattern);
    const enum gm_status status = field_read(r, &data, err);
    gm_dataset_fini(&data);
    return status;
}

static enum gm_status ids_read(struct reading *r, struct gm_error *err)
{
    struct gm_blob_store *store = NULL;
    char *scratch;
    GM_TRY(gm_scratch_make(&scratch, err));
    enum gm_status status = gm_blob_store_open(scratch, 0, &store, err);
    if (status == GM_OK)
        status = ids_import(r, store, err);
    gm_blob_store_close(store);
    gm_scratch_remove(scratch);
    return status;
}

/* ---- records ---- */

static enum gm_status record_encode(struct reading *r, struct gm_example *example,
                                    struct gm_error *err)
{
    const struct gm_text_record *read;
    if (r->samples != NULL) {
        GM_TRY(gm_record_reader_encode(r->samples, example->record, &read, err));
        example->sides[0] = &read->tokens;
        example->sides[1] = read->kind == GM_RECORD_PAIR ? &read->rejected : NULL;
        example->document = read->kind == GM_RECORD_TEXT;
        r->label_classes |= read->noted[GM_NOTE_LABEL_CLASS];
        if (read->noted[GM_NOTE_LABEL_ZERO] && r->label_zero.status == GM_OK)
            (void)gm_error_at(&r->label_zero,
                              gm_record_bad_example_refuse("label", "0", &r->label_zero),
                              "%s:%" PRIu64, example->path, example->line);
        if (example->document || read->tokens.ids.size_bytes == 0)
            return GM_OK;
    }
    if (r->prompts == NULL)
        return GM_OK;
    GM_TRY(gm_record_reader_encode(r->prompts, example->record, &example->prompt, err));
    if (json_is_object(json_array_get(example->prompt->prompt, 0)))
        example->turn_end = gm_record_reader_turn_end_token(r->prompts);
    return GM_OK;
}

bool gm_example_is_answered(const struct gm_example *example)
{
    const struct gm_sample_tokens *sample = example->sides[0];
    if (sample == NULL || example->prompt == NULL)
        return sample != NULL;
    const struct gm_buf *asked = &example->prompt->tokens.ids;
    size_t end = sample->learned.size_bytes;
    while (end > 0 && sample->learned.data[end - 1] == 0)
        end--;
    return end * ID_BYTES > asked->size_bytes ||
           memcmp(asked->data, sample->ids.data, end * ID_BYTES) != 0;
}

struct gm_token_run gm_example_answer(const struct gm_example *example)
{
    const struct gm_sample_tokens *tokens = example->sides[0];
    const struct gm_buf *asked = example->prompt != NULL ? &example->prompt->tokens.ids : NULL;
    size_t from = gm_record_prompt_token_count(tokens), to = tokens->learned.size_bytes;
    if (asked != NULL && asked->size_bytes < tokens->ids.size_bytes &&
        memcmp(asked->data, tokens->ids.data, asked->size_bytes) == 0)
        from = asked->size_bytes / ID_BYTES;
    while (to > from && tokens->learned.data[to - 1] == 0)
        to--;
    return (struct gm_token_run){(const uint32_t *)(const void *)tokens->ids.data + from,
                                 to - from};
}

/* Returns whether each sequence of the example has a target within the length limit, and the prompt
   leaves room for an answer. */
static bool is_usable(const struct reading *r, const struct gm_example *example, bool *truncated)
{
    const uint32_t seq = r->source->seq;
    for (int i = 0; i < 2 && example->sides[i] != NULL; i++) {
        const struct gm_buf *mask = &example->sides[i]->learned;
        const size_t kept =
            example->document ? mask->size_bytes : gm_u64_min(mask->size_bytes, (size_t)seq + 1);
        if (kept < 2 || memchr(mask->data + 1, 1, kept - 1) == NULL)
            return false;
        *truncated |= memchr(mask->data + kept, 1, mask->size_bytes - kept) != NULL;
    }
    const size_t asked =
        example->prompt != NULL ? example->prompt->tokens.ids.size_bytes / ID_BYTES : 1;
    return example->prompt == NULL || (asked > 0 && asked < seq);
}

static enum gm_status record_emit(struct reading *r, struct gm_example *example,
                                  struct gm_error *err)
{
    bool truncated = false;
    if (r->source->wording != NULL && !gm_wording_may_hold(r->source->wording, example->record)) {
        r->passed_over++;
        return GM_OK;
    }
    const enum gm_status status = record_encode(r, example, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s:%" PRIu64, example->path, example->line);
    if (r->source->rewarded && !gm_record_columns_restore(example->record, r->source->columns))
        return gm_error_no_memory(err);
    const bool usable = is_usable(r, example, &truncated);
    r->left_out += !usable;
    r->truncated += usable && truncated;
    return usable ? example_emit(r, example, err) : GM_OK;
}

static enum gm_status records_read(struct reading *r, struct gm_records *records, const char *path,
                                   struct gm_error *err)
{
    enum gm_status status = GM_OK;
    records->draw = &r->draw;
    records->json.big_integers = records->table.spells = r->source->rewarded;
    while (status == GM_OK) {
        struct gm_example example = {.path = path, .turn_end = GM_TOKEN_NONE};
        GM_TRY(gm_records_next(records, &example.record, &example.line, err));
        if (example.record == NULL)
            break;
        status = record_emit(r, &example, err);
        json_decref(example.record);
    }
    /* A misspelled name in "columns" is reported first, since it would cause any other error. */
    if (status != GM_CANCELLED)
        GM_TRY(gm_records_columns_check(records, err));
    return status;
}

/* ---- columns ---- */

bool gm_examples_columns_are_valid(const json_t *columns)
{
    const char *field;
    json_t *column;
    bool valid = json_is_object(columns) && json_object_size(columns) <= GM_COLUMNS_MAX;
    json_object_foreach((json_t *)columns, field, column)
    {
        valid &= json_is_null(column) ||
                 (json_string_length(column) > 0 && gm_dataset_field_known(field));
    }
    return valid;
}

static enum gm_status first_record_read(const char *pattern, const json_t *columns, json_t **record,
                                        struct gm_error *err)
{
    struct gm_files files;
    struct gm_text_file file;
    struct gm_records records;
    uint64_t line;
    *record = NULL;
    GM_TRY(gm_files_find(pattern, &files, err));
    enum gm_status status = gm_text_file_open(&file, files.paths[0], err);
    if (status == GM_OK) {
        gm_records_init(&records, &file, gm_text_format_of(files.paths[0], columns, NULL), columns);
        status = gm_records_next(&records, record, &line, err);
        if (status == GM_OK)
            status = gm_records_columns_check(&records, err);
        gm_records_fini(&records);
        gm_text_file_close(&file);
    }
    gm_files_fini(&files);
    return status;
}

enum gm_status gm_examples_columns_check(const char *pattern, const json_t *columns,
                                         struct gm_error *err)
{
    json_t *record;
    const enum gm_status status = first_record_read(pattern, columns, &record, err);
    json_decref(record);
    return status;
}

/* An empty column mapping lets a table be read whatever its header says. */
json_t *gm_examples_first_record(const char *pattern)
{
    json_t *none = json_object(), *record = NULL;
    if (none != NULL)
        (void)first_record_read(pattern, none, &record, NULL);
    json_decref(none);
    return record;
}

/* ---- files ---- */

static enum gm_status file_read(struct reading *r, const char *path, struct gm_error *err)
{
    const enum gm_text_format format = gm_text_format_of(path, r->source->columns, r->source->stop);
    struct gm_text_file file;
    enum gm_status status;
    if (format == GM_FORMAT_PLAIN && r->source->kind == GM_SURVEY_PAIRS)
        return gm_error_set(err, GM_INVALID, "%s: is plain text among files of pairs", path);
    GM_TRY(gm_text_file_open(&file, path, err));
    file.stop = r->source->stop;
    if (format == GM_FORMAT_PLAIN) {
        struct gm_buf text;
        gm_buf_init(&text, SIZE_MAX);
        status = plain_read(r, &file, &text, err);
        gm_buf_fini(&text);
    } else {
        struct gm_records records;
        gm_records_init(&records, &file, format, r->source->columns);
        status = records_read(r, &records, path, err);
        gm_records_fini(&records);
    }
    gm_text_file_close(&file);
    return status;
}

static enum gm_status files_read(struct reading *r, struct gm_error *err)
{
    const struct gm_example_source *source = r->source;
    struct gm_record_options options = {.model = &source->speech->voice,
                                        .vocab = source->vocab,
                                        .columns = source->columns,
                                        .preference = source->kind == GM_SURVEY_PAIRS,
                                        .defaults = source->defaults};
    struct gm_files files;
    if (source->kind != GM_SURVEY_PROMPTS)
        GM_TRY(gm_record_reader_new(&options, &r->samples, err));
    options.preference = false;
    options.prompts = true;
    if (source->asks)
        GM_TRY(gm_record_reader_new(&options, &r->prompts, err));
    GM_TRY(gm_files_find(source->pattern, &files, err));
    enum gm_status status = gm_records_sampling_begin(&files, source->columns, source->subset,
                                                      source->stop, &r->draw, err);
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_read(r, files.paths[i], err);
    gm_files_fini(&files);
    if (status == GM_OK && r->label_zero.status != GM_OK && !r->label_classes &&
        r->passed_over == 0)
        return gm_error_set(err, r->label_zero.status, "%s", r->label_zero.text);
    return status;
}

static void warnings_add(const struct reading *r, struct gm_warnings *warnings)
{
    struct gm_buf notes;
    char *rest;
    gm_buf_init(&notes, SIZE_MAX);
    /* The notes about unused columns are skipped if reward functions read those columns. */
    if (r->samples != NULL && !r->source->rewarded)
        gm_record_reader_warnings_write(r->samples, &notes);
    else if (r->prompts != NULL)
        gm_record_reader_warnings_write(r->prompts, &notes);
    gm_buf_append(&notes, "", 1);
    const char *line = notes.status == GM_OK ? strtok_r((char *)notes.data, "\n", &rest) : NULL;
    for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
        gm_warn(warnings, "%s", line);
    gm_buf_fini(&notes);
    if (r->truncated > 0)
        gm_warn(warnings, "the loss leaves out the end of %" PRIu64 " record%s of over %u tokens",
                r->truncated, gm_text_s(r->truncated), r->source->seq);
    if (r->left_out > 0)
        gm_warn(warnings, "left out: %" PRIu64 " record%s with no answer within %u tokens",
                r->left_out, gm_text_s(r->left_out), r->source->seq);
}

enum gm_status gm_examples_read(const struct gm_example_source *source, gm_example_take *take,
                                void *ctx, struct gm_warnings *warnings, struct gm_error *err)
{
    struct reading r = {.source = source, .take = take, .ctx = ctx};
    gm_sample_tokens_init(&r.window);
    enum gm_status status = gm_examples_are_ids(source) ? ids_read(&r, err) : files_read(&r, err);
    if (status == GM_OK && r.taken + r.left_out + r.passed_over == 0)
        status = gm_error_set(err, GM_INVALID, "%s: has no data", source->pattern);
    if (status == GM_OK && r.taken + r.passed_over == 0)
        status = gm_error_set(err, GM_INVALID, "%s: has nothing to evaluate within %u tokens",
                              source->pattern, source->seq);
    if (status == GM_OK)
        warnings_add(&r, warnings);
    gm_record_reader_free(r.samples);
    gm_record_reader_free(r.prompts);
    gm_sample_tokens_fini(&r.window);
    return status;
}
