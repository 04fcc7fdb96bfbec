#include "roles/broker/migrate.h"

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "networking/message/protocol.h"
#include "roles/broker/migrate_step.h"

/* The steps, in the order of their versions. */
static const struct gm_broker_migration_step *const steps[] = {&gm_broker_migration_19,
                                                               &gm_broker_migration_21};
enum { STEP_COUNT = sizeof steps / sizeof(const struct gm_broker_migration_step *) };

/* ---- loading ---- */

enum gm_status gm_broker_migration_prepare(struct gm_broker *broker, struct gm_broker_format format,
                                           struct gm_error *err)
{
    if (format.version == GM_STORE_VERSION && format.protocol == gm_protocol)
        return GM_OK;
    broker->migration = gm_mem_new(1, sizeof *broker->migration);
    if (broker->migration == NULL)
        return gm_error_no_memory(err);
    broker->migration->from = format;
    gm_broker_out_init(&broker->migration->rewritten);
    return GM_OK;
}

enum gm_status gm_broker_access_check(const struct gm_broker *broker, struct gm_error *err)
{
    const struct gm_broker_stored_access *access = &broker->roster.access;
    const bool is_new = broker->migration != NULL && !broker->migration->has_entries;
    if (is_new || access->closed || access->opened || broker->wanted.access != GM_ACCESS_KEEP)
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "this broker was open, so anybody could submit jobs and, as a worker, read "
                        "their data. Start it once with --open to keep that, or with --closed to "
                        "serve only members (gradmill invite); the choice is stored");
}

void gm_broker_migration_free(struct gm_broker *broker)
{
    if (broker->migration == NULL)
        return;
    gm_broker_out_fini(&broker->migration->rewritten);
    gm_mem_free(broker->migration->unbounded);
    gm_mem_free(broker->migration);
    broker->migration = NULL;
}

enum gm_status gm_broker_migration_replace(struct gm_broker *broker, struct gm_entry *entry,
                                           const struct gm_buf *value)
{
    struct gm_broker_out *rewritten = &broker->migration->rewritten;
    GM_TRY(value->status);
    if (gm_bytes_equal(entry->value, gm_buf_view(value)))
        return GM_OK;
    GM_TRY(gm_broker_out_put(rewritten, entry->key, gm_buf_view(value)));
    *entry = rewritten->entries[rewritten->entry_count - 1];
    return GM_OK;
}

enum gm_status gm_broker_migration_drop(struct gm_broker *broker, struct gm_entry *entry)
{
    entry->drop = true;
    return gm_broker_out_drop(&broker->migration->rewritten, entry->key);
}

enum gm_status gm_broker_migration_load(struct gm_broker *broker, const struct gm_entry *entry,
                                        struct gm_error *err)
{
    struct gm_broker_migration *migration = broker->migration;
    struct gm_entry current = *entry;
    if (migration == NULL)
        return gm_broker_load(broker, entry, err);
    migration->has_entries = true;
    for (size_t i = 0; i < STEP_COUNT && !current.drop; i++) {
        if (steps[i]->version > migration->from.version && steps[i]->rewrite != NULL)
            GM_TRY(steps[i]->rewrite(broker, &current, err));
    }
    return current.drop ? GM_OK : gm_broker_load(broker, &current, err);
}

/* ---- the broker's first step ---- */

/* The rewritten entries come first, so that whatever else this step stores replaces them. */
enum gm_status gm_broker_migration_begin(struct gm_broker *broker)
{
    const struct gm_broker_migration *migration = broker->migration;
    if (migration == NULL || !migration->has_entries)
        return GM_OK;
    for (size_t i = 0; i < migration->rewritten.entry_count; i++) {
        const struct gm_entry *entry = &migration->rewritten.entries[i];
        GM_TRY(entry->drop ? gm_broker_out_drop(broker->out, entry->key)
                           : gm_broker_out_put(broker->out, entry->key, entry->value));
    }
    for (size_t i = 0; i < STEP_COUNT; i++) {
        if (steps[i]->version > migration->from.version && steps[i]->prepare != NULL)
            GM_TRY(steps[i]->prepare(broker));
    }
    return migration->from.protocol == gm_protocol ? GM_OK : gm_broker_protocol_change(broker);
}

static enum gm_status number_put(struct gm_broker *broker, enum gm_entry_kind kind, uint64_t number)
{
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_cbor_put_map(&value, 1);
    gm_cbor_put_u64(&value, 0);
    gm_cbor_put_u64(&value, number);
    const enum gm_status status =
        value.status != GM_OK ? value.status
                              : gm_broker_out_put(broker->out, (struct gm_entry_key){.kind = kind},
                                                  gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_migration_finish(struct gm_broker *broker)
{
    const struct gm_broker_migration *migration = broker->migration;
    if (migration == NULL)
        return GM_OK;
    for (size_t i = 0; i < STEP_COUNT; i++) {
        if (steps[i]->version > migration->from.version && steps[i]->repair != NULL)
            GM_TRY(steps[i]->repair(broker));
    }
    if (migration->has_entries && migration->from.version < GM_STORE_VERSION)
        GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO, "the store is migrated to version %d",
                                  GM_STORE_VERSION + (broker->config.partition_count > 0)));
    gm_broker_migration_free(broker);
    GM_TRY(number_put(broker, GM_ENTRY_VERSION, GM_STORE_VERSION));
    return number_put(broker, GM_ENTRY_PROTOCOL, gm_protocol);
}
