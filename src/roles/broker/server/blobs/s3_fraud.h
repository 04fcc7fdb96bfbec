/* Copies of fraud proofs in an S3 bucket, so that they survive a failover. Nothing removes them.
   Internal to this folder. */
#ifndef GM_BROKER_SERVER_BLOBS_S3_FRAUD_H
#define GM_BROKER_SERVER_BLOBS_S3_FRAUD_H

#include "foundations/s3/bucket.h"
#include "roles/broker/server/backup/file_names.h"

struct gm_s3_fraud {
    struct gm_bucket *bucket;
    char *folder;
    struct gm_file_names there; /* The sorted names of the proofs that are in the bucket. */
    bool looked;
};

/* `url` is where the bucket keeps the blobs, and the proofs go in its subfolder "fraud". Call
   gm_s3_fraud_proofs_close afterwards, even if this fails. */
enum gm_status gm_s3_fraud_proofs_open(struct gm_s3_fraud *proofs, const char *url,
                                       const char *folder, struct gm_error *err) GM_MUST_USE;
void gm_s3_fraud_proofs_close(struct gm_s3_fraud *proofs); /* The struct may be all zeros. */
/* Uploads the local folder's new proofs to the bucket. The first call also downloads the proofs
   that other brokers have put there. */
enum gm_status gm_s3_fraud_sync(struct gm_s3_fraud *proofs, struct gm_error *err) GM_MUST_USE;

#endif
