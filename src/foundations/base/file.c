#include "foundations/base/file.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/own/draft.h"
#include "foundations/base/text.h"

enum gm_status gm_file_read(const char *path, struct gm_buf *out, struct gm_error *err)
{
    struct gm_file *file;
    GM_TRY(gm_file_open(path, GM_FILE_READ, &file, err));
    enum gm_status status;
    for (;;) {
        uint8_t piece[65536];
        size_t got;
        status = gm_file_read_some(file, piece, sizeof piece, &got, err);
        if (got == 0)
            break;
        gm_buf_append(out, piece, got);
        if (out->status != GM_OK) {
            status = gm_error_set(err, out->status, "%s: longer than the %zu bytes allowed", path,
                                  out->limit_bytes);
            break;
        }
    }
    gm_file_close(&file);
    return status;
}

enum gm_status gm_file_writer_open(struct gm_file_writer *writer, const char *path,
                                   gm_file_mode mode, struct gm_error *err)
{
    *writer = (struct gm_file_writer){0};
    if ((writer->path = gm_mem_copy_text(path)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    const enum gm_status status = gm_draft_open(path, &writer->temporary, &writer->file, err);
    if (status == GM_OK)
        gm_file_mode_set(writer->file, mode);
    else
        gm_file_writer_discard(writer);
    return status;
}

enum gm_status gm_file_writer_write(struct gm_file_writer *writer, const void *data,
                                    size_t size_bytes, struct gm_error *err)
{
    return gm_error_reword(err, gm_file_write_all(writer->file, data, size_bytes, err),
                           writer->path, "cannot write");
}

enum gm_status gm_file_writer_commit(struct gm_file_writer *writer, struct gm_error *err)
{
    assert(writer->path != NULL && writer->temporary != NULL); /* open, and not yet ended */
    enum gm_status status =
        gm_error_reword(err, gm_file_sync(writer->file, err), writer->path, "cannot write");
    if (status == GM_OK)
        status = gm_path_rename(writer->temporary, writer->path, err);
    if (status == GM_OK) {
        gm_mem_free(writer->temporary); /* it has its final name: nothing to remove */
        writer->temporary = NULL;
        status = gm_path_name_sync(writer->path, err);
    }
    gm_file_writer_discard(writer);
    return status;
}

void gm_file_writer_discard(struct gm_file_writer *writer)
{
    /* Once the draft is closed, its name may be another writer's. */
    if (writer->file != NULL && writer->temporary != NULL)
        gm_path_discard(writer->temporary);
    gm_file_close(&writer->file);
    gm_mem_free(writer->temporary);
    gm_mem_free(writer->path);
    *writer = (struct gm_file_writer){0};
}

enum gm_status gm_file_write(const char *path, gm_file_mode mode, struct gm_bytes content,
                             struct gm_error *err)
{
    struct gm_file_writer writer;
    GM_TRY(gm_file_writer_open(&writer, path, mode, err));
    enum gm_status status = gm_file_writer_write(&writer, content.data, content.size_bytes, err);
    if (status != GM_OK) {
        gm_file_writer_discard(&writer);
        return status;
    }
    return gm_file_writer_commit(&writer, err);
}

enum gm_status gm_file_create(const char *path, gm_file_mode mode, struct gm_bytes content,
                              struct gm_error *err)
{
    struct gm_buf there;
    if (!gm_path_is_taken(path))
        return gm_file_write(path, mode, content, err);
    gm_buf_init(&there, content.size_bytes);
    const bool same = gm_path_is_file(path) && gm_file_read(path, &there, NULL) == GM_OK &&
                      gm_bytes_equal(gm_buf_view(&there), content);
    gm_buf_fini(&there);
    return same ? GM_OK
                : gm_error_set(err, GM_EXISTS, "%s: exists already, with other content", path);
}

enum gm_status gm_file_room_check(struct gm_file *file, const char *path, uint64_t size_bytes,
                                  struct gm_error *err)
{
    char size[GM_TEXT_SIZE_CHARS];
    struct gm_disk disk;
    if (gm_file_disk(file, &disk, NULL) != GM_OK || disk.size_bytes == 0 ||
        disk.free_bytes >= size_bytes)
        return GM_OK;
    const bool could_fit = disk.size_bytes > size_bytes;
    return gm_error_because(err, could_fit ? GM_REASON_DISK_FULL : GM_REASON_NONE,
                            gm_error_set(err, GM_NO_SPACE,
                                         "%s: the disk has no room for another %s", path,
                                         gm_text_from_size(size, size_bytes)));
}

enum gm_status gm_file_lock(const char *path, struct gm_file **lock, struct gm_error *err)
{
    GM_TRY(gm_file_open(path, GM_FILE_READ | GM_FILE_WRITE | GM_FILE_CREATE, lock, err));
    struct gm_error why;
    const enum gm_status status = gm_file_try_lock(*lock, &why);
    if (status != GM_OK)
        gm_file_close(lock);
    return status == GM_BUSY ? gm_error_set(err, status, "%s", why.text) : GM_OK;
}

enum gm_status gm_dir_make(const char *path, gm_file_mode mode, struct gm_error *err)
{
    char *copy = gm_mem_copy_text(path);
    if (copy == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    struct gm_error why;
    enum gm_status status = GM_OK;
    gm_path_import(copy);
    char *const below_root = copy + gm_path_root_length(copy);
    for (char *at = below_root + 1; status == GM_OK && *below_root != '\0'; at++) {
        char here = *at;
        if (here != '/' && here != '\0')
            continue;
        *at = '\0';
        status = gm_dir_create(copy, mode, &why);
        if (status == GM_OK)
            (void)gm_path_name_sync(copy, NULL); /* what will be synced in it counts on it */
        else if (status == GM_EXISTS)
            status = GM_OK;
        else if (err != NULL)
            *err = why;
        *at = here;
        if (here == '\0')
            break;
    }
    if (status == GM_OK && !gm_path_is_folder(path))
        status = gm_error_set(err, GM_EXISTS, "%s: exists and is not a folder", path);
    gm_mem_free(copy);
    return status;
}

char *gm_path_join(const char *folder, const char *name)
{
    size_t size = strlen(folder) + strlen(name) + 2;
    char *path = gm_mem_new(size, 1);
    /* On Windows "//name" would be a server, and "C:/name" is not in the folder "C:". */
    const bool is_root = folder[0] != '\0' && gm_path_name(folder)[0] == '\0' &&
                         folder[gm_path_root_length(folder)] == '\0';
    if (path != NULL)
        (void)snprintf(path, size, "%s%s%s", folder, is_root ? "" : "/", name);
    return path;
}

char *gm_path_make(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    if (snprintf(out, GM_PATH_MAX, "%s/%s", folder, name) >= GM_PATH_MAX)
        out[0] = '\0';
    return out;
}

char *gm_path_folder(const char *path)
{
    const size_t name_at = (size_t)(gm_path_name(path) - path), root = gm_path_root_length(path);
    if (name_at == 0)
        return gm_mem_copy_text(".");
    char *folder = gm_mem_copy_text(path);
    if (folder != NULL)
        folder[name_at > root ? name_at - 1 : root] = '\0';
    return folder;
}
