/* Opens a bucket: parses its URL, and reads the endpoint, region and credentials from the
   environment. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/s3/credentials.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/request.h"

enum {
    BUCKET_MAX = 63,
    FOLDER_MAX = 200,
    REGION_MAX = 40,
    STALL_S = 30,
    LARGE_BYTES = 256 << 20,
    PART_BYTES = 16 << 20
};

/* Returns whether the text is a valid folder. Nested folders are allowed, but not "." or "..",
   which libcurl would resolve. */
static bool is_folder(const char *text)
{
    char copy[FOLDER_MAX + 1], *rest = copy;
    if (strlen(text) > FOLDER_MAX)
        return false;
    (void)snprintf(copy, sizeof copy, "%s", text);
    for (char *one; (one = gm_text_cut(&rest, '/')) != NULL;) {
        if (!gm_s3_is_plain(one, FOLDER_MAX) || strspn(one, ".") == strlen(one))
            return false;
    }
    return true;
}

/* Parses the URL into the bucket's name and folder. The folder ends with a slash, unless it is
   empty. */
static enum gm_status url_parse(struct gm_bucket *bucket, const char *url, struct gm_error *err)
{
    const char *name = strncmp(url, "s3://", 5) == 0 ? url + 5 : "";
    const size_t chars = strcspn(name, "/");
    const char *folder = name[chars] == '/' ? name + chars + 1 : "";
    size_t folder_chars = strlen(folder);
    folder_chars -= folder_chars > 0 && folder[folder_chars - 1] == '/';
    bucket->name = gm_mem_new(chars + 1, 1);
    bucket->folder = gm_mem_new(folder_chars + 2, 1);
    if (bucket->name == NULL || bucket->folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memcpy(bucket->name, name, chars);
    memcpy(bucket->folder, folder, folder_chars);
    if (!gm_s3_is_plain(bucket->name, BUCKET_MAX) ||
        (folder_chars > 0 && !is_folder(bucket->folder)))
        return gm_error_set(
            err, GM_USAGE,
            "\"%s\": expected s3://BUCKET or s3://BUCKET/FOLDER, of letters, digits, "
            "dots and dashes",
            url);
    if (folder_chars > 0)
        bucket->folder[folder_chars] = '/';
    return GM_OK;
}

static enum gm_status endpoint_read(struct gm_bucket *bucket, struct gm_error *err)
{
    char standard[128];
    const char *style = gm_s3_env_or_default("GRADMILL_S3_ADDRESSING", "path");
    bucket->virtual_hosted = strcmp(style, "virtual") == 0;
    if (!bucket->virtual_hosted && strcmp(style, "path") != 0)
        return gm_error_set(err, GM_USAGE, "GRADMILL_S3_ADDRESSING: expected path or virtual");
    (void)snprintf(standard, sizeof standard, "https://s3.%s.amazonaws.com", bucket->region);
    const char *url = gm_s3_env_or_default("AWS_ENDPOINT_URL_S3",
                                           gm_s3_env_or_default("AWS_ENDPOINT_URL", standard));
    return gm_endpoint_parse(url, bucket->name, bucket->virtual_hosted, &bucket->endpoint)
               ? GM_OK
               : gm_error_set(err, GM_USAGE, "AWS_ENDPOINT_URL: expected https://HOST");
}

static enum gm_status settings_read(struct gm_bucket *bucket, struct gm_error *err)
{
    struct gm_credentials keys;
    bucket->region =
        gm_s3_env_or_default("AWS_REGION", gm_s3_env_or_default("AWS_DEFAULT_REGION", "us-east-1"));
    if (!gm_s3_is_plain(bucket->region, REGION_MAX))
        return gm_error_set(err, GM_USAGE, "AWS_REGION: names no region");
    GM_TRY(gm_credentials_load(&keys, err));
    return endpoint_read(bucket, err);
}

const char *gm_bucket_key_file_name(const struct gm_bucket *bucket, const char *key)
{
    const size_t chars = strlen(bucket->folder);
    return strncmp(key, bucket->folder, chars) == 0 &&
                   gm_s3_is_plain(key + chars, GM_BUCKET_NAME_MAX)
               ? key + chars
               : NULL;
}

void gm_bucket_stall_timeout_set(struct gm_bucket *bucket, unsigned stall_s)
{
    bucket->stall_s = stall_s;
}

void gm_bucket_multipart_sizes_set(struct gm_bucket *bucket, uint64_t large_bytes,
                                   uint64_t part_bytes)
{
    bucket->large_bytes = large_bytes;
    bucket->part_bytes = part_bytes;
}

enum gm_status gm_bucket_open(const char *url, struct gm_bucket **out, struct gm_error *err)
{
    struct gm_bucket *bucket = gm_mem_new(1, sizeof *bucket);
    if (bucket == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_bucket_multipart_sizes_set(bucket, LARGE_BYTES, PART_BYTES);
    gm_bucket_stall_timeout_set(bucket, STALL_S);
    enum gm_status status = url_parse(bucket, url, err);
    if (status == GM_OK)
        status = settings_read(bucket, err);
    if (status == GM_OK)
        status = gm_curl_load(&bucket->curl, err);
    if (status == GM_OK && (bucket->many = bucket->curl.curl_multi_init()) == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status != GM_OK) {
        gm_bucket_close(bucket);
        return status;
    }
    *out = bucket;
    return GM_OK;
}

void gm_bucket_close(struct gm_bucket *bucket)
{
    if (bucket == NULL)
        return;
    for (int i = 0; i < bucket->idle_count; i++)
        bucket->curl.curl_easy_cleanup(bucket->idle[i]);
    if (bucket->many != NULL)
        (void)bucket->curl.curl_multi_cleanup(bucket->many);
    gm_mem_free(bucket->name);
    gm_mem_free(bucket->folder);
    gm_mem_free(bucket);
}
