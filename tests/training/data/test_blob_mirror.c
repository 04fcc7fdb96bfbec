/* Tests the mirroring of blobs to a second storage location. */
#include "gm_test.h"

#include "foundations/trust/blake3/blake3.h"
#include "gm_folder.h"
#include "training/data/blob/blob_store_impl.h"

static struct gm_blob_store *store_open(const struct gm_folder *folder)
{
    struct gm_error err = {0};
    struct gm_blob_store *store;
    cr_assert_eq(gm_blob_store_open(folder->path, 0, &store, &err), GM_OK, "%s", err.text);
    return store;
}

/* A fake mirror, which refuses all writes while `full` is set. */
struct elsewhere {
    char names[4][GM_BLOB_NAME_CHARS];
    size_t count;
    bool full;
};

static bool fake_mirror_has(void *ctx, const char *name)
{
    const struct elsewhere *elsewhere = ctx;
    for (size_t i = 0; i < elsewhere->count; i++) {
        if (strcmp(elsewhere->names[i], name) == 0)
            return true;
    }
    return false;
}

static enum gm_status fake_mirror_put(void *ctx, const char *const *names, size_t count,
                                      struct gm_error *err)
{
    struct elsewhere *elsewhere = ctx;
    if (elsewhere->full)
        return gm_error_set(err, GM_IO, "full");
    for (size_t i = 0; i < count; i++)
        snprintf(elsewhere->names[elsewhere->count++], GM_BLOB_NAME_CHARS, "%s", names[i]);
    return GM_OK;
}

static void fake_mirror_gone(void *ctx, const char *name)
{
    (void)ctx;
    (void)name;
}

Test(blob_mirror, a_blob_is_elsewhere_once_that_place_has_taken_it)
{
    struct gm_folder folder = gm_folder_new();
    struct elsewhere elsewhere = {.full = true};
    const struct gm_blob_mirror mirror = {&elsewhere, fake_mirror_has, fake_mirror_put,
                                          fake_mirror_gone};
    const struct gm_bytes small = {(const uint8_t *)"small", 5};
    const struct gm_hash packed = gm_blake3(small.data, small.size_bytes);
    struct gm_blob_store *store = store_open(&folder);
    struct gm_hash root;
    cr_assert_eq(
        gm_blob_store_put(store, (struct gm_bytes){(const uint8_t *)"weights", 7}, &root, NULL),
        GM_OK);
    cr_assert_eq(gm_blob_store_put_many(store, &small, &packed, 1, NULL), GM_OK);
    cr_assert_not(gm_blob_store_mirrors(store, &root), "there is no such place");
    gm_blob_store_mirror(store, &mirror);
    cr_assert_eq(gm_blob_store_sync(store, NULL), GM_IO);
    cr_assert_not(gm_blob_store_mirrors(store, &root));
    elsewhere.full = false;
    cr_assert_eq(gm_blob_store_sync(store, NULL), GM_OK);
    cr_assert(gm_blob_store_mirrors(store, &root));
    cr_assert_not(gm_blob_store_mirrors(store, &packed), "not under its own name");
    gm_blob_store_close(store);

    store = store_open(&folder);
    gm_blob_store_mirror(store, &mirror);
    cr_assert(gm_blob_store_mirrors(store, &root), "it was there");
    gm_blob_store_close(store);
    gm_folder_free(&folder);
}
