/* A record's stored form, described once for both directions.

   A schema is a table of fields that ends with GM_SCHEMA_END. Each field names a member of a struct
   and the type in which deterministic CBOR holds it:

       #define LOT(...) GM_SCHEMA_FIELD(struct lot, __VA_ARGS__)
       static const struct gm_schema_field lot_fields[] = {
           LOT(0, nano, &gm_schema_uint, .max = INT64_MAX),
           LOT(1, owner, &gm_schema_bytes),
           LOT(2, day, &gm_schema_uint, .optional = true),
           GM_SCHEMA_END,
       };

   In a map the first number is the key, and keys must ascend. In an array it only shows the
   position. The format depends on the table alone, never on the order of a struct's members. */
#ifndef GM_TRUST_SCHEMA_H
#define GM_TRUST_SCHEMA_H

#include <stddef.h>

#include "foundations/trust/cbor/cbor.h"

struct gm_schema_field;

/* How a type is encoded and decoded. Both functions get the whole record, since a type may need
   more of it than the field's own member. */
struct gm_schema_type {
    void (*put)(const struct gm_schema_field *field, const void *record, struct gm_buf *out);
    enum gm_status (*read)(const struct gm_schema_field *field, void *record,
                           struct gm_cbor_reader *reader);
};

struct gm_schema_member {
    size_t offset_bytes, size_bytes; /* a size of 0 means that there is no such member */
};

struct gm_schema_field {
    int64_t key;
    const char *name; /* the field's name in error messages */
    const struct gm_schema_type *type;
    struct gm_schema_member value;
    uint64_t min, max; /* a number's range; a max of 0 allows whatever the member holds */

    /* the nested fields of a map, an array, or a list's element */
    const struct gm_schema_field *items;
    size_t element_bytes; /* the size of a list's element */
    /* the member with a list's length; without it, all elements are stored */
    struct gm_schema_member count;
    uint64_t count_min;
    /* The list's items are stored directly in the enclosing array. It has no `count`. */
    bool spliced;

    bool nullable; /* The field is stored as null when its `flag` or `count` is zero. */

    /* The remaining members decide whether the field is present in a map. `exists` decides it from
       the earlier fields; if it is NULL, the field always exists. */
    bool (*exists)(const void *record);
    bool optional; /* The field is omitted when it is zero, unless `kept` is set. */
    /* If set, an optional field is omitted when this returns false. */
    bool (*kept)(const void *record);
    struct gm_schema_member flag; /* a bool member that says whether the field is stored */
};

/* NOLINTBEGIN(bugprone-sizeof-expression): a member may be a pointer */
#define GM_SCHEMA_MEMBER(record, member)                                                           \
    {                                                                                              \
        offsetof(record, member), sizeof(((record *)0)->member)                                    \
    }
/* NOLINTEND(bugprone-sizeof-expression) */
/* Describes a field. The variable arguments are its type, and then any other members of struct
   gm_schema_field. */
#define GM_SCHEMA_FIELD(record, number, member, ...)                                               \
    {                                                                                              \
        .key = (number), .name = #member, .value = GM_SCHEMA_MEMBER(record, member),               \
        .type = __VA_ARGS__                                                                        \
    }
/* Describes a nested array that groups members of the same record. The variable arguments begin
   with the table of those fields. */
#define GM_SCHEMA_GROUP(number, text, ...)                                                         \
    {                                                                                              \
        .key = (number), .name = (text), .type = &gm_schema_array, .items = __VA_ARGS__            \
    }
/* The additional initializers of a list field, whose length is in the member `counter`. */
#define GM_SCHEMA_LIST(record, member, counter)                                                    \
    .element_bytes = sizeof *((record *)0)->member, .count = GM_SCHEMA_MEMBER(record, counter)
#define GM_SCHEMA_END                                                                              \
    {                                                                                              \
        0                                                                                          \
    }

extern const struct gm_schema_type
    gm_schema_uint,   /* an unsigned integer or an enum, or the bits of a float or double */
    gm_schema_int,    /* an int64_t */
    gm_schema_bit,    /* a bool, as 0 or 1 */
    gm_schema_bool,   /* a bool, as false or true */
    gm_schema_bytes,  /* all bytes of the member, or `count` of them */
    gm_schema_view,   /* a struct gm_bytes; once read, it points into the input */
    gm_schema_string, /* a C string, stored as bytes, so it need not be UTF-8 */
    gm_schema_text,   /* a C string in UTF-8, stored as text */
    gm_schema_hashes, /* a pointer to `count` hashes, as bytes; reading allocates them */
    gm_schema_map,    /* a struct with these `items`, stored as a CBOR map */
    gm_schema_array,  /* a struct with these `items`, stored as a CBOR array */
    gm_schema_list,   /* an array of structs, whose `items` are stored in one flat CBOR array */
    gm_schema_uints;  /* an array of uint64_t, with any number of dimensions */

/* A `kept` callback for an optional field that is always written, but that older releases left
   out. */
bool gm_schema_is_always_stored(const void *record);
bool gm_schema_is_zero(const struct gm_schema_field *fields, const void *record);

/* Encodes the record as a CBOR map. Errors are reported in the buffer's status. */
void gm_schema_put(const struct gm_schema_field *fields, const void *record, struct gm_buf *out);
/* Decodes a CBOR map into the record. Fields that are absent keep their current values. */
enum gm_status gm_schema_read(const struct gm_schema_field *fields, const char *name, void *record,
                              struct gm_cbor_reader *reader) GM_MUST_USE;

/* These functions handle only the pairs of a map or the items of an array. The caller begins and
   ends the container. */
size_t gm_schema_pairs_count(const struct gm_schema_field *fields, const void *record);
void gm_schema_pairs_put(const struct gm_schema_field *fields, const void *record,
                         struct gm_buf *out);
enum gm_status gm_schema_pairs_read(const struct gm_schema_field *fields, void *record,
                                    struct gm_cbor_reader *reader) GM_MUST_USE;
size_t gm_schema_items_count(const struct gm_schema_field *fields);
void gm_schema_items_put(const struct gm_schema_field *fields, const void *record,
                         struct gm_buf *out);
enum gm_status gm_schema_items_read(const struct gm_schema_field *fields, void *record,
                                    struct gm_cbor_reader *reader) GM_MUST_USE;

/* Returns the address of the field's member in the record, for types that other modules define. */
static inline const void *gm_schema_source(const struct gm_schema_field *field, const void *record)
{
    return (const uint8_t *)record + field->value.offset_bytes;
}

static inline void *gm_schema_target(const struct gm_schema_field *field, void *record)
{
    return (uint8_t *)record + field->value.offset_bytes;
}

#endif
