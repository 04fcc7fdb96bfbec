/* Splits are normally recognized by their file names, but a Hugging Face dataset card (README.md)
   may assign the files differently. This parses just enough of the card's YAML to notice that. */
#include <stdio.h>

#include "base/file.h"
#include "base/text.h"
#include "data/survey/listing.h"

enum { CARD_BYTES_MAX = 64 << 20, PARENTS_MAX = 3 };

static const char card_name[] = "README.md";

/* ---- the YAML ---- */

struct scanner {
    const char *at;
    const char *line; /* the start of the current line */
    size_t indent;  /* the column of the dashes that begin a config, or SIZE_MAX before the first */
    unsigned depth; /* the nesting depth of brackets and braces */
    char word[GM_PATH_MAX];
};

enum token { END, CONFIG, KEY, VALUE };

static bool is_blank(char c)
{
    return strchr(" \t\r\n", c) != NULL;
}

static bool word_ends(const struct scanner *in, const char *at, char quote)
{
    if (strchr("\r\n", *at) != NULL)
        return true;
    if (quote != '\0')
        return *at == quote;
    return (*at == ':' && is_blank(at[1])) || (*at == '#' && is_blank(at[-1])) ||
           (in->depth > 0 && strchr(",]}", *at) != NULL);
}

static enum token word_read(struct scanner *in)
{
    const char quote = (char)(*in->at == '"' || *in->at == '\'' ? *in->at++ : '\0');
    const char *begin = in->at;
    while (!word_ends(in, in->at, quote))
        in->at++;
    size_t size = (size_t)(in->at - begin);
    while (size > 0 && is_blank(begin[size - 1]))
        size--;
    (void)snprintf(in->word, sizeof in->word, "%.*s", (int)size, begin);
    in->at += quote != '\0' && *in->at == quote;
    const bool is_key = *in->at == ':';
    in->at += is_key;
    return is_key ? KEY : VALUE;
}

/* Returns the next token of the "configs" list, or END at the next top-level key or the end of the
   front matter. */
static enum token token_read(struct scanner *in)
{
    for (; *in->at != '\0'; in->at++) {
        const char *at = in->at;
        const size_t column = (size_t)(at - in->line);
        const bool dash = *at == '-' && is_blank(at[1]);
        if (column == 0 && in->depth == 0 && !dash && !is_blank(*at) && *at != '#')
            return END;
        if (dash && column <= in->indent) {
            in->indent = column;
            in->at++;
            return CONFIG;
        }
        if (*at == '\n')
            in->line = at + 1;
        else if (*at == '#' || *at == '&') /* A comment or an anchor is skipped. */
            in->at += strcspn(at, *at == '#' ? "\n" : " \n") - 1;
        else if (*at == '[' || *at == '{')
            in->depth++;
        else if (*at == ']' || *at == '}')
            in->depth -= in->depth > 0;
        else if (!dash && !is_blank(*at) && *at != ',')
            return word_read(in);
    }
    return END;
}

/* Returns the text after "configs:" in the front matter, or NULL. */
static const char *configs_find(const char *card)
{
    static const char key[] = "\nconfigs:";
    card += strspn(card, "\xef\xbb\xbf \r\n");
    const char *end = strncmp(card, "---", 3) == 0 ? strstr(card, "\n---") : NULL;
    const char *found = end != NULL ? strstr(card, key) : NULL;
    return found != NULL && found < end ? found + strlen(key) : NULL;
}

/* Parses the card's "configs", and appends an object for each split of each config. It holds the
   "split" name, its file patterns as "path", and a "config" object with any "data_dir". Returns
   false if out of memory. */
static bool entries_read(const char *text, json_t *entries)
{
    struct scanner in = {.at = text, .line = text - strlen("configs:"), .indent = SIZE_MAX};
    json_t *config = json_object(), *entry = NULL;
    enum { OTHER, DATA_DIR, SPLIT, PATH } field = OTHER;
    int failed = 0;
    for (enum token token; (token = token_read(&in)) != END;) {
        if (token == CONFIG) {
            json_decref(config);
            config = json_object();
            entry = NULL;
            field = OTHER;
        } else if (token == KEY) {
            /* A split may also be the key of its paths, as in "test: b.csv". */
            const bool named = gm_listing_split_from_name(in.word) != GM_USE_NONE;
            field = strcmp(in.word, "data_dir") == 0        ? DATA_DIR
                    : strcmp(in.word, "split") == 0         ? SPLIT
                    : strcmp(in.word, "path") == 0 || named ? PATH
                                                            : OTHER;
            if (field < SPLIT)
                continue;
            if (entry == NULL || named || json_object_get(entry, in.word) != NULL) {
                entry = json_pack("{s:O}", "config", config);
                entry = json_array_append_new(entries, entry) == 0 ? entry : NULL;
            }
            if (named)
                failed |= json_object_set_new(entry, "split", json_string_nocheck(in.word));
            if (field == PATH)
                failed |= json_object_set_new(entry, "path", json_array());
        } else if (field == PATH) {
            failed |=
                json_array_append_new(json_object_get(entry, "path"), json_string_nocheck(in.word));
        } else if (field != OTHER) {
            failed |= json_object_set_new(field == SPLIT ? entry : config,
                                          field == SPLIT ? "split" : "data_dir",
                                          json_string_nocheck(in.word));
        }
    }
    json_decref(config);
    return failed == 0;
}

/* ---- the card's splits ---- */

static size_t slash_count(const char *path)
{
    size_t count = 0;
    for (; *path != '\0'; path++)
        count += *path == '/';
    return count;
}

/* Returns whether `name` matches the card's pattern `path` under `folder`. Only "**" matches across
   folders. */
static bool path_matches(const char *folder, const char *path, const char *name)
{
    char whole[GM_PATH_MAX] = "", pattern[GM_PATH_MAX];
    size_t size = 0;
    gm_text_append(whole, sizeof whole, "%s/%s", folder != NULL ? folder : "", path);
    for (const char *at = whole; *at != '\0'; at++) {
        const bool begins = size == 0 || pattern[size - 1] == '/';
        const bool after_stars = size >= 2 && at[-1] == '*' && at[-2] == '*';
        if (!(*at == '/' && (begins || after_stars)) && !(begins && strncmp(at, "./", 2) == 0))
            pattern[size++] = *at;
    }
    pattern[size] = '\0';
    return (strstr(pattern, "**") != NULL || slash_count(pattern) == slash_count(name)) &&
           gm_pattern_matches(pattern, name);
}

/* Returns the card's split that contains the file `name`, or NULL. It searches the held-out splits
   if `held`, and otherwise the rest. */
static const char *split_of(const json_t *entries, const char *name, bool held)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i), *paths = json_object_get(entry, "path");
        const char *split = json_string_value(json_object_get(entry, "split"));
        const char *folder =
            json_string_value(json_object_get(json_object_get(entry, "config"), "data_dir"));
        if (split == NULL || (gm_listing_split_from_name(split) > GM_USE_TRAINING) != held)
            continue;
        for (size_t k = 0; k < json_array_size(paths); k++) {
            if (path_matches(folder, json_string_value(json_array_get(paths, k)), name))
                return split;
        }
    }
    return NULL;
}

/* Fails if a training file belongs to a held-out split of the card in `folder`, which ends with a
   slash. A user who names only held-out files, or chooses such a split by name, means to train on
   them, so that passes. */
static enum gm_status entries_check(const struct listing *list, const char *root,
                                    const char *folder, const json_t *entries, struct gm_error *err)
{
    char path[GM_PATH_MAX], held[GM_PATH_MAX];
    const char *split = NULL, *name = path + strlen(folder);
    bool unintended = list->folder && strlen(folder) >= strlen(root);
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        if (file->use != GM_USE_TRAINING || file->split > GM_USE_TRAINING)
            continue;
        path[0] = '\0';
        gm_text_append(path, sizeof path, "%s%s", root, file->name);
        const char *own =
            strncmp(path, folder, strlen(folder)) == 0 ? split_of(entries, name, true) : NULL;
        if (own == NULL || (file->split == GM_USE_TRAINING && split_of(entries, name, false))) {
            unintended = true;
        } else if (split == NULL) {
            split = own;
            (void)snprintf(held, sizeof held, "%s", name);
        }
    }
    if (split == NULL || !unintended)
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "%.120s: the dataset's %s assigns %.120s to the split \"%.40s\", which its "
                        "name does not show; give the file to train on instead, or a pattern that "
                        "matches only such files",
                        list->data, card_name, held, split);
}

/* Checks the dataset card in the folder that the first `size` bytes of `path` name. A missing or
   unreadable card passes. */
static enum gm_status card_check(const struct listing *list, const char *root, const char *path,
                                 size_t size, struct gm_error *err)
{
    char card[GM_PATH_MAX] = "";
    struct gm_buf text;
    gm_buf_init(&text, CARD_BYTES_MAX);
    gm_text_append(card, sizeof card, "%.*s%s", (int)size, path, card_name);
    const bool read = gm_path_is_file(card) && gm_file_read(card, &text, NULL) == GM_OK;
    gm_buf_append(&text, "", 1);
    const char *configs =
        read && text.status == GM_OK ? configs_find((const char *)text.data) : NULL;
    enum gm_status status = GM_OK;
    if (configs != NULL) {
        json_t *entries = json_array();
        card[size] = '\0';
        status = entries_read(configs, entries) ? entries_check(list, root, card, entries, err)
                                                : gm_error_no_memory(err);
        json_decref(entries);
    }
    gm_buf_fini(&text);
    return status;
}

enum gm_status gm_listing_cards_check(const struct listing *list, const char *root,
                                      struct gm_error *err)
{
    char real[GM_PATH_MAX], path[GM_PATH_MAX];
    GM_TRY(gm_path_resolve(root, real, err));
    gm_text_append(real, sizeof real, "%s", real[strlen(real) - 1] != '/' ? "/" : "");
    for (size_t size = strlen(real), parents = 0; size > 0 && parents <= PARENTS_MAX; size--) {
        if (real[size - 1] != '/')
            continue;
        GM_TRY(card_check(list, real, real, size, err));
        parents++;
    }
    for (const struct file *file = list->files; file < list->files + list->count; file++) {
        const char *last = gm_path_name(file->name);
        if (last == file->name || strcmp(last, card_name) != 0)
            continue;
        path[0] = '\0';
        gm_text_append(path, sizeof path, "%s%.*s", real, (int)(last - file->name), file->name);
        GM_TRY(card_check(list, real, path, strlen(path), err));
    }
    return GM_OK;
}
