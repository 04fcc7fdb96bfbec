/* What the broker knows about each key: a worker's stored record, its connected devices, and a
   buyer's uploads. */
#ifndef GM_BROKER_STATE_WORKERS_H
#define GM_BROKER_STATE_WORKERS_H

#include "foundations/tensors/op.h"
#include "foundations/tensors/profile.h"
#include "roles/broker/state/accounts.h"
#include "roles/broker/state/drift.h"

/* The results of a device's latest proofs of capacity. They are kept by device, since its slot
   number may change. */
struct gm_broker_proven {
    uint8_t device[GM_ID_BYTES]; /* The device's id, from the worker's HELLO message. */
    uint64_t flops_per_s;        /* The matmul rate under the exact arithmetic profile. */
    uint64_t native_flops_per_s; /* The matmul rate on tensor cores, or 0 if none was proven. */
    uint64_t memory_bytes;       /* The proven memory, or 0 if none was proven. */
    uint64_t unix_ms;            /* When flops_per_s was proven. */
    uint64_t name_hash;          /* A hash of the device's name, or 0 until the name is known. */
};

enum { GM_BROKER_LABEL_SIZE = 64, GM_BROKER_LABELS_SIZE = 192, GM_BROKER_REASON_SIZE = 160 };

/* A worker's uptime and labels, for the operator's reports (devices/attendance.h). The texts come
   from the worker, and were sanitized by gm_plain_text. */
struct gm_broker_attendance {
    /* The labels of all workers with this key, separated by commas. */
    char label[GM_BROKER_LABELS_SIZE];
    char farewell[GM_BROKER_REASON_SIZE];
    uint64_t connected_ms, computing_ms, seen_unix_ms;
};

/* The persistent record of a worker's key. Trust is kept per key, speed per slot (a worker's
   numbered device), and proofs of capacity per physical device. */
struct gm_broker_worker {
    struct gm_key_public key;
    uint64_t confirmed; /* The number of results that a trusted worker's replay has confirmed. */
    /* The leased tasks that the worker has completed and has abandoned, which show how reliable it
       is. */
    uint64_t accepted, dropped;
    /* The work that a replay or a full-set audit has confirmed since the key's trust was last
       reset. Trust is measured by this. */
    uint64_t verified_flops;
    /* The key's weight in random draws of workers (trust.h), as of weight_day. */
    double weight_flops;
    uint64_t weight_day;
    uint64_t faults; /* Unanswered audits whose result a trusted worker then found wrong. */
    /* What the key has done as a trusted worker, and what buyers have paid the operator for it. */
    struct gm_broker_trusted_work {
        uint64_t tasks, flops, nano;
    } as_trusted;
    struct gm_broker_escrow escrow;
    struct gm_broker_pay pay;
    struct gm_broker_stake stake;
    size_t payout_count;
    struct gm_broker_payout payouts[GM_BROKER_PAYOUTS_MAX]; /* Sorted by from_day. */
    struct gm_broker_payout_trial payout_trial;
    /* The speed of each device and profile, measured on completed tasks, or 0 if unknown. */
    uint64_t flops_per_s[GM_SLOTS_MAX][GM_PROFILE_COUNT];
    /* The speeds under the tensor-core profiles, indexed by version, slot, and tensor25 or
       tensor24. */
    uint64_t tensor_flops_per_s[2][GM_SLOTS_MAX][2];
    uint64_t int8_flops_per_s[GM_SLOTS_MAX];
    uint32_t proven_count;
    /* One entry for each device. When the array is full, the oldest is replaced. */
    struct gm_broker_proven proven[GM_SLOTS_MAX];
    bool banned;
    /* A GM_ENTRY_BAN_DUE was loaded, so the key is banned on the broker's first event. */
    bool ban_due;
    uint64_t banned_unix_ms;
    char why[GM_WIRE_TEXT_MAX];
    struct gm_broker_attendance attendance;
    struct gm_broker_mark mark;
};

enum { GM_BROKER_DEVICE_NAME_SIZE = 64, GM_BROKER_VERSION_SIZE = 32, GM_BROKER_CACHED_JOBS = 4 };

enum { GM_BROKER_FAILED_JOBS = 8 };

/* One device of a peer. */
struct gm_broker_slot {
    bool there;   /* The device has sent HELLO or asked for a lease. */
    bool asked;   /* The device has asked for a lease since its last HELLO. */
    bool greeted; /* This broker process has received the device's HELLO. */
    bool sick;    /* This trusted worker's device has computed a wrong result since its HELLO. */
    uint64_t heard_mono_ms;
    uint64_t parked_mono_ms; /* When the device was last seen waiting for a lease. */
    struct gm_broker_again {
        /* The last draw for a surprise proof of capacity, or 0 if there was none yet. */
        uint64_t chance_mono_ms;
        struct gm_broker_id lease; /* The lease of the last surprise proof. */
        uint32_t missed;           /* The proofs in a row that the device did not finish in time. */
        /* The proofs that were demanded since the device proved far less speed than it claims. */
        uint32_t doubts;
    } again;
    uint8_t device[GM_ID_BYTES]; /* The device's id, from the worker's HELLO message. */
    char name[GM_BROKER_DEVICE_NAME_SIZE];
    char version[GM_BROKER_VERSION_SIZE];
    char label[GM_BROKER_LABEL_SIZE];
    uint8_t instance[GM_ID_BYTES]; /* The random id of the worker process that has this slot. */
    struct gm_broker_rival {
        uint64_t first_mono_ms, last_mono_ms;
    } rival; /* When other processes with this key asked for the slot (devices/clones.h). */
    uint64_t price_min; /* The minimum price in the device's last lease request. */
    /* The worker's first slot, from the last request. Slots with equal values belong to one
       worker. */
    uint64_t slot_first;
    /* The speeds that the worker claimed in its HELLO message. */
    uint64_t flops_claimed, native_flops_claimed, lora_step_us, qlora_step_us;
    uint64_t memory_bytes;      /* The device's memory, from its last lease request. */
    uint64_t host_memory_bytes; /* The usable host memory, from the last lease request. */
    uint64_t segment_bytes; /* The host memory for running segments, from the last lease request. */
    /* Slots with the same nonzero group can share a segment. From the last request. */
    uint64_t group;
    uint64_t disk_bytes;     /* The capacity of the worker's cache, from the last lease request. */
    bool paid_only, has_hub; /* Copied from the last lease request. */
    /* The set of supported arithmetic profiles, from the last lease request (message/message.h). */
    uint64_t profiles;
    uint64_t exits_mono_ms; /* The worker has announced this end in HELLO, unless it is 0. */
    uint64_t native;        /* The profile that the device's tensor cores compute, from HELLO. */
    struct gm_op_set operations; /* The supported tensor operations, from the last request. */
    struct gm_broker_rest {
        /* A job that the device failed or declined, and is not offered for a while. */
        struct gm_broker_id job;
        uint64_t until_mono_ms;
    } rests[8];
    struct gm_broker_failures {
        /* The failures in a row, and how many of them the device must have caused. */
        uint32_t count, device_count;
        struct gm_broker_id jobs[GM_BROKER_FAILED_JOBS]; /* These had the latest failures. */
        int64_t since_mono_ms;  /* When the first of the failed leases was granted. */
        uint64_t until_mono_ms; /* When the back-off ends. */
        char why[GM_BROKER_REASON_SIZE];
    } failures; /* The back-off for a device that keeps failing (devices/failures.h). */
    struct gm_broker_cached {
        struct gm_broker_id job;
        /* When the device last got a lease of the job, and until when the job is safe from
           eviction. */
        uint64_t leased_mono_ms, until_mono_ms;
    } cached[GM_BROKER_CACHED_JOBS]; /* The worker's cached jobs, newest first (disk_turns.h). */
    uint64_t uplink_bytes_per_s;     /* The measured upload bandwidth, or 0 if unknown. */
    uint64_t uplink_mono_ms;         /* When the upload bandwidth was measured. */
    uint64_t uplink_slow_ms; /* The total duration of the latest run of consecutive slow uploads. */
    /* The owner's upload limit from the last lease request, or 0 for none. */
    uint64_t upload_cap_bytes_per_s;
    /* When the device was last sampled for the load statistics (income.h). */
    uint64_t sampled_mono_ms;
    /* When the device got its first task of any job, or 0 if it never has. */
    uint64_t leased_mono_ms;
    /* When the device will have made up for the time that it idled in reservations (reserve.h). */
    uint64_t repaid_mono_ms;
    struct gm_broker_pace {
        struct gm_hash program; /* The gradient program that the device ran last. */
        double flops_per_s;     /* The speed on that program, not counting transfers. */
    } pace;
    struct gm_broker_round {
        struct gm_broker_id job;
        uint32_t step;
        bool undelivered; /* The job has not used any result of this device since then. */
    } round;              /* The DiLoCo round whose weights the device was last given. */
    struct gm_broker_habits {
        struct gm_drift rate, line, clock;
    } habits; /* The device's baselines for anomaly detection (alarm.h). */
};

enum { GM_BROKER_MODELS = GM_MODELS_MAX };

/* The latest status report of one worker process (devices/machines.h). */
struct gm_broker_machine {
    uint64_t id;
    uint64_t due_mono_ms; /* When the process's next report is due, or when it left. */
    bool left;
    uint8_t slots[GM_SLOTS_MAX]; /* Each device's enum gm_activity, as in the PRESENCE message. */
    char label[GM_BROKER_LABEL_SIZE], why[GM_BROKER_REASON_SIZE];
};

/* What is known of a peer while this process runs. */
struct gm_broker_peer {
    struct gm_key_public key;
    bool house;
    uint64_t heard_mono_ms;
    bool sent; /* The peer was redirected to another partition after its last request. */
    uint32_t odd_gradients; /* The peer's consecutive gradients that were outliers (alarm.h). */
    struct gm_broker_text sites;    /* The private datasets that the peer announced in HELLO. */
    uint32_t sites_slot;            /* The slot whose HELLO announced those datasets. */
    char trouble[GM_WIRE_TEXT_MAX]; /* The last problem that the peer reported. */
    uint64_t trouble_mono_ms;       /* When that problem was reported. */
    /* The reason that the peer gave for exiting, unless it has asked for work since. */
    char farewell[GM_BROKER_REASON_SIZE];
    /* This is newer than the copy in the worker's stored record. */
    struct gm_broker_attendance attendance;
    /* The devices that the peer's last step used, if it was allowed more, and otherwise 0. */
    uint32_t group_shown;
    /* The last job that drew this peer to repeat another worker's steps. */
    struct gm_broker_id second_of;
    struct gm_broker_slot slots[GM_SLOTS_MAX];
    /* The base models that the peer has cached, newest first (fit.h). */
    struct gm_hash models[GM_BROKER_MODELS];
    uint64_t alive_mono_ms; /* Like heard_mono_ms, but PRESENCE messages count too. */
    size_t machine_count;
    struct gm_broker_machine machines[GM_SLOTS_MAX];
};

struct gm_broker_staged {
    struct gm_key_public key;
    struct gm_hash root;
    uint64_t size_bytes;
    bool awaited; /* The key has not uploaded the whole blob, and may not use it in a job yet. */
    bool spare;   /* Only cancelled jobs refer to the blob. This is not stored. */
    uint64_t since_mono_ms;
    struct gm_broker_mark mark;
};

#endif
