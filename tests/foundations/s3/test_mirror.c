/* Tests how a broker mirrors its folder to a bucket, on a real S3 server that bucket.sh starts. A
   successor on another machine must find the files of its predecessors. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "gm_folder.h"
#include "roles/broker/server/blobs/s3_mirror.h"

struct broker {
    struct gm_folder folder;
    struct gm_s3_mirror *mirror;
};

static void broker_open(struct broker *broker)
{
    char url[256];
    struct gm_error err = {.text = ""};
    cr_assert_not_null(getenv("GM_BUCKET_URL"), "GM_BUCKET_URL names no bucket");
    snprintf(url, sizeof url, "%s-mirror/deeper/", getenv("GM_BUCKET_URL"));
    broker->folder = gm_folder_new();
    const struct gm_s3_mirror_config config = {.url = url,
                                               .blobs = gm_folder_path(&broker->folder, "blobs"),
                                               .proofs = gm_folder_path(&broker->folder, "fraud")};
    cr_assert_eq(gm_dir_make(config.proofs, 0700, NULL), GM_OK);
    cr_assert_eq(gm_s3_mirror_open(&config, &broker->mirror, &err), GM_OK, "%s", err.text);
}

static void mirror_flush(struct broker *broker)
{
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_s3_mirror_sync(broker->mirror, &err), GM_OK, "%s", err.text);
}

static void broker_close(struct broker *broker)
{
    gm_s3_mirror_close(broker->mirror);
    gm_folder_free(&broker->folder);
}

static bool has_file_with_text(const struct broker *broker, const char *name, const char *text)
{
    struct gm_buf found;
    gm_buf_init(&found, 100);
    const bool same = gm_file_read(gm_folder_path(&broker->folder, name), &found, NULL) == GM_OK &&
                      found.size_bytes == strlen(text) &&
                      memcmp(found.data, text, found.size_bytes) == 0;
    gm_buf_fini(&found);
    return same;
}

Test(mirror, who_follows_has_the_proofs_of_all_before)
{
    static struct broker first, second, third;
    broker_open(&first);
    gm_folder_write(&first.folder, "fraud/01.fraud", "one", 3);
    mirror_flush(&first);
    gm_folder_write(&first.folder, "fraud/02.fraud", "two", 3);
    gm_folder_write(&first.folder, "fraud/note", "no proof", 8);
    mirror_flush(&first);
    broker_close(&first);

    broker_open(&second);
    gm_folder_write(&second.folder, "fraud/03.fraud", "three", 5);
    mirror_flush(&second);
    cr_assert(has_file_with_text(&second, "fraud/01.fraud", "one") &&
              has_file_with_text(&second, "fraud/02.fraud", "two"));
    cr_assert_not(has_file_with_text(&second, "fraud/note", "no proof"));
    cr_assert_eq(gm_s3_mirror_pull(second.mirror, NULL), GM_OK);
    cr_assert_eq(gm_folder_files(gm_folder_path(&second.folder, "blobs"), 0), 0,
                 "they are no blobs");
    broker_close(&second);

    broker_open(&third);
    mirror_flush(&third);
    cr_assert(has_file_with_text(&third, "fraud/02.fraud", "two") &&
              has_file_with_text(&third, "fraud/03.fraud", "three"));
    broker_close(&third);
}
