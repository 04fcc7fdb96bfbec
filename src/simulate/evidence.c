/* Evidence that nobody computes: its cost, from the real draw over the real programs, and what a
   check of it would find. */
#include <string.h>

#include "base/mem.h"
#include "proof/answer.h"
#include "simulate/fake_results.h"
#include "simulate/state.h"

enum {
    DRAWS = 8, /* of each kind of challenge; they are used again, because one takes 0.1 s at 8B */
    FOUND_PPM = 500000,
};

struct drawn {
    const struct gm_program *program;
    uint64_t samples;
    uint32_t kind, draw, number;
    struct gm_evidence_cost cost;
};

/* The broker lacks the state and the gradients, so what the tiles read of them is opened too. */
static enum gm_status inputs_add(const struct gm_answer_shape *shape, uint64_t *opened_bytes,
                                 struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    for (uint32_t i = 0; i < shape->tiles.count; i++) {
        const struct gm_audit_tile *tile = &shape->tiles.tiles[i];
        struct gm_cone *cone;
        uint32_t count;
        GM_TRY(gm_cone_strip_new(program, program->nodes[tile->node].output_first + tile->output,
                                 tile->chunk, tile->strip, &cone, err));
        for (const struct gm_cone_leaf *leaf = gm_cone_leaves(cone, &count); count-- > 0; leaf++) {
            if (leaf->value < program->input_count && !leaf->sparse)
                opened_bytes[leaf->value] +=
                    gm_region_count(&leaf->region) *
                    gm_dtype_size_bytes(program->values[leaf->value].dtype);
        }
        gm_cone_free(cone);
    }
    return GM_OK;
}

static enum gm_status shape_cost(const struct gm_answer_shape *shape, struct gm_evidence_cost *cost,
                                 struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    uint64_t *opened_bytes = gm_mem_new(program->input_count, sizeof *opened_bytes);
    if (opened_bytes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = inputs_add(shape, opened_bytes, err);
    cost->size_bytes = gm_answer_size(shape) + (uint64_t)program->input_count * GM_HASH_SIZE;
    for (uint32_t i = 0; i < shape->needs.count; i++)
        cost->hashed_bytes += shape->needs.needs[i].layout.data_bytes;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        const uint64_t whole_bytes = gm_tensor_size_bytes(&input->desc);
        if (input->source != GM_SOURCE_TENSOR || input->frozen || opened_bytes[i] == 0)
            continue;
        cost->size_bytes += opened_bytes[i] < whole_bytes ? opened_bytes[i] : whole_bytes;
        cost->hashed_bytes += whole_bytes;
    }
    gm_mem_free(opened_bytes);
    return status;
}

static enum gm_status cost_draw(struct drawn *drawn, const struct gm_challenge_token *challenge,
                                struct gm_error *err)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program = drawn->program,
                                        .task = &task,
                                        .attestation = &attestation,
                                        .challenge = challenge};
    struct gm_answer_shape shape;
    GM_TRY(gm_answer_shape_init(&shape, &audit, err));
    const enum gm_status status = shape_cost(&shape, &drawn->cost, err);
    gm_answer_shape_fini(&shape);
    return status;
}

static enum gm_status cost_find(struct gm_market_sim *sim, const struct gm_program *program,
                                struct gm_bytes token, struct gm_evidence_cost *out,
                                struct gm_error *err)
{
    struct gm_challenge_token challenge;
    GM_TRY(gm_challenge_token_open(&challenge, token, err));
    struct drawn drawn = {.program = program,
                          .samples = challenge.samples,
                          .kind = challenge.kind,
                          .draw = challenge.draw,
                          .number = challenge.nonce[0] % DRAWS};
    for (size_t at = 0; at < sim->draws.size_bytes; at += sizeof drawn) {
        struct drawn known;
        memcpy(&known, sim->draws.data + at, sizeof known);
        *out = known.cost;
        if (known.program == program && known.samples == drawn.samples &&
            known.kind == drawn.kind && known.draw == drawn.draw && known.number == drawn.number)
            return GM_OK;
    }
    GM_TRY(cost_draw(&drawn, &challenge, err));
    *out = drawn.cost;
    gm_buf_append(&sim->draws, &drawn, sizeof drawn);
    return sim->draws.status;
}

enum gm_status gm_simulate_evidence_cost(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                         const struct gm_query *query, struct gm_evidence_cost *out,
                                         struct gm_error *err)
{
    const struct gm_recipe_programs *programs = &job->inner_programs;
    const uint64_t roots =
        job->inner.state_count + (query->kind == GM_QUERY_TRACE
                                      ? job->inner.shard_count * gm_fake_records(programs->gradient)
                                      : 0);
    *out = (struct gm_evidence_cost){.size_bytes = roots * GM_HASH_SIZE};
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const struct gm_task_id id =
            gm_segment_task(&job->inner, query->step, query->challenges[i].task);
        struct gm_evidence_cost cost;
        GM_TRY(cost_find(sim, gm_graph_program(&job->inner, programs, id),
                         query->challenges[i].token, &cost, err));
        out->size_bytes += cost.size_bytes;
        out->hashed_bytes += cost.hashed_bytes;
    }
    return GM_OK;
}

/* The first committed value of the step's first gradient, or of its only task. */
static struct gm_query_place place_of(const struct gm_sim_job *job, uint32_t step)
{
    const struct gm_recipe_programs *programs = &job->inner_programs;
    const struct gm_node *nodes =
        (gm_segment_trains(&job->inner, step) ? programs->gradient : programs->evaluate)->nodes;
    struct gm_query_place place = {.task = step == 0 && gm_graph_evaluates(&job->inner, 0)};
    while ((nodes[place.node].commit & 1) == 0)
        place.node++;
    return place;
}

/* An audit finds a forged step now and then, and a dispute always. */
enum gm_status gm_simulate_evidence_check(struct gm_market_sim *sim,
                                          const struct gm_broker_check *check,
                                          struct gm_simulate_event *out, struct gm_error *err)
{
    const struct gm_sim_job *job = gm_simulate_job_named(sim, &check->recipe);
    struct gm_bytes bytes = check->sides[0].query;
    struct gm_query query;
    struct gm_step_commit commit;
    GM_TRY(gm_query_take(&bytes, &query, err));
    bytes = check->sides[0].commit;
    GM_TRY(gm_step_commit_take(&job->inner, query.step, &bytes, &commit, err));
    out->number = query.number;
    if (check->side_count == 2)
        out->difference = (struct gm_evidence_difference){
            .valid = {true, true}, .found = true, .place = place_of(job, query.step)};
    else if (gm_fake_taint(&commit.trace) != 0)
        out->wrong = query.kind != GM_QUERY_AUDIT || gm_simulate_random_chance(sim, FOUND_PPM);
    sim->out->disputes += check->side_count == 2 && query.kind == GM_QUERY_TRACE;
    return GM_OK;
}
