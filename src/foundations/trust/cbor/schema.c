#include "foundations/trust/cbor/schema.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/hash.h"

/* ---- numbers of any width ---- */

union number {
    uint8_t u8;
    uint32_t u32;
    uint64_t u64;
};

static uint64_t number_get(struct gm_schema_member member, const void *record)
{
    union number number;
    assert(member.size_bytes == 1 || member.size_bytes == 4 || member.size_bytes == 8);
    memcpy(&number, (const uint8_t *)record + member.offset_bytes, member.size_bytes);
    return member.size_bytes == 1 ? number.u8 : member.size_bytes == 4 ? number.u32 : number.u64;
}

static void number_set(struct gm_schema_member member, void *record, uint64_t value)
{
    union number number = {.u64 = value};
    if (member.size_bytes == 1)
        number.u8 = (uint8_t)value;
    else if (member.size_bytes == 4)
        number.u32 = (uint32_t)value;
    memcpy((uint8_t *)record + member.offset_bytes, &number, member.size_bytes);
}

static enum gm_status number_read(const struct gm_schema_field *field, uint64_t max,
                                  struct gm_cbor_reader *reader, uint64_t *out)
{
    GM_TRY(gm_cbor_read_u64_max(reader, field->name, field->max != 0 ? field->max : max, out));
    if (*out < field->min)
        return gm_error_set(reader->err, GM_INVALID, "%s: %" PRIu64 ", expected at least %" PRIu64,
                            field->name, *out, field->min);
    return GM_OK;
}

static void uint_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_u64(out, number_get(field->value, record));
}

static enum gm_status uint_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    uint64_t value;
    const uint64_t max =
        field->type == &gm_schema_bit ? 1 : UINT64_MAX >> (64 - 8 * field->value.size_bytes);
    GM_TRY(number_read(field, max, reader, &value));
    number_set(field->value, record, value);
    return GM_OK;
}

static void int_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_i64(out, *(const int64_t *)gm_schema_source(field, record));
}

static enum gm_status int_read(const struct gm_schema_field *field, void *record,
                               struct gm_cbor_reader *reader)
{
    return gm_cbor_read_i64(reader, field->name, gm_schema_target(field, record));
}

static void bool_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_bool(out, *(const bool *)gm_schema_source(field, record));
}

static enum gm_status bool_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    return gm_cbor_read_bool(reader, field->name, gm_schema_target(field, record));
}

const struct gm_schema_type gm_schema_uint = {uint_put, uint_read};
const struct gm_schema_type gm_schema_bit = {uint_put, uint_read};
const struct gm_schema_type gm_schema_int = {int_put, int_read};
const struct gm_schema_type gm_schema_bool = {bool_put, bool_read};

/* ---- bytes and text ---- */

/* Checks that `found` items or bytes make a valid number of elements of `each`, and stores that
   number in the field's `count`. */
static enum gm_status element_count_store(const struct gm_schema_field *field, void *record,
                                          uint64_t found, uint64_t each, uint64_t max,
                                          struct gm_error *err)
{
    const uint64_t min = field->count.size_bytes != 0 ? field->count_min : max;
    if (found % each != 0)
        return gm_error_set(err, GM_INVALID, "%s: its last element is incomplete", field->name);
    if (found / each < min || found / each > max)
        return gm_error_set(err, GM_INVALID,
                            "%s: %" PRIu64 " elements, expected %" PRIu64 " to %" PRIu64,
                            field->name, found / each, min, max);
    if (field->count.size_bytes != 0)
        number_set(field->count, record, found / each);
    return GM_OK;
}

static size_t count_get(const struct gm_schema_field *field, const void *record, size_t each_bytes)
{
    return field->count.size_bytes != 0 ? (size_t)number_get(field->count, record)
                                        : field->value.size_bytes / each_bytes;
}

static void bytes_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_bytes(out, gm_schema_source(field, record), count_get(field, record, 1));
}

static enum gm_status bytes_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *reader)
{
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_read_bytes(reader, field->name, &bytes));
    GM_TRY(element_count_store(field, record, bytes.size_bytes, 1, field->value.size_bytes,
                               reader->err));
    if (bytes.size_bytes != 0)
        memcpy(gm_schema_target(field, record), bytes.data, bytes.size_bytes);
    return GM_OK;
}

static void view_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const struct gm_bytes *view = gm_schema_source(field, record);
    gm_cbor_put_bytes(out, view->data, view->size_bytes);
}

static enum gm_status view_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    return gm_cbor_read_bytes(reader, field->name, gm_schema_target(field, record));
}

static void string_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const char *string = gm_schema_source(field, record);
    gm_cbor_put_bytes(out, string, strlen(string));
}

static enum gm_status string_read(const struct gm_schema_field *field, void *record,
                                  struct gm_cbor_reader *reader)
{
    char *string = gm_schema_target(field, record);
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_read_bytes(reader, field->name, &bytes));
    if (bytes.size_bytes >= field->value.size_bytes)
        return gm_error_set(reader->err, GM_INVALID, "%s: %zu bytes, expected at most %zu",
                            field->name, bytes.size_bytes, field->value.size_bytes - 1);
    if (bytes.size_bytes != 0)
        memcpy(string, bytes.data, bytes.size_bytes);
    string[bytes.size_bytes] = '\0';
    return GM_OK;
}

static void text_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_text(out, gm_schema_source(field, record));
}

static enum gm_status text_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    return gm_cbor_read_string(reader, field->name, gm_schema_target(field, record),
                               field->value.size_bytes);
}

const struct gm_schema_type gm_schema_bytes = {bytes_put, bytes_read};
const struct gm_schema_type gm_schema_view = {view_put, view_read};
const struct gm_schema_type gm_schema_string = {string_put, string_read};
const struct gm_schema_type gm_schema_text = {text_put, text_read};

/* ---- lists ---- */

static void hashes_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const struct gm_hash *const *hashes = gm_schema_source(field, record);
    gm_cbor_put_bytes(out, *hashes, count_get(field, record, GM_HASH_SIZE) * GM_HASH_SIZE);
}

static enum gm_status hashes_read(const struct gm_schema_field *field, void *record,
                                  struct gm_cbor_reader *reader)
{
    struct gm_hash **hashes = gm_schema_target(field, record);
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_read_bytes(reader, field->name, &bytes));
    GM_TRY(element_count_store(field, record, bytes.size_bytes, GM_HASH_SIZE,
                               field->max != 0 ? field->max : UINT32_MAX, reader->err));
    gm_mem_free(*hashes);
    *hashes = gm_mem_new(bytes.size_bytes, 1);
    if (*hashes == NULL)
        return gm_error_set(reader->err, GM_NO_MEMORY, "%s: not enough memory", field->name);
    if (bytes.size_bytes != 0)
        memcpy(*hashes, bytes.data, bytes.size_bytes);
    return GM_OK;
}

/* Returns the size of a list's element. A list without a table of `items` holds uint64_t, each
   within the field's own bounds. */
static size_t element_bytes(const struct gm_schema_field *field)
{
    return field->items != NULL ? field->element_bytes : sizeof(uint64_t);
}

static size_t element_items(const struct gm_schema_field *field)
{
    return field->items != NULL ? gm_schema_items_count(field->items) : 1;
}

static void list_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const size_t count = count_get(field, record, element_bytes(field));
    const uint8_t *element = gm_schema_source(field, record);
    assert(count <= field->value.size_bytes / element_bytes(field));
    if (!field->spliced)
        gm_cbor_put_array(out, count * element_items(field));
    for (size_t i = 0; i < count; i++, element += element_bytes(field)) {
        if (field->items != NULL)
            gm_schema_items_put(field->items, element, out);
        else
            gm_cbor_put_u64(out, *(const uint64_t *)(const void *)element);
    }
}

static enum gm_status list_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    uint8_t *element = gm_schema_target(field, record);
    if (!field->spliced) {
        uint64_t found;
        GM_TRY(gm_cbor_array_begin(reader, field->name, &found));
        GM_TRY(element_count_store(field, record, found, element_items(field),
                                   field->value.size_bytes / element_bytes(field), reader->err));
    }
    const size_t count = count_get(field, record, element_bytes(field));
    for (size_t i = 0; i < count; i++, element += element_bytes(field)) {
        GM_TRY(field->items != NULL
                   ? gm_schema_items_read(field->items, element, reader)
                   : number_read(field, UINT64_MAX, reader, (uint64_t *)(void *)element));
    }
    return field->spliced ? GM_OK : gm_cbor_end(reader);
}

const struct gm_schema_type gm_schema_hashes = {hashes_put, hashes_read};
const struct gm_schema_type gm_schema_list = {list_put, list_read};
const struct gm_schema_type gm_schema_uints = {list_put, list_read};

/* ---- arrays ---- */

static void value_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    if (field->nullable &&
        number_get(field->flag.size_bytes != 0 ? field->flag : field->count, record) == 0)
        gm_cbor_put_null(out);
    else
        field->type->put(field, record, out);
}

static enum gm_status value_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *reader)
{
    if (field->nullable && gm_cbor_peek(reader) == GM_CBOR_SIMPLE)
        return gm_cbor_read_null(reader, field->name);
    if (field->flag.size_bytes != 0)
        number_set(field->flag, record, 1);
    return field->type->read(field, record, reader);
}

size_t gm_schema_items_count(const struct gm_schema_field *fields)
{
    size_t count = 0;
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++) {
        assert(!field->spliced || field->count.size_bytes == 0);
        count += field->spliced
                     ? field->value.size_bytes / element_bytes(field) * element_items(field)
                     : 1;
    }
    return count;
}

void gm_schema_items_put(const struct gm_schema_field *fields, const void *record,
                         struct gm_buf *out)
{
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++)
        value_put(field, record, out);
}

enum gm_status gm_schema_items_read(const struct gm_schema_field *fields, void *record,
                                    struct gm_cbor_reader *reader)
{
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++)
        GM_TRY(value_read(field, record, reader));
    return GM_OK;
}

static void array_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_array(out, gm_schema_items_count(field->items));
    gm_schema_items_put(field->items, gm_schema_source(field, record), out);
}

static enum gm_status array_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *reader)
{
    GM_TRY(gm_cbor_array_begin(reader, field->name, NULL));
    GM_TRY(gm_schema_items_read(field->items, gm_schema_target(field, record), reader));
    return gm_cbor_end(reader);
}

const struct gm_schema_type gm_schema_array = {array_put, array_read};

/* ---- maps ---- */

/* Returns whether a field is zero. For a struct stored as an array only its items count, since it
   may have other members and padding. */
static bool is_zero(const struct gm_schema_field *field, const void *record)
{
    const uint8_t *bytes = gm_schema_source(field, record);
    if (field->count.size_bytes != 0)
        return number_get(field->count, record) == 0;
    if (field->type == &gm_schema_array)
        return gm_schema_is_zero(field->items, bytes);
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, field->value.size_bytes - 1) == 0;
}

bool gm_schema_is_zero(const struct gm_schema_field *fields, const void *record)
{
    while (fields->type != NULL && is_zero(fields, record))
        fields++;
    return fields->type == NULL;
}

static bool is_stored(const struct gm_schema_field *field, const void *record)
{
    if (field->exists != NULL && !field->exists(record))
        return false;
    if (field->flag.size_bytes != 0)
        return number_get(field->flag, record) != 0;
    return !field->optional ||
           (field->kept != NULL ? field->kept(record) : !is_zero(field, record));
}

bool gm_schema_is_always_stored(const void *record)
{
    (void)record;
    return true;
}

size_t gm_schema_pairs_count(const struct gm_schema_field *fields, const void *record)
{
    size_t count = 0;
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++)
        count += is_stored(field, record);
    return count;
}

void gm_schema_pairs_put(const struct gm_schema_field *fields, const void *record,
                         struct gm_buf *out)
{
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++) {
        assert(field == fields || field->key > field[-1].key);
        if (!is_stored(field, record))
            continue;
        gm_cbor_put_u64(out, (uint64_t)field->key);
        value_put(field, record, out);
    }
}

static enum gm_status pair_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    if (field->exists != NULL && !field->exists(record))
        return GM_OK;
    if (!field->optional && field->flag.size_bytes == 0)
        GM_TRY(gm_cbor_map_key(reader, field->key, field->name));
    else if (!gm_cbor_map_try_key(reader, field->key))
        return GM_OK;
    return value_read(field, record, reader);
}

enum gm_status gm_schema_pairs_read(const struct gm_schema_field *fields, void *record,
                                    struct gm_cbor_reader *reader)
{
    for (const struct gm_schema_field *field = fields; field->type != NULL; field++)
        GM_TRY(pair_read(field, record, reader));
    return GM_OK;
}

void gm_schema_put(const struct gm_schema_field *fields, const void *record, struct gm_buf *out)
{
    gm_cbor_put_map(out, gm_schema_pairs_count(fields, record));
    gm_schema_pairs_put(fields, record, out);
}

enum gm_status gm_schema_read(const struct gm_schema_field *fields, const char *name, void *record,
                              struct gm_cbor_reader *reader)
{
    GM_TRY(gm_cbor_map_begin(reader, name, NULL));
    GM_TRY(gm_schema_pairs_read(fields, record, reader));
    return gm_cbor_end(reader);
}

static void map_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_schema_put(field->items, gm_schema_source(field, record), out);
}

static enum gm_status map_read(const struct gm_schema_field *field, void *record,
                               struct gm_cbor_reader *reader)
{
    return gm_schema_read(field->items, field->name, gm_schema_target(field, record), reader);
}

const struct gm_schema_type gm_schema_map = {map_put, map_read};
