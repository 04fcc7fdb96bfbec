/* Copies the ledger from one store to another. */
#include <string.h>

#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/sha256.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/broker/migrate.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/server/store/requests.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/table.h"

enum { CHUNK_ENTRIES = 512 };

bool gm_broker_kind_is_ledger(enum gm_entry_kind kind)
{
    return kind == GM_ENTRY_KEY || kind == GM_ENTRY_DISPUTE || kind == GM_ENTRY_OPTIONS ||
           (kind >= GM_ENTRY_LOADED && kind <= GM_ENTRY_REVISION) || gm_entry_is_membership(kind) ||
           (kind >= GM_ENTRY_ACCOUNT && kind <= GM_ENTRY_MAIL && kind != GM_ENTRY_CURVE);
}

enum gm_status gm_broker_log_leaf_encode(struct gm_bytes entry, struct gm_buf *out)
{
    if (gm_token_kind_of(entry) == GM_TOKEN_POSTING) {
        const struct gm_hash hash = gm_sha256(&entry, 1);
        gm_leaf_put_entry(out, &hash);
    } else {
        gm_buf_append(out, entry.data, entry.size_bytes);
    }
    return out->status;
}

static enum gm_status first_field_read(void *ctx, const struct gm_entry *entry,
                                       struct gm_error *err)
{
    struct gm_cbor_reader reader;
    gm_cbor_reader_init(&reader, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&reader, "book", NULL));
    GM_TRY(gm_cbor_map_key(&reader, 0, "next"));
    return gm_cbor_read_u64(&reader, "next", ctx);
}

/* Reads the first field of an entry without a key, or 0 if the store lacks it. */
static enum gm_status number_read(struct gm_store *store, enum gm_entry_kind kind, uint64_t *out,
                                  struct gm_error *err)
{
    *out = 0;
    return gm_store_get(store, (struct gm_entry_key){.kind = kind}, first_field_read, out, err);
}

enum gm_status gm_broker_ledger_next(struct gm_store *store, uint64_t *out, struct gm_error *err)
{
    return number_read(store, GM_ENTRY_BOOK, out, err);
}

enum gm_status gm_broker_store_format_read(struct gm_store *store, struct gm_broker *broker,
                                           struct gm_error *err)
{
    struct gm_broker_format format;
    GM_TRY(number_read(store, GM_ENTRY_VERSION, &format.version, err));
    GM_TRY(number_read(store, GM_ENTRY_PROTOCOL, &format.protocol, err));
    return gm_broker_migration_prepare(broker, format, err);
}

static enum gm_status broker_entry_load(void *ctx, const struct gm_entry *entry,
                                        struct gm_error *err)
{
    return gm_broker_migration_load(ctx, entry, err);
}

enum gm_status gm_broker_store_load(struct gm_store *store, struct gm_broker *broker,
                                    struct gm_error *err)
{
    GM_TRY(gm_broker_store_format_read(store, broker, err));
    return gm_store_scan(store, broker_entry_load, broker, err);
}

/* A batch of entries for the store `to`. The batch owns copies of their bytes. */
struct load {
    struct gm_store *to;
    struct gm_broker_out out;
    bool drops; /* Visited entries are queued for deletion instead of being copied. */
};

static enum gm_status batch_commit(struct load *load, struct gm_error *err)
{
    GM_TRY(gm_store_apply(load->to, load->out.entries, load->out.entry_count, err));
    gm_broker_out_reset(&load->out);
    return GM_OK;
}

static enum gm_status entry_load(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct load *load = ctx;
    const enum gm_status status = load->drops
                                      ? gm_broker_out_drop(&load->out, entry->key)
                                      : gm_broker_out_put(&load->out, entry->key, entry->value);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "no memory for the ledger's copy");
}

/* Queues a ledger entry and, for a posting, an index entry for each account that it touches. */
static enum gm_status ledger_entry_queue(void *ctx, const struct gm_entry *entry,
                                         struct gm_error *err)
{
    struct load *load = ctx;
    struct gm_posting_token posting;
    GM_TRY(entry_load(ctx, entry, err));
    if (gm_token_kind_of(entry->value) != GM_TOKEN_POSTING)
        return GM_OK;
    GM_TRY(gm_posting_token_open(&posting, entry->value, err));
    for (uint32_t i = 0; i < 2 * posting.move_count; i++) {
        const struct gm_posting_move *move = &posting.moves[i / 2];
        const struct gm_bytes party = gm_account_owner_id(i % 2 == 0 ? &move->from : &move->to);
        const struct gm_entry mention = {.key = gm_broker_mention_key(party, posting.number)};
        GM_TRY(entry_load(ctx, &mention, err));
    }
    /* GM_BUSY ends the scan once the batch is full. */
    return load->out.entry_count < CHUNK_ENTRIES ? GM_OK : GM_BUSY;
}

static enum gm_status log_copy(struct gm_store *from, struct load *load, uint64_t next,
                               uint64_t end, struct gm_error *err)
{
    enum gm_status status = GM_BUSY;
    while (status == GM_BUSY) {
        const struct gm_entry_key first = gm_broker_log_key(next);
        const struct gm_entry_key last = gm_broker_log_key(end);
        status = gm_store_range(from, &first, &last, ledger_entry_queue, load, err);
        if (status != GM_OK && status != GM_BUSY)
            return status;
        for (size_t i = 0; i < load->out.entry_count; i++)
            next += load->out.entries[i].key.kind == GM_ENTRY_LOG;
        GM_TRY(batch_commit(load, err));
    }
    return GM_OK;
}

/* Queues only the ledger's entries, whose kinds lie among those of jobs. */
static enum gm_status state_load(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_broker_kind_is_ledger(entry->key.kind) ? entry_load(ctx, entry, err) : GM_OK;
}

/* Gives the version of the copied entries to their new store. A broker's own store also keeps its
   jobs, so it gets the lower of the two versions, and may be migrated again. */
static enum gm_status version_queue(struct gm_store *from, struct load *load, bool restores,
                                    struct gm_error *err)
{
    const struct gm_entry_key key = {.kind = GM_ENTRY_VERSION};
    uint64_t ours, theirs;
    GM_TRY(number_read(from, GM_ENTRY_VERSION, &ours, err));
    GM_TRY(number_read(load->to, GM_ENTRY_VERSION, &theirs, err));
    if (ours == theirs || (restores && ours > theirs))
        return GM_OK;
    if (gm_broker_out_drop(&load->out, key) != GM_OK)
        return gm_error_no_memory(err);
    return gm_store_get(from, key, entry_load, load, err);
}

/* Replaces the ledger's current state in one transaction. Workers' records are never deleted,
   because a mirror that was created after them lacks some, and jobs refer to them. */
static enum gm_status state_copy(struct gm_store *from, struct load *load, bool restores,
                                 struct gm_error *err)
{
    const struct gm_entry_key workers = {.kind = GM_ENTRY_KEY};
    const struct gm_entry_key accounts = {.kind = GM_ENTRY_ACCOUNT};
    const struct gm_entry_key end = {.kind = GM_ENTRY_LOADED};
    load->drops = true;
    GM_TRY(gm_store_range(load->to, &accounts, &end, state_load, load, err));
    load->drops = false;
    GM_TRY(gm_store_range(from, &workers, &end, state_load, load, err));
    GM_TRY(version_queue(from, load, restores, err));
    if (restores)
        GM_TRY(gm_broker_mail_merge(from, load->to, &load->out, err));
    return batch_commit(load, err);
}

/* Queues a marker that tells the broker how many ledger entries its jobs already reflect. An
   existing marker keeps its value. */
static enum gm_status restore_marker_queue(struct load *load, uint64_t next, struct gm_error *err)
{
    const struct gm_entry_key key = {.kind = GM_ENTRY_RESTORED};
    const struct gm_entry_key after = {.kind = GM_ENTRY_RESTORED + 1};
    struct gm_buf value;
    GM_TRY(gm_store_range(load->to, &key, &after, first_field_read, &next, err));
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_cbor_put_map(&value, 1);
    gm_cbor_put_u64(&value, 0);
    gm_cbor_put_u64(&value, next);
    const struct gm_entry entry = {.key = key, .value = gm_buf_view(&value)};
    const enum gm_status status =
        value.status != GM_OK ? value.status : entry_load(load, &entry, err);
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_restore_marker_write(struct gm_store *store, struct gm_error *err)
{
    struct load load = {.to = store};
    uint64_t next;
    GM_TRY(gm_broker_ledger_next(store, &next, err));
    gm_broker_out_init(&load.out);
    enum gm_status status = restore_marker_queue(&load, next, err);
    if (status == GM_OK)
        status = batch_commit(&load, err);
    gm_broker_out_fini(&load.out);
    return status;
}

enum gm_status gm_broker_ledger_copy(struct gm_store *from, struct gm_store *to, bool restores,
                                     bool *copied, struct gm_error *err)
{
    struct load load = {.to = to};
    uint8_t ours[GM_BROKER_REQUEST_BYTES], theirs[GM_BROKER_REQUEST_BYTES];
    const struct gm_entry revision = {.key.kind = GM_ENTRY_REVISION, .value = {ours, sizeof ours}};
    uint64_t next, end;
    GM_TRY(gm_broker_ledger_next(from, &end, err));
    GM_TRY(gm_broker_ledger_next(to, &next, err));
    GM_TRY(gm_store_revision_read(from, ours, err));
    GM_TRY(gm_store_revision_read(to, theirs, err));
    *copied = end > next || (end == next && gm_load_u64(ours) > gm_load_u64(theirs));
    /* A mirror may have been created later than its broker, or may have missed what a standby
       recorded without a posting. So it gets the current state and the newest records even if the
       ledgers are equally long. */
    if (!*copied && (restores || end < next))
        return GM_OK;
    GM_TRY(gm_store_requests_copy(from, to, next, end, err));
    gm_broker_out_init(&load.out);
    enum gm_status status = log_copy(from, &load, next, end, err);
    if (status == GM_OK && restores)
        status = restore_marker_queue(&load, next, err);
    if (status == GM_OK)
        status = entry_load(&load, &revision, err);
    if (status == GM_OK)
        status = state_copy(from, &load, restores, err);
    gm_broker_out_fini(&load.out);
    return status;
}

/* Creates a broker that holds only the store's workers. The caller frees it, even on failure. */
static enum gm_status workers_load(struct gm_store *store, const struct gm_broker_config *rules,
                                   struct gm_broker **out, struct gm_error *err)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_KEY};
    const struct gm_entry_key to = {.kind = GM_ENTRY_KEY + 1};
    GM_TRY(gm_broker_new(rules, out, err));
    GM_TRY(gm_broker_store_format_read(store, *out, err));
    return gm_store_range(store, &from, &to, broker_entry_load, *out, err);
}

static enum gm_status missing_bans_queue(const struct gm_broker *one, const struct gm_broker *other,
                                         struct load *load, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    for (size_t i = 0; i < one->worker_count && status == GM_OK; i++) {
        const struct gm_broker_worker *worker = one->workers[i];
        const struct gm_broker_worker *same = gm_broker_worker_find(other, &worker->key);
        if (!worker->banned || (same != NULL && same->banned))
            continue;
        value.size_bytes = 0;
        gm_cbor_put_map(&value, 1);
        gm_cbor_put_u64(&value, 0);
        gm_cbor_put_bytes(&value, worker->why, strlen(worker->why));
        struct gm_entry entry = {.key = gm_broker_worker_key(&worker->key),
                                 .value = gm_buf_view(&value)};
        entry.key.kind = GM_ENTRY_BAN_DUE;
        status = value.status != GM_OK ? value.status : entry_load(load, &entry, err);
    }
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_bans_merge(struct gm_store *store, struct gm_store *copy,
                                    const struct gm_broker_config *rules, bool *noted,
                                    struct gm_error *err)
{
    struct gm_broker *ours = NULL, *theirs = NULL;
    struct load load = {.to = store};
    gm_broker_out_init(&load.out);
    enum gm_status status = workers_load(store, rules, &ours, err);
    if (status == GM_OK)
        status = workers_load(copy, rules, &theirs, err);
    if (status == GM_OK)
        status = missing_bans_queue(ours, theirs, &load, err);
    if (status == GM_OK)
        status = missing_bans_queue(theirs, ours, &load, err);
    *noted = status == GM_OK && load.out.entry_count > 0;
    if (*noted)
        status = batch_commit(&load, err);
    gm_broker_out_fini(&load.out);
    gm_broker_free(ours);
    gm_broker_free(theirs);
    return status;
}

/* ---- members ---- */

/* Copies the membership records that are newer in `from`. Each begins with its version, in the
   position where the ledger's header has its length, so the same code reads both. */
static enum gm_status newer_members_copy(struct gm_store *from, struct gm_store *to, bool *copied,
                                         struct gm_error *err)
{
    const struct gm_entry_key first = {.kind = GM_ENTRY_MEMBER};
    const struct gm_entry_key end = {.kind = GM_ENTRY_ACCESS + 1};
    struct load load = {.to = to}, old = {.to = to};
    size_t at = 0, count = 0;
    gm_broker_out_init(&load.out);
    gm_broker_out_init(&old.out);
    enum gm_status status = gm_store_range(from, &first, &end, entry_load, &load, err);
    if (status == GM_OK)
        status = gm_store_range(to, &first, &end, entry_load, &old, err);
    for (size_t i = 0; i < load.out.entry_count && status == GM_OK; i++) {
        const struct gm_entry *entry = &load.out.entries[i];
        uint64_t version = 0, old_version = 0;
        int order = -1;
        while (at < old.out.entry_count &&
               (order = gm_entry_key_compare(&old.out.entries[at].key, &entry->key)) < 0)
            at++;
        status = first_field_read(&version, entry, err);
        if (status == GM_OK && order == 0)
            status = first_field_read(&old_version, &old.out.entries[at], err);
        if (version > old_version)
            load.out.entries[count++] = *entry;
    }
    load.out.entry_count = count;
    if (status == GM_OK && count > 0)
        status = batch_commit(&load, err);
    *copied = count > 0;
    gm_broker_out_fini(&load.out);
    gm_broker_out_fini(&old.out);
    return status;
}

enum gm_status gm_broker_members_merge(struct gm_store *store, struct gm_store *copy, bool *changed,
                                       struct gm_error *err)
{
    bool copied;
    GM_TRY(newer_members_copy(copy, store, changed, err));
    return newer_members_copy(store, copy, &copied, err);
}
