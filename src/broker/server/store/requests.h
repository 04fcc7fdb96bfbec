/* The records of requests (GM_ENTRY_REQUEST) in a store. */
#ifndef GM_BROKER_SERVER_STORE_REQUESTS_H
#define GM_BROKER_SERVER_STORE_REQUESTS_H

#include "broker/broker.h"
#include "broker/server/store/store.h"

/* For a broker's configuration. The store that `store` points to may be replaced between steps. */
struct gm_broker_requests gm_store_requests(struct gm_store **store);

/* The store's GM_ENTRY_REVISION as it is stored; zeros if it has none. */
enum gm_status gm_store_revision_read(struct gm_store *store,
                                      uint8_t out[static GM_BROKER_REQUEST_BYTES],
                                      struct gm_error *err) GM_MUST_USE;

/* Copies the records that were made while the ledger had from `first` to `end` entries. */
enum gm_status gm_store_requests_copy(struct gm_store *from, struct gm_store *to, uint64_t first,
                                      uint64_t end, struct gm_error *err) GM_MUST_USE;

#endif
