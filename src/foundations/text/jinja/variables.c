/* Converts the caller's JSON variables to template values, and derives the render's limits from
   their size. */
#include "foundations/text/jinja/value.h"

struct importer {
    struct machine *m;
    uint64_t size_bytes;
    uint64_t longest; /* the most items in any list or dict */
};

static struct value value_from_json(struct importer *im, const json_t *json);

static struct value import_container(struct importer *im, const json_t *json)
{
    size_t count = json_is_array(json) ? json_array_size(json) : json_object_size(json);
    im->longest = count > im->longest ? count : im->longest;
    if (json_is_array(json)) {
        struct value *items = gm_jj_alloc(im->m, count * sizeof *items);
        for (size_t i = 0; i < count; i++)
            items[i] = value_from_json(im, json_array_get(json, i));
        return (struct value){.kind = LIST, .size = (uint32_t)count, .items = items};
    }
    struct value v = gm_jj_dict_new(im->m, DICT, count), *pair = v.dict->pairs;
    json_t *object = (json_t *)json; /* Casting const away is safe, as the iterators only read. */
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        *pair++ = SPAN(json_object_iter_key(at), json_object_iter_key_len(at));
        *pair++ = value_from_json(im, json_object_iter_value(at));
        im->size_bytes += json_object_iter_key_len(at);
    }
    v.dict->count = count;
    v.dict->origin = json;
    return v;
}

/* Converts a JSON value. Strings are not copied, and point into Jansson's memory. */
static struct value value_from_json(struct importer *im, const json_t *json)
{
    im->size_bytes += 32 + json_string_length(json);
    if (im->size_bytes > 1 << 30)
        gm_jj_fail(im->m, GM_LIMIT, "the template's variables exceed the limit of 1 GiB");
    if (json_is_string(json))
        return SPAN(json_string_value(json), json_string_length(json));
    if (json_is_number(json))
        return json_is_real(json) ? FLOAT_OF(json_real_value(json))
                                  : INT_OF(json_integer_value(json));
    if (!json_is_array(json) && !json_is_object(json))
        return json_is_null(json) ? NONE_VALUE : BOOL_OF(json_is_true(json));
    gm_jj_depth_enter(im->m);
    struct value v = import_container(im, json);
    im->m->depth--;
    return v;
}

static int64_t at_most(uint64_t amount, uint64_t cap)
{
    return (int64_t)(amount < cap ? amount : cap);
}

/* Sets the limits on steps, memory and output, which grow with the variables' size. The quadratic
   term allows for templates that scan all messages for each message. The caps keep every size
   within 32 bits. */
static void set_limits(struct importer *im)
{
    uint64_t size = im->size_bytes, square = im->longest * im->longest;
    im->m->steps_left = 5000000 + 64 * (int64_t)size + at_most(128 * square, 1 << 30);
    im->m->bytes_left = at_most((32 << 20) + 64 * size + at_most(128 * square, 1 << 29), INT32_MAX);
    gm_buf_init(&im->m->stack, (size_t)at_most((8 << 20) + 32 * size, INT32_MAX));
}

struct value gm_jj_variables_import(struct machine *m, const json_t *object)
{
    struct importer im = {.m = m};
    if (!json_is_object(object))
        gm_jj_raise(m, "the template's variables are not an object");
    m->steps_left = m->bytes_left = INT32_MAX;
    struct value variables = value_from_json(&im, object);
    set_limits(&im);
    return variables;
}
