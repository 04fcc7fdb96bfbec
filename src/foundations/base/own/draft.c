#include "foundations/base/own/draft.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

#define ENDING ".gradmill-draft"
#define UNIQUE "-XXXXXX"

enum { NAME_BYTES_MAX = 200 }; /* A longer name leaves no room for the ending. */

bool gm_file_has_name(struct gm_file *file, const char *path)
{
    struct gm_file_info opened, named;
    return gm_file_info(file, &opened, NULL) == GM_OK &&
           gm_path_link_info(path, &named, NULL) == GM_OK && gm_file_id_equal(opened.id, named.id);
}

static void abandoned_remove(const char *draft)
{
    struct gm_file *file;
    const unsigned flags = GM_FILE_READ | GM_FILE_WRITE | GM_FILE_NO_FOLLOW | GM_FILE_NO_WAIT;
    if (gm_file_open(draft, flags, &file, NULL) == GM_OK && gm_file_try_lock(file, NULL) == GM_OK &&
        gm_file_has_name(file, draft))
        gm_path_discard(draft);
    gm_file_close(&file);
}

/* Another writer may take the new file for an abandoned one before it is locked. */
static bool exclusive_create(const char *draft, struct gm_file **out)
{
    const unsigned flags = GM_FILE_READ | GM_FILE_WRITE | GM_FILE_NEW | GM_FILE_PRIVATE;
    if (gm_file_open(draft, flags, out, NULL) != GM_OK)
        return false;
    const enum gm_status locked = gm_file_try_lock(*out, NULL);
    if (locked == GM_BUSY || (locked == GM_OK && !gm_file_has_name(*out, draft)))
        gm_file_close(out);
    return *out != NULL;
}

/* The name follows from the file's, so that the next attempt finds a leftover without listing the
   folder. Only a second writer of the same file needs a random one. */
enum gm_status gm_draft_open(const char *path, char **draft, struct gm_file **out,
                             struct gm_error *err)
{
    const char *name = gm_path_name(path);
    const size_t size = strlen(path) + sizeof "." ENDING UNIQUE;
    *out = NULL;
    if ((*draft = gm_mem_new(size, 1)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    const int length = snprintf(*draft, size, "%.*s.%s" ENDING, (int)(name - path), path,
                                strlen(name) <= NAME_BYTES_MAX ? name : "");
    abandoned_remove(*draft);
    if (exclusive_create(*draft, out))
        return GM_OK;
    memcpy(*draft + length, UNIQUE, sizeof UNIQUE);
    GM_TRY(gm_file_open_unique(*draft, path, out, err));
    (void)!gm_file_try_lock(*out, NULL);
    return GM_OK;
}

void gm_drafts_collect(const char *folder)
{
    struct gm_names names;
    (void)gm_dir_list(folder, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        if (!gm_pattern_matches(".*" ENDING, names.names[i]) &&
            !gm_pattern_matches(".*" ENDING "-??????", names.names[i]))
            continue;
        char *draft = gm_path_join(folder, names.names[i]);
        if (draft != NULL)
            abandoned_remove(draft);
        gm_mem_free(draft);
    }
    gm_names_fini(&names);
}
