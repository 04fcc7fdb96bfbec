#include "roles/broker/partitions.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/origin.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/members/records.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/table.h"

/* A client whose key lacked credits retries its request within this time. */
enum { ANSWERED_MS = 3000 };
/* Every partition renews its status notice to the others within this time. */
enum { NOTICES_MS = 3000 };

/* ---- credits ---- */

/* Books a transfer to or from another partition. Each partition has its own ledger, so the
   transparency log shows a withdrawal at the sender and a deposit at the receiver. */
static enum gm_status credits_post(struct gm_broker *broker, const struct gm_key_public *key,
                                   uint64_t nano, bool out, const char *note, uint32_t partition)
{
    const struct gm_account outside = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL);
    const struct gm_account account = gm_broker_account_free(broker, key);
    struct gm_posting_token posting = {
        .kind = out ? GM_POSTING_DEBIT : GM_POSTING_CREDIT,
        .move_count = 1,
        .moves = {{.from = out ? account : outside, .to = out ? outside : account, .nano = nano}},
    };
    (void)snprintf(posting.note, sizeof posting.note, "%s%u", note, (unsigned)partition);
    return nano == 0 ? GM_OK : gm_broker_ledger_post(broker, &posting);
}

static enum gm_status transfer_send(struct gm_broker *broker, const struct gm_key_public *key,
                                    uint64_t nano, uint64_t unpaid_nano, uint32_t partition)
{
    struct gm_broker_mail give = {
        .kind = GM_MAIL_GIVE, .key = *key, .nano = nano, .unpaid_nano = unpaid_nano};
    if (nano > 0)
        gm_broker_draw(broker, give.transfer.bytes, GM_ID_BYTES);
    return gm_broker_mail_send(broker, partition, &give);
}

static enum gm_status credit_request_serve(struct gm_broker *broker,
                                           const struct gm_broker_mail *want, uint32_t partition)
{
    const uint64_t there = gm_broker_balance(broker, gm_broker_account_free(broker, &want->key));
    const uint64_t nano = gm_u64_min(there, want->nano);
    const uint64_t unpaid_nano = gm_broker_unpaid_nano(broker, &want->key);
    GM_TRY(credits_post(broker, &want->key, nano, true, "to " GM_NOTE_PARTITION, partition));
    return transfer_send(broker, &want->key, nano,
                         unpaid_nano - gm_broker_unpaid_nano(broker, &want->key), partition);
}

/* Counts one partition's answer to a request for a key's credits. The outcome is cached only if the
   answers fell short; otherwise the partitions may still have more for the key's next request. */
static void credit_answer_count(const struct gm_broker *broker,
                                struct gm_broker_gathering *gathering, uint64_t nano)
{
    gathering->lacking_nano -= nano < gathering->lacking_nano ? nano : gathering->lacking_nano;
    if (--gathering->open == 0)
        gathering->until_mono_ms =
            gathering->lacking_nano == 0 ? 0 : broker->event->now.mono_ms + ANSWERED_MS;
}

static enum gm_status transfer_credit(struct gm_broker *broker, const struct gm_broker_mail *given,
                                      uint32_t partition)
{
    const uint64_t nano = given->nano + given->repeated_nano;
    const uint64_t unpaid_nano = gm_u64_min(given->unpaid_nano, nano);
    /* Credits that would exceed this ledger's limit are sent back to their partition. */
    if (nano > GM_BROKER_CREDITS_MAX_NANO - gm_broker_issued_nano(broker))
        return transfer_send(broker, &given->key, nano, unpaid_nano, partition);
    GM_TRY(
        credits_post(broker, &given->key, unpaid_nano, false, GM_BROKER_NOTE_EARNINGS, partition));
    return credits_post(broker, &given->key, nano - unpaid_nano, false, "from " GM_NOTE_PARTITION,
                        partition);
}

static enum gm_status transfer_receive(struct gm_broker *broker, const struct gm_broker_mail *given,
                                       uint32_t partition)
{
    struct gm_broker_gathering *gathering = gm_broker_credit_request_find(broker, &given->key);
    if (gathering != NULL && gathering->open > 0 && given->repeated_nano == 0)
        credit_answer_count(broker, gathering, given->nano);
    if (!gm_broker_mail_has_id(given))
        return transfer_credit(broker, given, partition);
    struct gm_entry_key key = {.kind = GM_ENTRY_REQUEST, .size_bytes = GM_ID_BYTES + 1};
    struct gm_broker_record taken;
    memcpy(key.bytes, given->transfer.bytes, GM_ID_BYTES);
    key.bytes[GM_ID_BYTES] = (uint8_t)partition;
    GM_TRY(gm_broker_record_find(broker, key, &taken));
    if (taken.found)
        return GM_OK;
    GM_TRY(transfer_credit(broker, given, partition));
    return gm_broker_record_put(broker, key, taken.bytes);
}

/* ---- bans ---- */

static enum gm_status ban_message_apply(struct gm_broker *broker, const struct gm_broker_mail *mail)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &mail->key);
    char why[GM_WIRE_TEXT_MAX];
    (void)snprintf(why, sizeof why, "%.*s", (int)mail->why.size_bytes,
                   (const char *)mail->why.data);
    return worker != NULL && worker->banned ? GM_OK : gm_broker_ban(broker, &mail->key, why);
}

/* ---- members ---- */

static enum gm_status member_message_apply(struct gm_broker *broker,
                                           const struct gm_broker_mail *mail)
{
    struct gm_entry entry = {.key.kind = GM_ENTRY_ACCESS, .value = mail->why};
    if (mail->nano == GM_ENTRY_MEMBER) {
        entry.key = gm_broker_worker_key(&mail->key);
        entry.key.kind = GM_ENTRY_MEMBER;
    }
    return gm_broker_member_entry_apply(broker, &entry);
}

/* ---- messages from other partitions ---- */

enum gm_status gm_broker_mail_take(struct gm_broker *broker)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_partition *from = &broker->partitions.at[event->partition - 1];
    struct gm_broker_mail mail;
    if (event->number != from->seen + 1)
        return GM_OK; /* This message was already processed. */
    if (gm_broker_mail_read(event->mail, &mail) != GM_OK)
        return gm_error_set(&broker->out->err, GM_INTERNAL,
                            "a malformed message from another partition");
    /* A message of an unknown kind stays queued, and so do those behind it. */
    if (mail.kind > GM_MAIL_MEMBER)
        return gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "partition %u runs a newer gradmill: upgrade this broker too",
                                  (unsigned)event->partition);
    /* After a failover this broker may have forgotten messages that it sent. A transfer that reused
       one of their sequence numbers would never arrive, so requests for credits wait until the
       other partitions have reported what they received. */
    if (mail.kind == GM_MAIL_WANT && broker->partitions.resumed &&
        event->now.mono_ms - broker->loaded_mono_ms < NOTICES_MS)
        return GM_OK;
    from->seen++;
    from->dirty = true;
    GM_TRY(gm_broker_ledger_revision_bump(broker));
    switch (mail.kind) {
    case GM_MAIL_WANT:
        return credit_request_serve(broker, &mail, event->partition);
    case GM_MAIL_GIVE:
        return transfer_receive(broker, &mail, event->partition);
    case GM_MAIL_BAN:
        return ban_message_apply(broker, &mail);
    case GM_MAIL_MEMBER:
        return member_message_apply(broker, &mail);
    }
    return GM_INTERNAL;
}

/* Resynchronizes the sequence numbers of messages to a partition. A standby that takes over from a
   lagging database forgets messages that were sent or received, and without this no later ban or
   transfer would arrive. The messages that the receiver forgot are deleted by now, so empty
   transfers fill their numbers. */
static enum gm_status sequence_numbers_resync(struct gm_broker *broker, uint32_t number,
                                              uint64_t seen)
{
    struct gm_broker_partition *partition = &broker->partitions.at[number - 1];
    const uint64_t sent = partition->sent, gone = partition->gone;
    if (gone <= seen && seen <= sent)
        return GM_OK;
    for (partition->sent = seen; partition->sent < gone;)
        GM_TRY(gm_broker_mail_send(broker, number, &(struct gm_broker_mail){.kind = GM_MAIL_GIVE}));
    partition->sent = gm_u64_max(sent, seen);
    partition->gone = seen;
    partition->dirty = true;
    GM_TRY(gm_broker_ledger_revision_bump(broker));
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "messages to partition %u were lost in a failover; newer ones arrive",
                              (unsigned)number);
}

/* Takes in each partition's status notice, and deletes the sent messages that it acknowledges. */
enum gm_status gm_broker_notices_take(struct gm_broker *broker)
{
    for (uint32_t i = 0; i < broker->config.partition_count; i++) {
        struct gm_broker_partition *partition = &broker->partitions.at[i];
        const bool was_there = partition->notice.there;
        partition->notice = broker->event->notices[i];
        if (partition->notice.there != was_there && i + 1 != broker->config.partition)
            GM_TRY(gm_broker_out_line(broker->out, was_there ? GM_LOG_WARN : GM_LOG_INFO,
                                      "%s serves partition %u",
                                      was_there ? "no broker" : "a broker", (unsigned)i + 1));
        const uint64_t seen = partition->notice.seen[broker->config.partition - 1];
        while (partition->gone < seen && partition->gone < partition->sent) {
            GM_TRY(gm_broker_out_drop(broker->out, gm_broker_mail_key(i + 1, ++partition->gone)));
            partition->dirty = true;
        }
        if (gm_broker_other_partition_is_up(broker, i + 1))
            GM_TRY(sequence_numbers_resync(broker, i + 1, seen));
    }
    return GM_OK;
}
