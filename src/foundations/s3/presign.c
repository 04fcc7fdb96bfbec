/* Makes presigned URLs, with which others can download objects. */
#include "foundations/s3/credentials.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/request.h"
#include "foundations/s3/sigv4.h"

enum gm_status gm_bucket_public_origin_set(struct gm_bucket *bucket, const char *origin,
                                           struct gm_error *err)
{
    struct gm_endpoint shared;
    if (!gm_endpoint_parse(origin, bucket->name, bucket->virtual_hosted, &shared) ||
        shared.has_base_path)
        return gm_error_set(err, GM_USAGE,
                            "\"%s\": expected https://HOST or http://HOST, with a port or without",
                            origin);
    bucket->shared = shared;
    return GM_OK;
}

enum gm_status gm_bucket_presigned_url(const struct gm_bucket *bucket, const char *name,
                                       uint64_t unix_s, uint64_t life_s, struct gm_buf *out)
{
    struct gm_credentials keys;
    char path[GM_BUCKET_PATH_SIZE];
    if (bucket->shared.origin[0] == '\0' || !gm_s3_is_plain(name, GM_BUCKET_NAME_MAX))
        return GM_INVALID;
    GM_TRY(gm_credentials_load(&keys, NULL));
    const struct gm_sigv4_who who = {keys.key_id, keys.secret, keys.token, bucket->region};
    (void)snprintf(path, sizeof path, "%s/%s%s", bucket->shared.path, bucket->folder, name);
    return gm_sigv4_presigned_url(&who, "GET", bucket->shared.origin, path, unix_s, life_s, out);
}
