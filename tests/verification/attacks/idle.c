#include "idle.h"

#include <stdlib.h>
#include <string.h>

#include "verification/proof/audit/audit_group.h"

static uint32_t output_count(const struct gm_node *node)
{
    return gm_op_find(node->op)->output_count;
}

/* ---- which zero operands make an operation's result zero ---- */

/* Returns a bit mask of the operands of which any one, if it is zero, makes the result zero. 0
   means that all operands must be zero. */
static uint32_t zeroing_operands_mask(const struct gm_node *node)
{
    const uint32_t last = 1U << (node->input_count - 1);
    switch (node->op) {
    case GM_OP_ADD:
    case GM_OP_SUB:
    case GM_OP_CONCAT_COLS:
        return 0;
    case GM_OP_MUL:
    case GM_OP_SCALE_BY:
    case GM_OP_MATMUL:
    case GM_OP_COMBINE:
    case GM_OP_RESAMPLE:
    case GM_OP_CONV:
    case GM_OP_CONV_GRAD_X:
    case GM_OP_CONV_GRAD_W:
    case GM_OP_CONV2D:
    case GM_OP_CONV2D_GRAD_X:
    case GM_OP_CONV2D_GRAD_W:
    case GM_OP_RELU_GRAD:
    case GM_OP_GELU_GRAD:
    case GM_OP_GELU_TANH_GRAD:
    case GM_OP_SILU_GRAD:
    case GM_OP_SIGMOID_GRAD:
    case GM_OP_TANH_GRAD:
    case GM_OP_SOFTMAX_GRAD:
    case GM_OP_WEIGHTED_SUM:
    case GM_OP_WEIGHTED_SUM_GRAD_X:
    case GM_OP_WEIGHTED_SUM_GRAD_W:
    case GM_OP_CAUSAL_CONV:
    case GM_OP_CAUSAL_CONV_GRAD_X:
    case GM_OP_CAUSAL_CONV_GRAD_W:
        return 1 | 2;
    case GM_OP_DELTA_RULE:
    case GM_OP_DELTA_RULE_GRAD_V:
    case GM_OP_DELTA_RULE_GRAD_QK:
    case GM_OP_DELTA_RULE_GRAD_GATES:
        /* A beta of zero leaves the recurrent state empty. A decay of zero, or offsets of zero,
           clear it at every token, which leaves almost no work. The cheater is assumed to save all
           of it. */
        return 1 | 2 | 4 | 8 | 16;
    case GM_OP_EXPERT_MATMUL:
        /* With forged routes, a cheater needs few experts, and may send a token to the same one k
           times. Any faked route is assumed to save all the experts' work. */
        return 1 | 2 | 4;
    case GM_OP_ROUTE_GRAD:
    case GM_OP_EMBEDDING_GRAD:
    case GM_OP_MAX_POOL_GRAD:
    case GM_OP_MAX_POOL2D_GRAD:
        return 2;
    case GM_OP_ATTENTION:
        return 4; /* the operand V */
    case GM_OP_LAYERNORM_GRAD_X:
    case GM_OP_LAYERNORM_GRAD_W:
    case GM_OP_RMSNORM_GRAD_X:
    case GM_OP_RMSNORM_GRAD_W:
        return last | last >> 1; /* the operands dy and rstd */
    case GM_OP_ATTENTION_GRAD:
        /* the output's gradient, or a softmax sum so large that the result is zero */
        return 64 | 32;
    case GM_OP_CROSS_ENTROPY_GRAD:
    case GM_OP_TOKEN_LOSSES_GRAD:
    case GM_OP_MSE_GRAD:
        return last;
    /* This includes softmax. Zeros give it equal weights rather than zeros, but the cheater is
       assumed to save the matmuls with those too. */
    default:
        return 1;
    }
}

static enum idle_state state_of(const struct gm_node *node, const uint8_t *states)
{
    uint32_t zeros = 0, unknown = 0;
    for (uint32_t i = 0; i < node->input_count; i++) {
        zeros |= (uint32_t)(states[node->inputs[i]] == IDLE_ZEROS) << i;
        unknown |= (uint32_t)(states[node->inputs[i]] == IDLE_WORK) << i;
    }
    const uint32_t any = node->input_count == 0 ? 0 : zeroing_operands_mask(node);
    const bool all = node->input_count > 0 && zeros == (1U << node->input_count) - 1;
    if ((zeros & any) != 0 || all)
        return IDLE_ZEROS;
    return unknown == 0 ? IDLE_KNOWN : IDLE_WORK;
}

/* ---- propagating fakes through a task ---- */

/* Returns whether faking this output zeroes the node's main output too. An audit takes a hashed
   statistic of a norm or of attention as given when it checks the main output. */
static bool makes_zeros(const struct gm_node *node, uint32_t output)
{
    bool belongs = node->op == GM_OP_LAYERNORM || node->op == GM_OP_RMSNORM ||
                   node->op == GM_OP_ATTENTION || node->op == GM_OP_SOFTMAX;
    return belongs && output + 1 == output_count(node) && (node->commit >> output & 1) != 0;
}

/* Sets the states of a node's outputs. If the main output is zero, its statistics (such as a norm's
   rstd) are known, but not zero. */
static void output_states_set(const struct gm_node *node, uint8_t *states)
{
    enum idle_state state = state_of(node, states);
    states[node->output_first] = (uint8_t)state;
    const bool statistics = node->op != GM_OP_ATTENTION_GRAD && node->op != GM_OP_ROUTE &&
                            (node->op < GM_OP_DELTA_RULE || node->op > GM_OP_DELTA_RULE_GRAD_GATES);
    for (uint32_t j = 1; j < output_count(node); j++)
        states[node->output_first + j] =
            statistics && state == IDLE_ZEROS ? IDLE_KNOWN : (uint8_t)state;
}

static void lies_apply(const struct gm_node *node, uint64_t iteration, const struct idle_lie *lies,
                       uint32_t count, uint8_t *states)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t output = lies[i].value - node->output_first;
        if (lies[i].iteration != iteration || lies[i].value < node->output_first ||
            output >= output_count(node))
            continue;
        states[lies[i].value] = (uint8_t)lies[i].state;
        if (lies[i].state == IDLE_ZEROS && makes_zeros(node, output))
            states[node->output_first] = IDLE_ZEROS;
    }
}

/* Sets the states of an iteration's inputs. Tensors such as weights are known, since other tasks
   use them too, and a value carried over from the last iteration keeps its state. */
static void input_states_init(const struct idle *idle, uint64_t iteration, uint8_t *states)
{
    const struct gm_program *program = idle->view->program;
    uint8_t *carried = malloc(program->input_count);
    for (uint32_t i = 0; i < program->input_count; i++) {
        uint32_t output = idle->view->carries[i];
        carried[i] = program->inputs[i].source == GM_SOURCE_TENSOR ? IDLE_KNOWN : IDLE_WORK;
        if (iteration > 0 && output != GM_AUDIT_NOTHING)
            carried[i] = states[program->outputs[output].value];
    }
    memcpy(states, carried, program->input_count);
    free(carried);
}

/* Returns the FLOPs that the fakes save compared with `honest`, and writes each iteration's states
   to `states`. */
static double saved_flops_count(struct idle *idle, const struct idle_lie *lies, uint32_t count,
                                const uint8_t *honest, uint8_t *states)
{
    const struct gm_program *program = idle->view->program;
    double spared = 0;
    for (uint64_t t = 0; t < idle->iterations; t++) {
        const uint8_t *truth = honest + t * program->value_count;
        uint8_t *now = states + t * program->value_count;
        if (t > 0)
            memcpy(now, now - program->value_count, program->value_count);
        input_states_init(idle, t, now);
        for (uint32_t n = 0; n < program->node_count; n++) {
            const struct gm_node *node = &program->nodes[n];
            bool works = false, lives = false;
            output_states_set(node, now);
            lies_apply(node, t, lies, count, now);
            for (uint32_t j = 0; j < output_count(node); j++) {
                gm_value v = node->output_first + j;
                lives = lives || idle->live[v];
                works = works || (idle->live[v] && now[v] <= truth[v]);
            }
            spared += lives && !works ? idle->flops[n] : 0;
        }
    }
    return spared;
}

double idle_saved_share(struct idle *idle, const struct idle_lie *lies, uint32_t count)
{
    return saved_flops_count(idle, lies, count, idle->honest, idle->states) / idle->all;
}

static void live_values_mark(struct idle *idle)
{
    const struct gm_program *program = idle->view->program;
    for (uint32_t n = program->node_count; n-- > 0;) {
        const struct gm_node *node = &program->nodes[n];
        bool live = node->commit != 0;
        for (uint32_t j = 0; j < output_count(node); j++) {
            idle->live[node->output_first + j] |= (node->commit >> j & 1) != 0;
            live = live || idle->live[node->output_first + j];
        }
        for (uint32_t i = 0; live && i < node->input_count; i++)
            idle->live[node->inputs[i]] = true;
    }
}

void idle_init(struct idle *idle, const struct gm_audit_view *view, uint64_t iterations)
{
    const struct gm_program *program = view->program;
    *idle = (struct idle){.view = view,
                          .iterations = iterations,
                          .flops = calloc(program->node_count, sizeof *idle->flops),
                          .live = calloc(program->value_count, sizeof *idle->live),
                          .honest = calloc(program->value_count, iterations),
                          .states = calloc(program->value_count, iterations)};
    for (uint32_t n = 0; n < program->node_count; n++) {
        idle->flops[n] = (double)gm_node_paid_flops(program, &program->nodes[n]);
        idle->all += idle->flops[n] * (double)iterations;
    }
    live_values_mark(idle);
    (void)saved_flops_count(idle, NULL, 0, idle->honest, idle->honest);
}

void idle_fini(struct idle *idle)
{
    free(idle->flops);
    free(idle->live);
    free(idle->honest);
    free(idle->states);
}
