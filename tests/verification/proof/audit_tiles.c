/* audit_tiles [TILES [SEED]]: audits random tiles of random programs and of training steps on every
   device there is and at every level of the CPU, and counts those that are not what recomputing
   gives: false accusations. Exit code 1 if there is one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backends/registry.h"
#include "foundations/base/cpu.h"
#include "foundations/base/os/clock.h"
#include "random_run.h"
#include "training/conformance/training.h"
#include "values.h"
#include "verification/proof/audit/audit.h"

enum {
    SUBJECTS_MAX = 32,
    TILES_OF_PROGRAM = 150, /* per device */
    TRAINING_EVERY = 8,     /* one training among so many random programs */
    TILES_DEFAULT = 20000,
    SAMPLES = 8, /* of a challenge */
    CHALLENGES_MAX = 32
};

struct subject {
    char name[96];
    struct gm_device *device;
    struct audit_cost cost;
};

struct contest {
    uint32_t subject_count;
    struct subject subjects[SUBJECTS_MAX];
    uint64_t tiles_wanted;
    uint64_t tiles;
    uint64_t programs;
};

static enum gm_status subject_open(struct contest *c, const struct gm_device_info *info,
                                   const char *level, struct gm_error *err)
{
    if (c->subject_count == SUBJECTS_MAX)
        return GM_OK;
    struct subject *s = &c->subjects[c->subject_count];
    const struct gm_device_options options = {.level = level};
    (void)snprintf(s->name, sizeof s->name, "%s %s", info->backend,
                   level == NULL ? info->id : level);
    GM_TRY(gm_device_open_info(info, &options, &s->device, err));
    c->subject_count++;
    return GM_OK;
}

static enum gm_status levels_open(struct contest *c, const struct gm_device_info *info,
                                  struct gm_error *err)
{
    GM_TRY(subject_open(c, info, "reference", err));
    for (int level = 0; level < GM_CPU_LEVEL_COUNT; level++) {
        if (gm_cpu_level_available((enum gm_cpu_level)level))
            GM_TRY(subject_open(c, info, gm_cpu_level_name((enum gm_cpu_level)level), err));
    }
    return GM_OK;
}

static enum gm_status subjects_open(struct contest *c, struct gm_error *err)
{
    static const char *const kinds[] = {"plain", "gpu", "vector"};
    struct gm_device_list list = {0};
    GM_TRY(gm_backend_probe_all(&list, NULL, NULL));
    for (uint32_t i = 0; i < list.count; i++) {
        const struct gm_device_info *info = &list.devices[i];
        if (info->backend[0] == 'c' && info->backend[1] == 'p')
            GM_TRY(levels_open(c, info, err));
        else if (info->backend[0] != 'o')
            GM_TRY(subject_open(c, info, NULL, err));
        for (int kind = 0; info->backend[0] == 'o' && kind < 3; kind++)
            GM_TRY(subject_open(c, info, kinds[kind], err));
    }
    return GM_OK;
}

/* What a challenge by the trail asks for. */
static enum gm_status audit_drawn(struct subject *s, const struct gm_program *program,
                                  const struct gm_tensor *values, uint64_t seed,
                                  struct gm_error *err)
{
    struct gm_audit_tiles tiles;
    struct gm_hash words = {{0}};
    gm_store_u64(words.bytes, seed);
    GM_TRY(gm_audit_draw(program, 1, &words, GM_CHALLENGE_TILES, SAMPLES, GM_CHALLENGE_BY_TRAIL,
                         &tiles, err));
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < tiles.count && status == GM_OK; i++) {
        const struct gm_audit_tile *tile = &tiles.tiles[i];
        status =
            audit_strip(program, values, program->nodes[tile->node].output_first + tile->output,
                        tile->chunk, tile->strip, &s->cost, err);
    }
    gm_audit_tiles_fini(&tiles);
    return status;
}

/* Of every device's outputs the same: half of it what challenges ask for, then random chunks of
   random committed values. */
static enum gm_status audit_some(struct contest *c, struct subject *s,
                                 const struct gm_program *program, const struct gm_tensor *outputs,
                                 uint64_t seed, struct gm_error *err)
{
    const struct gm_tensor *values = values_of(program, outputs);
    struct gm_draw draw = {.seed = seed};
    uint64_t first = s->cost.tiles;
    for (uint64_t i = 0; i < CHALLENGES_MAX && s->cost.tiles - first < TILES_OF_PROGRAM / 2; i++)
        GM_TRY(audit_drawn(s, program, values, seed + (i << 40), err));
    for (int i = 0; i < 16 * TILES_OF_PROGRAM && s->cost.tiles - first < TILES_OF_PROGRAM; i++) {
        gm_value v = (gm_value)gm_draw_range(&draw, 0, program->value_count - 1);
        uint64_t chunk = gm_draw_range(&draw, 0, value_chunks(program, v) - 1);
        if (value_is_committed(program, v))
            GM_TRY(audit_chunk(program, values, v, chunk, &s->cost, err));
    }
    c->tiles += s->cost.tiles - first;
    return GM_OK;
}

static enum gm_status audit_random(struct contest *c, uint64_t seed, struct gm_error *err)
{
    struct random_run run;
    enum gm_status status = random_run_init(&run, seed, (uint32_t)(10 + seed % 90), err);
    for (uint32_t i = 0; status == GM_OK && i < c->subject_count; i++) {
        status = random_run_on(&run, c->subjects[i].device, err);
        if (status == GM_OK)
            status = audit_some(c, &c->subjects[i], run.program, run.outputs, seed + i, err);
    }
    random_run_fini(&run);
    return status;
}

static enum gm_status train_on(struct contest *c, struct subject *s, struct gm_training *t,
                               struct gm_error *err)
{
    struct gm_training_state state = {0};
    enum gm_status status = GM_OK;
    for (int p = 0; status == GM_OK && p < GM_TRAINING_PROGRAM_COUNT; p++) {
        enum gm_training_program program = (enum gm_training_program)p;
        struct gm_tensor *outputs = NULL;
        status = gm_training_run(t, s->device, GM_PROFILE_EXACT, program, 3, &state, &outputs, err);
        if (status != GM_OK)
            break;
        status = audit_some(c, s, t->programs[p], outputs, t->seed + (uint64_t)p, err);
        gm_training_state_put(t, &state, program, outputs);
    }
    gm_training_state_fini(t, &state);
    return status;
}

static enum gm_status audit_training(struct contest *c, uint64_t seed, struct gm_error *err)
{
    struct gm_training t;
    const struct gm_training_setup *setup =
        &gm_training_setups[seed / TRAINING_EVERY % gm_training_setup_count];
    enum gm_status status = gm_training_init(&t, setup, seed, err);
    for (int p = 0; status == GM_OK && p < GM_TRAINING_PROGRAM_COUNT; p++) {
        if (p != GM_TRAINING_GRAD_B)
            status = values_show(t.programs[p], err);
    }
    for (uint32_t i = 0; status == GM_OK && i < c->subject_count; i++)
        status = train_on(c, &c->subjects[i], &t, err);
    gm_training_fini(&t);
    return status;
}

static enum gm_status contest_run(struct contest *c, uint64_t seed, struct gm_error *err)
{
    for (; c->tiles < c->tiles_wanted; seed++, c->programs++) {
        if (seed % TRAINING_EVERY == 0)
            GM_TRY(audit_training(c, seed, err));
        else
            GM_TRY(audit_random(c, seed, err));
    }
    return GM_OK;
}

static uint64_t report(const struct contest *c, uint64_t elapsed_ns)
{
    uint64_t wrong = 0;
    for (uint32_t i = 0; i < c->subject_count; i++) {
        const struct subject *s = &c->subjects[i];
        (void)printf("%-40s %10" PRIu64 " tiles %6" PRIu64 " wrong\n", s->name, s->cost.tiles,
                     s->cost.wrong);
        wrong += s->cost.wrong;
    }
    (void)printf("%" PRIu64 " tiles of %" PRIu64 " programs in %.1f s, %" PRIu64 " wrong\n",
                 c->tiles, c->programs, (double)elapsed_ns / 1e9, wrong);
    return wrong;
}

int main(int argc, char **argv)
{
    struct contest c = {.tiles_wanted = TILES_DEFAULT};
    struct gm_error err = {0};
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    if (argc > 1)
        c.tiles_wanted = strtoull(argv[1], NULL, 10);
    uint64_t begin_ns = gm_clock_monotonic_ns();
    enum gm_status status = subjects_open(&c, &err);
    if (status == GM_OK)
        status = contest_run(&c, seed, &err);
    uint64_t wrong = report(&c, gm_clock_monotonic_ns() - begin_ns);
    for (uint32_t i = 0; i < c.subject_count; i++)
        c.subjects[i].device->ops->close(c.subjects[i].device);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status == GM_OK && wrong == 0 ? 0 : 1;
}
