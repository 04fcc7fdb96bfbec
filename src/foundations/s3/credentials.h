/* Finds AWS credentials as the AWS SDKs do: in the environment, or else in a profile of the shared
   credentials file. Nothing is cached, so a renewed file takes effect with the next request. */
#ifndef GM_S3_CREDENTIALS_H
#define GM_S3_CREDENTIALS_H

#include "foundations/trust/hash.h"

struct gm_credentials {
    char key_id[256], secret[1024];
    char token[8192]; /* The session token is empty unless the credentials are temporary. */
    /* the profile and its file, for messages; empty if they come from the environment */
    char source[300];
};

/* Returns GM_USAGE if there are no credentials, or they are malformed. Error messages never quote
   them. Any thread may call this. */
enum gm_status gm_credentials_load(struct gm_credentials *out, struct gm_error *err) GM_MUST_USE;
/* Reads a profile's credentials from the text of a shared credentials file, and modifies `text` in
   doing so. */
enum gm_status gm_credentials_parse(char *text, const char *profile, struct gm_credentials *out,
                                    struct gm_error *err) GM_MUST_USE;
/* Returns a hash by which a caller can tell whether the credentials have changed. */
struct gm_hash gm_credentials_hash(const struct gm_credentials *keys);

#endif
