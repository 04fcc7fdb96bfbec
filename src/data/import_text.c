/* Texts and conversations to rows of tokens. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/plain_text.h"
#include "data/dataset.h"
#include "data/records.h"
#include "data/text/text_record.h"
#include "data/text/text_record_values.h"
#include "data/text/text_rows.h"

struct import {
    const struct gm_text_rules *rules;
    struct gm_text_facts *facts;
    const atomic_bool *stop; /* may be NULL */
    struct gm_text_rows rows;
    struct gm_record_reader *reader;
    uint64_t dropped_before;        /* of the training data, when this is the validation data */
    uint64_t equal_pairs;           /* whose sides are the same within a sample */
    struct gm_sample_tokens lesson; /* a plain file, or the next part of it */
    struct gm_buf text;             /* of a plain file, not yet tokens */
    struct gm_error label_zero;     /* the refusal of the first such record, unless it is GM_OK */
    /* Plain files: */
    uint64_t plain_count;
    char plain_names[300];
    bool has_readme;
};

/* ---- counting ---- */

/* Adds a line, unless the training files have given the same. */
static void GM_PRINTF(2, 3) note_add(struct import *import, const char *format, ...)
{
    char *notes = import->facts->notes, line[GM_TEXT_NOTES_CHARS / 2];
    const size_t at = strlen(notes);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    gm_plain_text(line);
    if (strstr(notes, line) == NULL)
        (void)snprintf(notes + at, GM_TEXT_NOTES_CHARS - at, "%s%s\n",
                       import->rules->validation ? "validation: " : "", line);
}

void gm_text_facts_length_add(struct gm_text_facts *facts, uint64_t length)
{
    unsigned bin = 0;
    while (bin + 1 < GM_TEXT_LENGTH_BINS && length > (uint64_t)1 << bin)
        bin++;
    facts->lengths[bin]++;
    facts->documents++;
}

/* What becomes of a sequence of which only the first `room` tokens are kept. */
struct fit {
    uint64_t length;
    uint64_t prompt; /* tokens before the first target; nothing predicts the very first token */
    bool empty, unfinished;
};

static struct fit fit_of(const struct gm_sample_tokens *tokens, uint64_t room)
{
    const uint8_t *learned = tokens->learned.data;
    struct fit fit = {.length = tokens->learned.size_bytes, .prompt = 1};
    while (fit.prompt < fit.length && learned[fit.prompt] == 0)
        fit.prompt++;
    fit.empty = fit.prompt >= fit.length;
    fit.unfinished = fit.length > room && learned[room - 1] != 0 && learned[room] != 0;
    return fit;
}

static struct fit fit_of_both(struct fit a, struct fit b)
{
    return (struct fit){.length = gm_u64_max(a.length, b.length),
                        .prompt = gm_u64_max(a.prompt, b.prompt),
                        .empty = a.empty || b.empty,
                        .unfinished = a.unfinished || b.unfinished};
}

/* Returns whether the document gives a sample. */
static bool fit_count(struct gm_text_facts *facts, struct fit fit, uint64_t room)
{
    facts->longest = gm_u64_max(facts->longest, fit.length);
    if (fit.empty) {
        facts->empty++;
        return false;
    }
    if (fit.prompt >= room) {
        if (facts->dropped++ == 0 || fit.prompt < facts->prompt_least)
            facts->prompt_least = fit.prompt;
        facts->prompt_most = gm_u64_max(facts->prompt_most, fit.prompt);
        return false;
    }
    facts->cut += fit.length > room;
    facts->unfinished += fit.unfinished;
    return true;
}

static void size_add(struct gm_sample_size *size, const struct gm_sample_tokens *tokens)
{
    uint32_t length = 0;
    for (uint32_t i = 1; i < tokens->learned.size_bytes && i < INT32_MAX; i++) {
        size->targets += tokens->learned.data[i] != 0;
        length = tokens->learned.data[i] != 0 ? i : length;
    }
    size->tokens += length;
    size->longer = length > size->longer ? length : size->longer;
}

static enum gm_status size_note(struct gm_buf *sizes, const struct gm_text_record *record,
                                struct gm_error *err)
{
    struct gm_sample_size size = {0};
    size_add(&size, &record->tokens);
    if (record->kind == GM_RECORD_PAIR)
        size_add(&size, &record->rejected);
    if (size.targets > 0)
        gm_buf_append(sizes, &size, sizeof size);
    return sizes->status == GM_OK ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static void marks_note(struct import *import, const struct gm_sample_tokens *tokens)
{
    const struct gm_tokenizer *tokenizer = import->rules->model->tokenizer;
    struct gm_text_facts *facts = import->facts;
    for (size_t i = 0; i < tokens->learned.size_bytes && facts->mark_count < GM_TEXT_MARKS_MAX;
         i++) {
        const uint32_t id = gm_load_u32(tokens->ids.data + i * sizeof id);
        if (tokens->learned.data[i] == 0 || !gm_tokenizer_added(tokenizer, id))
            continue;
        uint32_t at = 0;
        while (at < facts->mark_count && facts->marks[at].id != id)
            at++;
        const struct gm_bytes name = gm_tokenizer_text(tokenizer, id);
        if (at < facts->mark_count || name.size_bytes == 0 || name.data[0] <= ' ')
            continue;
        struct gm_text_mark *mark = &facts->marks[facts->mark_count++];
        mark->id = id;
        (void)snprintf(mark->name, sizeof mark->name, "%.*s", (int)name.size_bytes,
                       (const char *)name.data);
    }
}

/* ---- documents ---- */

static bool joins(const struct import *import, enum gm_record_kind kind)
{
    return import->rules->join == GM_JOIN_TEXTS ? kind == GM_RECORD_TEXT
                                                : import->rules->join == GM_JOIN_ALL;
}

static enum gm_status tokens_take(struct import *import, const struct gm_sample_tokens *tokens,
                                  enum gm_record_kind kind, struct gm_error *err)
{
    const uint64_t room = import->rules->seq + 1;
    const bool alone = !joins(import, kind);
    import->facts->tokens += tokens->learned.size_bytes;
    import->facts->joined |= !alone;
    marks_note(import, tokens);
    if (alone)
        (void)fit_count(import->facts, fit_of(tokens, room), room);
    return gm_text_rows_add(&import->rows, tokens, alone, err);
}

static bool sides_equal(const struct gm_text_record *pair, uint64_t room)
{
    const struct gm_buf *a = &pair->tokens.ids, *b = &pair->rejected.ids;
    const uint64_t most = room * sizeof(uint32_t);
    const size_t size = a->size_bytes < most ? a->size_bytes : most;
    return size == (b->size_bytes < most ? b->size_bytes : most) &&
           memcmp(a->data, b->data, size) == 0;
}

/* Without packing, the next text goes on in the same row. */
static enum gm_status document_end(struct import *import, struct gm_error *err)
{
    return import->rules->ends != NULL ? gm_text_rows_break(&import->rows, err) : GM_OK;
}

/* `seq` is TRL's max_length here, which counts the last target, too. */
static enum gm_status pair_take(struct import *import, const struct gm_text_record *pair,
                                struct gm_error *err)
{
    const uint64_t room = import->rules->seq;
    const struct fit fit = fit_of_both(fit_of(&pair->tokens, room), fit_of(&pair->rejected, room));
    import->facts->tokens += pair->tokens.learned.size_bytes + pair->rejected.learned.size_bytes;
    if (!fit_count(import->facts, fit, room))
        return GM_OK;
    marks_note(import, &pair->tokens);
    import->equal_pairs += sides_equal(pair, room);
    return gm_text_rows_add_pair(&import->rows, &pair->tokens, &pair->rejected, err);
}

/* ---- records ---- */

/* Whether "label": 0 marks a record as bad shows only when all labels have been seen. */
static void label_note(struct import *import, const struct gm_text_record *record, const char *path,
                       uint64_t line)
{
    import->facts->label_classes |= record->label_class;
    if (record->label_zero && import->label_zero.status == GM_OK)
        (void)gm_error_at(&import->label_zero,
                          gm_record_mark_refuse("label", "0", &import->label_zero), "%s:%" PRIu64,
                          path, line);
}

static enum gm_status record_import(struct import *import, const json_t *object, const char *path,
                                    uint64_t line, struct gm_error *err)
{
    const struct gm_text_record *record;
    const enum gm_status status = gm_record_reader_encode(import->reader, object, &record, err);
    if (status != GM_OK) /* Rows must not depend on how much memory there was. */
        return import->rules->discreet && status != GM_NO_MEMORY ? GM_OK : status;
    label_note(import, record, path, line);
    const uint64_t length = record->tokens.learned.size_bytes;
    if (length == 0) {
        import->facts->empty++;
        return GM_OK;
    }
    assert(import->rules->pairs == (record->kind == GM_RECORD_PAIR));
    if (import->rules->sizes != NULL)
        GM_TRY(size_note(import->rules->sizes, record, err));
    if (!import->rules->pairs) {
        gm_text_facts_length_add(import->facts, length);
        GM_TRY(tokens_take(import, &record->tokens, record->kind, err));
        return document_end(import, err);
    }
    gm_text_facts_length_add(import->facts,
                             gm_u64_max(length, record->rejected.learned.size_bytes));
    return pair_take(import, record, err);
}

static enum gm_status records_import(struct import *import, struct gm_text_file *file,
                                     enum gm_text_format format, struct gm_error *err)
{
    struct gm_records records;
    enum gm_status status;
    json_t *record;
    uint64_t line;
    uint32_t number = 0;
    bool refused = false;
    gm_records_init(&records, file, format, import->rules->columns);
    while ((status = gm_records_next(&records, &record, &line, err)) == GM_OK && record != NULL) {
        uint64_t row = import->rows.row_count;
        status = record_import(import, record, file->file.path, line, err);
        json_decref(record);
        for (; import->rules->records != NULL && row < import->rows.row_count; row++)
            gm_buf_append(import->rules->records, &number, sizeof number);
        number++;
        if (status != GM_OK) {
            (void)gm_error_at(err, status, "%s:%" PRIu64, file->file.path, line);
            refused = true;
            break;
        }
    }
    /* A misspelt name in "columns" is the cause of whatever else went wrong with a record. */
    if ((status == GM_OK || refused) && gm_records_check(&records, err) != GM_OK)
        status = GM_INVALID;
    gm_records_fini(&records);
    return status;
}

/* ---- plain text ---- */

static enum gm_status lesson_take(struct import *import, struct gm_error *err)
{
    GM_TRY(tokens_take(import, &import->lesson, GM_RECORD_TEXT, err));
    gm_sample_tokens_clear(&import->lesson);
    return GM_OK;
}

static void first_add(struct import *import)
{
    const uint32_t first = gm_tokenizer_first(import->rules->model->tokenizer);
    if (first != GM_TOKEN_NONE)
        gm_sample_tokens_add(&import->lesson, first, false);
}

/* A text that ends with the mark already has it once. */
static void end_add(struct import *import)
{
    const struct gm_buf *ids = &import->lesson.ids;
    const uint32_t end = import->rules->model->end;
    if (end == GM_TOKEN_NONE ||
        (ids->size_bytes > 0 && gm_load_u32(ids->data + ids->size_bytes - sizeof end) == end))
        return;
    gm_sample_tokens_add(&import->lesson, end, true);
}

/* Tokens of the next part that does not depend on what follows; of all when the file has ended. */
static enum gm_status part_import(struct import *import, bool begins, bool ends,
                                  struct gm_error *err)
{
    struct gm_buf *text = &import->text;
    struct gm_bytes part = gm_buf_view(text);
    if (!ends)
        part.size_bytes = gm_tokenizer_part(import->rules->model->tokenizer, part);
    if (part.size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_tokenizer_encode(import->rules->model->tokenizer, part, begins, &import->lesson.ids,
                               err));
    const size_t count = import->lesson.ids.size_bytes / sizeof(uint32_t);
    uint8_t *learned =
        gm_buf_extend(&import->lesson.learned, count - import->lesson.learned.size_bytes);
    if (learned == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memset(learned, 1, count - (size_t)(learned - import->lesson.learned.data));
    memmove(text->data, text->data + part.size_bytes, text->size_bytes - part.size_bytes);
    text->size_bytes -= part.size_bytes;
    return joins(import, GM_RECORD_TEXT) && !ends ? lesson_take(import, err) : GM_OK;
}

static void plain_note(struct import *import, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    const bool readme = strncasecmp(name, "README", 6) == 0 || strncasecmp(name, "LICENSE", 7) == 0;
    const size_t at = readme && !import->has_readme ? 0 : strlen(import->plain_names);
    if (readme || (!import->has_readme && import->plain_count < 4))
        (void)snprintf(import->plain_names + at, sizeof import->plain_names - at, "%s%.60s",
                       at > 0 ? ", " : "", name);
    import->has_readme |= readme;
    import->plain_count++;
}

static enum gm_status plain_import(struct import *import, struct gm_text_file *file,
                                   struct gm_error *err)
{
    bool begins = true;
    size_t searched = 0; /* without finding where a part ends; not again until it has doubled */
    const uint64_t tokens_before = import->facts->tokens;
    if (import->rules->pairs)
        return gm_error_set(err, GM_INVALID,
                            "%s: is plain text, and the objective \"dpo\" needs records with "
                            "\"chosen\" and \"rejected\"",
                            file->file.path);
    if (!import->rules->as_released)
        GM_TRY(gm_plain_name_check(file->file.path, err));
    plain_note(import, file->file.path);
    import->text.size_bytes = 0;
    for (;;) {
        const size_t before = import->text.size_bytes;
        GM_TRY(gm_text_file_read(file, &import->text, err));
        const bool ends = import->text.size_bytes == before;
        if (ends && before == 0 && begins)
            return GM_OK; /* an empty file is no document */
        if (begins)
            first_add(import);
        const size_t size = import->text.size_bytes;
        if (!ends && size < 2 * searched)
            continue;
        GM_TRY(part_import(import, begins, ends, err));
        searched = import->text.size_bytes == size ? size : 0;
        begins = false;
        if (ends)
            break;
    }
    end_add(import);
    GM_TRY(lesson_take(import, err));
    gm_text_facts_length_add(import->facts, import->facts->tokens - tokens_before);
    return document_end(import, err);
}

/* ---- files ---- */

static enum gm_status file_import(struct import *import, const char *path, struct gm_error *err)
{
    struct gm_text_file file;
    const enum gm_text_format format =
        gm_text_format_of(path, import->rules->columns, import->stop);
    GM_TRY(gm_text_file_open(&file, path, err));
    file.stop = import->stop;
    const enum gm_status status = format == GM_FORMAT_PLAIN
                                      ? plain_import(import, &file, err)
                                      : records_import(import, &file, format, err);
    gm_text_file_close(&file);
    import->facts->files++;
    return status;
}

static enum gm_status files_import(struct import *import, const char *pattern, struct gm_error *err)
{
    struct gm_files files;
    GM_TRY(gm_files_find(pattern, &files, err));
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_import(import, files.paths[i], err);
    if (import->plain_count > 0 && files.count > (import->has_readme ? 1 : import->plain_count))
        note_add(import,
                 "%" PRIu64 " of the %zu files %s learned as plain text, such as %s. If that is no "
                 "data, make the pattern narrower.",
                 import->plain_count, files.count, import->plain_count == 1 ? "is" : "are",
                 import->plain_names);
    gm_files_fini(&files);
    if (status == GM_OK && import->label_zero.status != GM_OK && !import->facts->label_classes)
        return gm_error_set(err, import->label_zero.status, "%s", import->label_zero.text);
    return status;
}

static enum gm_status blank_add(struct import *import, struct gm_error *err)
{
    gm_sample_tokens_add(&import->lesson, 0, false);
    gm_sample_tokens_add(&import->lesson, 0, true);
    return gm_text_rows_add(&import->rows, &import->lesson, true, err);
}

static enum gm_status notes_take(struct import *import, struct gm_error *err)
{
    struct gm_buf notes;
    char *rest;
    gm_buf_init(&notes, SIZE_MAX);
    gm_record_reader_notes(import->reader, &notes);
    gm_buf_append(&notes, "", 1);
    const enum gm_status status = notes.status;
    const char *line = status == GM_OK ? strtok_r((char *)notes.data, "\n", &rest) : NULL;
    for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
        note_add(import, "%s", line);
    gm_buf_fini(&notes);
    if (import->equal_pairs > 0)
        note_add(import,
                 "In %" PRIu64
                 " pair%s, both answers are the same within \"seq\" tokens, so nothing is "
                 "learned. Remove such pairs, or raise \"seq\" if they differ later.",
                 import->equal_pairs, import->equal_pairs == 1 ? "" : "s");
    if (!import->rules->validation)
        import->facts->turn_end = gm_record_reader_turn_end(import->reader);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "not enough memory");
}

static enum gm_status nothing_explain(const struct import *import, const char *pattern,
                                      struct gm_error *err)
{
    const struct gm_text_facts *facts = import->facts;
    char range[32] = "";
    if (facts->prompt_most > facts->prompt_least)
        (void)snprintf(range, sizeof range, " to %" PRIu64, facts->prompt_most);
    if (facts->dropped > import->dropped_before)
        return gm_error_set(
            err, GM_INVALID,
            "%s: every prompt is too long for \"seq\": %" PRIu64
            " in \"train\", so no answer is left to learn: the prompts have %" PRIu64
            "%s tokens, and \"seq\": %" PRIu64 " would fit every sample",
            pattern, import->rules->seq, facts->prompt_least, range, facts->longest);
    return gm_error_set(err, GM_INVALID, "%s: it has no tokens to train on%s", pattern,
                        facts->empty > 0 ? ": every record is empty or has no answer to learn"
                                         : "");
}

static enum gm_status rows_make(struct import *import, const char *pattern, struct gm_dataset *out,
                                struct gm_error *err)
{
    const struct gm_text_rules *rules = import->rules;
    import->stop = gm_blob_store_cancelled(out->store);
    GM_TRY(gm_text_rows_open(&import->rows, out->store, rules->seq * (rules->pairs ? 2 : 1), err));
    import->rows.ends = rules->ends;
    enum gm_status status = files_import(import, pattern, err);
    if (status == GM_OK && rules->discreet)
        status = blank_add(import, err);
    if (status == GM_OK)
        status = notes_take(import, err);
    if (status == GM_OK && import->rows.row_count + import->rows.targets_open == 0)
        status = nothing_explain(import, pattern, err);
    if (status != GM_OK) {
        gm_text_rows_discard(&import->rows);
        return status;
    }
    GM_TRY(gm_text_rows_commit(&import->rows, out, err));
    import->facts->targets += import->rows.target_count;
    if (!rules->validation)
        import->facts->real_tokens = import->rows.token_count - import->rows.padding_count;
    return GM_OK;
}

enum gm_status gm_dataset_import_text(struct gm_blob_store *store, const char *pattern,
                                      const struct gm_text_rules *rules,
                                      struct gm_text_facts *facts, struct gm_dataset *out,
                                      struct gm_error *err)
{
    struct import import = {.rules = rules, .facts = facts};
    const struct gm_record_options options = {.model = rules->model,
                                              .vocab = rules->vocab,
                                              .columns = rules->columns,
                                              .preference = rules->pairs,
                                              .defaults = rules->defaults,
                                              .site = rules->site || rules->discreet,
                                              .stored = rules->discreet,
                                              .as_released = rules->as_released};
    if (!rules->validation)
        *facts = (struct gm_text_facts){.turn_end = GM_TOKEN_NONE};
    import.dropped_before = facts->dropped;
    *out = (struct gm_dataset){.store = store};
    GM_TRY(gm_record_reader_new(&options, &import.reader, err));
    gm_sample_tokens_init(&import.lesson);
    gm_buf_init(&import.text, UINT32_MAX);
    const enum gm_status status = rows_make(&import, pattern, out, err);
    gm_buf_fini(&import.text);
    gm_sample_tokens_fini(&import.lesson);
    gm_record_reader_free(import.reader);
    return status;
}
