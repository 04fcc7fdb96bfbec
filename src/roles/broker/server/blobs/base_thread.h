/* A thread that downloads published base models from the Hugging Face Hub and converts them to
   blobs. Buyers order a model, and poll for it, with the message BASE_ASK. */
#ifndef GM_BROKER_SERVER_BLOBS_BASE_THREAD_H
#define GM_BROKER_SERVER_BLOBS_BASE_THREAD_H

#include <pthread.h>

#include "networking/wire/meter.h"
#include "networking/wire/server.h"
#include "training/derive/derive.h"

enum { GM_BROKER_BASE_ORDERS = 32 };

struct gm_broker_base_order {
    enum { GM_BASE_FREE, GM_BASE_WAITS, GM_BASE_RUNS, GM_BASE_ENDED } state;
    struct gm_key_public key;
    bool anonymous;
    struct gm_hash manifest;
    uint64_t since_ms, asked_ms;
    uint64_t download_bytes, received_bytes;
    char waits[GM_WIRE_TEXT_MAX]; /* The reason why the download is waiting for the Hub, or "". */
    struct gm_error outcome;
};

struct gm_broker_bases {
    /* This lock guards the orders. No other lock is taken while it is held. */
    pthread_mutex_t lock;
    struct gm_broker_base_order orders[GM_BROKER_BASE_ORDERS];
    /* Only the download thread uses the members below. */
    struct gm_deriver deriver;
    struct gm_meter meter;
};

struct gm_broker_runner;
void gm_broker_base_serve(struct gm_broker_runner *runner, struct gm_request *request);
void *gm_broker_base_thread(void *runner);

#endif
