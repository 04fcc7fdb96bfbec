/* What broker, workers and requesters say to each other, inside a session (wire/session_table.h).
   Encoding: strict deterministic CBOR, a map with integer keys; key 0 is the message's number.
   Views (struct gm_bytes) of a decoded message point into the bytes it was decoded from. */
#ifndef GM_MESSAGE_MESSAGE_H
#define GM_MESSAGE_MESSAGE_H

#include <stdbool.h>

#include "networking/message/billing.h"
#include "networking/message/blob.h"
#include "networking/message/earnings.h"
#include "networking/message/job.h"
#include "networking/message/member.h"
#include "networking/message/share.h"
#include "networking/message/worker.h"

enum gm_message_type {
#define GM_MESSAGE(number, NAME, name) GM_MESSAGE_##NAME = (number),
#include "networking/message/message.def"
#undef GM_MESSAGE
};

struct gm_msg_error {
    uint64_t status; /* enum gm_status */
    struct gm_bytes text;
    uint64_t retry_ms; /* 0: do not try again */
    uint64_t reason;   /* enum gm_reason */
};
struct gm_msg_ok {
    char unused;
};
struct gm_msg_unnumbered {
    uint64_t echo;
};
struct gm_msg_protocol {
    uint64_t number;
};
struct gm_msg_welcome {
    struct gm_bytes brokers;             /* addresses with commas between them */
    uint64_t partition, partition_count; /* which is the broker's own, of how many */
};

struct gm_message {
    enum gm_message_type type;
    union {
#define GM_MESSAGE(number, NAME, name) struct gm_msg_##name name;
#include "networking/message/message.def"
#undef GM_MESSAGE
    };
};

const char *gm_message_name(uint64_t type); /* "lease_ask"; "?" for none */
/* As much of the text as a TEXT field takes: cut at its bound, or before what is not UTF-8, as a
   file's name may hold it. A view. */
struct gm_bytes gm_message_text(const char *text);

/* Appends the message's bytes. */
enum gm_status gm_message_encode(const struct gm_message *message, struct gm_buf *out) GM_MUST_USE;
/* Strict; every length is checked against the field's bound. */
enum gm_status gm_message_decode(struct gm_bytes bytes, struct gm_message *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
