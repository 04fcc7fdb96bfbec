/* Fuzzes the Jinja interpreter, since chat templates are untrusted. Any source must give either an
   error message, or valid UTF-8 that is the same in every render and contains all its generation
   blocks. */
#include <assert.h>

#include "foundations/base/utf8.h"
#include "foundations/text/jinja/jinja.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static const char variables_text[] =
    "{\"s\": \" Größe 日本\\n\", \"n\": 7, \"d\": {\"b\": [1, 2.5, null, true], \"A\": \"'\"},"
    " \"messages\": [{\"role\": \"user\", \"content\": \"Hi\"},"
    " {\"role\": \"assistant\", \"content\": \"<think>a</think>b\"}]}";

static void render_twice(const struct gm_jinja *template, const json_t *variables)
{
    struct gm_error err = {0};
    struct gm_buf text, spans;
    gm_buf_init(&text, SIZE_MAX);
    gm_buf_init(&spans, SIZE_MAX);
    struct gm_jinja_output out = {.text = &text, .generations = &spans};
    if (gm_jinja_render(template, variables, &out, &err) == GM_OK) {
        size_t size = text.size_bytes;
        assert(gm_utf8_valid(gm_buf_view(&text)));
        for (size_t i = 0; i < spans.size_bytes / sizeof size; i++)
            assert(((const size_t *)spans.data)[i] <= size);
        assert(gm_jinja_render(template, variables, &out, &err) == GM_OK);
        assert(text.size_bytes == 2 * size);
        assert(size == 0 || gm_bytes_equal((struct gm_bytes){text.data, size},
                                           (struct gm_bytes){text.data + size, size}));
    } else {
        assert(err.status != GM_OK && text.size_bytes == 0);
    }
    gm_buf_fini(&text);
    gm_buf_fini(&spans);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_error err = {0};
    struct gm_jinja *template;
    if (gm_jinja_parse((struct gm_bytes){data, size_bytes}, &template, &err) != GM_OK) {
        assert(err.text[0] != '\0');
        return 0;
    }
    json_t *variables = json_loads(variables_text, 0, NULL);
    assert(variables);
    render_twice(template, variables);
    json_decref(variables);
    gm_jinja_free(template);
    return 0;
}
