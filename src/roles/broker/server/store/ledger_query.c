/* Reads past postings from the store. Queries run in the broker's main thread, which is also the
   one that writes postings. */

#include "foundations/trust/token/token_posting.h"
#include "roles/broker/billing/history.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"

enum { MENTIONS_MAX = 256 };

struct mentions {
    /* Numbers of postings. The extra one only shows that there are more. */
    uint64_t numbers[MENTIONS_MAX + 1];
    size_t count;
    /* The length of this party's index keys. Longer keys belong to other parties whose names have
       the same prefix. */
    uint32_t key_bytes;
};

static enum gm_status posting_number_collect(void *ctx, const struct gm_entry *entry,
                                             struct gm_error *err)
{
    struct mentions *mentions = ctx;
    const uint8_t *at = entry->key.bytes + entry->key.size_bytes - sizeof(uint64_t);
    uint64_t number = 0;
    (void)err;
    if (entry->key.size_bytes != mentions->key_bytes)
        return GM_OK;
    for (size_t i = 0; i < sizeof number; i++)
        number = number << 8 | at[i];
    mentions->numbers[mentions->count++] = number;
    return mentions->count <= MENTIONS_MAX ? GM_OK : GM_CANCELLED;
}

static enum gm_status posting_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    (void)err;
    gm_buf_append(ctx, entry->value.data, entry->value.size_bytes);
    return GM_OK;
}

/* Keeps only the postings that touch the operator's account. That account is indexed under the
   empty party name, together with the accounts for deposited and for burnt credits. */
static enum gm_status operator_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_posting_token posting;
    GM_TRY(gm_posting_token_open(&posting, entry->value, err));
    for (uint32_t i = 0; i < posting.move_count; i++) {
        if (posting.moves[i].from.bytes[0] == GM_ACCOUNT_OPERATOR ||
            posting.moves[i].to.bytes[0] == GM_ACCOUNT_OPERATOR)
            return posting_visit(ctx, entry, err);
    }
    return GM_OK;
}

struct page {
    struct gm_buf *out;
    uint64_t next; /* The number of the first ledger entry that did not fit in the page. */
};

static enum gm_status page_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct page *page = ctx;
    if (page->out->limit_bytes - page->out->size_bytes < GM_TOKEN_BYTES_MAX) {
        page->next = gm_broker_key_number(&entry->key, 0);
        return GM_CANCELLED;
    }
    return gm_token_kind_of(entry->value) == GM_TOKEN_POSTING ? posting_visit(page->out, entry, err)
                                                              : GM_OK;
}

/* Reads a page of all parties' postings. The range is limited, because a store may fetch all rows
   before it visits any. */
static enum gm_status all_postings_query(struct gm_store *store, uint64_t first, uint64_t end,
                                         struct gm_buf *out, uint64_t *next)
{
    struct page page = {out, first + MENTIONS_MAX < end ? first + MENTIONS_MAX : 0};
    const struct gm_entry_key from = gm_broker_log_key(first);
    const struct gm_entry_key to = gm_broker_log_key(page.next != 0 ? page.next : end);
    const enum gm_status status = gm_store_range(store, &from, &to, page_visit, &page, NULL);
    *next = page.next;
    return status == GM_OK || status == GM_CANCELLED ? out->status : status;
}

enum gm_status gm_broker_ledger_query(void *store, struct gm_bytes party, uint64_t first,
                                      struct gm_buf *out, uint64_t *next)
{
    gm_store_visit *visit = party.size_bytes == 0 ? operator_visit : posting_visit;
    uint64_t end;
    GM_TRY(gm_broker_ledger_next(store, &end, NULL));
    if (party.size_bytes == GM_BROKER_PARTY_ALL.size_bytes)
        return all_postings_query(store, first, end, out, next);
    const struct gm_entry_key from = gm_broker_mention_key(party, first);
    const struct gm_entry_key to = gm_broker_mention_key(party, end);
    struct mentions mentions = {.key_bytes = from.size_bytes};
    const enum gm_status status =
        gm_store_range(store, &from, &to, posting_number_collect, &mentions, NULL);
    *next = 0;
    if (status != GM_OK && status != GM_CANCELLED)
        return status;
    for (size_t i = 0; i < mentions.count; i++) {
        const struct gm_entry_key here = gm_broker_log_key(mentions.numbers[i]);
        const struct gm_entry_key after = gm_broker_log_key(mentions.numbers[i] + 1);
        if (i == MENTIONS_MAX || out->limit_bytes - out->size_bytes < GM_TOKEN_BYTES_MAX) {
            *next = mentions.numbers[i];
            break;
        }
        GM_TRY(gm_store_range(store, &here, &after, visit, out, NULL));
    }
    return out->status;
}
