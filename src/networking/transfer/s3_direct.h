/* If large blobs are also in an S3 bucket, a worker downloads them from there, so that the broker's
   bandwidth is no limit. They are verified like any other download. A failure only causes a delay:
   the worker asks the broker instead, and does not try the bucket again for a while. */
#ifndef GM_TRANSFER_S3_DIRECT_H
#define GM_TRANSFER_S3_DIRECT_H

#include "foundations/base/status.h"

struct gm_s3_direct;

/* Creates the downloader. `brokers` has the brokers' addresses, as in gm_client_config. `tell`,
   which may be NULL, gets a message for the user when the bucket fails, and may be called from
   several threads. Nothing is loaded or connected until a broker names a bucket. */
enum gm_status gm_s3_direct_open(const char *brokers, void (*tell)(void *ctx, const char *text),
                                 void *tell_ctx, struct gm_s3_direct **out,
                                 struct gm_error *err) GM_MUST_USE;
/* No thread may still be using it. NULL is allowed. */
void gm_s3_direct_close(struct gm_s3_direct *bypass);

#endif
