/* Tests the encoding of the transparency log's leaves, and the balances that they add up to. */
#include <string.h>

#include "foundations/tlog/books.h"
#include "gm_test.h"

static struct gm_leaf leaf; /* A leaf is too large for the stack. */

static struct gm_tlog_row row_make(enum gm_account_kind kind, uint8_t id, int64_t change_nano)
{
    uint8_t bytes[32];
    memset(bytes, id, sizeof bytes);
    return (struct gm_tlog_row){gm_account_make(kind, bytes), change_nano, 1, {{id}}};
}

static enum gm_status hex_read(const char *hex, struct gm_error *err)
{
    uint8_t bytes[256];
    size_t size_bytes = strlen(hex) / 2;
    cr_assert(gm_hex_decode(bytes, size_bytes, hex));
    return gm_leaf_read(&leaf, (struct gm_bytes){bytes, size_bytes}, err);
}

#define CHAIN "58200100000000000000000000000000000000000000000000000000000000000000"

Test(leaf, has_the_bytes_of_the_format)
{
    char hex[512];
    struct gm_buf out;
    const struct gm_tlog_row rows[] = {row_make(GM_ACCOUNT_OUTSIDE, 1, -500),
                                       row_make(GM_ACCOUNT_OPERATOR, 1, 500)};
    gm_buf_init(&out, GM_LEAF_BYTES_MAX);
    gm_leaf_put_day(&out, 20810, rows, 2, 0);
    gm_hex_encode(hex, out.data, out.size_bytes);
    cr_assert_str_eq(hex, "8502"
                          "19514a"
                          "0001"
                          "82"
                          "84410039"
                          "01f301" CHAIN "844104"
                          "1901f401" CHAIN);
    cr_assert_eq(hex_read(hex, NULL), GM_OK);
    cr_assert_eq(leaf.kind, GM_LEAF_DAY);
    cr_assert_eq(leaf.rows[0].change_nano, -500);

    out.size_bytes = 0;
    gm_leaf_put_terms(&out, (struct gm_bytes){(const uint8_t *)"terms", 5});
    gm_hex_encode(hex, out.data, out.size_bytes);
    cr_assert_str_eq(hex, "8203457465726d73");
    out.size_bytes = 0;
    gm_leaf_put_entry(&out, &rows[0].chain);
    gm_hex_encode(hex, out.data, out.size_bytes);
    cr_assert_str_eq(hex, "8201" CHAIN);
    gm_buf_fini(&out);
}

Test(leaf, other_forms_are_refused)
{
    static const char *const refused[] = {"8201",
                                          "8202" CHAIN,
                                          "820140",
                                          "8201" CHAIN "00",
                                          "8301" CHAIN "00",
                                          "821801" CHAIN,
                                          "850219514a000080", /* a day without rows */
                                          "850219514a010181844104"
                                          "1901f401" CHAIN, /* part index 1 of only 1 part */
                                          "850219514a000281844104"
                                          "1901f401" CHAIN, /* a first part that is not full */
                                          "85021a002cc0a1000181844104"
                                          "1901f401" CHAIN, /* a day in the year 10000 */
                                          "850219514a00018184420400"
                                          "1901f401" CHAIN, /* an id where the account has none */
                                          "850219514a000181844105"
                                          "1901f401" CHAIN, /* an unknown kind of account */
                                          "850219514a0001828441040101" CHAIN
                                          "8441000101" CHAIN, /* rows that are not sorted */
                                          "850219514a0001828441040101" CHAIN "8441040101" CHAIN};
    struct gm_error err = {0};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        cr_assert_eq(hex_read(refused[i], &err), GM_INVALID, "%s: %s", refused[i], err.text);
    cr_assert_eq(hex_read("820600", &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "newer gradmill"));
}

Test(leaf, a_day_of_the_longest_rows_fits_its_parts)
{
    enum { ROWS = 2 * GM_LEAF_ROWS_MAX + 1 };
    static struct gm_tlog_row rows[ROWS];
    struct gm_buf out;
    gm_buf_init(&out, GM_LEAF_BYTES_MAX);
    cr_assert_eq(gm_leaf_day_part_count(rows, ROWS), 3u);
    cr_assert_eq(gm_leaf_day_part_count(rows, ROWS - 1), 2u);
    for (size_t i = 0; i < ROWS; i++) {
        rows[i] = row_make(GM_ACCOUNT_HELD, 0, INT64_MIN);
        rows[i].count = UINT64_MAX;
        rows[i].account.bytes[1] = (uint8_t)(i >> 8);
        rows[i].account.bytes[2] = (uint8_t)i;
    }
    for (size_t part = 0; part < 3; part++) {
        out.size_bytes = 0;
        gm_leaf_put_day(&out, GM_LEAF_DAY_MAX, rows, ROWS, part);
        cr_assert_eq(out.status, GM_OK);
        cr_assert_eq(gm_leaf_read(&leaf, gm_buf_view(&out), NULL), GM_OK);
        cr_assert_eq(leaf.part, part);
        cr_assert_eq(leaf.row_count, part < 2 ? GM_LEAF_ROWS_MAX : 1u);
        cr_assert_eq(leaf.rows[0].change_nano, INT64_MIN);
    }
    gm_buf_fini(&out);
}

/* The account of a blockchain address has a name twice as long, so its row counts as two. */
Test(leaf, a_day_of_settlements_fits_its_parts)
{
    enum { ROWS = GM_LEAF_ROWS_MAX + 3 };
    static struct gm_tlog_row rows[ROWS];
    struct gm_buf out;
    size_t seen = 0;
    const struct gm_chain_contract purse = {
        .chain = GM_CHAIN_SOLANA, .decimals = 9, .address = {1}};
    for (size_t i = 0; i < ROWS; i++) {
        const uint8_t address[GM_CHAIN_ADDRESS_MAX] = {(uint8_t)(i >> 8), (uint8_t)i};
        rows[i] = row_make(GM_ACCOUNT_OUTSIDE, 0, INT64_MIN);
        rows[i].count = UINT64_MAX;
        if (i > 0)
            rows[i].account = gm_account_of_chain(&purse, address);
    }
    gm_buf_init(&out, GM_LEAF_BYTES_MAX);
    cr_assert_eq(gm_leaf_day_part_count(rows, ROWS), 3u);
    for (size_t part = 0; part < 3; part++) {
        out.size_bytes = 0;
        gm_leaf_put_day(&out, GM_LEAF_DAY_MAX, rows, ROWS, part);
        cr_assert_eq(out.status, GM_OK);
        cr_assert_eq(gm_leaf_read(&leaf, gm_buf_view(&out), NULL), GM_OK);
        for (size_t i = 0; i < leaf.row_count; i++, seen++)
            cr_assert_eq(gm_account_compare(&leaf.rows[i].account, &rows[seen].account), 0);
    }
    cr_assert_eq(seen, ROWS);
    gm_buf_fini(&out);
}

/* ---- balances ---- */

static struct gm_tlog_books books;

static enum gm_status day_add(uint64_t day, struct gm_tlog_row a, struct gm_tlog_row b,
                              struct gm_error *err)
{
    leaf = (struct gm_leaf){.kind = GM_LEAF_ENTRY};
    cr_assert_eq(gm_tlog_books_leaf_apply(&books, &leaf, err), GM_OK);
    leaf = (struct gm_leaf){
        .kind = GM_LEAF_DAY, .day = day, .parts = 1, .row_count = 2, .rows = {a, b}};
    return gm_tlog_books_leaf_apply(&books, &leaf, err);
}

Test(books, add_up)
{
    struct gm_tlog_row outside = row_make(GM_ACCOUNT_OUTSIDE, 0, -70),
                       job = row_make(GM_ACCOUNT_JOB, 9, 70);
    cr_assert_eq(day_add(5, outside, job, NULL), GM_OK);
    cr_assert_eq(
        day_add(7, row_make(GM_ACCOUNT_FREE, 3, 60), row_make(GM_ACCOUNT_JOB, 9, -60), NULL),
        GM_OK);
    cr_assert_eq(gm_tlog_books_balance(&books, &job.account), 10);
    cr_assert_eq(books.totals_nano[GM_ACCOUNT_FREE], 60);
    cr_assert_eq(
        day_add(8, row_make(GM_ACCOUNT_FREE, 2, 10), row_make(GM_ACCOUNT_JOB, 9, -10), NULL),
        GM_OK);
    cr_assert_eq(books.count, 3u, "an account at 0 is forgotten");
    cr_assert_eq(gm_tlog_books_balance(&books, &job.account), 0);
    gm_tlog_books_fini(&books);
}

Test(books, name_the_rule_that_is_broken)
{
    const struct gm_tlog_row in = row_make(GM_ACCOUNT_OUTSIDE, 0, -70),
                             out = row_make(GM_ACCOUNT_OUTSIDE, 0, 70);
    struct gm_tlog_row twice = row_make(GM_ACCOUNT_FREE, 9, 70);
    twice.count = 2;
    const struct {
        uint64_t day;
        struct gm_tlog_row a, b;
        const char *said;
    } wrong[] = {
        {6, in, row_make(GM_ACCOUNT_FREE, 9, 71),
         "1970-01-07: the changes are 0.000000001 together"},
        {5, in, row_make(GM_ACCOUNT_FREE, 9, 70), "1970-01-06: ended before"},
        {6, out, row_make(GM_ACCOUNT_FREE, 8, -70), "is below zero, at -0.000000070"},
        {6, in, row_make(GM_ACCOUNT_FREE, 9, INT64_MAX), "more credits than 64 bits hold"},
        {6, in, twice, "touched by 2 of 1 entries"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct gm_error err = {0};
        cr_assert_eq(day_add(5, in, row_make(GM_ACCOUNT_FREE, 9, 70), NULL), GM_OK);
        cr_assert_eq(day_add(wrong[i].day, wrong[i].a, wrong[i].b, &err), GM_UNTRUSTED);
        cr_assert_not_null(strstr(err.text, wrong[i].said), "%s", err.text);
        gm_tlog_books_fini(&books);
    }
}

Test(books, parts_of_a_day_follow_one_another)
{
    leaf = (struct gm_leaf){.kind = GM_LEAF_ENTRY};
    cr_assert_eq(gm_tlog_books_leaf_apply(&books, &leaf, NULL), GM_OK);
    leaf = (struct gm_leaf){.kind = GM_LEAF_DAY, .day = 5, .parts = 2, .row_count = 1};
    leaf.rows[0] = row_make(GM_ACCOUNT_OUTSIDE, 0, -1);
    cr_assert_eq(gm_tlog_books_leaf_apply(&books, &leaf, NULL), GM_OK);
    const struct gm_tlog_books half = books;
    const struct {
        enum gm_leaf_kind kind;
        uint64_t day, part;
        enum gm_account_kind account;
        enum gm_status status;
    } next[] = {{GM_LEAF_ENTRY, 0, 0, 0, GM_UNTRUSTED},
                {GM_LEAF_DAY, 6, 1, GM_ACCOUNT_FREE, GM_UNTRUSTED},
                {GM_LEAF_DAY, 5, 0, GM_ACCOUNT_FREE, GM_UNTRUSTED},
                /* This account was already in the day's first part. */
                {GM_LEAF_DAY, 5, 1, GM_ACCOUNT_OUTSIDE, GM_UNTRUSTED},
                {GM_LEAF_DAY, 5, 1, GM_ACCOUNT_FREE, GM_OK}};
    for (size_t i = 0; i < sizeof next / sizeof *next; i++) {
        books = half;
        leaf.kind = next[i].kind;
        leaf.day = next[i].day;
        leaf.part = next[i].part;
        leaf.rows[0] = row_make(next[i].account, 0, 1);
        cr_assert_eq(gm_tlog_books_leaf_apply(&books, &leaf, NULL), next[i].status, "%zu", i);
    }
    gm_tlog_books_fini(&books);
}
