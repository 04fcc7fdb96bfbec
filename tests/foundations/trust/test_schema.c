/* Tests the table-driven CBOR codec: encoding to and decoding from known bytes, and the input that
   it refuses. */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/schema.h"
#include "foundations/trust/hash.h"

struct point {
    uint32_t x;
    bool has_y;
    int64_t y;
};

/* This struct's members are deliberately in another order than the fields of its table. */
struct sample {
    uint64_t numbers[2][2];
    struct point points[2];
    uint32_t point_count, root_count, small;
    struct gm_hash *roots;
    char name[4];
    uint64_t low, high, later;
    bool on, tagged;
    uint8_t tag[2];
};

static const struct gm_schema_field point_fields[] = {
    GM_SCHEMA_FIELD(struct point, 0, x, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct point, 1, y, &gm_schema_int, .nullable = true,
                    .flag = GM_SCHEMA_MEMBER(struct point, has_y)),
    GM_SCHEMA_END,
};

static bool is_sample_enabled(const void *record)
{
    return ((const struct sample *)record)->on;
}

#define SAMPLE(...) GM_SCHEMA_FIELD(struct sample, __VA_ARGS__)
static const struct gm_schema_field range_fields[] = {
    SAMPLE(0, high, &gm_schema_uint),
    SAMPLE(1, low, &gm_schema_uint),
    SAMPLE(2, numbers, &gm_schema_uints, .spliced = true),
    GM_SCHEMA_END,
};

static const struct gm_schema_field sample_fields[] = {
    SAMPLE(0, small, &gm_schema_uint, .min = 1, .max = 9),
    SAMPLE(1, on, &gm_schema_bit),
    SAMPLE(2, later, &gm_schema_uint, .exists = is_sample_enabled),
    SAMPLE(3, name, &gm_schema_string, .optional = true),
    SAMPLE(4, tag, &gm_schema_bytes, .flag = GM_SCHEMA_MEMBER(struct sample, tagged)),
    GM_SCHEMA_GROUP(5, "range", range_fields, .optional = true),
    SAMPLE(6, points, &gm_schema_list, .items = point_fields, .optional = true,
           GM_SCHEMA_LIST(struct sample, points, point_count)),
    SAMPLE(7, roots, &gm_schema_hashes, .optional = true,
           .count = GM_SCHEMA_MEMBER(struct sample, root_count)),
    GM_SCHEMA_END,
};

static enum gm_status sample_decode(const char *bytes, size_t size_bytes, struct sample *out)
{
    struct gm_cbor_reader reader;
    *out = (struct sample){0};
    gm_cbor_reader_init(&reader, (struct gm_bytes){(const uint8_t *)bytes, size_bytes}, NULL);
    GM_TRY(gm_schema_read(sample_fields, "sample", out, &reader));
    return gm_cbor_read_done(&reader);
}

static void round_trip_expect(const struct sample *sample, const char *bytes, size_t size_bytes)
{
    struct sample back;
    cr_assert_eq(sample_decode(bytes, size_bytes, &back), GM_OK);
    for (int i = 0; i < 2; i++) {
        struct gm_buf out;
        gm_buf_init(&out, 256);
        gm_schema_put(sample_fields, i == 0 ? sample : &back, &out);
        cr_assert_eq(out.size_bytes, size_bytes);
        cr_assert_eq(memcmp(out.data, bytes, size_bytes), 0);
        gm_buf_fini(&out);
    }
    gm_mem_free(back.roots);
}

#define BYTES(text) text, sizeof(text) - 1

Test(schema, what_is_zero_or_does_not_exist_is_left_out)
{
    round_trip_expect(&(struct sample){.small = 1, .later = 7, .tag = {1}},
                      BYTES("\xa2\x00\x01\x01\x00"));
}

Test(schema, the_table_decides_the_order)
{
    struct gm_hash root = {"0123456789abcdef0123456789abcde"};
    const struct sample sample = {.numbers = {{3, 4}, {5, 256}},
                                  .points = {{1, false, 9}, {2, true, -1}},
                                  .point_count = 2,
                                  .root_count = 1,
                                  .roots = &root,
                                  .small = 9,
                                  .name = "xyz",
                                  .low = 1,
                                  .high = 2,
                                  .on = true,
                                  .tagged = true};
    round_trip_expect(&sample, BYTES("\xa8\x00\x09\x01\x01\x02\x00\x03\x43xyz\x04\x42\x00\x00"
                                     "\x05\x86\x02\x01\x03\x04\x05\x19\x01\x00"
                                     "\x06\x84\x01\xf6\x02\x20"
                                     "\x07\x58\x20"
                                     "0123456789abcdef0123456789abcde\x00"));
}

Test(schema, a_reader_refuses_what_the_table_does_not_allow)
{
    static const struct {
        const char *why, *bytes;
        size_t size_bytes;
    } cases[] = {
        {"below the least", BYTES("\xa2\x00\x00\x01\x00")},
        {"above the most", BYTES("\xa2\x00\x0a\x01\x00")},
        {"no bit", BYTES("\xa2\x00\x01\x01\x02")},
        {"a missing field", BYTES("\xa2\x00\x01\x01\x01")},
        {"a field that does not exist", BYTES("\xa3\x00\x01\x01\x00\x02\x00")},
        {"an unknown key", BYTES("\xa3\x00\x01\x01\x00\x08\x00")},
        {"no room for the terminator", BYTES("\xa3\x00\x01\x01\x00\x03\x44wxyz")},
        {"too few bytes", BYTES("\xa3\x00\x01\x01\x00\x04\x41\x00")},
        {"a short array", BYTES("\xa3\x00\x01\x01\x00\x05\x82\x01\x01")},
        {"half an element", BYTES("\xa3\x00\x01\x01\x00\x06\x81\x01")},
        {"too many elements", BYTES("\xa3\x00\x01\x01\x00\x06\x86\x01\x01\x01\x01\x01\x01")},
        {"more than 32 bits",
         BYTES("\xa3\x00\x01\x01\x00\x06\x82\x1b\x00\x00\x00\x01\x00\x00\x00\x00\x01")},
        {"a part of a hash", BYTES("\xa3\x00\x01\x01\x00\x07\x41\x00")},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct sample sample;
        cr_assert_eq(sample_decode(cases[i].bytes, cases[i].size_bytes, &sample), GM_INVALID, "%s",
                     cases[i].why);
    }
}
