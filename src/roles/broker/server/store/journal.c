#include "roles/broker/server/store/journal.h"

#include <string.h>

#include "foundations/base/mem.h"

static void oldest_drop(struct gm_journal *journal)
{
    struct gm_journal_transaction *oldest = journal->oldest;
    journal->oldest = oldest->next;
    journal->count--;
    journal->size_bytes -= oldest->size_bytes;
    gm_mem_free(oldest);
}

void gm_journal_clear(struct gm_journal *journal)
{
    while (journal->oldest != NULL)
        oldest_drop(journal);
}

/* Returns NULL if the transaction is too large for the journal, or memory runs out. */
static struct gm_journal_transaction *transaction_copy(const struct gm_entry *entries, size_t count)
{
    size_t size_bytes = sizeof(struct gm_journal_transaction) + count * sizeof *entries;
    for (size_t i = 0; i < count; i++)
        size_bytes += entries[i].drop ? 0 : entries[i].value.size_bytes;
    struct gm_journal_transaction *copy =
        size_bytes > GM_JOURNAL_BYTES_MAX ? NULL : gm_mem_new(1, size_bytes);
    if (copy == NULL)
        return NULL;
    copy->size_bytes = size_bytes;
    copy->count = count;
    uint8_t *at = (uint8_t *)(copy->entries + count);
    for (size_t i = 0; i < count; i++) {
        const size_t value_bytes = entries[i].drop ? 0 : entries[i].value.size_bytes;
        copy->entries[i] = entries[i];
        copy->entries[i].value = (struct gm_bytes){at, value_bytes};
        if (value_bytes > 0)
            memcpy(at, entries[i].value.data, value_bytes);
        at += value_bytes;
    }
    return copy;
}

void gm_journal_add(struct gm_journal *journal, const struct gm_entry *entries, size_t count)
{
    struct gm_journal_transaction *copy = transaction_copy(entries, count);
    if (copy == NULL) {
        gm_journal_clear(journal);
        return;
    }
    while (journal->oldest != NULL && journal->size_bytes + copy->size_bytes > GM_JOURNAL_BYTES_MAX)
        oldest_drop(journal);
    if (journal->oldest == NULL)
        journal->oldest = copy;
    else
        journal->newest->next = copy;
    journal->newest = copy;
    journal->count++;
    journal->size_bytes += copy->size_bytes;
}

const struct gm_journal_transaction *gm_journal_tail(const struct gm_journal *journal,
                                                     uint64_t count)
{
    const struct gm_journal_transaction *first = count > journal->count ? NULL : journal->oldest;
    for (size_t left = journal->count; first != NULL && left > count; left--)
        first = first->next;
    return first;
}
