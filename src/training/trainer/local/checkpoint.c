/* Checkpoints of a job that runs alone: tensors as blobs, then one small file that names them. */
#include <math.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/dialect.h"
#include "training/trainer/local/local_job.h"

enum { CHECKPOINT_VERSION = 2, COPY_BYTES = 1 << 20, CHECKPOINT_BYTES_MAX = 4 << 20 };
enum { KEY_VERSION, KEY_RECIPE, KEY_STEP, KEY_LOSS_FIRST, KEY_LOSS_LAST, KEY_STATE };
enum {
    KEY_LOSS_VALIDATION = KEY_STATE + 1,
    KEY_BEST_STEP,
    KEY_BEST_LOSS,
    KEY_COUNT
}; /* version 2 */

struct checkpoint {
    struct gm_hash recipe;
    uint32_t step;
    uint32_t loss_first; /* bits */
    uint32_t loss_last;
    uint32_t loss_validation;
    uint32_t best_step, best_loss;
    struct gm_hash *state; /* state_count; owned */
};

/* ---- writing ---- */

static enum gm_status tensor_copy(struct gm_local *local, const struct gm_hash *root,
                                  struct gm_blob_writer *writer, uint64_t size_bytes,
                                  struct gm_error *err)
{
    uint8_t *room = gm_mem_new(COPY_BYTES, 1);
    if (room == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = GM_OK;
    for (uint64_t at = 0; at < size_bytes && status == GM_OK; at += COPY_BYTES) {
        uint64_t size = size_bytes - at < COPY_BYTES ? size_bytes - at : COPY_BYTES;
        status = gm_executor_read_blob(local->executor, root, at, room, size, err);
        if (status == GM_OK)
            status = gm_blob_writer_write(writer, room, size, err);
    }
    gm_mem_free(room);
    return status;
}

enum gm_status gm_local_tensor_save(struct gm_local *local, uint32_t index, struct gm_hash *name,
                                    struct gm_error *err)
{
    const struct gm_hash *root = &local->state[index];
    const struct gm_tensor_desc *desc = gm_local_state_desc(local, index);
    struct gm_tile_layout layout;
    struct gm_blob_writer *writer;
    *name = *root;
    if (gm_blob_store_has(local->store, root, NULL) && gm_blob_store_hold(local->store, root))
        return GM_OK;
    GM_TRY(gm_tensor_layout(desc, &layout, err));
    GM_TRY(gm_blob_writer_new(local->store, &writer, err));
    enum gm_status status = tensor_copy(local, root, writer, layout.blob_bytes, err);
    if (status != GM_OK) {
        gm_blob_writer_discard(writer);
        return status;
    }
    return gm_blob_writer_commit(writer, name, err);
}

static enum gm_status file_write(const struct gm_local *local, const char *path,
                                 const struct gm_hash *state, struct gm_error *err)
{
    struct gm_buf out;
    gm_buf_init(&out, CHECKPOINT_BYTES_MAX);
    gm_cbor_put_map(&out, KEY_COUNT);
    gm_cbor_put_u64(&out, KEY_VERSION);
    gm_cbor_put_u64(&out, CHECKPOINT_VERSION);
    gm_cbor_put_u64(&out, KEY_RECIPE);
    gm_cbor_put_bytes(&out, local->composed->recipe_name.bytes, GM_HASH_SIZE);
    gm_cbor_put_u64(&out, KEY_STEP);
    gm_cbor_put_u64(&out, local->step);
    gm_cbor_put_u64(&out, KEY_LOSS_FIRST);
    gm_cbor_put_u64(&out, gm_f32_bits(local->loss_first));
    gm_cbor_put_u64(&out, KEY_LOSS_LAST);
    gm_cbor_put_u64(&out, gm_f32_bits(local->loss_last));
    gm_cbor_put_u64(&out, KEY_STATE);
    gm_cbor_put_bytes(&out, state, local->composed->recipe.state_count * sizeof *state);
    gm_cbor_put_u64(&out, KEY_LOSS_VALIDATION);
    gm_cbor_put_u64(&out, gm_f32_bits(local->loss_validation));
    gm_cbor_put_u64(&out, KEY_BEST_STEP);
    gm_cbor_put_u64(&out, local->best.step);
    gm_cbor_put_u64(&out, KEY_BEST_LOSS);
    gm_cbor_put_u64(&out, gm_f32_bits(local->best.loss));
    enum gm_status status = out.status;
    if (status != GM_OK)
        (void)gm_error_set(err, status, "%s: not enough memory", path);
    else
        status = gm_file_write(path, 0644, gm_buf_view(&out), err);
    gm_buf_fini(&out);
    return status;
}

/* ---- reading ---- */

static enum gm_status bits_read(struct gm_cbor_reader *reader, int64_t key, const char *field,
                                uint32_t *out)
{
    uint64_t value;
    GM_TRY(gm_cbor_map_key(reader, key, field));
    GM_TRY(gm_cbor_read_u64_max(reader, field, UINT32_MAX, &value));
    *out = (uint32_t)value;
    return GM_OK;
}

static enum gm_status head_read(struct gm_cbor_reader *reader, struct checkpoint *out,
                                uint64_t *version)
{
    GM_TRY(gm_cbor_map_begin(reader, "checkpoint", NULL));
    GM_TRY(gm_cbor_map_key(reader, KEY_VERSION, "version"));
    GM_TRY(gm_cbor_read_u64_max(reader, "version", CHECKPOINT_VERSION, version));
    GM_TRY(gm_cbor_map_key(reader, KEY_RECIPE, "recipe"));
    GM_TRY(gm_cbor_read_exact(reader, "recipe", out->recipe.bytes, GM_HASH_SIZE));
    return bits_read(reader, KEY_STEP, "step", &out->step);
}

bool gm_local_state_is_behind(const char *path, const struct gm_hash *recipe, uint32_t step)
{
    struct gm_buf bytes;
    struct gm_cbor_reader reader;
    struct gm_error ignored;
    struct checkpoint saved;
    uint64_t version;
    gm_buf_init(&bytes, CHECKPOINT_BYTES_MAX);
    const bool is_read = gm_file_read(path, &bytes, NULL) == GM_OK;
    gm_cbor_reader_init(&reader, gm_buf_view(&bytes), &ignored);
    const bool is_behind = is_read && head_read(&reader, &saved, &version) == GM_OK &&
                           gm_hash_equal(&saved.recipe, recipe) && saved.step <= step;
    gm_buf_fini(&bytes);
    return is_behind;
}

static enum gm_status fields_read(struct gm_cbor_reader *reader, struct checkpoint *out,
                                  uint32_t state_count)
{
    uint64_t version;
    GM_TRY(head_read(reader, out, &version));
    GM_TRY(bits_read(reader, KEY_LOSS_FIRST, "first loss", &out->loss_first));
    GM_TRY(bits_read(reader, KEY_LOSS_LAST, "last loss", &out->loss_last));
    GM_TRY(gm_cbor_map_key(reader, KEY_STATE, "state"));
    GM_TRY(gm_cbor_read_exact(reader, "state", out->state, state_count * sizeof *out->state));
    out->loss_validation = out->best_loss = gm_f32_bits(NAN);
    if (version >= 2) {
        GM_TRY(bits_read(reader, KEY_LOSS_VALIDATION, "validation loss", &out->loss_validation));
        GM_TRY(bits_read(reader, KEY_BEST_STEP, "best step", &out->best_step));
        GM_TRY(bits_read(reader, KEY_BEST_LOSS, "best loss", &out->best_loss));
    }
    GM_TRY(gm_cbor_end(reader));
    return gm_cbor_read_done(reader);
}

static enum gm_status file_read(const struct gm_local *local, const char *path,
                                struct checkpoint *out, struct gm_error *err)
{
    struct gm_buf bytes;
    struct gm_cbor_reader reader;
    uint32_t state_count = local->composed->recipe.state_count;
    gm_buf_init(&bytes, CHECKPOINT_BYTES_MAX);
    *out = (struct checkpoint){.state = gm_mem_new(state_count, sizeof *out->state)};
    enum gm_status status =
        out->state != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        status = gm_file_read(path, &bytes, err);
    if (status == GM_OK) {
        gm_cbor_reader_init(&reader, gm_buf_view(&bytes), err);
        status = fields_read(&reader, out, state_count);
        if (status != GM_OK)
            (void)gm_error_at(err, status, "%s", path);
    }
    if (status == GM_OK && !gm_hash_equal(&out->recipe, &local->composed->recipe_name))
        status = gm_error_set(err, GM_STALE,
                              "%s: belongs to another job (the job file, its model, its data or "
                              "its weights have changed)",
                              path);
    gm_buf_fini(&bytes);
    if (status != GM_OK)
        gm_mem_free(out->state);
    return status;
}

/* ---- the two verbs ---- */

/* Lets the blobs of the checkpoint before go. */
static void checkpoint_release(struct gm_local *local, const struct gm_hash *state, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        gm_blob_store_release(local->store, &state[i]);
}

/* All tensors, then the file. On failure none is held more often than before. */
static enum gm_status state_save(struct gm_local *local, const char *path, struct gm_hash *names,
                                 struct gm_error *err)
{
    uint32_t count = local->composed->recipe.state_count;
    uint32_t saved = 0;
    enum gm_status status = GM_OK;
    while (saved < count && status == GM_OK) {
        status = gm_local_tensor_save(local, saved, &names[saved], err);
        saved += status == GM_OK;
    }
    if (status == GM_OK)
        status = gm_blob_store_sync(local->store, err);
    if (status == GM_OK)
        status = file_write(local, path, names, err);
    if (status != GM_OK)
        checkpoint_release(local, names, saved);
    return status;
}

enum gm_status gm_local_save(struct gm_local *local, const char *path, struct gm_error *err)
{
    uint32_t count = local->composed->recipe.state_count;
    struct checkpoint before;
    struct gm_hash *names = gm_mem_new(count, sizeof *names);
    if (names == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    bool replaces = file_read(local, path, &before, NULL) == GM_OK;
    enum gm_status status = state_save(local, path, names, err);
    if (replaces && status == GM_OK)
        checkpoint_release(local, before.state, count);
    if (replaces)
        gm_mem_free(before.state);
    gm_mem_free(names);
    return status;
}

enum gm_status gm_local_resume(struct gm_local *local, const char *path, struct gm_error *err)
{
    uint32_t count = local->composed->recipe.state_count;
    struct checkpoint checkpoint;
    GM_TRY(file_read(local, path, &checkpoint, err));
    enum gm_status status = gm_local_frozen_load(local, err);
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        if (!gm_blob_store_hold(local->store, &checkpoint.state[i]))
            status = gm_error_set(err, GM_NOT_FOUND, "%s: a tensor that it names is missing", path);
        local->state[i] = checkpoint.state[i];
        if (status == GM_OK)
            status = gm_executor_load(local->executor, &local->state[i],
                                      gm_local_state_desc(local, i), err);
    }
    gm_mem_free(checkpoint.state);
    if (status != GM_OK)
        return status;
    local->state_held = true;
    local->step = checkpoint.step;
    local->loss_first = gm_bits_f32(checkpoint.loss_first);
    local->loss_last = gm_bits_f32(checkpoint.loss_last);
    local->loss_validation = gm_bits_f32(checkpoint.loss_validation);
    local->best = (struct gm_best){checkpoint.best_step, gm_bits_f32(checkpoint.best_loss)};
    return GM_OK;
}
