/* Tests uploads and downloads against a real S3 server, which bucket.sh starts. Each test has its
   own folder in the bucket. */
#include "gm_folder.h"
#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/s3/bucket.h"

enum { FILES = 1105, NAME_SIZE = 32 }; /* This is more files than one page of a listing holds. */

static struct gm_bucket *bucket_open(const char *folder)
{
    char url[256];
    struct gm_bucket *bucket;
    struct gm_error err = {.text = ""};
    cr_assert_not_null(getenv("GM_BUCKET_URL"), "GM_BUCKET_URL names no bucket");
    snprintf(url, sizeof url, "%s-%s", getenv("GM_BUCKET_URL"), folder);
    cr_assert_eq(gm_bucket_open(url, &bucket, &err), GM_OK, "%s", err.text);
    return bucket;
}

static void file_put(const char *folder, const char *name, size_t size_bytes)
{
    char *path = gm_path_join(folder, name);
    uint8_t *bytes = calloc(1, size_bytes + 1);
    for (size_t i = 0; i < size_bytes; i++)
        bytes[i] = (uint8_t)(i * 2654435761u >> 24);
    cr_assert_eq(gm_file_write(path, 0600, (struct gm_bytes){bytes, size_bytes}, NULL), GM_OK);
    free(bytes);
    free(path);
}

static void shell_run(const char *format, const char *folder)
{
    char command[256];
    snprintf(command, sizeof command, format, folder, folder, folder);
    cr_assert_eq(system(command), 0, "%s", command);
}

struct sum {
    size_t count;
    uint64_t bytes;
};

static enum gm_status object_count(void *ctx, const char *name, uint64_t size_bytes,
                                   struct gm_error *err)
{
    struct sum *sum = ctx;
    (void)err;
    cr_assert_eq(strncmp(name, "f-", 2), 0, "%s", name);
    sum->count++;
    sum->bytes += size_bytes;
    return GM_OK;
}

static struct sum objects_total(struct gm_bucket *bucket)
{
    struct sum sum = {0};
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_bucket_list(bucket, object_count, &sum, &err), GM_OK, "%s", err.text);
    return sum;
}

Test(bucket, files_go_there_and_come_back)
{
    const struct gm_folder folder = gm_folder_new();
    static char texts[FILES][NAME_SIZE];
    const char *names[FILES];
    struct gm_error err = {.text = ""};
    struct gm_bucket *bucket = bucket_open("many");
    shell_run("mkdir %s/a %s/b", folder.path);
    char *from = gm_path_join(folder.path, "a"), *to = gm_path_join(folder.path, "b");
    uint64_t bytes = 0;
    for (size_t i = 0; i < FILES; i++) {
        const size_t size_bytes = i == 3 ? 9 << 20 : i % 50; /* Some of the files are empty. */
        snprintf(texts[i], NAME_SIZE, "f-%zu.pack", i);
        names[i] = texts[i];
        file_put(from, names[i], size_bytes);
        bytes += size_bytes;
    }
    cr_assert_eq(objects_total(bucket).count, 0);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_PUT, from, names, FILES, &err), GM_OK,
                 "%s", err.text);
    const struct sum there = objects_total(bucket);
    cr_assert_eq(there.count, FILES);
    cr_assert_eq(there.bytes, bytes);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_GET, to, names, FILES, &err), GM_OK,
                 "%s", err.text);
    shell_run("diff -r %s/a %s/b", folder.path);

    /* Downloading a missing object must leave no file behind, and deleting one is no error. */
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_DROP, to, names, FILES - 1, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(objects_total(bucket).count, 1);
    shell_run("rm -r %s/b && mkdir %s/b", folder.path);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_GET, to, names, FILES, &err), GM_OK,
                 "%s", err.text);
    shell_run("test \"$(ls -A %s/b | wc -l)\" -eq 1", folder.path);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_DROP, to, names, 2, &err), GM_OK);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_PUT, to, names, 2, &err), GM_OK, "%s",
                 err.text);
    gm_bucket_close(bucket);
    gm_folder_free(&folder);
    free(from);
    free(to);
}

/* Runs curl with these arguments and our S3 credentials, and returns its exit code. */
static int signed_curl_run(const char *arguments)
{
    char command[1024];
    snprintf(command, sizeof command,
             "curl -sf --aws-sigv4 aws:amz:us-east-1:s3 "
             "--user \"$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY\" %s",
             arguments);
    return system(command);
}

Test(bucket, a_large_file_goes_there_in_parts)
{
    static const char uploads[] = "\"$AWS_ENDPOINT_URL/gradmill?prefix=blobs-large%2F&uploads=\" | "
                                  "grep -c '<Upload>' | grep -qx 1";
    static const char begin[] =
        "-X POST -o /dev/null \"$AWS_ENDPOINT_URL/gradmill/blobs-large/f-left?uploads=\"";
    enum { MIB = 1 << 20, FILES_HERE = 5 };
    static const size_t sizes[FILES_HERE] = {26 * MIB + 123, 10, 10 * MIB, 6 * MIB, 6 * MIB + 1};
    static const char *const names[FILES_HERE] = {"f-six", "f-tiny", "f-two", "f-whole", "f-both"};
    const struct gm_folder folder = gm_folder_new();
    struct gm_error err = {.text = ""};
    struct gm_bucket *bucket = bucket_open("large");
    shell_run("mkdir %s/a %s/b", folder.path);
    char *from = gm_path_join(folder.path, "a"), *to = gm_path_join(folder.path, "b");
    for (size_t i = 0; i < FILES_HERE; i++)
        file_put(from, names[i], sizes[i]);
    gm_bucket_multipart_sizes_set(bucket, 6 * MIB, 5 * MIB);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_PUT, from, names, FILES_HERE, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(objects_total(bucket).count, FILES_HERE);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_GET, to, names, FILES_HERE, &err),
                 GM_OK, "%s", err.text);
    shell_run("diff -r %s/a %s/b", folder.path);

    cr_assert_eq(signed_curl_run(begin), 0);
    cr_assert_eq(signed_curl_run(uploads), 0, "somebody has begun, and died");
    cr_assert_eq(gm_bucket_stale_uploads_abort(bucket, &err), GM_OK, "%s", err.text);
    cr_assert_neq(signed_curl_run(uploads), 0);
    cr_assert_eq(objects_total(bucket).count, FILES_HERE);
    gm_bucket_close(bucket);
    gm_folder_free(&folder);
    free(from);
    free(to);
}

/* Returns whether a client without credentials gets ten bytes of the file from its presigned
   URL. */
static bool presigned_url_works(struct gm_bucket *bucket, const char *folder, const char *name,
                                uint64_t from_s, int first)
{
    char command[2048];
    struct gm_buf address;
    gm_buf_init(&address, SIZE_MAX);
    cr_assert_eq(gm_bucket_presigned_url(bucket, name, from_s, 60, &address), GM_OK);
    snprintf(command, sizeof command,
             "env -u AWS_ACCESS_KEY_ID curl -sf -r %d-%d '%.*s' >%s/got && "
             "tail -c +%d %s/%s | head -c 10 | cmp - %s/got",
             first, first + 9, (int)address.size_bytes, (const char *)address.data, folder,
             first + 1, folder, name, folder);
    gm_buf_fini(&address);
    return system(command) == 0;
}

Test(bucket, an_address_opens_one_file_for_a_while)
{
    const struct gm_folder folder = gm_folder_new();
    const char *const names[] = {"f-one", "f-two"};
    struct gm_error err = {.text = ""};
    struct gm_bucket *bucket = bucket_open("open");
    const uint64_t now_s = gm_clock_unix_s();
    file_put(folder.path, names[0], 3000);
    file_put(folder.path, names[1], 3000);
    cr_assert_eq(gm_bucket_files_transfer(bucket, GM_BUCKET_PUT, folder.path, names, 2, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_bucket_public_origin_set(bucket, getenv("AWS_ENDPOINT_URL"), &err), GM_OK, "%s",
                 err.text);
    cr_assert(presigned_url_works(bucket, folder.path, names[0], now_s, 0));
    cr_assert(presigned_url_works(bucket, folder.path, names[1], now_s, 2000));
    cr_assert_not(presigned_url_works(bucket, folder.path, names[0], now_s - 3600, 0),
                  "its time is over");
    static const char *const wrong[] = {"host",          "ftp://host", "https://",   "https://a/b",
                                        "https://u:p@a", "http://a b", "https://a?b"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(gm_bucket_public_origin_set(bucket, wrong[i], NULL), GM_USAGE, "%s", wrong[i]);
    gm_bucket_close(bucket);
    gm_folder_free(&folder);
}

static void open_refusal_expect(const char *url, enum gm_status wanted, const char *text)
{
    struct gm_bucket *bucket;
    struct gm_error err = {.text = ""};
    enum gm_status status = gm_bucket_open(url, &bucket, &err);
    if (status == GM_OK) {
        status = gm_bucket_list(bucket, object_count, &(struct sum){0}, &err);
        gm_bucket_close(bucket);
    }
    cr_assert_eq(status, wanted, "%s: %s", url, err.text);
    cr_assert_not_null(strstr(err.text, text), "%s", err.text);
}

Test(bucket, what_cannot_be_opened_is_named)
{
    open_refusal_expect("gradmill/blobs", GM_USAGE, "expected s3://");
    open_refusal_expect("s3://", GM_USAGE, "expected s3://");
    open_refusal_expect("s3://a b", GM_USAGE, "expected s3://");
    open_refusal_expect("s3://gradmill/a//b", GM_USAGE, "expected s3://");
    open_refusal_expect("s3://gradmill/a/../b", GM_USAGE, "expected s3://");
    open_refusal_expect("s3://nobody-s-bucket", GM_NOT_FOUND, "404");
    setenv("AWS_SECRET_ACCESS_KEY", "another", 1);
    open_refusal_expect("s3://gradmill", GM_REFUSED, "signature");
    unsetenv("AWS_SECRET_ACCESS_KEY");
    open_refusal_expect("s3://gradmill", GM_USAGE, "AWS_SECRET_ACCESS_KEY");
    setenv("AWS_SECRET_ACCESS_KEY", "another", 1);
    setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1", 1);
    open_refusal_expect("s3://gradmill", GM_IO, "127.0.0.1:1: ");
    setenv("AWS_ENDPOINT_URL", "ftp://127.0.0.1", 1);
    open_refusal_expect("s3://gradmill", GM_USAGE, "AWS_ENDPOINT_URL");
}
