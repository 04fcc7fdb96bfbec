/* The Jinja interpreter. compare_jinja.py checks the texts of jinja_cases.json against jinja2. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/text/jinja/jinja.h"

static struct gm_error err;
static struct gm_buf text, spans, reads;

static void variable_read_record(void *ctx, const json_t *object, const char *key)
{
    char note[64];
    int size = snprintf(note, sizeof note, "%s%s ", object == ctx ? "" : ".", key ? key : "*");
    gm_buf_append(&reads, note, (size_t)size);
}

static void results_free(void)
{
    gm_buf_fini(&text);
    gm_buf_fini(&spans);
    gm_buf_fini(&reads);
}

/* Renders a template into the globals `text`, `spans` and `reads`. `text` starts with ">" and ends
   with a NUL. */
static enum gm_status render(const char *source, json_t *variables)
{
    results_free();
    gm_buf_init(&text, SIZE_MAX);
    gm_buf_init(&spans, SIZE_MAX);
    gm_buf_init(&reads, 256);
    gm_buf_append(&text, ">", 1);
    struct gm_jinja *template;
    GM_TRY(gm_jinja_parse((struct gm_bytes){(const uint8_t *)source, strlen(source)}, &template,
                          &err));
    struct gm_jinja_output out = {&text, &spans, variable_read_record, variables, false};
    enum gm_status status = gm_jinja_render(template, variables, &out, &err);
    cr_assert_eq(gm_jinja_has_generation(template), strstr(source, "endgeneration") != NULL);
    gm_jinja_free(template);
    gm_buf_append(&text, "", 1);
    gm_buf_append(&reads, "", 1);
    return status;
}

static void render_failure_expect(const char *source, enum gm_status status, const char *message)
{
    json_t *variables = json_pack("{s:[i]}", "list", 1);
    cr_assert_eq(render(source, variables), status, "%.200s: %s", source, err.text);
    cr_assert_not_null(strstr(err.text, message), "%.200s: %s", source, err.text);
    json_decref(variables);
}

Test(jinja, texts_are_those_of_jinja2)
{
    json_t *cases =
               json_load_file(GM_SOURCE_FOLDER "/tests/foundations/text/jinja_cases.json", 0, NULL),
           *pair;
    size_t i;
    cr_assert_gt(json_array_size(json_object_get(cases, "texts")), 0);
    json_array_foreach(json_object_get(cases, "texts"), i, pair)
    {
        const char *source = json_string_value(json_array_get(pair, 0));
        cr_assert_eq(render(source, json_object_get(cases, "variables")), GM_OK, "%s: %s", source,
                     err.text);
        cr_assert_str_eq((char *)text.data + 1, json_string_value(json_array_get(pair, 1)));
    }
    json_decref(cases);
}

Test(jinja, an_error_names_its_line_and_cause)
{
    render_failure_expect("\n{{ 1 + }}", GM_INVALID, "line 2: expected an expression, found }}");
    render_failure_expect("{% if 1 %}\n{% endfor %}", GM_INVALID,
                          "line 2: expected endif, found endfor");
    render_failure_expect("{{ 'a }}", GM_INVALID, "a string is not closed");
    render_failure_expect("{% break %}", GM_INVALID, "outside a loop");
    render_failure_expect("\xff", GM_INVALID, "UTF-8");
    render_failure_expect("{# \n #}\n{{ a.b }}", GM_INVALID, "line 3: 'a' is undefined");
    render_failure_expect("{{ 'a' + {}.b }}", GM_INVALID, "'dict object' has no attribute 'b'");
    render_failure_expect("{{ 'a' + list }}", GM_INVALID, "for +: 'str' and 'list'");
    render_failure_expect("{{ list.append(1) }}", GM_INVALID, "unsafe");
    render_failure_expect("{{ namespace(_a=1)._a }}", GM_INVALID, "underscore");
    render_failure_expect("{{ 1 // 0 }}", GM_INVALID, "division by zero");
    render_failure_expect("{{ raise_exception('Roles must\nalternate') }}", GM_INVALID, "");
    cr_assert_str_eq(err.text, "Roles must alternate");
    cr_assert_str_eq((char *)text.data, ">");
}

Test(jinja, what_is_missing_is_refused_by_name)
{
    render_failure_expect("\n{% include 'x' %}", GM_UNSUPPORTED,
                          "line 2: the tag 'include' is not supported");
    render_failure_expect("{{ 1|wordwrap }}", GM_UNSUPPORTED, "'wordwrap'");
    render_failure_expect("{% if 1 %}\n{{ 1|wordwrap }}{% endif %}", GM_UNSUPPORTED,
                          "line 2: the filter");
    render_failure_expect("{{ 'a'.zfill is defined }}", GM_UNSUPPORTED, "'zfill'");
    render_failure_expect("{{ ''.__class__ }}", GM_UNSUPPORTED, "'__class__'");
    render_failure_expect("{{ 'ß'|upper }}", GM_UNSUPPORTED, "U+00DF");
    render_failure_expect("{{ 2 ** 64 }}", GM_UNSUPPORTED, "64 bits");
    render_failure_expect("{{ list|select }}", GM_UNSUPPORTED, "printing a generator");
    render_failure_expect("{% macro m() %}{{ varargs }}{% endmacro %}", GM_UNSUPPORTED,
                          "'varargs'");
    render_failure_expect("{% set a %}{% generation %}{% endgeneration %}{% endset %}",
                          GM_UNSUPPORTED, "generation");
}

#define OFTEN(body)                                                                                \
    "{% set n = namespace(v='ab', l=[]) %}{% for i in range(99999) %}" body "{% endfor %}"

Test(jinja, a_hostile_template_meets_a_limit)
{
    render_failure_expect(OFTEN("{% for j in range(99999) %}{% endfor %}"), GM_LIMIT, "steps");
    render_failure_expect("{% set s = 'a' * 99999 %}" OFTEN("{{ 'b' in s }}"), GM_LIMIT, "steps");
    render_failure_expect(OFTEN("{% set n.v = n.v ~ n.v %}"), GM_LIMIT, "memory");
    render_failure_expect("{% set s = 'a' * 999 %}" OFTEN("{{ s }}"), GM_LIMIT, "output");
    render_failure_expect(OFTEN("{% set n.l = [n.l] %}") "{{ n.l }}", GM_LIMIT, "nesting");
    render_failure_expect("{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}", GM_LIMIT, "nesting");
    render_failure_expect("{{ range(100001) }}", GM_LIMIT, "range");
    static char source[600 << 10] = "{{";
    memset(source + 2, '(', 5000);
    memset(source + 5002, ')', 5000);
    memset(source + 10002, '}', 2);
    render_failure_expect(source, GM_LIMIT, "nesting");
    memset(source, 'a', sizeof source - 1);
    render_failure_expect(source, GM_LIMIT, "512 KiB");
}

Test(jinja, limits_grow_with_the_conversation)
{
    enum { TURNS = 2000, TURN_BYTES = 5000 };
    static char content[TURN_BYTES];
    memset(content, 'a', sizeof content);
    json_t *messages = json_array(), *variables = json_pack("{s:o}", "messages", messages);
    for (int i = 0; i < TURNS; i++)
        json_array_append_new(messages, json_pack("{s:s%}", "content", content, sizeof content));
    cr_assert_eq(render("{% set n = namespace(text='', seen=[]) %}{% for m in messages %}"
                        "{% for earlier in n.seen %}{% endfor %}{% set n.seen = n.seen + [m] %}"
                        "{% set n.text = n.text ~ m.content + '.' %}{% endfor %}{{ n.text }}",
                        variables),
                 GM_OK, "%s", err.text);
    cr_assert_eq(text.size_bytes, TURNS * (TURN_BYTES + 1) + 2);
    json_decref(variables);
}

Test(jinja, generation_blocks_and_reads_are_reported)
{
    json_t *variables = json_pack("{s:{s:s,s:i},s:i}", "m", "a", "é", "b", 1, "unused", 2);
    cr_assert_eq(
        render("{{ m.a }}{{ m.z }}{{ 'b' in m }}{% generation %}{{ m|tojson }}{% endgeneration %}.",
               variables),
        GM_OK);
    cr_assert_str_eq((char *)text.data, ">éTrue{\"a\": \"é\", \"b\": 1}.");
    const size_t wanted[] = {7, 26};
    cr_assert_eq(spans.size_bytes, sizeof wanted);
    cr_assert_arr_eq(spans.data, wanted, sizeof wanted);
    cr_assert_str_eq((char *)reads.data, "m .a .* ");
    json_decref(variables);
}
