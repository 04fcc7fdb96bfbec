/* Access to a store's records of requests that the broker has carried out (GM_ENTRY_REQUEST). */
#ifndef GM_BROKER_SERVER_STORE_REQUESTS_H
#define GM_BROKER_SERVER_STORE_REQUESTS_H

#include "roles/broker/broker.h"
#include "roles/broker/server/store/store.h"

/* Returns the callback with which a broker looks up these records, for its configuration. *store
   may be replaced between two events. */
struct gm_broker_requests gm_store_requests(struct gm_store **store);

/* Reads the raw bytes of the store's GM_ENTRY_REVISION, or zeros if it has none. */
enum gm_status gm_store_revision_read(struct gm_store *store,
                                      uint8_t out[static GM_BROKER_REQUEST_BYTES],
                                      struct gm_error *err) GM_MUST_USE;

/* Copies the records that were made while the ledger had from `first` to `end` entries. */
enum gm_status gm_store_requests_copy(struct gm_store *from, struct gm_store *to, uint64_t first,
                                      uint64_t end, struct gm_error *err) GM_MUST_USE;

#endif
