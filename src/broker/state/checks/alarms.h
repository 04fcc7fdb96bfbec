/* Alarms and counters for monitoring. They are not stored; the code in broker/report/ owns them. */
#ifndef GM_BROKER_STATE_ALARMS_H
#define GM_BROKER_STATE_ALARMS_H

#include "broker/state/jobs.h"

enum gm_alarm_kind {
    GM_ALARM_LOSS,     /* of a job jumped */
    GM_ALARM_SHARD,    /* a result that nobody checks is far from the others */
    GM_ALARM_STALL,    /* a job makes no steps */
    GM_ALARM_RATE,     /* a device got slower */
    GM_ALARM_LINE,     /* heartbeats take longer */
    GM_ALARM_CLOCK,    /* jumped */
    GM_ALARM_CAPACITY, /* a device proved less than before */
    GM_ALARM_KINDS,
};

enum { GM_BROKER_ALARMS = 64, GM_BROKER_ALARM_SIZE = 256 };

/* The newest alarms (alarm.h). */
struct gm_broker_alarms {
    struct gm_broker_alarm {
        enum gm_alarm_kind kind;
        struct gm_key_public key; /* all zero: of no key; likewise the job */
        struct gm_broker_id job;
        uint64_t unix_ms, mono_ms;
        char text[GM_BROKER_ALARM_SIZE];
    } newest[GM_BROKER_ALARMS]; /* round and round */
    uint64_t total, count[GM_ALARM_KINDS];
    bool looked; /* at the clocks, which were so far apart */
    int64_t apart_ms;
};

/* Of jobs, as counters that begin with this process: what jobs that are gone had counted, less what
   the others had when it began. */
struct gm_broker_counts {
    struct gm_broker_tally tally;
    uint64_t reissued, rewinds;
    uint64_t accepted; /* results of untrusted workers; this and the next are whole */
    double accepted_flops;
};

#endif
