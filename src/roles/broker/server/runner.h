/* A broker at work: carries out what gm_broker_step decides, with a port, a folder and threads.

   One thread, the caller of gm_broker_runner_run, takes up to 64 requests at once, steps, stores
   all of it in one transaction, and then answers. It waits for no blob: another one sees that those
   which a request counts on are on the disk first, and removes what nobody needs. Who only asks how
   jobs stand is answered by a third. A few others serve the blob port; they ask the broker's
   questions under its lock and read and write blobs beside it. One more checks answers to
   challenges; what it proves wrong is kept in FOLDER/fraud. */
#ifndef GM_BROKER_SERVER_RUNNER_H
#define GM_BROKER_SERVER_RUNNER_H

#include <stdatomic.h>

#include "foundations/base/log.h"
#include "roles/broker/broker.h"

struct gm_broker_runner_config {
    struct gm_broker_config rules; /* key and house outlive the runner; blobs are the runner's */
    const char *address;           /* "tcp://host:port" */
    const char *brokers;           /* that stand in for this one, as others reach them, or NULL */
    const char *folder;            /* state.db, blobs/, fraud/; made if need be */
    const char *store_url;         /* in the place of state.db (store.h); NULL: that file */
    const char *blobs_url;         /* of a bucket that has the blobs, too; NULL: none does */
    const char *blobs_at;    /* where others reach that bucket, "https://HOST"; NULL: nowhere */
    bool standby;            /* waits until no other broker is at work on the store */
    const char *log_folder;  /* of the public log and the ledger's second copy, if there is a
                                price; NULL: log/ in the folder */
    uint64_t disk_bytes_max; /* of blobs; 0: no limit */
    const char *hub;         /* the endpoint from which bases are fetched; NULL: none */
    uint64_t download_bytes_per_s; /* from there; 0: no limit */
    const char *http_address; /* of the status page (http/server/http.h); NULL: there is none */
    bool public_log;          /* /log/ needs no token */
    bool public_page;         /* nor does the page for providers */
    /* That page gives this address for the broker, or `address` if it is NULL. */
    const char *public_address;
    const char *http_token; /* Clients of that page must send it. */
    size_t files_max;       /* that this process may have open; 0: no limit */
    const struct gm_log *log;
    const atomic_bool *stop; /* ends the wait of gm_broker_runner_new; NULL: nothing does */
};

struct gm_broker_runner;

/* Opens the folder, rebuilds the broker, and listens. Waits as long as what is stored cannot be
   read for want of descriptors or memory, or because the disk fails. GM_CANCELLED: `stop` was set.
 */
enum gm_status gm_broker_runner_new(const struct gm_broker_runner_config *config,
                                    struct gm_broker_runner **out,
                                    struct gm_error *err) GM_MUST_USE;
/* The control port, when the address left it open. */
uint16_t gm_broker_runner_port(const struct gm_broker_runner *runner);
/* Where the status page is; NULL: nowhere. */
const char *gm_broker_runner_url(const struct gm_broker_runner *runner);
/* Blocks until stopped (GM_OK), until the folder can no longer be used, or until the broker finds a
   rule of its own broken (GM_INTERNAL). */
enum gm_status gm_broker_runner_run(struct gm_broker_runner *runner,
                                    struct gm_error *err) GM_MUST_USE;
/* From any thread, not from a signal handler. */
void gm_broker_runner_stop(struct gm_broker_runner *runner);
/* Says that workers cannot reach the broker, so that the next GM_BROKER_RETURN_MS count against
   none of them. From any thread. */
void gm_broker_runner_excuse(struct gm_broker_runner *runner);
void gm_broker_runner_free(struct gm_broker_runner *runner); /* after run; NULL is allowed */

#endif
