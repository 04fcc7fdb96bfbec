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

#include "trust/cbor/cbor.h"

struct gm_schema_field;

/* Both functions get the whole record, as a type may need more of it than the field's member. */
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
    const char *name; /* for messages */
    const struct gm_schema_type *type;
    struct gm_schema_member value;
    uint64_t min, max; /* of a number; a max of 0 allows whatever the member holds */

    const struct gm_schema_field *items; /* of a map, an array, or each element of a list */
    size_t element_bytes;                /* of a list */
    struct gm_schema_member count;       /* of a list's elements; without it, all are stored */
    uint64_t count_min;
    bool spliced; /* a list without a count, whose items belong to the enclosing array */

    bool nullable; /* null stands for it where its `flag` or `count` is zero */

    /* These decide whether a map has the field. */
    bool (*exists)(const void *record); /* as the earlier fields decide; NULL: always */
    bool optional;                      /* it is left out when it is zero... */
    bool (*kept)(const void *record);   /* ...or else when this is false */
    struct gm_schema_member flag;       /* a bool that says whether it is stored */
};

/* NOLINTBEGIN(bugprone-sizeof-expression): a member may be a pointer */
#define GM_SCHEMA_MEMBER(record, member)                                                           \
    {                                                                                              \
        offsetof(record, member), sizeof(((record *)0)->member)                                    \
    }
/* NOLINTEND(bugprone-sizeof-expression) */
/* The variable arguments are the type, and then any other members of the field. */
#define GM_SCHEMA_FIELD(record, number, member, ...)                                               \
    {                                                                                              \
        .key = (number), .name = #member, .value = GM_SCHEMA_MEMBER(record, member),               \
        .type = __VA_ARGS__                                                                        \
    }
/* An array of members of the same record. The variable arguments begin with their table. */
#define GM_SCHEMA_GROUP(number, text, ...)                                                         \
    {                                                                                              \
        .key = (number), .name = (text), .type = &gm_schema_array, .items = __VA_ARGS__            \
    }
/* Further members of a field whose type is a list. */
#define GM_SCHEMA_LIST(record, member, counter)                                                    \
    .element_bytes = sizeof *((record *)0)->member, .count = GM_SCHEMA_MEMBER(record, counter)
#define GM_SCHEMA_END                                                                              \
    {                                                                                              \
        0                                                                                          \
    }

extern const struct gm_schema_type
    gm_schema_uint,   /* an unsigned integer or an enum; of a float or a double, its bits */
    gm_schema_int,    /* an int64_t */
    gm_schema_bit,    /* a bool, as 0 or 1 */
    gm_schema_bool,   /* a bool, as false or true */
    gm_schema_bytes,  /* all bytes of the member, or `count` of them */
    gm_schema_view,   /* a struct gm_bytes; once read, it points into the input */
    gm_schema_string, /* a terminated string, as bytes: it need not be UTF-8 */
    gm_schema_text,   /* a terminated string of UTF-8 */
    gm_schema_hashes, /* a pointer to `count` hashes, as bytes; reading allocates them */
    gm_schema_map,    /* a struct with these `items` */
    gm_schema_array,  /* the same */
    gm_schema_list,   /* an array of structs: one array has the `items` of all of them in turn */
    gm_schema_uints;  /* an array of uint64_t, with any number of dimensions */

/* For `kept`: an optional field that only older releases left out. */
bool gm_schema_always(const void *record);
bool gm_schema_is_zero(const struct gm_schema_field *fields, const void *record);

/* A whole map. The buffer's status tells how it went. */
void gm_schema_put(const struct gm_schema_field *fields, const void *record, struct gm_buf *out);
/* Fields that are absent keep the values that the record has. */
enum gm_status gm_schema_read(const struct gm_schema_field *fields, const char *name, void *record,
                              struct gm_cbor_reader *reader) GM_MUST_USE;

/* The pairs of a map, or the items of an array, that the caller begins and ends. */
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

/* For types of other modules: the field's member. */
static inline const void *gm_schema_source(const struct gm_schema_field *field, const void *record)
{
    return (const uint8_t *)record + field->value.offset_bytes;
}

static inline void *gm_schema_target(const struct gm_schema_field *field, void *record)
{
    return (uint8_t *)record + field->value.offset_bytes;
}

#endif
