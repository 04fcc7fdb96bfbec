/* Renders templates for compare_jinja.py. Each line of the input is [template, variables], and each
   line of the output [status, text or message, offsets of the generation blocks]. */
#include <stdio.h>
#include <stdlib.h>

#include "foundations/text/jinja/jinja.h"

static json_t *render_result_json(const json_t *source, const json_t *variables)
{
    struct gm_bytes bytes = {(const uint8_t *)json_string_value(source),
                             json_string_length(source)};
    struct gm_jinja *template;
    struct gm_error err = {0};
    struct gm_buf text, spans;
    gm_buf_init(&text, SIZE_MAX);
    gm_buf_init(&spans, SIZE_MAX);
    struct gm_jinja_output out = {.text = &text, .generations = &spans};
    enum gm_status status = gm_jinja_parse(bytes, &template, &err);
    if (status == GM_OK)
        status = gm_jinja_render(template, variables, &out, &err);
    json_t *offsets = json_array();
    for (size_t i = 0; i < spans.size_bytes / sizeof(size_t); i++)
        json_array_append_new(offsets, json_integer((json_int_t)((size_t *)spans.data)[i]));
    json_t *said = status == GM_OK
                       ? json_stringn(text.data ? (char *)text.data : "", text.size_bytes)
                       : json_string(err.text);
    gm_jinja_free(template);
    gm_buf_fini(&text);
    gm_buf_fini(&spans);
    return json_pack("[soo]", gm_status_name(status), said, offsets);
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        json_t *request = json_loads(line, JSON_ALLOW_NUL, NULL);
        json_t *reply =
            request ? render_result_json(json_array_get(request, 0), json_array_get(request, 1))
                    : NULL;
        if (!reply || json_dumpf(reply, stdout, 0) != 0 || puts("") < 0 || fflush(stdout) != 0)
            exit(1);
        json_decref(request);
        json_decref(reply);
    }
    free(line);
    return 0;
}
