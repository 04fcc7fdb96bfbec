/* Merges the outgoing messages to other partitions after a failover. A standby that ran from a
   lagging database has reused the sequence numbers of messages that it never saw. When ledger.db
   restores those, it is unknown which version of each number was delivered. So the standby's
   numbers stay used, and the recovered messages are sent again under new numbers. */
#include "foundations/base/mem.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"

struct merge {
    struct gm_broker_out *out;
    uint32_t partition;
    struct gm_broker_partition counts;
};

static enum gm_status counts_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_cbor_reader reader;
    gm_cbor_reader_init(&reader, entry->value, err);
    return gm_schema_read(gm_broker_partition_fields, "partition", ctx, &reader);
}

static enum gm_status counts_read(struct gm_store *store, uint32_t partition,
                                  struct gm_broker_partition *out, struct gm_error *err)
{
    const struct gm_entry_key first = gm_broker_partition_key(partition);
    const struct gm_entry_key end = gm_broker_partition_key(partition + 1);
    return gm_store_range(store, &first, &end, counts_visit, out, err);
}

static enum gm_status message_entry_copy(void *ctx, const struct gm_entry *entry,
                                         struct gm_error *err)
{
    const struct merge *merge = ctx;
    (void)err;
    return gm_broker_out_put(merge->out, entry->key, entry->value);
}

static enum gm_status message_resend(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct merge *merge = ctx;
    struct gm_broker_mail mail;
    if (gm_broker_mail_read(entry->value, &mail) != GM_OK)
        return gm_error_set(err, GM_INVALID, "a malformed message for another partition");
    if (!gm_broker_mail_resend_prepare(&mail))
        return GM_OK;
    return gm_broker_mail_put(merge->out, merge->partition, ++merge->counts.sent, &mail);
}

/* Visits the messages with numbers in (after, last]. */
static enum gm_status messages_visit(struct gm_store *store, uint64_t after, uint64_t last,
                                     gm_store_visit *visit, struct merge *merge,
                                     struct gm_error *err)
{
    const struct gm_entry_key first = gm_broker_mail_key(merge->partition, after + 1);
    const struct gm_entry_key end = gm_broker_mail_key(merge->partition, last + 1);
    return after < last ? gm_store_range(store, &first, &end, visit, merge, err) : GM_OK;
}

static enum gm_status partition_merge(struct gm_store *copy, struct gm_store *store,
                                      struct merge *merge, struct gm_error *err)
{
    struct gm_broker_partition stored = {.sent = 0};
    GM_TRY(counts_read(copy, merge->partition, &merge->counts, err));
    GM_TRY(counts_read(store, merge->partition, &stored, err));
    const uint64_t sent = merge->counts.sent;
    if (stored.sent <= merge->counts.gone)
        return GM_OK;
    merge->counts.sent = gm_u64_max(sent, stored.sent);
    GM_TRY(messages_visit(store, sent, stored.sent, message_entry_copy, merge, err));
    GM_TRY(messages_visit(copy, merge->counts.gone, stored.sent, message_resend, merge, err));
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(gm_broker_partition_fields, &merge->counts, &value);
    enum gm_status status = value.status;
    if (status == GM_OK)
        status = gm_broker_out_put(merge->out, gm_broker_partition_key(merge->partition),
                                   gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_mail_merge(struct gm_store *copy, struct gm_store *store,
                                    struct gm_broker_out *out, struct gm_error *err)
{
    for (uint32_t partition = 1; partition <= GM_BROKER_PARTITIONS_MAX; partition++)
        GM_TRY(
            partition_merge(copy, store, &(struct merge){.out = out, .partition = partition}, err));
    return GM_OK;
}
