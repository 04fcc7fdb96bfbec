#include "training/conformance/golden.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"

static void add_tensor(struct gm_blake3 *hasher, const struct gm_tensor *tensor)
{
    gm_blake3_update(hasher, tensor->data, (size_t)gm_tensor_size_bytes(&tensor->desc));
}

static void add_case(struct gm_blake3 *inputs, struct gm_blake3 *outputs, const struct gm_case *c)
{
    gm_blake3_update(inputs, c->attrs, c->attr_count * sizeof *c->attrs);
    gm_blake3_update(inputs, c->dims, c->dim_count * sizeof *c->dims);
    for (uint32_t i = 0; i < c->input_count; i++)
        add_tensor(inputs, &c->inputs[i]);
    for (uint32_t j = 0; j < c->output_count; j++)
        add_tensor(outputs, &c->outputs[j]);
}

char *gm_golden_name(char out[GM_GOLDEN_NAME_CHARS], const struct gm_case_op *op,
                     enum gm_profile profile)
{
    const bool first = profile == GM_PROFILE_EXACT;
    (void)snprintf(out, GM_GOLDEN_NAME_CHARS, "%s%s%s", first ? "" : gm_profile_name(profile),
                   first ? "" : ":", gm_case_op_name(op));
    return out;
}

enum gm_status gm_golden_compute(const struct gm_case_op *op, enum gm_profile profile,
                                 struct gm_device *device, struct gm_golden *out,
                                 struct gm_error *err)
{
    static const uint64_t seeds[] = {
        [GM_CASE_PLAIN] = 4, [GM_CASE_LARGE] = 1, [GM_CASE_HOSTILE] = 6};
    struct gm_blake3 inputs, outputs;
    gm_blake3_init(&inputs);
    gm_blake3_init(&outputs);
    for (int flavour = GM_CASE_PLAIN; flavour <= GM_CASE_HOSTILE; flavour++) {
        for (uint64_t seed = 0; seed < seeds[flavour]; seed++) {
            struct gm_case c;
            enum gm_status status =
                gm_case_init(&c, op, (enum gm_case_flavour)flavour, 1000 + seed, err);
            if (status == GM_OK)
                gm_case_profile_set(&c, profile);
            if (status == GM_OK)
                status = gm_case_run(&c, device, GM_PROFILE_EXACT, err);
            if (status == GM_OK)
                add_case(&inputs, &outputs, &c);
            gm_case_fini(&c);
            GM_TRY(status);
        }
    }
    *out = (struct gm_golden){gm_blake3_final(&inputs), gm_blake3_final(&outputs)};
    return GM_OK;
}

/* "HASH" at `text`, followed by `end`. */
static bool hash_read(const char *text, char end, struct gm_hash *out)
{
    char hex[GM_HASH_HEX_SIZE] = "";
    const size_t digits = GM_HASH_HEX_SIZE - 1;
    if (strlen(text) < digits || text[digits] != end)
        return false;
    memcpy(hex, text, digits);
    return gm_hash_from_hex(out, hex);
}

enum gm_status gm_golden_known(const char *name, struct gm_golden *out, struct gm_error *err)
{
    size_t length = strlen(name);
    for (uint32_t i = 0; i < gm_golden_line_count; i++) {
        const char *line = gm_golden_lines[i];
        if (strncmp(line, name, length) != 0 || line[length] != ' ')
            continue;
        line += length + 1;
        if (hash_read(line, ' ', &out->inputs) &&
            hash_read(line + GM_HASH_HEX_SIZE, '\0', &out->outputs))
            return GM_OK;
        return gm_error_set(err, GM_INTERNAL, "the known answer of %s cannot be read", name);
    }
    return gm_error_set(err, GM_NOT_FOUND, "there is no known answer of %s", name);
}

char *gm_golden_line(char out[GM_GOLDEN_LINE_CHARS], const char *name,
                     const struct gm_golden *golden)
{
    char inputs[GM_HASH_HEX_SIZE], outputs[GM_HASH_HEX_SIZE];
    (void)snprintf(out, GM_GOLDEN_LINE_CHARS, "%s %s %s", name,
                   gm_hash_hex(inputs, &golden->inputs), gm_hash_hex(outputs, &golden->outputs));
    return out;
}
