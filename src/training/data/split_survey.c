#include "training/data/split_survey.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/data/dataset.h"
#include "training/data/files.h"
#include "training/data/survey/listing.h"

/* If a split needs more file patterns than this, wider patterns are used instead. */
enum { LISTED_MAX = 16 };

/* The kinds of file in a dataset. If a folder has equally many of two kinds, the later one is taken
   as the data. */
enum kind { OTHER, DOCUMENTS, TABLES, RECORDS, KIND_COUNT };

/* Of files that differ only in their extensions, the one that comes first here is read. */
static const struct format {
    const char *extension;
    enum kind kind;
} formats[] = {{".jsonl", RECORDS},      {".ndjson", RECORDS}, {".json", RECORDS},
               {".csv", RECORDS},        {".tsv", RECORDS},    {".parquet", TABLES},
               {".pq", TABLES},          {".arrow", TABLES},   {".feather", TABLES},
               {".txt", DOCUMENTS},      {".md", DOCUMENTS},   {".rst", DOCUMENTS},
               {".markdown", DOCUMENTS}, {".tex", DOCUMENTS},  {"", OTHER}};
enum { FORMAT_OTHER = sizeof formats / sizeof *formats - 1 };

static enum kind kind_of(const struct file *file)
{
    return formats[file->format].kind;
}

/* ---- finding splits in file names ---- */

/* Returns the word's length without a suffix such as "set" in "testset". */
static size_t stem_size(const char *word, size_t size)
{
    static const char *const endings[] = {"dataset", "data", "set", "split"};
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        const size_t ending = strlen(endings[i]);
        if (size > ending && word_is(word + size - ending, ending, endings[i]))
            return size - ending;
    }
    return size;
}

static enum gm_file_use split_from_word(const char *word, size_t size)
{
    static const struct {
        const char *word;
        enum gm_file_use split;
    } words[] = {{"train", GM_USE_TRAINING},
                 {"training", GM_USE_TRAINING},
                 {"validation", GM_USE_VALIDATION},
                 {"valid", GM_USE_VALIDATION},
                 {"val", GM_USE_VALIDATION},
                 {"dev", GM_USE_VALIDATION},
                 {"eval", GM_USE_VALIDATION},
                 {"evaluation", GM_USE_VALIDATION},
                 {"test", GM_USE_TEST},
                 {"testing", GM_USE_TEST},
                 {"tests", GM_USE_TEST},
                 {"holdout", GM_USE_TEST},
                 {"heldout", GM_USE_TEST}};
    const size_t stem = stem_size(word, size);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (word_is(word, stem, words[i].word))
            return words[i].split;
    }
    return GM_USE_NONE;
}

static bool is_letter(char c)
{
    return isalpha((unsigned char)c) != 0 || (unsigned char)c >= 0x80;
}

/* Returns the length of the word at `at`, which ends at the first non-letter. Unless all those
   letters name a split, it also ends at a camel-case boundary, as in "myTestChats" or "SFTTest". */
static size_t word_size(const char *at)
{
    size_t size = 0;
    while (is_letter(at[size]))
        size++;
    if (split_from_word(at, size) != GM_USE_NONE)
        return size;
    for (size_t i = 1; i < size; i++) {
        if (isupper((unsigned char)at[i]) &&
            (islower((unsigned char)at[i - 1]) || islower((unsigned char)at[i + 1])))
            return i;
    }
    return size;
}

/* Finds the split that the file's path names. The innermost component that names one wins. Within
   it, test beats validation and validation beats training, so that held-out data is not trained
   on. */
static void split_find(struct file *file)
{
    enum gm_file_use here = GM_USE_NONE;
    for (const char *at = file->name; *at != '\0';) {
        const size_t size = word_size(at);
        const enum gm_file_use split = split_from_word(at, size);
        if (split > here) {
            file->split = here = split;
            file->word = (size_t)(at - file->name);
            file->word_end = file->word + size;
            file->plainly = (at == file->name || strchr("./", at[-1]) != NULL) &&
                            strchr("./", at[size + strspn(at + size, "-_0123456789")]) != NULL;
        }
        here = *at == '/' ? GM_USE_NONE : here;
        at += size > 0 ? size : 1;
    }
}

enum gm_file_use gm_listing_split_from_name(const char *name)
{
    struct file file = {.name = name};
    split_find(&file);
    return file.split;
}

static void format_find(struct file *file)
{
    size_t size = strlen(file->name);
    if (size > 3 && strcasecmp(file->name + size - 3, ".gz") == 0)
        size -= 3;
    for (file->format = 0;; file->format++) {
        const char *extension = formats[file->format].extension;
        file->extension = file->name + size - gm_u64_min(size, strlen(extension));
        if (strncasecmp(file->extension, extension, strlen(extension)) == 0)
            return;
    }
}

/* ---- telling a folder's data from its other files ---- */

static bool is_metadata_file(const char *name)
{
    static const char *const starts[] = {
        "README.",      "LICENSE",      "LICENCE",    "NOTICE.",  "CITATION.", "CHANGELOG.",
        "dataset_info", "dataset_dict", "state.json", "job.json", "gradmill_", "requirements.txt"};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        if (strncasecmp(gm_path_name(name), starts[i], strlen(starts[i])) == 0)
            return true;
    }
    return name[0] == '.' || strstr(name, "/.") != NULL;
}

static bool is_below(const char *name, const json_t *folders)
{
    for (const char *at = strchr(name, '/'); at != NULL; at = strchr(at + 1, '/')) {
        if (json_object_getn(folders, name, (size_t)(at + 1 - name)) != NULL)
            return true;
    }
    return false;
}

/* Excludes dataset cards, licences, hidden files and model folders. A .json file that names no
   split counts as data only if nothing else does. Returns false if out of memory. */
static bool non_data_files_drop(struct listing *list)
{
    json_t *models = json_object();
    bool done = true, others = false;
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        const char *last = gm_path_name(file->name);
        if (strcmp(last, "config.json") == 0 || strcmp(last, "adapter_config.json") == 0)
            done &= json_object_setn_nocheck(models, file->name, (size_t)(last - file->name),
                                             json_null()) == 0;
    }
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        if (is_metadata_file(file->name) || is_below(file->name, models))
            file->format = FORMAT_OTHER;
        others |= kind_of(file) != OTHER && strcasecmp(file->extension, ".json") != 0;
    }
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        if (others && file->split == GM_USE_NONE && strcasecmp(file->extension, ".json") == 0)
            file->format = FORMAT_OTHER;
    }
    json_decref(models);
    return done;
}

/* Excludes files that repeat another file's data in a different format. Returns false if out of
   memory. */
static bool duplicate_formats_drop(struct listing *list)
{
    json_t *stems = json_object();
    bool done = true;
    for (unsigned format = 0; format < FORMAT_OTHER; format++) {
        for (struct file *file = list->files; file < list->files + list->count; file++) {
            const size_t size = (size_t)(file->extension - file->name);
            if (file->format != format)
                continue;
            if (json_object_getn(stems, file->name, size) != NULL)
                file->format = FORMAT_OTHER;
            done &= json_object_setn_nocheck(stems, file->name, size, json_null()) == 0;
        }
    }
    json_decref(stems);
    return done;
}

/* ---- assigning files to training, validation and test ---- */

/* The split that is the whole name of the file's outermost folder, if any. */
static enum gm_file_use split_from_folder(const struct file *file)
{
    const size_t size = strcspn(file->name, "/");
    return file->name[size] == '/' ? split_from_word(file->name, size) : GM_USE_NONE;
}

/* Where there are folders for both training and the test, a title such as "train/blood_test.csv"
   does not move a file from one of these splits to the other. */
static void folder_splits_prefer(struct listing *list)
{
    bool has[GM_USE_COUNT] = {false};
    for (const struct file *file = list->files; file < list->files + list->count; file++)
        has[split_from_folder(file)] |= kind_of(file) != OTHER;
    if (!has[GM_USE_TRAINING] || !has[GM_USE_TEST])
        return;
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        const enum gm_file_use split = split_from_folder(file);
        const bool crosses = (split == GM_USE_TEST && file->split == GM_USE_TRAINING) ||
                             (split == GM_USE_TRAINING && file->split == GM_USE_TEST);
        if (!crosses || file->plainly)
            continue;
        file->split = split;
        file->plainly = true;
        file->word = 0;
        file->word_end = strcspn(file->name, "/");
    }
}

/* Text documents may have any word in their titles. So unless most of them name a split, such words
   are ignored, except for a "test" that stands alone. */
static void title_splits_ignore(struct listing *list)
{
    size_t count = 0, named = 0;
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        count += kind_of(file) == DOCUMENTS;
        named += kind_of(file) == DOCUMENTS && file->split != GM_USE_NONE;
    }
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        if (kind_of(file) == DOCUMENTS && 2 * named <= count &&
            !(file->split == GM_USE_TEST && file->plainly))
            file->split = GM_USE_NONE;
    }
}

/* The kind that most data files of this split have; OTHER if there are none. */
static enum kind majority_file_kind(const struct listing *list, enum gm_file_use split)
{
    size_t counts[KIND_COUNT] = {0};
    enum kind most = OTHER;
    for (const struct file *file = list->files; file < list->files + list->count; file++)
        counts[kind_of(file)] += file->split == split && kind_of(file) != OTHER;
    for (enum kind kind = DOCUMENTS; kind < KIND_COUNT; kind++)
        most = counts[kind] > 0 && counts[kind] >= counts[most] ? kind : most;
    return most;
}

static void file_uses_assign(struct listing *list)
{
    const enum kind trained = majority_file_kind(list, GM_USE_TRAINING);
    const enum kind kinds[GM_USE_COUNT] = {
        [GM_USE_NONE] = trained == OTHER ? majority_file_kind(list, GM_USE_NONE) : OTHER,
        [GM_USE_TRAINING] = trained,
        [GM_USE_VALIDATION] = majority_file_kind(list, GM_USE_VALIDATION),
        [GM_USE_TEST] = majority_file_kind(list, GM_USE_TEST)};
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        if (!list->folder || (kind_of(file) != OTHER && kind_of(file) == kinds[file->split]))
            file->use = file->split == GM_USE_NONE ? GM_USE_TRAINING : file->split;
    }
}

/* ---- patterns ---- */

/* Adds a pattern to `set` unless it is in `barred`, and returns whether it did. The pattern is the
   first `size` bytes of the file's name, followed by `stars` and the extension unless `stars` is
   NULL. */
static bool pattern_add(json_t *set, const json_t *barred, const struct file *file, size_t size,
                        const char *stars)
{
    char *head = gm_mem_copy_text(file->name), *escaped = NULL;
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    if (head != NULL) {
        head[size] = '\0';
        escaped = gm_pattern_escape(head);
    }
    gm_buf_append(&text, escaped, escaped != NULL ? strlen(escaped) : 0);
    gm_buf_append(&text, stars, stars != NULL ? strlen(stars) : 0);
    gm_buf_append(&text, file->extension, stars != NULL ? strlen(file->extension) : 0);
    const char *key = (const char *)text.data;
    const bool added = escaped != NULL && text.status == GM_OK &&
                       json_object_getn(barred, key, text.size_bytes) == NULL &&
                       json_object_setn_nocheck(set, key, text.size_bytes, json_null()) == 0;
    gm_buf_fini(&text);
    gm_mem_free(escaped);
    gm_mem_free(head);
    return added;
}

enum width { FILES, FOLDERS, TREES };

/* Adds to `set` the widest pattern that matches the file and is not in `barred`. With `all`, it
   adds every wildcard pattern that matches the file. */
static bool patterns_add(json_t *set, const json_t *barred, const struct file *file,
                         enum width width, bool all)
{
    const size_t last = (size_t)(gm_path_name(file->name) - file->name);
    bool done = true;
    for (size_t size = 0; width == TREES && size <= last; size++) {
        if (size > 0 && file->name[size - 1] != '/')
            continue;
        const bool added = pattern_add(set, barred, file, size, "**/*");
        if (added && !all)
            return true;
        done &= added;
    }
    if (width >= FOLDERS && pattern_add(set, barred, file, last, "*"))
        return done || !all;
    return !all && pattern_add(set, NULL, file, strlen(file->name), NULL);
}

/* Builds patterns that match exactly the files of one use. Wildcards are used only if the user gave
   a folder, since a pattern may have excluded files that are not listed here. They never match
   job.json, which may later be written among the data. */
static enum gm_status patterns_make(const struct listing *list, enum gm_file_use use, json_t **out,
                                    struct gm_error *err)
{
    static const char job[] = "job.json";
    json_t *barred = json_object(), *set = json_object(), *value;
    const char *pattern;
    bool done =
        patterns_add(barred, NULL, &(struct file){.name = job, .extension = job + 3}, TREES, true);
    for (const struct file *file = list->files; file < list->files + list->count; file++)
        done = done && (file->use == use || patterns_add(barred, NULL, file, TREES, true));
    for (enum width width = FILES; width <= (list->folder ? TREES : FILES); width++) {
        (void)json_object_clear(set);
        for (const struct file *file = list->files; file < list->files + list->count; file++)
            done = done && (file->use != use || patterns_add(set, barred, file, width, false));
        if (json_object_size(set) <= LISTED_MAX)
            break;
    }
    *out = json_array();
    json_object_foreach(set, pattern, value)
    {
        done = done && json_array_append_new(*out, json_string_nocheck(pattern)) == 0;
    }
    json_decref(barred);
    json_decref(set);
    return done ? GM_OK : gm_error_no_memory(err);
}

/* ---- the survey ---- */

/* Returns the length of the leading folders that all the sorted paths share. */
static size_t common_folder_length(const struct gm_files *found)
{
    const char *first = found->paths[0], *last = found->paths[found->count - 1];
    size_t size = 0;
    for (size_t i = 0; first[i] != '\0' && first[i] == last[i]; i++)
        size = first[i] == '/' ? i + 1 : size;
    return size;
}

static enum gm_status listing_survey(struct listing *list, struct gm_split_survey *out,
                                     struct gm_error *err)
{
    if (list->folder && !(non_data_files_drop(list) && duplicate_formats_drop(list)))
        return gm_error_no_memory(err);
    folder_splits_prefer(list);
    title_splits_ignore(list);
    for (struct file *file = list->files; file < list->files + list->count; file++)
        file->has_records = kind_of(file) == RECORDS || kind_of(file) == TABLES;
    file_uses_assign(list);
    GM_TRY(gm_listing_splits_choose(list, out, err));
    if (list->choice->use == GM_USE_TRAINING)
        GM_TRY(gm_listing_cards_check(list, out->root, err));
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        out->of[file->use].count += file->use != GM_USE_NONE || kind_of(file) != OTHER;
        out->tables |= kind_of(file) == TABLES &&
                       (file->use == GM_USE_TRAINING ||
                        (list->choice->split != NULL && file->use == list->choice->use));
    }
    const size_t trained = out->of[GM_USE_TRAINING].count;
    out->as_given = !list->folder && list->choice->config == NULL && list->choice->split == NULL &&
                    (trained == 0 || trained == list->count);
    for (size_t i = 0; i < list->count && trained == 0; i++)
        out->tables |= kind_of(&list->files[i]) == TABLES;
    for (enum gm_file_use use = GM_USE_TRAINING; use < GM_USE_COUNT && !out->as_given; use++)
        GM_TRY(patterns_make(list, use, &out->of[use].patterns, err));
    return GM_OK;
}

/* `root` is the folder that the user gave, or NULL if the files come from a pattern. */
static enum gm_status files_survey(struct listing list, const struct gm_files *found,
                                   const char *root, struct gm_split_survey *out,
                                   struct gm_error *err)
{
    const size_t size = root != NULL ? strlen(root) + 1 : common_folder_length(found);
    list.files = gm_mem_new(found->count, sizeof *list.files);
    list.count = found->count;
    list.folder = root != NULL;
    out->root = gm_mem_copy_text(size > 0 ? found->paths[0] : ".");
    if (out->root != NULL && size > 0)
        out->root[size] = '\0';
    for (size_t i = 0; list.files != NULL && i < list.count; i++) {
        list.files[i].name = found->paths[i] + size;
        format_find(&list.files[i]);
        split_find(&list.files[i]);
    }
    const enum gm_status status = list.files != NULL && out->root != NULL
                                      ? listing_survey(&list, out, err)
                                      : gm_error_no_memory(err);
    gm_mem_free(list.files);
    return status;
}

static enum gm_status pattern_survey(struct listing list, const char *pattern, const char *root,
                                     struct gm_split_survey *out, struct gm_error *err)
{
    struct gm_files found;
    enum gm_status status = gm_files_find(pattern, &found, err);
    if (status == GM_NOT_FOUND && root != NULL)
        return gm_error_set(err, status, "%s: the folder has no files", root);
    GM_TRY(status);
    status = files_survey(list, &found, root, out, err);
    gm_files_fini(&found);
    return status;
}

/* Returns whether the path passes through `folder`. A path such as "set/main/train.jsonl" already
   selects the config "main". */
static bool path_contains_folder(const char *path, const char *folder)
{
    for (const char *at = strchr(path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        if (strncmp(at + 1, folder, strlen(folder)) == 0 && at[1 + strlen(folder)] == '/')
            return true;
    }
    return false;
}

enum gm_status gm_splits_survey(const char *data, const struct gm_split_choice *choice,
                                struct gm_split_survey *out, struct gm_error *err)
{
    struct gm_split_choice open = *choice;
    const struct listing list = {.data = data, .choice = &open};
    struct gm_file_info info;
    const bool exists = gm_path_info(data, &info, NULL) == GM_OK;
    const bool folder = exists && info.kind == GM_KIND_FOLDER;
    if (exists && !folder && open.config != NULL && path_contains_folder(data, open.config))
        open.config = NULL;
    *out = (struct gm_split_survey){0};
    if (!exists)
        return pattern_survey(list, data, NULL, out, err);
    char *name = gm_mem_copy_text(data);
    for (size_t size = strlen(data); name != NULL && size > 1 && name[size - 1] == '/';)
        name[--size] = '\0';
    char *escaped = name != NULL ? gm_pattern_escape(name) : NULL;
    char *tree = escaped != NULL ? gm_path_join(escaped, "**/*") : NULL;
    const enum gm_status status =
        tree != NULL ? pattern_survey(list, folder ? tree : escaped, folder ? name : NULL, out, err)
                     : gm_error_no_memory(err);
    gm_mem_free(tree);
    gm_mem_free(escaped);
    gm_mem_free(name);
    return status;
}

void gm_split_survey_fini(struct gm_split_survey *survey)
{
    gm_mem_free(survey->root);
    for (int use = 0; use < GM_USE_COUNT; use++)
        json_decref(survey->of[use].patterns);
}
