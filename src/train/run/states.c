#include "train/run/states.h"

#include "base/file.h"
#include "base/mem.h"
#include "call/json.h"
#include "segment/segment.h"
#include "train/result/provenance.h"
#include "trust/merkle/tile.h"

enum { READ_BYTES = 1 << 20 };

static const char states_file[] = "states.json";

json_t *gm_state_json(uint32_t step, const struct gm_hash *roots, size_t count)
{
    const struct gm_hash root = gm_state_root(roots, count);
    return json_pack("{s:I, s:o}", "step", (json_int_t)step, "root",
                     gm_json_hex(root.bytes, GM_HASH_SIZE));
}

static json_int_t step_of(const json_t *state)
{
    return json_integer_value(json_object_get(state, "step"));
}

const json_t *gm_states_find(const json_t *states, uint32_t step)
{
    for (size_t i = 0; i < json_array_size(states); i++) {
        if (step_of(json_array_get(states, i)) == step)
            return json_array_get(states, i);
    }
    return NULL;
}

/* Computes the Merkle root of a state tensor. A local job identifies its tensors without hashing
   them, so the root is not known yet. */
static enum gm_status tensor_hash(struct gm_local *local, uint32_t index, uint8_t *room,
                                  struct gm_hash *out, struct gm_error *err)
{
    struct gm_tile_layout layout;
    struct gm_blake3 hasher;
    GM_TRY(gm_tensor_layout(gm_local_state_desc(local, index), &layout, err));
    gm_blake3_init(&hasher);
    for (uint64_t at = 0; at < layout.blob_bytes; at += READ_BYTES) {
        const uint64_t size_bytes = gm_u64_min(layout.blob_bytes - at, READ_BYTES);
        GM_TRY(gm_executor_read_blob(local->executor, &local->state[index], at, room, size_bytes,
                                     err));
        gm_blake3_update(&hasher, room, size_bytes);
    }
    *out = gm_blake3_final(&hasher);
    return GM_OK;
}

enum gm_status gm_states_append(json_t *states, struct gm_local *local, struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    if (!gm_profile_is_exact(recipe->profile) || gm_states_find(states, local->step) != NULL)
        return GM_OK;
    struct gm_hash *roots = gm_mem_new(recipe->state_count, sizeof *roots);
    uint8_t *room = gm_mem_new(READ_BYTES, 1);
    enum gm_status status = roots != NULL && room != NULL ? GM_OK : GM_NO_MEMORY;
    for (uint32_t i = 0; status == GM_OK && i < recipe->state_count; i++)
        status = tensor_hash(local, i, room, &roots[i], err);
    if (status == GM_OK)
        status =
            gm_json_append(states, gm_state_json(local->step, roots, recipe->state_count), err);
    gm_mem_free(room);
    gm_mem_free(roots);
    return status == GM_NO_MEMORY ? gm_error_set(err, status, "not enough memory") : status;
}

enum gm_status gm_states_check(const json_t *states, struct gm_local *local, struct gm_error *err)
{
    const json_t *listed = gm_states_find(states, local->step);
    if (listed == NULL)
        return GM_OK;
    json_t *own = json_array();
    enum gm_status status = gm_states_append(own, local, err);
    if (status == GM_OK && !json_equal(listed, json_array_get(own, 0)))
        status = gm_error_set(err, GM_UNTRUSTED, "the state is not the recorded one");
    json_decref(own);
    return status;
}

enum gm_status gm_states_save(json_t *states, const char *folder, struct gm_error *err)
{
    json_t *saved = json_pack("{s:O}", "states", states);
    const enum gm_status status = gm_provenance_save(saved, folder, states_file, err);
    json_decref(saved);
    return status;
}

void gm_states_load(json_t *states, const char *folder, uint32_t step)
{
    struct gm_json *saved = gm_json_find(folder, states_file);
    const json_t *list = saved != NULL ? json_object_get(saved->root, "states") : NULL;
    for (size_t i = 0; i < json_array_size(list) && step_of(json_array_get(list, i)) <= step; i++)
        (void)json_array_append(states, json_array_get(list, i));
    gm_json_free(saved);
}
