#include "training/rollout/prompts.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/text/chat_json.h"
#include "training/data/files.h"
#include "training/data/text/text_queue.h"
#include "training/data/text/text_record_messages.h"
#include "training/data/text/text_record_notes.h"
#include "training/data/text/text_record_prompt.h"
#include "training/rollout/prompts_v1.h"

struct reading {
    const struct gm_prompt_options *options;
    struct gm_prompts *out;
    struct gm_record_reader *reader;
    /* tokenizes records in threads; NULL if version 1's reader must see each record first */
    struct gm_text_queue *queue;
    struct gm_prompt_v1 v1;
    struct gm_subset_draw draw;
    struct gm_record_screen screen;
    /* the number of records that version 2 would refuse or tokenize differently */
    uint64_t differing;
    struct gm_error difference; /* describes the first such record */
};

static void end_token_add(struct gm_decode_ends *ends, uint32_t token)
{
    if (token != GM_TOKEN_NONE && ends->count < GM_DECODE_ENDS_MAX)
        ends->tokens[ends->count++] = token;
}

/* ---- one prompt ---- */

static enum gm_status prompt_tokens_append(struct reading *r, const struct gm_buf *ids, bool chat,
                                           struct gm_error *err)
{
    struct gm_prompts *out = r->out;
    const size_t count = ids->size_bytes / sizeof(uint32_t);
    const uint32_t vocab = r->options->model->vocab;
    if (count == 0)
        return gm_error_set(err, GM_INVALID, "the prompt is empty");
    if (count >= out->positions && !r->options->takes_long)
        return gm_error_set(
            err, GM_LIMIT, "the prompt has %zu tokens, and with its answer it may have %u%s", count,
            out->positions, r->options->long_advice != NULL ? r->options->long_advice : "");
    const struct gm_prompt prompt = {out->tokens.size_bytes / sizeof(uint32_t), (uint32_t)count,
                                     chat};
    for (size_t i = 0; i < count; i++) {
        const uint32_t token = gm_load_u32(ids->data + i * sizeof token);
        if (token >= vocab)
            return gm_error_set(err, GM_INVALID, "token %zu is %u, and the model has only %u", i,
                                token, vocab);
        gm_buf_append(&out->tokens, &token, sizeof token);
    }
    gm_buf_append(&out->list, &prompt, sizeof prompt);
    return ids->status == GM_OK && out->tokens.status == GM_OK && out->list.status == GM_OK
               ? GM_OK
               : gm_error_no_memory_for(err, "the prompts");
}

/* Rewrites a prompt's messages with the keys "role" and "content", which reward functions expect. A
   list without an answer also keeps its ShareGPT keys, because earlier releases passed it on
   unchanged. */
static int roles_standardize(const struct reading *r, const json_t *record, json_t *prompt)
{
    const json_t *given =
        gm_json_field(record, gm_json_field(record, "prompt") != NULL ? "prompt" : "messages");
    const bool keeps_keys =
        json_is_array(given) && gm_record_prompt_message_count(given) == json_array_size(given);
    int failed = 0;
    if (!r->options->rewarded || (prompt == r->v1.prompt && r->options->defaults.system == NULL))
        return 0;
    for (size_t i = 0; json_is_object(json_array_get(prompt, i)); i++)
        failed |= json_array_set_new(
            prompt, i, gm_record_message_standardize(json_array_get(prompt, i), keeps_keys));
    return failed;
}

/* Stores a prompt and completes its record. Renamed columns get their original names too, since a
   reward function may ask for either. */
static enum gm_status prompt_record_store(struct reading *r, json_t *record, json_t *prompt,
                                          const struct gm_buf *ids, struct gm_error *err)
{
    const char *field;
    json_t *value;
    if (gm_toolset_exists(&r->out->toolset))
        GM_TRY(gm_toolset_prompt_check(&r->out->toolset, record, prompt, err));
    int failed = roles_standardize(r, record, prompt);
    failed |= !gm_record_columns_restore(record, r->options->columns);
    failed |= json_object_set(record, "prompt", prompt);
    json_object_foreach(record, field, value) failed |=
        json_object_set_new(r->out->columns, field, json_null());
    return failed == 0
               ? prompt_tokens_append(r, ids, json_is_object(json_array_get(prompt, 0)), err)
               : gm_error_no_memory_for(err, "the prompts");
}

static enum gm_status version_difference_note(struct reading *r, const json_t *record,
                                              struct gm_error *err)
{
    const struct gm_text_record *read;
    struct gm_error why;
    const enum gm_status status = gm_record_reader_encode(r->reader, record, &read, &why);
    if (status == GM_NO_MEMORY)
        return gm_error_no_memory_for(err, "the prompts");
    if (status == GM_OK && gm_bytes_equal(gm_buf_view(&read->tokens.ids), gm_buf_view(&r->v1.ids)))
        return GM_OK;
    if (r->differing++ == 0)
        (void)gm_error_set(
            &r->difference, GM_INVALID, "prompt %zu (counted from 0) would %s%s",
            gm_prompts_count(r->out), status != GM_OK ? "be refused: " : "get other tokens",
            status != GM_OK                                           ? why.text
            : gm_json_is_filled(json_object_get(record, "documents")) ? ", with its documents"
                                                                      : "");
    return GM_OK;
}

/* Tokenizes a record with version 1's reader, and falls back on version 2's if that fails or
   misreads it. For a model without a tokenizer the versions do not differ, since it has no
   supervised records. */
static enum gm_status record_encode(struct reading *r, json_t *record, struct gm_error *err)
{
    const enum gm_prompt_rules rules = r->options->rules;
    const bool words = r->options->speech->kind == GM_TOKEN_IO_WORDS;
    const struct gm_text_record *read;
    const enum gm_status status = gm_prompt_v1_read(&r->v1, record, err);
    if (status == GM_NO_MEMORY || !words)
        GM_TRY(status);
    const bool wrong = status == GM_OK && gm_prompt_v1_misreads_record(&r->v1, record);
    r->out->corrected += wrong;
    if (status == GM_OK && !wrong && words)
        GM_TRY(version_difference_note(r, record, err));
    if (status == GM_OK && (!wrong || rules == GM_PROMPTS_UNCORRECTED))
        return prompt_record_store(r, record, r->v1.prompt, &r->v1.ids, err);
    GM_TRY(gm_record_reader_encode(r->reader, record, &read, err));
    return prompt_record_store(r, record, read->prompt, &read->tokens.ids, err);
}

static enum gm_status encoded_record_add(void *ctx, const struct gm_text_item *item,
                                         struct gm_error *err)
{
    struct reading *r = ctx;
    if (item->error.status != GM_OK)
        return gm_error_set(err, item->error.status, "%s", item->error.text);
    (void)gm_record_screen_add(&r->screen, gm_record_reader_options(r->reader), item->read->noted,
                               item->path, item->line);
    if (json_array_append(r->out->records, item->record) != 0)
        return gm_error_no_memory_for(err, "the prompts");
    return prompt_record_store(r, item->record, item->read->prompt, &item->read->tokens.ids, err);
}

/* Adds a record as a prompt, and takes ownership of it. */
static enum gm_status record_add(struct reading *r, json_t *record, const char *path, uint64_t line,
                                 struct gm_error *err)
{
    if (r->queue != NULL && record != NULL)
        return gm_text_queue_push(
            r->queue, &(struct gm_text_item){.record = record, .path = path, .line = line},
            (struct gm_bytes){0}, err);
    if (json_array_append_new(r->out->records, record) != 0)
        return gm_error_no_memory_for(err, "the prompts");
    const enum gm_status status = record_encode(r, record, err);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "%s:%llu", path, (unsigned long long)line);
}

/* ---- files ---- */

static enum gm_status records_add(struct reading *r, struct gm_records *records, const char *path,
                                  struct gm_error *err)
{
    enum gm_status status;
    json_t *record = NULL;
    uint64_t line;
    do {
        GM_TRY(gm_records_next(records, &record, &line, err));
        status = record != NULL ? record_add(r, record, path, line, err) : GM_OK;
    } while (status == GM_OK && record != NULL);
    /* The check of "columns" takes precedence, since a misspelt name there explains any other error
       in a record. */
    GM_TRY(gm_records_columns_check(records, err));
    return status;
}

static enum gm_status records_read(struct reading *r, struct gm_text_file *text,
                                   enum gm_text_format format, struct gm_error *err)
{
    struct gm_records records;
    gm_records_init(&records, text, format, r->options->columns);
    records.draw = &r->draw;
    records.json.big_integers = true;
    records.table.spells = r->options->rewarded;
    const enum gm_status status = r->queue != NULL ? gm_text_queue_read(r->queue, &records, err)
                                                   : records_add(r, &records, text->file.path, err);
    gm_records_fini(&records);
    return status;
}

/* Reads a plain text file with one prompt per line, and skips blank lines. */
static enum gm_status lines_read(struct reading *r, struct gm_text_file *text, struct gm_error *err)
{
    struct gm_buf all;
    enum gm_status status = gm_plain_name_check(text->file.path, err);
    gm_buf_init(&all, SIZE_MAX);
    for (size_t before = SIZE_MAX; status == GM_OK && all.size_bytes != before;) {
        before = all.size_bytes;
        status = gm_text_file_read(text, &all, err);
    }
    for (size_t at = 0, line = 1; status == GM_OK && at < all.size_bytes; line++) {
        const uint8_t *begin = all.data + at;
        size_t size = 0;
        bool blank = true;
        for (; at + size < all.size_bytes && begin[size] != '\n' && begin[size] != '\r'; size++)
            blank = blank && (begin[size] == ' ' || begin[size] == '\t');
        if (!blank)
            status = record_add(r, json_pack("{ss%}", "prompt", (const char *)begin, size),
                                text->file.path, line, err);
        at += size + 1;
    }
    gm_buf_fini(&all);
    return r->queue != NULL ? gm_text_queue_drain(r->queue, status, err) : status;
}

static enum gm_status file_read(struct reading *r, const char *path, struct gm_error *err)
{
    struct gm_text_file text;
    const enum gm_text_format format =
        gm_text_format_of(path, r->options->columns, r->options->stop);
    GM_TRY(gm_text_file_open(&text, path, err));
    text.stop = r->options->stop;
    const enum gm_status status =
        format == GM_FORMAT_PLAIN ? lines_read(r, &text, err) : records_read(r, &text, format, err);
    gm_text_file_close(&text);
    return status;
}

static enum gm_status prompts_begin(struct gm_prompts *out, const struct gm_prompt_options *options,
                                    struct gm_error *err)
{
    *out = (struct gm_prompts){.records = json_array(),
                               .columns = json_object(),
                               .positions = options->positions,
                               .turn_end = GM_TOKEN_NONE,
                               .rules = options->rules};
    gm_buf_init(&out->tokens, SIZE_MAX);
    gm_buf_init(&out->list, SIZE_MAX);
    for (uint32_t i = 0; i < options->model->end_count; i++)
        end_token_add(&out->ends[false], options->model->ends[i]);
    for (uint32_t i = 0; i < options->speech->voice.stop_count; i++)
        end_token_add(&out->ends[false], options->speech->voice.stops[i]);
    out->ends[true] = out->ends[false];
    if (options->tools.schemas == NULL)
        return GM_OK;
    GM_TRY(gm_toolset_open(options->speech, options->tools, options->defaults.variables,
                           &out->toolset, err));
    end_token_add(&out->ends[true], gm_tool_chat_call_end_token(out->toolset.chat));
    return GM_OK;
}

static void turn_end_find(const struct reading *r)
{
    struct gm_prompts *out = r->out;
    for (size_t i = 0; i < gm_prompts_count(out) && out->turn_end == GM_TOKEN_NONE; i++) {
        if (!gm_prompts_at(out, i)->chat)
            continue;
        out->turn_end = r->v1.template != NULL ? gm_chat_template_turn_end(r->v1.template)
                                               : gm_record_reader_turn_end_token(r->reader);
        end_token_add(&out->ends[true], out->turn_end);
    }
}

static void warnings_add(const struct reading *r)
{
    struct gm_prompts *out = r->out;
    struct gm_buf notes;
    char *rest;
    gm_buf_init(&notes, SIZE_MAX);
    gm_record_reader_warnings_write(r->reader, &notes);
    gm_buf_append(&notes, "", 1);
    const char *line = notes.status == GM_OK ? strtok_r((char *)notes.data, "\n", &rest) : NULL;
    for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
        gm_warn(&out->warnings, "%s", line);
    gm_buf_fini(&notes);
    if (r->differing > 0)
        gm_warn(&out->warnings,
                "%" PRIu64 " prompt%s not read as supervised records are; with \"version\": 3, "
                "which `generate` takes as --job-version 3, %s",
                r->differing, r->differing == 1 ? " is" : "s are", r->difference.text);
    if (out->corrected > 0 && out->rules == GM_PROMPTS_UNCORRECTED)
        gm_warn(&out->warnings,
                "an earlier release began this run, so it goes on with the solution, or with "
                "messages as text, in %" PRIu64 " prompt%s; a new run corrects that",
                out->corrected, gm_text_s(out->corrected));
}

static enum gm_status files_read(const char *pattern, const struct gm_prompt_options *options,
                                 struct gm_prompts *out, struct gm_error *err)
{
    const struct gm_record_options reading = {.model = &options->speech->voice,
                                              .vocab = options->model->vocab,
                                              .columns = options->columns,
                                              .prompts = true,
                                              .defaults = options->defaults,
                                              .allowed = options->allowed};
    struct reading r = {.options = options, .out = out, .v1.options = options};
    struct gm_files files;
    const size_t before = gm_prompts_count(out);
    GM_TRY(gm_files_find(pattern, &files, err));
    gm_buf_init(&r.v1.ids, SIZE_MAX);
    enum gm_status status = gm_records_sampling_begin(&files, options->columns, options->subset,
                                                      options->stop, &r.draw, err);
    if (status == GM_OK)
        status = gm_record_reader_new(&reading, &r.reader, err);
    if (status == GM_OK && options->rules == GM_PROMPTS_VERSION_2 &&
        options->speech->kind == GM_TOKEN_IO_WORDS)
        status = gm_text_queue_new(r.reader, options->thread_count, encoded_record_add, &r,
                                   &r.queue, err);
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_read(&r, files.paths[i], err);
    if (status == GM_OK && gm_prompts_count(out) == before)
        status = gm_error_set(err, GM_INVALID, "%s: has no prompt", pattern);
    if (status == GM_OK && options->rewarded)
        status = gm_record_screen_check(&r.screen, &reading, err);
    if (status == GM_OK) {
        turn_end_find(&r);
        warnings_add(&r);
    }
    gm_text_queue_free(r.queue);
    gm_record_reader_free(r.reader);
    gm_prompt_v1_fini(&r.v1);
    gm_files_fini(&files);
    return status;
}

enum gm_status gm_prompts_read(const char *pattern, const struct gm_prompt_options *options,
                               struct gm_prompts *out, struct gm_error *err)
{
    struct gm_prompt_options with_tools = *options;
    if (out->records == NULL)
        GM_TRY(prompts_begin(out, options, err));
    with_tools.defaults = gm_toolset_record_defaults_apply(&out->toolset, options->defaults);
    return files_read(pattern, &with_tools, out, err);
}

void gm_prompts_fini(struct gm_prompts *prompts)
{
    gm_toolset_fini(&prompts->toolset);
    json_decref(prompts->records);
    json_decref(prompts->columns);
    gm_buf_fini(&prompts->tokens);
    gm_buf_fini(&prompts->list);
    *prompts = (struct gm_prompts){.records = NULL};
}

size_t gm_prompts_count(const struct gm_prompts *prompts)
{
    return prompts->list.size_bytes / sizeof(struct gm_prompt);
}

const struct gm_prompt *gm_prompts_at(const struct gm_prompts *prompts, size_t index)
{
    return (const struct gm_prompt *)(const void *)prompts->list.data + index;
}

struct gm_decode_request gm_prompts_request(const struct gm_prompts *prompts, size_t index,
                                            uint32_t tokens_max, uint32_t first_number,
                                            uint32_t answer_count)
{
    const struct gm_prompt *prompt = gm_prompts_at(prompts, index);
    const uint32_t left = prompts->positions - prompt->count;
    return (struct gm_decode_request){
        .tokens = (const uint32_t *)(const void *)prompts->tokens.data + prompt->first,
        .count = prompt->count,
        .tokens_max = tokens_max < left ? tokens_max : left,
        .ends = &prompts->ends[prompt->chat],
        .first_number = first_number,
        .answer_count = answer_count};
}
