#include "verification/rules/speed.h"

#include <math.h>

#include "foundations/tensors/packed/packed.h"

/* A CPU hashes a byte in the time of this many floating-point operations. A GPU is limited by its
   integer units to the second rate, as in bench/gpu/count. */
static const double HASH_FLOPS_PER_BYTE = 30, HASH_BYTES_PER_S_MAX = 2.28e12;

/* Moving a byte of device memory takes the time of this many operations, up to the bandwidth of an
   RTX 4090. */
static const double MOVE_FLOPS_PER_BYTE = 15, MOVE_BYTES_PER_S_MAX = 0.92e12;

/* These are the rates of copying between device and host, of hashing on one host core, and of
   checking an audit's answer on one core. */
static const double BUS_BYTES_PER_S = 10e9, OPEN_BYTES_PER_S = 2.5e9, CHECK_BYTES_PER_S = 40e6;

static const double STORE_BYTES_PER_S = 200e6;

double gm_speed_traced_bytes(const struct gm_program *program)
{
    double bytes = 0;
    for (uint32_t i = 0; i < program->node_count; i++) {
        const struct gm_node *node = &program->nodes[i];
        for (uint32_t output = 0; node->commit >> output != 0; output++) {
            if ((node->commit >> output & 1) != 0)
                bytes +=
                    (double)gm_tensor_size_bytes(&program->values[node->output_first + output]);
        }
    }
    return bytes;
}

double gm_speed_task_ms(double flops_per_s, double flops, double traced_bytes)
{
    const double hash_rate = fmin(flops_per_s / HASH_FLOPS_PER_BYTE, HASH_BYTES_PER_S_MAX);
    return 1000 * (flops / flops_per_s + traced_bytes / hash_rate);
}

static double bytes_of(const struct gm_program *program, gm_value value)
{
    return (double)gm_tensor_size_bytes(&program->values[value]);
}

/* A gather's table is reshaped, which copies it. Its gradient is copied too, and is also cleared
   first. */
double gm_speed_gathered_bytes(const struct gm_program *program)
{
    double bytes = 0;
    if (!gm_packed_shares_prefixes(program))
        return 0;
    for (uint32_t i = 0; i < program->node_count; i++) {
        const struct gm_node *node = &program->nodes[i];
        if (node->op == GM_OP_EMBEDDING && node->inputs[0] >= program->input_count)
            bytes +=
                2 * (bytes_of(program, node->inputs[0]) + bytes_of(program, node->output_first));
        if (node->op == GM_OP_EMBEDDING_GRAD)
            bytes += bytes_of(program, node->inputs[1]) + 4 * bytes_of(program, node->output_first);
    }
    return bytes;
}

double gm_speed_gather_ms(double flops_per_s, double bytes)
{
    return 1000 * bytes / fmin(flops_per_s / MOVE_FLOPS_PER_BYTE, MOVE_BYTES_PER_S_MAX);
}

double gm_speed_copy_ms(uint64_t bytes)
{
    return 1000 * (double)bytes / BUS_BYTES_PER_S;
}

double gm_speed_state_copy_stall_ms(uint64_t state_bytes, double step_ms, uint32_t shard_count)
{
    return fmax(0, gm_speed_copy_ms(state_bytes) - step_ms / shard_count);
}

double gm_speed_audit_answer_ms(const struct gm_evidence_cost *cost)
{
    return gm_speed_copy_ms(cost->hashed_bytes) +
           1000 * (double)cost->hashed_bytes / OPEN_BYTES_PER_S +
           gm_speed_check_ms(cost->size_bytes);
}

double gm_speed_check_ms(uint64_t answer_bytes)
{
    return 1000 * (double)answer_bytes / CHECK_BYTES_PER_S;
}

double gm_speed_store_ms(uint64_t bytes)
{
    return 1000 * (double)bytes / STORE_BYTES_PER_S;
}
