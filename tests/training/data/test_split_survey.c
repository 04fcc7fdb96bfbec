/* Tests folders that are laid out like published datasets. Each file must be assigned to the right
   split, and a split's glob patterns must match no other file. */
#include "gm_test.h"

#include <stdio.h>
#include <sys/stat.h>

#include "foundations/base/buf_print.h"
#include "foundations/base/text.h"
#include "gm_folder.h"
#include "training/data/files.h"
#include "training/data/split_survey.h"

enum { LIST_CHARS = 2048 };

static const struct gm_split_choice training = {GM_USE_TRAINING, NULL, NULL};

/* Creates the files in `names`, a list separated by spaces. */
static void files_create(const struct gm_folder *folder, const char *names)
{
    char name[128];
    for (size_t size; (size = strcspn(names, " ")) > 0; names += size + (names[size] == ' ')) {
        (void)snprintf(name, sizeof name, "%.*s", (int)size, names);
        for (char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
            *slash = '\0';
            (void)mkdir(gm_folder_path(folder, name), 0700);
            *slash = '/';
        }
        gm_folder_write(folder, name, "x", 1);
    }
}

/* Lists in `out` the files that match the survey's patterns for `use`, and returns their number. */
static size_t files_match(const struct gm_split_survey *survey, enum gm_file_use use,
                          char out[static LIST_CHARS])
{
    const json_t *patterns = survey->of[use].patterns;
    char list[4 * LIST_CHARS] = "";
    struct gm_files files = {0};
    for (size_t i = 0; i < json_array_size(patterns); i++)
        gm_text_append(list, sizeof list, "%s%s%s", i > 0 ? "\n" : "", survey->root,
                       json_string_value(json_array_get(patterns, i)));
    cr_assert(list[0] == '\0' || gm_files_find(list, &files, NULL) == GM_OK, "%s", list);
    out[0] = '\0';
    for (size_t i = 0; i < files.count; i++)
        gm_text_append(out, LIST_CHARS, "%s%s", i > 0 ? " " : "",
                       files.paths[i] + strlen(survey->root));
    const size_t count = files.count;
    gm_files_fini(&files);
    return count;
}

Test(split_survey, finds_the_splits_by_their_names)
{
    static const struct {
        const char *data, *files, *training, *validation;
    } cases[] = {
        {"", "README.md train.jsonl valid.jsonl test.jsonl", "train.jsonl", "valid.jsonl"},
        {"/", "categories.json Train.CSV test.csv", "Train.CSV", ""},
        {"", "d/train-0-of-2.jsonl.gz d/train-1-of-2.jsonl.gz d/test-0-of-1.jsonl.gz d/extra.jsonl",
         "d/train-0-of-2.jsonl.gz d/train-1-of-2.jsonl.gz", ""},
        {"", "train/a.txt train/b.md train/metadata.jsonl dev/a.txt test/a.txt",
         "train/a.txt train/b.md", "dev/a.txt"},
        {"", "train_test/train.csv train_test/train.jsonl train_test/val.csv",
         "train_test/train.jsonl", "train_test/val.csv"},
        {"", "wiki.train.txt wiki.valid.txt wiki.test.txt", "wiki.train.txt", "wiki.valid.txt"},
        {"", "train_set.txt test_set.txt", "train_set.txt", ""},
        {"", "a.md b.md c.md d.txt dev-guide.md test-plan.md test/e.md LICENSE.txt .git/x.md a.png",
         "a.md b.md c.md d.txt dev-guide.md test-plan.md", ""},
        {"", "latest.jsonl contest[1].jsonl test.jsonl job.json run/log.jsonl run/config.json",
         "contest[1].jsonl latest.jsonl", ""},
        {"", "trainData.csv testData.csv valset.csv", "trainData.csv", "valset.csv"},
        {"", "myChats.csv myTestChats.csv SFTTest.csv testdata.csv holdout.csv tests/a.csv",
         "myChats.csv", ""},
        {"", "CONTEST.csv Testimony.csv data.csv dataset.csv devices.csv TestSet.csv",
         "CONTEST.csv Testimony.csv data.csv dataset.csv devices.csv", ""},
        {"", "a.md b.md c.md UnitTest.md TestSet.md", "UnitTest.md a.md b.md c.md", ""},
        {"", "test.jsonl", "", ""},
        {"", "train/a.csv train/blood_test.csv test/train_times.csv train/my_val.csv",
         "train/a.csv train/blood_test.csv", "train/my_val.csv"},
        {"", "train/a.csv train/test.csv test/a.csv", "train/a.csv", ""},
        {"", "train/sft_train.csv train/sft_test.csv", "train/sft_train.csv", ""},
        {"/*.jsonl", "train.jsonl more.jsonl dev.jsonl test.jsonl", "more.jsonl train.jsonl",
         "dev.jsonl"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_folder folder = gm_folder_new();
        struct gm_split_survey survey;
        char data[LIST_CHARS], found[LIST_CHARS];
        files_create(&folder, cases[i].files);
        (void)snprintf(data, sizeof data, "%s%s", gm_folder_path(&folder, "."), cases[i].data);
        cr_assert_eq(gm_splits_survey(data, &training, &survey, NULL), GM_OK);
        cr_assert(!survey.as_given && !survey.tables, "%s", cases[i].files);
        cr_assert_eq(files_match(&survey, GM_USE_TRAINING, found),
                     survey.of[GM_USE_TRAINING].count);
        cr_assert_str_eq(found, cases[i].training);
        (void)files_match(&survey, GM_USE_VALIDATION, found);
        cr_assert_str_eq(found, cases[i].validation);
        gm_split_survey_fini(&survey);
        gm_folder_free(&folder);
    }
}

Test(split_survey, names_many_files_by_few_patterns)
{
    enum { COUNT = 40 };
    struct gm_folder folder = gm_folder_new();
    struct gm_split_survey survey;
    char names[LIST_CHARS];
    files_create(&folder, "README.md intro.md notes/test/a.txt");
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(names, sizeof names, "books/%d/text.md notes/%d.txt", i, i);
        files_create(&folder, names);
    }
    cr_assert_eq(gm_splits_survey(gm_folder_path(&folder, "."), &training, &survey, NULL), GM_OK);
    cr_assert_eq(json_array_size(survey.of[GM_USE_TRAINING].patterns), 3);
    cr_assert_eq(files_match(&survey, GM_USE_TRAINING, names), 2 * COUNT + 1);
    gm_split_survey_fini(&survey);
    gm_folder_free(&folder);
}

Test(split_survey, leaves_a_choice_of_one_split_to_the_user)
{
    static const char *const given[] = {"test.jsonl", "test*", "a*", "train.parquet"};
    struct gm_folder folder = gm_folder_new();
    files_create(&folder, "a1.txt a2.bin test.jsonl test-2.jsonl train.parquet");
    for (size_t i = 0; i < sizeof given / sizeof *given; i++) {
        struct gm_split_survey survey;
        cr_assert_eq(gm_splits_survey(gm_folder_path(&folder, given[i]), &training, &survey, NULL),
                     GM_OK);
        cr_assert(survey.as_given);
        cr_assert_eq(survey.tables, i == 3);
        gm_split_survey_fini(&survey);
    }
    gm_folder_free(&folder);
}

Test(split_survey, never_joins_splits_that_exclude_each_other)
{
    static const char stages[] = "d/train_sft-0-of-2.jsonl d/train_sft-1-of-2.jsonl "
                                 "d/train_gen-0-of-1.jsonl d/val_gen.jsonl d/val_sft.jsonl "
                                 "d/test_gen.jsonl d/test_sft.jsonl";
    static const char configs[] = "main/train.csv main/dev.csv hard/train.csv hard/dev.csv";
    static const struct {
        const char *data, *files;
        struct gm_split_choice choice;
        /* The files expected for each use. If `used` is NULL, `validation` is part of the expected
           error. */
        const char *used, *validation;
    } cases[] = {
        {"", stages, {GM_USE_TRAINING, NULL, NULL}, NULL, "train_gen, train_sft; choose one"},
        {"/*/*", stages, {GM_USE_TRAINING, NULL, NULL}, NULL, "--split"},
        {"", stages, {GM_USE_TEST, NULL, NULL}, NULL, "test_gen, test_sft"},
        {"", stages, {GM_USE_TRAINING, NULL, "train"}, NULL, "no split \"train\"; it has test_gen"},
        {"",
         stages,
         {GM_USE_TRAINING, NULL, "train_sft"},
         "d/train_sft-0-of-2.jsonl d/train_sft-1-of-2.jsonl",
         "d/val_sft.jsonl"},
        {"", stages, {GM_USE_TEST, NULL, "val_gen"}, "d/val_gen.jsonl", "d/val_sft.jsonl"},
        {"", configs, {GM_USE_TRAINING, NULL, NULL}, NULL, "configs: hard, main; choose one"},
        {"", configs, {GM_USE_TEST, NULL, NULL}, NULL, "--config"},
        {"", configs, {GM_USE_TRAINING, "easy", NULL}, NULL, "no config \"easy\""},
        {"", configs, {GM_USE_TRAINING, "main", NULL}, "main/train.csv", "main/dev.csv"},
        {"", configs, {GM_USE_TRAINING, "hard", "dev"}, "hard/dev.csv", ""},
        {"",
         "fold1/train.csv fold2/train.csv",
         {GM_USE_TRAINING, NULL, NULL},
         NULL,
         "fold1, fold2"},
        {"", "train.csv extra.csv", {GM_USE_TRAINING, NULL, "extra"}, "extra.csv", ""},
        {"",
         "train.csv dev_matched.csv dev_other.csv",
         {GM_USE_TRAINING, NULL, NULL},
         "train.csv",
         "dev_matched.csv"},
        {"",
         "2023/train.csv data/train.part2.csv k=1/train_a.csv train/x.csv train1.csv",
         {GM_USE_TRAINING, NULL, NULL},
         "2023/train.csv data/train.part2.csv k=1/train_a.csv train/x.csv train1.csv",
         ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_folder folder = gm_folder_new();
        struct gm_split_survey survey;
        struct gm_error err = {0};
        char data[LIST_CHARS], found[LIST_CHARS];
        files_create(&folder, cases[i].files);
        (void)snprintf(data, sizeof data, "%s%s", gm_folder_path(&folder, "."), cases[i].data);
        const enum gm_status status = gm_splits_survey(data, &cases[i].choice, &survey, &err);
        cr_assert_eq(status, cases[i].used != NULL ? GM_OK : GM_USAGE, "%zu: %s", i, err.text);
        cr_assert(status == GM_OK || strstr(err.text, cases[i].validation) != NULL, "%s", err.text);
        if (status == GM_OK) {
            (void)files_match(&survey, cases[i].choice.use, found);
            cr_assert_str_eq(found, cases[i].used);
            (void)files_match(&survey, GM_USE_VALIDATION, found);
            cr_assert_str_eq(found, cases[i].validation);
        }
        gm_split_survey_fini(&survey);
        gm_folder_free(&folder);
    }
}

#define CONFIG(files)                                                                              \
    "---\nlicense: mit\nconfigs:\n- config_name: default\n" files "tags: [a]\n---\n"
#define PARTS(train, test)                                                                         \
    CONFIG("  data_files:\n  - split: train\n    path: " train                                     \
           "\n  - split: test\n    path: " test "\n")

Test(split_survey, never_trains_on_what_the_card_holds_out)
{
    static const char parts[] = "data/part-a.parquet data/part-b.parquet",
                      named[] = "data/train-0.csv data/test-0.csv";
    static const struct {
        const char *data, *files, *card, *refused;
    } cases[] = {
        {"", parts, PARTS("data/part-a.parquet", "data/part-b.parquet"), "data/part-b.parquet"},
        {"/data", parts, PARTS("data/part-a*", "'./data/part-b*' # c"), "data/part-b.parquet"},
        {"/data/*", parts, PARTS("data/*", "\"**/data/*-b.*\""), "data/part-b.parquet"},
        {"", parts, PARTS("x", "\n    - y\n    - data/part-b.parquet"), "data/part-b.parquet"},
        {"", parts,
         CONFIG("  data_files: [{path: [y, data/*-b.*], split: dev_x}, {split: train, path: z}]\n"),
         "data/part-b.parquet"},
        {"", parts, CONFIG("  data_files:\n    test: part-a.*\n  data_dir: data\n"),
         "data/part-a.parquet"},
        {"", "a.jsonl b.jsonl",
         "\xef\xbb\xbf---\r\nconfigs:\r\n  - data_files:\r\n    - split: test\r\n      path: "
         "b.jsonl\r\n---\r\n",
         "b.jsonl"},
        {"", named, PARTS("data/test-*", "data/train-*"), "data/train-0.csv"},
        {"", named, PARTS("data/train-*", "data/test-*"), NULL},
        {"", named, PARTS("data/train-*", "data/train-*"), NULL},
        {"", "train/a.csv b.csv", PARTS("x", "'*.csv'"), NULL},
        {"", parts, CONFIG("  data_files: data/*\n"), NULL},
        {"", parts, "# An example\n" PARTS("data/part-a*", "data/part-b*"), NULL},
        {"/data/part-a.parquet", parts, PARTS("data/part-a*", "data/part-b*"), NULL},
        {"/data/*-b*", parts, PARTS("data/part-a*", "data/part-b*"), NULL},
        {"", parts, PARTS("&b data/part-b*", "*b"), "data/part-b.parquet"},
        {"", parts, PARTS("x", ">-\n      data/part-b*"), "data/part-b.parquet"},
        {"", parts, CONFIG("  x: &x {path: data/*-b.*}\n  data_files: [{<<: *x, split: test}]\n"),
         "data/part-b.parquet"},
        {"", parts, PARTS("x", "'data/part-b*"), "cannot be read (line 11: "},
        {"/data/*", parts, PARTS("x", "*b"), "(line 9: an alias has no anchor)"},
        {"", parts, PARTS("x", "&b [*b]"), "an alias has no anchor"},
        {"", parts, PARTS("x", "caf\xe9 au lait"), "UTF-8"},
        {"/data/part-a.parquet", parts, PARTS("x", "'data/part-b*"), NULL},
        {"", parts, "---\nThis is: no: [card\n---\nconfigs:\n", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_folder folder = gm_folder_new();
        struct gm_split_survey survey;
        struct gm_error err = {0};
        char data[LIST_CHARS];
        files_create(&folder, cases[i].files);
        gm_folder_write(&folder, "README.md", cases[i].card, strlen(cases[i].card));
        (void)snprintf(data, sizeof data, "%s%s", gm_folder_path(&folder, "."), cases[i].data);
        cr_assert_eq(gm_splits_survey(data, &training, &survey, &err),
                     cases[i].refused != NULL ? GM_USAGE : GM_OK, "%zu: %s", i, err.text);
        cr_assert(cases[i].refused == NULL || strstr(err.text, cases[i].refused) != NULL, "%s",
                  err.text);
        gm_split_survey_fini(&survey);
        gm_folder_free(&folder);
    }
}

/* Surveys a folder whose card has `count` pieces after `start`. A piece may name its own number and
   the one before. */
static void hostile_card_expect(const char *start, const char *before, const char *between,
                                const char *after, unsigned count, const char *refusal)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_split_survey survey;
    struct gm_error err = {0};
    struct gm_buf card;
    gm_buf_init(&card, 64 << 20);
    gm_buf_print(&card, "---\nconfigs:\n%s", start);
    for (unsigned i = 0; i < count; i++) {
        if (between == NULL)
            gm_buf_print(&card, "%s", before);
        else
            gm_buf_print(&card, "%s%u%s%u%s", before, i + 1, between, i, after);
    }
    gm_buf_print(&card, "\n---\n");
    files_create(&folder, "a.csv b.csv");
    gm_folder_write(&folder, "README.md", card.data, card.size_bytes);
    cr_assert_eq(gm_splits_survey(gm_folder_path(&folder, "."), &training, &survey, &err),
                 GM_USAGE);
    cr_assert(strstr(err.text, refusal) != NULL, "%s", err.text);
    gm_split_survey_fini(&survey);
    gm_folder_free(&folder);
    gm_buf_fini(&card);
}

Test(split_survey, refuses_cards_that_nest_or_expand_without_bound)
{
    hostile_card_expect(" ", "[", NULL, NULL, 1000000, "line 3: it is nested too deeply");
    hostile_card_expect("", "- ", NULL, NULL, 1000000, "line 3: it is nested too deeply");
    hostile_card_expect("- &n0 x\n", "- &n", " [*n", "]\n", 100000, "aliases expand too far");
    /* Each of these lines doubles the one before. */
    hostile_card_expect("- &x x\n", "- &x [*x, *x]\n", NULL, NULL, 64, "aliases expand too far");
}

Test(split_survey, reads_a_card_with_very_many_configs_to_its_end)
{
    hostile_card_expect("", "- &n", " {split: test, path: x", "}\n- {split: dev, path: b.csv}\n",
                        20000, "assigns b.csv to the split \"dev\"");
}
