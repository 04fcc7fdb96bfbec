/* A test fixture ("office") that runs a real broker, with its ports, folder and threads. */
#ifndef GM_BROKER_OFFICE_H
#define GM_BROKER_OFFICE_H

#include <pthread.h>

#include "person.h"
#include "roles/broker/server/runner.h"

/* Each participant's key is derived from its number. 1 is the broker, and HOUSE is a trusted
   worker. */
enum { HOUSE = 2, WORKER = 3, REQUESTER = 4, STRANGER = 5 };

struct office {
    char folder[64];
    struct gm_key key;
    struct gm_key house_key;
    struct gm_broker_runner *runner;
    pthread_t thread;
    uint16_t port;
    enum gm_broker_access access; /* takes effect at the next office_open */
    enum gm_status ended;         /* the broker's exit status, valid after office_close */
    struct gm_error err;
};

/* office_init starts a broker in a new folder, and office_fini stops it and removes the folder. Any
   error fails the test. */
void office_init(struct office *office);
void office_fini(struct office *office);
/* Restarts the broker in the same folder, after office_close. */
void office_open(struct office *office);
void office_close(struct office *office);
/* Removes a folder and its files, and returns the number of files removed. */
size_t folder_clear(const char *folder);

/* Builds a small test job, one of whose files is large enough to be uploaded in several pieces. */
void office_lab(struct gm_lab *lab);
void office_files_upload(struct gm_person *person, struct gm_lab *lab);
/* Expires all staged blobs at once instead of after an hour, and waits until the broker has
   released them. */
void office_stages_end(struct gm_broker_runner *runner);
/* Uploads all of the job's files, submits it, and stores its id in `job`. */
void office_submit(struct gm_person *person, struct gm_lab *lab, uint8_t job[GM_ID_BYTES]);
/* Leases one task, computes and delivers it, and returns the broker's verdict. */
uint64_t office_work(struct gm_person *person, const struct gm_lab *lab, uint8_t request);
/* Returns the job's state, and stores its current step in `step`. */
uint64_t office_job(struct gm_person *person, const uint8_t job[GM_ID_BYTES], uint64_t *step);

#endif
