#include "verification/segment/query.h"

#include "verification/proof/audit/audit_view.h"

enum { HEAD_ITEMS = 7 };

void gm_query_encode(const struct gm_query *query, struct gm_buf *out)
{
    const uint64_t head[HEAD_ITEMS] = {query->number,     query->step,       query->kind,
                                       query->place.task, query->place.node, query->place.output,
                                       query->place.chunk};
    gm_cbor_put_array(out, HEAD_ITEMS + 2 * (size_t)query->challenge_count);
    for (size_t i = 0; i < HEAD_ITEMS; i++)
        gm_cbor_put_u64(out, head[i]);
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const struct gm_query_challenge *challenge = &query->challenges[i];
        gm_cbor_put_u64(out, challenge->task);
        gm_cbor_put_bytes(out, challenge->token.data, challenge->token.size_bytes);
    }
}

enum gm_status gm_query_decode_next(struct gm_bytes *bytes, struct gm_query *out,
                                    struct gm_error *err)
{
    struct gm_cbor_reader r;
    uint32_t kind;
    *out = (struct gm_query){.number = 0};
    gm_cbor_reader_init(&r, *bytes, err);
    GM_TRY(gm_cbor_array_begin(&r, "query", NULL));
    GM_TRY(gm_cbor_read_u32(&r, "number", &out->number));
    GM_TRY(gm_cbor_read_u32(&r, "step", &out->step));
    GM_TRY(gm_cbor_read_u32(&r, "kind", &kind));
    if (kind < GM_QUERY_AUDIT || kind > GM_QUERY_ANSWERS)
        return gm_error_set(err, GM_INVALID, "query: unknown kind %u", kind);
    out->kind = (enum gm_query_kind)kind;
    GM_TRY(gm_cbor_read_u32(&r, "task", &out->place.task));
    GM_TRY(gm_cbor_read_u32(&r, "operation", &out->place.node));
    GM_TRY(gm_cbor_read_u32(&r, "output", &out->place.output));
    GM_TRY(gm_cbor_read_u64(&r, "chunk", &out->place.chunk));
    while (gm_cbor_items_left(&r) > 0 && out->challenge_count < GM_SEGMENT_CHALLENGES_MAX) {
        struct gm_query_challenge *challenge = &out->challenges[out->challenge_count++];
        GM_TRY(gm_cbor_read_u32(&r, "challenged task", &challenge->task));
        GM_TRY(gm_cbor_read_bytes(&r, "challenge", &challenge->token));
    }
    GM_TRY(gm_cbor_end(&r));
    *bytes = (struct gm_bytes){bytes->data + r.at_bytes, bytes->size_bytes - r.at_bytes};
    return GM_OK;
}

static bool value_exists(const struct gm_program *program, const struct gm_query_place *place)
{
    return place->node < program->node_count &&
           place->output < gm_op_find(program->nodes[place->node].op)->output_count &&
           gm_audit_committed(program, place->node, place->output);
}

static bool query_is_valid_for_recipe(const struct gm_query *query, const struct gm_recipe *recipe,
                                      const struct gm_recipe_programs *programs)
{
    const bool challenges = query->kind == GM_QUERY_AUDIT || query->kind == GM_QUERY_TILE;
    if (query->step >= recipe->step_count || challenges != (query->challenge_count > 0))
        return false;
    const uint32_t count = gm_segment_task_count(recipe, query->step);
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const uint32_t task = query->challenges[i].task;
        if (task >= count || (i > 0 && task <= query->challenges[i - 1].task))
            return false;
    }
    if (query->kind != GM_QUERY_CHUNKS)
        return true;
    if (query->place.task >= count)
        return false;
    const struct gm_task_id id = gm_segment_task(recipe, query->step, query->place.task);
    return value_exists(gm_graph_program(recipe, programs, id), &query->place);
}

enum gm_status gm_query_check(const struct gm_query *query, const struct gm_recipe *recipe,
                              const struct gm_recipe_programs *programs, struct gm_error *err)
{
    if (!query_is_valid_for_recipe(query, recipe, programs))
        return gm_error_set(err, GM_INVALID, "the query does not fit step %u", query->step);
    return GM_OK;
}

bool gm_query_is_single_gradient(const struct gm_query *query, const struct gm_recipe *recipe,
                                 struct gm_task_id *out)
{
    if (query->challenge_count != 1)
        return false;
    *out = gm_segment_task(recipe, query->step, query->challenges[0].task);
    return out->kind == GM_TASK_GRADIENT;
}
