#include "training/data/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"
#include "training/data/dataset.h"

static enum gm_status path_add(struct gm_files *files, const char *path)
{
    char **paths = gm_mem_resize(files->paths, files->count + 1, sizeof *paths);
    if (paths == NULL)
        return GM_NO_MEMORY;
    files->paths = paths;
    paths[files->count] = gm_mem_copy_text(path);
    if (paths[files->count] == NULL)
        return GM_NO_MEMORY;
    files->count++;
    return GM_OK;
}

/* ---- patterns ---- */

char *gm_pattern_escape(const char *text)
{
    char *out = gm_mem_new(2 * strlen(text) + 1, 1);
    size_t size = 0;
    for (; out != NULL && *text != '\0'; text++) {
        if (strchr("*?[\\\n", *text) != NULL)
            out[size++] = '\\';
        out[size++] = *text;
    }
    return out;
}

/* The name that the pattern is when it is none. */
static char *literal_of(const char *pattern)
{
    char *out = gm_mem_copy_text(pattern);
    size_t size = 0;
    for (const char *at = pattern; out != NULL && *at != '\0'; at++) {
        at += at[0] == '\\' && at[1] != '\0';
        out[size++] = *at;
    }
    if (out != NULL)
        out[size] = '\0';
    return out;
}

static enum gm_status glob_add(struct gm_files *files, const char *pattern)
{
    struct gm_names found = {0};
    enum gm_status status = gm_pattern_find(pattern, &found);
    for (size_t i = 0; i < found.count && status == GM_OK; i++) {
        if (gm_path_is_file(found.names[i]))
            status = path_add(files, found.names[i]);
    }
    gm_names_fini(&found);
    return status;
}

/* What `rest` finds in the folder and in all below it. */
static enum gm_status tree_add(struct gm_files *files, const char *folder, const char *rest)
{
    struct gm_names tree = {0};
    enum gm_status status = gm_dir_tree_find(folder, &tree);
    for (size_t i = 0; i < tree.count && status == GM_OK; i++) {
        char *escaped = gm_pattern_escape(tree.names[i]);
        char *pattern = escaped == NULL ? NULL : gm_path_join(escaped, rest);
        status = pattern == NULL ? GM_NO_MEMORY : glob_add(files, pattern);
        gm_mem_free(escaped);
        gm_mem_free(pattern);
    }
    gm_names_fini(&tree);
    return status;
}

/* "**" is any number of folders. */
static enum gm_status pattern_add(struct gm_files *files, const char *pattern)
{
    char *folder = literal_of(pattern);
    enum gm_status status = folder == NULL ? GM_NO_MEMORY : GM_OK;
    if (status == GM_OK && gm_path_is_file(folder)) {
        status = path_add(files, folder);
        gm_mem_free(folder);
        return status;
    }
    gm_mem_free(folder);
    const char *stars = strncmp(pattern, "**/", 3) == 0 ? pattern : strstr(pattern, "/**/");
    if (stars == NULL || status != GM_OK)
        return status != GM_OK ? status : glob_add(files, pattern);
    const char *rest = stars + (stars == pattern ? 3 : 4);
    char *head = gm_mem_copy_text(stars == pattern ? "." : pattern);
    if (head != NULL && stars != pattern)
        head[stars - pattern] = '\0';
    folder = head == NULL ? NULL : literal_of(head);
    status = folder == NULL ? GM_NO_MEMORY : tree_add(files, folder, rest);
    gm_mem_free(head);
    gm_mem_free(folder);
    return status;
}

static enum gm_status nothing_explain(const char *pattern, struct gm_error *err)
{
    char *path = literal_of(pattern);
    const bool folder = path != NULL && gm_path_is_folder(path);
    const char *slash = strrchr(pattern, '/');
    gm_mem_free(path);
    if (folder)
        return gm_error_set(
            err, GM_NOT_FOUND,
            "%s: no file matches, but a folder; name its training files with a pattern, such as "
            "\"FOLDER/train*.jsonl\", or give the folder to `gradmill init`",
            pattern);
    if (strpbrk(pattern, "\b\f\n\r\t") != NULL)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: no file matches; JSON reads \\t or \\n as a control character, so "
                            "write the path with slashes",
                            pattern);
    const bool like_name = slash != NULL && strpbrk(slash, "*.") == NULL;
    return gm_error_set(err, GM_NOT_FOUND, "%s: no file matches%s", pattern,
                        like_name ? "; for a dataset on the Hub, give hf://datasets/ORG/NAME to "
                                    "`gradmill init`"
                                  : "");
}

/* Each pattern of the list must match. The list is cut into them. */
static enum gm_status list_add(struct gm_files *files, char *list, struct gm_error *err)
{
    for (bool more = true; more;) {
        const size_t before = files->count;
        char *end = list;
        while (*end != '\0' && *end != '\n')
            end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
        more = *end != '\0';
        *end = '\0';
        if (pattern_add(files, list) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", list);
        if (files->count == before)
            return nothing_explain(list, err);
        list = end + more;
    }
    return GM_OK;
}

static void files_sort(struct gm_files *files)
{
    size_t kept = 0;
    if (files->count > 1)
        qsort(files->paths, files->count, sizeof *files->paths, gm_text_order);
    for (size_t i = 0; i < files->count; i++) {
        if (kept > 0 && strcmp(files->paths[kept - 1], files->paths[i]) == 0)
            gm_mem_free(files->paths[i]);
        else
            files->paths[kept++] = files->paths[i];
    }
    files->count = kept;
}

enum gm_status gm_files_find(const char *pattern, struct gm_files *out, struct gm_error *err)
{
    const bool is_name = strchr(pattern, '\n') != NULL && gm_path_is_file(pattern);
    char *list = is_name ? gm_pattern_escape(pattern) : gm_mem_copy_text(pattern);
    *out = (struct gm_files){0};
    const enum gm_status status =
        list != NULL ? list_add(out, list, err)
                     : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", pattern);
    gm_mem_free(list);
    if (status == GM_OK)
        files_sort(out);
    else
        gm_files_fini(out);
    return status;
}

static enum gm_status file_pointer_check(const char *path, struct gm_error *err)
{
    struct gm_source_file file;
    uint8_t start[GM_LFS_POINTER_START_BYTES] = {0};
    GM_TRY(gm_source_file_open(&file, path, err));
    const enum gm_status status =
        gm_source_file_read(&file, start, gm_u64_min(file.size_bytes, sizeof start), err);
    gm_source_file_close(&file);
    GM_TRY(status);
    return gm_lfs_pointer_check(path, (struct gm_bytes){start, sizeof start}, err) == GM_OK
               ? GM_OK
               : gm_check_refuse(GM_CHECK_LFS_POINTERS, err);
}

enum gm_status gm_files_pointer_check(const char *pattern, struct gm_error *err)
{
    struct gm_files files;
    enum gm_status status = gm_files_find(pattern, &files, err);
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_pointer_check(files.paths[i], err);
    gm_files_fini(&files);
    return status;
}

void gm_files_fini(struct gm_files *files)
{
    for (size_t i = 0; i < files->count; i++)
        gm_mem_free(files->paths[i]);
    gm_mem_free(files->paths);
    *files = (struct gm_files){0};
}

enum gm_status gm_source_file_open(struct gm_source_file *file, const char *path,
                                   struct gm_error *err)
{
    *file = (struct gm_source_file){.path = path};
    GM_TRY(gm_file_open(path, GM_FILE_READ, &file->opened, err));
    struct gm_file_info info;
    enum gm_status status = gm_file_info(file->opened, &info, err);
    if (status == GM_OK && info.kind != GM_KIND_FILE)
        status = gm_error_set(err, GM_INVALID, "%s: not a file", path);
    if (status == GM_OK)
        file->size_bytes = info.size_bytes;
    else
        gm_source_file_close(file);
    return status;
}

void gm_source_file_close(struct gm_source_file *file)
{
    gm_file_close(&file->opened);
}

enum gm_status gm_source_file_read(struct gm_source_file *file, void *out, uint64_t size_bytes,
                                   struct gm_error *err)
{
    uint8_t *at = out;
    while (size_bytes > 0) {
        size_t got;
        GM_TRY(gm_file_read_some(file->opened, at, (size_t)size_bytes, &got, err));
        if (got == 0)
            return gm_error_set(err, GM_INVALID,
                                "%s: ends at byte %" PRIu64 ", %" PRIu64 " more were expected",
                                file->path, file->at_bytes, size_bytes);
        at += got;
        file->at_bytes += got;
        size_bytes -= got;
    }
    return GM_OK;
}
