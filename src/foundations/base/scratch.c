#include "foundations/base/scratch.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"

enum { TREE_DEPTH_MAX = 16 };

static void tree_remove(const char *path, int depth)
{
    struct gm_names names = {0};
    if (depth > 0)
        (void)gm_dir_list(path, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        char *child = gm_path_join(path, names.names[i]);
        struct gm_file_info info;
        if (child != NULL && gm_path_link_info(child, &info, NULL) == GM_OK &&
            info.kind == GM_KIND_FOLDER)
            tree_remove(child, depth - 1);
        else if (child != NULL)
            gm_path_discard(child);
        gm_mem_free(child);
    }
    gm_names_fini(&names);
    (void)gm_dir_remove(path, NULL);
}

void gm_tree_remove(const char *path)
{
    tree_remove(path, TREE_DEPTH_MAX);
}

/* Callers hold `path`. A folder has a mark, which stays locked while its process lives. */
struct scratch {
    struct gm_file *lock;
    char path[];
};

static const char PATTERN[] = "gradmill-XXXXXX", MARK[] = "scratch.lock";

static bool is_abandoned(const char *folder)
{
    struct gm_file_info info;
    struct gm_file *lock = NULL;
    char *mark = gm_path_join(folder, MARK);
    const bool ours = mark != NULL && gm_path_link_info(folder, &info, NULL) == GM_OK &&
                      info.kind == GM_KIND_FOLDER && info.is_ours &&
                      gm_path_link_info(mark, &info, NULL) == GM_OK && info.size_bytes > 0;
    const bool unlocked = ours && gm_file_lock(mark, &lock, NULL) == GM_OK && lock != NULL;
    gm_file_close(&lock);
    gm_mem_free(mark);
    return unlocked;
}

/* A killed command may have left a copy of a whole base. */
static void abandoned_remove(const char *parent)
{
    struct gm_names names;
    (void)gm_dir_list(parent, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        if (strlen(names.names[i]) != strlen(PATTERN) ||
            strncmp(names.names[i], PATTERN, strcspn(PATTERN, "X")) != 0)
            continue;
        char *child = gm_path_join(parent, names.names[i]);
        if (child != NULL && is_abandoned(child))
            gm_tree_remove(child);
        gm_mem_free(child);
    }
    gm_names_fini(&names);
}

/* The mark is empty until it is locked, and so for ever where there are no locks. */
static struct gm_file *mark_lock(const char *folder)
{
    struct gm_file *lock = NULL;
    char *mark = gm_path_join(folder, MARK);
    if (mark != NULL && gm_file_lock(mark, &lock, NULL) == GM_OK && lock != NULL &&
        gm_file_write_all(lock, "\n", 1, NULL) != GM_OK)
        gm_file_close(&lock);
    gm_mem_free(mark);
    return lock;
}

enum gm_status gm_scratch_make(char **path, struct gm_error *err)
{
    const char *parent = gm_user_temporary();
    const size_t size = strlen(parent) + 1 + sizeof PATTERN;
    struct scratch *scratch = gm_mem_new(1, sizeof *scratch + size);
    if (scratch == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    abandoned_remove(parent);
    (void)snprintf(scratch->path, size, "%s/%s", parent, PATTERN);
    const enum gm_status status = gm_dir_create_unique(scratch->path, err);
    if (status != GM_OK) {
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
    gm_file_close(&scratch->lock);
    (void)gm_dir_remove(path, NULL); /* On some file systems the open mark has kept the folder. */
    gm_mem_free(scratch);
}

static uint64_t tree_bytes(const char *path, int depth)
{
    struct gm_file_info info;
    struct gm_names names = {0};
    if (gm_path_link_info(path, &info, NULL) != GM_OK)
        return 0;
    uint64_t bytes = info.stored_bytes;
    if (depth > 0 && info.kind == GM_KIND_FOLDER)
        (void)gm_dir_list(path, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        char *child = gm_path_join(path, names.names[i]);
        if (child != NULL)
            bytes += tree_bytes(child, depth - 1);
        gm_mem_free(child);
    }
    gm_names_fini(&names);
    return bytes;
}

uint64_t gm_tree_bytes(const char *path)
{
    return tree_bytes(path, TREE_DEPTH_MAX);
}
