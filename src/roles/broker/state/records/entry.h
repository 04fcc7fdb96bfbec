/* What a store holds: values under (kind, key). The broker alone gives them meaning. */
#ifndef GM_BROKER_STATE_ENTRY_H
#define GM_BROKER_STATE_ENTRY_H

#include "foundations/base/bytes.h"

enum { GM_ENTRY_KEY_MAX = 96, GM_ENTRY_VALUE_MAX = 4 << 20 };

/* The version of the entries, which migrate.h brings every store to. It is always odd. */
enum { GM_STORE_VERSION = 23 };

/* Numbers are stable: they are in stored records. */
enum gm_entry_kind {
    GM_ENTRY_JOB = 1,
    GM_ENTRY_STATE = 2,   /* job, step: the roots of a state that is kept */
    GM_ENTRY_TASK = 3,    /* job, task */
    GM_ENTRY_TRUSTED = 4, /* job, key: the key's first unverified step; only in migrate_19.c */
    GM_ENTRY_LEASE = 5,
    GM_ENTRY_KEY = 6,         /* what is known of a worker */
    GM_ENTRY_STAGE = 7,       /* key, root: a blob that waits for a submission */
    GM_ENTRY_PAST = 8,        /* job, task: a result of a kept step, for the buyer to redo */
    GM_ENTRY_ACCOUNT = 9,     /* its name: a balance */
    GM_ENTRY_LOT = 10,        /* key, day, job, fees: pay that is held back */
    GM_ENTRY_ORDER = 11,      /* number: the request behind a recent credit or debit */
    GM_ENTRY_BOOK = 12,       /* the ledger, without a key */
    GM_ENTRY_CURVE = 13,      /* job, block: losses of steps */
    GM_ENTRY_DEBT = 14,       /* key, job: what a lie cost, until the liar's stake has paid */
    GM_ENTRY_PARTITION = 15,  /* partition: what came from it and went to it (partitions.h) */
    GM_ENTRY_MAIL = 16,       /* partition, number: for the broker there */
    GM_ENTRY_PROVENANCE = 17, /* job, block: the state roots of steps, and who computed them */
    GM_ENTRY_SEGMENT = 18,    /* lease, block: its encoding, and the roots of its steps */
    GM_ENTRY_MEMBER = 19,     /* key: the operator's record of it (members.h) */
    GM_ENTRY_INVITATION = 20, /* the hash of its code */
    GM_ENTRY_ACCESS = 21,     /* without a key: whether the broker is closed */
    GM_ENTRY_USAGE = 22,      /* key: a buyer's usage, for fair share */
    GM_ENTRY_DEVICE = 24,     /* key, slot: what a connected device has said (devices.h) */
    GM_ENTRY_FEED = 25,       /* job, step: its data and its answers (feeds.h) */
    GM_ENTRY_DISPUTE = 26,    /* both leases: part of the ledger (dispute_records.h) */
    GM_ENTRY_OPTIONS = 27,    /* without a key: part of the ledger (options.h) */
    GM_ENTRY_MODEL_PAY = 28,  /* day, name: what a model of device was paid (model_pay.h) */
    /* Without a key: the ledger was brought up to date from its copy, and the jobs do not know
       it yet. Holds the place in the log that they knew of. */
    GM_ENTRY_RESTORED = 32,
    GM_ENTRY_BAN_DUE = 33, /* key: one of two diverged stores had banned it; holds the reason */
    /* What a broker is loaded from ends here; the rest grows for ever, and is read when asked for.
     */
    GM_ENTRY_LOADED = 64,
    GM_ENTRY_LOG = 64,     /* number: a posting, or a leaf of the public log */
    GM_ENTRY_MENTION = 65, /* account, number: a posting that moved the account */
    /* Records (state/record.h), told apart by the length of the key. Key, id: a request that was
       carried out; key, id, 0: a claim of the id; key: its quota; job: its owner's decisions;
       id, partition: a transfer from there that was credited. */
    GM_ENTRY_REQUEST = 66,
    GM_ENTRY_REVISION = 67, /* without a key: a record that counts changes of the ledger */
    /* Without a key, each holds one number (migrate.h). */
    GM_ENTRY_VERSION = 68,
    GM_ENTRY_PROTOCOL = 69,
};

struct gm_entry_key {
    enum gm_entry_kind kind;
    uint32_t size_bytes;
    uint8_t bytes[GM_ENTRY_KEY_MAX];
};

struct gm_entry {
    struct gm_entry_key key;
    bool drop;             /* remove what is there; else put `value` in its place */
    struct gm_bytes value; /* not owned */
};

static inline bool gm_entry_is_membership(enum gm_entry_kind kind)
{
    return kind >= GM_ENTRY_MEMBER && kind <= GM_ENTRY_ACCESS;
}

/* By kind, then by key as memcmp, a prefix first. */
int gm_entry_key_compare(const struct gm_entry_key *a, const struct gm_entry_key *b);

#endif
