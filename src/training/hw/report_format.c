/* The CBOR schema of a benchmark report (docs/internals/format-attest.md). Texts must be printable
   ASCII, so that none can inject anything into a terminal or a plot. */
#include "training/hw/report_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "training/hw/report.h"

/* ---- types ---- */

enum gm_status gm_report_text_read(struct gm_cbor_reader *r, const char *name, char *out,
                                   size_t size_bytes)
{
    GM_TRY(gm_cbor_read_string(r, name, out, size_bytes));
    for (const char *c = out; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~')
            return gm_error_set(r->err, GM_INVALID, "%s: expected printable ASCII", name);
    }
    return GM_OK;
}

static void ascii_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_schema_text.put(field, record, out);
}

static enum gm_status ascii_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *r)
{
    return gm_report_text_read(r, field->name, gm_schema_target(field, record),
                               field->value.size_bytes);
}

/* A measurement stores its numerics profile as a number only if the first release knew that
   profile. Newer ones are written as a prefix of its name, which that release can still read. */
static void profile_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    if (((const struct gm_figure *)record)->profile < GM_PROFILE_COUNT)
        gm_schema_uint.put(field, record, out);
    else
        gm_cbor_put_null(out);
}

static enum gm_status profile_read(const struct gm_schema_field *field, void *record,
                                   struct gm_cbor_reader *r)
{
    ((struct gm_figure *)record)->profile = GM_PROFILE_END;
    return gm_cbor_peek(r) == GM_CBOR_SIMPLE ? gm_cbor_read_null(r, field->name)
                                             : gm_schema_uint.read(field, record, r);
}

static void name_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const struct gm_figure *figure = record;
    char name[GM_FIGURE_NAME_SIZE];
    if (figure->profile < GM_PROFILE_COUNT || figure->profile == GM_PROFILE_END) {
        ascii_put(field, record, out);
        return;
    }
    const int length =
        snprintf(name, sizeof name, "%s %s", gm_profile_name(figure->profile), figure->name);
    gm_cbor_put_text(out, length > 0 ? name : "");
}

static enum gm_status name_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *r)
{
    struct gm_figure *figure = record;
    GM_TRY(ascii_read(field, record, r));
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END && figure->profile == GM_PROFILE_END; p++) {
        const char *profile = gm_profile_name((enum gm_profile)p);
        const size_t length = strlen(profile);
        if (strncmp(figure->name, profile, length) != 0 || figure->name[length] != ' ')
            continue;
        figure->profile = (enum gm_profile)p;
        memmove(figure->name, figure->name + length + 1, strlen(figure->name + length));
    }
    return GM_OK;
}

static void kind_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_schema_uint.put(field, record, out);
}

static enum gm_status kind_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *r)
{
    uint64_t kind;
    GM_TRY(gm_cbor_read_u64(r, field->name, &kind));
    if (!gm_figure_kind_valid(kind))
        return gm_error_set(r->err, GM_INVALID, "measurement's kind: there is no number %" PRIu64,
                            kind);
    ((struct gm_figure *)record)->kind = (enum gm_figure_kind)kind;
    return GM_OK;
}

static void profiles_put(const struct gm_schema_field *field, const void *record,
                         struct gm_buf *out)
{
    const bool *profiles = gm_schema_source(field, record);
    size_t count = 0;
    for (int p = 0; p < GM_PROFILE_COUNT; p++)
        count += profiles[p];
    gm_cbor_put_array(out, count);
    for (int p = 0; p < GM_PROFILE_COUNT; p++) {
        if (profiles[p])
            gm_cbor_put_u64(out, (uint64_t)p);
    }
}

static enum gm_status profiles_read(const struct gm_schema_field *field, void *record,
                                    struct gm_cbor_reader *r)
{
    bool *profiles = gm_schema_target(field, record);
    GM_TRY(gm_cbor_array_begin(r, field->name, NULL));
    for (uint64_t profile, next = 0; gm_cbor_items_left(r) > 0; next = profile + 1) {
        GM_TRY(gm_cbor_read_u64_max(r, "profile", GM_PROFILE_COUNT - 1, &profile));
        if (profile < next)
            return gm_error_set(r->err, GM_INVALID, "profiles: expected them in ascending order");
        profiles[profile] = true;
    }
    return gm_cbor_end(r);
}

static void topology_put(const struct gm_schema_field *field, const void *record,
                         struct gm_buf *out)
{
    gm_schema_view.put(field, record, out);
}

static enum gm_status topology_read(const struct gm_schema_field *field, void *record,
                                    struct gm_cbor_reader *r)
{
    struct gm_bytes xml;
    GM_TRY(gm_cbor_read_bytes(r, field->name, &xml));
    const enum gm_status status = gm_report_topology_set(record, xml, r->err);
    return status == GM_LIMIT ? GM_INVALID : status;
}

static const struct gm_schema_type ascii_type = {ascii_put, ascii_read},
                                   profile_type = {profile_put, profile_read},
                                   name_type = {name_put, name_read},
                                   kind_type = {kind_put, kind_read},
                                   profiles_type = {profiles_put, profiles_read},
                                   topology_type = {topology_put, topology_read};

/* ---- tables ---- */

#define ASCII    &ascii_type
#define UINT     &gm_schema_uint
#define NUMBER   &gm_schema_uint, .max = INT64_MAX
#define POSITIVE &gm_schema_uint, .min = 1, .max = INT64_MAX
#define TIMES(record, counter)                                                                     \
    &gm_schema_uints, .min = 1, .max = INT64_MAX, .count = GM_SCHEMA_MEMBER(record, counter),      \
                      .count_min = 1
/* Declares a list field, each of whose elements is encoded as its own array or map. */
#define LIST_OF(record, number, member, counter, container, fields)                                \
    GM_SCHEMA_FIELD(record, number, member, &gm_schema_list,                                       \
                    GM_SCHEMA_LIST(record, member, counter),                                       \
                    .items = (const struct gm_schema_field[]){                                     \
                        {.name = #member, .type = (container), .items = (fields)}, GM_SCHEMA_END})

#define FIGURE(...) GM_SCHEMA_FIELD(struct gm_figure, __VA_ARGS__)
static const struct gm_schema_field figure_fields[] = {
    FIGURE(0, kind, &kind_type),
    FIGURE(1, profile, &profile_type, .max = GM_PROFILE_COUNT - 1),
    FIGURE(2, name, &name_type),
    FIGURE(3, work, POSITIVE),
    FIGURE(4, flops, NUMBER),
    FIGURE(5, bytes, NUMBER),
    FIGURE(6, samples_ns, TIMES(struct gm_figure, sample_count)),
    GM_SCHEMA_END,
};

#define READING(...) GM_SCHEMA_FIELD(struct gm_sensors_reading, __VA_ARGS__)
#define IF(member)   .nullable = true, .flag = GM_SCHEMA_MEMBER(struct gm_sensors_reading, member)
static const struct gm_schema_field reading_fields[] = {
    READING(0, at_ms, UINT),
    READING(1, clock_khz, NUMBER, IF(has_clock)),
    READING(2, temperature_mc, &gm_schema_int, IF(has_temperature)),
    READING(3, power_mw, NUMBER, IF(has_power)),
    READING(4, throttle, UINT, .max = GM_THROTTLE_ALL, IF(has_throttle)),
    GM_SCHEMA_END,
};

#define RUN(...) GM_SCHEMA_FIELD(struct gm_report_sustained, __VA_ARGS__)
static const struct gm_schema_field run_fields[] = {
    RUN(1, profile, UINT, .max = GM_PROFILE_COUNT - 1),
    RUN(2, name, ASCII),
    RUN(3, flops, POSITIVE),
    RUN(4, runs_ns, TIMES(struct gm_report_sustained, run_count)),
    RUN(5, source, ASCII),
    LIST_OF(struct gm_report_sustained, 6, readings, reading_count, &gm_schema_array,
            reading_fields),
    GM_SCHEMA_END,
};

#define DEVICE(...) GM_SCHEMA_FIELD(struct gm_report_device, __VA_ARGS__)
static const struct gm_schema_field device_fields[] = {
    DEVICE(1, label, ASCII),
    DEVICE(2, info.id, ASCII),
    DEVICE(3, info.backend, ASCII),
    DEVICE(4, info.name, ASCII),
    DEVICE(5, info.driver, ASCII),
    DEVICE(6, info.pci, ASCII),
    DEVICE(7, info.memory_bytes, NUMBER),
    DEVICE(8, info.thread_count, UINT),
    DEVICE(9, info.cpu_again, &gm_schema_bool),
    DEVICE(10, profiles, &profiles_type),
    DEVICE(11, reason, ASCII),
    LIST_OF(struct gm_report_device, 12, figures.list, figures.count, &gm_schema_array,
            figure_fields),
    DEVICE(13, sustained, &gm_schema_map, .items = run_fields, .nullable = true,
           .count = GM_SCHEMA_MEMBER(struct gm_report_device, sustained.run_count)),
    GM_SCHEMA_END,
};

#define PROOF(...) GM_SCHEMA_FIELD(struct gm_report_proof, __VA_ARGS__)
#define TOKEN(i)                                                                                   \
    PROOF(3 + (i), tokens[i], &gm_schema_bytes,                                                    \
          .count = GM_SCHEMA_MEMBER(struct gm_report_proof, token_sizes[i]))
static const struct gm_schema_field proof_fields[] = {
    PROOF(0, device, UINT),       PROOF(1, size, UINT),
    PROOF(2, steps, UINT),        TOKEN(GM_REPORT_LEASE),
    TOKEN(GM_REPORT_ATTESTATION), TOKEN(GM_REPORT_RECEIPT),
    TOKEN(GM_REPORT_CHALLENGE),   TOKEN(GM_REPORT_ANSWER),
    TOKEN(GM_REPORT_VERDICT),     GM_SCHEMA_END,
};

#define REPORT(...) GM_SCHEMA_FIELD(struct gm_report, __VA_ARGS__)
const struct gm_schema_field gm_report_fields[] = {
    REPORT(1, duration_ms, NUMBER),
    REPORT(2, system, ASCII),
    REPORT(3, quick, &gm_schema_bool),
    REPORT(4, topology, &topology_type),
    LIST_OF(struct gm_report, 5, figures.list, figures.count, &gm_schema_array, figure_fields),
    LIST_OF(struct gm_report, 6, devices, device_count, &gm_schema_map, device_fields),
    LIST_OF(struct gm_report, 7, proofs, proof_count, &gm_schema_array, proof_fields),
    GM_SCHEMA_END,
};
