#include "roles/federated/privacy/budget_log.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/tlog/scan.h"
#include "foundations/trust/cbor/cbor.h"

/* The keys of an entry's CBOR map. They are stored on disk, so their values must not change. */
enum { KEY_VERSION, KEY_STEP, KEY_SET, KEY_RATE, KEY_NOISE, KEY_LOST, KEY_TIME, KEY_COUNT };
enum { VERSION = 1, ENTRY_BYTES_MAX = 256 };

static uint64_t bits_of(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    return bits;
}

static double from_bits(uint64_t bits)
{
    double value;
    memcpy(&value, &bits, sizeof value);
    return value;
}

static void entry_put(struct gm_buf *out, const struct gm_spending *entry)
{
    const uint64_t numbers[] = {[KEY_RATE] = bits_of(entry->cost.rate),
                                [KEY_NOISE] = bits_of(entry->cost.noise),
                                [KEY_LOST] = bits_of(entry->cost.lost),
                                [KEY_TIME] = entry->unix_s};
    gm_cbor_put_map(out, KEY_COUNT);
    gm_cbor_put_u64(out, KEY_VERSION);
    gm_cbor_put_u64(out, VERSION);
    gm_cbor_put_u64(out, KEY_STEP);
    gm_cbor_put_bytes(out, entry->step.bytes, GM_HASH_SIZE);
    gm_cbor_put_u64(out, KEY_SET);
    gm_cbor_put_bytes(out, entry->set.bytes, GM_HASH_SIZE);
    for (uint64_t key = KEY_RATE; key < KEY_COUNT; key++) {
        gm_cbor_put_u64(out, key);
        gm_cbor_put_u64(out, numbers[key]);
    }
}

static enum gm_status entry_read(struct gm_bytes bytes, struct gm_spending *out,
                                 struct gm_error *err)
{
    struct gm_cbor_reader reader;
    uint64_t version, numbers[KEY_COUNT];
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(gm_cbor_map_begin(&reader, "entry", NULL));
    GM_TRY(gm_cbor_map_key(&reader, KEY_VERSION, "version"));
    GM_TRY(gm_cbor_read_u64_max(&reader, "version", VERSION, &version));
    GM_TRY(gm_cbor_map_key(&reader, KEY_STEP, "step"));
    GM_TRY(gm_cbor_read_exact(&reader, "step", out->step.bytes, GM_HASH_SIZE));
    GM_TRY(gm_cbor_map_key(&reader, KEY_SET, "set"));
    GM_TRY(gm_cbor_read_exact(&reader, "set", out->set.bytes, GM_HASH_SIZE));
    for (int key = KEY_RATE; key < KEY_COUNT; key++) {
        GM_TRY(gm_cbor_map_key(&reader, key, "number"));
        GM_TRY(gm_cbor_read_u64(&reader, "number", &numbers[key]));
    }
    GM_TRY(gm_cbor_end(&reader));
    out->cost = (struct gm_rdp_step){from_bits(numbers[KEY_RATE]), from_bits(numbers[KEY_NOISE]),
                                     from_bits(numbers[KEY_LOST])};
    out->unix_s = numbers[KEY_TIME];
    return gm_cbor_read_done(&reader);
}

static enum gm_status entry_append_in_memory(struct gm_budget_log *ledger,
                                             const struct gm_spending *entry, struct gm_error *err)
{
    struct gm_spending *entries =
        gm_mem_resize(ledger->entries, ledger->count + 1, sizeof *entries);
    if (entries == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    ledger->entries = entries;
    entries[ledger->count++] = *entry;
    gm_rdp_add(&ledger->budget, &entry->cost);
    return GM_OK;
}

static enum gm_status log_leaf_load(void *ctx, uint64_t index, struct gm_bytes leaf,
                                    struct gm_error *err)
{
    struct gm_spending entry;
    (void)index;
    GM_TRY(entry_read(leaf, &entry, err));
    return entry_append_in_memory(ctx, &entry, err);
}

static enum gm_status checkpoint_read(const struct gm_budget_log *ledger, struct gm_vkey *vkey,
                                      struct gm_checkpoint *out, struct gm_error *err)
{
    struct gm_buf note;
    GM_TRY(gm_tlog_vkey_read(ledger->folder, vkey, err));
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    const enum gm_status status = gm_tlog_checkpoint_read(ledger->folder, vkey, &note, out, err);
    gm_buf_fini(&note);
    return status;
}

enum gm_status gm_budget_log_open(struct gm_budget_log *ledger, const char *folder, bool writes,
                                  struct gm_error *err)
{
    struct gm_vkey vkey;
    struct gm_checkpoint checkpoint;
    *ledger = (struct gm_budget_log){.folder = gm_path_join(folder, "public")};
    enum gm_status status = ledger->folder != NULL
                                ? GM_OK
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    if (status == GM_OK && writes)
        status = gm_tlog_writer_open(folder, &ledger->log, err);
    if (status == GM_OK)
        status = checkpoint_read(ledger, &vkey, &checkpoint, err);
    if (status == GM_OK)
        status = gm_tlog_scan(ledger->folder, &checkpoint, log_leaf_load, ledger, err);
    if (status != GM_OK)
        gm_budget_log_close(ledger);
    return status;
}

void gm_budget_log_close(struct gm_budget_log *ledger)
{
    gm_tlog_writer_close(ledger->log);
    gm_mem_free(ledger->folder);
    gm_mem_free(ledger->entries);
    *ledger = (struct gm_budget_log){0};
}

const struct gm_spending *gm_budget_log_find(const struct gm_budget_log *ledger,
                                             const struct gm_hash *step)
{
    for (size_t i = ledger->count; i-- > 0;) {
        if (gm_hash_equal(&ledger->entries[i].step, step))
            return &ledger->entries[i];
    }
    return NULL;
}

enum gm_status gm_budget_log_add(struct gm_budget_log *ledger, const struct gm_spending *spendings,
                                 size_t count, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < count && status == GM_OK; i++) {
        struct gm_buf bytes;
        gm_buf_init(&bytes, ENTRY_BYTES_MAX);
        entry_put(&bytes, &spendings[i]);
        status = bytes.status;
        if (status == GM_OK)
            gm_tlog_writer_add(ledger->log, gm_buf_view(&bytes));
        gm_buf_fini(&bytes);
    }
    GM_TRY(status);
    GM_TRY(gm_tlog_writer_publish(ledger->log, spendings->unix_s * 1000, err));
    for (size_t i = 0; i < count; i++)
        GM_TRY(entry_append_in_memory(ledger, &spendings[i], err));
    return GM_OK;
}

enum gm_status gm_budget_log_witness_check(const struct gm_budget_log *ledger, const char *vkey,
                                           const char *checkpoint, struct gm_error *err)
{
    struct gm_vkey own, witness;
    struct gm_checkpoint now, seen;
    struct gm_bytes text;
    struct gm_buf note;
    GM_TRY(gm_vkey_parse(&witness, vkey, err));
    GM_TRY(checkpoint_read(ledger, &own, &now, err));
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status = gm_file_read(checkpoint, &note, err);
    if (status == GM_OK)
        status = gm_note_open(gm_buf_view(&note), &witness, &text, NULL, err);
    if (status == GM_OK)
        status = gm_checkpoint_open(&seen, gm_buf_view(&note), &own, err);
    gm_buf_fini(&note);
    if (status == GM_NOT_FOUND)
        return GM_BUSY;
    GM_TRY(status);
    if (seen.size < now.size)
        return GM_BUSY;
    if (seen.size == now.size && gm_hash_equal(&seen.root, &now.root))
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s: the witness has signed %" PRIu64 " entries, here are %" PRIu64
                        ": an old copy, which would spend the budget twice",
                        ledger->folder, seen.size, now.size);
}
