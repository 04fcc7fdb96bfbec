#include "training/data/blob/blob_table.h"

#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"

enum { BUCKETS_FIRST = 256 };

/* Names are hashes already: their first bits are as good as any. */
static struct gm_blob_entry **bucket_of(const struct gm_blob_table *table,
                                        const struct gm_hash *root)
{
    return &table->buckets[gm_load_u32(root->bytes) & (table->bucket_count - 1)];
}

static void entry_link(struct gm_blob_table *table, struct gm_blob_entry *entry)
{
    struct gm_blob_entry **bucket = bucket_of(table, &entry->root);
    entry->next = *bucket;
    *bucket = entry;
}

/* Without memory the table stays as it is, and its chains grow. */
static void buckets_double(struct gm_blob_table *table)
{
    const struct gm_blob_table old = *table;
    const size_t count = old.bucket_count == 0 ? BUCKETS_FIRST : 2 * old.bucket_count;
    struct gm_blob_entry **buckets = gm_mem_new(count, sizeof(struct gm_blob_entry *));
    if (buckets == NULL)
        return;
    table->buckets = buckets;
    table->bucket_count = count;
    for (size_t i = 0; i < old.bucket_count; i++) {
        for (struct gm_blob_entry *entry = old.buckets[i], *next; entry != NULL; entry = next) {
            next = entry->next;
            entry_link(table, entry);
        }
    }
    gm_mem_free(old.buckets);
}

struct gm_blob_entry *gm_blob_table_find(const struct gm_blob_table *table,
                                         const struct gm_hash *root)
{
    struct gm_blob_entry *entry = table->bucket_count == 0 ? NULL : *bucket_of(table, root);
    while (entry != NULL && !gm_hash_equal(&entry->root, root))
        entry = entry->next;
    return entry;
}

struct gm_blob_entry *gm_blob_table_add(struct gm_blob_table *table, const struct gm_hash *root)
{
    if (table->entry_count >= table->bucket_count)
        buckets_double(table);
    struct gm_blob_entry *entry = table->bucket_count == 0 ? NULL : gm_mem_new(1, sizeof *entry);
    if (entry == NULL)
        return NULL;
    entry->root = *root;
    entry_link(table, entry);
    table->entry_count++;
    return entry;
}

void gm_blob_table_synced(struct gm_blob_table *table, struct gm_blob_entry *entry, bool synced)
{
    entry->synced = synced;
    if (synced && entry->unsynced_link != NULL) {
        *entry->unsynced_link = entry->unsynced_next;
        if (entry->unsynced_next != NULL)
            entry->unsynced_next->unsynced_link = entry->unsynced_link;
        entry->unsynced_link = NULL;
    } else if (!synced && entry->unsynced_link == NULL) {
        entry->unsynced_next = table->unsynced;
        if (table->unsynced != NULL)
            table->unsynced->unsynced_link = &entry->unsynced_next;
        entry->unsynced_link = &table->unsynced;
        table->unsynced = entry;
    }
}

void gm_blob_table_remove(struct gm_blob_table *table, const struct gm_hash *root)
{
    struct gm_blob_entry *entry = gm_blob_table_find(table, root);
    if (entry == NULL)
        return;
    struct gm_blob_entry **at = bucket_of(table, root);
    while (*at != entry)
        at = &(*at)->next;
    *at = entry->next;
    table->entry_count--;
    gm_blob_table_synced(table, entry, true);
    gm_mem_free(entry);
}

void gm_blob_table_clear(struct gm_blob_table *table)
{
    for (size_t i = 0; i < table->bucket_count; i++) {
        while (table->buckets[i] != NULL) {
            struct gm_blob_entry *entry = table->buckets[i];
            table->buckets[i] = entry->next;
            gm_mem_free(entry);
        }
    }
    gm_mem_free(table->buckets);
    *table = (struct gm_blob_table){.buckets = NULL};
}
