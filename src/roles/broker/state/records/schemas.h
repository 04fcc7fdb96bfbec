/* The stored form of the broker's objects (trust/cbor/schema.h). Each table describes the value of
   a store entry, whose key codec.h makes. Once a CBOR key or array position has been released, its
   meaning must not change. */
#ifndef GM_BROKER_STATE_SCHEMAS_H
#define GM_BROKER_STATE_SCHEMAS_H

#include "foundations/trust/cbor/schema.h"

extern const struct gm_schema_field gm_broker_job_fields[], gm_broker_tally_fields[],
    gm_broker_kept_fields[], gm_broker_task_fields[], gm_broker_past_fields[],
    gm_broker_lease_fields[], gm_broker_lease_last_fields[], gm_broker_fees_fields[],
    gm_broker_worker_fields[], gm_broker_staged_fields[], gm_broker_account_fields[],
    gm_broker_lot_fields[], gm_broker_debt_fields[], gm_broker_order_fields[],
    gm_broker_book_fields[], gm_broker_partition_fields[],
    gm_broker_bytes_fields[]; /* This table encodes a bare struct gm_bytes. */

/* The CBOR keys of extra data that follows a table's fields in the same map. */
enum {
    GM_BROKER_LEASE_SEGMENT_KEY = 38,
    /* The key of the first operator's signature. The others follow consecutively. */
    GM_BROKER_BOOK_ASSENT_KEY = 64,
};

/* The field type of a struct gm_broker_text. Its size must be a multiple of the field's
   `element_bytes`, if that is set. */
extern const struct gm_schema_type gm_broker_blob_type;

struct gm_broker_lease;
struct gm_broker_book;
void gm_broker_lease_encode(const struct gm_broker_lease *lease, struct gm_buf *out);
void gm_broker_book_encode(const struct gm_broker_book *book, struct gm_buf *out);

#endif
