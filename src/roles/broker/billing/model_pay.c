#include "roles/broker/billing/model_pay.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/segment/segments.h"
#include "roles/broker/state/table.h"

#define ROW(...) GM_SCHEMA_FIELD(struct gm_broker_model_pay, __VA_ARGS__)
static const struct gm_schema_field row_fields[] = {
    ROW(0, ms, &gm_schema_uint),
    ROW(1, nano, &gm_schema_uint),
    GM_SCHEMA_END,
};

/* ---- the rows, which are sorted by day and name ---- */

static struct gm_entry_key row_key(const struct gm_broker_model_pay *row)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_MODEL_PAY,
                               .size_bytes = (uint32_t)(sizeof row->day + strlen(row->name))};
    gm_store_u64(key.bytes, row->day);
    memcpy(key.bytes + sizeof row->day, row->name, key.size_bytes - sizeof row->day);
    return key;
}

static int name_compare(const void *left, const void *right)
{
    const struct gm_broker_model_pay *a = left, *b = right;
    return strcmp(a->name, b->name);
}

static int row_compare(const void *left, const void *right)
{
    const struct gm_broker_model_pay *a = left, *b = right;
    return a->day != b->day ? (a->day < b->day ? -1 : 1) : name_compare(a, b);
}

static size_t row_index(const struct gm_broker_ledger *ledger,
                        const struct gm_broker_model_pay *sought, int *found)
{
    return gm_list_find((void *const *)ledger->models, ledger->model_count, sought, row_compare,
                        found);
}

static void sums_add(struct gm_broker_model_pay *sum, const struct gm_broker_model_pay *more)
{
    sum->ms = gm_u64_saturating_add(sum->ms, more->ms);
    sum->nano = gm_u64_saturating_add(sum->nano, more->nano);
}

static enum gm_status row_put(const struct gm_broker_model_pay *row, struct gm_broker_out *out)
{
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(row_fields, row, &value);
    const enum gm_status status = value.status != GM_OK
                                      ? value.status
                                      : gm_broker_out_put(out, row_key(row), gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

/* Adds to the row with the same day and name, and stores it in `out` unless that is NULL. */
static enum gm_status row_add(struct gm_broker_ledger *ledger,
                              const struct gm_broker_model_pay *more, struct gm_broker_out *out)
{
    int found;
    const size_t at = row_index(ledger, more, &found);
    if (found) {
        sums_add(ledger->models[at], more);
    } else {
        struct gm_broker_model_pay *row = gm_mem_new(1, sizeof *row);
        if (row == NULL)
            return GM_NO_MEMORY;
        *row = *more;
        GM_TRY(gm_list_insert((void ***)&ledger->models, &ledger->model_count,
                              &ledger->model_capacity, at, row));
    }
    return out == NULL ? GM_OK : row_put(ledger->models[at], out);
}

static enum gm_status row_remove(struct gm_broker *broker, size_t at)
{
    GM_TRY(gm_broker_out_drop(broker->out, row_key(broker->ledger.models[at])));
    gm_mem_free(broker->ledger.models[at]);
    gm_list_remove((void **)broker->ledger.models, &broker->ledger.model_count, at);
    return GM_OK;
}

/* ---- counting ---- */

/* If the day has no room for another name, either the new one or the one that has earned least
   goes to the other devices. Small tasks under many names therefore displace nobody. */
static enum gm_status room_make(struct gm_broker *broker, struct gm_broker_model_pay *more)
{
    struct gm_broker_ledger *ledger = &broker->ledger;
    int found;
    (void)row_index(ledger, more, &found);
    if (found || more->name[0] == '\0')
        return GM_OK;
    size_t first = row_index(ledger, &(struct gm_broker_model_pay){.day = more->day}, &found);
    first += found != 0;
    size_t least = first, end = first;
    for (; end < ledger->model_count && ledger->models[end]->day == more->day; end++)
        least = ledger->models[end]->nano < ledger->models[least]->nano ? end : least;
    if (end - first < GM_MODEL_PAY_NAMES_PER_DAY)
        return GM_OK;
    struct gm_broker_model_pay displaced = *ledger->models[least];
    if (displaced.nano >= more->nano) {
        more->name[0] = '\0';
        return GM_OK;
    }
    displaced.name[0] = '\0';
    GM_TRY(row_remove(broker, least));
    return row_add(ledger, &displaced, broker->out);
}

enum gm_status gm_broker_model_pay_add(struct gm_broker *broker,
                                       const struct gm_broker_lease *lease, uint64_t nano)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    struct gm_broker_ledger *ledger = &broker->ledger;
    struct gm_broker_description said;
    if (lease->upload_mono_ms == 0 || (int64_t)lease->upload_mono_ms < lease->granted_mono_ms)
        return GM_OK;
    const uint64_t devices =
        lease->segment != NULL ? gm_u64_max(lease->segment->device_count, 1) : 1;
    struct gm_broker_model_pay more = {
        .day = broker->event->now.unix_ms / GM_DAY_MS,
        .ms = (uint64_t)((int64_t)lease->upload_mono_ms - lease->granted_mono_ms) * devices,
        .nano = nano - (uint64_t)((double)nano * lease->fees.fee_ppm / GM_PPM)};
    if (peer != NULL && !lease->by_processor &&
        gm_broker_device_describe(broker, peer, lease->slot, &said))
        gm_plain_copy(more.name, sizeof more.name, gm_message_text(said.name));
    while (ledger->model_count > 0 && ledger->models[0]->day + GM_MODEL_PAY_DAYS <= more.day)
        GM_TRY(row_remove(broker, 0));
    GM_TRY(room_make(broker, &more));
    return row_add(ledger, &more, broker->out);
}

/* ---- the sums of all days ---- */

static int pay_compare(const void *left, const void *right)
{
    const struct gm_broker_model_pay *a = left, *b = right;
    return a->nano != b->nano ? (a->nano > b->nano ? -1 : 1) : name_compare(a, b);
}

enum gm_status gm_broker_model_pay_sum(
    const struct gm_broker *broker, uint64_t today,
    struct gm_broker_model_pay out[static GM_MODEL_PAY_LISTED + 1])
{
    const struct gm_broker_ledger *ledger = &broker->ledger;
    struct gm_broker_model_pay *rows = gm_mem_new(ledger->model_count + 1, sizeof *rows), all = {0};
    size_t count = 0, name_count = 0, listed = 0;
    if (rows == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < ledger->model_count; i++) {
        if (ledger->models[i]->day <= today && ledger->models[i]->day + GM_MODEL_PAY_DAYS > today)
            rows[count++] = *ledger->models[i];
    }
    qsort(rows, count, sizeof *rows, name_compare);
    for (size_t i = 0; i < count; i++) {
        sums_add(&all, &rows[i]);
        if (name_count > 0 && name_compare(&rows[name_count - 1], &rows[i]) == 0)
            sums_add(&rows[name_count - 1], &rows[i]);
        else
            rows[name_count++] = rows[i];
    }
    qsort(rows, name_count, sizeof *rows, pay_compare);
    memset(out, 0, (GM_MODEL_PAY_LISTED + 1) * sizeof *out);
    for (size_t i = 0; i < name_count; i++) {
        if (listed < GM_MODEL_PAY_LISTED && rows[i].name[0] != '\0' &&
            rows[i].nano >= all.nano / 1000)
            out[listed++] = rows[i];
        else
            sums_add(&out[GM_MODEL_PAY_LISTED], &rows[i]);
    }
    gm_mem_free(rows);
    return GM_OK;
}

/* ---- the store ---- */

enum gm_status gm_broker_model_pay_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                        struct gm_cbor_reader *r)
{
    struct gm_broker_model_pay row = {.day = gm_load_u64(key->bytes)};
    if (key->size_bytes < sizeof row.day || key->size_bytes >= sizeof row.day + sizeof row.name)
        return gm_error_set(r->err, GM_INVALID, "a model's key of %u bytes", key->size_bytes);
    memcpy(row.name, key->bytes + sizeof row.day, key->size_bytes - sizeof row.day);
    GM_TRY(gm_schema_pairs_read(row_fields, &row, r));
    return row_add(&broker->ledger, &row, NULL);
}

enum gm_status gm_broker_model_pay_snapshot(const struct gm_broker *broker,
                                            struct gm_broker_out *out)
{
    for (size_t i = 0; i < broker->ledger.model_count; i++)
        GM_TRY(row_put(broker->ledger.models[i], out));
    return GM_OK;
}
