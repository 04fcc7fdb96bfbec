#include "features/train/states.h"

#include "features/call/json.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/trainer/result/provenance.h"
#include "verification/segment/segment.h"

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

/* A local job identifies its tensors without hashing them, so their roots are not known yet. */
enum gm_status gm_states_append(json_t *states, struct gm_local *local, struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    if (!gm_profile_is_exact(recipe->profile) || gm_states_find(states, local->step) != NULL)
        return GM_OK;
    struct gm_hash *roots = gm_mem_new(recipe->state_count, sizeof *roots);
    enum gm_status status = roots != NULL ? GM_OK : GM_NO_MEMORY;
    for (uint32_t i = 0; status == GM_OK && i < recipe->state_count; i++)
        status = gm_executor_root(local->executor, &local->state[i],
                                  local->composed->job->source.thread_count, &roots[i], err);
    if (status == GM_OK)
        status =
            gm_json_append(states, gm_state_json(local->step, roots, recipe->state_count), err);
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
