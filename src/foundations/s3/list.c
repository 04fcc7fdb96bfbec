/* Lists the objects in the bucket. */
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/response.h"

enum { TOKEN_SIZE = 2048 };

struct page {
    struct gm_bucket_request request;
    struct gm_xml root;
    char next_token[TOKEN_SIZE]; /* empty on the last page */
};

/* Calls `visit` for each of our objects on the page. If `visit` is NULL, the entries are only
   validated. */
static enum gm_status page_visit(const struct page *page, gm_bucket_visit *visit, void *ctx,
                                 struct gm_error *err)
{
    for (struct gm_xml object = {0}; gm_xml_next(&page->root, "Contents", &object);) {
        char key[GM_BUCKET_KEY_SIZE], size[24];
        uint64_t size_bytes;
        if (!gm_xml_text(&object, "Key", key, sizeof key) ||
            !gm_xml_text(&object, "Size", size, sizeof size) ||
            gm_text_u64("size", size, 0, UINT64_MAX, &size_bytes, NULL) != GM_OK)
            return gm_response_invalid_error_set(
                &page->request, "lists an object without a valid key and size", err);
        const char *name = gm_bucket_key_file_name(page->request.bucket, key);
        if (visit != NULL && name != NULL)
            GM_TRY(visit(ctx, name, size_bytes, err));
    }
    return GM_OK;
}

static enum gm_status page_check(struct page *page, const char *token, struct gm_error *err)
{
    bool truncated;
    GM_TRY(gm_response_xml(&page->request, "ListBucketResult", &page->root, err));
    GM_TRY(gm_response_truncated_flag_read(&page->request, &page->root, &truncated, err));
    page->next_token[0] = '\0';
    if (truncated)
        (void)gm_xml_text(&page->root, "NextContinuationToken", page->next_token, TOKEN_SIZE);
    if (truncated && (page->next_token[0] == '\0' || strcmp(page->next_token, token) == 0))
        return gm_response_invalid_error_set(
            &page->request, "is a partial listing without a new continuation token", err);
    return page_visit(page, NULL, NULL, err);
}

/* Fetches one page of the listing. The caller calls gm_bucket_request_fini on it, even after a
   failure. */
static enum gm_status page_get(struct gm_bucket *bucket, const char *token, struct page *page,
                               struct gm_error *err)
{
    char prefix[640], next[3 * TOKEN_SIZE + 4], query[sizeof prefix + sizeof next + 64];
    page->request = (struct gm_bucket_request){.bucket = bucket, .method = "GET"};
    if (!gm_s3_escape(bucket->folder, prefix, sizeof prefix) ||
        !gm_s3_escape(token, next, sizeof next))
        return gm_error_set(err, GM_LIMIT,
                            "s3://%s: the listing's prefix or continuation token is too long",
                            bucket->name);
    /* The parameters are in alphabetical order, as the signature requires. */
    (void)snprintf(query, sizeof query, "%s%s%slist-type=2&prefix=%s",
                   next[0] != '\0' ? "continuation-token=" : "", next, next[0] != '\0' ? "&" : "",
                   prefix);
    page->request.query = query;
    const enum gm_status status = gm_bucket_request_run(&page->request, err);
    page->request.query = NULL;
    return status == GM_OK ? page_check(page, token, err) : status;
}

/* A page is checked whole before its first object is visited, so a retry visits none twice. */
enum gm_status gm_bucket_list(struct gm_bucket *bucket, gm_bucket_visit *visit, void *ctx,
                              struct gm_error *err)
{
    char token[TOKEN_SIZE] = "";
    do {
        struct page page;
        uint64_t wait_ms = 0;
        enum gm_status status;
        while (gm_bucket_retry_wait(status = page_get(bucket, token, &page, err), &wait_ms))
            gm_bucket_request_fini(&page.request);
        if (status == GM_OK)
            status = page_visit(&page, visit, ctx, err);
        gm_bucket_request_fini(&page.request);
        GM_TRY(status);
        memcpy(token, page.next_token, sizeof token);
    } while (token[0] != '\0');
    return GM_OK;
}
