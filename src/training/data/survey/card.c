/* Splits are normally recognized by their file names, but a Hugging Face dataset card (README.md)
   may assign the files differently. This reads the card's "configs" to notice that. */
#include <stdio.h>

#include "foundations/base/file.h"
#include "foundations/base/size.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "training/data/survey/front_matter.h"
#include "training/data/survey/listing.h"

enum { CARD_BYTES_MAX = 64 << 20, PARENTS_MAX = 3 };

static const char card_name[] = "README.md";

/* ---- the card's configs ---- */

/* Returns the card's front matter if it has "configs", and otherwise nothing, since any README.md
   may begin with dashes. */
static struct gm_bytes front_matter_find(const char *card)
{
    card += strspn(card, GM_BYTE_ORDER_MARK " \r\n");
    const char *end = strncmp(card, "---", 3) == 0 ? strstr(card, "\n---") : NULL;
    const char *configs = end != NULL ? strstr(card, "\nconfigs:") : NULL;
    return (struct gm_bytes){(const uint8_t *)card,
                             configs != NULL && configs < end ? (size_t)(end + 1 - card) : 0};
}

/* Appends the patterns in `paths`, which is one string or a list of them. */
static bool patterns_add(json_t *entries, const char *split, json_t *folder, json_t *paths)
{
    bool added = !json_is_string(paths) || split == NULL ||
                 json_array_append_new(entries, json_pack("{s:o, s:O, s:O*}", "split",
                                                          json_string_nocheck(split), "path", paths,
                                                          "data_dir", folder)) == 0;
    for (size_t i = 0; i < json_array_size(paths) && added; i++)
        added = patterns_add(entries, split, folder, json_array_get(paths, i));
    return added;
}

/* Appends an object for each file pattern below `node`. It holds the "split", the pattern as
   "path", and any "data_dir" of its config. Returns false if out of memory. */
static bool entries_add(json_t *entries, json_t *node, json_t *folder)
{
    const char *key;
    json_t *child;
    if (json_object_get(node, "data_dir") != NULL)
        folder = json_object_get(node, "data_dir");
    bool added = patterns_add(entries, json_string_value(json_object_get(node, "split")), folder,
                              json_object_get(node, "path"));
    for (size_t i = 0; i < json_array_size(node) && added; i++)
        added = entries_add(entries, json_array_get(node, i), folder);
    json_object_foreach(node, key, child)
    {
        /* A split may also be the key of its paths, as in "test: b.csv". */
        const char *split = gm_listing_split_from_name(key) != GM_USE_NONE ? key : NULL;
        added = added && patterns_add(entries, split, folder, child) &&
                entries_add(entries, child, folder);
    }
    return added;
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
        const json_t *entry = json_array_get(entries, i);
        const char *split = json_string_value(json_object_get(entry, "split"));
        const char *folder = json_string_value(json_object_get(entry, "data_dir"));
        if ((gm_listing_split_from_name(split) > GM_USE_TRAINING) != held)
            continue;
        if (path_matches(folder, json_string_value(json_object_get(entry, "path")), name))
            return split;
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

/* Checks the training files against the front matter of the card in `folder`. A card that cannot be
   parsed may hold out any file, so only a single file that the user has named passes then. */
static enum gm_status configs_check(const struct listing *list, const char *root,
                                    const char *folder, struct gm_bytes yaml, struct gm_error *err)
{
    struct gm_error why;
    json_t *card;
    enum gm_status status = gm_front_matter_parse(yaml, &card, &why);
    if (status == GM_INVALID && !list->folder && list->count == 1)
        return GM_OK;
    if (status == GM_INVALID)
        return gm_error_set(err, GM_USAGE,
                            "%.200s%s: its YAML, which assigns files to splits, cannot be read "
                            "(%.100s); correct it, or give a single file to train on",
                            folder, card_name, why.text);
    json_t *entries = json_array();
    status = status == GM_OK && entries_add(entries, json_object_get(card, "configs"), NULL)
                 ? entries_check(list, root, folder, entries, err)
                 : gm_error_no_memory(err);
    json_decref(entries);
    json_decref(card);
    return status;
}

/* Checks the dataset card in the folder that the first `size` bytes of `path` name. A card that is
   missing or cannot be opened passes. */
static enum gm_status card_check(const struct listing *list, const char *root, const char *path,
                                 size_t size, struct gm_error *err)
{
    char card[GM_PATH_MAX] = "";
    struct gm_buf text;
    gm_buf_init(&text, CARD_BYTES_MAX);
    gm_text_append(card, sizeof card, "%.*s%s", (int)size, path, card_name);
    const bool read = gm_path_is_file(card) && gm_file_read(card, &text, NULL) == GM_OK;
    gm_buf_append(&text, "", 1);
    const struct gm_bytes yaml =
        front_matter_find(read && text.status == GM_OK ? (const char *)text.data : "");
    card[gm_size_min(size, sizeof card - 1)] = '\0';
    const enum gm_status status =
        yaml.size_bytes > 0 ? configs_check(list, root, card, yaml, err) : GM_OK;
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
