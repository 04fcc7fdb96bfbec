#include "foundations/s3/credentials.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text.h"
#include "foundations/s3/escape.h"
#include "foundations/trust/sha256.h"

enum { FILE_BYTES_MAX = 1 << 20 };
enum field { KEY_ID, SECRET, TOKEN, FIELDS };

/* These are the names of the environment variables. The credentials file uses the same names, in
   any case. */
static const char *const names[FIELDS] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                                          "AWS_SESSION_TOKEN"};
static const char blanks[] = " \t\r";

static bool fits_header(const char *text)
{
    while ((unsigned char)*text > ' ' && *text != 0x7f)
        text++;
    return *text == '\0';
}

static enum gm_status values_copy(const char *const values[FIELDS], struct gm_credentials *out,
                                  struct gm_error *err)
{
    char *const fields[FIELDS] = {out->key_id, out->secret, out->token};
    const size_t sizes[FIELDS] = {sizeof out->key_id, sizeof out->secret, sizeof out->token};
    memset(out, 0, sizeof *out);
    for (int i = 0; i < FIELDS; i++) {
        if (i != TOKEN && values[i][0] == '\0')
            return gm_error_set(err, GM_USAGE, "%s is not set", names[i]);
        if (strlen(values[i]) >= sizes[i])
            return gm_error_set(err, GM_USAGE, "%s is longer than %zu characters", names[i],
                                sizes[i] - 1);
        if (i != SECRET && !fits_header(values[i]))
            return gm_error_set(err, GM_USAGE, "%s contains a space or a control character",
                                names[i]);
        memcpy(fields[i], values[i], strlen(values[i]));
    }
    return GM_OK;
}

/* ---- the shared credentials file ---- */

struct parser {
    const char *profile;
    /* The current line is in the wanted profile, and that profile has been seen. */
    bool inside, found;
    /* Lines indented deeper than this continue the last property. It is SIZE_MAX before the
       first. */
    size_t property_indent;
    const char *values[FIELDS];
    bool role; /* the profile has a role_arn */
};

static char *trim(char *text)
{
    text += strspn(text, blanks);
    size_t length = strlen(text);
    while (length > 0 && strchr(blanks, text[length - 1]) != NULL)
        text[--length] = '\0';
    return text;
}

/* Cuts off a comment, which begins with # or ; at the start of a line or after a blank. */
static void comment_cut(char *line)
{
    char *at = line;
    while (*at != '\0' && !(strchr("#;", *at) != NULL && (at == line || strchr(blanks, at[-1]))))
        at++;
    *at = '\0';
}

static bool line_parse(struct parser *parser, char *line)
{
    const size_t indent = strspn(line, blanks);
    comment_cut(line);
    line = trim(line);
    if (line[0] == '\0' || indent > parser->property_indent)
        return true;
    char *mark = strpbrk(line, line[0] == '[' ? "]" : "=:");
    if (mark == NULL)
        return false;
    *mark = '\0';
    if (line[0] == '[') {
        parser->inside = strcmp(trim(line + 1), parser->profile) == 0;
        parser->found = parser->found || parser->inside;
        parser->property_indent = SIZE_MAX;
        return true;
    }
    parser->property_indent = indent;
    parser->role = parser->role || (parser->inside && strcasecmp(trim(line), "role_arn") == 0);
    for (int i = 0; i < FIELDS && parser->inside; i++) {
        if (strcasecmp(trim(line), names[i]) == 0)
            parser->values[i] = trim(mark + 1);
    }
    return true;
}

enum gm_status gm_credentials_parse(char *text, const char *profile, struct gm_credentials *out,
                                    struct gm_error *err)
{
    struct parser parser = {
        .profile = profile, .property_indent = SIZE_MAX, .values = {"", "", ""}};
    for (size_t number = 1; text != NULL; number++) {
        if (!line_parse(&parser, gm_text_cut(&text, '\n')))
            return gm_error_set(err, GM_USAGE, "line %zu is neither [PROFILE] nor NAME = VALUE",
                                number);
    }
    if (!parser.found)
        return gm_error_set(err, GM_USAGE, "there is no profile [%s]", profile);
    if (parser.role && parser.values[KEY_ID][0] == '\0')
        return gm_error_set(err, GM_USAGE,
                            "profile [%s]: role_arn is not supported: the profile needs "
                            "aws_access_key_id and aws_secret_access_key",
                            profile);
    return values_copy(parser.values, out, err) == GM_OK
               ? GM_OK
               : gm_error_at(err, GM_USAGE, "profile [%s]", profile);
}

static enum gm_status file_load(const char *path, struct gm_credentials *out, struct gm_error *err)
{
    const char *profile = gm_s3_env_or_default("AWS_PROFILE", "default");
    struct gm_buf text;
    gm_buf_init(&text, FILE_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    gm_buf_append(&text, "", 1);
    if (status != GM_OK)
        status = gm_error_at(err, GM_USAGE,
                             "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a shared "
                             "credentials file");
    else if (text.status != GM_OK)
        status = gm_error_set(err, text.status, "%s: too large", path);
    else if (gm_credentials_parse((char *)text.data, profile, out, err) != GM_OK)
        status = gm_error_at(err, GM_USAGE, "%s", path);
    else
        (void)snprintf(out->source, sizeof out->source, "profile [%s] in %s", profile, path);
    gm_buf_fini(&text);
    return status;
}

enum gm_status gm_credentials_load(struct gm_credentials *out, struct gm_error *err)
{
    const char *values[FIELDS];
    for (int i = 0; i < FIELDS; i++)
        values[i] = gm_s3_env_or_default(names[i], "");
    if (values[KEY_ID][0] != '\0' || values[SECRET][0] != '\0')
        return values_copy(values, out, err);
    const char *path = gm_s3_env_or_default("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
    const char *home = gm_user_home();
    if (strncmp(path, "~/", 2) != 0 || home == NULL || home[0] == '\0')
        return file_load(path, out, err);
    char *expanded = gm_path_join(home, path + 2);
    const enum gm_status status = expanded != NULL
                                      ? file_load(expanded, out, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(expanded);
    return status;
}

struct gm_hash gm_credentials_hash(const struct gm_credentials *keys)
{
    return gm_sha256(&(struct gm_bytes){(const uint8_t *)keys, sizeof *keys}, 1);
}
