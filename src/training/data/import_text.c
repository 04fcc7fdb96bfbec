/* Tokenizes files of texts and conversations into rows of tokens. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"
#include "training/data/documents.h"
#include "training/data/text/text_queue.h"
#include "training/data/text/text_record_values.h"
#include "training/data/text/text_rows.h"

/* Progress is reported after this many records or tokens, either of which takes a few seconds. */
enum { QUIET_RECORDS = 100000, QUIET_TOKENS = 10000000 };

struct import {
    const struct gm_text_rules *rules;
    struct gm_text_facts *facts;
    const atomic_bool *stop; /* may be NULL */
    struct gm_documents *documents;
    struct gm_text_rows *rows; /* NULL if the caller wants only the documents, and no rows */
    struct gm_record_reader *reader;
    struct gm_text_queue *queue;
    struct gm_prompting_tally prompting;
    struct gm_subset_draw draw;
    struct gm_record_screen screen;
    /* The records in all files so far, and the token count at the last progress report. */
    uint64_t record_count, told_tokens;
    uint32_t record_number; /* the current record's number within its file */
    /* The tokens and loss mask of a plain text file, or of its next part. */
    struct gm_sample_tokens lesson;
    struct gm_buf text; /* This part of a plain file awaits the tokenizer. */
    /* The error for the first record with "label": 0, which is reported at the end unless the
       labels turn out to be classes. Its status is GM_OK if there is none. */
    struct gm_error label_zero;
    /* These describe the plain text files, for a warning. */
    uint64_t plain_count;
    char plain_names[300];
    bool has_readme;
};

/* ---- counting ---- */

static void added_tokens_note(struct import *import, const struct gm_sample_tokens *tokens)
{
    const struct gm_tokenizer *tokenizer = import->rules->model->tokenizer;
    struct gm_text_facts *facts = import->facts;
    for (size_t i = 0; i < tokens->learned.size_bytes && facts->mark_count < GM_TEXT_MARKS_MAX;
         i++) {
        const uint32_t id = gm_load_u32(tokens->ids.data + i * sizeof id);
        if (tokens->learned.data[i] == 0 || !gm_tokenizer_is_added(tokenizer, id))
            continue;
        uint32_t at = 0;
        while (at < facts->mark_count && facts->marks[at].id != id)
            at++;
        const struct gm_bytes name = gm_tokenizer_token_text(tokenizer, id);
        if (at < facts->mark_count || name.size_bytes == 0 || name.data[0] <= ' ')
            continue;
        struct gm_text_mark *mark = &facts->marks[facts->mark_count++];
        mark->id = id;
        (void)snprintf(mark->name, sizeof mark->name, "%.*s", (int)name.size_bytes,
                       (const char *)name.data);
    }
}

/* ---- documents ---- */

static bool kind_is_joined(const struct import *import, enum gm_record_kind kind)
{
    return import->rules->join == GM_JOIN_TEXTS ? kind == GM_RECORD_TEXT
                                                : import->rules->join == GM_JOIN_ALL;
}

static enum gm_status sample_tokens_store(struct import *import,
                                          const struct gm_sample_tokens *tokens,
                                          enum gm_record_kind kind, struct gm_error *err)
{
    const bool alone = !kind_is_joined(import, kind);
    import->facts->tokens += tokens->learned.size_bytes;
    import->facts->joined |= !alone;
    added_tokens_note(import, tokens);
    GM_TRY(gm_documents_add(import->documents, tokens, alone, err));
    return import->rows != NULL ? gm_text_rows_add(import->rows, tokens, alone, err) : GM_OK;
}

static enum gm_status preference_pair_store(struct import *import,
                                            const struct gm_text_record *pair, struct gm_error *err)
{
    bool kept;
    import->facts->tokens += pair->tokens.learned.size_bytes + pair->rejected.learned.size_bytes;
    GM_TRY(gm_documents_add_pair(import->documents, pair, &kept, err));
    if (!kept)
        return GM_OK;
    added_tokens_note(import, &pair->tokens);
    return import->rows != NULL
               ? gm_text_rows_add_pair(import->rows, &pair->tokens, &pair->rejected, err)
               : GM_OK;
}

/* ---- records ---- */

/* Remembers the first record with "label": 0. Whether that marks a bad record or just a class is
   known only after all labels have been seen. */
static void zero_label_track(struct import *import, const struct gm_text_record *record,
                             const char *path, uint64_t line)
{
    import->facts->label_classes |= record->noted[GM_NOTE_LABEL_CLASS];
    if (record->noted[GM_NOTE_LABEL_ZERO] && import->label_zero.status == GM_OK)
        (void)gm_error_at(&import->label_zero,
                          gm_record_bad_example_refuse("label", "0", &import->label_zero),
                          "%s:%" PRIu64, path, line);
}

static enum gm_status encoded_record_store(struct import *import, const struct gm_text_item *item,
                                           struct gm_error *err)
{
    const struct gm_text_record *record = item->read;
    const uint64_t length = record->tokens.learned.size_bytes;
    if (length == 0) {
        import->facts->empty++;
        return GM_OK;
    }
    assert(import->rules->pairs == (record->kind == GM_RECORD_PAIR));
    if (!import->rules->pairs) {
        gm_text_facts_length_add(import->facts, length);
        GM_TRY(sample_tokens_store(import, &record->tokens, record->kind, err));
        return gm_documents_finish_current(import->documents, false, err);
    }
    gm_text_facts_length_add(import->facts,
                             gm_u64_max(length, record->rejected.learned.size_bytes));
    return preference_pair_store(import, record, err);
}

static enum gm_status records_import(struct import *import, struct gm_text_file *file,
                                     enum gm_text_format format, struct gm_error *err)
{
    struct gm_records records;
    import->record_number = 0;
    gm_records_init(&records, file, format, import->rules->columns);
    records.draw = &import->draw;
    const enum gm_status status = gm_text_queue_read(import->queue, &records, err);
    gm_records_fini(&records);
    return status;
}

/* ---- plain text ---- */

static enum gm_status plain_tokens_flush(struct import *import, struct gm_error *err)
{
    GM_TRY(sample_tokens_store(import, &import->lesson, GM_RECORD_TEXT, err));
    gm_sample_tokens_clear(&import->lesson);
    return GM_OK;
}

static void start_token_add(struct import *import)
{
    const uint32_t first = gm_tokenizer_bos_token(import->rules->model->tokenizer);
    if (first != GM_TOKEN_NONE)
        gm_sample_tokens_add(&import->lesson, first, false);
}

/* Appends the end-of-text token, unless the text already ends with it. */
static void end_token_add(struct import *import)
{
    const struct gm_buf *ids = &import->lesson.ids;
    const uint32_t end = import->rules->model->end;
    if (end == GM_TOKEN_NONE ||
        (ids->size_bytes > 0 && gm_load_u32(ids->data + ids->size_bytes - sizeof end) == end))
        return;
    gm_sample_tokens_add(&import->lesson, end, true);
}

static enum gm_status text_chunk_store(struct import *import, const struct gm_text_item *part,
                                       struct gm_error *err)
{
    struct gm_sample_tokens *lesson = &import->lesson;
    if (part->begins)
        start_token_add(import);
    for (size_t at = 0; at < part->ids.size_bytes; at += sizeof(uint32_t))
        gm_sample_tokens_add(lesson, gm_load_u32(part->ids.data + at), true);
    if (part->ends)
        end_token_add(import);
    if (lesson->ids.status != GM_OK || lesson->learned.status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (part->ends || (kind_is_joined(import, GM_RECORD_TEXT) && part->ids.size_bytes > 0))
        GM_TRY(plain_tokens_flush(import, err));
    if (!part->ends)
        return GM_OK;
    gm_text_facts_length_add(import->facts, import->documents->open.length);
    return gm_documents_finish_current(import->documents, true, err);
}

/* Queues for tokenizing as much of the buffered text as later text cannot affect, or all of it at
   the end of the file. */
static enum gm_status text_chunk_enqueue(struct import *import, bool begins, bool ends,
                                         struct gm_error *err)
{
    struct gm_buf *text = &import->text;
    struct gm_bytes part = gm_buf_view(text);
    if (!ends)
        part.size_bytes = gm_tokenizer_split_point(import->rules->model->tokenizer, part);
    GM_TRY(gm_text_queue_push(import->queue, &(struct gm_text_item){.begins = begins, .ends = ends},
                              part, err));
    memmove(text->data, text->data + part.size_bytes, text->size_bytes - part.size_bytes);
    text->size_bytes -= part.size_bytes;
    return GM_OK;
}

static void plain_file_note(struct import *import, const char *path)
{
    const char *name = gm_path_name(path);
    const bool readme = strncasecmp(name, "README", 6) == 0 || strncasecmp(name, "LICENSE", 7) == 0;
    const size_t at = readme && !import->has_readme ? 0 : strlen(import->plain_names);
    if (readme || (!import->has_readme && import->plain_count < 4))
        (void)snprintf(import->plain_names + at, sizeof import->plain_names - at, "%s%.60s",
                       at > 0 ? ", " : "", name);
    if (import->plain_count == 0 && gm_plain_is_table(path, import->stop))
        gm_text_facts_note(import->facts, import->rules->validation,
                           "The file %.60s looks like a table, but is learned as one plain text. "
                           "To read its rows as records, rename it to .csv or .tsv.",
                           name);
    import->has_readme |= readme;
    import->plain_count++;
}

static enum gm_status plain_text_import(struct import *import, struct gm_text_file *file,
                                        struct gm_error *err)
{
    bool begins = true;
    /* The bytes searched without finding a place to split. The search is repeated only when the
       text has doubled. */
    size_t searched = 0;
    if (import->rules->pairs)
        return gm_error_set(err, GM_INVALID,
                            "%s: is plain text, and the objective \"dpo\" needs records with "
                            "\"chosen\" and \"rejected\"",
                            file->file.path);
    if (!import->rules->as_released)
        GM_TRY(gm_plain_name_check(file->file.path, err));
    plain_file_note(import, file->file.path);
    import->text.size_bytes = 0;
    for (;;) {
        const size_t before = import->text.size_bytes;
        GM_TRY(gm_text_file_read(file, &import->text, err));
        const bool ends = import->text.size_bytes == before;
        if (ends && before == 0 && begins)
            return GM_OK; /* an empty file is no document */
        const size_t size = import->text.size_bytes;
        if (!ends && size < 2 * searched)
            continue;
        GM_TRY(text_chunk_enqueue(import, begins, ends, err));
        searched = import->text.size_bytes == size ? size : 0;
        begins = false;
        if (ends)
            return GM_OK;
    }
}

/* ---- files ---- */

static void progress_report(struct import *import)
{
    const uint64_t tokens = import->facts->tokens;
    if ((++import->record_count % QUIET_RECORDS != 0 &&
         tokens - import->told_tokens < QUIET_TOKENS) ||
        import->rules->on_records == NULL)
        return;
    import->told_tokens = tokens;
    import->rules->on_records(import->rules->ctx, import->record_count);
}

static enum gm_status encoded_item_store(void *ctx, const struct gm_text_item *item,
                                         struct gm_error *err)
{
    struct import *import = ctx;
    const enum gm_status status = item->error.status;
    const uint32_t number = import->record_number;
    import->record_number += item->record != NULL;
    /* With `discreet`, a bad record is skipped silently, except on GM_NO_MEMORY: the rows must not
       depend on the available memory. */
    if (status != GM_OK)
        return import->rules->discreet && item->record != NULL && status != GM_NO_MEMORY
                   ? GM_OK
                   : gm_error_set(err, status, "%s", item->error.text);
    if (item->record == NULL)
        return text_chunk_store(import, item, err);
    progress_report(import);
    zero_label_track(import, item->read, item->path, item->line);
    if (gm_record_screen_add(&import->screen, gm_record_reader_options(import->reader),
                             item->read->noted, item->path, item->line))
        return GM_OK;
    gm_prompting_tally_add(&import->prompting, item->read->settings, item->read->bypasses);
    if (import->rules->records == NULL)
        return encoded_record_store(import, item, err);
    uint64_t row = import->rows->row_count;
    GM_TRY(encoded_record_store(import, item, err));
    for (; row < import->rows->row_count; row++)
        gm_buf_append(import->rules->records, &number, sizeof number);
    return GM_OK;
}

static enum gm_status file_import(struct import *import, const char *path, struct gm_error *err)
{
    struct gm_text_file file;
    const enum gm_text_format format =
        gm_text_format_of(path, import->rules->columns, import->stop);
    GM_TRY(gm_text_file_open(&file, path, err));
    file.stop = import->stop;
    const enum gm_status status = format == GM_FORMAT_PLAIN
                                      ? plain_text_import(import, &file, err)
                                      : records_import(import, &file, format, err);
    gm_text_file_close(&file);
    import->facts->files++;
    return status;
}

static enum gm_status files_import(struct import *import, const char *pattern, struct gm_error *err)
{
    struct gm_files files;
    GM_TRY(gm_files_find(pattern, &files, err));
    enum gm_status status = gm_records_sampling_begin(
        &files, import->rules->columns, import->rules->subset, import->stop, &import->draw, err);
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_import(import, files.paths[i], err);
    status = gm_text_queue_drain(import->queue, status, err);
    if (import->plain_count > 0 && files.count > (import->has_readme ? 1 : import->plain_count))
        gm_text_facts_note(import->facts, import->rules->validation,
                           "%" PRIu64
                           " of the %zu files %s learned as plain text, such as %s. If that is no "
                           "data, make the pattern narrower.",
                           import->plain_count, files.count,
                           import->plain_count == 1 ? "is" : "are", import->plain_names);
    gm_files_fini(&files);
    if (status == GM_OK && import->label_zero.status != GM_OK && !import->facts->label_classes)
        return gm_error_set(err, import->label_zero.status, "%s", import->label_zero.text);
    GM_TRY(status);
    return gm_record_screen_check(&import->screen, gm_record_reader_options(import->reader), err);
}

static enum gm_status blank_sample_add(struct import *import, struct gm_error *err)
{
    gm_sample_tokens_add(&import->lesson, 0, false);
    gm_sample_tokens_add(&import->lesson, 0, true);
    return gm_text_rows_add(import->rows, &import->lesson, true, err);
}

static enum gm_status reader_notes_collect(struct import *import, struct gm_error *err)
{
    struct gm_buf notes;
    char *rest;
    gm_buf_init(&notes, SIZE_MAX);
    gm_record_reader_warnings_write(import->reader, &notes);
    gm_buf_append(&notes, "", 1);
    const enum gm_status status = notes.status;
    const char *line = status == GM_OK ? strtok_r((char *)notes.data, "\n", &rest) : NULL;
    for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
        gm_text_facts_note(import->facts, import->rules->validation, "%s", line);
    gm_buf_fini(&notes);
    if (!import->rules->validation)
        import->facts->turn_end = gm_record_reader_turn_end_token(import->reader);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "not enough memory");
}

static enum gm_status import_run(struct import *import, struct gm_blob_store *store,
                                 const char *pattern, struct gm_error *err)
{
    const struct gm_text_rules *rules = import->rules;
    const struct gm_record_options options = {.model = rules->model,
                                              .vocab = rules->vocab,
                                              .columns = rules->columns,
                                              .preference = rules->pairs,
                                              .defaults = rules->defaults,
                                              .site = rules->site || rules->discreet,
                                              .stored = rules->discreet,
                                              .as_released = rules->as_released,
                                              .allowed = rules->allowed,
                                              .screens = true};
    if (!rules->validation)
        *import->facts = (struct gm_text_facts){.turn_end = GM_TOKEN_NONE,
                                                .text_end = rules->model->end,
                                                .spaced = rules->model->spaced};
    import->told_tokens = import->facts->tokens;
    import->stop = gm_blob_store_cancelled(store);
    GM_TRY(gm_documents_begin(import->documents, store, rules, err));
    GM_TRY(gm_record_reader_new(&options, &import->reader, err));
    gm_sample_tokens_init(&import->lesson);
    gm_buf_init(&import->text, UINT32_MAX);
    enum gm_status status = gm_text_queue_new(import->reader, rules->thread_count,
                                              encoded_item_store, import, &import->queue, err);
    if (status == GM_OK)
        status = files_import(import, pattern, err);
    if (status == GM_OK && rules->discreet)
        status = blank_sample_add(import, err);
    if (status == GM_OK)
        status = reader_notes_collect(import, err);
    if (!rules->validation)
        gm_prompting_tally_end(&import->prompting, rules->defaults.system,
                               rules->defaults.variables, &import->facts->prompting);
    json_decref(import->prompting.shared);
    gm_text_queue_free(import->queue);
    gm_buf_fini(&import->text);
    gm_sample_tokens_fini(&import->lesson);
    gm_record_reader_free(import->reader);
    return status;
}

enum gm_status gm_documents_read(struct gm_blob_store *store, const char *pattern,
                                 const struct gm_text_rules *rules, struct gm_text_facts *facts,
                                 struct gm_documents *documents, struct gm_error *err)
{
    struct import import = {.rules = rules, .facts = facts, .documents = documents};
    assert(!rules->discreet && rules->records == NULL);
    GM_TRY(import_run(&import, store, pattern, err));
    return gm_documents_commit(documents, err);
}

enum gm_status gm_documents_import(struct gm_blob_store *store, const char *pattern,
                                   const struct gm_text_rules *rules, struct gm_text_facts *facts,
                                   struct gm_buf *digests, struct gm_dataset *out,
                                   struct gm_error *err)
{
    struct gm_documents documents = {0};
    struct gm_text_rows rows;
    struct import import = {.rules = rules, .facts = facts, .documents = &documents, .rows = &rows};
    *out = (struct gm_dataset){.store = store};
    GM_TRY(gm_text_rows_open(&rows, store, rules->seq * (rules->pairs ? 2 : 1), err));
    enum gm_status status = import_run(&import, store, pattern, err);
    const uint64_t dropped =
        status == GM_OK ? gm_documents_truncations_count(&documents, rules->seq, facts) : 0;
    if (status == GM_OK && rows.row_count + rows.targets_open == 0)
        status = gm_text_facts_refuse(facts, pattern, rules->seq, dropped, err);
    if (status == GM_OK && rules->sizes != NULL)
        status = gm_prefixes_finish(&documents.prefixes, err);
    if (status == GM_OK && rules->sizes != NULL)
        status = gm_documents_measure(&documents, rules->sizes, err);
    if (status == GM_OK && digests != NULL)
        status = gm_documents_digest(&documents, digests, err);
    gm_documents_fini(&documents);
    if (status != GM_OK) {
        gm_text_rows_discard(&rows);
        return status;
    }
    GM_TRY(gm_text_rows_commit(&rows, out, err));
    facts->targets += rows.target_count;
    if (!rules->validation)
        facts->real_tokens = rows.token_count - rows.padding_count;
    return GM_OK;
}

enum gm_status gm_dataset_import_text(struct gm_blob_store *store, const char *pattern,
                                      const struct gm_text_rules *rules,
                                      struct gm_text_facts *facts, struct gm_dataset *out,
                                      struct gm_error *err)
{
    return gm_documents_import(store, pattern, rules, facts, NULL, out, err);
}
