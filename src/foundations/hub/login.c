#include "foundations/hub/login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/hub/cache.h"

enum { PROFILES_BYTES_MAX = 1 << 20 };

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

/* Returns a profile's token in the text of the INI file of `hf auth login`, or NULL. */
static const char *profile_token_find(char *text, const char *profile)
{
    char heading[GM_PATH_MAX];
    bool inside = false;
    const int length = snprintf(heading, sizeof heading, "[oauth-%s]", profile);
    for (char *line; (line = gm_text_cut(&text, '\n')) != NULL;) {
        if (line[0] == '[')
            inside = strncmp(line, heading, (size_t)length) == 0;
        else if (inside && strncmp(line, "hf_token = ", strlen("hf_token = ")) == 0)
            return line + strlen("hf_token = ");
    }
    return NULL;
}

/* No other token takes a missing profile's place, since it would be another account's. */
static enum gm_status profile_token_read(const char *profile, struct gm_hub_login *out,
                                         struct gm_error *err)
{
    char path[GM_PATH_MAX], *active = gm_hub_token_path();
    const char *slash = active != NULL ? strrchr(active, '/') : NULL, *token = NULL;
    struct gm_buf text;
    (void)snprintf(path, sizeof path, "%.*sstored_tokens",
                   slash != NULL ? (int)(slash + 1 - active) : 0, slash != NULL ? active : "");
    gm_buf_init(&text, PROFILES_BYTES_MAX);
    const bool read = active != NULL && gm_file_read(path, &text, NULL) == GM_OK;
    gm_mem_free(active);
    gm_buf_append(&text, "", 1);
    if (read && text.status == GM_OK)
        token = profile_token_find((char *)text.data, profile);
    const enum gm_status status =
        token != NULL
            ? access_token_parse(path, (struct gm_bytes){(const uint8_t *)token, strlen(token)},
                                 out, err)
            : gm_error_set(err, GM_USAGE, "HF_PROFILE: %.300s has no profile \"%.100s\"", path,
                           profile);
    out->stored = true;
    gm_buf_fini(&text);
    return status;
}

enum gm_status gm_hub_login_read(struct gm_hub_login *out, struct gm_error *err)
{
    static const char *const variables[] = {"HF_TOKEN", "HUGGING_FACE_HUB_TOKEN"};
    const char *profile = getenv("HF_PROFILE");
    *out = (struct gm_hub_login){0};
    if (profile != NULL && profile[0] != '\0')
        return is_env_flag_set("HF_HUB_DISABLE_IMPLICIT_TOKEN")
                   ? GM_OK
                   : profile_token_read(profile, out, err);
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
