/* A key may read any blob whose hash is in one of its jobs or results. So it may put there only the
   hashes of blobs that it has uploaded itself. */
#include "roles/broker/jobs/blob_grants.h"

#include "roles/broker/jobs/access.h"
#include "roles/broker/state/table.h"

/* Whether the lease's worker has uploaded this output. */
static bool output_uploaded(const struct gm_broker_lease *lease, uint32_t output)
{
    return lease->brought == NULL || (lease->brought[output / 8] >> (output % 8) & 1) != 0;
}

enum gm_status gm_broker_outputs_missing(struct gm_broker *broker, const struct gm_hash *roots,
                                         const struct gm_broker_lease *lease, uint32_t first,
                                         uint32_t end, bool *missing)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    *missing = true;
    for (uint32_t i = first; i < end; i++) {
        if (!blobs->has(blobs->ctx, &roots[i]) || !output_uploaded(lease, i))
            return gm_broker_out_error(broker->out, broker->event->handle, GM_NOT_FOUND, 0,
                                       "output %u, %s, is not stored here", i,
                                       gm_hash_hex(hex, &roots[i]));
    }
    *missing = false;
    return GM_OK;
}

static bool has_output(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                       const struct gm_hash *root, uint32_t from, uint32_t *output)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    if (lease->segment == NULL && (task == NULL || !gm_broker_id_equal(&task->lease, &lease->id)))
        return false;
    const struct gm_broker_text *state = lease->segment != NULL ? &lease->segment->roots : NULL;
    const struct gm_hash *roots = state != NULL ? (const struct gm_hash *)state->data : task->roots;
    const size_t count = state != NULL ? state->size_bytes / sizeof *roots : task->root_count;
    for (*output = from; *output < count; (*output)++) {
        if (gm_hash_equal(&roots[*output], root))
            return true;
    }
    return false;
}

/* Returns whether one of the key's attested results still waits for the upload of this blob. With
   `note`, the blob is also marked as uploaded. */
static bool results_await_blob(struct gm_broker *broker, const struct gm_key_public *key,
                               const struct gm_hash *root, bool note)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    bool news = false;
    for (size_t i = 0; i < own.count; i++) {
        struct gm_broker_lease *lease = own.at[i];
        uint32_t output = 0;
        if (lease->state != GM_BROKER_LEASE_COMMITTED || lease->brought == NULL)
            continue;
        for (; has_output(broker, lease, root, output, &output); output++) {
            news = news || !output_uploaded(lease, output);
            if (note)
                lease->brought[output / 8] |= (uint8_t)(1u << (output % 8));
        }
    }
    return news;
}

static bool staged_upload_is_pending(const struct gm_broker *broker,
                                     const struct gm_key_public *key, const struct gm_hash *root)
{
    const struct gm_broker_staged *staged = gm_broker_staged_find(broker, key, root);
    return staged != NULL && staged->awaited;
}

bool gm_broker_awaits(struct gm_broker *broker, const struct gm_key_public *key,
                      const struct gm_hash *root)
{
    return (staged_upload_is_pending(broker, key, root) &&
            !gm_broker_jobs_name(broker, key, root)) ||
           results_await_blob(broker, key, root, false);
}

bool gm_broker_blob_uploaded(struct gm_broker *broker, const struct gm_key_public *key,
                             const struct gm_hash *root)
{
    (void)results_await_blob(broker, key, root, true);
    return staged_upload_is_pending(broker, key, root);
}

/* ---- submissions ---- */

bool gm_broker_may_name(const struct gm_broker *broker, const struct gm_hash *root)
{
    const struct gm_key_public *key = &broker->event->peer;
    const struct gm_broker_staged *staged = gm_broker_staged_find(broker, key, root);
    return (staged != NULL && !staged->awaited) || gm_broker_jobs_name(broker, key, root);
}

struct look {
    const struct gm_broker *broker;
    bool missing;
};

static void missing_blob_detect(void *ctx, const struct gm_hash *root)
{
    struct look *look = ctx;
    look->missing = look->missing || !gm_broker_may_name(look->broker, root);
}

bool gm_broker_recipe_uploaded(const struct gm_broker *broker, const struct gm_recipe *recipe)
{
    struct look all = {broker, false};
    gm_recipe_blobs(recipe, missing_blob_detect, &all);
    return !all.missing;
}
