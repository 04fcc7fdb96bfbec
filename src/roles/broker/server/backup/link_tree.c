#include "roles/broker/server/backup/link_tree.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"

enum { COPY_BYTES = 1 << 20 };

/* The paths of one file name in the source folder and in the destination folder. */
struct pair {
    char *from, *to;
};

static bool path_pair_make(struct pair *pair, const char *from, const char *to, const char *name)
{
    *pair = (struct pair){gm_path_join(from, name), gm_path_join(to, name)};
    return pair->from != NULL && pair->to != NULL;
}

/* Follows a symbolic link in the source, since a hard link would name the link itself. One that
   leads nowhere is an error, as it may stand for a disk that is not mounted. */
static enum gm_status source_follow(struct pair *pair, struct gm_file_info *info,
                                    struct gm_error *err)
{
    char real[GM_PATH_MAX];
    if (info->kind == GM_KIND_FILE || info->kind == GM_KIND_FOLDER)
        return GM_OK;
    GM_TRY(gm_error_reword(err, gm_path_resolve(pair->from, real, err), pair->from,
                           "cannot follow the link"));
    gm_mem_free(pair->from);
    pair->from = gm_mem_copy_text(real);
    return pair->from != NULL ? gm_path_info(real, info, err) : gm_error_no_memory(err);
}

static void path_pair_fini(struct pair *pair)
{
    gm_mem_free(pair->from);
    gm_mem_free(pair->to);
}

/* Recognizes temporary files and the files of blobs that are still being uploaded. */
static bool is_unfinished(const char *name)
{
    const char *end = strrchr(name, '.');
    return name[0] == '.' ||
           (end != NULL && (strcmp(end, ".part") == 0 || strcmp(end, ".have") == 0));
}

static enum gm_status stop_check(const struct gm_link_tree *tree, struct gm_error *err)
{
    return tree->stop != NULL && atomic_load(tree->stop)
               ? gm_error_set(err, GM_CANCELLED, "stopped")
               : GM_OK;
}

/* ---- one file ---- */

static enum gm_status bytes_copy(struct gm_link_tree *tree, struct gm_file *file, const char *from,
                                 struct gm_file_writer *writer, struct gm_error *err)
{
    uint8_t *room = gm_mem_new(COPY_BYTES, 1);
    enum gm_status status =
        room != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", from);
    while (status == GM_OK) {
        size_t got;
        status = gm_file_read_some(file, room, COPY_BYTES, &got, err);
        if (got == 0)
            break;
        status = stop_check(tree, err);
        if (status == GM_OK)
            status = gm_file_writer_write(writer, room, got, err);
    }
    gm_mem_free(room);
    return status;
}

/* Some file systems, such as FAT and mounted buckets, ignore a file's mode. */
static enum gm_status privacy_check(const struct gm_file_writer *writer, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_file_info(writer->file, &info, err));
    return info.is_private ? GM_OK
                           : gm_error_set(err, GM_REFUSED,
                                          "%s is not written, because its file system lets other "
                                          "users read every file: name a folder on another one",
                                          writer->path);
}

static enum gm_status file_copy(struct gm_link_tree *tree, const struct pair *pair,
                                gm_file_mode mode, struct gm_error *err)
{
    struct gm_file_writer writer;
    struct gm_file *file;
    GM_TRY(gm_file_open(pair->from, GM_FILE_READ | GM_FILE_NO_FOLLOW, &file, err));
    enum gm_status status = gm_file_writer_open(&writer, pair->to, mode & 0777, err);
    if (status == GM_OK) {
        status = tree->is_secret ? privacy_check(&writer, err) : GM_OK;
        if (status == GM_OK)
            status = bytes_copy(tree, file, pair->from, &writer, err);
        if (status == GM_OK)
            status = gm_file_writer_commit(&writer, err);
        else
            gm_file_writer_discard(&writer);
    }
    gm_file_close(&file);
    return status;
}

static enum gm_status file_add(struct gm_link_tree *tree, const struct pair *pair,
                               const struct gm_file_info *info, struct gm_error *err)
{
    if (tree->is_secret)
        return tree->replaces || !gm_path_exists(pair->to) ? file_copy(tree, pair, 0600, err)
                                                           : GM_OK;
    if (tree->replaces)
        gm_path_discard(pair->to);
    enum gm_status status = gm_path_link(pair->from, pair->to, NULL);
    if (status == GM_EXISTS)
        return GM_OK;
    /* Copies the file if a hard link fails, as it does across file systems or on one without
       links. */
    if (status != GM_OK && status != GM_NOT_FOUND)
        status = file_copy(tree, pair, info->mode, err);
    if (status == GM_NOT_FOUND) {
        tree->missed = true;
        return GM_OK;
    }
    GM_TRY(status);
    tree->file_count++;
    tree->size_bytes += info->size_bytes;
    return GM_OK;
}

/* ---- folders ---- */

static enum gm_status folder_add(struct gm_link_tree *tree, const struct pair *pair,
                                 gm_file_mode mode, struct gm_error *err)
{
    struct gm_names entries;
    const uint64_t before = tree->file_count;
    GM_TRY(gm_dir_make(pair->to, (mode & 0777) | 0700, err));
    GM_TRY(gm_dir_list(pair->from, &entries, err));
    enum gm_status status = stop_check(tree, err);
    for (size_t i = 0; i < entries.count && status == GM_OK; i++) {
        status = stop_check(tree, err);
        if (status == GM_OK && !is_unfinished(entries.names[i]))
            status = gm_link_tree_path_add(tree, pair->from, pair->to, entries.names[i], err);
    }
    gm_names_fini(&entries);
    if (status == GM_OK && tree->file_count > before) {
        char *inside = gm_path_join(pair->to, ".");
        status = inside != NULL ? gm_path_name_sync(inside, err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        gm_mem_free(inside);
    }
    return status;
}

enum gm_status gm_link_tree_path_add(struct gm_link_tree *tree, const char *from, const char *to,
                                     const char *name, struct gm_error *err)
{
    struct pair pair;
    struct gm_file_info info;
    enum gm_status status = GM_OK;
    if (!path_pair_make(&pair, from, to, name))
        status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", from);
    else if (gm_path_link_info(pair.from, &info, NULL) != GM_OK)
        tree->missed = true;
    else if ((status = source_follow(&pair, &info, err)) == GM_OK && info.kind == GM_KIND_FOLDER)
        status = folder_add(tree, &pair, info.mode, err);
    else if (status == GM_OK && info.kind == GM_KIND_FILE)
        status = file_add(tree, &pair, &info, err);
    path_pair_fini(&pair);
    return status;
}

enum gm_status gm_link_tree_file_copy(struct gm_link_tree *tree, const char *from, const char *to,
                                      const char *name, struct gm_error *err)
{
    struct pair pair;
    struct gm_file_info info;
    enum gm_status status = GM_OK;
    if (!path_pair_make(&pair, from, to, name))
        status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", from);
    else if ((status = gm_path_link_info(pair.from, &info, err)) != GM_OK)
        status = gm_error_reword(err, status, pair.from, "cannot open");
    else
        status = file_copy(tree, &pair, info.mode, err);
    path_pair_fini(&pair);
    return status;
}

void gm_link_tree_prune(const char *from, const char *to, const char *name)
{
    struct pair pair;
    struct gm_names entries = {0};
    if (path_pair_make(&pair, from, to, name) && gm_path_is_taken(pair.from)) {
        (void)gm_dir_list(pair.to, &entries, NULL);
    } else if (pair.from != NULL && pair.to != NULL) {
        gm_tree_remove(pair.to);
        gm_path_discard(pair.to);
    }
    for (size_t i = 0; i < entries.count; i++)
        gm_link_tree_prune(pair.from, pair.to, entries.names[i]);
    gm_names_fini(&entries);
    path_pair_fini(&pair);
}

bool gm_link_tree_is_empty(const char *path)
{
    struct gm_names entries;
    const enum gm_status status = gm_dir_list(path, &entries, NULL);
    const bool empty = status == GM_NOT_FOUND || (status == GM_OK && entries.count == 0);
    gm_names_fini(&entries);
    return empty;
}
