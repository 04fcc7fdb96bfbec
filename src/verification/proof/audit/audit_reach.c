#include "verification/proof/audit/audit_reach.h"

#include <math.h>

#include "verification/proof/audit/audit_group.h"
#include "verification/proof/audit/audit_limit.h"
#include "verification/proof/cone/cone.h"

enum {
    /* About this many tiles are tested. Each group of operations gets a share by its work, and at
       least one. */
    PROBES = 128,
    /* Groups with less than 1 / LIGHT_PART of the work are pooled, and one is tested for each such
       fraction. */
    LIGHT_PART = 1024,
    MILLION = 1000000,
};

struct survey {
    struct gm_audit_view view;
    struct gm_audit_groups groups;
    struct gm_effort effort;
    uint64_t place; /* The position of the last tested tile, as a fraction of 2^64. */
    /* The work found so far in tiles that are too expensive, and in large sums, as group
       weights. */
    double unreached;
};

/* Returns the next index below `count` to test. Stepping by the golden ratio spreads any number of
   samples evenly, and does not fall into step with a model's repeating layers. */
static uint64_t sample_index_next(struct survey *s, uint64_t count)
{
    s->place += UINT64_C(0x9e3779b97f4a7c15);
    return gm_u64_min((uint64_t)(ldexp((double)s->place, -64) * (double)count), count - 1);
}

static enum gm_status sample_tile_classify(struct survey *s, const struct gm_audit_group *group,
                                           double weight, struct gm_error *err)
{
    const struct gm_program *program = s->view.program;
    struct gm_audit_tile tile = {.node = group->node};
    enum gm_audit_tile_class found = GM_AUDIT_TILE_TOO_EXPENSIVE;
    if (!gm_effort_is_exhausted(&s->effort)) {
        gm_audit_group_chunk(&s->view, group, sample_index_next(s, group->chunk_count),
                             &tile.output, &tile.chunk);
        const gm_value value = program->nodes[tile.node].output_first + tile.output;
        tile.strip = (uint32_t)((s->place >> 32) % gm_cone_strips(program, value, tile.chunk));
        const enum gm_status status = gm_audit_tile_classify(
            program, &tile, gm_audit_limits_of(GM_CHALLENGE_NEWEST), &s->effort, &found, err);
        GM_TRY(status == GM_LIMIT ? GM_OK : status);
    }
    s->unreached += found == GM_AUDIT_TILE_TOO_EXPENSIVE ? weight : 0;
    return GM_OK;
}

static enum gm_status unreached_share_estimate(struct survey *s, struct gm_audit_unreached *out,
                                               struct gm_error *err)
{
    const double all = (double)s->groups.groups[s->groups.count - 1].weight_end;
    const double turn = all / LIGHT_PART;
    double waiting = turn / 2;
    for (uint32_t g = 0; g < s->groups.count; g++) {
        const struct gm_audit_group *group = &s->groups.groups[g];
        double weight = (double)group->weight;
        if (weight < turn) {
            waiting += weight;
            if (waiting < turn)
                continue;
            waiting -= turn;
            weight = turn;
        }
        const uint32_t count = (uint32_t)ceil(weight * PROBES / all);
        for (uint32_t i = 0; i < count; i++)
            GM_TRY(sample_tile_classify(s, group, weight / count, err));
    }
    out->ppm = (uint32_t)lround(fmin(1, s->unreached / all) * MILLION);
    return GM_OK;
}

enum gm_status gm_audit_unreached_share_estimate(const struct gm_program *program,
                                                 struct gm_audit_unreached *out,
                                                 struct gm_error *err)
{
    struct survey s = {.effort = gm_audit_effort(true)};
    *out = (struct gm_audit_unreached){0};
    GM_TRY(gm_audit_view_init(&s.view, program, err));
    enum gm_status status = gm_audit_groups_init(&s.groups, &s.view, err);
    if (status == GM_OK && s.groups.count > 0)
        status = unreached_share_estimate(&s, out, err);
    gm_audit_groups_fini(&s.groups);
    gm_audit_view_fini(&s.view);
    return status;
}
