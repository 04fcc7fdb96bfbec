#include "cli/buyer/workers_option.h"

#include <limits.h>
#include <string.h>

#include "client/members.h"

/* An empty word is refused: an unset shell variable must not lift the restriction. */
static enum gm_status words_add(struct gm_buf *list, const char *text, struct gm_error *err)
{
    for (;;) {
        char word[PATH_MAX];
        text += strspn(text, " ");
        const size_t size = strcspn(text, ",");
        if (size == 0)
            return gm_error_set(err, GM_USAGE, "a name is missing");
        (void)snprintf(word, sizeof word, "%.*s", (int)size, text);
        GM_TRY(gm_member_word_add(list, word, err));
        if (text[size] == '\0')
            return GM_OK;
        text += size + 1;
    }
}

enum gm_status gm_workers_option_read(const struct gm_args *args,
                                      uint8_t room[static GM_ADMITTED_BYTES_MAX],
                                      struct gm_bytes *out, struct gm_error *err)
{
    const char *value = gm_args_value(args, "--workers");
    const char *state = gm_args_value(args, "--state");
    enum gm_status status = GM_OK;
    struct gm_buf list;
    *out = (struct gm_bytes){room, 0};
    if (value == NULL)
        return state == NULL ? GM_OK : gm_moved_job_is_unrestricted(state, err);
    gm_buf_init(&list, GM_ADMITTED_BYTES_MAX);
    for (size_t i = 0; i < args->repeat_count && status == GM_OK; i++) {
        if (strcmp(args->repeats[i].name, "--workers") == 0)
            status = words_add(&list, args->repeats[i].value, err);
    }
    if (status == GM_OK && list.size_bytes == 0) /* it comes from the environment */
        status = words_add(&list, value, err);
    if (status == GM_OK && (list.size_bytes != 3 || memcmp(list.data, "any", 3) != 0))
        memcpy(room, list.data, out->size_bytes = list.size_bytes);
    gm_buf_fini(&list);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "--workers");
}
