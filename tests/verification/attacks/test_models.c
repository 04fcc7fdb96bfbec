/* Calculates, for one or two faked values in the gradient tasks of realistic models, how much work
   they save and how often audits detect them. The test prints the rows of the table in
   docs/internals/audits.md. It fails if that page differs, or if a cheat's detection rate is lower
   than the fraction of work that it saves. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "page.h"
#include "shown.h"

enum { CHALLENGES = 1000, LIES_MAX = 8 };

struct told {
    const char *what;
    uint32_t count;
    struct idle_lie lies[LIES_MAX];
};

static void lie_add(struct told *told, gm_value value, enum idle_state state)
{
    cr_assert_lt(told->count, LIES_MAX);
    told->lies[told->count++] = (struct idle_lie){.value = value, .state = state};
}

static bool reads_data(const struct gm_program *program, const struct gm_node *node)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (node->inputs[i] < program->input_count &&
            program->inputs[node->inputs[i]].source == GM_SOURCE_DATA)
            return true;
    }
    return false;
}

/* Returns the embedded samples: the result of the node that reads the data, or the first hashed
   value after it. */
static gm_value embedding_of(const struct gm_program *program)
{
    uint32_t n = 0;
    while (!reads_data(program, &program->nodes[n]))
        n++;
    while (program->nodes[n].commit == 0)
        n++;
    return program->nodes[n].output_first;
}

static gm_value last_gradient_of(const struct gm_program *program)
{
    uint32_t n = 0;
    while (program->nodes[n].op != GM_OP_LAYERNORM_GRAD_X &&
           program->nodes[n].op != GM_OP_RMSNORM_GRAD_X)
        n++;
    return program->nodes[n].output_first;
}

/* Makes every node that reads the task's data reuse its result for another shard. For a
   cross-entropy this fakes only the loss, and not the softmax's maximum and sum. */
static void other_shard_lies_add(struct told *told, const struct gm_program *program)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (reads_data(program, &program->nodes[n]))
            lie_add(told, program->nodes[n].output_first, IDLE_KNOWN);
    }
}

static bool page_row_matches(const char *model, struct idle *idle, const struct shown by_draw[2],
                             const struct told *told)
{
    const double spared = idle_saved_share(idle, told->lies, told->count);
    double found[2];
    char row[PAGE_ROW_SIZE];
    for (int d = 0; d < 2; d++) {
        uint32_t count = 0;
        for (uint32_t i = 0; i < CHALLENGES; i++)
            count += shown_exposes_lies(&by_draw[d], i, told->lies, told->count, SHOWS_WHOLE);
        found[d] = (double)count / CHALLENGES;
    }
    (void)snprintf(row, sizeof row, "| %s | %s | %.0f %% | %.2f | %.2f |", model, told->what,
                   100 * spared, found[0], found[1]);
    cr_assert_gt(found[1], spared - 4.5 * sqrt(spared * (1 - spared) / CHALLENGES) - 0.005);
    return page_has(row);
}

static void model_lies_found_expect(uint32_t number)
{
    const struct gm_training_setup setup = realistic_model_setup(number);
    struct gm_training training;
    struct gm_audit_view view;
    struct idle idle;
    struct shown by_draw[2];
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_training_init(&training, &setup, 1, &err), GM_OK, "%s", err.text);
    const struct gm_program *program = training.programs[GM_TRAINING_GRAD_A];
    cr_assert_eq(gm_audit_view_init(&view, program, &err), GM_OK);
    idle_init(&idle, &view, 1);
    for (int d = 0; d < 2; d++) {
        shown_init(&by_draw[d], &view, 1, CHALLENGES);
        for (uint32_t i = 0; i < CHALLENGES; i++)
            cr_assert_eq(shown_draw(&by_draw[d], i, GM_CHALLENGE_TILES,
                                    d == 0 ? GM_CHALLENGE_BY_COST : GM_CHALLENGE_BY_TRAIL, &err),
                         GM_OK, "%s", err.text);
    }
    struct told told[] = {{.what = "another shard's trace"},
                          {.what = "zeros for the embedding"},
                          {.what = "zeros for the final norm's gradient"},
                          {.what = "both zeros"}};
    other_shard_lies_add(&told[0], program);
    lie_add(&told[1], embedding_of(program), IDLE_ZEROS);
    lie_add(&told[2], last_gradient_of(program), IDLE_ZEROS);
    lie_add(&told[3], embedding_of(program), IDLE_ZEROS);
    lie_add(&told[3], last_gradient_of(program), IDLE_ZEROS);
    bool on_page = true;
    for (size_t i = 0; i < sizeof told / sizeof *told; i++)
        on_page = page_row_matches(setup.name, &idle, by_draw, &told[i]) && on_page;
    cr_assert(on_page);
    shown_fini(&by_draw[0]);
    shown_fini(&by_draw[1]);
    idle_fini(&idle);
    gm_audit_view_fini(&view);
    gm_training_fini(&training);
}

Test(models, of_bytes)
{
    model_lies_found_expect(0);
}

Test(models, gpt2)
{
    model_lies_found_expect(1);
}

Test(models, smollm2)
{
    model_lies_found_expect(2);
}
