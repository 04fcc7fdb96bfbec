/* A mirror of the broker's blobs in an S3 bucket. A standby on another machine follows it, and so
   has most of them at a failover. */
#ifndef GM_BROKER_SERVER_BLOBS_S3_MIRROR_H
#define GM_BROKER_SERVER_BLOBS_S3_MIRROR_H

#include "data/blob/blob_store.h"

struct gm_s3_mirror;

struct gm_s3_mirror_config {
    const char *url;    /* as in s3/bucket.h */
    const char *origin; /* where others reach the bucket (gm_bucket_presign), or NULL */
    const char *blobs;  /* their folder, which is made if need be */
    const char *proofs; /* of fraud: theirs, which is there; NULL: they are not seen to */
};
enum gm_status gm_s3_mirror_open(const struct gm_s3_mirror_config *config,
                                 struct gm_s3_mirror **out, struct gm_error *err) GM_MUST_USE;
void gm_s3_mirror_close(struct gm_s3_mirror *mirror); /* NULL is allowed */
/* Brings the folder what it lacks. What a broker elsewhere has removed since the last time goes.
   Nobody else uses the folder. */
enum gm_status gm_s3_mirror_pull(struct gm_s3_mirror *mirror, struct gm_error *err) GM_MUST_USE;
/* The same beside a running store: it removes nothing, and returns early once *stop is set. */
enum gm_status gm_s3_mirror_fetch(struct gm_s3_mirror *mirror, const atomic_bool *stop,
                                  struct gm_error *err) GM_MUST_USE;
/* From now on the bucket follows the store. After a pull; any thread. */
void gm_s3_mirror_follow(struct gm_s3_mirror *mirror, struct gm_blob_store *store);
/* Removes what the store has removed, and syncs fraud proofs (s3_fraud.h). Call it about every
   second, while the place is ours. */
enum gm_status gm_s3_mirror_settle(struct gm_s3_mirror *mirror, struct gm_error *err) GM_MUST_USE;
/* Appends where others can read a blob of the bucket's for a while: nothing, when they cannot. Any
   thread. */
void gm_s3_mirror_url(const struct gm_s3_mirror *mirror, const struct gm_hash *root,
                      uint64_t size_bytes, struct gm_buf *out);

#endif
