/* The blob store of a simulated broker. It records only the blobs' hashes; only a job's own files
   have contents. */
#include <string.h>

#include "foundations/trust/merkle/tile.h"
#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

enum { FEW_JOBS = 16, SWEEP_JOB_MS = 1000 };

static bool store_has(void *store, const struct gm_hash *root, uint64_t *size_bytes)
{
    return gm_blob_store_has(store, root, size_bytes);
}

static enum gm_status store_read(void *store, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, size_t size_bytes)
{
    return gm_blob_store_read(store, root, offset_bytes, out, size_bytes, NULL);
}

struct gm_simulate_files gm_simulate_files_from_store(struct gm_blob_store *store)
{
    return (struct gm_simulate_files){store, store_has, store_read};
}

/* ---- the blob callbacks that the broker calls ---- */

static const struct gm_simulate_files *files_containing_blob(const struct gm_market_sim *sim,
                                                             const struct gm_hash *root,
                                                             uint64_t *size_bytes)
{
    for (size_t i = 0; i < sim->job_count; i += sim->options.copy_count) {
        const struct gm_simulate_files *files = &sim->jobs[i].given->files;
        if (files->has(files->ctx, root, size_bytes))
            return files;
    }
    return NULL;
}

static bool blob_has(void *ctx, const struct gm_hash *root)
{
    const struct gm_sim_broker *at = ctx;
    return gm_blob_table_find(&at->blobs, root) != NULL;
}

/* Reads part of a blob. Nothing is really computed, so a result blob reads as one fake 32-bit word
   followed by zeros, which is what its padding must be. */
static enum gm_status part_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    static const uint32_t one = 0x3f800000;
    const struct gm_sim_broker *at = ctx;
    uint64_t whole_bytes;
    if (!blob_has(ctx, root))
        return GM_NOT_FOUND;
    const struct gm_simulate_files *files = files_containing_blob(at->sim, root, &whole_bytes);
    if (files != NULL)
        return files->read(files->ctx, root, offset_bytes, out, size_bytes);
    memset(out, 0, size_bytes);
    if (offset_bytes == 0 && size_bytes >= sizeof one)
        gm_store_u32(out, at->sim->losses_vary ? gm_fake_result_first_word(root) : one);
    return GM_OK;
}

static void blob_usage_get(void *ctx, uint64_t *used_bytes, uint64_t *max_bytes)
{
    (void)ctx;
    *used_bytes = *max_bytes = 0;
}

static enum gm_status blob_lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                  struct gm_error *err)
{
    struct gm_market_sim *sim = ((struct gm_sim_broker *)ctx)->sim;
    const struct gm_sim_job *job = gm_simulate_job_named(sim, name);
    uint64_t size_bytes = 0;
    const struct gm_simulate_files *files = files_containing_blob(sim, name, &size_bytes);
    if (!blob_has(ctx, name) || (job == NULL && files == NULL))
        return gm_error_set(err, GM_NOT_FOUND, "no such blob");
    if (job != NULL) {
        *out = gm_buf_view(&job->encoding);
        return GM_OK;
    }
    sim->looked_up.size_bytes = 0;
    uint8_t *room = gm_buf_extend(&sim->looked_up, size_bytes);
    if (room == NULL)
        return gm_error_set(err, sim->looked_up.status, "not enough memory for a program");
    *out = gm_buf_view(&sim->looked_up);
    return files->read(files->ctx, name, 0, room, size_bytes);
}

struct gm_broker_blobs gm_simulate_blob_callbacks(struct gm_sim_broker *at)
{
    return (struct gm_broker_blobs){.ctx = at,
                                    .has = blob_has,
                                    .read = part_read,
                                    .usage = blob_usage_get,
                                    .lookup = {at, blob_lookup}};
}

/* ---- uploads and garbage collection ---- */

enum gm_status gm_simulate_blob_add(struct gm_blob_table *blobs, const struct gm_hash *root)
{
    return gm_blob_table_find(blobs, root) != NULL || gm_blob_table_add(blobs, root) != NULL
               ? GM_OK
               : GM_NO_MEMORY;
}

enum gm_status gm_simulate_blob_upload(const struct gm_machine *machine,
                                       const struct gm_simulate_worker *hand,
                                       const struct gm_hash *root, uint64_t size_bytes)
{
    struct gm_sim_broker *at = machine->at;
    if (at->sim->now_ms < at->wakes_ms || at->sim->now_ms < at->online_ms)
        return GM_TIMEOUT;
    const enum gm_status status =
        gm_broker_may_write(at->broker, &machine->key.public_key, root, size_bytes, hand->lease);
    (void)gm_broker_blob_uploaded(at->broker, &machine->key.public_key, root);
    if (status != GM_OK)
        return status == GM_EXISTS ? GM_OK : status;
    return gm_simulate_blob_add(&at->blobs, root);
}

enum gm_status gm_simulate_output_upload(const struct gm_machine *machine,
                                         const struct gm_simulate_worker *hand,
                                         const struct gm_program *program,
                                         const struct gm_hash *roots, uint32_t output)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(&program->values[program->outputs[output].value], &layout, NULL));
    return gm_simulate_blob_upload(machine, hand, &roots[output], layout.blob_bytes);
}

static void blob_mark_as_live(void *ctx, const struct gm_hash *root)
{
    struct gm_sim_broker *at = ctx;
    struct gm_blob_entry *entry = gm_blob_table_find(&at->blobs, root);
    if (entry != NULL)
        entry->holds = at->sweep;
}

void gm_simulate_blobs_sweep(struct gm_sim_broker *at)
{
    /* A sweep visits every job, so sweep less often when there are many. A delay only keeps unused
       hashes for longer. */
    const struct gm_market_sim *sim = at->sim;
    if (sim->job_count > FEW_JOBS && sim->now_ms < at->swept_ms + sim->job_count * SWEEP_JOB_MS)
        return;
    at->swept_ms = sim->now_ms;
    at->sweep++;
    gm_broker_live_roots(at->broker, blob_mark_as_live, at);
    for (size_t i = 0; i < at->blobs.bucket_count; i++) {
        for (const struct gm_blob_entry *entry = at->blobs.buckets[i], *next; entry != NULL;
             entry = next) {
            const struct gm_hash root = entry->root;
            next = entry->next;
            if (entry->holds != at->sweep)
                gm_blob_table_remove(&at->blobs, &root);
        }
    }
}
