#include "roles/broker/report/timeline.h"

#include <assert.h>

#include "foundations/base/json/json_write.h"
#include "foundations/base/mem.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

enum { CELLS = 200, KEYS_MAX = 24 };
enum deed { COMPUTED, CONFIRMED, DEEDS };

struct row {
    /* This is NULL in the last row, which sums up all further keys. */
    const struct gm_key_public *key;
    uint64_t steps[DEEDS];
    bool cells[DEEDS][CELLS];
};

struct timeline {
    uint64_t step_count, cell_steps;
    size_t row_count;
    struct row rows[KEYS_MAX + 1];
};

static size_t row_find(struct timeline *timeline, const struct gm_key_public *key)
{
    size_t at = 0;
    while (at < gm_u64_min(timeline->row_count, KEYS_MAX) &&
           !gm_key_public_equal(timeline->rows[at].key, key))
        at++;
    if (at == timeline->row_count)
        timeline->rows[timeline->row_count++].key = at < KEYS_MAX ? key : NULL;
    return at;
}

/* Bit i of `steps` stands for step `first + i`. */
static void row_steps_mark(const struct timeline *timeline, struct row *row, enum deed deed,
                           uint64_t first, uint64_t steps)
{
    for (; steps != 0; steps &= steps - 1) {
        const uint64_t step = first + (uint64_t)__builtin_ctzll(steps);
        if (step >= timeline->step_count)
            return;
        assert(step / timeline->cell_steps < CELLS);
        row->steps[deed]++;
        row->cells[deed][step / timeline->cell_steps] = true;
    }
}

static uint64_t untrusted_steps(const struct gm_broker *broker,
                                const struct gm_broker_provenance *block)
{
    uint64_t steps = 0;
    for (size_t i = 0; i < block->author_count; i++)
        steps |=
            gm_broker_is_house(broker, &block->authors[i].key) ? 0 : block->authors[i].computed;
    return steps;
}

/* Adds a block of steps to the timeline, which must not show more verification than
   gm_broker_assurance reports. In shards, a trusted worker applies every update, but that does not
   confirm the gradients in it. */
static void block_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_broker_provenance *block, struct timeline *timeline)
{
    const struct gm_broker_assured assured = gm_broker_block_verified_steps(broker, job, block);
    const uint64_t first = (uint64_t)block->number * GM_BROKER_PROVENANCE_STEPS;
    const uint64_t untrusted = untrusted_steps(broker, block);
    uint64_t sets[KEYS_MAX + 1][DEEDS] = {{0}};
    for (size_t i = 0; i < block->author_count; i++) {
        const struct gm_broker_author *author = &block->authors[i];
        uint64_t computed = author->computed;
        uint64_t confirmed = (author->confirmed | author->confirmed_part) & assured.sound;
        if (gm_broker_is_house(broker, &author->key)) {
            confirmed = (confirmed | computed) & assured.trusted & untrusted;
            computed &= assured.trusted & ~untrusted;
        }
        if ((computed | confirmed) == 0)
            continue;
        uint64_t *own = sets[row_find(timeline, &author->key)];
        own[COMPUTED] |= computed;
        own[CONFIRMED] |= confirmed;
    }
    for (size_t i = 0; i < timeline->row_count; i++) {
        for (enum deed deed = 0; deed < DEEDS; deed++)
            row_steps_mark(timeline, &timeline->rows[i], deed, first, sets[i][deed]);
    }
}

/* Writes each stretch of set cells as a pair: its first step, and the step after its last. */
static void ranges_write(const struct timeline *timeline, const char *name,
                         const bool cells[static CELLS], struct gm_buf *out)
{
    gm_json_write_open(out, name, '[');
    for (uint64_t i = 0; i < CELLS; i++) {
        if (cells[i] && (i == 0 || !cells[i - 1])) {
            gm_json_write_open(out, NULL, '[');
            gm_json_write_u64(out, NULL, i * timeline->cell_steps);
        }
        if (cells[i] && (i + 1 == CELLS || !cells[i + 1])) {
            gm_json_write_u64(out, NULL,
                              gm_u64_min((i + 1) * timeline->cell_steps, timeline->step_count));
            gm_json_write_close(out, ']');
        }
    }
    gm_json_write_close(out, ']');
}

static void key_write(const struct gm_broker *broker, const struct gm_key_public *key,
                      bool with_label, struct gm_buf *out)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    gm_json_write_hex(out, "key", key->bytes, GM_KEY_SIZE);
    gm_json_write_text(out, "name", gm_broker_key_name(broker, key));
    gm_json_write_bool(out, "trusted", gm_broker_is_house(broker, key));
    gm_json_write_bool(out, "banned", worker != NULL && worker->banned);
    if (with_label)
        gm_json_write_text(out, "label", gm_broker_attendance_of(broker, key)->label);
}

void gm_broker_timeline_write(const struct gm_broker *broker, const struct gm_broker_job *job,
                              bool with_labels, struct gm_buf *out)
{
    struct timeline timeline = {.step_count = gm_broker_job_head(job)};
    timeline.cell_steps = gm_u64_max(1, (timeline.step_count + CELLS - 1) / CELLS);
    for (size_t i = 0; i < job->provenance_count; i++)
        block_add(broker, job, job->provenance[i], &timeline);
    gm_json_write_open(out, "timeline", '{');
    gm_json_write_u64(out, "steps", timeline.step_count);
    gm_json_write_u64(out, "resolution", timeline.cell_steps);
    gm_json_write_open(out, "rows", '[');
    for (const struct row *row = timeline.rows; row < timeline.rows + timeline.row_count; row++) {
        gm_json_write_open(out, NULL, '{');
        if (row->key != NULL)
            key_write(broker, row->key, with_labels, out);
        gm_json_write_u64(out, "computed_steps", row->steps[COMPUTED]);
        gm_json_write_u64(out, "confirmed_steps", row->steps[CONFIRMED]);
        ranges_write(&timeline, "computed", row->cells[COMPUTED], out);
        ranges_write(&timeline, "confirmed", row->cells[CONFIRMED], out);
        gm_json_write_close(out, '}');
    }
    gm_json_write_close(out, ']');
    gm_json_write_close(out, '}');
}
