#include "features/call/http_options.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/random.h"

#define TOKEN_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

enum { TOKEN_BYTES = 16 };

static enum gm_status token_file_read(const char *path, char out[static GM_HTTP_TOKEN_SIZE],
                                      struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_HTTP_TOKEN_SIZE - 1);
    enum gm_status status = gm_file_read(path, &text, err);
    const size_t length = text.size_bytes;
    if (status == GM_OK && length > 0)
        memcpy(out, text.data, length);
    gm_buf_fini(&text);
    GM_TRY(status);
    out[length] = '\0';
    out[strcspn(out, "\r\n")] = '\0';
    return out[0] != '\0' && strspn(out, TOKEN_CHARS) == strlen(out)
               ? GM_OK
               : gm_error_set(err, GM_INVALID,
                              "%s: a token may contain only letters, digits, - and _", path);
}

static enum gm_status token_file_ensure(const char *folder, const char *path, struct gm_error *err)
{
    uint8_t token[TOKEN_BYTES];
    char hex[2 * TOKEN_BYTES + 1];
    if (gm_path_exists(path))
        return GM_OK;
    GM_TRY(gm_dir_make(folder, 0700, err));
    gm_random_fill(token, sizeof token);
    gm_hex_encode(hex, token, sizeof token);
    return gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)hex, strlen(hex)}, err);
}

enum gm_status gm_http_token_read(const struct gm_args *args, char out[static GM_HTTP_TOKEN_SIZE],
                                  struct gm_error *err)
{
    out[0] = '\0';
    if (gm_args_has(args, "--http-token"))
        return token_file_read(gm_args_value(args, "--http-token"), out, err);
    if (!gm_args_has(args, "--http"))
        return GM_OK;
    const char *folder = gm_args_value(args, "--dir");
    char *path = gm_path_join(folder, "page.token");
    enum gm_status status =
        path != NULL ? token_file_ensure(folder, path, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = token_file_read(path, out, err);
    gm_mem_free(path);
    return status;
}
