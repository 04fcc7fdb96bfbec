/* A single-threaded HTTP server that imitates an S3 bucket's presigned URL. It serves one blob in
   ranges, and injects faults on request. */
#ifndef GM_TEST_WORKER_SHELF_H
#define GM_TEST_WORKER_SHELF_H

#include <pthread.h>
#include <stdatomic.h>

#include "foundations/base/bytes.h"

enum shelf_fault {
    SHELF_RIGHT,
    SHELF_REFUSES,
    SHELF_SENDS_ON, /* Redirects to another URL that has the blob. */
    SHELF_LIES,
    SHELF_CUTS,    /* Closes the connection halfway through the reply. */
    SHELF_IS_DEAF, /* Ignores the Range header, and sends the whole blob. */
    SHELF_FAULTS,
};

struct shelf {
    char url[96];
    struct gm_bytes blob; /* The blob to serve. Set it before the first request. */
    atomic_int fault;
    /* The number of all requests, and of those that followed a redirect. */
    atomic_uint asked, sent_on;
    atomic_bool told; /* A request has carried an Authorization or Cookie header. */
    int listener;
    pthread_t thread;
};

void fake_bucket_open(struct shelf *shelf);
void fake_bucket_close(struct shelf *shelf);

#endif
