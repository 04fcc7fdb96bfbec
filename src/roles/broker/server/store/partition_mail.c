#include "roles/broker/server/store/partition_mail.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/server/store/pq.h"
#include "roles/broker/state/records/codec.h"

enum {
    OWN_NUMBERS = 4,
    NOTICE_NUMBERS = OWN_NUMBERS + GM_BROKER_PARTITIONS_MAX,
    NOTICE_BYTES = NOTICE_NUMBERS * sizeof(uint64_t),
    NAME_SIZE = 16,
};

struct gm_partition_mail {
    struct gm_pq pq;
    char *url;
    uint32_t partition;
    /* For each partition, whether the statement that reads its messages is prepared. */
    bool reads[GM_BROKER_PARTITIONS_MAX];
};

static const char table_sql[] = "SELECT pg_advisory_xact_lock(1196245579);"
                                "CREATE TABLE IF NOT EXISTS gradmill_desk(desk integer PRIMARY KEY,"
                                " notice bytea NOT NULL, seen timestamptz NOT NULL)";

enum gm_status gm_partition_schema(struct gm_pq *pq, uint32_t partition,
                                   char out[static GM_PARTITION_SCHEMA_SIZE], struct gm_error *err)
{
    char sql[80];
    (void)snprintf(sql, sizeof sql, "SELECT quote_ident(current_schema() || '_desk_%u')",
                   (unsigned)partition);
    GM_TRY(gm_pq_run_text(pq, sql, out, GM_PARTITION_SCHEMA_SIZE, err));
    return out[0] != '\0'
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "postgres: its search_path names no schema");
}

static enum gm_status connection_ensure(struct gm_partition_mail *mailbox, struct gm_error *err)
{
    struct gm_pq *pq = &mailbox->pq;
    if (pq->line != NULL)
        return GM_OK;
    memset(mailbox->reads, 0, sizeof mailbox->reads);
    GM_TRY(gm_pq_open(pq, mailbox->url, err));
    enum gm_status status = gm_pq_run(pq, table_sql, NULL, 0, err);
    if (status == GM_OK)
        status = gm_pq_prepare(pq, "tell",
                               "INSERT INTO gradmill_desk VALUES ($1, $2, clock_timestamp())"
                               " ON CONFLICT (desk) DO UPDATE SET notice = excluded.notice,"
                               " seen = excluded.seen",
                               err);
    if (status == GM_OK)
        status = gm_pq_prepare(pq, "hear",
                               "SELECT desk, notice FROM gradmill_desk"
                               " WHERE seen > clock_timestamp() - interval '8 seconds'"
                               " AND desk <> $1",
                               err);
    if (status != GM_OK)
        gm_pq_close(pq);
    return status;
}

/* ---- the partitions' status notices ---- */

/* Encodes a notice as its numbers followed by its text, and returns the size in bytes. A partition
   gets no messages from itself, so the slot for that count carries `sites`. */
static size_t notice_write(const struct gm_broker_notice *notice, uint32_t partition,
                           uint8_t out[static NOTICE_BYTES + GM_BROKER_LOG_TEXT_SIZE])
{
    const uint64_t own[OWN_NUMBERS] = {notice->jobs, notice->waiting, notice->waiting_trusted,
                                       notice->trusted_workers};
    for (size_t i = 0; i < NOTICE_NUMBERS; i++)
        gm_store_u64(out + i * sizeof(uint64_t),
                     i < OWN_NUMBERS ? own[i] : notice->seen[i - OWN_NUMBERS]);
    gm_store_u64(out + (OWN_NUMBERS + partition - 1) * sizeof(uint64_t), notice->sites);
    const size_t text_bytes = strlen(notice->log);
    memcpy(out + NOTICE_BYTES, notice->log, text_bytes);
    return NOTICE_BYTES + text_bytes;
}

static enum gm_status notice_visit(void *ctx, const struct gm_pq *pq, const void *row,
                                   struct gm_error *err)
{
    struct gm_broker_notice *notices = ctx;
    const uint32_t partition = gm_pq_u32(pq, row, 0);
    const struct gm_bytes bytes = gm_pq_bytes(pq, row, 1);
    if (partition == 0 || partition > GM_BROKER_PARTITIONS_MAX || bytes.size_bytes < NOTICE_BYTES ||
        bytes.size_bytes >= NOTICE_BYTES + GM_BROKER_LOG_TEXT_SIZE)
        return gm_error_set(err, GM_INVALID,
                            "postgres: partition %u sent a message of an unknown kind",
                            (unsigned)partition);
    const uint8_t *at = bytes.data;
    struct gm_broker_notice *notice = &notices[partition - 1];
    *notice = (struct gm_broker_notice){.there = true,
                                        .jobs = gm_load_u64(at),
                                        .waiting = gm_load_u64(at + 8),
                                        .waiting_trusted = gm_load_u64(at + 16),
                                        .trusted_workers = gm_load_u64(at + 24)};
    for (size_t i = 0; i < GM_BROKER_PARTITIONS_MAX; i++)
        notice->seen[i] = gm_load_u64(at + (OWN_NUMBERS + i) * sizeof(uint64_t));
    notice->sites = notice->seen[partition - 1];
    notice->seen[partition - 1] = 0;
    memcpy(notice->log, at + NOTICE_BYTES, bytes.size_bytes - NOTICE_BYTES);
    return GM_OK;
}

enum gm_status gm_partition_mail_look(
    struct gm_partition_mail *mailbox,
    struct gm_broker_notice notices[static GM_BROKER_PARTITIONS_MAX], struct gm_error *err)
{
    uint8_t bytes[NOTICE_BYTES + GM_BROKER_LOG_TEXT_SIZE];
    GM_TRY(connection_ensure(mailbox, err));
    const size_t size_bytes =
        notice_write(&notices[mailbox->partition - 1], mailbox->partition, bytes);
    const struct gm_pq_value values[] = {{.number = mailbox->partition},
                                         {.bytes = {bytes, size_bytes}}};
    GM_TRY(gm_pq_prepared_query(&mailbox->pq, "tell", values, 2, NULL, NULL, err));
    return gm_pq_prepared_query(&mailbox->pq, "hear", values, 1, notice_visit, notices, err);
}

/* ---- messages ---- */

/* Prepares the statement that reads the messages of partition `from`. That partition's tables exist
   once a broker serves it. */
static enum gm_status fetch_prepare(struct gm_partition_mail *mailbox, uint32_t from,
                                    char name[static NAME_SIZE], struct gm_error *err)
{
    char schema[GM_PARTITION_SCHEMA_SIZE] = "", sql[2 * GM_PARTITION_SCHEMA_SIZE];
    (void)snprintf(name, NAME_SIZE, "letters%u", (unsigned)from);
    if (mailbox->reads[from - 1])
        return GM_OK;
    if (from > 1)
        GM_TRY(gm_partition_schema(&mailbox->pq, from, schema, err));
    (void)snprintf(sql, sizeof sql,
                   "SELECT kind, key, value FROM %s%sgradmill_entry WHERE kind = %d AND key > $1"
                   " AND key < $2 ORDER BY key LIMIT 256",
                   schema, schema[0] != '\0' ? "." : "", GM_ENTRY_MAIL);
    GM_TRY(gm_pq_prepare(&mailbox->pq, name, sql, err));
    mailbox->reads[from - 1] = true;
    return GM_OK;
}

struct reading {
    gm_store_visit *visit;
    void *ctx;
};

static enum gm_status mail_visit(void *ctx, const struct gm_pq *pq, const void *row,
                                 struct gm_error *err)
{
    const struct reading *reading = ctx;
    struct gm_entry entry;
    GM_TRY(gm_pq_entry(pq, row, &entry, err));
    return reading->visit(reading->ctx, &entry, err);
}

enum gm_status gm_partition_mail_fetch(struct gm_partition_mail *mailbox, uint32_t from,
                                       uint64_t after, gm_store_visit *visit, void *ctx,
                                       struct gm_error *err)
{
    const struct gm_entry_key begin = gm_broker_mail_key(mailbox->partition, after);
    const struct gm_entry_key end = gm_broker_mail_key(mailbox->partition + 1, 0);
    const struct gm_pq_value values[] = {{.bytes = {begin.bytes, begin.size_bytes}},
                                         {.bytes = {end.bytes, end.size_bytes}}};
    struct reading reading = {visit, ctx};
    char name[NAME_SIZE];
    GM_TRY(connection_ensure(mailbox, err));
    GM_TRY(fetch_prepare(mailbox, from, name, err));
    return gm_pq_prepared_query(&mailbox->pq, name, values, 2, mail_visit, &reading, err);
}

/* ---- opening and closing ---- */

enum gm_status gm_partition_mail_open(const char *url, uint32_t partition,
                                      struct gm_partition_mail **out, struct gm_error *err)
{
    struct gm_partition_mail *mailbox = gm_mem_new(1, sizeof *mailbox);
    if (mailbox == NULL || (mailbox->url = gm_mem_copy_text(url)) == NULL) {
        gm_mem_free(mailbox);
        return gm_error_set(err, GM_NO_MEMORY, "postgres: not enough memory");
    }
    mailbox->partition = partition;
    const enum gm_status status = gm_pq_load(&mailbox->pq, err);
    if (status != GM_OK) {
        gm_partition_mail_close(mailbox);
        return status;
    }
    *out = mailbox;
    return GM_OK;
}

void gm_partition_mail_close(struct gm_partition_mail *mailbox)
{
    if (mailbox == NULL)
        return;
    if (mailbox->pq.line != NULL)
        gm_pq_close(&mailbox->pq);
    gm_mem_free(mailbox->url);
    gm_mem_free(mailbox);
}
