#include "foundations/base/os/dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/posix/native.h"

enum { OPEN_FOLDER = O_RDONLY | O_DIRECTORY | O_CLOEXEC };

struct gm_dir {
    int fd;
    char path[];
};

enum gm_status gm_dir_create(const char *path, gm_file_mode mode, struct gm_error *err)
{
    return gm_errno_check(mkdir(path, mode) == 0, path, "cannot create folder", err);
}

enum gm_status gm_dir_create_unique(char *path, struct gm_error *err)
{
    return gm_errno_check(mkdtemp(path) != NULL, path, "cannot create folder", err);
}

enum gm_status gm_dir_remove(const char *path, struct gm_error *err)
{
    return gm_errno_check(rmdir(path) == 0, path, "cannot remove", err);
}

enum gm_status gm_dir_write_check(const char *path, struct gm_error *err)
{
    return gm_errno_check(access(path, W_OK | X_OK) == 0, path, "cannot write", err);
}

/* ---- listing and searching ---- */

/* Lists a folder, and takes ownership of `fd`, which is the result of opening it and may be -1. */
static enum gm_status names_read(int fd, const char *path, struct gm_names *out,
                                 struct gm_error *err)
{
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    enum gm_status status = gm_errno_check(folder != NULL, path, "cannot list", err);
    *out = (struct gm_names){0};
    if (folder == NULL) {
        if (fd >= 0)
            (void)close(fd);
        return status;
    }
    for (const struct dirent *at; status == GM_OK && (at = readdir(folder)) != NULL;) {
        if (strcmp(at->d_name, ".") != 0 && strcmp(at->d_name, "..") != 0)
            status = gm_names_add(out, at->d_name);
    }
    (void)closedir(folder);
    gm_names_sort(out, 0);
    if (status == GM_OK)
        return GM_OK;
    gm_names_fini(out);
    return gm_error_errno(err, ENOMEM, path, "cannot list");
}

enum gm_status gm_dir_list(const char *path, struct gm_names *out, struct gm_error *err)
{
    return names_read(open(path, OPEN_FOLDER), path, out, err);
}

enum gm_status gm_dir_tree_find(const char *path, struct gm_names *out)
{
    char *const roots[2] = {(char *)path, NULL}; /* fts_open does not modify the paths */
    FTS *tree = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR | FTS_NOSTAT, NULL);
    enum gm_status status = GM_OK;
    if (tree == NULL)
        return GM_NO_MEMORY;
    for (const FTSENT *at; status == GM_OK && (at = fts_read(tree)) != NULL;) {
        if (at->fts_info == FTS_D)
            status = gm_names_add(out, at->fts_path);
    }
    (void)fts_close(tree);
    return status;
}

enum gm_status gm_pattern_find(const char *pattern, struct gm_names *out)
{
    glob_t found = {0};
    const size_t first = out->count;
    const int rc = glob(pattern, GLOB_NOSORT, NULL, &found);
    enum gm_status status = rc == GLOB_NOSPACE ? GM_NO_MEMORY : GM_OK;
    for (size_t i = 0; rc == 0 && i < found.gl_pathc && status == GM_OK; i++)
        status = gm_names_add(out, found.gl_pathv[i]);
    globfree(&found);
    gm_names_sort(out, first);
    return status;
}

bool gm_pattern_matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, 0) == 0;
}

/* ---- an open folder ---- */

enum gm_status gm_dir_open(const char *path, struct gm_dir **out, struct gm_error *err)
{
    const size_t path_size = strlen(path) + 1;
    const int fd = open(path, OPEN_FOLDER);
    *out = NULL;
    GM_TRY(gm_errno_check(fd >= 0, path, "cannot open", err));
    struct gm_dir *dir = gm_mem_new(1, sizeof *dir + path_size);
    if (dir == NULL) {
        (void)close(fd);
        return gm_error_errno(err, ENOMEM, path, "cannot open");
    }
    dir->fd = fd;
    memcpy(dir->path, path, path_size);
    *out = dir;
    return GM_OK;
}

void gm_dir_close(struct gm_dir **dir)
{
    if (*dir != NULL)
        (void)close((*dir)->fd);
    gm_mem_free(*dir);
    *dir = NULL;
}

/* The descriptor keeps its number, because other threads may be using it. */
enum gm_status gm_dir_handle_retarget(struct gm_dir *dir, const struct gm_dir *other,
                                      struct gm_error *err)
{
    const bool done = dup2(other->fd, dir->fd) >= 0 && fcntl(dir->fd, F_SETFD, FD_CLOEXEC) == 0;
    return gm_errno_check(done, dir->path, "cannot open", err);
}

/* The folder is reopened so that each listing has its own read position. */
enum gm_status gm_dir_names(struct gm_dir *dir, struct gm_names *out, struct gm_error *err)
{
    return names_read(openat(dir->fd, ".", OPEN_FOLDER), dir->path, out, err);
}

enum gm_status gm_dir_info(struct gm_dir *dir, struct gm_file_info *out, struct gm_error *err)
{
    struct stat info;
    *out = (struct gm_file_info){0};
    if (fstat(dir->fd, &info) != 0)
        return gm_errno_check(false, dir->path, "cannot stat", err);
    gm_file_info_from_stat(&info, out);
    return GM_OK;
}

enum gm_status gm_dir_sync(struct gm_dir *dir, struct gm_error *err)
{
    return gm_descriptor_sync(dir->fd, dir->path, err);
}

enum gm_status gm_dir_try_lock(struct gm_dir *dir, struct gm_error *err)
{
    return gm_descriptor_try_lock(dir->fd, dir->path, err);
}

enum gm_status gm_dir_writable_disk_space(struct gm_dir *dir, struct gm_disk *out,
                                          struct gm_error *err)
{
    *out = (struct gm_disk){0};
    GM_TRY(gm_errno_check(faccessat(dir->fd, ".", W_OK, AT_EACCESS) == 0, dir->path, "cannot write",
                          err));
    return gm_descriptor_disk_space(dir->fd, dir->path, out, err);
}

enum gm_status gm_dir_file_open(struct gm_dir *dir, const char *name, unsigned flags,
                                struct gm_file **out, struct gm_error *err)
{
    const mode_t mode = (flags & GM_FILE_PRIVATE) != 0 ? 0600 : 0644;
    return gm_file_from_descriptor(openat(dir->fd, name, gm_file_open_flags(flags), mode), flags,
                                   name, "cannot open", out, err);
}

enum gm_status gm_dir_file_info(struct gm_dir *dir, const char *name, struct gm_file_info *out,
                                struct gm_error *err)
{
    struct stat info;
    *out = (struct gm_file_info){0};
    if (fstatat(dir->fd, name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return gm_errno_check(false, name, "cannot stat", err);
    gm_file_info_from_stat(&info, out);
    return GM_OK;
}

enum gm_status gm_dir_file_rename(struct gm_dir *dir, const char *from, const char *to,
                                  struct gm_error *err)
{
    return gm_errno_check(renameat(dir->fd, from, dir->fd, to) == 0, to, "cannot rename into place",
                          err);
}

void gm_dir_file_discard(struct gm_dir *dir, const char *name)
{
    (void)unlinkat(dir->fd, name, 0);
}
