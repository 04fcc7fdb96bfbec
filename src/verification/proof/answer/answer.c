#include "verification/proof/answer/answer.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"

/* Keys of the answer's map. Stable. */
enum { KEY_VERSION = 1, KEY_STATES = 2, KEY_ROOTS = 3, KEY_OPENINGS = 4 };

enum { PARTS = 2 }; /* of an opening: chunks and siblings */

/* Bytes of a CBOR head. */
static uint64_t head_bytes(uint64_t number)
{
    if (number < 24)
        return 1;
    if (number <= UINT8_MAX)
        return 2;
    if (number <= UINT16_MAX)
        return 3;
    return number <= UINT32_MAX ? 5 : 9;
}

static uint64_t string_bytes(uint64_t size_bytes)
{
    return head_bytes(size_bytes) + size_bytes;
}

static uint64_t roots_bytes(const struct gm_answer_shape *shape)
{
    return shape->root_count * GM_HASH_SIZE;
}

/* The map's head, version with its key, and the key of the states. */
enum { STATES_HEAD_AT = 4 };

uint64_t gm_answer_size(const struct gm_answer_shape *shape)
{
    uint64_t size_bytes = STATES_HEAD_AT + string_bytes(shape->states_bytes) + 1 +
                          string_bytes(roots_bytes(shape)) + 1 + head_bytes(shape->needs.count);
    for (uint32_t i = 0; i < shape->needs.count; i++) {
        const struct gm_audit_need *need = &shape->needs.needs[i];
        size_bytes += 1 + string_bytes(gm_audit_need_chunks(need) * GM_TILE_BYTES) +
                      string_bytes(gm_audit_need_siblings(need) * GM_HASH_SIZE);
    }
    return size_bytes;
}

struct gm_cone_stages gm_answer_stages(const struct gm_program *program,
                                       const struct gm_audit_tile *tile)
{
    gm_value value = program->nodes[tile->node].output_first + tile->output;
    return gm_cone_stages(program, value, tile->chunk, tile->strip);
}

/* Bytes of the states of the first `count` tiles. */
static uint64_t states_before(const struct gm_answer_shape *shape, uint32_t count)
{
    uint64_t size_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct gm_cone_stages stages =
            gm_answer_stages(shape->view.program, &shape->tiles.tiles[i]);
        size_bytes += (uint64_t)stages.count * stages.state_bytes;
    }
    return size_bytes;
}

uint64_t gm_answer_states_at(const struct gm_answer_shape *shape, uint32_t index)
{
    return STATES_HEAD_AT + head_bytes(shape->states_bytes) + states_before(shape, index);
}

uint64_t gm_answer_places_at(const struct gm_answer_shape *shape)
{
    return states_before(shape, shape->tiles.count);
}

enum gm_status gm_answer_encode(const struct gm_answer_shape *shape, struct gm_bytes states,
                                struct gm_bytes roots, struct gm_buf *out)
{
    assert(states.size_bytes == shape->states_bytes && roots.size_bytes == roots_bytes(shape));
    gm_cbor_put_map(out, KEY_OPENINGS);
    gm_cbor_put_u64(out, KEY_VERSION);
    gm_cbor_put_u64(out, GM_ANSWER_VERSION);
    gm_cbor_put_u64(out, KEY_STATES);
    gm_cbor_put_bytes(out, states.data, states.size_bytes);
    gm_cbor_put_u64(out, KEY_ROOTS);
    gm_cbor_put_bytes(out, roots.data, roots.size_bytes);
    gm_cbor_put_u64(out, KEY_OPENINGS);
    gm_cbor_put_array(out, shape->needs.count);
    for (uint32_t i = 0; i < shape->needs.count; i++) {
        const struct gm_audit_need *need = &shape->needs.needs[i];
        gm_cbor_put_array(out, PARTS);
        gm_cbor_put_bytes(out, need->data.data, need->data.size_bytes);
        gm_cbor_put_bytes(out, need->siblings.data, need->siblings.size_bytes);
    }
    return out->status;
}

/* A byte string that has one possible size. */
static enum gm_status read_sized(struct gm_cbor_reader *reader, const char *field,
                                 uint64_t size_bytes, struct gm_bytes *out)
{
    GM_TRY(gm_cbor_read_bytes(reader, field, out));
    if (out->size_bytes != size_bytes)
        return gm_error_set(reader->err, GM_INVALID, "%s: %zu bytes, expected %" PRIu64, field,
                            out->size_bytes, size_bytes);
    return GM_OK;
}

static enum gm_status read_opening(struct gm_cbor_reader *reader, struct gm_audit_need *need)
{
    uint64_t parts;
    GM_TRY(gm_cbor_array_begin(reader, "opening", &parts));
    if (parts != PARTS)
        return gm_error_set(reader->err, GM_INVALID, "opening: %" PRIu64 " parts, expected %d",
                            parts, PARTS);
    GM_TRY(read_sized(reader, "chunks", gm_audit_need_chunks(need) * GM_TILE_BYTES, &need->data));
    GM_TRY(read_sized(reader, "siblings", gm_audit_need_siblings(need) * GM_HASH_SIZE,
                      &need->siblings));
    return gm_cbor_end(reader);
}

static enum gm_status read_openings(struct gm_cbor_reader *reader, struct gm_answer_shape *shape)
{
    uint64_t count;
    GM_TRY(gm_cbor_map_key(reader, KEY_OPENINGS, "openings"));
    GM_TRY(gm_cbor_array_begin(reader, "openings", &count));
    if (count != shape->needs.count)
        return gm_error_set(reader->err, GM_INVALID, "openings: %" PRIu64 ", expected %" PRIu32,
                            count, shape->needs.count);
    for (uint32_t i = 0; i < shape->needs.count; i++)
        GM_TRY(read_opening(reader, &shape->needs.needs[i]));
    return gm_cbor_end(reader);
}

static enum gm_status read_answer(struct gm_cbor_reader *reader, struct gm_answer_shape *shape,
                                  struct gm_bytes *states, struct gm_bytes *roots)
{
    uint64_t version;
    GM_TRY(gm_cbor_map_begin(reader, "answer", NULL));
    GM_TRY(gm_cbor_map_key(reader, KEY_VERSION, "version"));
    GM_TRY(gm_cbor_read_u64(reader, "version", &version));
    if (version != GM_ANSWER_VERSION)
        return gm_error_set(reader->err, GM_INVALID, "version %" PRIu64 ", expected %d", version,
                            GM_ANSWER_VERSION);
    GM_TRY(gm_cbor_map_key(reader, KEY_STATES, "states"));
    GM_TRY(read_sized(reader, "states", shape->states_bytes, states));
    GM_TRY(gm_cbor_map_key(reader, KEY_ROOTS, "roots"));
    GM_TRY(read_sized(reader, "roots", roots_bytes(shape), roots));
    GM_TRY(read_openings(reader, shape));
    GM_TRY(gm_cbor_end(reader));
    return gm_cbor_read_done(reader);
}

enum gm_status gm_answer_decode(struct gm_answer_shape *shape, struct gm_bytes answer,
                                struct gm_bytes *states, struct gm_bytes *roots,
                                struct gm_error *err)
{
    struct gm_cbor_reader reader;
    gm_cbor_reader_init(&reader, answer, err);
    enum gm_status status = read_answer(&reader, shape, states, roots);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "answer");
}

/* ---- records ---- */

static void record_fill(const struct gm_answer_shape *shape, uint64_t number, const uint8_t *root,
                        struct gm_record *record)
{
    const struct gm_program *program = shape->view.program;
    gm_value value = shape->records[number % shape->record_count];
    uint32_t node = shape->view.producers[value];
    const struct gm_tensor_desc *desc = &program->values[value];
    *record = (struct gm_record){.iteration = number / shape->record_count,
                                 .op = node,
                                 .output = value - program->nodes[node].output_first,
                                 .dtype = desc->dtype,
                                 .rank = desc->rank};
    memcpy(record->dims, desc->dims, sizeof record->dims);
    memcpy(record->root.bytes, root, GM_HASH_SIZE);
}

enum gm_status gm_answer_records(const struct gm_answer_shape *shape, struct gm_bytes roots,
                                 struct gm_record **out, struct gm_error *err)
{
    struct gm_record *records = gm_mem_new((size_t)shape->root_count, sizeof *records);
    assert(roots.size_bytes == roots_bytes(shape));
    if (records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for %" PRIu64 " records",
                            shape->root_count);
    for (uint64_t i = 0; i < shape->root_count; i++)
        record_fill(shape, i, roots.data + i * GM_HASH_SIZE, &records[i]);
    *out = records;
    return GM_OK;
}

/* Records stand in the order of their values, because operations number their outputs in order. */
struct gm_hash gm_answer_root(const struct gm_answer_shape *shape, struct gm_bytes roots,
                              uint64_t iteration, gm_value value)
{
    struct gm_hash root;
    uint32_t low = 0;
    uint32_t high = shape->record_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (shape->records[middle] < value)
            low = middle + 1;
        else
            high = middle;
    }
    assert(low < shape->record_count && shape->records[low] == value);
    memcpy(root.bytes, roots.data + (iteration * shape->record_count + low) * GM_HASH_SIZE,
           GM_HASH_SIZE);
    return root;
}
