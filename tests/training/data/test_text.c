/* Tests importing text files. A text must give the same rows of tokens however it was saved, or an
   error that names the file, line and cause. */
#include "gm_test.h"

#include <stdlib.h>

#include "foundations/text/tokenizer.h"
#include "gm_folder.h"
#include "training/data/dataset.h"

enum { SEQ = 8, ROWS_MAX = 64 };
#define NONE 0xffffffffu

struct place {
    struct gm_folder folder;
    struct gm_blob_store *store;
    struct gm_tokenizer *tokenizer;
    struct gm_text_facts facts;
    const char *columns; /* The job's "columns" setting as JSON, or NULL. */
    uint32_t x[ROWS_MAX][SEQ], y[ROWS_MAX][SEQ];
    uint64_t rows;
};

static struct place fixture_open(void)
{
    struct place place = {.folder = gm_folder_new()};
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&place.folder, "blobs"), 0, &place.store, NULL),
                 GM_OK);
    cr_assert_eq(gm_tokenizer_open(GM_SOURCE_FOLDER "/tests/foundations/text/gpt2.json",
                                   &place.tokenizer, NULL),
                 GM_OK);
    return place;
}

static void fixture_close(struct place *place)
{
    cr_assert_eq(gm_blob_store_used_bytes(place->store), 0, "blobs are left");
    gm_tokenizer_free(place->tokenizer);
    gm_blob_store_close(place->store);
    gm_folder_free(&place->folder);
}

static enum gm_status text_import(struct place *place, const char *name, enum gm_text_join join,
                                  struct gm_error *err)
{
    const struct gm_model_files model = {
        .tokenizer = place->tokenizer,
        .end = gm_tokenizer_added_token_find(place->tokenizer, "<|end|>")};
    json_t *columns = place->columns != NULL ? json_loads(place->columns, 0, NULL) : NULL;
    const struct gm_text_rules rules = {
        .model = &model, .seq = SEQ, .join = join, .columns = columns};
    struct gm_dataset set;
    const enum gm_status status = gm_dataset_import_text(
        place->store, gm_folder_path(&place->folder, name), &rules, &place->facts, &set, err);
    json_decref(columns);
    GM_TRY(status);
    place->rows = set.fields[0].desc.dims[0];
    cr_assert_eq(set.field_count, 2);
    cr_assert_le(place->rows, ROWS_MAX);
    const uint64_t size = place->rows * SEQ * sizeof(uint32_t);
    cr_assert_eq(gm_blob_store_read(place->store, &set.fields[0].root, 0, place->x, size, err),
                 GM_OK);
    cr_assert_eq(gm_blob_store_read(place->store, &set.fields[1].root, 0, place->y, size, err),
                 GM_OK);
    gm_dataset_fini(&set);
    return GM_OK;
}

static void file_put(const struct place *place, const char *name, const char *text)
{
    gm_folder_write(&place->folder, name, text, strlen(text));
}

/* Checks that a file with this data gives the same rows as the file imported before it. */
static void same_rows_check(struct place *place, const char *name, const void *data, size_t size)
{
    struct gm_error err = {0};
    uint32_t x[ROWS_MAX][SEQ];
    const uint64_t rows = place->rows;
    memcpy(x, place->x, sizeof x);
    gm_folder_write(&place->folder, name, data, size);
    cr_assert_eq(text_import(place, name, GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place->rows, rows, "%s", name);
    cr_assert_arr_eq(place->x, x, rows * SEQ * sizeof(uint32_t));
}

Test(text, is_the_same_however_it_was_saved)
{
    static const char wide[] = "\xff\xfe"
                               "a\0b\0c\0\r\0\n\0\xe9\0\x3d\xd8\x69\xdc \0t\0h\0e\0 \0e\0n\0d\0";
    static const char big[] = "\xfe\xff"
                              "\0a\0b\0c\0\n\0\xe9\xd8\x3d\xdc\x69\0 \0t\0h\0e\0 \0e\0n\0d";
    static const char plain[] = "abc\n\u00e9\U0001f469 the end";
    static const char marked[] = "\xef\xbb\xbf"
                                 "abc\r\n\u00e9\U0001f469 the end";
    struct place place = fixture_open();
    struct gm_error err = {0};
    file_put(&place, "plain.txt", plain);
    cr_assert_eq(text_import(&place, "plain.txt", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.facts.documents, 1);
    same_rows_check(&place, "marked.md", marked, sizeof marked - 1);
    same_rows_check(&place, "wide.txt", wide, sizeof wide - 1);
    same_rows_check(&place, "big.txt", big, sizeof big - 1);
    file_put(&place, "lines.jsonl", "{\"text\": \"abc\\n\\u00e9\\ud83d\\udc69 the end\"}");
    cr_assert_eq(text_import(&place, "lines.jsonl", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    static const char array[] = "[\n{\"id\": 1,\n\"text\":\"abc\\n\u00e9\U0001f469 the end\"}\n]\n";
    same_rows_check(&place, "array.json", array, sizeof array - 1);
    fixture_close(&place);
}

/* Only the tokens of the assistant or the completion are training targets. The prompt and a row's
   padding are masked. */
Test(text, teaches_answers_and_not_questions)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    const uint32_t end = gm_tokenizer_added_token_find(place.tokenizer, "<|end|>");
    file_put(
        &place, "a.jsonl",
        "{\"prompt\": \"qz\", \"completion\": \"xj\"}\n\n{\"prompt\":\"\",\"completion\":\"w\"}\n");
    cr_assert_eq(text_import(&place, "a.jsonl", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.rows, 2);
    const uint32_t q = place.x[0][0], z = place.x[0][1], x = place.x[0][2], j = place.x[0][3];
    const uint32_t first[SEQ] = {NONE, x, j, end, NONE, NONE, NONE, NONE};
    const uint32_t second[SEQ] = {end, NONE, NONE, NONE, NONE, NONE, NONE, NONE};
    cr_assert_arr_eq(place.y[0], first, sizeof first);
    cr_assert_arr_eq(place.y[1], second, sizeof second);
    cr_assert_eq(place.facts.targets, 4);
    cr_assert_eq(place.facts.longest, 5);

    /* When joined, both records share one row, where every token but the first has a
       predecessor. */
    const uint32_t w = place.x[1][0];
    const uint32_t all_x[SEQ] = {q, z, x, j, end, w, 0, 0};
    const uint32_t all_y[SEQ] = {NONE, x, j, end, w, end, NONE, NONE};
    cr_assert_eq(text_import(&place, "a.jsonl", GM_JOIN_ALL, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.rows, 1);
    cr_assert_arr_eq(place.x[0], all_x, sizeof all_x);
    cr_assert_arr_eq(place.y[0], all_y, sizeof all_y);
    fixture_close(&place);
}

Test(text, that_is_longer_than_a_sample_is_cut_or_goes_on)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    file_put(&place, "a.txt", "zqxjkvzqxjkvzqxjkv");
    cr_assert_eq(text_import(&place, "a.txt", GM_JOIN_NONE, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.rows, 1);
    cr_assert_eq(place.facts.cut, 1);
    cr_assert_eq(text_import(&place, "a.txt", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.rows, 3);
    cr_assert_eq(place.facts.cut, 0);
    cr_assert_eq(place.x[1][0], place.y[0][SEQ - 1]);
    cr_assert_eq(place.facts.targets, place.facts.tokens - 1);
    fixture_close(&place);
}

Test(text, that_cannot_be_read_is_refused_with_its_cause)
{
    static const struct {
        const char *name, *text, *message;
    } cases[] = {
        {"a.jsonl", "{\"text\": \"a\"}\n{\"text\": \"b\n{\"text\": \"c\"}\n",
         "a.jsonl:2: not valid JSON: "},
        {"a.jsonl",
         "{\"text\": \"a\"}\n{\"text\": ", "a.jsonl:2: the object that begins here does not end"},
        {"a.jsonl", "{\"question\": \"a\", \"answer\": \"b\"}",
         "or \"input_ids\", found \"question\", \"answer\""},
        {"a.json", "[{\"text\": \"a\"}, 7]", "a.json:1: expected an object: { ... }"},
        {"a.json", "[{\"text\": \"a\"}\n", "a.json:2: the array does not end"},
        {"a.jsonl", "\n\n{\"messages\": [{\"role\": \"user\", \"content\": \"a\"}]}",
         "a.jsonl:3: a conversation, but the model has no chat template"},
        {"a.txt", "M\xfcnchen",
         "a.txt: byte 1 is not valid UTF-8; if the text was written on an old Windows, iconv -f "
         "WINDOWS-1252"},
        {"a.txt", "PK\3\4....", "a.txt: is a zip archive or an office document"},
        {"a.txt", "\x1f\x8b\x08", "a.txt: the gzip file is truncated"},
        {"a.txt", "\x28\xb5\x2f\xfd", "a.txt: is compressed with Zstandard"},
        {"a.txt", "\3757zXZ", "a.txt: is compressed with xz"},
        {"a.txt", "PAR1", "a.txt: is Parquet"},
        {"a.csv", "a,b\n", "a.csv:1: the first line must be a header with a field such as"},
        {"a.csv", "text,id\n\"a\nb\",1\nc,d,2\n", "a.csv:4: has more cells than the first line"},
        {"a.csv", "text\na\n\"b\nc\n", "a.csv:3: cell 1 has a quote at its start but none"},
        {"a.csv", "Text,TEXT\na,b\n", "a.csv:1: two columns are called \"text\""},
        {"a.csv", "messages\n\"[{'role': 'user', 'content': 'a'}]\"\n",
         "a.csv:2: \"messages\" holds a list, which must be written as JSON"},
        {"a.jsonl", "{\"text\": NaN}", "a.jsonl:1: "},
        {"a.jsonl", "{\"text\": \"a\", \"b\": NaNa}", "a.jsonl:1: not valid JSON"},
        {"a.jsonl", "{\"messages\": [{\"tool_calls\": [{\"arguments\": {\"a\": 1, \"b\": NaN}}]}]}",
         "has NaN or Infinity in what the model would read"},
        {"a.jsonl",
         "{\"prompt\": \"zqxjkvzqxj\", \"completion\": \"w\"}\n{\"prompt\": \"zqxjkvzqxjkv\", "
         "\"completion\": \"w\"}",
         "the prompts have 10 to 12 tokens, and \"seq\": 14 would fit"},
        {"a.txt", "", "a.txt: it has no tokens to train on"},
    };
    struct place place = fixture_open();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_error err = {0};
        file_put(&place, cases[i].name, cases[i].text);
        cr_assert_neq(text_import(&place, cases[i].name, GM_JOIN_TEXTS, &err), GM_OK, "case %zu",
                      i);
        cr_assert_not_null(strstr(err.text, cases[i].message), "%s", err.text);
    }
    fixture_close(&place);
}

Test(text, of_empty_lines_can_be_stopped_although_nothing_is_written)
{
    static const char *const names[] = {"a.jsonl", "a.json", "a.csv"};
    const atomic_bool stop = true;
    struct place place = fixture_open();
    gm_blob_store_cancel_on(place.store, &stop);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        file_put(&place, names[i], "\n\n\n\n");
        cr_assert_eq(text_import(&place, names[i], GM_JOIN_TEXTS, NULL), GM_CANCELLED, "%s",
                     names[i]);
    }
    fixture_close(&place);
}

Test(text, with_a_header_that_does_not_end_is_refused_early)
{
    enum { SIZE = 24 << 20 };
    struct gm_error err = {0};
    struct place place = fixture_open();
    char *commas = memset(malloc(SIZE), ',', SIZE);
    gm_folder_write(&place.folder, "a.csv", commas, SIZE);
    free(commas);
    cr_assert_eq(text_import(&place, "a.csv", GM_JOIN_TEXTS, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "a.csv:1: the header does not end"), "%s", err.text);
    fixture_close(&place);
}

/* File extensions are unreliable, so the content decides whether a file holds JSON records. */
Test(text, of_records_is_known_by_what_it_holds)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    file_put(&place, "a.txt", "{\"text\": \"qz\"}\n{\"text\": \"xj\"}\n");
    cr_assert_eq(text_import(&place, "a.txt", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.facts.documents, 2);
    file_put(&place, "a.txt", "{ int x; }\n");
    cr_assert_eq(text_import(&place, "a.txt", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    cr_assert_eq(place.facts.documents, 1);
    fixture_close(&place);
}

static void same_text_check(struct place *place, const char *name, const char *text)
{
    same_rows_check(place, name, text, strlen(text));
}

Test(text, in_a_table_is_the_same_as_in_json)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    file_put(&place, "a.jsonl",
             "{\"prompt\": \"q,\\n\\\"\", \"completion\": \" z\"}\n{\"prompt\": \"NaN\", "
             "\"completion\": \"n/a\"}\n");
    cr_assert_eq(text_import(&place, "a.jsonl", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    same_text_check(&place, "a.csv", "prompt,completion\n\"q,\n\"\"\", z\nNaN,n/a\n");
    same_text_check(
        &place, "A.CSV",
        "\xef\xbb\xbfsep=;\r\n;Completion ;PROMPT\r\n1; z;\"q,\r\n\"\"\"\r\n;;\r\n2;n/a;NaN");
    same_text_check(&place, "a.csv", "prompt, completion\n\"q,\n\"\"\",  z\nNaN, n/a\n");
    same_text_check(&place, "a.tsv", "prompt\tcompletion\r\"q,\r\"\"\"\t z\rNaN\tn/a\r");
    same_text_check(
        &place, "a.jsonl",
        "{\"prompt\": \"q,\\n\\\"\", \"completion\": \" z\", \"a\": NaN}\n{\"b\": [{\"content\": "
        "NaN, \"c\": [-Infinity, Infinity]}], \"prompt\": \"NaN\", \"completion\": \"n/a\"}\n");

    place.columns = "{\"prompt\": \"q\", \"completion\": \"prompt\", \"text\": null}";
    same_text_check(&place, "a.txt",
                    "Q\tprompt\ttext\tcompletion\n\"q,\n\"\"\"\t z\ta\tb\nNaN\tn/a\ta\tb\n");
    same_text_check(&place, "a.txt",
                    "{\"q\": \"q,\\n\\\"\", \"prompt\": \" z\", \"text\": \"a\"}\n{\"q\": \"NaN\", "
                    "\"prompt\": \"n/a\", \"completion\": \"b\"}\n");
    place.columns = "{\"text\": \"body\"}";
    cr_assert_eq(text_import(&place, "a.csv", GM_JOIN_TEXTS, &err), GM_INVALID);
    cr_assert_not_null(
        strstr(err.text, "a.csv:1: the header has no column \"body\": it reads prompt,"), "%s",
        err.text);
    cr_assert_eq(text_import(&place, "a.jsonl", GM_JOIN_TEXTS, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "\"body\", which is in none of the 2 records"), "%s",
                       err.text);
    fixture_close(&place);
}

Test(text, that_does_not_fit_is_counted)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    /* A sample has room for 9 tokens, and each letter is one token here. */
    file_put(&place, "a.csv", "prompt,completion\nzqxjkvz,w\nzqxjkvzq,w\nzqxjkvzqx,w\nz,w\n");
    cr_assert_eq(text_import(&place, "a.csv", GM_JOIN_TEXTS, &err), GM_OK, "%s", err.text);
    const struct gm_text_facts *facts = &place.facts;
    cr_assert(place.rows == 3 && facts->documents == 4 && facts->longest == 11);
    cr_assert(facts->cut == 1 && facts->unfinished == 1);
    cr_assert(facts->dropped == 1 && facts->prompt_most == 9);
    cr_assert(facts->lengths[2] == 1 && facts->lengths[4] == 3);
    fixture_close(&place);
}

/* As in TRL with max_length 8, the chosen and the rejected text each keep 8 tokens, and a prompt of
   8 tokens leaves no room for an answer. */
Test(text, of_preferences_has_a_pair_in_each_row)
{
    struct place place = fixture_open();
    struct gm_error err = {0};
    const uint32_t end = gm_tokenizer_added_token_find(place.tokenizer, "<|end|>");
    const struct gm_model_files model = {.tokenizer = place.tokenizer, .end = end};
    const struct gm_text_rules rules = {
        .model = &model, .seq = SEQ, .pairs = true, .join = GM_JOIN_ALL};
    struct gm_dataset set;
    uint32_t rows[2][2][2 * SEQ];
    file_put(&place, "a.csv",
             "prompt,chosen,rejected\nq,z,xjkvzqxjkv\nzqxjkvzq,w,j\nzqxjkvz,w,j\n");
    cr_assert_eq(gm_dataset_import_text(place.store, gm_folder_path(&place.folder, "a.csv"), &rules,
                                        &place.facts, &set, &err),
                 GM_OK, "%s", err.text);
    cr_assert(set.fields[0].desc.dims[0] == 2 && set.fields[0].desc.dims[1] == 2 * SEQ);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(
            gm_blob_store_read(place.store, &set.fields[i].root, 0, rows[i], sizeof rows[i], &err),
            GM_OK);
    gm_dataset_fini(&set);
    const uint32_t *first = rows[0][0], q = first[0], z = first[1];
    const uint32_t x = first[SEQ + 1], j = first[SEQ + 2], k = first[SEQ + 3], v = first[SEQ + 4];
    const uint32_t inputs[2 * SEQ] = {q, z, 0, 0, 0, 0, 0, 0, q, x, j, k, v, z, q, 0};
    const uint32_t targets[2 * SEQ] = {z, end, NONE, NONE, NONE, NONE, NONE, NONE,
                                       x, j,   k,    v,    z,    q,    x,    NONE};
    cr_assert_arr_eq(rows[0][0], inputs, sizeof inputs);
    cr_assert_arr_eq(rows[1][0], targets, sizeof targets);
    cr_assert_eq(rows[1][1][2 * SEQ - 2], j);
    cr_assert(place.facts.dropped == 1 && place.facts.cut == 2 && place.facts.targets == 11);
    cr_assert_null(strstr(place.facts.notes, "the same"));
    file_put(&place, "a.csv", "prompt,chosen,rejected\nq,z,z\nq,xjkvzqxj,xjkvzqxk\nq,z,x\n");
    cr_assert_eq(gm_dataset_import_text(place.store, gm_folder_path(&place.folder, "a.csv"), &rules,
                                        &place.facts, &set, &err),
                 GM_OK, "%s", err.text);
    gm_dataset_fini(&set);
    cr_assert_not_null(strstr(place.facts.notes, "In 2 pairs, both answers are the same"));
    fixture_close(&place);
}
