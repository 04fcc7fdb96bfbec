/* A client that keeps a bucket open, for test_faults.py: bucket_client URL FOLDER [ORIGIN]. It
   reads commands (list, tidy, address NAME, and put, get or drop with names), and answers each with
   its output and a line "= STATUS MESSAGE". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/s3/bucket.h"

enum { NAMES_MAX = 64, PART_BYTES = 5 << 20 };

static enum gm_status object_print(void *ctx, const char *name, uint64_t size_bytes,
                                   struct gm_error *err)
{
    (void)ctx, (void)err;
    printf("%s %" PRIu64 "\n", name, size_bytes);
    return GM_OK;
}

static enum gm_status address_print(const struct gm_bucket *bucket, const char *name)
{
    struct gm_buf url;
    gm_buf_init(&url, SIZE_MAX);
    const enum gm_status status =
        gm_bucket_presigned_url(bucket, name, gm_clock_unix_s(), 600, &url);
    if (status == GM_OK)
        printf("%.*s\n", (int)url.size_bytes, (const char *)url.data);
    gm_buf_fini(&url);
    return status;
}

static enum gm_status command_run(struct gm_bucket *bucket, const char *folder, char *line,
                                  struct gm_error *err)
{
    const char *verb = strsep(&line, " \n"), *names[NAMES_MAX] = {""};
    size_t count = 0;
    while (line != NULL && *line != '\0' && count < NAMES_MAX)
        names[count++] = strsep(&line, " \n");
    if (strcmp(verb, "list") == 0)
        return gm_bucket_list(bucket, object_print, NULL, err);
    if (strcmp(verb, "tidy") == 0)
        return gm_bucket_stale_uploads_abort(bucket, err);
    if (strcmp(verb, "address") == 0)
        return address_print(bucket, names[0]);
    const enum gm_bucket_act act = strcmp(verb, "put") == 0   ? GM_BUCKET_PUT
                                   : strcmp(verb, "get") == 0 ? GM_BUCKET_GET
                                                              : GM_BUCKET_DROP;
    return gm_bucket_files_transfer(bucket, act, folder, names, count, err);
}

static void status_print(enum gm_status status, const struct gm_error *err)
{
    printf("= %s %s\n", gm_status_name(status), status == GM_OK ? "" : err->text);
    (void)fflush(stdout);
}

int main(int argc, char **argv)
{
    char line[4096];
    struct gm_bucket *bucket = NULL;
    struct gm_error err = {.text = ""};
    if (argc < 3)
        return 2;
    enum gm_status status = gm_bucket_open(argv[1], &bucket, &err);
    if (status == GM_OK && argc > 3)
        status = gm_bucket_public_origin_set(bucket, argv[3], &err);
    status_print(status, &err);
    if (status == GM_OK)
        gm_bucket_multipart_sizes_set(bucket, PART_BYTES, PART_BYTES);
    const char *stall_s = getenv("GM_STALL_S");
    if (status == GM_OK && stall_s != NULL)
        gm_bucket_stall_timeout_set(bucket, (unsigned)strtoul(stall_s, NULL, 10));
    while (status == GM_OK && fgets(line, sizeof line, stdin) != NULL)
        status_print(command_run(bucket, argv[2], line, &err), &err);
    gm_bucket_close(bucket);
    return 0;
}
