/* Part rules: how a region of one output of one operation is computed from regions of its inputs.
   Every operation of op.def has a rule, gm_part_<name>; gm_part_whole, "the whole operation from
   the whole inputs", is right for all of them.

   A rule answers with a smaller call of the same operation: the shapes of cropped operands, which
   region of each value goes where in them, attributes and dims where they change. The call is
   checked by gm_op_infer and lowered by gm_lower, as for a device; of its launches all items run,
   or those that the rule lists. So a rule is right when
     - every element that the items read has been given (what no operand covers is 0),
     - items see the same indices where the numerics depend on them: terms of sums and products are
       cropped from the start of a segment (1024) or block (4096) at most, or not at all,
     - the wanted region stands in the small output where the rule says.
   Rules know shapes only, never contents. They trust the program, which has been checked. */
#ifndef GM_PROOF_PART_H
#define GM_PROOF_PART_H

#include "foundations/tensors/program.h"
#include "verification/proof/region.h"

struct gm_part;
typedef void gm_part_rule(struct gm_part *part);

enum {
    GM_PART_SLOTS = GM_OP_INPUTS_MAX + GM_OP_OUTPUTS_MAX,
    GM_PART_OPERANDS_MAX = 48,
    GM_PART_RUNS_MAX = 48,
};

/* An entry of a table has `rows` rows, of which [first, + count) are read. */
struct gm_part_entry {
    uint64_t rows, first, count;
};

/* A region of a value that goes to a place in a tensor of the small call. Several may go to one
   tensor. */
struct gm_part_operand {
    /* Input `slot` of the node; or, counted on from its last input, an output of the node that is
       known (see below): it is given to the small call as if its launches had run. */
    uint32_t slot;
    /* The small input that it goes to: `slot`, unless the small call leaves inputs out. Of no
       meaning for outputs. */
    uint32_t to;
    /* The value is read as a matrix of so many columns, which may be others than its own: element
       (r, c) is element r * view_cols + c of the tensor. `region` is one of that matrix. */
    uint64_t view_cols;
    struct gm_region region;
    /* Where the region's first element goes in the small tensor, as a matrix of at_cols columns (0:
       its own matrix). */
    uint64_t at_row, at_col, at_cols;
    /* Unless entry.rows is 0 the value is a table: entry k of the small tensor is what is read of
       the table's entry index[k], where index is the small u32 tensor of slot `index_slot`; then
       index[k] becomes k. Only for slots that are known. `region` has the columns and all rows, and
       the small tensor as many columns; at_row and at_col are 0, view_cols its own. */
    struct gm_part_entry entry;
    uint32_t index_slot;
};

/* Items [first, + count) of rows [row_first, + row_count) of launch `launch` of the small call, as
   gm_lower lists them (counted from 0). */
struct gm_part_run {
    uint32_t launch;
    uint64_t first, count;
    uint64_t row_first, row_count;
};

/* For operations whose results depend on the element's index in the whole tensor: computes the
   wanted region directly. `slots`: the small inputs. `out`: the wanted region, row-major, compact.
 */
typedef void gm_part_compute(const struct gm_part *part, void *const *slots, void *out);

/* ---- long sums ----
   A sum over many terms can be asked for in stages: how far it has come after some terms, given how
   far it had come before them. Its state is a few floats for each element of the wanted region, row
   by row:
     - of a sum by the dot rule its open chain (kernels/num/dot.h), since what closed segments came
       to stands in the states at their ends,
     - of a maximum the largest term so far,
     - of a sum by the Sum rule the lanes of its open block (kernels/num/sum.h).
   A state depends on the terms' order as the sum does, and goes on to the same bits. */
struct gm_stages {
    uint32_t count;       /* 0: no long sum */
    uint32_t state_words; /* floats for each element */
    uint32_t stage_terms; /* all but the last stage of a round */
    uint64_t terms;       /* of a round */
    uint32_t rounds;      /* sums that are added up: heads that share a key's gradient */
    gm_part_rule *answer; /* for a stage and for the end */
};

/* Which part of the operation's work is wanted. */
enum gm_part_extent {
    GM_PART_ALL,   /* the region, from its operands */
    GM_PART_STAGE, /* the state after a stage, from the one before it and the stage's operands */
    GM_PART_END    /* the region, from the states after all stages */
};

/* `state` goes from before the stage to after it; at the sum's start it is anything. */
typedef void gm_part_stage(const struct gm_part *part, void *const *slots, float *state);
typedef void gm_part_end(const struct gm_part *part, void *const *slots, const float *states,
                         float *out);

struct gm_part {
    /* ---- asked ---- */
    const struct gm_node *node;
    const struct gm_op_desc *desc;
    const struct gm_tensor_desc *inputs[GM_OP_INPUTS_MAX];
    const struct gm_tensor_desc *outputs; /* all of the node's */
    uint32_t output;                      /* this one */
    struct gm_region wanted;              /* of its matrix */
    /* By slot: the value is a leaf (committed, or an input of the program). An output of the node
       that is known need not be computed again: an operand may name it. Not `output` itself:
       but if that is committed, a rule that computes may name rows before the wanted ones. */
    bool known[GM_PART_SLOTS];
    enum gm_part_extent extent;
    struct gm_stages stages; /* but for ALL */
    uint32_t stage;          /* of STAGE */

    /* ---- answered; as it stands before the rule: the operation itself, unchanged, no operand ----
     */
    /* Inputs are values 0, 1, ..., outputs follow. Attributes, dims and input_count may change; the
       rest is seen to. */
    struct gm_node small;
    struct gm_tensor_desc shapes[GM_PART_SLOTS]; /* of the small inputs; outputs are inferred */
    uint32_t operand_count;
    struct gm_part_operand operands[GM_PART_OPERANDS_MAX];
    uint32_t run_count; /* 0: every launch wholly; else these, in order, and nothing more */
    struct gm_part_run runs[GM_PART_RUNS_MAX];
    /* Where the wanted region begins in the matrix of small output `output`. */
    uint64_t at_row, at_col;
    uint64_t out_cols;        /* columns of that matrix; 0: those of its last dimension */
    uint64_t flops;           /* 0: what the operation's description says of the small call */
    gm_part_compute *compute; /* instead of a small call; then `shapes` of the inputs still hold */
    /* Instead of a small call, for STAGE and END. Slots are inputs and outputs of the node, each of
       one element until the rule takes it. */
    gm_part_stage *go_on;
    gm_part_end *end;
};

#define GM_OP(number, NAME, name) gm_part_rule gm_part_##name;
#include "foundations/tensors/op.def"
#undef GM_OP

/* The rule of a node. Fills what is asked from program, node, output and region, then answers.
   `known` has one flag per value of the program. */
void gm_part_ask(const struct gm_program *program, const struct gm_node *node, uint32_t output,
                 const struct gm_region *wanted, const bool *known, struct gm_part *part);
/* No small call is made: the rule computes. */
static inline bool gm_part_is_direct(const struct gm_part *part)
{
    return part->extent != GM_PART_ALL || part->compute != NULL;
}
/* Makes it a question for a stage, or for the end, of a long sum. */
void gm_part_ask_stage(struct gm_part *part, const struct gm_stages *stages,
                       enum gm_part_extent extent, uint32_t stage);
void gm_part_answer(struct gm_part *part);

/* The long sum that writes a value, by stages.c; count is 0 where there is none, or not over more
   terms than one stage has. */
struct gm_stages gm_stages_of(const struct gm_program *program, gm_value value);
/* The value whose long sum a committed value goes back to: its own; or of an elementwise
   operation's operand that nothing else needs, element by element. GM_VALUE_NONE. */
gm_value gm_stages_behind(const struct gm_program *program, gm_value value);

/* ---- what rules are written with ---- */

/* The whole operation from the whole inputs. */
void gm_part_whole(struct gm_part *part);
/* The whole of input `slot`, as it is. */
void gm_part_take_whole(struct gm_part *part, uint32_t slot);
/* Region `region` of slot `slot` as the whole small tensor, which becomes (row_count, col_count),
   or (col_count) where the value has one dimension. */
void gm_part_take(struct gm_part *part, uint32_t slot, struct gm_region region);
/* Appends an operand: `region` of the value's own matrix, to (at_row, at_col) of the small tensor,
   whose shape is the rule's affair. Returns it for further change. */
struct gm_part_operand *gm_part_operand(struct gm_part *part, uint32_t slot,
                                        struct gm_region region, uint64_t at_row, uint64_t at_col);
/* Elements [first, + count) of slot `slot`, row-major, as the whole small tensor (count). */
void gm_part_take_flat(struct gm_part *part, uint32_t slot, uint64_t first, uint64_t count);
/* The shape of the small input `slot`, of the type of the node's. */
void gm_part_shape(struct gm_part *part, uint32_t slot, uint32_t rank, const uint64_t *dims);
/* Appends a run of items. */
void gm_part_run(struct gm_part *part, uint32_t launch, uint64_t first, uint64_t count,
                 uint64_t row_first, uint64_t row_count);

static inline struct gm_region gm_part_rows(uint64_t first, uint64_t count, uint64_t cols)
{
    return (struct gm_region){first, count, 0, cols};
}

static inline struct gm_region gm_part_cols(uint64_t rows, uint64_t first, uint64_t count)
{
    return (struct gm_region){0, rows, first, count};
}

static inline const struct gm_tensor_desc *gm_part_slot_desc(const struct gm_part *part,
                                                             uint32_t slot)
{
    uint32_t inputs = part->node->input_count;
    return slot < inputs ? part->inputs[slot] : &part->outputs[slot - inputs];
}

#endif
