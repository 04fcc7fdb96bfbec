/* Values as text: Python's str and repr, json.dumps, and the simple uses of % and str.format. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "foundations/text/jinja/value.h"
#include "foundations/text/unicode.h"

static void put_formatted(struct machine *m, const char *format, ...) GM_PRINTF(2, 3);

static void put_formatted(struct machine *m, const char *format, ...)
{
    char text[48];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    gm_jj_steps_charge(m, 8);
    gm_jj_puts(m, text);
}

/* Writes the shortest "d.ddde+xx" that parses back to `x`, which must not be negative. */
static void shortest_decimal_format(struct machine *m, double x, char text[static 32])
{
    for (int decimals = 0; decimals <= 16; decimals++) {
        gm_jj_steps_charge(m, 100);
        (void)snprintf(text, 32, "%.*e", decimals, x);
        double back = strtod(text, NULL);
        if (back == x)
            return;
        /* Just above a power of two, doubles are twice as far apart as below it, so the next higher
           decimal may still parse back to `x`. */
        char *last = strchr(text, 'e') - 1;
        if (back < x && *last < '9') {
            ++*last;
            if (strtod(text, NULL) == x)
                return;
        }
    }
}

static void put_real(struct machine *m, double x, const char *infinity, const char *nan)
{
    if (signbit(x) && !isnan(x))
        gm_jj_puts(m, "-");
    if (!isfinite(x)) {
        gm_jj_puts(m, isnan(x) ? nan : infinity);
        return;
    }
    char text[32];
    shortest_decimal_format(m, fabs(x), text);
    char *e = strchr(text, 'e');
    int exponent = (int)strtol(e + 1, NULL, 10);
    if (exponent < -4 || exponent >= 16) {
        gm_jj_puts(m, text);
        return;
    }
    int count = e == text + 1 ? 1 : (int)(e - text) - 1;
    text[1] = text[0];
    const char *digits = text + 1;
    if (exponent < 0)
        put_formatted(m, "0.%.*s%.*s", -exponent - 1, "000", count, digits);
    else if (count <= exponent + 1)
        put_formatted(m, "%.*s%.*s.0", count, digits, exponent + 1 - count, "000000000000000");
    else
        put_formatted(m, "%.*s.%.*s", exponent + 1, digits, count - exponent - 1,
                      digits + exponent + 1);
}

/* ---- str and repr ---- */

enum quoting { PYTHON, JSON, JSON_ASCII };

static void put_escaped(struct machine *m, uint32_t code, enum quoting quoting)
{
    static const char letters[] = "btn fr";
    if (code == '\\' || code == '"' || code == '\'')
        gm_jj_put_bytes(m, (char[]){'\\', (char)code}, 2);
    else if (code == '\t' || code == '\n' || code == '\r' ||
             (quoting != PYTHON && (code == '\b' || code == '\f')))
        gm_jj_put_bytes(m, (char[]){'\\', letters[code - '\b']}, 2);
    else if (quoting == PYTHON && code < 0x100)
        put_formatted(m, "\\x%02x", code);
    else if (code < 0x10000)
        put_formatted(m, "\\u%04x", code);
    else if (quoting == PYTHON)
        put_formatted(m, "\\U%08x", code);
    else
        put_formatted(m, "\\u%04x\\u%04x", 0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
}

static void put_quoted(struct machine *m, struct value s, enum quoting quoting)
{
    bool single =
        quoting == PYTHON && (!memchr(s.text, '\'', s.size) || memchr(s.text, '"', s.size));
    uint8_t quote = single ? '\'' : '"';
    size_t plain = 0;
    gm_jj_steps_charge(m, s.size / 2);
    gm_jj_put_bytes(m, &quote, 1);
    for (size_t at = 0, width; at < s.size; at += width) {
        uint32_t code = (uint8_t)s.text[at];
        width = code < 0x80 || quoting == JSON ? 1 : gm_jj_char_decode(s, at, &code);
        if (code >= ' ' && code != quote && code != '\\' &&
            (code < 0x7f || quoting == JSON || (quoting == PYTHON && gm_char_is_printable(code))))
            continue;
        gm_jj_put_bytes(m, s.text + plain, at - plain);
        put_escaped(m, code, quoting);
        plain = at + width;
    }
    gm_jj_put_bytes(m, s.text + plain, s.size - plain);
    gm_jj_put_bytes(m, &quote, 1);
}

static void put_repr(struct machine *m, struct value v);

static void put_container(struct machine *m, struct value v)
{
    const struct value *items = v.kind == DICT ? gm_jj_dict_pairs(m, v.dict) : v.items;
    size_t count = v.kind == DICT ? 2 * v.dict->count : v.size;
    const char *brackets = v.kind == DICT ? "{}" : v.kind == LIST ? "[]" : "()";
    gm_jj_depth_enter(m);
    gm_jj_put_bytes(m, brackets, 1);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            gm_jj_puts(m, v.kind == DICT && i % 2 ? ": " : ", ");
        put_repr(m, items[i]);
    }
    if (v.kind == TUPLE && count == 1)
        gm_jj_puts(m, ",");
    gm_jj_put_bytes(m, brackets + 1, 1);
    m->depth--;
}

static void put_repr(struct machine *m, struct value v)
{
    if (v.kind == STRING) {
        gm_jj_puts(m, v.markup ? "Markup(" : "");
        put_quoted(m, v, PYTHON);
        gm_jj_puts(m, v.markup ? ")" : "");
    } else if (v.kind == UNDEFINED) {
        gm_jj_puts(m, "Undefined");
    } else {
        gm_jj_print(m, v);
    }
}

void gm_jj_print(struct machine *m, struct value v)
{
    gm_jj_check_printed(m, v);
    if (v.kind == STRING)
        gm_jj_put_bytes(m, v.text, v.size);
    else if (v.kind == NONE)
        gm_jj_puts(m, "None");
    else if (v.kind == BOOL)
        gm_jj_puts(m, v.integer ? "True" : "False");
    else if (v.kind == INT)
        put_formatted(m, "%" PRId64, v.integer);
    else if (v.kind == FLOAT)
        put_real(m, v.real, "inf", "nan");
    else if (v.kind == LIST || v.kind == TUPLE || v.kind == DICT)
        put_container(m, v);
    else if (v.kind != UNDEFINED)
        gm_jj_refuse(m, "printing a %s", gm_jj_type_name(v));
}

struct value gm_jj_str(struct machine *m, struct value v)
{
    if (v.kind == STRING)
        return v;
    size_t mark = gm_jj_stack_mark(m);
    gm_jj_print(m, v);
    return gm_jj_stack_take(m, mark, STRING);
}

struct value gm_jj_escape(struct machine *m, struct value v)
{
    static const char *const entities[][2] = {
        {"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"'", "&#39;"}, {"\"", "&#34;"}};
    if (v.markup)
        return v;
    v = gm_jj_str(m, v);
    for (size_t i = 0; i < sizeof entities / sizeof *entities; i++)
        v = gm_jj_replace(m, v, SPAN(entities[i][0], 1),
                          SPAN(entities[i][1], strlen(entities[i][1])), NOTHING);
    v.markup = true;
    return v;
}

/* ---- tojson ---- */

struct style {
    enum quoting quoting;
    struct value indent, comma, colon;
    bool sort_keys;
};

static void put_json(struct machine *m, const struct style *style, struct value v, size_t level);

static void put_line_break(struct machine *m, const struct style *style, size_t level)
{
    if (style->indent.kind != STRING)
        return;
    gm_jj_puts(m, "\n");
    for (size_t i = 0; i < level; i++)
        gm_jj_print(m, style->indent);
}

static void put_json_key(struct machine *m, const struct style *style, struct value key)
{
    if (key.kind > STRING)
        gm_jj_raise(m, "a %s cannot be a key in JSON", gm_jj_type_name(key));
    gm_jj_puts(m, key.kind == STRING ? "" : "\"");
    put_json(m, style, key, 0);
    gm_jj_puts(m, key.kind == STRING ? "" : "\"");
    gm_jj_print(m, style->colon);
}

static void put_json_container(struct machine *m, const struct style *style, struct value v,
                               size_t level)
{
    bool object = v.kind == DICT;
    const struct value *items = object ? gm_jj_dict_pairs(m, v.dict) : v.items;
    size_t count = object ? v.dict->count : v.size;
    if (object && style->sort_keys) {
        struct value *sorted =
            memcpy(gm_jj_alloc(m, 2 * count * sizeof v), items, 2 * count * sizeof v);
        gm_jj_sort(m, sorted, count, false);
        items = sorted;
    }
    gm_jj_depth_enter(m);
    gm_jj_puts(m, object ? "{" : "[");
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            gm_jj_print(m, style->comma);
        put_line_break(m, style, level + 1);
        if (object)
            put_json_key(m, style, *items++);
        put_json(m, style, *items++, level + 1);
    }
    if (count > 0)
        put_line_break(m, style, level);
    gm_jj_puts(m, object ? "}" : "]");
    m->depth--;
}

static void put_json(struct machine *m, const struct style *style, struct value v, size_t level)
{
    if (v.kind == STRING)
        put_quoted(m, v, style->quoting);
    else if (v.kind == NONE)
        gm_jj_puts(m, "null");
    else if (v.kind == BOOL)
        gm_jj_puts(m, v.integer ? "true" : "false");
    else if (v.kind == INT)
        gm_jj_print(m, v);
    else if (v.kind == FLOAT)
        put_real(m, v.real, "Infinity", "NaN");
    else if (v.kind == LIST || v.kind == TUPLE || v.kind == DICT)
        put_json_container(m, style, v, level);
    else
        gm_jj_raise(m, "Object of type %s is not JSON serializable",
                    gm_jj_type_name(gm_jj_defined_require(m, v)));
}

struct value gm_jj_tojson(struct machine *m, const struct call *c)
{
    struct style style = {.quoting = gm_jj_is_truthy(c->arg[0]) ? JSON_ASCII : JSON,
                          .indent = c->arg[1],
                          .comma = gm_jj_is_given(c->arg[1]) ? TEXT(",") : TEXT(", "),
                          .colon = TEXT(": "),
                          .sort_keys = gm_jj_is_truthy(c->arg[3])};
    if (gm_jj_is_given(style.indent) && style.indent.kind != STRING && c->self.kind != STRING)
        style.indent = gm_jj_operate(m, OP_MULTIPLY, TEXT(" "), style.indent);
    if (gm_jj_is_given(c->arg[2])) {
        struct value separators = gm_jj_to_list(m, c->arg[2]);
        if (separators.size != 2)
            gm_jj_raise(m, "tojson takes two separators");
        style.comma = gm_jj_string_require(m, separators.items[0]);
        style.colon = gm_jj_string_require(m, separators.items[1]);
    }
    if (style.indent.markup || style.comma.markup || style.colon.markup)
        gm_jj_refuse(m, "a safe string as an option of tojson");
    size_t mark = gm_jj_stack_mark(m);
    put_json(m, &style, c->self, 0);
    return gm_jj_stack_take(m, mark, STRING);
}

/* ---- formatting ---- */

struct value gm_jj_percent_format(struct machine *m, struct value format, struct value arguments)
{
    const struct value *items = arguments.kind == TUPLE ? arguments.items : &arguments;
    size_t count = arguments.kind == TUPLE ? arguments.size : 1, used = 0,
           mark = gm_jj_stack_mark(m);
    if (format.markup)
        gm_jj_refuse(m, "formatting a safe string");
    for (size_t at = 0; at < format.size; at++) {
        if (format.text[at] != '%' || (++at < format.size && format.text[at] == '%')) {
            gm_jj_put_bytes(m, format.text + at, 1);
            continue;
        }
        int letter = at < format.size ? format.text[at] : 0;
        if (letter != 's' && letter != 'r' && letter != 'd')
            gm_jj_refuse(m, "a format other than %%s, %%r and %%d");
        if (used == count)
            gm_jj_raise(m, "not enough arguments for format string");
        struct value v = items[used++];
        if (letter == 'd' && v.kind == FLOAT)
            gm_jj_refuse(m, "%%d with a floating-point number");
        if (letter == 'r')
            put_repr(m, v);
        else
            gm_jj_print(m, letter == 'd' ? INT_OF(gm_jj_integer_require(m, v)) : v);
    }
    bool like_mapping = arguments.kind == DICT || arguments.kind == LIST ||
                        arguments.kind == RANGE || arguments.kind == UNDEFINED;
    if (used < count && !like_mapping)
        gm_jj_raise(m, "not all arguments converted during string formatting");
    return gm_jj_stack_take(m, mark, STRING);
}

static struct value format_field(struct machine *m, struct arguments all, struct value field,
                                 size_t *next)
{
    bool digit = field.size == 1 && field.text[0] >= '0' && field.text[0] <= '9';
    if (field.size == 0 || digit) {
        size_t index = digit ? (size_t)(field.text[0] - '0') : (*next)++;
        if (index >= all.positional)
            gm_jj_raise(m, "format has too few arguments");
        return all.values[index];
    }
    for (size_t i = 0; i < all.named; i++)
        if (gm_jj_equal(m, all.names[i], field))
            return all.values[all.positional + i];
    gm_jj_refuse(m, "the format field {%.*s}", SHOWN(field));
}

struct value gm_jj_format(struct machine *m, const struct call *c)
{
    size_t mark = gm_jj_stack_mark(m), next = 0;
    for (const char *at = c->self.text, *end = at + c->self.size; at < end; at++) {
        bool brace = *at == '{' || *at == '}';
        if (!brace || (at + 1 < end && at[1] == *at)) {
            gm_jj_put_bytes(m, at, 1);
            at += brace;
            continue;
        }
        const char *close = *at == '{' ? memchr(at, '}', (size_t)(end - at)) : NULL;
        if (!close)
            gm_jj_raise(m, "single '%c' in a format string", *at);
        gm_jj_print(m, format_field(m, c->all, SPAN(at + 1, close - at - 1), &next));
        at = close;
    }
    return gm_jj_stack_take(m, mark, STRING);
}
