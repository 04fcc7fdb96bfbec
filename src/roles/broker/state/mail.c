#include "roles/broker/state/mail.h"

#include <string.h>

#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/table.h"

enum {
    GATHER_MS = 5000, /* The other partitions have this long to answer a request for credits. */
    MAIL_BYTES = GM_WIRE_TEXT_MAX + 128, /* The largest size of an encoded message. */
};

static const struct gm_schema_field mail_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_mail, 0, kind, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 1, key, &gm_schema_bytes),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 2, nano, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 3, why, &gm_schema_view),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 4, transfer, &gm_schema_bytes, .optional = true),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 5, repeated_nano, &gm_schema_uint, .optional = true),
    GM_SCHEMA_FIELD(struct gm_broker_mail, 6, unpaid_nano, &gm_schema_uint, .optional = true),
    GM_SCHEMA_END,
};

bool gm_broker_other_partition_is_up(const struct gm_broker *broker, uint32_t partition)
{
    return partition != broker->config.partition &&
           broker->partitions.at[partition - 1].notice.there;
}

enum gm_status gm_broker_mail_put(struct gm_broker_out *out, uint32_t partition, uint64_t number,
                                  const struct gm_broker_mail *mail)
{
    struct gm_buf value;
    gm_buf_init(&value, MAIL_BYTES);
    gm_schema_put(mail_fields, mail, &value);
    enum gm_status status = value.status;
    if (status == GM_OK)
        status = gm_broker_out_put(out, gm_broker_mail_key(partition, number), gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_mail_send(struct gm_broker *broker, uint32_t partition,
                                   const struct gm_broker_mail *mail)
{
    struct gm_broker_partition *to = &broker->partitions.at[partition - 1];
    to->dirty = true;
    GM_TRY(gm_broker_mail_put(broker->out, partition, ++to->sent, mail));
    return gm_broker_ledger_revision_bump(broker);
}

bool gm_broker_mail_has_id(const struct gm_broker_mail *mail)
{
    return !gm_broker_id_equal(&mail->transfer, &(struct gm_broker_id){{0}});
}

/* Messages about bans and members are safe to send twice. A request for credits is not resent,
   since its sender has asked again by now. */
bool gm_broker_mail_resend_prepare(struct gm_broker_mail *mail)
{
    if (mail->kind != GM_MAIL_GIVE)
        return mail->kind != GM_MAIL_WANT;
    mail->repeated_nano += mail->nano;
    mail->nano = 0;
    return gm_broker_mail_has_id(mail);
}

enum gm_status gm_broker_mail_read(struct gm_bytes bytes, struct gm_broker_mail *out)
{
    struct gm_cbor_reader r;
    *out = (struct gm_broker_mail){.nano = 0};
    gm_cbor_reader_init(&r, bytes, NULL);
    GM_TRY(gm_cbor_map_begin(&r, "letter", NULL));
    GM_TRY(gm_schema_pairs_read(mail_fields, out, &r));
    return out->why.size_bytes < GM_WIRE_TEXT_MAX ? GM_OK : GM_INVALID;
}

struct gm_broker_gathering *gm_broker_credit_request_find(struct gm_broker *broker,
                                                          const struct gm_key_public *key)
{
    for (size_t i = 0; i < GM_BROKER_GATHERINGS; i++) {
        if (broker->partitions.gatherings[i].until_mono_ms != 0 &&
            gm_key_public_equal(&broker->partitions.gatherings[i].key, key))
            return &broker->partitions.gatherings[i];
    }
    return NULL;
}

/* Asks every running partition for the key's credits, and tracks the request in place of the oldest
   one. */
static enum gm_status credit_request_begin(struct gm_broker *broker,
                                           const struct gm_key_public *key, uint64_t nano,
                                           bool *begun)
{
    struct gm_broker_gathering *oldest = broker->partitions.gatherings;
    const struct gm_broker_mail mail = {.kind = GM_MAIL_WANT, .key = *key, .nano = nano};
    uint32_t open = 0;
    for (uint32_t partition = 1; partition <= broker->config.partition_count; partition++) {
        if (!gm_broker_other_partition_is_up(broker, partition))
            continue;
        GM_TRY(gm_broker_mail_send(broker, partition, &mail));
        open++;
    }
    *begun = open > 0;
    if (!*begun)
        return GM_OK;
    for (size_t i = 1; i < GM_BROKER_GATHERINGS; i++) {
        if (broker->partitions.gatherings[i].until_mono_ms < oldest->until_mono_ms)
            oldest = &broker->partitions.gatherings[i];
    }
    *oldest =
        (struct gm_broker_gathering){*key, broker->event->now.mono_ms + GATHER_MS, open, nano};
    return GM_OK;
}

/* A call after all partitions have answered or timed out starts no new request, so that the caller
   goes on with the credits that have arrived. */
enum gm_status gm_broker_remote_credits_request(struct gm_broker *broker,
                                                const struct gm_key_public *key, uint64_t nano,
                                                bool *coming)
{
    struct gm_broker_gathering *gathering = gm_broker_credit_request_find(broker, key);
    const bool current = gathering != NULL && broker->event->now.mono_ms < gathering->until_mono_ms;
    *coming = current && gathering->open > 0;
    if (*coming)
        return GM_OK;
    const bool ended = gathering != NULL && (current || gathering->open > 0);
    if (gathering != NULL)
        gathering->until_mono_ms = 0;
    return ended ? GM_OK : credit_request_begin(broker, key, nano, coming);
}

enum gm_status gm_broker_ban_tell(struct gm_broker *broker, const struct gm_key_public *key,
                                  const char *why)
{
    const struct gm_broker_mail mail = {
        .kind = GM_MAIL_BAN, .key = *key, .why = gm_names_from_text(why)};
    for (uint32_t partition = 1; partition <= broker->config.partition_count; partition++) {
        if (partition != broker->config.partition)
            GM_TRY(gm_broker_mail_send(broker, partition, &mail));
    }
    return gm_broker_ledger_revision_bump(broker);
}

enum gm_status gm_broker_members_broadcast(struct gm_broker *broker, const struct gm_entry *entry)
{
    struct gm_broker_mail mail = {
        .kind = GM_MAIL_MEMBER, .nano = entry->key.kind, .why = entry->value};
    memcpy(mail.key.bytes, entry->key.bytes, entry->key.size_bytes);
    for (uint32_t partition = 2; partition <= broker->config.partition_count; partition++) {
        GM_TRY(gm_broker_mail_send(broker, partition, &mail));
        broker->partitions.at[partition - 1].members_sent =
            broker->partitions.at[partition - 1].sent;
    }
    return GM_OK;
}

bool gm_broker_members_delivered(const struct gm_broker *broker)
{
    for (uint32_t partition = 2; partition <= broker->config.partition_count; partition++) {
        const struct gm_broker_partition *to = &broker->partitions.at[partition - 1];
        if (gm_broker_other_partition_is_up(broker, partition) && to->gone < to->members_sent)
            return false;
    }
    return true;
}

uint32_t gm_broker_partition_with_room(const struct gm_broker *broker)
{
    uint32_t best = 0;
    uint64_t least = gm_broker_jobs_running(broker);
    for (uint32_t partition = 1; partition <= broker->config.partition_count; partition++) {
        const struct gm_broker_notice *notice = &broker->partitions.at[partition - 1].notice;
        if (!gm_broker_other_partition_is_up(broker, partition) || notice->jobs >= least)
            continue;
        least = notice->jobs;
        best = partition;
    }
    return best;
}
