#include "foundations/base/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/posix/native.h"

static_assert(GM_PATH_MAX >= PATH_MAX, "realpath may write that much");

/* NOLINTNEXTLINE(readability-non-const-parameter): Windows rewrites it. */
void gm_path_import(char *path)
{
    (void)path;
}

size_t gm_path_root_length(const char *path)
{
    return path[0] == '/';
}

bool gm_path_is_absolute(const char *path)
{
    return path[0] == '/';
}

const char *gm_path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

enum gm_status gm_path_resolve(const char *path, char out[static GM_PATH_MAX], struct gm_error *err)
{
    return gm_errno_check(realpath(path, out) != NULL, path, "cannot find", err);
}

enum gm_status gm_path_current(char out[static GM_PATH_MAX], struct gm_error *err)
{
    return gm_errno_check(getcwd(out, GM_PATH_MAX) != NULL, ".", "cannot find", err);
}

/* ---- querying a path ---- */

static enum gm_status info_read(int (*ask)(const char *, struct stat *), const char *path,
                                struct gm_file_info *out, struct gm_error *err)
{
    struct stat info;
    *out = (struct gm_file_info){0};
    if (ask(path, &info) != 0)
        return gm_errno_check(false, path, "cannot stat", err);
    gm_file_info_from_stat(&info, out);
    return GM_OK;
}

enum gm_status gm_path_info(const char *path, struct gm_file_info *out, struct gm_error *err)
{
    return info_read(stat, path, out, err);
}

enum gm_status gm_path_link_info(const char *path, struct gm_file_info *out, struct gm_error *err)
{
    return info_read(lstat, path, out, err);
}

bool gm_path_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

bool gm_path_is_readable(const char *path)
{
    return access(path, R_OK) == 0;
}

bool gm_path_is_program(const char *path)
{
    return access(path, X_OK) == 0;
}

bool gm_path_is_taken(const char *path)
{
    struct gm_file_info info;
    return gm_path_link_info(path, &info, NULL) == GM_OK;
}

enum gm_status gm_path_disk_space(const char *path, struct gm_disk *out, struct gm_error *err)
{
    *out = (struct gm_disk){0};
    const int fd = open(path, O_PATH | O_CLOEXEC);
    GM_TRY(gm_errno_check(fd >= 0, path, "cannot stat", err));
    const enum gm_status status = gm_descriptor_disk_space(fd, path, out, err);
    (void)close(fd);
    return status;
}

/* ---- renaming, removing and linking ---- */

enum gm_status gm_path_rename(const char *from, const char *to, struct gm_error *err)
{
    return gm_errno_check(rename(from, to) == 0, to, "cannot rename into place", err);
}

enum gm_status gm_path_remove(const char *path, struct gm_error *err)
{
    return gm_errno_check(unlink(path) == 0, path, "cannot remove", err);
}

void gm_path_discard(const char *path)
{
    (void)unlink(path);
}

enum gm_status gm_path_link(const char *from, const char *to, struct gm_error *err)
{
    return gm_errno_check(link(from, to) == 0, to, "cannot link", err);
}

enum gm_status gm_path_symlink_or_link(const char *target, const char *path, struct gm_error *err)
{
    return gm_errno_check(symlink(target, path) == 0, path, "cannot link", err);
}

enum gm_status gm_path_name_sync(const char *path, struct gm_error *err)
{
    char *folder = gm_path_folder(path);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum gm_status status = gm_errno_check(fd >= 0, path, "cannot open its folder", err);
    gm_mem_free(folder);
    GM_TRY(status);
    status = gm_descriptor_sync(fd, path, err);
    (void)close(fd);
    return gm_error_reword(err, status, path, "cannot sync its folder");
}
