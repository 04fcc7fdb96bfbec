#include "foundations/base/own/own.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/own/draft.h"
#include "foundations/base/scratch.h"

enum { HEAD_BYTES = 4096 };

static enum gm_status foreign_refuse(const char *path, struct gm_error *err)
{
    return gm_error_set(err, GM_EXISTS,
                        "%s: exists already, and Gradmill did not write it or it has changed "
                        "since; move it away, or name another place",
                        path);
}

/* Bytes outside ASCII become question marks, so that a pattern means the same in every locale. */
static bool file_begins(const char *path, const char *pattern)
{
    char head[HEAD_BYTES + 1] = "";
    size_t size_bytes = 0;
    struct gm_file *file = NULL;
    const bool is_read = gm_path_is_file(path) &&
                         gm_file_open(path, GM_FILE_READ, &file, NULL) == GM_OK &&
                         gm_file_read_at(file, 0, head, HEAD_BYTES, &size_bytes, NULL) == GM_OK;
    gm_file_close(&file);
    for (size_t i = 0; i < size_bytes; i++) {
        if (head[i] == '\0' || (unsigned char)head[i] > 127)
            head[i] = '?';
    }
    return is_read && (size_bytes == 0 || gm_pattern_matches(pattern, head));
}

enum gm_status gm_own_file_check(const char *path, const char *begins, struct gm_error *err)
{
    return !gm_path_is_taken(path) || file_begins(path, begins) ? GM_OK : foreign_refuse(path, err);
}

static bool is_empty_folder(const char *path)
{
    struct gm_names names;
    const bool is_empty = gm_dir_list(path, &names, NULL) == GM_OK && names.count == 0;
    gm_names_fini(&names);
    return is_empty;
}

static bool row_holds(const struct gm_own *row, const char *folder, const char *name,
                      const void *ctx)
{
    char path[GM_PATH_MAX];
    return gm_pattern_matches(row->name, name) &&
           (row->beside == NULL || gm_path_exists(gm_path_make(path, folder, row->beside)) ||
            is_empty_folder(gm_path_make(path, folder, name))) &&
           (row->begins == NULL || file_begins(gm_path_make(path, folder, name), row->begins)) &&
           (row->inside == NULL || gm_path_is_folder(gm_path_make(path, folder, name))) &&
           (row->holds == NULL || row->holds(ctx, name));
}

static enum gm_status entry_check(const char *folder, const char *name, const struct gm_own *list,
                                  const void *ctx, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    if (!gm_path_is_taken(gm_path_make(path, folder, name)))
        return GM_OK;
    for (const struct gm_own *row = list; row->name != NULL; row++) {
        if (row_holds(row, folder, name, ctx))
            return row->inside != NULL ? gm_own_check(path, row->inside, ctx, err) : GM_OK;
    }
    return foreign_refuse(path, err);
}

/* A name with a wildcard has no evidence but itself, so only the others need a look. */
enum gm_status gm_own_check(const char *folder, const struct gm_own *list, const void *ctx,
                            struct gm_error *err)
{
    for (const struct gm_own *row = list; row->name != NULL; row++) {
        if (strpbrk(row->name, "*?[") == NULL)
            GM_TRY(entry_check(folder, row->name, list, ctx, err));
    }
    gm_drafts_collect(folder);
    return GM_OK;
}

static uint64_t entries_visit(const char *folder, const struct gm_own *list, bool removes)
{
    char path[GM_PATH_MAX];
    struct gm_names names;
    uint64_t size_bytes = 0;
    (void)gm_dir_list(folder, &names, NULL);
    for (const struct gm_own *row = list; row->name != NULL; row++) {
        for (size_t i = 0; i < names.count; i++) {
            if (!row_holds(row, folder, names.names[i], NULL))
                continue;
            (void)gm_path_make(path, folder, names.names[i]);
            if (row->inside != NULL)
                size_bytes += entries_visit(path, row->inside, removes);
            else if (!removes)
                size_bytes += gm_tree_bytes(path);
            else if (gm_path_remove(path, NULL) != GM_OK)
                gm_tree_remove(path);
        }
    }
    gm_names_fini(&names);
    if (removes) {
        gm_drafts_collect(folder);
        (void)gm_dir_remove(folder, NULL);
    }
    return size_bytes;
}

void gm_own_remove(const char *folder, const struct gm_own *list)
{
    (void)entries_visit(folder, list, true);
}

uint64_t gm_own_bytes(const char *folder, const struct gm_own *list)
{
    return entries_visit(folder, list, false);
}
