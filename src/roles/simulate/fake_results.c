#include "roles/simulate/fake_results.h"

#include <string.h>

#include "foundations/base/draw.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/record.h"
#include "kernels/dialect.h"
#include "verification/segment/segment.h"

struct gm_hash gm_fake_output(const struct gm_hash *task, uint32_t index, uint32_t liar)
{
    uint8_t text[GM_HASH_SIZE + 8];
    memcpy(text, task->bytes, GM_HASH_SIZE);
    gm_store_u32(text + GM_HASH_SIZE, index);
    gm_store_u32(text + GM_HASH_SIZE + 4, liar);
    return gm_blake3(text, sizeof text);
}

struct gm_hash gm_fake_trace(const struct gm_hash *task, uint32_t liar)
{
    return gm_fake_output(task, UINT32_MAX, liar);
}

uint64_t gm_fake_records(const struct gm_program *program)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < program->node_count; i++) {
        for (unsigned bit = 0; bit < 8; bit++)
            count += program->nodes[i].commit >> bit & 1;
    }
    return count;
}

static const uint64_t TAINT_MARK = UINT64_C(0x746e696174206d67);

void gm_fake_roots_make(const struct gm_hash *seed, uint64_t taint, struct gm_hash *roots,
                        size_t count)
{
    uint64_t random = gm_load_u64(seed->bytes) ^ taint << 32;
    for (size_t i = 0; i < count; i++) {
        const uint64_t words[] = {gm_draw_next(&random), gm_load_u64(seed->bytes + 8), taint,
                                  TAINT_MARK};
        memcpy(roots[i].bytes, words, sizeof words);
    }
}

uint64_t gm_fake_root_taint_read(const struct gm_hash *root)
{
    uint64_t words[4];
    memcpy(words, root->bytes, sizeof words);
    return words[3] == TAINT_MARK ? words[2] : 0;
}

uint64_t gm_fake_task_inputs_taint_max(const struct gm_task *task)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < task->input_count; i++) {
        const uint64_t taint = gm_fake_root_taint_read(&task->inputs[i].root);
        most = taint > most ? taint : most;
    }
    return most;
}

struct gm_hash gm_fake_state_seed(const struct gm_hash *origin, uint32_t step)
{
    return gm_fake_output(origin, step, 0);
}

static struct gm_hash fake_evaluation_seed(const struct gm_hash *origin, uint32_t step,
                                           uint32_t index)
{
    return gm_fake_output(origin, step, 1 + index);
}

uint32_t gm_fake_evaluation_index(const struct gm_task *task)
{
    for (uint32_t i = 0; i < task->input_count; i++) {
        const struct gm_slice *slice = &task->inputs[i].slice;
        if (task->inputs[i].kind == GM_TASK_INPUT_SLICE)
            return (uint32_t)(slice->position / slice->count);
    }
    return 0;
}

void gm_fake_result_roots_make(const struct gm_recipe *recipe, const struct gm_hash *origin,
                               const struct gm_task *task, const struct gm_hash *seed, uint64_t lie,
                               struct gm_hash *roots, size_t count)
{
    const bool outer = gm_diloco_is_outer(recipe), alike = !outer && gm_segment_suits(recipe);
    const bool updates = gm_hash_equal(&task->program, &recipe->update_program);
    struct gm_hash own = *seed;
    if (alike && updates)
        own = gm_fake_state_seed(origin, task->step);
    else if (alike && gm_hash_equal(&task->program, &recipe->evaluate_program))
        own = fake_evaluation_seed(origin, task->step, gm_fake_evaluation_index(task));
    gm_fake_roots_make(&own, gm_fake_task_inputs_taint_max(task) + lie, roots, count);
    /* DiLoCo's outer step keeps a history of updates, so the older ones are copied from its
       inputs. */
    for (uint32_t i = 1; outer && updates && i < GM_DILOCO_UPDATES_KEPT; i++)
        roots[recipe->state_count - i] = task->inputs[recipe->state_count - i - 1].root;
}

/* Read as a float32, the returned word lies between 128 and 256. */
uint32_t gm_fake_result_first_word(const struct gm_hash *root)
{
    return 0x43000000 | (gm_load_u32(root->bytes) & 0x7fffff);
}

float gm_fake_loss(const struct gm_recipe *recipe, const struct gm_hash *origin, uint32_t step,
                   uint64_t taint)
{
    struct gm_evaluation_part parts[GM_EVALUATION_TASKS_MAX];
    const uint32_t count = gm_evaluation_task_count(recipe);
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_hash seed = fake_evaluation_seed(origin, step, i);
        struct gm_hash roots[GM_OUTPUT_GRADIENTS];
        gm_fake_roots_make(&seed, taint, roots, GM_OUTPUT_GRADIENTS);
        parts[i] = (struct gm_evaluation_part){
            {gm_fake_result_first_word(&roots[0]), gm_fake_result_first_word(&roots[1])}};
    }
    return gm_bits_f32(gm_evaluation_loss_bits(parts, count));
}

struct gm_hash gm_fake_audit_answer_hash(const uint8_t lease[static GM_ID_BYTES],
                                         enum gm_broker_outcome found)
{
    const struct gm_hash name = gm_blake3(lease, GM_ID_BYTES);
    return gm_fake_output(&name, found, 0);
}
