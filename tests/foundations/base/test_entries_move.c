/* A crash may follow any rename of a move, so both folders are inspected after each. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "foundations/base/os/entries_move.h"
#include "foundations/base/scratch.h"

static const char *const entries[] = {"README.md", "config.json", "model.safetensors",
                                      "tokenizer.json"};
enum { ENTRY_COUNT = sizeof entries / sizeof *entries, RENAME_COUNT = ENTRY_COUNT + 1, DENIED = 5 };

static char from[GM_PATH_MAX], to[GM_PATH_MAX];
static unsigned renames, failing;

static const char *path_in(const char *folder, const char *name)
{
    static char path[2 * GM_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    return path;
}

static unsigned entries_count(const char *folder)
{
    unsigned count = 0;
    for (size_t i = 0; i < ENTRY_COUNT; i++)
        count += gm_path_exists(path_in(folder, entries[i]));
    return count;
}

static bool is_half_a_model(const char *folder)
{
    return gm_path_exists(path_in(folder, "model.safetensors")) &&
           entries_count(folder) < ENTRY_COUNT;
}

static unsigned long rename_and_inspect(const char *old, const char *fresh)
{
    if (++renames == failing)
        return DENIED;
    cr_assert_eq(gm_path_rename(old, fresh, NULL), GM_OK);
    cr_assert(!is_half_a_model(from) && !is_half_a_model(to), "after %s", old);
    return 0;
}

Test(entries_move, no_folder_is_ever_half_a_model_and_a_failure_is_undone)
{
    for (failing = 1; failing <= RENAME_COUNT + 1; failing++) {
        struct gm_names names = {0};
        char *folder;
        cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
        (void)snprintf(from, sizeof from, "%s/best", folder);
        (void)snprintf(to, sizeof to, "%s/old", folder);
        cr_assert(gm_dir_make(from, 0755, NULL) == GM_OK && gm_dir_make(to, 0755, NULL) == GM_OK);
        for (size_t i = 0; i < ENTRY_COUNT; i++)
            cr_assert_eq(gm_file_write(path_in(from, entries[i]), 0644, (struct gm_bytes){0}, NULL),
                         GM_OK);
        cr_assert_eq(gm_dir_list(from, &names, NULL), GM_OK);
        const bool fails = failing <= RENAME_COUNT;
        renames = 0;
        cr_assert_eq(gm_entries_move(from, to, &names, rename_and_inspect), fails ? DENIED : 0);
        cr_assert_eq(entries_count(fails ? from : to), ENTRY_COUNT);
        cr_assert_eq(gm_dir_remove(fails ? to : from, NULL), GM_OK);
        gm_names_fini(&names);
        gm_scratch_remove(folder);
    }
}
