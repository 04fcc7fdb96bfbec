/* Chooses among a dataset's configs, and among its splits that exclude each other. */
#include <stdio.h>

#include "foundations/base/file.h"
#include "foundations/base/text.h"
#include "training/data/survey/listing.h"

/* Identifies a split within a config. All its shard files have the same one. */
struct variant {
    char config[GM_SPLIT_NAME_CHARS], split[GM_SPLIT_NAME_CHARS];
    /* The split's name without the word "train", "test" or the like, such as "_sft". */
    char rest[GM_SPLIT_NAME_CHARS];
};

/* Returns whether a word of a file name just numbers a shard, as in "-00001-of-00004", "_b" and
   ".part3". */
static bool is_shard_number(const char *word, size_t size)
{
    return size == 1 || strcspn(word, "0123456789") < size || word_is(word, size, "part") ||
           word_is(word, size, "shard") || word_is(word, size, "chunk");
}

/* Builds the config's name from a file's folders. It skips "data", and partition folders such as
   "label=1" and "2024". */
static void config_write(const char *name, const char *end, char out[static GM_SPLIT_NAME_CHARS])
{
    for (size_t size; name < end; name += size + 1) {
        size = strcspn(name, "/");
        if (!word_is(name, size, "data") && memchr(name, '=', size) == NULL &&
            strspn(name, "0123456789-_") < size)
            gm_text_append(out, GM_SPLIT_NAME_CHARS, "%s%.*s", out[0] != '\0' ? "/" : "", (int)size,
                           name);
    }
}

/* Returns the file's config and split. If its path names no split, its stem serves as the split's
   name. */
static struct variant file_config_and_split(const struct file *file)
{
    struct variant out = {{0}, {0}, {0}};
    const bool named = file->split != GM_USE_NONE;
    const char *word = named ? file->name + file->word : gm_path_name(file->name), *begin = word;
    const char *after = named ? file->name + file->word_end : word + strcspn(word, "-_. ");
    const char *end = after;
    while (begin > file->name && begin[-1] != '/')
        begin--;
    config_write(file->name, begin, out.config);
    begin += strspn(begin, "0123456789-_. ");
    while (end < file->extension && *end != '/') {
        const char *next = end + strspn(end, "-_. ");
        const size_t size = strcspn(next, "-_. /");
        if (size == 0 || is_shard_number(next, size))
            break;
        end = next + size;
    }
    begin = begin < word ? begin : word;
    gm_text_append(out.split, sizeof out.split, "%.*s", (int)(end - begin), begin);
    gm_text_append(out.rest, sizeof out.rest, "%.*s%.*s", (int)(word - begin), begin,
                   (int)(end - after), after);
    return out;
}

/* Returns whether the file belongs to a named split that is a candidate for `use`. Text documents
   never do, since their folders may have any names. */
static bool is_candidate_split(const struct file *file, enum gm_file_use use)
{
    return file->has_records && file->use == use && file->split != GM_USE_NONE;
}

/* Appends "a, b, c": the configs or splits of the files of this use, or of all for GM_USE_NONE.
   Returns whether there are several. */
static bool config_or_split_names_list(const struct listing *list, enum gm_file_use use,
                                       bool configs, char out[static 2 * GM_SPLIT_NAME_CHARS])
{
    char seen[4 * GM_SPLIT_NAME_CHARS] = "\n", line[GM_SPLIT_NAME_CHARS + 2];
    size_t count = 0;
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        if (use != GM_USE_NONE ? !is_candidate_split(file, use) : !file->has_records)
            continue;
        const struct variant variant = file_config_and_split(file);
        const char *name = !configs                    ? variant.split
                           : variant.config[0] != '\0' ? variant.config
                                                       : ".";
        (void)snprintf(line, sizeof line, "\n%s\n", name);
        if (strstr(seen, line) != NULL)
            continue;
        if (strlen(out) + strlen(name) > 2 * GM_SPLIT_NAME_CHARS - 16) {
            gm_text_append(out, 2 * GM_SPLIT_NAME_CHARS, " and others");
            return true;
        }
        gm_text_append(seen, sizeof seen, "%s", line + 1);
        gm_text_append(out, 2 * GM_SPLIT_NAME_CHARS, "%s%s", count++ > 0 ? ", " : "", name);
    }
    return count > 1;
}

static bool is_named(const struct file *file, bool config, const char *name)
{
    const struct variant variant = file_config_and_split(file);
    const char *own = !config ? variant.split : variant.config[0] != '\0' ? variant.config : ".";
    const char *last = gm_path_name(file->name);
    const bool stem = !config && word_is(last, (size_t)(file->extension - last), name);
    return file->has_records && (stem || strcmp(own, name) == 0);
}

/* Applies the config that the user named, by excluding all others, or if `config` is false, makes
   the named split the only one for the caller's use. */
static enum gm_status user_choice_apply(struct listing *list, bool config, struct gm_error *err)
{
    const char *name = config ? list->choice->config : list->choice->split;
    char names[2 * GM_SPLIT_NAME_CHARS] = "";
    bool found = false;
    if (name == NULL)
        return GM_OK;
    (void)config_or_split_names_list(list, GM_USE_NONE, config, names);
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        const bool is = is_named(file, config, name);
        found |= is;
        if (!is && (config || file->use == list->choice->use))
            file->use = GM_USE_NONE;
        if (!is && config)
            file->has_records = false;
        if (is && !config)
            file->use = list->choice->use;
    }
    return found ? GM_OK
                 : gm_error_set(err, GM_USAGE, "%.120s has no %s \"%.60s\"%s%s", list->data,
                                config ? "config" : "split", name,
                                names[0] != '\0' ? "; it has " : "", names);
}

static enum gm_status ambiguous_splits_refuse(const struct listing *list, enum gm_file_use use,
                                              struct gm_error *err)
{
    for (int configs = 1; configs >= 0; configs--) {
        char names[2 * GM_SPLIT_NAME_CHARS] = "";
        if (config_or_split_names_list(list, use, configs, names))
            return gm_error_set(err, GM_USAGE,
                                "%.120s has several %s: %s; choose one with %s, or join them with "
                                "a pattern that matches no other split",
                                list->data, configs ? "configs" : "such splits", names,
                                configs ? "--config" : "--split");
    }
    return GM_OK;
}

static const struct file *first_candidate_file(const struct listing *list, enum gm_file_use use)
{
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        if (is_candidate_split(file, use))
            return file;
    }
    return NULL;
}

/* Keeps the split of this use that is most like `leader`, as "test_sft" is like "train_sft". */
static void matching_split_keep(struct listing *list, enum gm_file_use use,
                                const struct variant *leader, char name[static GM_SPLIT_NAME_CHARS])
{
    struct variant best = {{0}, {0}, {0}};
    int most = -1;
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        const struct variant own = file_config_and_split(file);
        const int likeness =
            2 * (strcmp(own.config, leader->config) == 0) + (strcmp(own.rest, leader->rest) == 0);
        if (is_candidate_split(file, use) && likeness > most) {
            most = likeness;
            best = own;
        }
    }
    for (struct file *file = list->files; file < list->files + list->count; file++) {
        const struct variant own = file_config_and_split(file);
        if (!is_candidate_split(file, use) ||
            (strcmp(own.config, best.config) == 0 && strcmp(own.split, best.split) == 0))
            continue;
        file->use = GM_USE_NONE;
        memcpy(name, best.split, sizeof best.split);
    }
}

/* If the user's pattern matches files of only one use, they are all taken, without choosing among
   splits. */
enum gm_status gm_listing_splits_choose(struct listing *list, struct gm_split_survey *out,
                                        struct gm_error *err)
{
    enum gm_file_use use = list->choice->use;
    bool mixed = list->folder || list->choice->split != NULL;
    GM_TRY(user_choice_apply(list, true, err));
    GM_TRY(user_choice_apply(list, false, err));
    for (size_t i = 1; i < list->count; i++)
        mixed |= list->files[i].use != list->files[0].use;
    if (use == GM_USE_TEST && list->choice->split == NULL &&
        first_candidate_file(list, use) == NULL)
        use = GM_USE_VALIDATION;
    const struct file *first = first_candidate_file(list, use);
    if (!mixed)
        return GM_OK;
    GM_TRY(ambiguous_splits_refuse(list, use, err));
    const struct variant leader =
        first != NULL ? file_config_and_split(first) : (struct variant){{0}, {0}, {0}};
    for (enum gm_file_use other = GM_USE_TRAINING; other < GM_USE_COUNT; other++)
        matching_split_keep(list, other, &leader, out->of[other].name);
    return GM_OK;
}
