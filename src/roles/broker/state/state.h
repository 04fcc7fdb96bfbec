/* The whole state of a broker, put together from the headers beside this one.

   Each object that is stored has a mark (mark.h), or a `dirty` bit where there are few; the end of
   a step writes those that are set, once each (flush.c). Times called mono_ms are of this process
   only and are rebuilt at load. */
#ifndef GM_BROKER_STATE_STATE_H
#define GM_BROKER_STATE_STATE_H

#include "roles/broker/broker.h"
#include "roles/broker/state/accounts.h"
#include "roles/broker/state/buyers.h"
#include "roles/broker/state/checks/alarms.h"
#include "roles/broker/state/job_index.h"
#include "roles/broker/state/jobs.h"
#include "roles/broker/state/leases.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/partitions.h"
#include "roles/broker/state/uploads.h"
#include "roles/broker/state/workers.h"

struct gm_broker {
    struct gm_broker_config config; /* as the terms have it */
    struct gm_broker_config wanted; /* as it was started */
    struct gm_broker_config stored; /* only its kept options (options.h) */
    struct gm_broker_text draft;    /* kept terms that were never announced (billing/terms.h) */
    uint64_t promised_unix_ms;      /* Terms hold until then, by a notice that was shortened. */
    struct gm_key_public operators[GM_TERMS_OPERATORS_MAX];     /* of kept terms */
    char wanted_currency[GM_TERMS_CURRENCY_SIZE];               /* of kept terms */
    char currency[sizeof(((struct gm_terms *)NULL)->currency)]; /* of the terms that hold */
    struct gm_hash audience;                                    /* thumbprint of the broker's key */

    struct gm_broker_job **jobs; /* by number */
    size_t job_count, job_capacity;
    struct gm_broker_job_index index;
    struct gm_broker_buyers buyers;
    struct gm_broker_lease **leases; /* sorted by id */
    struct gm_broker_lease **by_key; /* the same, sorted by key, id */
    size_t lease_count, lease_capacity, by_key_capacity;
    struct gm_broker_worker **workers; /* sorted by key */
    size_t worker_count, worker_capacity;
    struct gm_broker_roster roster;
    struct gm_broker_staged **staged; /* sorted by key, root */
    size_t staged_count, staged_capacity;
    struct gm_broker_peer **peers; /* sorted by key */
    size_t peer_count, peer_capacity;
    size_t peers_trim_at;              /* so many: it is time to forget those who are gone */
    struct gm_broker_device **devices; /* sorted by key, slot (devices.h) */
    size_t device_count, device_capacity;
    struct gm_broker_ledger ledger;
    struct gm_broker_dispute_record *disputes; /* segment/dispute_records.h */
    size_t dispute_count, dispute_capacity;
    struct gm_broker_restored {
        bool pending;
        uint64_t next;
    } restored;                      /* GM_ENTRY_RESTORED */
    struct gm_broker_parked *parked; /* in order of arrival */
    size_t parked_count, parked_capacity;
    size_t parked_serial;          /* the next one */
    size_t parked_turn;            /* counts the events at which they were tried in turns */
    char paused[GM_WIRE_TEXT_MAX]; /* why; empty: not */
    struct gm_broker_partitions partitions;
    struct gm_broker_migration *migration; /* until the first step; NULL: none is due (migrate.h) */
    bool reconciled;                       /* jobs agree with the ledger and the bans */
    struct gm_broker_missing missing;
    struct gm_broker_absence {
        uint64_t from_mono_ms, until_mono_ms; /* the latest excused span; zeros: none */
        uint64_t suspended_ms;                /* as the last event's time had it */
    } absence;                                /* absence.h */
    struct gm_broker_alarms alarms;
    struct gm_broker_counts counts;
    struct gm_broker_uploads uploads;
    struct gm_broker_allowance {
        uint64_t bytes, mono_ms; /* used, as of then */
    } bases_sent, bases_fetched; /* devices/base_allowance.h */
    uint64_t offers_serial;      /* counts changes of what slots offer */
    uint64_t loaded_mono_ms;
    uint64_t attendance_mono_ms; /* when the connected keys were last sampled */
    uint64_t evicted_mono_ms;    /* when a job was last removed to make room */
    bool checks_wanted;          /* some answer may wait for its check */
    uint64_t house_mono_ms;      /* when a house worker was heard last, or this process began */

    /* Of the step that runs. */
    const struct gm_broker_event *event;
    struct gm_broker_out *out;
    struct gm_broker_marks marks;
    uint64_t drawn; /* values taken from the event's randomness */
};

static inline struct gm_broker_fees gm_broker_fees_of(const struct gm_broker_config *terms)
{
    return (struct gm_broker_fees){.known = true,
                                   .fee_ppm = terms->fee_ppm,
                                   .burn_ppm = terms->burn_ppm,
                                   .stake_ppm = terms->stake_ppm,
                                   .demand_ppm = terms->demand_ppm,
                                   .base_price = terms->price};
}

struct gm_broker_job_list {
    struct gm_broker_job *const *at;
    size_t count;
};

/* The jobs among which work is sought for the request. */
static inline struct gm_broker_job_list gm_broker_jobs_asked(const struct gm_broker *broker,
                                                             const struct gm_broker_parked *request)
{
    return request->only != NULL
               ? (struct gm_broker_job_list){&request->only, 1}
               : (struct gm_broker_job_list){broker->index.active, broker->index.active_count};
}

#endif
