#include "base/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

enum { TREE_DEPTH_MAX = 16, BLOCK_BYTES = 512 /* of stat */ };

static void tree_remove(const char *path, int depth)
{
    DIR *folder = depth > 0 ? opendir(path) : NULL;
    if (folder != NULL) {
        struct dirent *entry;
        while ((entry = readdir(folder)) != NULL) {
            if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
                continue;
            char *child = gm_path_join(path, entry->d_name);
            struct stat info;
            if (child != NULL && lstat(child, &info) == 0 && S_ISDIR(info.st_mode))
                tree_remove(child, depth - 1);
            else if (child != NULL)
                (void)unlink(child);
            gm_mem_free(child);
        }
        (void)closedir(folder);
    }
    (void)rmdir(path);
}

void gm_tree_remove(const char *path)
{
    tree_remove(path, TREE_DEPTH_MAX);
}

/* Callers hold `path`. A folder has a mark, which stays locked while its process lives. */
struct scratch {
    int lock;
    char path[];
};

static const char PATTERN[] = "gradmill-XXXXXX", MARK[] = "scratch.lock";

static bool is_abandoned(const char *folder)
{
    struct stat info;
    int lock = -1;
    char *mark = gm_path_join(folder, MARK);
    const bool ours = mark != NULL && lstat(folder, &info) == 0 && S_ISDIR(info.st_mode) &&
                      info.st_uid == geteuid() && lstat(mark, &info) == 0 && info.st_size > 0;
    const bool unlocked = ours && gm_file_lock(mark, &lock, NULL) == GM_OK && lock >= 0;
    if (unlocked)
        (void)close(lock);
    gm_mem_free(mark);
    return unlocked;
}

/* A killed command may have left a copy of a whole base. */
static void abandoned_remove(const char *parent)
{
    DIR *folder = opendir(parent);
    const struct dirent *entry;
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        if (strlen(entry->d_name) != strlen(PATTERN) ||
            strncmp(entry->d_name, PATTERN, strcspn(PATTERN, "X")) != 0)
            continue;
        char *child = gm_path_join(parent, entry->d_name);
        if (child != NULL && is_abandoned(child))
            gm_tree_remove(child);
        gm_mem_free(child);
    }
    if (folder != NULL)
        (void)closedir(folder);
}

/* The mark is empty until it is locked, and so for ever where there are no locks. */
static int mark_lock(const char *folder)
{
    int lock = -1;
    char *mark = gm_path_join(folder, MARK);
    if (mark != NULL && gm_file_lock(mark, &lock, NULL) == GM_OK && lock >= 0 &&
        write(lock, "\n", 1) != 1) {
        (void)close(lock);
        lock = -1;
    }
    gm_mem_free(mark);
    return lock;
}

enum gm_status gm_scratch_make(char **path, struct gm_error *err)
{
    const char *parent = getenv("TMPDIR");
    parent = parent != NULL && parent[0] != '\0' ? parent : "/tmp";
    const size_t size = strlen(parent) + 1 + sizeof PATTERN;
    struct scratch *scratch = gm_mem_new(1, sizeof *scratch + size);
    if (scratch == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    abandoned_remove(parent);
    (void)snprintf(scratch->path, size, "%s/%s", parent, PATTERN);
    if (mkdtemp(scratch->path) == NULL) {
        enum gm_status status = gm_error_errno(err, errno, scratch->path, "cannot create folder");
        gm_mem_free(scratch);
        return status;
    }
    scratch->lock = mark_lock(scratch->path);
    *path = scratch->path;
    return GM_OK;
}

void gm_scratch_remove(char *path)
{
    if (path == NULL)
        return;
    struct scratch *scratch = (void *)(path - offsetof(struct scratch, path));
    gm_tree_remove(path);
    if (scratch->lock >= 0)
        (void)close(scratch->lock);
    gm_mem_free(scratch);
}

static uint64_t tree_bytes(const char *path, int depth)
{
    struct stat info;
    if (lstat(path, &info) != 0)
        return 0;
    uint64_t bytes = (uint64_t)info.st_blocks * BLOCK_BYTES;
    DIR *folder = depth > 0 && S_ISDIR(info.st_mode) ? opendir(path) : NULL;
    const struct dirent *entry;
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        char *child = gm_path_join(path, entry->d_name);
        if (child != NULL)
            bytes += tree_bytes(child, depth - 1);
        gm_mem_free(child);
    }
    if (folder != NULL)
        (void)closedir(folder);
    return bytes;
}

uint64_t gm_tree_bytes(const char *path)
{
    return tree_bytes(path, TREE_DEPTH_MAX);
}
