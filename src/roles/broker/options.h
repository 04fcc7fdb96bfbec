/* The options that a broker keeps over a restart unless they are given again: its terms, and how
   much it stores for how long. Both are part of the ledger, so standbys and restored backups have
   them too. */
#ifndef GM_BROKER_OPTIONS_H
#define GM_BROKER_OPTIONS_H

#include "roles/broker/state/state.h"

struct gm_cbor_reader;
enum gm_status gm_broker_options_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
/* Gives the options that were not given their stored values, once all entries are loaded. */
enum gm_status gm_broker_options_restore(struct gm_broker *broker,
                                         struct gm_error *err) GM_MUST_USE;
/* Stores the options that this start has changed. Terms with a price are stored when they are
 * announced. */
enum gm_status gm_broker_options_store(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_options_snapshot(const struct gm_broker *broker,
                                          struct gm_broker_out *out) GM_MUST_USE;

#endif
