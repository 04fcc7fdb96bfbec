/* The journal of a broker's newest transactions is bounded, and never has a gap. */
#include "gm_test.h"

#include <stdlib.h>

#include "roles/broker/server/store/journal.h"

Test(journal, keeps_copies_of_the_newest_transactions_that_fit)
{
    enum { FIT = GM_JOURNAL_BYTES_MAX / GM_ENTRY_VALUE_MAX - 1, ADDED = FIT + 3 };
    struct gm_journal journal = {0};
    uint8_t *value = calloc(1, GM_ENTRY_VALUE_MAX);
    cr_assert_not_null(value);
    struct gm_entry entries[FIT + 1] = {{.drop = true}, {.value = {value, GM_ENTRY_VALUE_MAX}}};
    for (value[0] = 0; value[0] < ADDED; value[0]++)
        gm_journal_add(&journal, entries, 2);
    cr_assert_null(gm_journal_tail(&journal, FIT + 1));
    for (int count = 1; count <= FIT; count++) {
        int number = ADDED - count;
        for (const struct gm_journal_transaction *at = gm_journal_tail(&journal, (uint64_t)count);
             at != NULL; at = at->next, number++)
            cr_assert(at->count == 2 && at->entries[0].drop &&
                      at->entries[1].value.data[0] == number);
        cr_assert_eq(number, ADDED);
    }

    /* A transaction that is too large leaves a gap, so the older ones must be dropped too. */
    for (int i = 0; i <= FIT; i++)
        entries[i] = entries[1];
    gm_journal_add(&journal, entries, FIT + 1);
    gm_journal_add(&journal, entries, 1);
    cr_assert_not_null(gm_journal_tail(&journal, 1));
    cr_assert_null(gm_journal_tail(&journal, 2));
    gm_journal_clear(&journal);
    free(value);
}
