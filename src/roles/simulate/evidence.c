/* Simulates audit evidence without computing it. Its cost comes from the real random sampling over
   the real programs, and the outcome of checking it from the fake hashes. */
#include <string.h>

#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

enum {
    /* The number of samplings cached for each kind of challenge. They are reused, because one takes
       0.1 s for an 8B model. */
    DRAWS = 8,
};

struct drawn {
    const struct gm_program *program;
    uint64_t samples;
    uint32_t kind, draw, number;
    struct gm_evidence_cost cost;
};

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
    const enum gm_status status = gm_answer_cost(program, &challenge, &drawn.cost, err);
    GM_TRY(status == GM_LIMIT ? GM_OK : status);
    drawn.cost.limited = status == GM_LIMIT;
    *out = drawn.cost;
    gm_buf_append(&sim->draws, &drawn, sizeof drawn);
    return sim->draws.status;
}

enum gm_status gm_simulate_evidence_cost(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                         const struct gm_query *query, struct gm_evidence_cost *out,
                                         struct gm_error *err)
{
    const struct gm_recipe_programs *programs = &job->inner_programs;
    const struct gm_recipe recipe = gm_simulate_step_recipe(sim, job, query->step);
    const uint64_t roots =
        recipe.state_count + (query->kind == GM_QUERY_TRACE
                                  ? recipe.shard_count * gm_fake_records(programs->gradient)
                                  : 0);
    *out = (struct gm_evidence_cost){.size_bytes = roots * GM_HASH_SIZE};
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const struct gm_task_id id =
            gm_segment_task(&recipe, query->step, query->challenges[i].task);
        struct gm_evidence_cost cost;
        GM_TRY(cost_find(sim, gm_graph_program(&recipe, programs, id), query->challenges[i].token,
                         &cost, err));
        out->size_bytes += cost.size_bytes;
        out->hashed_bytes += cost.hashed_bytes;
        out->limited |= cost.limited;
    }
    return GM_OK;
}

/* Returns where a simulated dispute finds its difference: the first committed value of the step's
   first gradient task, or of its first task if the step does not train. */
static struct gm_query_place difference_place(const struct gm_market_sim *sim,
                                              const struct gm_sim_job *job, uint32_t step)
{
    const struct gm_recipe recipe = gm_simulate_step_recipe(sim, job, step);
    struct gm_query_place place = {.task = gm_segment_step_trains(&recipe, step)
                                               ? gm_segment_first_gradient(&recipe, step)
                                               : 0};
    const struct gm_node *nodes =
        gm_graph_program(&recipe, &job->inner_programs, gm_segment_task(&recipe, step, place.task))
            ->nodes;
    while ((nodes[place.node].commit & 1) == 0)
        place.node++;
    return place;
}

/* An audit detects a forged step with probability catch_ppm, while a dispute always does. */
enum gm_status gm_simulate_evidence_check(struct gm_market_sim *sim,
                                          const struct gm_broker_check *check,
                                          struct gm_simulate_event *out, struct gm_error *err)
{
    const struct gm_sim_job *job = gm_simulate_job_named(sim, &check->recipe);
    struct gm_bytes bytes = check->sides[0].query;
    struct gm_query query;
    struct gm_step_commit commit;
    GM_TRY(gm_query_decode_next(&bytes, &query, err));
    bytes = check->sides[0].commit;
    GM_TRY(gm_step_commit_decode_next(&job->inner, query.step, &bytes, &commit, err));
    const uint64_t lie = gm_fake_root_taint_read(&commit.trace);
    struct gm_evidence_cost cost = {.limited = false};
    if (query.kind == GM_QUERY_AUDIT)
        GM_TRY(gm_simulate_evidence_cost(sim, job, &query, &cost, err));
    out->number = query.number;
    if (cost.limited)
        out->outcome = GM_BROKER_OUTCOME_FAILED;
    else if (check->side_count == 2)
        out->difference = (struct gm_evidence_difference){
            .valid = {true, true}, .found = true, .place = difference_place(sim, job, query.step)};
    else if (lie != 0 && query.kind != GM_QUERY_ANSWERS &&
             (query.kind != GM_QUERY_AUDIT ||
              (lie != GM_FAKE_TOKEN_LIE && gm_simulate_random_chance(sim, sim->catch_ppm))))
        out->outcome = GM_BROKER_OUTCOME_WRONG;
    sim->out->disputes += check->side_count == 2 && query.kind == GM_QUERY_TRACE;
    return GM_OK;
}
