/* A broker with its ports, folder and threads. */
#ifndef GM_BROKER_OFFICE_H
#define GM_BROKER_OFFICE_H

#include <pthread.h>

#include "broker/server/runner.h"
#include "person.h"

/* Numbers of people's keys; 1 is the broker's. */
enum { HOUSE = 2, WORKER = 3, REQUESTER = 4, STRANGER = 5 };

struct office {
    char folder[64];
    struct gm_key key;
    struct gm_key house_key;
    struct gm_broker_runner *runner;
    pthread_t thread;
    uint16_t port;
    enum gm_broker_access access; /* from the next office_open on */
    enum gm_status ended;         /* once it is closed */
    struct gm_error err;
};

/* In a new folder. Each asserts that all goes well. */
void office_init(struct office *office);
void office_fini(struct office *office);
/* The same folder again, after office_close. */
void office_open(struct office *office);
void office_close(struct office *office);
/* How many files it removes. */
size_t folder_clear(const char *folder);

/* A small job, one of whose files has several pieces. */
void office_lab(struct gm_lab *lab);
void office_bring(struct gm_person *person, struct gm_lab *lab);
/* Returns when the hour of every staged blob has ended. */
void office_stages_end(struct gm_broker_runner *runner);
/* Brings all files and submits; the job's id. */
void office_submit(struct gm_person *person, struct gm_lab *lab, uint8_t job[GM_ID_BYTES]);
/* One lease from the question to the verdict. */
uint64_t office_work(struct gm_person *person, const struct gm_lab *lab, uint8_t request);
/* Its state. */
uint64_t office_job(struct gm_person *person, const uint8_t job[GM_ID_BYTES], uint64_t *step);

#endif
