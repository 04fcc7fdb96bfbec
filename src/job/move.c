#include "job/move.h"

#include <string.h>

#include "trust/cbor/cbor.h"

enum {
    KEY_FORMAT,
    KEY_RECIPE,
    KEY_STEP,
    KEY_STATE,
    KEY_LOSSES,
    KEY_BEST_STEP,
    KEY_BEST,
    KEY_COUNT
};

#define FORMAT "gradmill job on its way/"

enum gm_status gm_move_encode(const struct gm_move *move, struct gm_buf *out)
{
    gm_cbor_put_map(out, move->best_step == 0 ? KEY_BEST_STEP : KEY_COUNT);
    gm_cbor_put_u64(out, KEY_FORMAT);
    gm_cbor_put_text(out, move->best_step == 0 ? FORMAT "1" : FORMAT "2");
    gm_cbor_put_u64(out, KEY_RECIPE);
    gm_cbor_put_bytes(out, move->recipe.bytes, GM_HASH_SIZE);
    gm_cbor_put_u64(out, KEY_STEP);
    gm_cbor_put_u64(out, move->step);
    gm_cbor_put_u64(out, KEY_STATE);
    gm_cbor_put_bytes(out, move->state.data, move->state.size_bytes);
    gm_cbor_put_u64(out, KEY_LOSSES);
    gm_cbor_put_bytes(out, move->losses.data, move->losses.size_bytes);
    if (move->best_step != 0) {
        gm_cbor_put_u64(out, KEY_BEST_STEP);
        gm_cbor_put_u64(out, move->best_step);
        gm_cbor_put_u64(out, KEY_BEST);
        gm_cbor_put_bytes(out, move->best.data, move->best.size_bytes);
    }
    return out->status;
}

/* A recipe has a number there. */
static enum gm_status format_read(struct gm_cbor_reader *reader, struct gm_bytes *version)
{
    const size_t size = sizeof FORMAT - 1;
    GM_TRY(gm_cbor_map_begin(reader, "job checkpoint", NULL));
    GM_TRY(gm_cbor_map_key(reader, KEY_FORMAT, "format"));
    GM_TRY(gm_cbor_read_text(reader, "format", version));
    if (version->size_bytes < size || memcmp(version->data, FORMAT, size) != 0)
        return gm_error_set(reader->err, GM_INVALID, "not a job checkpoint");
    *version = (struct gm_bytes){version->data + size, version->size_bytes - size};
    return GM_OK;
}

bool gm_move_is(struct gm_bytes bytes)
{
    struct gm_cbor_reader reader;
    struct gm_bytes version;
    gm_cbor_reader_init(&reader, bytes, NULL);
    return format_read(&reader, &version) == GM_OK;
}

static enum gm_status list_read(struct gm_cbor_reader *reader, int64_t key, const char *field,
                                size_t unit, struct gm_bytes *out)
{
    GM_TRY(gm_cbor_map_key(reader, key, field));
    GM_TRY(gm_cbor_read_bytes(reader, field, out));
    return out->size_bytes % unit == 0
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID, "%s: %zu bytes, no list of %zu", field,
                              out->size_bytes, unit);
}

static enum gm_status best_read(struct gm_cbor_reader *reader, struct gm_move *out)
{
    uint64_t step;
    GM_TRY(gm_cbor_map_key(reader, KEY_BEST_STEP, "best step"));
    GM_TRY(gm_cbor_read_u64(reader, "best step", &step));
    GM_TRY(list_read(reader, KEY_BEST, "best state", GM_HASH_SIZE, &out->best));
    if (step == 0 || step >= out->step || out->best.size_bytes != out->state.size_bytes)
        return gm_error_set(reader->err, GM_INVALID,
                            "the best state is not an earlier one of the job");
    out->best_step = (uint32_t)step;
    return GM_OK;
}

enum gm_status gm_move_decode(struct gm_bytes bytes, struct gm_move *out, struct gm_error *err)
{
    struct gm_cbor_reader reader;
    struct gm_bytes version;
    uint64_t step;
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(format_read(&reader, &version));
    *out = (struct gm_move){.step = 0};
    if (version.size_bytes != 1 || (version.data[0] != '1' && version.data[0] != '2'))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "a job checkpoint of version %.*s, written by a newer gradmill; this "
                            "one knows 1 and 2",
                            (int)(version.size_bytes < 16 ? version.size_bytes : 16),
                            (const char *)version.data);
    GM_TRY(gm_cbor_map_key(&reader, KEY_RECIPE, "recipe"));
    GM_TRY(gm_cbor_read_exact(&reader, "recipe", out->recipe.bytes, GM_HASH_SIZE));
    GM_TRY(gm_cbor_map_key(&reader, KEY_STEP, "step"));
    GM_TRY(gm_cbor_read_u64_max(&reader, "step", UINT32_MAX, &step));
    out->step = (uint32_t)step;
    GM_TRY(list_read(&reader, KEY_STATE, "state", GM_HASH_SIZE, &out->state));
    GM_TRY(list_read(&reader, KEY_LOSSES, "losses", GM_MOVE_POINT_BYTES, &out->losses));
    if (version.data[0] == '2')
        GM_TRY(best_read(&reader, out));
    GM_TRY(gm_cbor_end(&reader));
    return gm_cbor_read_done(&reader);
}
