/* The broker skips finished jobs in its regular work, but must still store changes to them and keep
   exactly their blobs. */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/table.h"
#include "story.h"

enum { BLOBS = 24, JOBS_MAX = 6, ROUNDS = 1500 };

struct world {
    struct gm_desk desk;
    struct gm_blob_store *store;
    struct gm_broker_holds holds, gone;
    struct gm_broker_archive archive;
    struct gm_hash roots[BLOBS];
    bool there[BLOBS], live[BLOBS];
    uint64_t seed;
};

static uint32_t random_below(struct world *world, size_t count)
{
    world->seed = world->seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)((world->seed >> 33) % count);
}

static void blob_upload(struct world *world, uint32_t which)
{
    struct gm_blob_writer *writer;
    cr_assert_eq(gm_blob_writer_new(world->store, &writer, NULL), GM_OK);
    cr_assert_eq(gm_blob_writer_write(writer, &which, sizeof which, NULL), GM_OK);
    cr_assert_eq(gm_blob_writer_commit(writer, &world->roots[which], NULL), GM_OK);
    cr_assert_eq(gm_broker_holds_take(&world->holds, world->store, &world->roots[which]), GM_OK);
    world->there[which] = true;
}

static void job_add(struct world *world, uint32_t round)
{
    struct gm_broker *broker = world->desk.broker;
    struct gm_broker_job *job;
    struct gm_broker_id id = {{(uint8_t)random_below(world, 256)}};
    const size_t count = broker->job_count;
    const uint64_t number = count == 0 ? 1 : broker->jobs[count - 1]->number + 1;
    gm_store_u32(id.bytes + 1, round);
    cr_assert_eq(gm_broker_job_add(broker, number, id, &job), GM_OK);
    cr_assert_eq(gm_broker_buyer_get(broker, &job->owner, &job->buyer), GM_OK);
    job->recipe_root = world->roots[random_below(world, BLOBS)];
    job->state = GM_JOB_RUNNING;
}

static void job_change(struct world *world, uint32_t round)
{
    struct gm_broker *broker = world->desk.broker;
    struct gm_broker_job *job = broker->jobs[random_below(world, broker->job_count)];
    const uint32_t what = random_below(world, 6);
    if (what == 0) {
        cr_assert_eq(gm_broker_job_remove(broker, job), GM_OK);
    } else if (what <= 2) {
        cr_assert_eq(gm_broker_job_find(broker, &job->id), job);
        job->state = random_below(world, 4) == 0 ? GM_JOB_RUNNING : GM_JOB_DONE;
    } else if (what == 3 && job->kept_count > 0) {
        cr_assert_eq(gm_broker_kept_remove(broker, job, 0), GM_OK);
    } else {
        const struct gm_hash *roots = &world->roots[random_below(world, BLOBS - 1)];
        cr_assert_eq(gm_broker_kept_add(job, round, roots, 2), GM_OK);
    }
}

static void live_blob_mark(void *ctx, const struct gm_hash *root)
{
    struct world *world = ctx;
    for (size_t i = 0; i < BLOBS; i++)
        world->live[i] = world->live[i] || gm_hash_equal(&world->roots[i], root);
}

static void sweep_check(struct world *world, uint32_t round)
{
    struct gm_broker *broker = world->desk.broker;
    gm_broker_index_settle(&broker->index);
    cr_assert_eq(broker->index.active_count, gm_broker_jobs_running(broker));
    cr_assert_eq(
        gm_broker_holds_update(&world->holds, &world->archive, world->store, broker, &world->gone),
        GM_OK);
    while (world->gone.count > 0)
        gm_blob_store_release(world->store, &world->gone.roots[--world->gone.count]);
    memset(world->live, 0, sizeof world->live);
    gm_broker_job_roots(broker, live_blob_mark, world);
    for (size_t i = 0; i < BLOBS; i++) {
        world->there[i] = world->there[i] && world->live[i];
        if (gm_blob_store_has(world->store, &world->roots[i], NULL) != world->there[i])
            cr_assert(false, "round %u: blob %zu should be %s", round, i,
                      world->there[i] ? "kept" : "gone");
    }
}

Test(history, a_sweep_keeps_exactly_the_blobs_that_jobs_name)
{
    static struct world world;
    struct gm_folder folder = gm_folder_new();
    gm_desk_init(&world.desk);
    world.desk.broker->out = &world.desk.out;
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&folder, "blobs"), 0, &world.store, NULL),
                 GM_OK);
    for (uint32_t i = 0; i < BLOBS; i++)
        blob_upload(&world, i);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const size_t count = world.desk.broker->job_count;
        const uint32_t what = random_below(&world, 10);
        if (count == 0 || (what < 2 && count < JOBS_MAX))
            job_add(&world, round);
        else if (what < 6)
            job_change(&world, round);
        else if (what < 9)
            blob_upload(&world, random_below(&world, BLOBS));
        else
            /* Invalidate the archive, as reloading the state does. */
            world.archive.current = false;
        if (random_below(&world, 3) != 0)
            sweep_check(&world, round);
    }
    gm_mem_free(world.holds.roots);
    gm_mem_free(world.gone.roots);
    gm_broker_archive_fini(&world.archive);
    gm_blob_store_close(world.store);
    gm_desk_fini(&world.desk);
    gm_folder_free(&folder);
}

Test(history, a_change_to_a_finished_job_is_stored)
{
    struct story story;
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &cancel)->type, GM_MESSAGE_OK);
    cr_assert_eq(desk->broker->index.active_count, 0);

    struct gm_broker_job *job = gm_broker_job_find(desk->broker, &desk->broker->jobs[0]->id);
    job->rejected = 7;
    job->dirty = true;
    gm_desk_tick(desk, 1);
    gm_desk_restart(desk);
    cr_assert_eq(gm_desk_job(desk, story.job).rejected, 7);
    story_fini(&story);
}
