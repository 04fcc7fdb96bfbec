/* Tests how a federated site parses tables in the various forms in which people save them. */
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "roles/federated/dataset/people.h"
#include "roles/federated/dataset/table.h"

static struct gm_site_column inputs[] = {{"temperature", 0, 100}, {"rpm", 0, 4000}};
static const struct gm_site_columns columns = {
    .person = "machine", .target = "fails", .classes = 2, .count = 2, .inputs = inputs};

static bool line_parse(struct gm_site_table *table, const char *line)
{
    struct gm_error err = {0};
    bool found;
    cr_assert_eq(gm_site_table_line_parse(
                     table, (struct gm_bytes){(const uint8_t *)line, strlen(line)}, &found, &err),
                 GM_OK, "%s: %s", line, err.text);
    return found;
}

static void line_refusal_expect(struct gm_site_table *table, const char *line, const char *why)
{
    struct gm_error err = {0};
    bool found;
    cr_assert_eq(gm_site_table_line_parse(
                     table, (struct gm_bytes){(const uint8_t *)line, strlen(line)}, &found, &err),
                 GM_INVALID, "%s", line);
    cr_assert_not_null(strstr(err.text, why), "%s: %s", line, err.text);
}

static void record_expect(const struct gm_site_table *table, const char *who, uint32_t target,
                          float first, float second)
{
    const struct gm_hash name = gm_blake3(who, strlen(who));
    cr_assert(gm_hash_equal(&table->who, &name));
    cr_assert_eq(table->target, target);
    cr_assert_float_eq(table->inputs[0], first, 1e-6);
    cr_assert_float_eq(table->inputs[1], second, 1e-6);
}

static struct gm_site_table open_table(void)
{
    struct gm_site_table table;
    struct gm_error err = {0};
    cr_assert_eq(gm_site_table_open(&table, &columns, &err), GM_OK);
    return table;
}

Test(site_table, columns_are_found_by_name_and_scaled)
{
    struct gm_site_table table = open_table();
    cr_assert_not(line_parse(&table, "time,rpm,machine,fails,temperature"));
    cr_assert(line_parse(&table, "12:00,1000,press 1,1,75"));
    record_expect(&table, "press 1", 1, 0.5f, -0.5f);
    cr_assert(line_parse(&table, "\"12:00, or so\", 9000 ,\"press \"\"2\"\"\",0,"));
    /* An rpm beyond its range is clamped, and an empty cell gives 0. */
    record_expect(&table, "press \"2\"", 0, 0, 1);
    cr_assert(line_parse(&table, "12:00,1000,press\xc2\xa0"
                                 "1,1,75"));
    record_expect(&table, "press 1", 1, 0.5f, -0.5f);
    cr_assert_not(line_parse(&table, ""));
    cr_assert_not(line_parse(&table, ",,,,"));
    line_refusal_expect(&table, "12:00,1000,press 1,2,75", "fails: 2 is not a class from 0 to 1");
    line_refusal_expect(&table, "12:00,1000,press 1,1,warm",
                        "temperature: \"warm\" is not a number");
    line_refusal_expect(&table, "12:00,1000,press 1,1,inf", "is not a number");
    line_refusal_expect(&table, "12:00,1000,,1,75", "machine: is empty");
    line_refusal_expect(&table, "12:00,1000,press 1,1",
                        "has fewer cells than the first line, which has 5");
    line_refusal_expect(&table, "12:00,1000,press 1,1,75,", "has more cells");
    line_refusal_expect(&table, "\"12:00, and",
                        "cell 1 has a quote at its start but none at its end");
    line_refusal_expect(&table, "12:00,1000,press 1,1,\"75", "cell 5 has a quote");
    gm_site_table_close(&table);
}

Test(site_table, spreadsheets_of_other_countries_are_read)
{
    struct gm_site_table table = open_table();
    cr_assert_not(line_parse(&table, "sep=;"));
    cr_assert_not(line_parse(&table, "machine;temperature;rpm;fails"));
    cr_assert(line_parse(&table, "a;12,5;2000;0"));
    record_expect(&table, "a", 0, -0.75f, 0);
    line_refusal_expect(&table, "a;12,5;2.000;0",
                        "rpm: \"2.000\" has a \".\" where numbers before it have a \",\"");
    line_refusal_expect(&table, "a;12,5;2.000,5;0", "rpm: \"2.000,5\" is not a number");
    gm_site_table_close(&table);
}

Test(site_table, so_is_json)
{
    struct gm_site_table table = open_table();
    cr_assert(line_parse(
        &table, "{\"machine\": 7, \"fails\": true, \"rpm\": 3000, \"temperature\": null}"));
    record_expect(&table, "7", 1, 0, 0.5f);
    line_refusal_expect(&table, "{\"machine\": 7}", "fails: is empty");
    line_refusal_expect(&table, "{\"machine\": 7, \"fails\": 1, \"rpm\": [1, 2]}",
                        "rpm: is a list");
    line_refusal_expect(&table, "{\"machine\": ", "not valid JSON");
    gm_site_table_close(&table);
}

Test(site_table, a_missing_column_is_named)
{
    struct gm_site_table table = open_table();
    line_refusal_expect(&table, "machine,fails,rpm",
                        "names no column \"temperature\": it reads machine,fails,rpm");
    gm_site_table_close(&table);
}

Test(site_table, so_is_one_that_is_there_twice)
{
    struct gm_site_table table = open_table();
    line_refusal_expect(&table, "machine,fails,rpm,,temperature,,rpm",
                        "two columns are called \"rpm\"");
    gm_site_table_close(&table);
}

static struct gm_bytes bytes_of(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

/* Parses a whole file, and expects an error that contains `why`, or no error if `why` is "". */
static void file_check(const char *file, const char *why)
{
    struct gm_site_table table = open_table();
    struct gm_error err = {.text = ""};
    bool found;
    struct gm_bytes rest = bytes_of(file), line;
    while (gm_site_table_next(&table, &rest, true, &line))
        cr_assert_eq(gm_site_table_line_parse(&table, line, &found, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_site_table_check(&table, &err), why[0] == '\0' ? GM_OK : GM_INVALID, "%s",
                 file);
    cr_assert_not_null(strstr(err.text, why), "%s", err.text);
    gm_site_table_close(&table);
}

Test(site_table, a_column_that_says_nothing_by_mistake_is_refused)
{
    file_check("machine,fails,rpm,temperature\na,0,1000,293\nb,1,1000,301\n",
               "temperature: no value lies from 0 to 100");
    file_check("machine,fails,rpm,temperature\na,0,1000,293\nb,1,1000,100\n", "");
    file_check("{\"machine\": 7, \"fails\": 1, \"rpm\": 1, \"temp\": 20}",
               "no record has \"temperature\"");
    /* A column that is present but always empty is fine, as at a site without this sensor. */
    file_check("{\"machine\": 7, \"fails\": 1, \"rpm\": 1, \"temperature\": null}", "");
    file_check("machine\tfails\trpm\ttemperature\r\na\t0\t1000\t\r\n", "");
}

Test(site_table, rows_may_span_lines_and_values_may_be_missing)
{
    struct gm_site_table table = open_table();
    file_check("Note,Machine,Fails,RPM,Temperature\r\"two\rlines\",a,0,1,1\r,b,1,1,1", "");
    file_check("{\"machine\": \"a,\", \"fails\": 1, \"rpm\": 1, \"temperature\": "
               "NaN}\n{\"machine\": 7, \"fails\": 1}",
               "");
    cr_assert_not(line_parse(&table, "sep=|"));
    cr_assert_not(line_parse(&table, "MACHINE|fails|RPM|rpm|Temperature"));
    cr_assert(line_parse(&table, "NA|1|0|3000|NaN"));
    record_expect(&table, "NA", 1, 0, 0.5f);
    cr_assert(line_parse(&table, "a|0|0| n/a |75"));
    record_expect(&table, "a", 0, 0.5f, 0);
    line_refusal_expect(&table, "a|NaN|0|0|75", "fails: \"NaN\" is not a number");
    gm_site_table_close(&table);
}

Test(site_table, a_person_is_one_however_blanks_were_typed)
{
    static const char *const names[] = {"No 7", " No 7", "No 7\t ", "No\302\2407\302\240", "No\t7"};
    const struct gm_hash plain = gm_blake3("No 7", 4);
    struct gm_site_table table = open_table();
    struct gm_hash who;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        cr_assert(gm_people_name_hash(bytes_of(names[i]), &who) && gm_hash_equal(&who, &plain),
                  "%zu", i);
    cr_assert(gm_people_name_hash(bytes_of("No7"), &who) && !gm_hash_equal(&who, &plain));
    cr_assert_not(gm_people_name_hash(bytes_of(" \xc2\xa0"), &who));
    cr_assert(line_parse(&table, "{\"machine\": \" No 7 \", \"fails\": 0}"));
    record_expect(&table, "No 7", 0, 0, 0);
    line_refusal_expect(&table, "{\"machine\": \" \", \"fails\": 0}", "machine: is empty");
    gm_site_table_close(&table);
}
