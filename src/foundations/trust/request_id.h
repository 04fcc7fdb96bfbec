/* The ids by which a broker recognizes a repeated request. Pure functions. */
#ifndef GM_TRUST_REQUEST_ID_H
#define GM_TRUST_REQUEST_ID_H

#include "foundations/trust/key.h"

enum { GM_REQUEST_ID_BYTES = 16 };

struct gm_request_id {
    uint8_t bytes[GM_REQUEST_ID_BYTES];
};

/* Derives a request id from a name that a user chose. Brokers store these ids, so the derivation
   must never change. */
struct gm_request_id gm_request_id_of_name(const char *name);

/* Derives a second id for a credit or debit that has a note. The broker records it too, so that a
   client can warn of a duplicate. Only the part of the note that fits a ledger entry counts. */
struct gm_request_id gm_request_id_of_note(const uint8_t account[static GM_KEY_SIZE], uint64_t nano,
                                           bool debit, struct gm_bytes note);

#endif
