#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_piece.h"
#include "verification/proof/operation.h"

enum { BACKWARD_FACTOR_MAX = 4 };

struct check {
    const struct gm_audit_case *audit;
    const struct gm_audit_known *known;
    struct gm_answer_shape shape;
    struct gm_bytes states, roots;
    struct gm_audit_result *out;
    struct tally {
        uint32_t products, zeros; /* tiles of products; those that are nothing but zeros */
    } all, forward;
    uint32_t forward_count;
};

/* The answer's fault, told; the check itself went well. */
static enum gm_status unanswered(struct check *c, const char *text)
{
    c->out->outcome = GM_AUDIT_UNANSWERED;
    snprintf(c->out->text, sizeof c->out->text, "%s", text);
    return GM_OK;
}

static enum gm_status wrong(struct check *c, const struct gm_audit_tile *tile,
                            const struct gm_audit_finding *finding)
{
    struct gm_audit_result *out = c->out;
    out->outcome = GM_AUDIT_WRONG;
    out->kind = finding->kind;
    out->tile = *tile;
    out->stage = finding->stage;
    out->point = finding->point;
    out->element = finding->element;
    out->expected_bits = finding->expected_bits;
    out->found_bits = finding->found_bits;
    gm_audit_finding_text(c->audit->program, tile, finding, out->text, sizeof out->text);
    return GM_OK;
}

/* True while nothing has been found. */
static bool goes_on(const struct check *c)
{
    return c->out->outcome == GM_AUDIT_RIGHT;
}

/* The roots are those of the attested trace. */
static enum gm_status check_trace(struct check *c, struct gm_error *err)
{
    const struct gm_work *work = &c->audit->attestation->work;
    struct gm_record *records;
    struct gm_hash root;
    if (work->record_count != c->shape.root_count)
        return unanswered(c, "the attested trace has another number of records than the program");
    GM_TRY(gm_answer_records(&c->shape, c->roots, &records, err));
    enum gm_status status = gm_trace_root(records, c->shape.root_count, &root, err);
    gm_mem_free(records);
    GM_TRY(status);
    return gm_hash_equal(&root, &work->trace_root)
               ? GM_OK
               : unanswered(c, "the roots are not those of the attested trace");
}

static enum gm_status check_openings(struct check *c, struct gm_error *err)
{
    for (uint32_t i = 0; i < c->shape.needs.count; i++) {
        const struct gm_audit_need *need = &c->shape.needs.needs[i];
        struct gm_error story = {.text = ""};
        struct gm_hash root = gm_answer_root(&c->shape, c->roots, need->iteration, need->value);
        enum gm_status status =
            gm_opening_check(&root, need->layout.tile_count, need->runs.runs, need->runs.count,
                             need->data, need->siblings, &story);
        if (status == GM_NO_MEMORY)
            return gm_error_set(err, status, "%s", story.text);
        if (status != GM_OK)
            return unanswered(c, story.text);
        c->out->opened_bytes += need->data.size_bytes + need->siblings.size_bytes;
    }
    return GM_OK;
}

static enum gm_status check_outputs(struct check *c, struct gm_error *err)
{
    struct gm_hash root;
    GM_TRY(gm_audit_outputs_root(&c->shape, c->audit->task, c->known, c->roots, &root, err));
    if (gm_hash_equal(&root, &c->audit->attestation->work.outputs_root))
        return GM_OK;
    c->out->outcome = GM_AUDIT_WRONG;
    c->out->kind = GM_FRAUD_OUTPUTS;
    snprintf(c->out->text, sizeof c->out->text,
             "the attested outputs are not those of the attested trace");
    return GM_OK;
}

static enum gm_status check_place(struct check *c, struct gm_audit_ground *ground)
{
    struct gm_audit_finding finding = {.kind = GM_FRAUD_NONE};
    const struct gm_work *work = &c->audit->attestation->work;
    if (work->status != GM_WORK_DIVERGED || !work->has_place)
        return GM_OK;
    if (!c->shape.has_place)
        return unanswered(c, "the place where the result is said to have diverged does not exist");
    gm_audit_place_check(ground, &c->shape.place, &finding);
    return finding.kind == GM_FRAUD_NONE ? GM_OK : wrong(c, &c->shape.place, &finding);
}

/* A result that does not say that it diverged may not live on NaN either. */
static bool is_trivial(const struct check *c, uint32_t bits)
{
    const bool done = c->audit->attestation->work.status == GM_WORK_DONE;
    return bits << 1 == 0 || (done && (bits & 0x7f800000) == 0x7f800000);
}

/* Returns how many operations the forward pass has. It ends with the one that writes the first
   output, which is the loss, whatever that is made of. A backward pass has at most three times the
   products of its forward pass. A program with many more behind its first output would hide them
   from the check, so all of it counts as forward. */
static uint32_t forward_count(const struct gm_audit_view *view)
{
    const struct gm_program *program = view->program;
    const uint32_t last = view->producers[program->outputs[0].value];
    double flops[2] = {0, 0}; /* up to the first output, and behind it */
    if (last == GM_AUDIT_NOTHING)
        return program->node_count;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (gm_op_find(program->nodes[n].op)->heavy)
            flops[n > last] += (double)gm_node_flops(program, &program->nodes[n]);
    }
    return flops[1] > BACKWARD_FACTOR_MAX * flops[0] ? program->node_count : last + 1;
}

/* Notes whether a product's tile is trivial in all its elements. */
static void weigh(struct check *c, struct gm_audit_ground *ground, const struct gm_audit_tile *tile)
{
    const struct gm_program *program = c->audit->program;
    const struct gm_node *node = &program->nodes[tile->node];
    const struct gm_cone_words words =
        gm_cone_strip_words(program, node->output_first + tile->output, tile->chunk, tile->strip);
    const uint8_t *chunk = gm_audit_chunk(ground, tile);
    bool trivial = true;
    /* Cheap matmuls are often zero in honest work: half of a new adapter's are. */
    if (!gm_op_find(node->op)->heavy || tile->for_outputs)
        return;
    for (uint32_t i = words.first; i < words.first + words.count; i++)
        trivial = trivial && is_trivial(c, gm_load_u32(chunk + 4 * i));
    const bool forward = tile->node < c->forward_count;
    c->all.products++;
    c->all.zeros += trivial;
    c->forward.products += forward;
    c->forward.zeros += forward && trivial;
}

static enum gm_status check_tiles(struct check *c, struct gm_audit_ground *ground,
                                  struct gm_error *err)
{
    const uint8_t *states = c->states.data;
    for (uint32_t i = 0; i < c->shape.tiles.count && goes_on(c); i++) {
        const struct gm_audit_tile *tile = &c->shape.tiles.tiles[i];
        struct gm_audit_finding finding = {.kind = GM_FRAUD_NONE};
        struct gm_error story = {.text = ""};
        enum gm_status status = gm_audit_piece_check(ground, tile, states, &finding, &story);
        c->out->flops += finding.flops;
        if (status != GM_OK && ground->opened_badly)
            return unanswered(c, story.text);
        if (status != GM_OK)
            return gm_error_set(err, status, "%s", story.text);
        c->out->tile_count++;
        if (finding.kind != GM_FRAUD_NONE)
            return wrong(c, tile, &finding);
        weigh(c, ground, tile);
        const struct gm_cone_stages stages = gm_answer_stages(c->audit->program, tile);
        states += (size_t)stages.count * stages.state_bytes;
    }
    return GM_OK;
}

/* Two versions of a named chunk must not both be right, so what no strip covers must be zero. */
static enum gm_status check_padding(struct check *c, struct gm_audit_ground *ground)
{
    const struct gm_program *program = c->audit->program;
    const struct gm_audit_tiles *tiles = &c->shape.tiles;
    static const uint8_t zeros[GM_TILE_BYTES];
    uint8_t rest[GM_TILE_BYTES];
    memcpy(rest, gm_audit_chunk(ground, tiles->tiles), sizeof rest);
    for (const struct gm_audit_tile *tile = tiles->tiles; tile < tiles->tiles + tiles->count;
         tile++) {
        const struct gm_cone_words words =
            gm_cone_strip_words(program, program->nodes[tile->node].output_first + tile->output,
                                tile->chunk, tile->strip);
        memset(rest + 4 * (size_t)words.first, 0, 4 * (size_t)words.count);
    }
    return memcmp(rest, zeros, sizeof rest) == 0 ? GM_OK
                                                 : unanswered(c, "the chunk's padding is not zero");
}

/* The operation that is opened wholly, if there is one. */
static enum gm_status check_whole(struct check *c, struct gm_audit_ground *ground,
                                  struct gm_error *err)
{
    const struct gm_challenge_token *challenge = c->audit->challenge;
    const struct gm_audit_tiles *tiles = &c->shape.tiles;
    struct gm_hash seed = gm_audit_seed(challenge->nonce, &challenge->attestation);
    struct gm_audit_finding finding = {.kind = GM_FRAUD_NONE};
    struct gm_error story = {.text = ""};
    struct gm_audit_tile tile;
    if (!tiles->whole)
        return GM_OK;
    const uint8_t *places = c->states.data + gm_answer_places_at(&c->shape);
    enum gm_status status =
        gm_operation_check(ground, tiles->whole_iteration, tiles->whole_node, &seed, places, &tile,
                           &c->out->tile_count, &finding, &story);
    c->out->flops += finding.flops;
    if (status != GM_OK && ground->opened_badly)
        return unanswered(c, story.text);
    if (status != GM_OK)
        return gm_error_set(err, status, "%s", story.text);
    return finding.kind == GM_FRAUD_NONE ? GM_OK : wrong(c, &tile, &finding);
}

static enum gm_status check_all(struct check *c, struct gm_bytes answer, struct gm_error *err)
{
    struct gm_audit_ground ground = {.view = &c->shape.view,
                                     .task = c->audit->task,
                                     .needs = &c->shape.needs,
                                     .known = c->known};
    struct gm_error story = {.text = ""};
    if (gm_answer_decode(&c->shape, answer, &c->states, &c->roots, &story) != GM_OK)
        return unanswered(c, story.text);
    GM_TRY(check_trace(c, err));
    if (goes_on(c))
        GM_TRY(check_openings(c, err));
    if (goes_on(c))
        GM_TRY(check_outputs(c, err));
    if (goes_on(c))
        GM_TRY(check_place(c, &ground));
    if (goes_on(c))
        GM_TRY(check_tiles(c, &ground, err));
    if (goes_on(c))
        GM_TRY(check_whole(c, &ground, err));
    if (goes_on(c) && c->audit->challenge->kind == GM_CHALLENGE_CHUNK)
        GM_TRY(check_padding(c, &ground));
    c->out->idle = goes_on(c) && 2 * c->all.zeros > c->all.products;
    c->out->idle_forward = goes_on(c) && 2 * c->forward.zeros > c->forward.products;
    if (goes_on(c))
        snprintf(c->out->text, sizeof c->out->text, "%" PRIu32 " tiles are right",
                 c->out->tile_count);
    return GM_OK;
}

enum gm_status gm_audit_check(const struct gm_audit_case *audit, struct gm_bytes answer,
                              const struct gm_audit_known *known, struct gm_audit_result *out,
                              struct gm_error *err)
{
    struct check c = {.audit = audit, .known = known, .out = out};
    *out = (struct gm_audit_result){.outcome = GM_AUDIT_RIGHT};
    GM_TRY(gm_audit_case_check(audit, err));
    GM_TRY(gm_answer_shape_init(&c.shape, audit, err));
    c.forward_count = forward_count(&c.shape.view);
    enum gm_status status = check_all(&c, answer, err);
    gm_answer_shape_fini(&c.shape);
    return status;
}
