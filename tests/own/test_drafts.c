/* Writers of one file meet each other, and whoever collects abandoned drafts. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/own/draft.h"
#include "gm_folder.h"

enum { WRITERS = 4, WRITES = 100, SIZE = 4096 };

static size_t entry_count(const char *folder)
{
    struct gm_names names;
    cr_assert_eq(gm_dir_list(folder, &names, NULL), GM_OK);
    const size_t count = names.count;
    gm_names_fini(&names);
    return count;
}

Test(drafts, only_an_abandoned_draft_is_collected)
{
    char path[GM_PATH_MAX];
    struct gm_folder folder = gm_folder_new();
    struct gm_file_writer first, second;
    (void)gm_path_make(path, folder.path, "file");
    cr_assert_eq(gm_file_writer_open(&first, path, 0644, NULL), GM_OK);
    cr_assert_eq(gm_file_writer_open(&second, path, 0644, NULL), GM_OK);
    gm_drafts_collect(folder.path);
    cr_assert_eq(entry_count(folder.path), 2);
    gm_file_close(&second.file); /* as if its process had been killed */
    gm_drafts_collect(folder.path);
    cr_assert_eq(entry_count(folder.path), 1);
    gm_file_close(&first.file);
    cr_assert_eq(gm_file_write(path, 0644, (struct gm_bytes){NULL, 0}, NULL), GM_OK);
    cr_assert_eq(entry_count(folder.path), 1);
    cr_assert(gm_path_exists(path));
    gm_file_writer_discard(&first);
    gm_file_writer_discard(&second);
    gm_folder_free(&folder);
}

struct racer {
    const char *path;
    uint8_t mark;
    unsigned failures;
};

static void *write_and_read(void *ctx)
{
    struct racer *racer = ctx;
    uint8_t bytes[SIZE];
    memset(bytes, racer->mark, sizeof bytes);
    for (int i = 0; i < WRITES; i++) {
        struct gm_buf read;
        gm_buf_init(&read, SIZE);
        racer->failures +=
            gm_file_write(racer->path, 0644, (struct gm_bytes){bytes, SIZE}, NULL) != GM_OK ||
            gm_file_read(racer->path, &read, NULL) != GM_OK || read.size_bytes != SIZE ||
            memcmp(read.data, read.data + 1, SIZE - 1) != 0;
        gm_buf_fini(&read);
    }
    return NULL;
}

Test(drafts, concurrent_writers_each_give_a_whole_file)
{
    char path[GM_PATH_MAX];
    struct gm_folder folder = gm_folder_new();
    struct racer racers[WRITERS];
    pthread_t threads[WRITERS];
    (void)gm_path_make(path, folder.path, "file");
    for (int i = 0; i < WRITERS; i++) {
        racers[i] = (struct racer){path, (uint8_t)(i + 1), 0};
        cr_assert_eq(pthread_create(&threads[i], NULL, write_and_read, &racers[i]), 0);
    }
    for (int i = 0; i < WRITERS; i++) {
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
        cr_assert_eq(racers[i].failures, 0);
    }
    cr_assert_eq(entry_count(folder.path), 1);
    gm_folder_free(&folder);
}
