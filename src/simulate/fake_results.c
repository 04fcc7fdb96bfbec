#include "simulate/fake_results.h"

#include <string.h>

#include "base/draw.h"
#include "base/mem.h"
#include "trust/blake3.h"
#include "trust/record.h"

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

void gm_fake_roots(const struct gm_hash *seed, uint64_t taint, struct gm_hash *roots, size_t count)
{
    uint64_t random = gm_load_u64(seed->bytes) ^ taint << 32;
    for (size_t i = 0; i < count; i++) {
        const uint64_t words[] = {gm_draw_next(&random), gm_load_u64(seed->bytes + 8), taint,
                                  TAINT_MARK};
        memcpy(roots[i].bytes, words, sizeof words);
    }
}

uint64_t gm_fake_taint(const struct gm_hash *root)
{
    uint64_t words[4];
    memcpy(words, root->bytes, sizeof words);
    return words[3] == TAINT_MARK ? words[2] : 0;
}

enum gm_status gm_fake_outputs_root(const struct gm_program *program, const struct gm_hash *roots,
                                    struct gm_hash *out)
{
    struct gm_record *records = gm_mem_new(program->output_count, sizeof *records);
    if (records == NULL)
        return GM_NO_MEMORY;
    for (uint32_t i = 0; i < program->output_count; i++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[i].value];
        records[i] = (struct gm_record){
            .output = i, .dtype = desc->dtype, .rank = desc->rank, .root = roots[i]};
        memcpy(records[i].dims, desc->dims, sizeof records[i].dims);
    }
    const enum gm_status status = gm_tensor_list_root(records, program->output_count, out, NULL);
    gm_mem_free(records);
    return status;
}
