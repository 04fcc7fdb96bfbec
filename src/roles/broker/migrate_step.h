/* The steps of a migration (migrate.h). To add one, raise GM_STORE_VERSION by two, write its file,
   and append it to the table in migrate.c. Internal to this folder. */
#ifndef GM_BROKER_MIGRATE_STEP_H
#define GM_BROKER_MIGRATE_STEP_H

#include "roles/broker/migrate.h"
#include "roles/broker/state/state.h"

struct gm_broker_migration {
    struct gm_broker_format from;
    bool has_entries;
    struct gm_broker_out rewritten; /* The entries that the steps have replaced or dropped. */
    /* The leases of segments that were audited without a limit on planning (migrate_19.c). */
    struct gm_broker_id *unbounded;
    size_t unbounded_count, unbounded_capacity;
};

/* A step must leave alone what is already up to date, because a restore may mix the entries of two
   versions. Any function may be NULL. */
struct gm_broker_migration_step {
    uint64_t version; /* The step runs on stores below this version. */
    /* Sees every entry before it is loaded, and may replace or drop it. */
    enum gm_status (*rewrite)(struct gm_broker *broker, struct gm_entry *entry,
                              struct gm_error *err);
    /* Changes the loaded broker, with the same means as any event. */
    enum gm_status (*repair)(struct gm_broker *broker);
    /* Does the same before a restore is reconciled, and so before any credits move. */
    enum gm_status (*prepare)(struct gm_broker *broker);
};

/* These change the entry for the later steps, for the broker that loads it, and for the store. */
enum gm_status gm_broker_migration_replace(struct gm_broker *broker, struct gm_entry *entry,
                                           const struct gm_buf *value) GM_MUST_USE;
enum gm_status gm_broker_migration_drop(struct gm_broker *broker,
                                        struct gm_entry *entry) GM_MUST_USE;

extern const struct gm_broker_migration_step gm_broker_migration_19, gm_broker_migration_21;

/* Releases the workers from all that they owe the broker, since a change of the protocol locks them
   out until their owners have upgraded. */
enum gm_status gm_broker_protocol_change(struct gm_broker *broker) GM_MUST_USE;

#endif
