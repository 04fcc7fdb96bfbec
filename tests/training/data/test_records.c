/* Tests how a job builds records with the templates in its "columns", and how it draws a random
   subset of them. */
#include "gm_test.h"

#include <stdio.h>

#include "gm_folder.h"
#include "training/data/records.h"

/* Replaces each backtick with a double quote. The tests write JSON with backticks, since the
   templates in it need single quotes. */
static char *backticks_to_quotes(const char *text, char out[static 1024])
{
    cr_assert_lt(strlen(text), 1024);
    for (size_t i = 0; i <= strlen(text); i++)
        out[i] = (char)(text[i] == '`' ? '"' : text[i]);
    return out;
}

static json_t *backtick_json_parse(const char *text)
{
    char json[1024];
    json_t *value = json_loads(backticks_to_quotes(text, json), 0, NULL);
    cr_assert_not_null(value, "%s", text);
    return value;
}

/* Writes `text` to a file and returns the file's first record, or NULL with the reason in `err`. */
static json_t *first_record_read(const char *text, const char *columns_text, bool rewarded,
                                 struct gm_error *err)
{
    struct gm_folder folder = gm_folder_new();
    const char *name = text[0] == '{' ? "a.jsonl" : "a.csv";
    json_t *columns = backtick_json_parse(columns_text), *record;
    struct gm_text_file file;
    struct gm_records records;
    char content[1024];
    uint64_t line;
    gm_folder_write(&folder, name, backticks_to_quotes(text, content), strlen(text));
    cr_assert_eq(gm_text_file_open(&file, gm_folder_path(&folder, name), NULL), GM_OK);
    gm_records_init(&records, &file, gm_text_format_from_extension(name), columns);
    records.table.spells = rewarded;
    if (gm_records_next(&records, &record, &line, err) == GM_OK) {
        cr_assert_eq(gm_records_columns_check(&records, NULL), GM_OK);
        cr_assert(!rewarded || gm_record_columns_restore(record, columns));
    }
    gm_records_fini(&records);
    gm_text_file_close(&file);
    json_decref(columns);
    gm_folder_free(&folder);
    return record;
}

static void record_expect(const char *text, const char *columns, bool rewarded, const char *wanted)
{
    struct gm_error err = {0};
    json_t *record = first_record_read(text, columns, rewarded, &err),
           *expected = backtick_json_parse(wanted);
    char found[1024] = "";
    (void)json_dumpb(record, found, sizeof found - 1, 0);
    cr_assert(json_equal(record, expected), "%s gives %s%s", columns, found, err.text);
    json_decref(record);
    json_decref(expected);
}

Test(records, templates_build_fields_and_take_their_columns_away)
{
    static const char *const cases[][3] = {
        {"{`context`: `C`, `q`: `Q`, `a`: {`text`: [`A`, `B`]}, `id`: 1}",
         "{`instruction`: `{{ context }}\\n{{ q }}`, `output`: `{{ a.text[0] }}`}",
         "{`instruction`: `C\\nQ`, `output`: `A`, `id`: 1}"},
        /* A column that a template names stays out of the sample even if it is never rendered. */
        {"{`long`: false, `input`: `I`, `q`: `Q`}", "{`instruction`: `{{ input if long }}{{ q }}`}",
         "{`instruction`: `Q`}"},
        {"{`text`: `T`, `title`: `{{ 1 }}`}", "{`text`: `{{ title }}: {{ text }}`}",
         "{`text`: `{{ 1 }}: T`}"},
        {"{`q`: `Q`, `a`: `A`}", "{`prompt`: `{{ q }}{{ a }}`, `completion`: `a`}",
         "{`prompt`: `QA`, `completion`: `A`}"},
        {"{`My text`: `T`, `image`: {`$not_text`: `bytes`}}",
         "{`text`: `{{ row['My text'] }}{{ hint | default('') }}`, `image`: null}",
         "{`text`: `T`}"},
        {"{`{{a}}`: `T`}", "{`text`: `{{a}}`}", "{`text`: `T`}"},
        {"{`o`: [`x`, `y`]}", "{`text`: `{{ o[-1] }}{{ o | tojson }}`}",
         "{`text`: `y[\\`x\\`, \\`y\\`]`}"},
        {"Context,Q,Label,Flag,o,n\nC,Q,1,False,`[``x``, ``y``]`,007\n",
         "{`instruction`: `{{ Context }}{{ q }}{{ n }}`, `output`: `{{ o[label] }}{{ 'a' if flag "
         "else 'b' }}`}",
         "{`instruction`: `CQ007`, `output`: `yb`}"},
        {"Text,Title\nT,H\n", "{`text`: `{{ title }}: {{ text }}`}", "{`text`: `H: T`}"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        record_expect(cases[i][0], cases[i][1], false, cases[i][2]);
}

Test(records, reward_functions_get_the_columns_back)
{
    record_expect("{`context`: `C`, `q`: `Q`, `a`: 4}",
                  "{`prompt`: `{{ context }}{{ q }}`, `output`: `a`}", true,
                  "{`prompt`: `CQ`, `context`: `C`, `q`: `Q`, `output`: 4, `a`: 4}");
}

Test(records, a_template_never_makes_text_of_what_is_missing)
{
    static const char *const cases[][3] = {
        {"{`a`: `A`}", "{{ b }}", "'b' is undefined"},
        {"{`a`: `A`}", "{{ 'y' if b else 'n' }}", "'b' is undefined"},
        {"{`a`: `A`}", "{{ b | trim }}", "'b' is undefined"},
        {"{`a`: null}", "{{ 'x' ~ a }}", "null"},
        {"{`a`: {`text`: []}}", "{{ a.text[0] }}", "no such element"},
        {"{`a`: [{`b`: 1}]}", "{{ a | map(attribute='c') | join }}", "no attribute 'c'"},
        {"{`a`: [`x`]}", "{{ a }}", "is a list"},
        {"{`a`: -1}", "{{ 'AB'[a] }}", "hidden label"},
        {"{`a`: {`$not_text`: `bytes`}}", "{{ a | tojson }}", "\"a\" is read, but has no text"},
        {"a,b\n`['x', 'y']`,1\n", "{% for c in a %}{{ c }}{% endfor %}", "no list"},
        {"a,b\n`['x', 'y']`,1\n", "{{ a[0] }}", "no list"},
        {"a,b\nFALSE,1\n", "{{ 'y' if a else 'n' }}", "would count as true"},
        {"{`a`: 1}", "{{ a ", "the template of \"text\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_error err;
        char columns[256];
        (void)snprintf(columns, sizeof columns, "{`text`: `%s`}", cases[i][1]);
        cr_assert_null(first_record_read(cases[i][0], columns, false, &err), "%s", columns);
        cr_assert(strstr(err.text, cases[i][2]) != NULL &&
                      strstr(err.text, cases[i][0][0] == '{' ? "a.jsonl:1" : "a.csv:2") != NULL,
                  "%s", err.text);
    }
}

/* Draws `count` of ten records, and returns them as a bit mask. */
static unsigned subset_mask_draw(uint64_t count, uint64_t seed)
{
    struct gm_subset_draw draw = {10, count, seed};
    unsigned bits = 0;
    for (unsigned i = 0; i < 10; i++)
        bits |= (unsigned)gm_subset_includes_next(&draw) << i;
    return bits;
}

Test(records, every_subset_is_equally_likely)
{
    /* There are 120 ways to choose 3 of 10 records. A count may be off by six standard
       deviations. */
    enum { SUBSETS = 120, EACH = 1000, SPREAD = 6 * 32 };
    static unsigned counts[1 << 10];
    for (uint64_t seed = 0; seed < (uint64_t)SUBSETS * EACH; seed++)
        counts[subset_mask_draw(3, seed)]++;
    for (unsigned bits = 0; bits < 1 << 10; bits++) {
        if (__builtin_popcount(bits) != 3)
            cr_assert_eq(counts[bits], 0);
        else
            cr_assert(counts[bits] > EACH - SPREAD && counts[bits] < EACH + SPREAD, "%u", bits);
    }
    cr_assert_eq(subset_mask_draw(11, 0), (1 << 10) - 1);
    cr_assert_eq(subset_mask_draw(3, 0), 0x32, "the jobs that draw a sample would change");
}
