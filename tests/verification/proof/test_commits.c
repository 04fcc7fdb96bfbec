/* Commit bits are data: whatever a program commits, its tiles come back, through heavy operations
   that nobody committed and past statistics that somebody did. */
#include <stdio.h>

#include "gm_test.h"
#include "kit.h"
#include "random_run.h"

enum { PROGRAMS = 240, CHUNKS_OF_PROGRAM = 60, ONE_IN_MAX = 12 };

static const uint64_t FLOPS_MAX = 20000000; /* of one cone, so that the test stays short */

/* Every output one time in `one_in`; at least the last one. */
static void commit_at_random(struct gm_program *program, struct gm_draw *draw, uint64_t one_in)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        struct gm_node *node = &program->nodes[n];
        node->commit = 0;
        for (uint32_t j = 0; j < gm_op_find(node->op)->output_count; j++) {
            bool last = n + 1 == program->node_count && j == 0;
            if (last || gm_draw_range(draw, 0, one_in - 1) == 0)
                node->commit |= (uint8_t)(1u << j);
        }
    }
}

static void audit_chunk_of(const struct random_run *run, gm_value value, uint64_t chunk,
                           struct audit_cost *cost)
{
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    char text[64];
    (void)snprintf(text, sizeof text, "random program %llu", (unsigned long long)run->seed);
    cr_assert_eq(gm_cone_new(run->program, value, chunk, &cone, &err), GM_OK, "%s: value %u: %s",
                 text, value, err.text);
    uint64_t flops = gm_cone_flops(cone);
    gm_cone_free(cone);
    if (flops <= FLOPS_MAX)
        test_audit(run->program, values_of(run->program, run->outputs), value, chunk, cost, text);
}

static void audit_program(uint64_t seed, struct gm_device *device, struct audit_cost *cost)
{
    struct random_run run;
    struct gm_error err = {0};
    struct gm_draw draw = {.seed = seed};
    cr_assert_eq(random_run_init(&run, seed, (uint32_t)(10 + seed % 40), &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(random_run_on(&run, device, &err), GM_OK, "%s", err.text);
    for (int i = 0; i < CHUNKS_OF_PROGRAM; i++) {
        if (i % 10 == 0)
            commit_at_random(run.program, &draw, gm_draw_range(&draw, 1, ONE_IN_MAX));
        gm_value value;
        do
            value = (gm_value)gm_draw_range(&draw, run.program->input_count,
                                            run.program->value_count - 1);
        while (!value_is_committed(run.program, value));
        uint64_t chunks = value_chunks(run.program, value);
        audit_chunk_of(&run, value, gm_draw_range(&draw, 0, chunks - 1), cost);
    }
    random_run_fini(&run);
}

Test(commits, of_any_kind_leave_every_tile_recomputable)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    for (uint64_t seed = 0; seed < PROGRAMS; seed++)
        audit_program(seed, device, &cost);
    cr_assert_le(PROGRAMS * CHUNKS_OF_PROGRAM / 2, cost.tiles, "most cones are cheap");
    (void)fprintf(stderr, "%llu tiles\n", (unsigned long long)cost.tiles);
    device->ops->close(device);
}
