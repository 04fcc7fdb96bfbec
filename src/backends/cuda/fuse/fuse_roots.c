/* Fuses the hashing of the trace's tensors: it decides which kernel hashes each tensor, and when
   its Merkle tree is finished. */
#include <stdlib.h>

#include "backends/cuda/fuse/fuse_work.h"
#include "foundations/base/mem.h"

enum { PARENTS_NODES, PARENTS_ROOTS, PARENTS_FIRST, PARENTS_COUNT };
static_assert(GM_PLAN_ALIGN_BYTES == 512, "as gm_k_hash_chunks_tree takes its rows");
static const uint64_t LATE_VALUES_BYTES_MAX = 128 << 20;

static bool is_multi_chunk_hash(const struct work *w, uint32_t s)
{
    const struct gm_step *step = &w->list.steps[s];
    return step->root && step->kernel == GM_KERNEL_hash_chunks_tree &&
           args_of(w, s)[HASH_CHUNKS].number > 1;
}

/* ---- hashing in the kernel that computes the value ---- */

void gm_cuda_matmul_hashing_mark(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count && has_kernel(w, GM_KERNEL_tensor_chunks_tree); s++) {
        if (!is_multi_chunk_hash(w, s))
            continue;
        const struct gm_launch_arg *hash = args_of(w, s);
        struct value *v = &w->values[hash[HASH_X].number];
        const struct gm_matmul_args *args = fields_of(w, v->writer);
        if (gm_cuda_epilogue_of(w, hash[HASH_X].number, GM_CAN_HASH) == NULL ||
            w->list.steps[v->writer].rows != 1 || hash[HASH_COLUMNS].number != args->n.number)
            continue;
        w->steps[v->writer].root = s;
        v->reads--;
    }
}

void gm_cuda_chain_hashing_mark(struct work *w)
{
    for (uint32_t s = 1; s < w->list.count && !w->tapped; s++) {
        struct step *before = &w->steps[s - 1];
        const struct gm_launch_arg *hash = args_of(w, s);
        if (!is_multi_chunk_hash(w, s) || before->chain.count == 0 || before->gone ||
            before->sums || before->chain.y != hash[HASH_X].number ||
            w->values[before->chain.y].writes != 1 ||
            hash[HASH_COLUMNS].number != before->chain.cols ||
            !needs_no_padding(before->chain.cols) || !has_kernel(w, hashing_kernel(w, before)))
            continue;
        before->root = s;
        w->values[before->chain.y].reads--;
    }
}

/* The chunks' hashes are stored after the scratch memory of both the matmul and the hashing
   step. */
void gm_cuda_matmul_hashing_apply(struct work *w)
{
    for (uint32_t s = 0; s < w->list.count; s++) {
        const uint32_t r = w->steps[s].root;
        struct gm_step *writer = &w->list.steps[s], *root = &w->list.steps[r];
        if (r == 0 || !gm_kernel_can(writer->kernel, GM_CAN_HASH))
            continue;
        const struct gm_launch_arg *hash = args_of(w, r);
        const uint64_t at = gm_u64_max(writer->scratch_bytes, root->scratch_bytes);
        const struct gm_launch_arg args[] = {{.kind = GM_ARG_SCRATCH, .number = at},
                                             hash[HASH_NODES],
                                             hash[HASH_FIRST],
                                             hash[HASH_CHUNKS],
                                             hash[HASH_FLAGS]};
        writer->scratch_bytes = root->scratch_bytes =
            at + hash[HASH_CHUNKS].number * sizeof(struct gm_hash);
        ((struct gm_epilogue *)fields_of(w, s))->hashes = args[0];
        step_replace(w, r, GM_KERNEL_tensor_chunks_tree, args, sizeof args);
    }
}

/* ---- deferring Merkle roots to the end of the run ---- */

/* A deferred launch. The last launch of a Merkle tree is a single thread block, which leaves the
   GPU nearly idle, so those of the same shape are batched as the rows of one launch. */
struct late {
    /* Either {the number of tree nodes, 0}, or {bytes, columns} of a small tensor that is hashed
       whole. */
    uint64_t shape[2];
    uint32_t step;
};

static int deferred_compare(const void *a, const void *b)
{
    const struct late *x = a, *y = b;
    for (int i = 0; i < 2; i++) {
        if (x->shape[i] != y->shape[i])
            return x->shape[i] < y->shape[i] ? -1 : 1;
    }
    return x->step < y->step ? -1 : 1;
}

static uint32_t deferrable_steps_find(const struct work *w, struct late *out)
{
    uint64_t values_bytes = 0;
    uint32_t count = 0;
    for (uint32_t s = 1; s < w->list.count; s++) {
        const struct gm_step *step = &w->list.steps[s];
        const struct gm_launch_arg *args = args_of(w, s);
        if (!step->root || step->count != 1)
            continue;
        if (step->kernel == GM_KERNEL_hash_parents_tree && step[-1].kernel != step->kernel)
            out[count++] = (struct late){{args[PARENTS_COUNT].number, 0}, s};
        if (step->kernel != GM_KERNEL_hash_chunks_tree || !in_arena(w, args[HASH_X].number) ||
            !w->far || (values_bytes += args[HASH_SIZE_BYTES].number) > LATE_VALUES_BYTES_MAX)
            continue;
        out[count++] = (struct late){{args[HASH_SIZE_BYTES].number, args[HASH_COLUMNS].number}, s};
    }
    qsort(out, count, sizeof *out, deferred_compare);
    return count;
}

/* Keeps a deferred step's input alive until the end of the run, stored right after the input of the
   previous deferred step. */
static void deferred_input_keep_alive(struct work *w, const struct late *late,
                                      struct gm_cuda_fused *out)
{
    struct gm_launch_arg *args = args_of(w, late->step);
    if (late->shape[1] != 0) {
        w->values[args[HASH_X].number].late_at = 1 + w->late_values_bytes;
        w->late_values_bytes += gm_plan_aligned_bytes(late->shape[0]);
        return;
    }
    args[PARENTS_NODES] = (struct gm_launch_arg){.kind = GM_ARG_ROOTS,
                                                 .number = w->list.roots_bytes + out->late_bytes};
    args_of(w, late->step - 1)[HASH_NODES] = args[PARENTS_NODES];
    out->late_bytes += late->shape[0] * sizeof(struct gm_hash);
}

/* The batched steps run on the hashing stream, so that they come after all others, including those
   that hash the program's outputs. */
enum gm_status gm_cuda_roots_defer(struct work *w, struct gm_cuda_fused *out)
{
    struct late *lates = gm_mem_new(w->list.count, sizeof *lates);
    out->late_roots = gm_mem_new(w->list.plan->record_count, sizeof *out->late_roots);
    if (lates == NULL || out->late_roots == NULL) {
        gm_mem_free(lates);
        return GM_NO_MEMORY;
    }
    out->late_count = deferrable_steps_find(w, lates);
    out->late_bytes = out->late_count * sizeof(struct gm_hash);
    for (uint32_t i = 0; i < out->late_count; i++) {
        const uint32_t s = lates[i].step;
        struct gm_launch_arg *first = &args_of(w, s)[HASH_FIRST];
        static_assert((int)HASH_FIRST == (int)PARENTS_FIRST, "both kernels name the root there");
        out->late_roots[i] = (uint32_t)first->number;
        first->number = w->list.plan->record_count + i;
        deferred_input_keep_alive(w, &lates[i], out);
        w->steps[s].gone = true;
        if (i > 0 && lates[i].shape[0] == lates[i - 1].shape[0] &&
            lates[i].shape[1] == lates[i - 1].shape[1]) {
            w->list.steps[w->list.count - 1].rows++;
            continue;
        }
        struct gm_step *batch = &w->list.steps[w->list.count++];
        *batch = w->list.steps[s];
        batch->node = w->program->node_count - 1;
        batch->aside = true;
    }
    gm_mem_free(lates);
    return GM_OK;
}
