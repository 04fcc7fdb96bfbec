/* The decoder's mixtures of experts. Routed experts and routers stay frozen. */
#include <inttypes.h>
#include <math.h>

#include "training/model/families/decoder.h"

#define NAME "%slayers.%u.%s"

const struct gm_experts gm_experts_of_qwen = {"mlp.gate.weight", "mlp.experts.gate_up_proj",
                                              "mlp.experts.down_proj", .beside = false};

enum gm_status gm_decoder_experts_check(const struct gm_json *doc, const char *path,
                                        const struct gm_decoder *c, struct gm_error *err)
{
    if (c->experts == NULL)
        return GM_OK;
    if (c->num_experts == 0 || c->num_experts_per_tok == 0 || c->moe_intermediate_size == 0)
        return gm_json_fail(doc, path, GM_INVALID, err,
                            "lacks the number of experts, how many a token takes, or their size");
    if (c->num_experts_per_tok > c->num_experts)
        return gm_json_fail(doc, path, GM_INVALID, err,
                            "a token cannot take %" PRIu64 " of %" PRIu64 " experts",
                            c->num_experts_per_tok, c->num_experts);
    return GM_OK;
}

/* ---- parameters ---- */

/* Adds a frozen parameter: a stack of `experts` matrices, or a part of the router if `experts` is
   0. */
static enum gm_status frozen_param_add(struct gm_model *model, uint64_t experts, uint64_t rows,
                                       uint64_t cols, unsigned layer, const char *name,
                                       struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const struct gm_param_init init = {cols == 0 ? GM_INIT_ONE : GM_INIT_NORMAL,
                                       c->initializer_range, false};
    GM_TRY(gm_model_param_add(model, init, experts == 0 ? rows : experts * rows, cols, 0, 0, err,
                              NAME, model->family->prefix, layer, name));
    model->params[model->param_count - 1].routed = true;
    model->params[model->param_count - 1].experts = (uint32_t)experts;
    model->has_experts = true;
    return GM_OK;
}

enum gm_status gm_decoder_experts_add(struct gm_model *model, unsigned layer, struct gm_error *err)
{
    const struct gm_decoder *c = model->config;
    const uint64_t in = c->hidden_size, inner = c->moe_intermediate_size, count = c->num_experts;
    GM_TRY(frozen_param_add(model, 0, count, in, layer, c->experts->router, err));
    GM_TRY(frozen_param_add(model, count, 2 * inner, in, layer, c->experts->gate_up, err));
    GM_TRY(frozen_param_add(model, count, in, inner, layer, c->experts->down, err));
    if (!c->experts->beside)
        return GM_OK;
    GM_TRY(frozen_param_add(model, 0, in, 0, layer, "router.scale", err));
    return frozen_param_add(model, 0, count, 0, layer, "router.per_expert_scale", err);
}

/* ---- forward ---- */

static gm_value layer_param_get(const struct gm_net *net, unsigned layer, const char *name)
{
    return gm_net_param(net, NAME, net->model->family->prefix, layer, name);
}

/* Multiplies each routing weight by its expert's scale. */
static gm_value weights_scale(const struct gm_net *net, unsigned layer, gm_value weights)
{
    const struct gm_decoder *c = net->model->config;
    const struct gm_tensor_desc desc = *gm_builder_desc(net->builder, weights);
    gm_value scales = layer_param_get(net, layer, "router.per_expert_scale");
    scales = gm_net_reshape(net, scales, 2, (uint64_t[]){c->num_experts, 1});
    scales = gm_net_embedding(net, scales, weights + 1);
    return gm_net_mul(net, weights, gm_net_reshape(net, scales, desc.rank, desc.dims));
}

gm_value gm_decoder_experts_forward(const struct gm_net *net, gm_value seen, gm_value x,
                                    unsigned layer)
{
    const struct gm_decoder *c = net->model->config;
    const struct gm_experts *names = c->experts;
    const uint64_t inner = c->moe_intermediate_size, by_rows[2] = {c->num_experts, 1};
    if (names->beside) {
        const gm_value scale = layer_param_get(net, layer, "router.scale");
        seen = gm_net_rmsnorm(net, seen, gm_net_scale(net, scale, 1 / sqrt((double)c->hidden_size)),
                              c->rms_norm_eps);
    }
    const gm_value logits =
        gm_net_linear(net, seen, layer_param_get(net, layer, names->router), true, GM_VALUE_NONE);
    const gm_value chosen = gm_net_node(net, GM_OP_ROUTE, 1, &logits,
                                        (uint64_t[]){c->num_experts_per_tok, !c->norm_topk_prob});
    if (chosen == GM_VALUE_NONE)
        return chosen;
    const gm_value index = chosen + 1;
    const gm_value weights = names->beside ? weights_scale(net, layer, chosen) : chosen;
    const gm_value both =
        gm_net_node(net, GM_OP_EXPERT_MATMUL, 3,
                    (gm_value[]){x, layer_param_get(net, layer, names->gate_up), index}, by_rows);
    const gm_value gate = gm_net_cols(net, both, 0, inner);
    const gm_value up = gm_net_cols(net, both, inner, inner);
    gm_value y = gm_net_mul(net, gm_net_activation(net, c->hidden_act, gate), up);
    y = gm_net_node(net, GM_OP_EXPERT_MATMUL, 3,
                    (gm_value[]){y, layer_param_get(net, layer, names->down), index}, by_rows);
    return gm_net_node(net, GM_OP_WEIGHTED_SUM, 2, (gm_value[]){y, weights}, NULL);
}
