#include "features/call/option_list.h"

#include <string.h>

enum gm_status gm_option_list_pick(struct gm_option_list *out, const struct gm_args *args,
                                   const struct gm_option *table, struct gm_error *err)
{
    size_t starts[GM_ARGS_VALUES_MAX], count = 0;
    *out = (struct gm_option_list){.list = {NULL}};
    gm_buf_init(&out->text, SIZE_MAX);
    for (size_t i = 0; i < args->repeat_count && table != NULL; i++) {
        const char *name = args->repeats[i].name + 2, *value = args->repeats[i].value;
        const struct gm_option *option = gm_option_find(table, name, strlen(name));
        if (option == NULL)
            continue;
        starts[count++] = out->text.size_bytes;
        gm_buf_append(&out->text, name, strlen(name));
        gm_buf_append(&out->text, "=", option->value != NULL);
        gm_buf_append(&out->text, value, strlen(value) + 1);
    }
    if (out->text.status != GM_OK)
        return gm_error_set(err, out->text.status, "not enough memory");
    for (size_t i = 0; i < count; i++)
        out->list[i] = (const char *)out->text.data + starts[i];
    return GM_OK;
}

void gm_option_list_fini(struct gm_option_list *options)
{
    gm_buf_fini(&options->text);
}
