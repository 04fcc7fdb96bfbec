#include "conform.h"

#include "gm_test.h"

#include <stdio.h>
#include <string.h>

struct gm_entry store_entry(int kind, const char *key, const char *value)
{
    struct gm_entry entry = {.key.kind = (enum gm_entry_kind)kind, .drop = value == NULL};
    entry.key.size_bytes = (uint32_t)strlen(key);
    memcpy(entry.key.bytes, key, strlen(key));
    if (value != NULL)
        entry.value = (struct gm_bytes){(const uint8_t *)value, strlen(value)};
    return entry;
}

struct listing {
    char text[512];
    size_t stop_after; /* The visitor stops the scan after this many entries; 0 means never. */
    size_t seen;
};

static enum gm_status list_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct listing *listing = ctx;
    size_t at = strlen(listing->text);
    snprintf(listing->text + at, sizeof listing->text - at, "%d:%.*s=%.*s ", (int)entry->key.kind,
             (int)entry->key.size_bytes, (const char *)entry->key.bytes,
             (int)entry->value.size_bytes, (const char *)entry->value.data);
    if (++listing->seen == listing->stop_after)
        return gm_error_set(err, GM_CANCELLED, "enough");
    return GM_OK;
}

/* Checks a range query over log entries. These grow without bound, so they are read only by range,
   and never when a broker loads its state. */
static void range_expect(struct gm_store *store, const char *from, const char *to, const char *text)
{
    struct listing listing = {.text = ""};
    const struct gm_entry first = store_entry(GM_ENTRY_LOG, from, NULL);
    const struct gm_entry end = store_entry(GM_ENTRY_LOG, to, NULL);
    cr_assert_eq(gm_store_range(store, &first.key, &end.key, list_visit, &listing, NULL), GM_OK);
    cr_assert_str_eq(listing.text, text);
}

void store_expect(struct gm_store *store, const char *text)
{
    struct listing listing = {.text = ""};
    cr_assert_eq(gm_store_scan(store, list_visit, &listing, NULL), GM_OK);
    cr_assert_str_eq(listing.text, text);
}

void store_conform(struct gm_store *store)
{
    store_expect(store, "");
    struct gm_entry first[] = {store_entry(2, "b", "one"), store_entry(1, "b", "two"),
                               store_entry(1, "a", "three"), store_entry(1, "ab", "")};
    cr_assert_eq(gm_store_apply(store, first, 4, NULL), GM_OK);
    store_expect(store, "1:a=three 1:ab= 1:b=two 2:b=one ");

    struct gm_entry second[] = {store_entry(1, "a", "four"),  store_entry(1, "b", NULL),
                                store_entry(1, "none", NULL), store_entry(3, "c", "x"),
                                store_entry(3, "c", NULL),    store_entry(2, "b", NULL),
                                store_entry(2, "b", "again")};
    cr_assert_eq(gm_store_apply(store, second, 7, NULL), GM_OK);
    store_expect(store, "1:a=four 1:ab= 2:b=again ");
    cr_assert_eq(gm_store_apply(store, NULL, 0, NULL), GM_OK);

    struct gm_entry log[] = {
        store_entry(GM_ENTRY_LOG, "1", "x"), store_entry(GM_ENTRY_LOG, "2", "y"),
        store_entry(GM_ENTRY_LOG, "21", "z"), store_entry(GM_ENTRY_MENTION, "0", "")};
    cr_assert_eq(gm_store_apply(store, log, 4, NULL), GM_OK);
    store_expect(store, "1:a=four 1:ab= 2:b=again ");
    range_expect(store, "", "2", "64:1=x ");
    range_expect(store, "2", "9", "64:2=y 64:21=z ");
    range_expect(store, "3", "9", "");

    /* A visitor can stop a scan, and the next scan starts from the beginning. */
    struct listing listing = {.text = "", .stop_after = 1};
    cr_assert_eq(gm_store_scan(store, list_visit, &listing, NULL), GM_CANCELLED);
    cr_assert_str_eq(listing.text, "1:a=four ");
    store_expect(store, "1:a=four 1:ab= 2:b=again ");
}
