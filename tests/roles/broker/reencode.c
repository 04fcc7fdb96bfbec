/* Loads a broker's database, encodes all its records again, and prints their number and a hash:

     reencode STATE.DB

   The broker's blobs are not loaded, so no job is planned again. */
#include <stdio.h>

#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/broker.h"
#include "roles/broker/server/store/ledger_mirror.h"

static enum gm_status blob_lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                  struct gm_error *err)
{
    (void)ctx, (void)name, (void)out;
    return gm_error_set(err, GM_NOT_FOUND, "no blobs");
}

static enum gm_status records_print(const struct gm_broker *broker, struct gm_error *err)
{
    struct gm_broker_out out;
    struct gm_buf all;
    char hex[GM_HASH_HEX_SIZE];
    gm_broker_out_init(&out);
    gm_buf_init(&all, SIZE_MAX);
    const enum gm_status status = gm_broker_snapshot(broker, &out);
    for (size_t i = 0; i < out.entry_count; i++) {
        gm_buf_append(&all, out.entries[i].key.bytes, out.entries[i].key.size_bytes);
        gm_buf_append(&all, out.entries[i].value.data, out.entries[i].value.size_bytes);
    }
    const struct gm_hash hash = gm_blake3(all.data, all.size_bytes);
    (void)printf("%zu %.16s\n", out.entry_count, gm_hash_hex(hex, &hash));
    *err = out.err;
    gm_buf_fini(&all);
    gm_broker_out_fini(&out);
    return status;
}

int main(int argc, char **argv)
{
    static const struct gm_key key;
    const struct gm_broker_config config = {.key = &key, .blobs.lookup.bytes = blob_lookup};
    const struct gm_broker_time now = {.mono_ms = 1, .unix_ms = 1};
    struct gm_error err = {.text = "expected the path of a state.db"};
    struct gm_store *store = NULL;
    struct gm_broker *broker = NULL;
    enum gm_status status = argc == 2 ? gm_store_sqlite_look(argv[1], &store, &err) : GM_USAGE;
    if (status == GM_OK)
        status = gm_broker_new(&config, &broker, &err);
    if (status == GM_OK)
        status = gm_broker_store_load(store, broker, &err);
    if (status == GM_OK)
        status = gm_broker_load_finish(broker, now, &err);
    if (status == GM_OK)
        status = records_print(broker, &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "reencode: %s\n", err.text);
    gm_broker_free(broker);
    gm_store_close(store);
    return status != GM_OK;
}
