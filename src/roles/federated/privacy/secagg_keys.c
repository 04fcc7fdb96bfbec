#include "roles/federated/privacy/secagg_keys.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

/* Hashes the task without the parts that differ between sites, or between a site's MASK and HELP
   tasks: the site's position, its dataset, and the shares that a HELP task reads first. */
static enum gm_status site_independent_task_hash(const struct gm_task *task, struct gm_hash *out)
{
    const uint32_t skipped = task->sum.part == GM_SECAGG_HELP ? task->sum.count : 0;
    struct gm_task common = *task;
    assert(task->input_count >= skipped);
    common.sum.part = GM_SECAGG_MASK;
    common.sum.own = 0;
    common.input_count -= skipped;
    common.inputs = gm_mem_new(common.input_count, sizeof *common.inputs);
    if (common.inputs == NULL)
        return GM_NO_MEMORY;
    for (uint32_t i = 0; i < common.input_count; i++) {
        if (task->inputs[skipped + i].kind != GM_TASK_INPUT_SLICE)
            common.inputs[i] = task->inputs[skipped + i];
    }
    const enum gm_status status = gm_task_hash(&common, out);
    gm_mem_free(common.inputs);
    return status;
}

enum gm_status gm_secagg_round_derive(const struct gm_task *task, struct gm_task_secagg *out,
                                      struct gm_error *err)
{
    *out = task->sum;
    if (site_independent_task_hash(task, &out->round) == GM_OK)
        return GM_OK;
    return gm_error_set(err, GM_NO_MEMORY, "secure aggregation: not enough memory");
}

/* Derives a secret from the cipher half of the two sites' shared pair. The seed half is not safe to
   use: a stored key may have served in version 1 of the protocol, which revealed that half for any
   round that the broker named. */
static bool pair_secret_derive(const struct gm_task_secagg *sum, const struct gm_key *key,
                               const char *use, uint32_t from, uint32_t to,
                               const uint8_t detail[static GM_HASH_SIZE], struct gm_pair *out)
{
    const uint8_t positions[2] = {(uint8_t)from, (uint8_t)to};
    struct gm_blake3 hasher;
    assert(from == sum->own || to == sum->own);
    if (!gm_pair_make(out, key, &sum->keys[from == sum->own ? to : from], &sum->round))
        return false;
    gm_blake3_init_derive(&hasher, use);
    gm_blake3_update(&hasher, out->cipher.key, sizeof out->cipher.key);
    gm_blake3_update(&hasher, positions, sizeof positions);
    gm_blake3_update(&hasher, detail, GM_HASH_SIZE);
    const struct gm_hash secret = gm_blake3_final(&hasher);
    memcpy(out->seed, secret.bytes, sizeof out->seed);
    memcpy(out->cipher.key, secret.bytes, sizeof out->cipher.key);
    return true;
}

bool gm_secagg_mask_seed(const struct gm_task_secagg *sum, const struct gm_key *key, uint32_t peer,
                         struct gm_pair *out)
{
    const uint32_t low = peer < sum->own ? peer : sum->own;
    const uint32_t high = peer < sum->own ? sum->own : peer;
    return pair_secret_derive(sum, key, "gradmill 2026-12-26 secure aggregation mask 2", low, high,
                              sum->round.bytes, out);
}

bool gm_secagg_seal_key(const struct gm_task_secagg *sum, const struct gm_key *key, uint32_t from,
                        uint32_t to, const uint8_t print[static GM_HASH_SIZE], struct gm_pair *out)
{
    return pair_secret_derive(sum, key, "gradmill 2026-12-26 secure aggregation seal 2", from, to,
                              print, out);
}

bool gm_secagg_view_pad_derive(const struct gm_task_secagg *sum, const struct gm_key *key,
                               uint32_t from, uint32_t to, const struct gm_hash *view,
                               struct gm_pair *out)
{
    return pair_secret_derive(sum, key, "gradmill 2026-12-26 secure aggregation pad 2", from, to,
                              view->bytes, out);
}

bool gm_secagg_view_seed_derive(const struct gm_task_secagg *sum, const struct gm_key *key,
                                const struct gm_hash *view, struct gm_pair *out)
{
    return pair_secret_derive(sum, key, "gradmill 2026-12-26 secure aggregation lock 2", sum->own,
                              sum->own, view->bytes, out);
}
