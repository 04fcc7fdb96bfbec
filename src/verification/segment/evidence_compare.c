/* Implements the first two rounds of a dispute. They narrow two workers' versions of a step down to
   one chunk that differs, although everything that it is computed from agrees. */

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/blob_tree.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_piece.h"
#include "verification/segment/reply.h"

/* The hashes of a tensor with more chunks would not fit into the evidence. */
enum { CHUNKS_MAX = GM_AUDIT_ANSWER_MAX / GM_HASH_SIZE };

struct side {
    struct gm_cbor_reader reader;
    struct gm_error story;
    struct gm_manifest manifest;
    struct gm_bytes records; /* the roots of the committed tensors of the task that was read last */
};

struct comparison {
    const struct gm_evidence_case *cases;
    struct side sides[2];
    struct gm_evidence_difference *out;
    /* These two fields describe the task that is being read. */
    struct gm_task_id id;
    struct gm_answer_shape shape;
};

/* Marks a side as invalid if its evidence could not be read. Only a lack of memory is the broker's
   own failure. */
static enum gm_status side_validity_update(struct comparison *c, int side, enum gm_status status,
                                           struct gm_error *err)
{
    c->out->valid[side] &= status == GM_OK;
    return status == GM_NO_MEMORY ? gm_error_set(err, status, "evidence: not enough memory")
                                  : GM_OK;
}

static bool both_valid(const struct comparison *c)
{
    return c->out->valid[0] && c->out->valid[1];
}

/* These placeholders suffice, since a task's records and the size of an answer depend only on its
   program. */
static const struct gm_task one_iteration = {.iterations = 1};
static const struct gm_attestation no_place = {.work.status = GM_WORK_DONE};

static enum gm_status task_select(struct comparison *c, uint32_t task, struct gm_error *err)
{
    const struct gm_evidence_case *first = &c->cases[0];
    c->id = gm_segment_task(first->recipe, first->query.step, task);
    const struct gm_audit_case audit = {.program =
                                            gm_graph_program(first->recipe, first->programs, c->id),
                                        .task = &one_iteration,
                                        .attestation = &no_place};
    if (audit.program == c->shape.view.program)
        return GM_OK;
    gm_answer_shape_fini(&c->shape);
    return gm_answer_shape_begin(&c->shape, &audit, err);
}

/* ---- reading one side's tensor roots ---- */

/* This blob reader always fails. It is called only for a program that passes its data straight
   through as an output. */
static enum gm_status unsupported_blob_read(void *ctx, const struct gm_hash *root,
                                            uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                            struct gm_error *err)
{
    (void)ctx, (void)root, (void)offset_bytes, (void)out, (void)size_bytes;
    return gm_error_set(err, GM_UNSUPPORTED, "an output of the program is its data");
}

static enum gm_status outputs_check(const struct gm_answer_shape *shape, struct side *side,
                                    uint32_t task)
{
    const struct gm_audit_known known = {NULL, unsupported_blob_read};
    struct gm_hash traced, listed;
    struct gm_task made;
    GM_TRY(gm_manifest_outputs_root(&side->manifest, task, &listed, &side->story));
    GM_TRY(gm_manifest_task(&side->manifest, task, &made, &side->story));
    const enum gm_status status =
        gm_audit_outputs_root(shape, &made, &known, side->records, &traced, &side->story);
    gm_task_fini(&made);
    if (status != GM_OK) /* Such a failure is the job's fault, and not this side's. */
        return status == GM_NO_MEMORY ? status : GM_OK;
    return gm_hash_equal(&traced, &listed) ? GM_OK : GM_UNTRUSTED;
}

static enum gm_status records_read(const struct gm_answer_shape *shape, struct side *side,
                                   uint32_t task)
{
    struct gm_record *records;
    struct gm_hash root;
    GM_TRY(gm_cbor_read_bytes(&side->reader, "records", &side->records));
    if (side->records.size_bytes != shape->root_count * GM_HASH_SIZE)
        return GM_INVALID;
    GM_TRY(gm_answer_records(shape, side->records, &records, &side->story));
    const enum gm_status status = gm_trace_root(records, shape->root_count, &root, &side->story);
    gm_mem_free(records);
    GM_TRY(status);
    if (!gm_hash_equal(&root, gm_manifest_task_trace_root(&side->manifest, task)))
        return GM_UNTRUSTED;
    return outputs_check(shape, side, task);
}

static enum gm_status task_read(struct comparison *c, uint32_t task, struct gm_error *err)
{
    GM_TRY(task_select(c, task, err));
    for (int i = 0; i < 2; i++) {
        if (c->out->valid[i])
            GM_TRY(side_validity_update(c, i, records_read(&c->shape, &c->sides[i], task), err));
    }
    return GM_OK;
}

/* ---- the first value that differs ---- */

/* Makes `place` the result if its chunk is cheap enough to be challenged. */
static enum gm_status dispute_place_try(struct comparison *c, struct gm_query_place place,
                                        struct gm_error *err)
{
    const struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_CHUNK,
                                                 .node = place.node,
                                                 .output = place.output,
                                                 .chunk = place.chunk};
    const struct gm_audit_case audit = {.program = c->shape.view.program,
                                        .task = &one_iteration,
                                        .attestation = &no_place,
                                        .challenge = &challenge};
    const enum gm_status status = gm_reply_limit_check(&audit, c->id.kind, err);
    if (status == GM_OK) {
        c->out->found = true;
        c->out->place = place;
    }
    return status == GM_LIMIT ? GM_OK : status;
}

static bool record_differs(const struct comparison *c, gm_value value)
{
    const struct gm_hash a = gm_answer_root(&c->shape, c->sides[0].records, 0, value);
    const struct gm_hash b = gm_answer_root(&c->shape, c->sides[1].records, 0, value);
    return !gm_hash_equal(&a, &b);
}

/* Tries one differing output of an operation whose operands agree. An output may take another as
   given, as attention's result takes its softmax statistics. If that other one differs, this output
   could be right on both sides, and is skipped. */
static enum gm_status output_dispute_try(struct comparison *c, struct gm_query_place place,
                                         const bool *differs, struct gm_error *err)
{
    const struct gm_program *program = c->shape.view.program;
    const gm_value value = program->nodes[place.node].output_first + place.output;
    struct gm_cone *cone;
    uint32_t count;
    const enum gm_status status = gm_cone_strip_new(program, value, 0, 0, &cone, err);
    if (status != GM_OK)
        return status == GM_LIMIT ? GM_OK : status;
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    bool suits = gm_tensor_layout_of(&program->values[value]).tile_count <= CHUNKS_MAX;
    for (uint32_t i = 0; i < count; i++)
        suits = suits && !differs[leaves[i].value];
    gm_cone_free(cone);
    return suits ? dispute_place_try(c, place, err) : GM_OK;
}

/* Marks the node's outputs that differ, or that may differ because they are not committed. Returns
   whether one of its operands is marked. */
static bool differing_outputs_mark(const struct comparison *c, uint32_t index, bool *differs)
{
    const struct gm_program *program = c->shape.view.program;
    const struct gm_node *node = &program->nodes[index];
    const uint32_t count = gm_op_find(node->op)->output_count;
    bool operands = false, outputs = false;
    for (uint32_t i = 0; i < node->input_count; i++)
        operands |= differs[node->inputs[i]];
    for (uint32_t j = 0; j < count; j++) {
        const gm_value value = node->output_first + j;
        differs[value] = gm_audit_committed(program, index, j) && record_differs(c, value);
        outputs |= differs[value];
    }
    for (uint32_t j = 0; j < count; j++)
        differs[node->output_first + j] |=
            !gm_audit_committed(program, index, j) && (operands || outputs);
    return operands;
}

static enum gm_status differing_inputs_mark(const struct comparison *c, uint32_t task,
                                            bool *differs, struct gm_error *err)
{
    struct gm_task a, b;
    GM_TRY(gm_manifest_task(&c->sides[0].manifest, task, &a, err));
    const enum gm_status status = gm_manifest_task(&c->sides[1].manifest, task, &b, err);
    for (uint32_t i = 0; status == GM_OK && i < a.input_count; i++)
        differs[i] = !gm_hash_equal(&a.inputs[i].root, &b.inputs[i].root);
    if (status == GM_OK)
        gm_task_fini(&b);
    gm_task_fini(&a);
    return status;
}

/* Finds the task's first tensor that differs although its operands agree. Tensors that are too
   expensive to check are skipped, so that a liar cannot hide behind one. */
static enum gm_status first_differing_value_find(struct comparison *c, uint32_t task,
                                                 struct gm_error *err)
{
    const struct gm_program *program = c->shape.view.program;
    bool *differs = gm_mem_new(program->value_count, sizeof *differs);
    if (differs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    enum gm_status status = differing_inputs_mark(c, task, differs, err);
    for (uint32_t i = 0; i < program->node_count && status == GM_OK && !c->out->found; i++) {
        const struct gm_node *node = &program->nodes[i];
        if (differing_outputs_mark(c, i, differs))
            continue;
        for (uint32_t j = 0;
             j < gm_op_find(node->op)->output_count && status == GM_OK && !c->out->found; j++) {
            if (gm_audit_committed(program, i, j) && differs[node->output_first + j])
                status =
                    output_dispute_try(c, (struct gm_query_place){task, i, j, 0}, differs, err);
        }
    }
    gm_mem_free(differs);
    return status;
}

static enum gm_status traces_compare(struct comparison *c, struct gm_error *err)
{
    const uint32_t count = gm_segment_task_count(c->cases[0].recipe, c->cases[0].query.step);
    for (uint32_t task = 0; task < count; task++) {
        GM_TRY(task_read(c, task, err));
        if (both_valid(c) && !c->out->found &&
            !gm_bytes_equal(c->sides[0].records, c->sides[1].records))
            GM_TRY(first_differing_value_find(c, task, err));
    }
    return GM_OK;
}

/* ---- the first chunk of that value that differs ---- */

/* Reads a tensor's chunk hashes, and checks them against its root. A tensor of one chunk has none,
   since its root serves instead. */
static enum gm_status chunks_read(const struct gm_answer_shape *shape, struct side *side,
                                  gm_value value, struct gm_bytes *cvs)
{
    const uint64_t count = gm_tensor_layout_of(&shape->view.program->values[value]).tile_count;
    GM_TRY(gm_cbor_read_bytes(&side->reader, "chunks", cvs));
    if (cvs->size_bytes != (count == 1 ? 0 : count * GM_HASH_SIZE))
        return GM_INVALID;
    if (count == 1)
        return GM_OK;
    const struct gm_hash committed = gm_answer_root(shape, side->records, 0, value);
    const struct gm_hash root = gm_blob_root((const struct gm_hash *)cvs->data, count);
    return gm_hash_equal(&root, &committed) ? GM_OK : GM_UNTRUSTED;
}

static enum gm_status chunks_compare(struct comparison *c, struct gm_error *err)
{
    struct gm_query_place place = c->cases[0].query.place;
    struct gm_bytes cvs[2] = {{0}};
    GM_TRY(task_read(c, place.task, err));
    const gm_value value = c->shape.view.program->nodes[place.node].output_first + place.output;
    for (int i = 0; i < 2; i++) {
        if (c->out->valid[i])
            GM_TRY(side_validity_update(c, i, chunks_read(&c->shape, &c->sides[i], value, &cvs[i]),
                                        err));
    }
    if (!both_valid(c) || !record_differs(c, value))
        return GM_OK;
    size_t at = 0;
    while (at < cvs[0].size_bytes && cvs[0].data[at] == cvs[1].data[at])
        at++;
    place.chunk = at / GM_HASH_SIZE;
    return dispute_place_try(c, place, err);
}

/* ---- one round of a dispute ---- */

static enum gm_status side_reader_end_check(struct side *side)
{
    GM_TRY(gm_cbor_end(&side->reader));
    return gm_cbor_read_done(&side->reader);
}

static enum gm_status round_compare(struct comparison *c, const struct gm_bytes bytes[static 2],
                                    struct gm_error *err)
{
    for (int i = 0; i < 2; i++) {
        struct side *side = &c->sides[i];
        gm_cbor_reader_init(&side->reader, bytes[i], &side->story);
        GM_TRY(side_validity_update(
            c, i, gm_manifest_read(&side->reader, &c->cases[i], &side->manifest), err));
    }
    GM_TRY(c->cases[0].query.kind == GM_QUERY_TRACE ? traces_compare(c, err)
                                                    : chunks_compare(c, err));
    for (int i = 0; i < 2; i++) {
        if (c->out->valid[i])
            GM_TRY(side_validity_update(c, i, side_reader_end_check(&c->sides[i]), err));
    }
    return GM_OK;
}

static bool same_round(const struct gm_query *a, const struct gm_query *b)
{
    return a->challenge_count == 0 && a->kind == b->kind && a->step == b->step &&
           a->place.task == b->place.task && a->place.node == b->place.node &&
           a->place.output == b->place.output;
}

enum gm_status gm_evidence_compare(const struct gm_evidence_case cases[static 2],
                                   const struct gm_bytes bytes[static 2],
                                   struct gm_evidence_difference *out, struct gm_error *err)
{
    struct comparison c = {.cases = cases, .out = out};
    *out = (struct gm_evidence_difference){.valid = {true, true}};
    GM_TRY(gm_query_check(&cases[0].query, cases[0].recipe, cases[0].programs, err));
    if (!same_round(&cases[0].query, &cases[1].query))
        return gm_error_set(err, GM_INVALID, "the queries are not one round of a dispute");
    const enum gm_status status = round_compare(&c, bytes, err);
    gm_answer_shape_fini(&c.shape);
    if (!out->valid[0] || !out->valid[1])
        *out = (struct gm_evidence_difference){.valid = {out->valid[0], out->valid[1]}};
    return status;
}
