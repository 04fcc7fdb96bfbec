/* Tests finding a user's signed ledger entries in a transparency log by their SHA-256. */
#include "foundations/tlog/entries.h"
#include "foundations/trust/token/token.h"
#include "gm_folder.h"
#include "gm_test.h"

/* The SHA-256 hashes of "abc" (FIPS 180-2) and of "a". */
#define ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
#define A   "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"

static bool entry_find_by_hex(struct gm_tlog_entries *entries, const char *hex)
{
    struct gm_hash entry;
    cr_assert(gm_hash_from_hex(&entry, hex));
    return gm_tlog_entries_mark_found(entries, &entry);
}

Test(entries, each_token_counts_once_and_a_missing_one_is_named)
{
    const struct gm_folder files = gm_folder_new(), folder = gm_folder_new();
    struct gm_tlog_entries entries = {.count = 0};
    struct gm_error err = {.text = ""};
    gm_folder_write(&files, "one", "abc", 3);
    gm_folder_write(&folder, "again.cose", "abc", 3);
    gm_folder_write(&folder, "other.cose", "a", 1);
    const char *paths[] = {gm_folder_path(&files, "one"), folder.path};
    cr_assert_eq(gm_tlog_entries_read(&entries, paths, 2, &err), GM_OK, "%s", err.text);
    cr_assert_eq(entries.count, 2);
    cr_assert(!gm_tlog_entries_mark_found(&entries, &(struct gm_hash){{1}}));
    cr_assert(entry_find_by_hex(&entries, ABC));
    cr_assert_eq(gm_tlog_entries_inclusion_check(&entries, &err), GM_UNTRUSTED);
    cr_assert(strstr(err.text, folder.path) && strstr(err.text, A) && strstr(err.text, "1 of 2"),
              "%s", err.text);
    cr_assert(entry_find_by_hex(&entries, A));
    cr_assert_eq(gm_tlog_entries_inclusion_check(&entries, NULL), GM_OK);
    gm_tlog_entries_fini(&entries);
    gm_folder_free(&files);
    gm_folder_free(&folder);
}

static enum gm_status entries_file_read(const char *path)
{
    struct gm_tlog_entries entries = {.count = 0};
    const enum gm_status status = gm_tlog_entries_read(&entries, &path, 1, NULL);
    gm_tlog_entries_fini(&entries);
    return status;
}

Test(entries, no_tokens_are_an_error_and_never_a_pass)
{
    static const uint8_t large[GM_TOKEN_BYTES_MAX + 1];
    const struct gm_folder folder = gm_folder_new();
    cr_assert_eq(entries_file_read(folder.path), GM_USAGE);
    cr_assert_eq(entries_file_read(gm_folder_path(&folder, "large")), GM_NOT_FOUND);
    gm_folder_write(&folder, "large", large, sizeof large);
    cr_assert_eq(entries_file_read(gm_folder_path(&folder, "large")), GM_INVALID);
    gm_folder_free(&folder);
}
