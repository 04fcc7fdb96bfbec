/* What a broker knows of the other partitions of its market. broker/partitions.c owns it. */
#ifndef GM_BROKER_STATE_PARTITIONS_H
#define GM_BROKER_STATE_PARTITIONS_H

#include "broker/broker.h"

/* Another broker's of this market (broker/partitions.h). */
struct gm_broker_partition {
    uint64_t sent, gone; /* messages to it, and how many of these need not be kept any more */
    uint64_t seen;       /* messages from it */
    bool dirty;
    /* Of this process: its last notice, and who was sent there since. */
    struct gm_broker_notice notice;
    uint64_t members_sent; /* the number of the last message about members */
    uint64_t guests, guests_mono_ms;
};

/* Credits of a key that the others were asked for; of this process. */
enum { GM_BROKER_GATHERINGS = 64 };
struct gm_broker_gathering {
    struct gm_key_public key;
    uint64_t until_mono_ms; /* it is waited for, or its end is remembered; 0: there is none */
    uint32_t open;          /* answers that are still to come */
    uint64_t lacking_nano;  /* of what was asked for */
};

/* What a broker knows of all partitions. */
struct gm_broker_partitions {
    bool resumed; /* this process began from a ledger that was already in use */
    struct gm_broker_partition at[GM_BROKER_PARTITIONS_MAX]; /* by number, from 1 */
    struct gm_broker_gathering gatherings[GM_BROKER_GATHERINGS];
    struct gm_broker_wants {
        uint64_t workers, trusted; /* tasks without anybody who asks */
    } wants;                       /* when it was last looked */
};

#endif
