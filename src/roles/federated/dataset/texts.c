#include "roles/federated/dataset/texts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/text/model_files.h"
#include "roles/federated/dataset/lines.h"
#include "roles/federated/dataset/people.h"
#include "training/data/json_records.h"
#include "training/data/text/text_record.h"
#include "training/data/text/text_record_site.h"
#include "training/model/json.h"
#include "training/trainer/result/result_files.h"

/* ---- importing texts ---- */

static enum gm_status person_read(const json_t *record, const char *person, struct gm_buf *who,
                                  struct gm_error *err)
{
    const json_t *value = json_object_get(record, person);
    char number[32] = "";
    if (json_is_integer(value))
        (void)snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
    const char *name = json_is_string(value) ? json_string_value(value) : number;
    struct gm_person_row row = {.row = (uint32_t)(who->size_bytes / sizeof row)};
    if (!gm_people_name_hash((struct gm_bytes){(const uint8_t *)name, strlen(name)}, &row.who))
        return gm_error_set(err, GM_INVALID, "\"%s\" does not name a person", person);
    gm_buf_append(who, &row, sizeof row);
    return who->status;
}

/* Requires that all records are conversations, or that none is. The card can then say which, since
   no single person's record decides it. */
static enum gm_status form_note(const json_t *record, bool first, bool *chat, struct gm_error *err)
{
    enum gm_record_kind kind;
    GM_TRY(gm_text_record_site_read(record, NULL, &kind, NULL, err));
    if (first)
        *chat = kind == GM_RECORD_CHAT;
    if (*chat == (kind == GM_RECORD_CHAT))
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "conversations and other texts are mixed; add them as two datasets");
}

static enum gm_status people_read(struct gm_text_file *file, const char *person, struct gm_buf *who,
                                  bool *chat, struct gm_error *err)
{
    struct gm_json_records records;
    enum gm_status status;
    json_t *record;
    uint64_t line;
    gm_json_records_init(&records, file);
    while ((status = gm_json_records_next(&records, &record, &line, err)) == GM_OK &&
           record != NULL) {
        const bool first = who->size_bytes == 0;
        status = person_read(record, person, who, err);
        if (status == GM_OK)
            status = gm_text_record_site_check(record, err);
        if (status == GM_OK)
            status = form_note(record, first, chat, err);
        json_decref(record);
        if (status != GM_OK) {
            (void)gm_error_at(err, status, "%s:%" PRIu64, file->file.path, line);
            break;
        }
    }
    gm_json_records_fini(&records);
    return status;
}

enum gm_status gm_site_texts_read(const char *path, const char *person, struct gm_buf *who,
                                  struct gm_buf *text, bool *chat, struct gm_error *err)
{
    struct gm_text_file file;
    uint64_t size_bytes;
    GM_TRY(gm_text_file_open(&file, path, err));
    const enum gm_status status = people_read(&file, person, who, chat, err);
    gm_text_file_close(&file);
    return status == GM_OK ? gm_lines_read(path, text, &size_bytes, err) : status;
}

/* ---- tokenizing texts for a job ---- */

/* Groups the tokenized rows by person. `records` has the index of each row's record. */
static enum gm_status rows_order(const struct gm_site_dataset *set, const struct gm_buf *records,
                                 struct gm_site_texts *out, struct gm_error *err)
{
    const uint64_t rows = records->size_bytes / sizeof(uint32_t);
    const uint32_t *record = (const uint32_t *)records->data;
    uint32_t *who = gm_mem_new(rows, sizeof *who);
    if (who == NULL)
        return gm_error_no_memory_for(err, set->card.name);
    for (uint32_t person = 0; person < set->people; person++) {
        for (uint32_t i = set->first[person]; i < set->first[person + 1]; i++) {
            /* Rows are sorted by record, so binary search finds this record's rows, usually just
               one. */
            uint64_t low = 0, high = rows;
            while (low < high) {
                const uint64_t middle = (low + high) / 2;
                low = record[middle] < set->order[i] ? middle + 1 : low;
                high = record[middle] < set->order[i] ? high : middle;
            }
            for (; low < rows && record[low] == set->order[i]; low++)
                who[low] = person;
        }
    }
    const bool done = gm_people_rows_group(who, rows, set->people, &out->first, &out->order);
    gm_mem_free(who);
    return done ? GM_OK : gm_error_no_memory_for(err, set->card.name);
}

/* Writes the stored text to a temporary file, which the dataset importer can read. */
static enum gm_status text_write(const struct gm_site_dataset *set, const char *path,
                                 struct gm_error *err)
{
    const struct gm_dataset_field *field = &set->data.fields[0];
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    uint8_t *room = gm_buf_extend(&text, field->desc.dims[0]);
    enum gm_status status = room == NULL ? gm_error_no_memory_for(err, set->card.name)
                                         : gm_blob_store_read(set->data.store, &field->root, 0,
                                                              room, field->desc.dims[0], err);
    if (status == GM_OK)
        status = gm_file_write(path, 0600, gm_buf_view(&text), err);
    gm_buf_fini(&text);
    return status;
}

/* Tokenizes the records. The tokenizer comes from the buyer, and could be crafted to fail on one
   person's record, or on all others. A record that fails is therefore skipped, and only the site's
   owner is told. */
static enum gm_status rows_make(const struct gm_site_dataset *set,
                                const struct gm_model_files *voice, const char *path,
                                const struct gm_log *log, struct gm_site_texts *out,
                                struct gm_error *err)
{
    struct gm_text_facts facts;
    struct gm_buf records;
    GM_TRY(text_write(set, path, err));
    gm_buf_init(&records, SIZE_MAX);
    const struct gm_text_rules rules = {.model = voice,
                                        .seq = out->seq,
                                        .join = GM_JOIN_NONE,
                                        .records = &records,
                                        .discreet = true};
    enum gm_status status =
        gm_dataset_import_text(set->data.store, path, &rules, &facts, &out->data, err);
    if (status == GM_OK)
        status = records.status == GM_OK ? rows_order(set, &records, out, err)
                                         : gm_error_no_memory_for(err, set->card.name);
    const size_t used = records.size_bytes / sizeof(uint32_t), all = set->first[set->people];
    if (status == GM_OK && used < all)
        gm_log(log, GM_LOG_WARN,
               "dataset \"%s\": a job can use %zu of %zu records; the others are conversations "
               "that its model has no form for, or teach nothing in their first %" PRIu64 " tokens",
               set->card.name, used, all, out->seq);
    gm_buf_fini(&records);
    return status;
}

enum gm_status gm_site_texts_make(const struct gm_site_dataset *set, struct gm_bytes files,
                                  uint64_t seq, const struct gm_log *log, struct gm_site_texts *out,
                                  struct gm_error *err)
{
    struct gm_model_files voice = {0};
    struct gm_error fault = {0};
    char *folder = gm_path_join(set->folder, GM_SITE_READING_FOLDER);
    char *path = folder == NULL ? NULL : gm_path_join(folder, "texts.jsonl");
    *out = (struct gm_site_texts){.set = set->root, .seq = seq};
    enum gm_status status =
        path != NULL ? gm_dir_make(folder, 0700, err) : gm_error_no_memory_for(err, set->card.name);
    if (status == GM_OK)
        status = gm_result_files_write(files, folder, err);
    if (status == GM_OK)
        status = gm_model_files_open(folder, &voice, err);
    /* This refusal reveals only what the public card says. */
    if (status == GM_OK && gm_card_is_chat(&set->card) && voice.chat == NULL)
        status = gm_error_set(err, GM_REFUSED,
                              "dataset \"%s\" has conversations, and the job has none of the "
                              "built-in chat templates",
                              set->card.name);
    if (status == GM_OK)
        status = gm_site_error_redact(log, rows_make(set, &voice, path, log, out, &fault), &fault,
                                      "texts", err);
    gm_model_files_close(&voice);
    if (folder != NULL)
        gm_tree_remove(folder);
    gm_mem_free(path);
    gm_mem_free(folder);
    if (status != GM_OK)
        gm_site_texts_fini(out);
    return status;
}

void gm_site_texts_fini(struct gm_site_texts *texts)
{
    gm_dataset_fini(&texts->data);
    gm_mem_free(texts->first);
    gm_mem_free(texts->order);
    *texts = (struct gm_site_texts){0};
}
