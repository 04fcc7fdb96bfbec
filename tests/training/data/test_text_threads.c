/* Tokens, notes and the first error are the same with any number of threads, and a plan that stores
   no tokens measures the same documents. */
#include "gm_test.h"

#include <stdio.h>

#include "gm_folder.h"
#include "training/data/documents.h"

enum { RECORDS = 400, SEQ = 48 };

static const char template[] =
    "{% for m in messages %}{{ m.role }}:{{ note }}{{ m.content }}{{ eos_token }}{% endfor %}"
    "{% if add_generation_prompt %}assistant:{{ note }}{% endif %}";

struct reading {
    enum gm_status status;
    struct gm_error err;
    struct gm_text_facts facts;
    struct gm_documents documents;
};

struct place {
    struct gm_folder folder;
    struct gm_blob_store *store;
    struct gm_model_files model;
    json_t *variables;
};

static void file_put(const struct place *place, const char *name, const char *text)
{
    gm_folder_write(&place->folder, name, text, strlen(text));
}

static void fixture_open(struct place *place)
{
    *place =
        (struct place){.folder = gm_folder_new(), .variables = json_pack("{s:s}", "note", " ")};
    json_t *tokenizer =
        json_load_file(GM_SOURCE_FOLDER "/tests/foundations/text/gpt2.json", 0, NULL);
    cr_assert_eq(json_dump_file(tokenizer, gm_folder_path(&place->folder, "tokenizer.json"), 0), 0);
    json_decref(tokenizer);
    file_put(place, "tokenizer_config.json", "{\"eos_token\": \"<|im_end|>\"}");
    file_put(place, "chat_template.jinja", template);
    cr_assert_eq(gm_model_files_open(gm_folder_path(&place->folder, "."), &place->model, NULL),
                 GM_OK);
    cr_assert_eq(
        gm_blob_store_open(gm_folder_path(&place->folder, "blobs"), 0, &place->store, NULL), GM_OK);
}

static void fixture_close(struct place *place)
{
    cr_assert_eq(gm_blob_store_used_bytes(place->store), 0, "blobs are left");
    gm_blob_store_close(place->store);
    gm_model_files_close(&place->model);
    json_decref(place->variables);
    gm_folder_free(&place->folder);
}

/* Writes records of widely varying lengths, so that threads overtake each other. From line number
   `broken` on, every third record is invalid. */
static void records_write(const struct place *place, const char *name, unsigned broken)
{
    static const char words[] = "the tide turns at the end of the long night and the lamp is lit ";
    FILE *file = fopen(gm_folder_path(&place->folder, name), "w");
    cr_assert_not_null(file);
    for (unsigned line = 1; line <= RECORDS; line++) {
        const int size = (int)(line * 37 % sizeof words);
        if (line >= broken && (line - broken) % 3 == 0)
            (void)fprintf(file, "{\"other%u\": 1}\n", line);
        else if (line % 4 == 0)
            (void)fprintf(file, "{\"text\": \"%u %.*s%s\", \"id%u\": 1}\n", line, size, words,
                          line % 16 == 0 ? words : "", line % 3);
        else
            (void)fprintf(file,
                          "{\"messages\": [{\"role\": \"user\", \"content\": \"%u?\"}, "
                          "{\"role\": \"assistant\", \"content\": \"%.*s\"}]}\n",
                          line, size, words);
    }
    cr_assert_eq(fclose(file), 0);
}

static void read_with_threads(const struct place *place, uint32_t threads, uint64_t kept,
                              struct reading *out)
{
    const struct gm_text_rules rules = {.model = &place->model,
                                        .allowed = GM_CHECK_BLANK_ANSWERS,
                                        .seq = SEQ,
                                        .defaults.variables = place->variables,
                                        .thread_count = threads};
    *out = (struct reading){.documents = {.kept_positions = kept, .kept_documents = UINT64_MAX}};
    out->status = gm_documents_read(place->store, gm_folder_path(&place->folder, "data-*"), &rules,
                                    &out->facts, &out->documents, &out->err);
}

Test(text_threads, give_the_same_tokens_and_notes)
{
    static struct reading one, many;
    struct place place;
    fixture_open(&place);
    file_put(&place, "data-0.txt", "a plain file before the records");
    records_write(&place, "data-1.jsonl", RECORDS + 1);
    file_put(&place, "data-2.txt", "and one after them");
    read_with_threads(&place, 1, UINT64_MAX, &one);
    cr_assert_eq(one.status, GM_OK, "%s", one.err.text);
    cr_assert_eq(one.facts.documents, RECORDS + 2);
    cr_assert_not_null(strstr(one.facts.notes, "id2"), "%s", one.facts.notes);
    for (uint32_t threads = 2; threads <= 8; threads *= 2) {
        read_with_threads(&place, threads, UINT64_MAX, &many);
        cr_assert_eq(many.status, GM_OK, "%s", many.err.text);
        for (int i = 0; i < 2; i++)
            cr_assert(gm_hash_equal(&one.documents.data.fields[i].root,
                                    &many.documents.data.fields[i].root));
        cr_assert_str_eq(many.facts.notes, one.facts.notes);
        cr_assert_eq(many.facts.turn_end, one.facts.turn_end);
        gm_documents_fini(&many.documents);
    }
    read_with_threads(&place, 4, 0, &many);
    cr_assert_eq(many.status, GM_OK);
    cr_assert_eq(many.documents.data.field_count, 0);
    cr_assert(gm_documents_equal(&one.documents, &many.documents));
    gm_documents_fini(&many.documents);
    gm_documents_fini(&one.documents);
    fixture_close(&place);
}

Test(text_threads, name_the_first_record_that_is_refused)
{
    static struct reading reading;
    struct place place;
    fixture_open(&place);
    records_write(&place, "data-1.jsonl", 101);
    for (uint32_t threads = 1; threads <= 8; threads *= 2) {
        read_with_threads(&place, threads, UINT64_MAX, &reading);
        cr_assert_eq(reading.status, GM_INVALID);
        cr_assert_not_null(strstr(reading.err.text, "data-1.jsonl:101: "), "%s", reading.err.text);
        gm_documents_fini(&reading.documents);
    }
    /* The parser reaches broken line 3 while invalid record 2 is still queued. The error must name
       line 2. */
    file_put(&place, "data-1.jsonl", "{\"text\": \"a\"}\n{\"other\": 1}\n{\"text\": \n");
    read_with_threads(&place, 4, UINT64_MAX, &reading);
    cr_assert_not_null(strstr(reading.err.text, "data-1.jsonl:2: "), "%s", reading.err.text);
    gm_documents_fini(&reading.documents);
    fixture_close(&place);
}
