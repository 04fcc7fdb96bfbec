/* Checks SigV4 request signatures and presigned URLs against the examples that AWS publishes, and
   against the output of its library botocore 1.43. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/s3/sigv4.h"

struct example {
    struct gm_sigv4_who who;
    const char *origin, *path;
    uint64_t unix_s, life_s;
    const char *query;
};

static const struct example examples[] = {
    /* docs.aws.amazon.com, "Authenticating Requests: Using Query Parameters" */
    {{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "", "us-east-1"},
     "https://examplebucket.s3.amazonaws.com",
     "/test.txt",
     1369353600,
     86400,
     "X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request"
     "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
     "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"},
    /* This case has a port, a key that needs encoding, and a session token. botocore lists the same
       parameters in another order. */
    {{"AKID/EXAMPLE+1", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "IQoJ/b3+JpZ2lu=~",
      "eu-central-1"},
     "http://127.0.0.1:8333",
     "/gradmill/blobs/0a1b.pack",
     1798101000,
     900,
     "X-Amz-Algorithm=AWS4-HMAC-SHA256"
     "&X-Amz-Credential=AKID%2FEXAMPLE%2B1%2F20261224%2Feu-central-1%2Fs3%2Faws4_request"
     "&X-Amz-Date=20261224T083000Z&X-Amz-Expires=900"
     "&X-Amz-Security-Token=IQoJ%2Fb3%2BJpZ2lu%3D~&X-Amz-SignedHeaders=host"
     "&X-Amz-Signature=7f9e9a94cd4d14a638ee370a303dbf3e2fd3274918aa6171dcdfa05b27d38e00"},
};

Test(sign, addresses_are_those_of_others)
{
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        const struct example *e = &examples[i];
        char wanted[1024];
        struct gm_buf out;
        gm_buf_init(&out, SIZE_MAX);
        snprintf(wanted, sizeof wanted, "%s%s?%s", e->origin, e->path, e->query);
        cr_assert_eq(
            gm_sigv4_presigned_url(&e->who, "GET", e->origin, e->path, e->unix_s, e->life_s, &out),
            GM_OK);
        gm_buf_append(&out, "", 1);
        cr_assert_str_eq((const char *)out.data, wanted);
        gm_buf_fini(&out);
    }
}

/* docs.aws.amazon.com, "Signature Calculations for the Authorization Header": all four examples of
   a payload in a single chunk. */
Test(sign, requests_are_signed_as_aws_publishes)
{
    static const char empty[] = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    static const char welcome[] =
        "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072";
    static const struct {
        const char *method, *path, *query, *hash, *date, *range, *storage, *names, *signature;
    } requests[] = {
        {"GET", "/test.txt", "", empty, NULL, "bytes=0-9", NULL,
         "host;range;x-amz-content-sha256;x-amz-date",
         "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
        {"PUT", "/test%24file.text", "", welcome, "Fri, 24 May 2013 00:00:00 GMT", NULL,
         "REDUCED_REDUNDANCY", "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
         "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
        {"GET", "/", "lifecycle=", empty, NULL, NULL, NULL, "host;x-amz-content-sha256;x-amz-date",
         "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
        {"GET", "/", "max-keys=2&prefix=J", empty, NULL, NULL, NULL,
         "host;x-amz-content-sha256;x-amz-date",
         "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
    };
    char stamp[GM_SIGV4_STAMP_SIZE], wanted[400];
    cr_assert(gm_sigv4_stamp(examples[0].unix_s, stamp));
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        const struct gm_sigv4_header headers[] = {
            {"date", requests[i].date},   {"host", "examplebucket.s3.amazonaws.com"},
            {"range", requests[i].range}, {"x-amz-content-sha256", requests[i].hash},
            {"x-amz-date", stamp},        {"x-amz-storage-class", requests[i].storage}};
        const struct gm_sigv4_request request = {requests[i].method,
                                                 requests[i].path,
                                                 requests[i].query,
                                                 headers,
                                                 sizeof headers / sizeof *headers,
                                                 requests[i].hash,
                                                 stamp};
        struct gm_buf out;
        gm_buf_init(&out, SIZE_MAX);
        snprintf(
            wanted, sizeof wanted,
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=%s, Signature=%s",
            requests[i].names, requests[i].signature);
        cr_assert_eq(gm_sigv4_authorization(&examples[0].who, &request, &out), GM_OK);
        gm_buf_append(&out, "", 1);
        cr_assert_str_eq((const char *)out.data, wanted);
        gm_buf_fini(&out);
    }
}

Test(sign, what_does_not_fit_is_no_address)
{
    static char token[9000];
    const struct gm_sigv4_who who = {"user", "password", token, "us-east-1"};
    struct gm_buf out;
    memset(token, '/', sizeof token - 1);
    gm_buf_init(&out, SIZE_MAX);
    cr_assert_eq(gm_sigv4_presigned_url(&who, "GET", "https://host", "/a", 0, 60, &out), GM_LIMIT);
    cr_assert_eq(out.size_bytes, 0);
    gm_buf_fini(&out);
}
