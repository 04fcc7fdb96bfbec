/* Alarms and counters for monitoring. They are not stored; the code in broker/report/ owns them. */
#ifndef GM_BROKER_STATE_ALARMS_H
#define GM_BROKER_STATE_ALARMS_H

#include "roles/broker/state/jobs.h"

enum gm_alarm_kind {
    GM_ALARM_LOSS,     /* A job's loss has jumped. */
    GM_ALARM_SHARD,    /* An unaudited gradient is far from the others. */
    GM_ALARM_STALL,    /* A job has stopped making progress. */
    GM_ALARM_RATE,     /* a device got slower */
    GM_ALARM_LINE,     /* heartbeats take longer */
    GM_ALARM_CLOCK,    /* A worker's clock or the broker's has jumped. */
    GM_ALARM_CAPACITY, /* A device has proved less speed than before. */
    GM_ALARM_KINDS,
};

enum { GM_BROKER_ALARMS = 64, GM_BROKER_ALARM_SIZE = 256 };

/* The newest alarms (alarm.h). */
struct gm_broker_alarms {
    struct gm_broker_alarm {
        enum gm_alarm_kind kind;
        /* The key and the job are all zeros if the alarm concerns none. */
        struct gm_key_public key;
        struct gm_broker_id job;
        uint64_t unix_ms, mono_ms;
        char text[GM_BROKER_ALARM_SIZE];
    } newest[GM_BROKER_ALARMS]; /* A ring buffer. */
    uint64_t total, count[GM_ALARM_KINDS];
    /* apart_ms, the offset between the wall clock and the monotonic clock, has been measured. */
    bool looked;
    int64_t apart_ms;
};

/* Offsets that turn sums over the existing jobs into counters since this process started: the
   counts of deleted jobs, less the counts that the loaded jobs had at the start. */
struct gm_broker_counts {
    struct gm_broker_tally tally;
    uint64_t reissued, rewinds;
    /* The accepted results of untrusted workers. This and accepted_flops are totals, not
       offsets. */
    uint64_t accepted;
    double accepted_flops;
};

#endif
