/* Tests the folder that stores many signed tokens per file. All must be read back, except a last
   one that a power cut has torn, along with those that older versions stored one per file. */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/token/token_folder.h"
#include "gm_folder.h"

enum { TOKENS = 300, BYTES = 700 };

/* Makes a dummy token. Any CBOR item will do, since the folder does not look at its content. */
static struct gm_buf token_make(uint32_t number)
{
    uint8_t bytes[BYTES] = {0};
    struct gm_buf token;
    gm_store_u32(bytes, number);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    gm_cbor_put_bytes(&token, bytes, sizeof bytes - number % 100);
    return token;
}

static void tokens_write(struct gm_token_writer *writer, uint32_t first, uint32_t count)
{
    struct gm_error err;
    for (uint32_t i = first; i < first + count; i++) {
        struct gm_buf token = token_make(i);
        cr_assert_eq(gm_token_writer_add(writer, gm_buf_view(&token), &err), GM_OK, "%s", err.text);
        gm_buf_fini(&token);
    }
}

/* A callback that checks that tokens are read in the order in which they were written. */
static enum gm_status token_expect(void *ctx, const char *file, struct gm_bytes token,
                                   struct gm_error *err)
{
    uint32_t *next = ctx;
    struct gm_buf expected = token_make((*next)++);
    (void)file;
    (void)err;
    cr_assert(gm_bytes_equal(token, gm_buf_view(&expected)));
    gm_buf_fini(&expected);
    return GM_OK;
}

static void folder_expect(const struct gm_folder *folder, uint32_t count)
{
    uint32_t next = 0;
    struct gm_error err;
    cr_assert_eq(gm_token_folder_read(folder->path, token_expect, &next, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(next, count);
}

Test(token_folder, gives_back_what_every_run_wrote_but_what_was_torn)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_error err;
    struct gm_token_writer first = {.folder = folder.path, .number = 5};
    struct gm_token_writer second = first;
    tokens_write(&first, 0, TOKENS);
    cr_assert_eq(gm_token_writer_reserve(&first, 1 << 16, &err), GM_OK, "%s", err.text);
    folder_expect(&folder, TOKENS);
    gm_token_writer_close(&first);
    folder_expect(&folder, TOKENS);

    /* Truncate the last token to one byte, and then start another writer in the same second. */
    cr_assert_eq(truncate(gm_folder_path(&folder, "5.cborseq"),
                          (off_t)first.size_bytes - BYTES + (TOKENS - 1) % 100),
                 0);
    folder_expect(&folder, TOKENS - 1);
    tokens_write(&second, TOKENS - 1, 2);
    gm_token_writer_close(&second);
    struct gm_buf alone = token_make(TOKENS + 1);
    gm_folder_write(&folder, "lease-00.cose", alone.data, alone.size_bytes);
    gm_buf_fini(&alone);
    folder_expect(&folder, TOKENS + 2);
    cr_assert_eq(gm_folder_files(folder.path, 0), 3);
    gm_folder_free(&folder);
}

Test(token_folder, names_the_file_in_which_something_else_stands)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_token_writer writer = {.folder = folder.path, .number = 1};
    static const uint8_t noise[2 * GM_TOKEN_BYTES_MAX] = {0xff};
    struct gm_error err;
    uint32_t next = 0;
    tokens_write(&writer, 0, 3);
    cr_assert_eq(gm_token_writer_add(&writer, (struct gm_bytes){noise, sizeof noise}, &err), GM_OK);
    gm_token_writer_close(&writer);
    cr_assert_eq(gm_token_folder_read(folder.path, token_expect, &next, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "/1.cborseq: "), "%s", err.text);
    cr_assert_eq(next, 3);
    gm_folder_free(&folder);
}

Test(token_folder, a_run_that_kept_nothing_leaves_nothing)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_token_writer writer = {.folder = folder.path, .number = 1};
    struct gm_error err;
    gm_token_writer_close(&writer);
    cr_assert_eq(gm_token_writer_reserve(&writer, 1000, &err), GM_OK, "%s", err.text);
    gm_token_writer_close(&writer);
    cr_assert_eq(gm_folder_files(folder.path, 0), 0);
    gm_folder_free(&folder);
}

Test(token_folder, a_file_or_a_folder_that_was_moved_away_is_begun_anew_under_another_name)
{
    struct gm_folder root = gm_folder_new(), archive = gm_folder_new();
    char *folder = gm_path_join(root.path, "receipts");
    struct gm_token_writer writer = {.folder = folder, .number = 5};
    tokens_write(&writer, 0, 3);
    cr_assert_eq(
        rename(gm_folder_path(&root, "receipts/5.cborseq"), gm_folder_path(&archive, "5.cborseq")),
        0);
    tokens_write(&writer, 3, 2);
    cr_assert_eq(
        rename(gm_folder_path(&root, "receipts/6.cborseq"), gm_folder_path(&archive, "6.cborseq")),
        0);
    cr_assert_eq(rmdir(folder), 0);
    tokens_write(&writer, 5, 4);
    gm_token_writer_close(&writer);
    folder_expect(&archive, 5);
    uint32_t next = 5;
    cr_assert_eq(gm_token_folder_read(folder, token_expect, &next, NULL), GM_OK);
    cr_assert_eq(next, 9);
    gm_mem_free(folder);
    gm_folder_free(&archive);
    gm_folder_free(&root);
}
