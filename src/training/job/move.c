#include "training/job/move.h"

#include <string.h>

#include "foundations/trust/cbor/cbor.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"

enum {
    KEY_FORMAT,
    KEY_RECIPE,
    KEY_STEP,
    KEY_STATE,
    KEY_LOSSES,
    KEY_BEST_STEP,
    KEY_BEST,
    KEY_PENDING,
    KEY_COUNT
};

#define FORMAT "gradmill job on its way/"

bool gm_move_takes_pending(const struct gm_recipe *recipe)
{
    return gm_evaluation_task_count(recipe) > 1 && !gm_diloco_is_outer(recipe);
}

static void pending_states_encode(const struct gm_move *move, struct gm_buf *out)
{
    gm_cbor_put_u64(out, KEY_PENDING);
    gm_cbor_put_array(out, 2 * (size_t)move->pending_count);
    for (uint32_t i = 0; i < move->pending_count; i++) {
        gm_cbor_put_u64(out, move->pending[i].step);
        gm_cbor_put_bytes(out, move->pending[i].state.data, move->pending[i].state.size_bytes);
    }
}

/* Writes the oldest version of the format that can hold all of `move`. */
enum gm_status gm_move_encode(const struct gm_move *move, struct gm_buf *out)
{
    static const struct {
        const char *format;
        size_t key_count;
    } versions[] = {
        {FORMAT "1", KEY_BEST_STEP}, {FORMAT "2", KEY_PENDING}, {FORMAT "3", KEY_COUNT}};
    const int version = move->pending_count != 0 ? 3 : move->best_step != 0 ? 2 : 1;
    gm_cbor_put_map(out, versions[version - 1].key_count);
    gm_cbor_put_u64(out, KEY_FORMAT);
    gm_cbor_put_text(out, versions[version - 1].format);
    gm_cbor_put_u64(out, KEY_RECIPE);
    gm_cbor_put_bytes(out, move->recipe.bytes, GM_HASH_SIZE);
    gm_cbor_put_u64(out, KEY_STEP);
    gm_cbor_put_u64(out, move->step);
    gm_cbor_put_u64(out, KEY_STATE);
    gm_cbor_put_bytes(out, move->state.data, move->state.size_bytes);
    gm_cbor_put_u64(out, KEY_LOSSES);
    gm_cbor_put_bytes(out, move->losses.data, move->losses.size_bytes);
    if (version >= 2) {
        gm_cbor_put_u64(out, KEY_BEST_STEP);
        gm_cbor_put_u64(out, move->best_step);
        gm_cbor_put_u64(out, KEY_BEST);
        gm_cbor_put_bytes(out, move->best.data, move->best.size_bytes);
    }
    if (version >= 3)
        pending_states_encode(move, out);
    return out->status;
}

/* Reads the format's name and returns the version at its end. This fails for a recipe, whose first
   field is a number. */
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

static enum gm_status best_read(struct gm_cbor_reader *reader, bool optional, struct gm_move *out)
{
    uint64_t step;
    GM_TRY(gm_cbor_map_key(reader, KEY_BEST_STEP, "best step"));
    GM_TRY(gm_cbor_read_u64(reader, "best step", &step));
    GM_TRY(list_read(reader, KEY_BEST, "best state", GM_HASH_SIZE, &out->best));
    if (optional && step == 0 && out->best.size_bytes == 0)
        return GM_OK;
    if (step == 0 || step >= out->step || out->best.size_bytes != out->state.size_bytes)
        return gm_error_set(reader->err, GM_INVALID,
                            "the best state is not an earlier one of the job");
    out->best_step = (uint32_t)step;
    return GM_OK;
}

static enum gm_status pending_states_read(struct gm_cbor_reader *reader, struct gm_move *out)
{
    uint64_t count, later = out->step;
    GM_TRY(gm_cbor_map_key(reader, KEY_PENDING, "pending"));
    GM_TRY(gm_cbor_array_begin(reader, "pending", &count));
    if (count == 0 || count % 2 != 0 || count / 2 > GM_MOVE_PENDING_MAX)
        return gm_error_set(reader->err, GM_INVALID, "pending: not 1 to %d steps and their states",
                            GM_MOVE_PENDING_MAX);
    while (out->pending_count < count / 2) {
        struct gm_bytes state;
        uint64_t step;
        GM_TRY(gm_cbor_read_u64(reader, "pending step", &step));
        GM_TRY(gm_cbor_read_bytes(reader, "pending state", &state));
        if (step >= later || (step != 0 && step == out->best_step) ||
            state.size_bytes != out->state.size_bytes)
            return gm_error_set(reader->err, GM_INVALID,
                                "a pending state is not an earlier one of the job");
        out->pending[out->pending_count++] = (struct gm_move_pending){(uint32_t)step, state};
        later = step;
    }
    return gm_cbor_end(reader);
}

enum gm_status gm_move_decode(struct gm_bytes bytes, struct gm_move *out, struct gm_error *err)
{
    struct gm_cbor_reader reader;
    struct gm_bytes version;
    uint64_t step;
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(format_read(&reader, &version));
    *out = (struct gm_move){.step = 0};
    if (version.size_bytes != 1 || version.data[0] < '1' || version.data[0] > '3')
        return gm_error_set(err, GM_UNSUPPORTED,
                            "a job checkpoint of version %.*s, written by a newer gradmill; this "
                            "one knows 1 to 3",
                            (int)(version.size_bytes < 16 ? version.size_bytes : 16),
                            (const char *)version.data);
    GM_TRY(gm_cbor_map_key(&reader, KEY_RECIPE, "recipe"));
    GM_TRY(gm_cbor_read_exact(&reader, "recipe", out->recipe.bytes, GM_HASH_SIZE));
    GM_TRY(gm_cbor_map_key(&reader, KEY_STEP, "step"));
    GM_TRY(gm_cbor_read_u64_max(&reader, "step", UINT32_MAX, &step));
    out->step = (uint32_t)step;
    GM_TRY(list_read(&reader, KEY_STATE, "state", GM_HASH_SIZE, &out->state));
    GM_TRY(list_read(&reader, KEY_LOSSES, "losses", GM_MOVE_POINT_BYTES, &out->losses));
    if (version.data[0] >= '2')
        GM_TRY(best_read(&reader, version.data[0] >= '3', out));
    if (version.data[0] >= '3')
        GM_TRY(pending_states_read(&reader, out));
    GM_TRY(gm_cbor_end(&reader));
    return gm_cbor_read_done(&reader);
}
