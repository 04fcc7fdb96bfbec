#include "hub/login.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/file.h"
#include "base/mem.h"
#include "hub/cache.h"

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

/* Trims and copies the token. Control characters are refused, since they could inject an HTTP
   header. */
static enum gm_status access_token_parse(const char *source, struct gm_bytes text,
                                         struct gm_hub_login *out, struct gm_error *err)
{
    size_t from = 0, to = text.size_bytes;
    while (from < to && is_blank(text.data[from]))
        from++;
    while (to > from && is_blank(text.data[to - 1]))
        to--;
    for (size_t at = from; at < to; at++) {
        if (text.data[at] <= ' ' || text.data[at] >= 0x7f || to - from >= sizeof out->token)
            return gm_error_set(err, GM_USAGE, "%s: does not hold an access token", source);
        out->token[at - from] = (char)text.data[at];
    }
    return GM_OK;
}

static bool is_env_flag_set(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && (strcmp(value, "1") == 0 || strcasecmp(value, "on") == 0 ||
                             strcasecmp(value, "yes") == 0 || strcasecmp(value, "true") == 0);
}

static enum gm_status stored_token_read(struct gm_hub_login *out, struct gm_error *err)
{
    struct gm_buf text;
    enum gm_status status = GM_OK;
    char *path = gm_hub_token_path();
    gm_buf_init(&text, GM_HUB_TOKEN_SIZE);
    if (path != NULL && gm_path_exists(path)) {
        status = gm_file_read(path, &text, err);
        if (status == GM_OK)
            status = access_token_parse(path, gm_buf_view(&text), out, err);
    }
    out->stored = out->token[0] != '\0';
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_hub_login_read(struct gm_hub_login *out, struct gm_error *err)
{
    static const char *const variables[] = {"HF_TOKEN", "HUGGING_FACE_HUB_TOKEN"};
    *out = (struct gm_hub_login){0};
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        const char *value = getenv(variables[i]);
        if (value != NULL)
            GM_TRY(access_token_parse(
                variables[i], (struct gm_bytes){(const uint8_t *)value, strlen(value)}, out, err));
        if (out->token[0] != '\0')
            return GM_OK;
    }
    return is_env_flag_set("HF_HUB_DISABLE_IMPLICIT_TOKEN") ? GM_OK : stored_token_read(out, err);
}
