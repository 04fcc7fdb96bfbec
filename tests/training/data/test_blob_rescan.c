/* Tests blob files that somebody copies into a store's folder while the store is open, or is being
   opened. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_folder.h"
#include "training/data/blob/blob_store_impl.h"

static const struct gm_bytes texts[] = {{(const uint8_t *)"weights", 7},
                                        {(const uint8_t *)"a loss", 6},
                                        {(const uint8_t *)"a norm", 6}};

/* The files that a store wrote for three blobs: the first has its own file, and the others share a
   pack file. */
struct saved {
    struct gm_hash roots[3];
    char names[2][GM_BLOB_NAME_CHARS];
    struct gm_buf files[2];
};

static void saved_blob_files_init(struct saved *saved)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_blob_store *store;
    for (int i = 0; i < 3; i++)
        saved->roots[i] = gm_blake3(texts[i].data, texts[i].size_bytes);
    cr_assert_eq(gm_blob_store_open(folder.path, 0, &store, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_put(store, texts[0], saved->roots, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_put_many(store, texts + 1, saved->roots + 1, 2, NULL), GM_OK);
    for (int i = 0; i < 2; i++) {
        gm_blob_entry_file(saved->names[i], gm_blob_table_find(&store->table, &saved->roots[i]));
        char *path = gm_path_join(folder.path, saved->names[i]);
        gm_buf_init(&saved->files[i], 4096);
        cr_assert_eq(gm_file_read(path, &saved->files[i], NULL), GM_OK);
        gm_mem_free(path);
    }
    gm_blob_store_close(store);
    gm_folder_free(&folder);
}

static void saved_blob_files_write(const struct saved *saved, const char *folder,
                                   size_t short_bytes)
{
    for (int i = 0; i < 2; i++) {
        char *path = gm_path_join(folder, saved->names[i]);
        const struct gm_bytes part = {saved->files[i].data,
                                      saved->files[i].size_bytes - short_bytes};
        cr_assert_eq(gm_file_write(path, 0600, part, NULL), GM_OK);
        gm_mem_free(path);
    }
}

static void saved_blob_files_fini(struct saved *saved)
{
    gm_buf_fini(&saved->files[0]);
    gm_buf_fini(&saved->files[1]);
}

static int readable_blob_count(struct gm_blob_store *store, const struct saved *saved)
{
    int count = 0;
    cr_assert_eq(gm_blob_store_rescan(store, NULL, NULL), GM_OK);
    gm_blob_store_sweep(store);
    for (int i = 0; i < 3; i++) {
        char text[8];
        if (!gm_blob_store_has(store, &saved->roots[i], NULL))
            continue;
        cr_assert_eq(
            gm_blob_store_read(store, &saved->roots[i], 0, text, texts[i].size_bytes, NULL), GM_OK);
        cr_assert_eq(memcmp(text, texts[i].data, texts[i].size_bytes), 0);
        count++;
    }
    return count;
}

Test(blob_rescan, a_file_counts_only_once_it_is_copied_in_full_and_is_never_removed_before)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_blob_store *store;
    struct saved saved;
    saved_blob_files_init(&saved);
    saved_blob_files_write(&saved, folder.path, 2);
    cr_assert_eq(gm_blob_store_open_spared(folder.path, 0, 0, &store, NULL), GM_OK);
    cr_assert_eq(readable_blob_count(store, &saved), 0);
    /* The copies first have the right size but a wrong byte, and then are correct. */
    for (int round = 0; round < 2; round++) {
        cr_assert_eq(gm_folder_files(folder.path, 0), 2);
        for (int i = 0; i < 2; i++)
            saved.files[i].data[saved.files[i].size_bytes - 1] ^= 1;
        saved_blob_files_write(&saved, folder.path, 0);
        cr_assert_eq(readable_blob_count(store, &saved), 3 * round);
    }
    cr_assert_eq(gm_blob_store_used_bytes(store),
                 saved.files[0].size_bytes + saved.files[1].size_bytes);
    gm_blob_store_unspare(store, NULL, NULL);
    cr_assert_eq(readable_blob_count(store, &saved), 0);
    cr_assert_eq(gm_folder_files(folder.path, 0), 0);
    cr_assert_eq(gm_blob_store_used_bytes(store), 0);
    gm_blob_store_close(store);
    saved_blob_files_fini(&saved);
    gm_folder_free(&folder);
}

Test(blob_rescan, the_store_moves_with_its_blobs_to_a_folder_that_takes_its_path)
{
    struct gm_folder folder = gm_folder_new(), former = gm_folder_new();
    const struct gm_bytes own = {(const uint8_t *)"meanwhile", 9};
    struct gm_blob_store *store;
    struct gm_hash root;
    struct saved saved;
    char text[9];
    saved_blob_files_init(&saved);
    cr_assert_eq(gm_blob_store_open_spared(folder.path, 0, 0, &store, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_put(store, own, &root, NULL), GM_OK);
    cr_assert_eq(rename(folder.path, former.path), 0);
    cr_assert_eq(gm_dir_make(folder.path, 0700, NULL), GM_OK);
    saved_blob_files_write(&saved, folder.path, 0);
    cr_assert_eq(readable_blob_count(store, &saved), 3);
    gm_folder_free(&former);
    cr_assert_eq(gm_blob_store_read(store, &root, 0, text, sizeof text, NULL), GM_OK);
    cr_assert_eq(memcmp(text, own.data, sizeof text), 0);
    gm_blob_store_close(store);
    saved_blob_files_fini(&saved);
    gm_folder_free(&folder);
}
