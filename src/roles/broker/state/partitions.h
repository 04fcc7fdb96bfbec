/* What a broker knows of the other partitions of its market. broker/partitions.c owns it. */
#ifndef GM_BROKER_STATE_PARTITIONS_H
#define GM_BROKER_STATE_PARTITIONS_H

#include "roles/broker/broker.h"

/* What this broker knows of one other partition, which another broker runs
   (broker/partitions.h). */
struct gm_broker_partition {
    /* The messages sent to the partition, and how many of them need not be kept any more. */
    uint64_t sent, gone;
    uint64_t seen; /* The number of messages received from the partition. */
    bool dirty;
    /* The members below are not stored: the partition's last status notice, and the workers that
       were redirected to it since. */
    struct gm_broker_notice notice;
    /* The sequence number of the last membership message sent to the partition. */
    uint64_t members_sent;
    uint64_t guests, guests_mono_ms;
};

/* Tracks a request to the other partitions for a key's credits. It is not stored. */
enum { GM_BROKER_GATHERINGS = 64 };
struct gm_broker_gathering {
    struct gm_key_public key;
    /* Until then the answers are awaited, or the outcome is remembered. 0 marks an unused entry. */
    uint64_t until_mono_ms;
    uint32_t open;         /* answers that are still to come */
    uint64_t lacking_nano; /* The part of the requested credits that has not arrived. */
};

/* What a broker knows of all partitions. */
struct gm_broker_partitions {
    bool resumed; /* this process began from a ledger that was already in use */
    struct gm_broker_partition at[GM_BROKER_PARTITIONS_MAX]; /* Partition n is at index n - 1. */
    struct gm_broker_gathering gatherings[GM_BROKER_GATHERINGS];
    struct gm_broker_wants {
        /* Ready tasks that no waiting worker can take, for ordinary and for trusted workers. */
        uint64_t workers, trusted;
    } wants; /* The unmet demand as of the last check. */
};

#endif
