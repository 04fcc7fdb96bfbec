#include "roles/broker/server/blobs/s3_mirror.h"

#include <pthread.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/server/blobs/s3_fraud.h"
#include "training/data/blob/blob_folder.h"

enum {
    FILES_AT_ONCE = 64,
    LIFE_S = 900, /* A presigned URL is valid for this long, plus a second per MiB of the blob. */
};

struct gm_s3_mirror {
    struct gm_bucket *bucket;
    bool shared; /* Clients can download from the bucket directly. */
    char *folder;
    /* The proofs have their own bucket handle, but their requests also hold `work`. */
    struct gm_s3_fraud proofs;
    struct gm_file_names there; /* The sorted names that the bucket had at the last pull. */
    /* This lock allows one S3 request at a time, and is taken before `lock`. */
    pthread_mutex_t work;
    /* The unfinished uploads that a crashed broker left in the bucket were cleaned up. */
    bool tidied;
    pthread_mutex_t lock; /* This lock guards `gone`, and is never held across a wait. */
    struct gm_file_names gone;
};

/* ---- opening and closing ---- */

enum gm_status gm_s3_mirror_open(const struct gm_s3_mirror_config *config,
                                 struct gm_s3_mirror **out, struct gm_error *err)
{
    struct gm_s3_mirror *mirror = gm_mem_new(1, sizeof *mirror);
    if (mirror == NULL || (mirror->folder = gm_mem_copy_text(config->blobs)) == NULL) {
        gm_mem_free(mirror);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    (void)pthread_mutex_init(&mirror->work, NULL);
    (void)pthread_mutex_init(&mirror->lock, NULL);
    enum gm_status status = gm_blob_folder_make(config->blobs, err);
    if (status == GM_OK)
        status = gm_bucket_open(config->url, &mirror->bucket, err);
    mirror->shared = config->origin != NULL;
    if (status == GM_OK && mirror->shared)
        status = gm_bucket_public_origin_set(mirror->bucket, config->origin, err);
    if (status == GM_OK && config->proofs != NULL)
        status = gm_s3_fraud_proofs_open(&mirror->proofs, config->url, config->proofs, err);
    if (status != GM_OK) {
        gm_s3_mirror_close(mirror);
        return status;
    }
    *out = mirror;
    return GM_OK;
}

void gm_s3_mirror_close(struct gm_s3_mirror *mirror)
{
    if (mirror == NULL)
        return;
    gm_bucket_close(mirror->bucket);
    gm_s3_fraud_proofs_close(&mirror->proofs);
    (void)pthread_mutex_destroy(&mirror->work);
    (void)pthread_mutex_destroy(&mirror->lock);
    gm_mem_free(mirror->there.all);
    gm_mem_free(mirror->gone.all);
    gm_mem_free(mirror->folder);
    gm_mem_free(mirror);
}

/* ---- from the bucket ---- */

struct look {
    struct gm_s3_mirror *mirror;
    struct gm_file_names there, missing;
};

static enum gm_status object_compare_with_local(void *ctx, const char *name, uint64_t size_bytes,
                                                struct gm_error *err)
{
    struct look *look = ctx;
    struct gm_file_info info;
    char *path = gm_path_join(look->mirror->folder, name);
    enum gm_status status = path == NULL ? GM_NO_MEMORY : gm_file_names_add(&look->there, name);
    if (status == GM_OK &&
        (gm_path_info(path, &info, NULL) != GM_OK || info.size_bytes != size_bytes))
        status = gm_file_names_add(&look->missing, name);
    gm_mem_free(path);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "not enough memory");
}

static enum gm_status missing_files_download(const struct look *look, struct gm_error *err)
{
    const struct gm_file_names *missing = &look->missing;
    for (size_t i = 0; i < missing->count;) {
        const char *names[FILES_AT_ONCE];
        size_t count = 0;
        while (count < FILES_AT_ONCE && i < missing->count)
            names[count++] = missing->all[i++].text;
        GM_TRY(gm_bucket_files_transfer(look->mirror->bucket, GM_BUCKET_GET, look->mirror->folder,
                                        names, count, err));
    }
    return GM_OK;
}

/* Deletes the local files that have left the bucket since the last pull. A file that was never seen
   in the bucket stays, since it may be the only copy. */
static void removed_files_delete(struct look *look)
{
    const struct gm_file_names *before = &look->mirror->there;
    for (size_t i = 0; i < before->count; i++) {
        char *path = gm_file_names_have(&look->there, before->all[i].text)
                         ? NULL
                         : gm_path_join(look->mirror->folder, before->all[i].text);
        if (path != NULL)
            gm_path_discard(path);
        gm_mem_free(path);
    }
}

enum gm_status gm_s3_mirror_pull(struct gm_s3_mirror *mirror, struct gm_error *err)
{
    struct look look = {.mirror = mirror};
    enum gm_status status = gm_bucket_list(mirror->bucket, object_compare_with_local, &look, err);
    if (status == GM_OK)
        status = missing_files_download(&look, err);
    if (status == GM_OK) {
        gm_file_names_sort(&look.there);
        removed_files_delete(&look);
        gm_mem_free(mirror->there.all);
        mirror->there = look.there;
        look.there.all = NULL;
    }
    gm_mem_free(look.there.all);
    gm_mem_free(look.missing.all);
    return status;
}

/* Returns whether the store has removed this blob and its deletion from the bucket is pending. */
static bool is_deletion_pending(struct gm_s3_mirror *mirror, const char *name)
{
    bool gone = false;
    (void)pthread_mutex_lock(&mirror->lock);
    for (size_t i = 0; i < mirror->gone.count && !gone; i++)
        gone = strcmp(mirror->gone.all[i].text, name) == 0;
    (void)pthread_mutex_unlock(&mirror->lock);
    return gone;
}

enum gm_status gm_s3_mirror_fetch(struct gm_s3_mirror *mirror, const atomic_bool *stop,
                                  struct gm_error *err)
{
    struct look look = {.mirror = mirror};
    (void)pthread_mutex_lock(&mirror->work);
    enum gm_status status = gm_bucket_list(mirror->bucket, object_compare_with_local, &look, err);
    (void)pthread_mutex_unlock(&mirror->work);
    /* Blobs are fetched one at a time, so that other jobs' uploads get their turn. */
    for (size_t i = 0; i < look.missing.count && status == GM_OK && !atomic_load(stop); i++) {
        const char *name = look.missing.all[i].text;
        (void)pthread_mutex_lock(&mirror->work);
        if (!is_deletion_pending(mirror, name))
            status = gm_bucket_files_transfer(mirror->bucket, GM_BUCKET_GET, mirror->folder, &name,
                                              1, err);
        (void)pthread_mutex_unlock(&mirror->work);
    }
    gm_mem_free(look.there.all);
    gm_mem_free(look.missing.all);
    return status;
}

/* ---- to the bucket ---- */

static bool bucket_has(void *ctx, const char *name)
{
    const struct gm_s3_mirror *mirror = ctx;
    return gm_file_names_have(&mirror->there, name);
}

static void deletion_queue(void *ctx, const char *name)
{
    struct gm_s3_mirror *mirror = ctx;
    (void)pthread_mutex_lock(&mirror->lock);
    const enum gm_status status = gm_file_names_add(&mirror->gone, name);
    (void)pthread_mutex_unlock(&mirror->lock);
    if (status != GM_OK)
        return; /* Without memory the object stays in the bucket until a broker next opens it. */
}

/* Takes these names off the list of pending deletions, so that a blob which is uploaded again is
   not deleted afterwards. */
static void deletions_cancel(struct gm_s3_mirror *mirror, const char *const *names, size_t count)
{
    struct gm_file_names *gone = &mirror->gone;
    size_t kept = 0;
    (void)pthread_mutex_lock(&mirror->lock);
    for (size_t i = 0; i < gone->count; i++) {
        bool back = false;
        for (size_t j = 0; j < count; j++)
            back = back || strcmp(gone->all[i].text, names[j]) == 0;
        if (!back)
            gone->all[kept++] = gone->all[i];
    }
    gone->count = kept;
    (void)pthread_mutex_unlock(&mirror->lock);
}

static enum gm_status files_upload(void *ctx, const char *const *names, size_t count,
                                   struct gm_error *err)
{
    struct gm_s3_mirror *mirror = ctx;
    (void)pthread_mutex_lock(&mirror->work);
    deletions_cancel(mirror, names, count);
    enum gm_status status =
        gm_bucket_files_transfer(mirror->bucket, GM_BUCKET_PUT, mirror->folder, names, count, err);
    (void)pthread_mutex_unlock(&mirror->work);
    /* These failures may be temporary, so they are reported as GM_IO, which is retried. */
    return status == GM_REFUSED || status == GM_NOT_FOUND ? GM_IO : status;
}

void gm_s3_mirror_follow(struct gm_s3_mirror *mirror, struct gm_blob_store *store)
{
    const struct gm_blob_mirror follower = {mirror, bucket_has, files_upload, deletion_queue};
    gm_blob_store_mirror(store, &follower);
}

enum gm_status gm_s3_mirror_sync(struct gm_s3_mirror *mirror, struct gm_error *err)
{
    struct gm_file_name some[FILES_AT_ONCE];
    const char *names[FILES_AT_ONCE];
    size_t count = 0;
    (void)pthread_mutex_lock(&mirror->work);
    (void)pthread_mutex_lock(&mirror->lock);
    for (; count < FILES_AT_ONCE && count < mirror->gone.count; count++) {
        some[count] = mirror->gone.all[mirror->gone.count - 1 - count];
        names[count] = some[count].text;
    }
    (void)pthread_mutex_unlock(&mirror->lock);
    enum gm_status status =
        mirror->tidied ? GM_OK : gm_bucket_stale_uploads_abort(mirror->bucket, err);
    /* The cleanup is tried only once, since some S3 servers do not support it. */
    mirror->tidied = true;
    if (status == GM_OK)
        status = gm_bucket_files_transfer(mirror->bucket, GM_BUCKET_DROP, mirror->folder, names,
                                          count, err);
    if (status == GM_OK)
        deletions_cancel(mirror, names, count);
    if (status == GM_OK && mirror->proofs.bucket != NULL)
        status = gm_s3_fraud_sync(&mirror->proofs, err);
    (void)pthread_mutex_unlock(&mirror->work);
    return status;
}

/* ---- download URLs for clients ---- */

void gm_s3_mirror_url(const struct gm_s3_mirror *mirror, const struct gm_hash *root,
                      uint64_t size_bytes, struct gm_buf *out)
{
    char name[GM_HASH_HEX_SIZE];
    const uint64_t life_s = LIFE_S + (size_bytes >> 20);
    const size_t before_bytes = out->size_bytes;
    if (mirror->shared && gm_bucket_presigned_url(mirror->bucket, gm_hash_hex(name, root),
                                                  gm_clock_unix_s(), life_s, out) != GM_OK)
        out->size_bytes = before_bytes;
}
