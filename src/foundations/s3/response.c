#include "foundations/s3/response.h"

#include <string.h>

#include "foundations/s3/credentials.h"

static enum gm_status object_url_prepend(const struct gm_bucket_request *request,
                                         enum gm_status status, struct gm_error *err)
{
    return gm_error_at(err, status, "s3://%s/%s%s", request->bucket->name, request->bucket->folder,
                       request->object != NULL ? request->object : "");
}

enum gm_status gm_response_invalid_error_set(const struct gm_bucket_request *request,
                                             const char *problem, struct gm_error *err)
{
    return object_url_prepend(request, gm_error_set(err, GM_IO, "the store's response %s", problem),
                              err);
}

static bool body_parse(const struct gm_bucket_request *request, struct gm_xml *root)
{
    const char *text = (const char *)request->answer.data;
    return strlen(text) + 1 == request->answer.size_bytes && gm_xml_parse(text, root);
}

/* Reads an element's text with unprintable characters replaced, since it ends up in terminals and
   logs. */
static void printable_read(const struct gm_xml *parent, const char *name, char *out,
                           size_t out_size)
{
    (void)gm_xml_text(parent, name, out, out_size);
    for (; *out != '\0'; out++) {
        if (*out < ' ' || *out > '~')
            *out = '?';
    }
}

/* Writes what the operator can do about an error that the store's own message does not explain. */
static void advice_write(const char *code, const struct gm_credentials *keys, char *out,
                         size_t out_size)
{
    const bool expired =
        strcmp(code, "ExpiredToken") == 0 || strcmp(code, "TokenRefreshRequired") == 0;
    /* Some stores forget temporary credentials when they expire. */
    const bool forgotten = keys->token[0] != '\0' && strcmp(code, "InvalidAccessKeyId") == 0;
    const char *verb = expired ? "have" : "may have";
    if ((expired || forgotten) && keys->source[0] != '\0')
        (void)snprintf(out, out_size, " (the temporary credentials %s expired; renew %s)", verb,
                       keys->source);
    else if (expired || forgotten)
        (void)snprintf(out, out_size,
                       " (the temporary credentials %s expired; AWS_SESSION_TOKEN cannot be "
                       "renewed without a restart, a shared credentials file can)",
                       verb);
    else if (strcmp(code, "PermanentRedirect") == 0)
        (void)snprintf(out, out_size, " (check AWS_REGION and GRADMILL_S3_ADDRESSING)");
}

static void failure_set(struct gm_bucket_request *request, long http)
{
    char message[GM_ERROR_TEXT_SIZE] = "", advice[GM_ERROR_TEXT_SIZE] = "";
    char *code = request->error_code;
    struct gm_credentials keys = {.key_id = ""};
    struct gm_xml root;
    if (body_parse(request, &root) && gm_xml_is(&root, "Error")) {
        printable_read(&root, "Code", code, sizeof request->error_code);
        printable_read(&root, "Message", message, sizeof message);
    }
    /* A 403 can be retried if the credentials were being replaced at that moment. */
    const bool loaded = gm_credentials_load(&keys, NULL) == GM_OK;
    const struct gm_hash signer = gm_credentials_hash(&keys);
    const bool renewed = !loaded || !gm_hash_equal(&request->signer, &signer);
    advice_write(code, &keys, advice, sizeof advice);
    const enum gm_status status = http == 404               ? GM_NOT_FOUND
                                  : http == 403 && !renewed ? GM_REFUSED
                                                            : GM_IO;
    (void)gm_error_set(&request->err, status, "the store answers %ld%s%s%s%s%s", http,
                       code[0] != '\0' ? " " : "", code, message[0] != '\0' ? ": " : "", message,
                       advice);
    (void)object_url_prepend(request, status, &request->err);
}

void gm_response_status_set(struct gm_bucket_request *request, long http)
{
    if (http / 100 != 2 || (request->to != NULL && http != 200))
        failure_set(request, http);
    else if (strcmp(request->method, "PUT") == 0 && request->etag[0] == '\0')
        (void)gm_response_invalid_error_set(request, "to an upload has no usable ETag",
                                            &request->err);
    else
        request->err.status = GM_OK;
}

enum gm_status gm_response_xml(struct gm_bucket_request *request, const char *root_name,
                               struct gm_xml *root, struct gm_error *err)
{
    char problem[100];
    const bool parsed = body_parse(request, root);
    if (parsed && gm_xml_is(root, root_name))
        return GM_OK;
    if (parsed && gm_xml_is(root, "Error")) {
        failure_set(request, 200);
        return gm_error_set(err, GM_IO, "%s", request->err.text);
    }
    (void)snprintf(problem, sizeof problem, "is not a complete <%s> document", root_name);
    return gm_response_invalid_error_set(request, problem, err);
}

enum gm_status gm_response_truncated_flag_read(const struct gm_bucket_request *request,
                                               const struct gm_xml *root, bool *truncated,
                                               struct gm_error *err)
{
    char text[8];
    (void)gm_xml_text(root, "IsTruncated", text, sizeof text);
    *truncated = strcmp(text, "true") == 0;
    return *truncated || strcmp(text, "false") == 0
               ? GM_OK
               : gm_response_invalid_error_set(request, "has no valid <IsTruncated>", err);
}
