/* This reads libyaml's events, since its own loader limits neither nesting nor aliases. */
#include "training/data/survey/front_matter.h"

#include <string.h>

#include <yaml.h>

#include "foundations/base/os/path.h"
#include "foundations/base/size.h"

/* A node's size is NODE_BYTES, plus its text or the sizes of its children. */
enum { DEPTH_MAX = 100, NODE_BYTES = 16, ALIASED_BYTES_MAX = 4 << 20 };

struct reader {
    yaml_parser_t parser;
    json_t *anchors; /* This maps each anchor's name to its node and the node's size. */
    json_int_t size_bytes, aliased_bytes; /* the size of all nodes so far, and the aliases' share */
    struct gm_error *err;
};

static enum gm_status node_read(struct reader *in, unsigned depth, json_t **out);

static enum gm_status refuse(const struct reader *in, yaml_mark_t mark, const char *problem)
{
    return gm_error_set(in->err, GM_INVALID, "line %zu: %s", mark.line + 1, problem);
}

static enum gm_status alias_read(struct reader *in, const yaml_event_t *event, json_t **out)
{
    const json_t *anchor = json_object_get(in->anchors, (const char *)event->data.alias.anchor);
    const json_int_t size_bytes = json_integer_value(json_array_get(anchor, 1));
    if (anchor == NULL)
        return refuse(in, event->start_mark, "an alias has no anchor");
    in->size_bytes += size_bytes;
    in->aliased_bytes += size_bytes;
    if (in->aliased_bytes > ALIASED_BYTES_MAX)
        return refuse(in, event->start_mark, "its aliases expand too far");
    *out = json_incref(json_array_get(anchor, 0));
    return GM_OK;
}

/* Sets a key of a mapping. The key "<<" merges one mapping or a list of them, and a key that is no
   scalar is dropped. */
static bool pair_add(json_t *mapping, const json_t *key, json_t *value)
{
    const char *name = json_string_value(key);
    if (name == NULL || strcmp(name, "<<") != 0)
        return name == NULL || json_object_set_nocheck(mapping, name, value) == 0;
    bool added = !json_is_object(value) || json_object_update_missing(mapping, value) == 0;
    for (size_t i = 0; i < json_array_size(value) && added; i++)
        added = pair_add(mapping, key, json_array_get(value, i));
    return added;
}

static enum gm_status children_read(struct reader *in, unsigned depth, json_t *parent)
{
    for (;;) {
        json_t *first = NULL, *second = NULL;
        enum gm_status status = node_read(in, depth, &first);
        const bool ended = first == NULL;
        if (status == GM_OK && !ended && json_is_object(parent))
            status = node_read(in, depth, &second);
        if (status == GM_OK && !ended &&
            !(second != NULL ? pair_add(parent, first, second)
                             : json_array_append(parent, first) == 0))
            status = gm_error_no_memory(in->err);
        json_decref(first);
        json_decref(second);
        if (status != GM_OK || ended)
            return status;
    }
}

/* Makes the scalar, sequence or mapping that `event` begins. */
static enum gm_status node_make(struct reader *in, const yaml_event_t *event, unsigned depth,
                                json_t **out)
{
    const json_int_t before_bytes = in->size_bytes;
    const yaml_char_t *anchor;
    if (event->type == YAML_SCALAR_EVENT) {
        anchor = event->data.scalar.anchor;
        *out = json_stringn_nocheck((const char *)event->data.scalar.value,
                                    gm_size_min(event->data.scalar.length, GM_PATH_MAX));
    } else if (event->type == YAML_SEQUENCE_START_EVENT) {
        anchor = event->data.sequence_start.anchor;
        *out = json_array();
    } else {
        anchor = event->data.mapping_start.anchor;
        *out = json_object();
    }
    if (*out == NULL)
        return gm_error_no_memory(in->err);
    if (depth > DEPTH_MAX)
        return refuse(in, event->start_mark, "it is nested too deeply");
    in->size_bytes += NODE_BYTES + (json_int_t)json_string_length(*out);
    if (!json_is_string(*out))
        GM_TRY(children_read(in, depth + 1, *out));
    /* An anchor is known only once its node is complete, so no node can contain itself. */
    if (anchor != NULL &&
        json_object_set_new(in->anchors, (const char *)anchor,
                            json_pack("[O, I]", *out, in->size_bytes - before_bytes)) != 0)
        return gm_error_no_memory(in->err);
    return GM_OK;
}

/* Reads the next node, or leaves *out NULL at the end of its parent. The caller owns *out even
   after a failure. */
static enum gm_status node_read(struct reader *in, unsigned depth, json_t **out)
{
    yaml_event_t event;
    enum gm_status status = GM_OK;
    if (!yaml_parser_parse(&in->parser, &event))
        return in->parser.error == YAML_MEMORY_ERROR ? gm_error_no_memory(in->err)
               : in->parser.error == YAML_READER_ERROR /* Errors of encoding have no line. */
                   ? gm_error_set(in->err, GM_INVALID, "%s", in->parser.problem)
                   : refuse(in, in->parser.problem_mark, in->parser.problem);
    if (event.type == YAML_STREAM_START_EVENT || event.type == YAML_DOCUMENT_START_EVENT)
        status = node_read(in, depth, out);
    else if (event.type == YAML_ALIAS_EVENT)
        status = alias_read(in, &event, out);
    else if (event.type == YAML_SCALAR_EVENT || event.type == YAML_SEQUENCE_START_EVENT ||
             event.type == YAML_MAPPING_START_EVENT)
        status = node_make(in, &event, depth, out);
    yaml_event_delete(&event);
    return status;
}

enum gm_status gm_front_matter_parse(struct gm_bytes yaml, json_t **out, struct gm_error *err)
{
    struct reader in = {.err = err};
    *out = NULL;
    if (!yaml_parser_initialize(&in.parser))
        return gm_error_no_memory(err);
    yaml_parser_set_input_string(&in.parser, yaml.data, yaml.size_bytes);
    in.anchors = json_object();
    const enum gm_status status = node_read(&in, 0, out);
    json_decref(in.anchors);
    yaml_parser_delete(&in.parser);
    if (status != GM_OK) {
        json_decref(*out);
        *out = NULL;
    }
    return status;
}
