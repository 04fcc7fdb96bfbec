/* Brings a stored broker up to date: its entries to GM_STORE_VERSION, and its open work to
   gm_protocol. The rest of the broker knows only today's entries.

   Entries are rewritten in memory while they are loaded, so a store that is only inspected stays as
   it is. The broker's first step then stores them, together with the two numbers. A step is one
   transaction, so a store is always wholly old or wholly new. The migration waits for that step
   because it may move credits, which is safe only once a restore has been reconciled. */
#ifndef GM_BROKER_MIGRATE_H
#define GM_BROKER_MIGRATE_H

#include "roles/broker/broker.h"

/* What a store says about itself, in GM_ENTRY_VERSION and GM_ENTRY_PROTOCOL. A number is 0 if its
   entry is absent, as both are in a new store and in those of versions 3 to 18. */
struct gm_broker_format {
    uint64_t version, protocol;
};

/* Tells a new broker the format of the entries that it is about to load. A broker that is not told
   takes them for today's. */
enum gm_status gm_broker_migration_prepare(struct gm_broker *broker, struct gm_broker_format format,
                                           struct gm_error *err) GM_MUST_USE;
/* Works like gm_broker_load, for an entry in that format. */
enum gm_status gm_broker_migration_load(struct gm_broker *broker, const struct gm_entry *entry,
                                        struct gm_error *err) GM_MUST_USE;

/* The broker's first step calls these two, before and after it reconciles jobs with the ledger. */
enum gm_status gm_broker_migration_begin(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_migration_finish(struct gm_broker *broker) GM_MUST_USE;
void gm_broker_migration_free(struct gm_broker *broker);

#endif
