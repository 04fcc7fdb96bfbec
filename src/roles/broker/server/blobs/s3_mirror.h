/* A mirror of the broker's blobs in an S3 bucket. A standby on another machine follows it, and so
   has most of them at a failover. */
#ifndef GM_BROKER_SERVER_BLOBS_S3_MIRROR_H
#define GM_BROKER_SERVER_BLOBS_S3_MIRROR_H

#include "training/data/blob/blob_store.h"

struct gm_s3_mirror;

struct gm_s3_mirror_config {
    const char *url; /* The bucket's URL, in the form that s3/bucket.h describes. */
    /* The address at which clients reach the bucket (gm_bucket_public_origin_set), or NULL. */
    const char *origin;
    const char *blobs;  /* The local folder of blobs, which is created if necessary. */
    const char *proofs; /* The existing local folder of fraud proofs, or NULL not to mirror them. */
};
enum gm_status gm_s3_mirror_open(const struct gm_s3_mirror_config *config,
                                 struct gm_s3_mirror **out, struct gm_error *err) GM_MUST_USE;
void gm_s3_mirror_close(struct gm_s3_mirror *mirror); /* NULL is allowed */
/* Downloads the blobs that the local folder lacks, and deletes those that another broker has
   removed from the bucket since the last pull. Nobody else may use the folder meanwhile. */
enum gm_status gm_s3_mirror_pull(struct gm_s3_mirror *mirror, struct gm_error *err) GM_MUST_USE;
/* Downloads the missing blobs while a blob store is using the folder. Unlike a pull it deletes
   nothing, and it returns early once *stop is set. */
enum gm_status gm_s3_mirror_fetch(struct gm_s3_mirror *mirror, const atomic_bool *stop,
                                  struct gm_error *err) GM_MUST_USE;
/* Makes the bucket mirror the store's changes from now on. Call it after a pull, from any
   thread. */
void gm_s3_mirror_follow(struct gm_s3_mirror *mirror, struct gm_blob_store *store);
/* Deletes from the bucket what the store has removed, and syncs fraud proofs (s3_fraud.h). Call it
   about every second, but only while this broker is the active one. */
enum gm_status gm_s3_mirror_sync(struct gm_s3_mirror *mirror, struct gm_error *err) GM_MUST_USE;
/* Appends a temporary presigned URL for a blob in the bucket, or nothing if clients cannot reach
   the bucket. Any thread may call it. */
void gm_s3_mirror_url(const struct gm_s3_mirror *mirror, const struct gm_hash *root,
                      uint64_t size_bytes, struct gm_buf *out);

#endif
