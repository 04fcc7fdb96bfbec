/* The messages about terms, credits, budgets and payouts. */
#ifndef GM_MESSAGE_BILLING_H
#define GM_MESSAGE_BILLING_H

#include "networking/message/limits.h"

/* Messages count money in nano-credits. A price is for one TFLOPS for an hour. */
enum { GM_REDO_PPM = 200000 }; /* This is the default of `--redo`. */
#define GM_CREDIT_NANO UINT64_C(1000000000)
enum { GM_CREDITS_HELP_MAX = 256 };
/* These limit the operator's message, its contact and a URL, and the name of a version. */
enum { GM_NOTICE_BYTES_MAX = 256, GM_NOTICE_VERSION_BYTES_MAX = 31 };
/* The notes of transfers between partitions have these words, which are stored and read back. */
#define GM_NOTE_PARTITION "the broker at desk "
struct gm_msg_terms_ask {
    char unused;
};
struct gm_msg_terms {
    uint64_t price;           /* The price is 0 if this broker pays nothing. */
    uint64_t fee_ppm;         /* The broker keeps this share of what workers earn. */
    struct gm_bytes currency; /* This text is the operator's name for a credit. */
    /* This partition has the most room for a new job. 0 means the one that answers. */
    uint64_t partition;
    struct gm_bytes help; /* The operator's text on how to get credits may be empty. */
    /* These are the signed terms in force, and those announced to follow. Either may be empty. */
    struct gm_bytes token, next;
    uint64_t open; /* 1: Any key may work here, and so read the data of jobs. */
    /* The operator's texts for providers may be empty. The last two name the version that it
       recommends, and where people find that. */
    struct gm_bytes message, contact, version, version_url;
};
struct gm_msg_supply_ask {
    uint64_t profile;      /* This is the enum gm_profile of the job's gradient tasks. */
    uint64_t memory_bytes; /* Untrusted devices with less memory are counted, but not listed. */
    /* The hash of the gradient program lets the broker report speeds that it measured on that
       program. */
    uint8_t program[GM_ROOT_BYTES];
    struct gm_bytes workers; /* This list restricts the workers, as in SUBMIT. */
    uint64_t disk_bytes; /* Devices whose worker has less disk space are counted, but not listed. */
    uint64_t native_only; /* With 1, so are GPUs that would emulate the profile. */
};
/* Each row of a SUPPLY message describes one device. It holds these columns as little-endian 64-bit
   numbers, followed by the set of supported operations as in LEASE_ASK. */
enum gm_supply_column {
    GM_SUPPLY_OWNER, /* Devices that may not confirm each other's work have the same number. */
    GM_SUPPLY_TRUSTED,
    /* The low bits are the supported profiles. The bits from GM_SUPPLY_NATIVE_SHIFT up hold 1 +
       HELLO's `native`, or 0 if that is not stated. */
    GM_SUPPLY_PROFILES,
    GM_SUPPLY_MEMORY_BYTES,
    GM_SUPPLY_HOST_BYTES,
    GM_SUPPLY_SEGMENT_BYTES,
    GM_SUPPLY_PRICE_MIN,
    GM_SUPPLY_FLOPS_PER_S,
    /* The upload rate is 0 if it was not measured, and UINT64_MAX for a fast link. */
    GM_SUPPLY_UP_BYTES_PER_S,
    GM_SUPPLY_VERIFIED_FLOPS,
    GM_SUPPLY_VOUCHED,  /* The operator vouches for the key. */
    GM_SUPPLY_STAYS_MS, /* The worker exits after this time, unless it is 0. */
    GM_SUPPLY_COLUMNS,
};
enum { GM_SUPPLY_ROW_BYTES = 8 * GM_SUPPLY_COLUMNS + GM_OPERATIONS_BYTES, GM_SUPPLY_ROWS = 256 };
enum { GM_SUPPLY_NATIVE_SHIFT = 32 };
struct gm_msg_supply {
    uint64_t price_moves;
    /* These verification rates are explained in trust/token/token_terms.h. */
    uint64_t replay_first, audit_full_every, replica_ppm;
    /* Jobs run in multi-step segments where that is faster (0), always (1) or never (2). */
    uint64_t segments;
    uint64_t segment_ms;
    uint64_t small_disk_count, emulating_count;
    uint64_t draws_evenly; /* With 1, all keys may compute the shards of a job with twins. */
    uint64_t jobs_running;
    uint64_t device_count; /* This counts all devices that are connected and admitted. */
    /* There is one row for each device, trusted ones first, for as many as fit. */
    struct gm_bytes rows;
    /* One byte for each row gives the device's `group_devices`, as in OFFER. The list may be
       empty. */
    struct gm_bytes group_devices;
};
struct gm_msg_credit {
    uint8_t request[GM_ID_BYTES]; /* This id makes the request idempotent. */
    uint8_t key[GM_KEY_BYTES];
    uint64_t nano;
    uint64_t out;         /* The credits are paid out (1) or deposited (0). */
    struct gm_bytes note; /* text */
    uint64_t earnings;    /* 1: A debit is refused unless unpaid earnings cover it. */
};
struct gm_msg_budget {
    uint8_t request[GM_ID_BYTES]; /* This id makes the request idempotent. */
    uint8_t job[GM_ID_BYTES];
    uint64_t nano; /* This much of the owner's free credits is added to the budget. */
    /* No task is leased above this price. 0 means no limit, GM_AS_IT_IS keeps the present limit,
       and GM_PRICE_LASTS allows the highest price that the budget can pay until the job's end. */
    uint64_t price_max;
    /* This share of the budget may pay for redoing work after proven cheating. GM_AS_IT_IS keeps
       the present share. */
    uint64_t redo_ppm;
    /* If not 0, this is the owner's choice (GM_RECHECK_*) to recompute or keep steps that rest on a
       suspect worker, even after the job has ended. The two limits above are then ignored, and a
       `nano` of 0 adds as much as the recheck can need. */
    uint64_t recheck;
};
enum { GM_RECHECK_PAY = 1, GM_RECHECK_KEEP = 2 };
#define GM_AS_IT_IS UINT64_MAX
/* This `price_max` means the highest price that the budget can sustain. */
#define GM_PRICE_LASTS (UINT64_MAX - 1)
struct gm_msg_account_ask {
    /* All zeros name the sender's own account. Only the broker's own key may ask about other
       accounts. */
    uint8_t key[GM_KEY_BYTES];
    uint64_t first; /* The reply lists the ledger's postings from this number on. */
};
struct gm_msg_account {
    uint64_t free_nano, held_nano;
    /* These are the lifetime earnings, including the fee and what is in escrow. */
    uint64_t earned_nano;
    struct gm_bytes text; /* This text says why some pay was withheld, and is empty if none was. */
    struct gm_bytes postings; /* The postings are signed tokens, concatenated. */
    uint64_t next; /* This is the number of the first posting that did not fit, or 0 if all did. */
};
/* Asks for the balances of all keys that have any. */
struct gm_msg_balances_ask {
    /* The listing starts here: all zeros, or `next` of the previous listing. */
    uint8_t first[GM_KEY_BYTES];
    /* If this text is not empty, only the key with this name or these first digits is listed. */
    struct gm_bytes who;
};
struct gm_msg_proposed_ask {
    char unused;
};
struct gm_msg_proposed {
    /* These are the proposed terms, signed by the broker, or empty if there are none. */
    struct gm_bytes token;
    uint64_t lacking; /* This many operators' signatures are still missing. */
};
struct gm_msg_assent {
    struct gm_bytes token; /* These are the proposed terms, signed by an operator. */
};
struct gm_msg_payout {
    struct gm_bytes token; /* See trust/token/token_payout.h. */
};
/* Each row of a SETTLED message holds a blockchain account's zero-padded name, its balance, and its
   balance before this day. Both numbers are little-endian. */
enum {
    GM_CHAIN_ACCOUNT_BYTES = 74,
    GM_SETTLED_BYTES = GM_CHAIN_ACCOUNT_BYTES + 16,
    GM_SETTLED_ROWS = 600,
};
struct gm_msg_settle {
    /* The reply lists the accounts that sort after this one. */
    uint8_t after[GM_CHAIN_ACCOUNT_BYTES];
};
struct gm_msg_settled {
    uint64_t day;         /* The day is counted from the Unix epoch. */
    struct gm_bytes rows; /* The reply has as many rows as fit, and none once the list has ended. */
};
struct gm_msg_bond {
    uint8_t request[GM_ID_BYTES]; /* This id makes the request idempotent. */
    uint64_t nano;
    uint64_t out; /* The amount is withdrawn from the stake (1) or added to it (0). */
};
struct gm_msg_request_ask {
    uint8_t request[GM_ID_BYTES];
    /* If not 0, the message reserves the request id for this partition, instead of asking whether
       it was used. */
    uint64_t claim;
};

#endif
