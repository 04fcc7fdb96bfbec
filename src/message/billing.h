/* The messages about terms, credits, budgets and payouts. */
#ifndef GM_MESSAGE_BILLING_H
#define GM_MESSAGE_BILLING_H

#include "message/limits.h"

/* Credits travel in units of 10^-9. A price is for what one TFLOPS does in an hour. */
enum { GM_REDO_PPM = 200000 }; /* usually */
#define GM_CREDIT_NANO UINT64_C(1000000000)
enum { GM_CREDITS_HELP_MAX = 256 };
struct gm_msg_terms_ask {
    char unused;
};
struct gm_msg_terms {
    uint64_t price;              /* 0: nothing is paid here */
    uint64_t fee_ppm;            /* of what workers earn */
    struct gm_bytes currency;    /* text: what the operator calls a credit */
    uint64_t partition;          /* where there is most room for a job; 0: here */
    struct gm_bytes help;        /* text: how to get credits; empty: the operator has not said */
    struct gm_bytes token, next; /* signed terms that hold, and that are announced; or empty */
};
struct gm_msg_supply_ask {
    uint64_t profile;               /* of the job's gradients: enum gm_profile */
    uint64_t memory_bytes;          /* untrusted devices with less are only counted */
    uint8_t program[GM_ROOT_BYTES]; /* of the gradients, as a device may have been timed on it */
    struct gm_bytes workers;        /* as in SUBMIT */
    uint64_t disk_bytes;            /* devices whose worker can hold less are only counted */
};
/* A row of SUPPLY: these numbers, little endian, then a set of operations as in LEASE_ASK. */
enum gm_supply_column {
    GM_SUPPLY_OWNER, /* the same for the devices of one key */
    GM_SUPPLY_TRUSTED,
    GM_SUPPLY_FEATURES,
    GM_SUPPLY_PROFILES, /* from GM_SUPPLY_NATIVE_SHIFT on, 1 + `native` as in HELLO; 0: not said */
    GM_SUPPLY_MEMORY_BYTES,
    GM_SUPPLY_HOST_BYTES,
    GM_SUPPLY_SEGMENT_BYTES,
    GM_SUPPLY_PRICE_MIN,
    GM_SUPPLY_FLOPS_PER_S,
    GM_SUPPLY_UP_BYTES_PER_S, /* 0: not measured; UINT64_MAX: fast */
    GM_SUPPLY_VERIFIED_FLOPS,
    GM_SUPPLY_COLUMNS,
};
enum { GM_SUPPLY_ROW_BYTES = 8 * GM_SUPPLY_COLUMNS + GM_OPERATIONS_BYTES, GM_SUPPLY_ROWS = 256 };
enum { GM_SUPPLY_NATIVE_SHIFT = 32 };
struct gm_msg_supply {
    uint64_t price_moves;
    uint64_t replay_first, audit_full_every, replica_ppm; /* as in trust/token/token_terms.h */
    uint64_t segments;                                    /* 0: where faster; 1: always; 2: never */
    uint64_t segment_ms;
    uint64_t small_disk_count;
    uint64_t jobs_running;
    uint64_t device_count;         /* of all that are connected and admitted */
    struct gm_bytes rows;          /* as many as fit, trusted ones first */
    struct gm_bytes group_devices; /* a byte for each row, as in OFFER; or empty */
};
struct gm_msg_credit {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t key[GM_KEY_BYTES];
    uint64_t nano;
    uint64_t out;         /* 1: they are paid out; 0: they came in */
    struct gm_bytes note; /* text */
};
struct gm_msg_budget {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t job[GM_ID_BYTES];
    uint64_t nano; /* more, out of the owner's free credits */
    /* No task at a higher price; 0: at any; GM_AS_IT_IS: unchanged; GM_PRICE_LASTS: as high as the
       budget can pay to the job's end. */
    uint64_t price_max;
    uint64_t redo_ppm; /* share of the budget for work done again after proven lies; the same */
    /* Not 0: the owner's choice about doubtful steps, also of a job that has ended. The limits are
       not read then, and `nano` may be 0 for as much as the recheck can need. */
    uint64_t recheck;
};
enum { GM_RECHECK_PAY = 1, GM_RECHECK_KEEP = 2 };
#define GM_AS_IT_IS UINT64_MAX
/* An older broker takes it for a price that is never reached. */
#define GM_PRICE_LASTS (UINT64_MAX - 1)
struct gm_msg_account_ask {
    uint8_t key[GM_KEY_BYTES]; /* all zero: the asker's; others are for the broker's own key */
    uint64_t first;            /* postings numbered from here on */
};
struct gm_msg_account {
    uint64_t free_nano, held_nano;
    uint64_t earned_nano;     /* ever, the fee and what is held included */
    struct gm_bytes text;     /* why something was not paid; empty: nothing was kept back */
    struct gm_bytes postings; /* tokens, one after the other */
    uint64_t next;            /* the first that did not fit; 0: there is none */
};
struct gm_msg_proposed_ask {
    char unused;
};
struct gm_msg_proposed {
    struct gm_bytes token; /* the terms, by the broker; empty: none are proposed */
    uint64_t lacking;      /* signatures */
};
struct gm_msg_assent {
    struct gm_bytes token; /* the same terms, by an operator */
};
struct gm_msg_payout {
    struct gm_bytes token; /* trust/token/token_payout.h */
};
/* Rows of SETTLED: an account's name with zeros behind it, what it has, and what it had before this
   day; both little endian. */
enum {
    GM_CHAIN_ACCOUNT_BYTES = 74,
    GM_SETTLED_BYTES = GM_CHAIN_ACCOUNT_BYTES + 16,
    GM_SETTLED_ROWS = 600,
};
struct gm_msg_settle {
    uint8_t after[GM_CHAIN_ACCOUNT_BYTES]; /* accounts behind this one are wanted */
};
struct gm_msg_settled {
    uint64_t day;         /* of the Unix clock */
    struct gm_bytes rows; /* as many as fit; none: there are no more */
};
struct gm_msg_bond {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint64_t nano;
    uint64_t out; /* 1: so much is to come back; 0: it is put up */
};
struct gm_msg_request_ask {
    uint8_t request[GM_ID_BYTES];
    uint64_t claim; /* not 0: no question, but the partition that alone is to book the id */
};

#endif
