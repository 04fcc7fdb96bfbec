/* A fault-injection harness for a simulated market with payments, on the broker's real storage
   code. It combines backups, restores, failovers, lost replies, cancellations and a worker that
   starts to cheat. test_faults.c draws these from a seed, along with the jobs' mode and the number
   of partitions. Each partition has a struct gm_faults, whose functions expect `sim->at` to be its
   broker. The test oracle sees the messages, the ledger and the transparency log, and from the
   broker's memory only each key's reputation. */
#ifndef GM_MARKET_FAULTS_H
#define GM_MARKET_FAULTS_H

#include "gm_test.h"

#include "foundations/trust/token/token_posting.h"
#include "roles/broker/server/store/journal.h"
#include "sim_state.h"

enum {
    GM_FAULTS_BUYERS = 3,
    GM_FAULTS_BACKUPS_MAX = 8,
    GM_FAULTS_JOBS_MAX = 32,
    GM_FAULTS_COMMANDS_MAX = 256,
    GM_FAULTS_BRANCHES_MAX = 32,
    GM_FAULTS_LEASES_MAX = 4096,
    GM_FAULTS_NOTES_MAX = 4 * GM_FAULTS_LEASES_MAX,
    GM_FAULTS_PATH_SIZE = 512,
};

/* The events that the test counts to prove its coverage. Those before RESTORE_BRANCH must occur in
   every run of the test. The others must occur in a long run, except those marked "exception". */
#define GM_FAULTS_EVENTS(X)                                                                        \
    X(BACKUP, "backups")                                                                           \
    X(RESTORE, "restores")                                                                         \
    X(FAILOVER_JOURNAL, "failovers repaired from the journal")                                     \
    X(FAILOVER_LEDGER, "failovers repaired from ledger.db")                                        \
    X(CRASH, "crashes")                                                                            \
    X(MONEY_RETRY, "money commands repeated after a lost reply")                                   \
    X(SUBMIT_RETRY, "submits repeated after a lost reply")                                         \
    X(CANCEL, "running jobs cancelled")                                                            \
    X(LIAR_CAUGHT, "jobs that had got a lie from a key that was caught")                           \
    X(CLEAN, "clean jobs compared with train")                                                     \
    X(PAID, "honest results found paid")                                                           \
    X(PAID_SEGMENT, "honest segments found paid")                                                  \
    X(PAID_REPLICA, "honest replicas of DiLoCo found paid")                                        \
    X(CLEAN_FEDERATED, "federated jobs that were done")                                            \
    X(PAID_SITE, "rounds of sites found paid")                                                     \
    X(SITES_SHORT, "times that the budget for paid sites ran short")                               \
    X(CLEAN_FED, "clean fed jobs whose answers were compared")                                     \
    X(FEED_REPEATED, "feeds that were sent again")                                                 \
    X(REPORT, "reports of confirmed steps compared with signatures")                               \
    X(GROUP_STEP, "steps that a group of devices computed")                                        \
    X(YIELD, "devices that were closed before their result was delivered")                         \
    X(PAID_TWIN, "honest twins found paid")                                                        \
    X(MOVE, "moves of a worker to another partition")                                              \
    X(TRANSFER, "transfers of credits between partitions")                                         \
    X(FEE_CHANGED, "leases whose pay left escrow under another fee")                               \
    X(BARE_START, "starts without the terms")                                                      \
    X(SETTLED, "settlements to keys that also had bought credits")                                 \
    X(BANK_PAID, "payments of listed earnings")                                                    \
    X(BANK_REFUSED, "payments that only bought credits would have covered")                        \
    X(FETCHED_REMOVED, "paid jobs that were removed after their fetch")                            \
    X(UNFETCHED_KEPT, "paid jobs that outlasted --keep-jobs without a fetch")                      \
    X(RESTORE_OLDER, "restores of a backup that was not the newest")                               \
    X(RESTORE_BRANCH, "restores of a backup from an abandoned history")                            \
    X(RETRY_RESTORED, "commands repeated across a restore or failover")                            \
    X(FAILOVER_FORK, "markets in which a standby forked the ledger")                               \
    X(BLOBS_MISSING, "failovers with missing blobs")                                               \
    X(RECALL, "devices that left a group in mid-step")                                             \
    X(MEMBER_LOST, "devices that were lost in a group")                                            \
    X(LEDGER_LOST, "losses of ledger.db")                                                          \
    X(RESUBMIT, "lost jobs submitted again")                                                       \
    X(CAUGHT_LATER, "such jobs that had finished before it was caught")                            \
    X(CAUGHT_SILENT, "such jobs whose liar was caught by its silence")                             \
    X(MARKED, "jobs that ended with marked weights")                                               \
    X(RECHECK_PAID, "jobs that were clean after a recheck that their buyer asked for")             \
    X(DISPUTE_WON, "disputes that an honest key won")                                              \
    X(DISPUTE_OUTLIVES, "reruns for disputes after their job's end")                               \
    X(REDO_RAISED, "times that a buyer raised --redo")                                             \
    X(BUYER_DIED, "deaths of a buyer that was feeding")                                            \
    X(FEEDS_DROPPED, "times that a job lost or dropped feeds")                                     \
    X(TOKENS_CAUGHT, "clean fed jobs that had got false tokens")                                   \
    X(POOL, "markets that were the pool of up")                                                    \
    X(SUSPENSION, "suspensions of the broker")                                                     \
    X(FED_STOPPED, "clean fed jobs that their buyer had stopped early")                            \
    X(KEPT_PAID, "segments that a restore kept although they were paid after its backup")          \
    X(UNPAID_LOST, "exception: unjudged results lost with the state")                              \
    X(UNPAID_UNTOLD, "exception: results that a cancel without blobs voided unannounced")          \
    X(UNPAID_FOLLOWER, "exception: segments that fell with their worker's previous one")           \
    X(UNPAID_ZEROS, "exception: unpaid zeros from a forged state")                                 \
    X(PAID_WORD, "exception: twins paid on their word")                                            \
    X(PAID_PAIR, "exception: twins of one owner that were paid for a forgery")                     \
    X(UNPAID_FORK, "exception: pay lost in a fork")                                                \
    X(TRANSFER_FORK, "exception: transfers and debits that a fork lost")                           \
    X(REPLICA_OF_LIAR, "exception: jobs that paid beyond --redo because of a lie")

enum gm_faults_event {
#define X(NAME, text) GM_FAULTS_##NAME,
    GM_FAULTS_EVENTS(X)
#undef X
        GM_FAULTS_EVENT_COUNT
};

/* Here and below, a "moment" is a logical time: the number of a broker event
   (gm_simulated.decisions). Moment 0 means never. */

struct gm_faults_backup {
    struct gm_blob_table blobs;
    uint64_t moment;
};

struct gm_faults_disk {
    char *folder;
    char broker_folder[GM_FAULTS_PATH_SIZE], log_folder[GM_FAULTS_PATH_SIZE];
    bool planned; /* The broker's next start is deliberate, not a crash. */
    /* The broker's server state, without threads or ports. It is NULL while the broker is down. */
    struct gm_broker_runner *runner;
    bool standby; /* The running broker is the standby, which has its own log folder. */
    /* Transactions not yet passed to the thread that writes ledger.db. */
    struct gm_journal unwritten;
    struct gm_faults_backup backups[GM_FAULTS_BACKUPS_MAX];
    size_t backup_count;
    /* The database replica as of when it began to lag. Its moment is 0 while it keeps up. */
    struct gm_faults_backup replica;
    struct gm_journal journal;
    uint64_t lag_count; /* The number of transactions that the replica lacks. */
};

struct gm_faults_command {
    struct gm_message message;
    const struct gm_key *sender;
    /* The index of the buyer that sent the command, or SIZE_MAX for another sender. */
    size_t buyer;
    bool pending;    /* The sender has not received a reply yet. */
    bool unheard;    /* The reply to the last attempt was lost. */
    uint64_t sent;   /* The broker's event number at the last attempt. */
    uint64_t booked; /* The event number at which the broker first accepted the command. */
};

struct gm_faults_job {
    /* The buyer has decided about the job's doubtful steps. If the job still waits, its --redo
       limit is too low. */
    bool decided;
    uint8_t id[GM_ID_BYTES];
    size_t buyer;
    /* The step counts of the job's last checked report, and the numbers of restores and bans at
       that time. An unchanged report is not checked again. */
    uint64_t judged[4];
    uint64_t redo_ppm;  /* The highest --redo that the buyer has allowed. */
    uint64_t approved;  /* The event number at which the buyer first agreed to pay for a recheck. */
    uint64_t cancelled; /* The event number at which the buyer saw the job cancelled. */
    uint64_t done;      /* The event number at which the buyer first saw the job done. */
    /* The last event number at which the job was cancelled while its blobs were missing. */
    uint64_t cut_short;
    uint64_t fetched_unix_ms; /* When the buyer confirmed a fetch that no restore has undone. */
    /* The buyer's newest message with a step's data, and an older one. Type 0 means none. */
    struct gm_message fed[2];
};

struct gm_faults_buyer {
    struct gm_key key;
    bool wants;   /* The buyer wants its job to run. */
    bool gave_up; /* The buyer has given up, and cancels its job. */
    bool content; /* All of the buyer's jobs had ended when it last polled. */
    uint64_t redo_ppm;
    uint32_t stop_step; /* The buyer stops its fed job early, before this step. 0 means never. */
    uint64_t dead_until_ms; /* The buyer is down, and sends its job no data before this time. */
    /* The buyer's choice about doubtful steps. With 0, it raises --redo where that helps. */
    uint64_t recheck;
    struct gm_key_public payees[GM_PAYEES_MAX]; /* the sites that the buyer pays */
    uint32_t payee_count;
};

enum { GM_FAULTS_FED_STEPS_MAX = 16 };

struct gm_faults_lease {
    uint8_t id[GM_ID_BYTES], nonce[GM_TOKEN_NONCE_BYTES];
    const struct gm_machine *holder;
    uint32_t life; /* The restart count of the worker's process when it got the lease. */
    size_t key, job;
    struct gm_hash task, program;
    uint64_t taint; /* Nonzero if the lease's inputs derive from a forged result. */
    enum gm_segment_purpose purpose; /* The kind of segment, or 0 for a single task. */
    /* The numbers of steps that a segment has committed, and that it was leased for. */
    uint32_t step_count, plan_count;
    uint32_t step;
    uint64_t position; /* The task's position in the dataset. */
    uint64_t flops, price;
    uint64_t fee_ppm, burn_ppm; /* These come from the terms that the lease names. */
    /* The operations of each step, by the answer lengths that its commit claims. */
    uint64_t fed_flops[GM_FAULTS_FED_STEPS_MAX];
    uint64_t granted, due_ms, heard_ms;
    bool late; /* the worker missed its heartbeats or its deadline, or gave the lease back */
    bool lied, untraced;
    /* A cheater's second run of the steps chose other tokens than those it was given. */
    bool false_tokens;
    bool claims_nan;      /* The worker reported that a step diverges. */
    uint32_t zeros_count; /* The number of this lease's audits that found mostly zeros. */
    uint32_t pay_count;
    uint64_t pay_nano, paid; /* The lease's pay, and the event number at which it was paid. */
};

enum gm_faults_note_kind {
    GM_FAULTS_ATTESTED,
    GM_FAULTS_DELIVERED, /* The result is fully uploaded, and has not been voided. */
    GM_FAULTS_ACCEPTED,
    GM_FAULTS_REFUSED, /* The worker was on time, but the broker said that its lease was over. */
};

struct gm_faults_note {
    enum gm_faults_note_kind kind;
    size_t lease;
    uint64_t moment;
};

/* A signed result that the broker has received from a worker. */
struct gm_faults_signature {
    size_t lease;
    uint32_t step; /* The job's step, or under DiLoCo its round. */
    /* Identifies the shard or replica within the step. GM_FAULTS_WHOLE stands for the whole
       step. */
    uint64_t part;
    struct gm_hash root;
    uint64_t moment;
};
#define GM_FAULTS_WHOLE UINT64_MAX

struct gm_faults_posting {
    struct gm_hash hash;
    uint64_t moment;
    struct gm_posting_token token;
};

/* A rollback by a restore or failover: from event number `first` on, the broker continued from its
   state at event `from`. */
struct gm_faults_branch {
    uint64_t first, from;
    bool forks; /* The ledger's newer entries were lost as well. */
    bool lacks_blobs;
};

struct gm_faults {
    struct gm_sim *sim;
    struct gm_sim_broker *at;
    uint64_t *counts; /* The coverage counters, indexed by enum gm_faults_event. */
    struct gm_log log;
    struct gm_faults_disk disk;

    struct gm_faults_buyer buyers[GM_FAULTS_BUYERS];
    struct gm_faults_command commands[GM_FAULTS_COMMANDS_MAX];
    struct gm_faults_job jobs[GM_FAULTS_JOBS_MAX];
    size_t command_count, job_count;
    uint32_t reply_loss_ppm;

    struct gm_faults_branch branches[GM_FAULTS_BRANCHES_MAX];
    struct gm_faults_lease leases[GM_FAULTS_LEASES_MAX];
    struct gm_faults_note notes[GM_FAULTS_NOTES_MAX];
    struct gm_faults_signature signatures[GM_FAULTS_NOTES_MAX];
    size_t signature_count;
    struct gm_faults_posting *postings; /* The ledger's postings, in the order of their commits. */
    size_t branch_count, lease_count, note_count, posting_count, posting_capacity;
    struct gm_faults_standing {
        uint64_t trust, dropped;
        double weight;
    } standings[GM_SIM_MACHINES_MAX]; /* Each key's reputation after the broker's last event. */
    uint32_t standings_life; /* The broker's restart count when `standings` was recorded. */
    /* The total of the transfers between partitions that the final ledger lacks. */
    uint64_t forked_nano;
    uint32_t given_fee_ppm; /* The operator gave this fee last. */
};

#define GM_FAULTS_CHECK(faults, holds, format, ...)                                                \
    cr_assert(holds, "seed %llu: " format, (unsigned long long)(faults)->sim->options.seed,        \
              __VA_ARGS__)

static inline uint64_t gm_faults_random_below(struct gm_faults *faults, uint64_t bound)
{
    return gm_sim_random(faults->sim) % bound;
}

/* ---- the server's storage (faults_disk.c) ---- */
char *gm_faults_path(const struct gm_faults *faults, const char *name,
                     char out[static GM_FAULTS_PATH_SIZE]);
/* Both kill the broker if it runs, and start it. The simulator calls gm_faults_open() after a
   crash, while gm_faults_broker_start() is a deliberate restart. */
void gm_faults_open(struct gm_faults *faults);
void gm_faults_broker_start(struct gm_faults *faults);
/* Stops the broker cleanly, so that ledger.db and the transparency log are complete. */
void gm_faults_broker_stop(struct gm_faults *faults);
void gm_faults_commit_record(struct gm_faults *faults);
/* Passes the pending transactions to the thread that writes ledger.db. */
void gm_faults_ledger_write(struct gm_faults *faults);
void gm_faults_ledger_lose(struct gm_faults *faults);
void gm_faults_backup(struct gm_faults *faults);
void gm_faults_restore(struct gm_faults *faults, size_t backup);
/* Makes the database's replica lag: it receives nothing from now on. */
void gm_faults_replica_lag_begin(struct gm_faults *faults);
/* What happens to the active broker in a database failover. These are the rows of the table under
   "PostgreSQL failover" in docs/reference/broker.md. */
enum gm_faults_failover {
    GM_FAULTS_SURVIVES,
    GM_FAULTS_DIVERGES,
    GM_FAULTS_DIES,
    GM_FAULTS_STANDBY, /* The standby broker takes over, until gm_faults_standby_end(). */
};
/* Promotes the database's replica. Blobs that only the replica refers to are missing until
   gm_faults_blobs_restore() is called. */
void gm_faults_failover(struct gm_faults *faults, enum gm_faults_failover how);
void gm_faults_blobs_restore(struct gm_faults *faults);
void gm_faults_standby_end(struct gm_faults *faults);
void gm_faults_disk_fini(struct gm_faults *faults);

/* ---- the operator and the buyers (faults_clients.c) ---- */
/* Asks the broker for the job's status. Returns NULL if the broker does not know the job. */
const struct gm_msg_job_info *gm_faults_status(struct gm_faults *faults,
                                               const struct gm_faults_job *job);
/* Sets up a partition's buyers. They get their credits at the partition `first`, wherever their
   jobs run. */
void gm_faults_clients_open(struct gm_faults *faults, const struct gm_faults *first);
/* Issues a random credit, debit or stake command, or repeats a command that was answered long
   ago. */
void gm_faults_money_command_add(struct gm_faults *faults);
/* Has the operator try once to credit or debit about `nano`. */
void gm_faults_credit_try(struct gm_faults *faults, const struct gm_key *key, uint64_t nano,
                          bool out);
/* Buyers poll their jobs and react, and every client retries its unanswered commands. */
void gm_faults_clients_act(struct gm_faults *faults);
bool gm_faults_clients_finished(const struct gm_faults *faults);

/* ---- terms, payouts and fetches (faults_terms.c) ---- */
/* Chooses the options of the broker's next start: all of them, a new fee, or none. */
void gm_faults_options_draw(struct gm_faults *faults);
/* Has a worker name a payout address, or the operator settle. */
void gm_faults_payout_act(struct gm_faults *faults);
/* Books a payment of a little more than `nano` twice, and returns whether the broker took it. */
bool gm_faults_payment_try(struct gm_faults *faults, const struct gm_key *key, uint64_t nano);
/* Lets weeks pass after the last job, and checks that money has followed its terms. */
void gm_faults_terms_check(struct gm_faults *faults);

/* ---- the test oracle (faults_oracle.c, faults_ledger.c) ---- */
void gm_faults_observe(struct gm_faults *faults, const struct gm_broker_event *event);
/* Notes that the broker is unreachable for the next `away_ms`, which must not make any worker
   late. */
void gm_faults_downtime_record(struct gm_faults *faults, uint64_t away_ms);
void gm_faults_history_branch_add(struct gm_faults *faults, uint64_t from, bool forks);
bool gm_faults_is_ancestor(const struct gm_faults *faults, uint64_t moment, uint64_t later);
/* Returns whether the broker's present state descends from its state at event number `moment`, so
   that no rollback has undone that event. */
bool gm_faults_moment_survives(const struct gm_faults *faults, uint64_t moment);
/* Returns whether the ledger postings of event number `moment` were lost when a standby took
   over. */
bool gm_faults_lost_in_fork(const struct gm_faults *faults, uint64_t moment);
/* Finds a lease by its id as of event number `moment`. A request that is repeated after a restore
   creates a second lease with the same id. */
struct gm_faults_lease *gm_faults_lease_find(struct gm_faults *faults, const uint8_t *id,
                                             uint64_t moment);
const struct gm_sim_job *gm_faults_job_of(const struct gm_faults *faults,
                                          const struct gm_faults_lease *lease);
uint64_t gm_faults_step_flops(const struct gm_faults *faults, const struct gm_sim_job *job,
                              uint32_t step, bool decodes);
struct gm_faults_job *gm_faults_job_find(struct gm_faults *faults, const uint8_t *id);
void gm_faults_weights_check(struct gm_faults *faults);
/* Ends the ledger's day, stops the broker and checks the ledger. Afterwards `postings` are those of
   the final ledger. Returns the nano-credits sent to other partitions, minus those received. */
int64_t gm_faults_ledger_check(struct gm_faults *faults);
void gm_faults_pay_check(struct gm_faults *faults);
/* Returns what the job has taken from the buyer's account, net of refunds. */
int64_t gm_faults_cost_nano(const struct gm_faults *faults, const struct gm_faults_job *job);
void gm_faults_cost_check(struct gm_faults *faults);
/* Checks the first four invariants of SECURITY.md, as far as the checks above do not cover them. */
void gm_faults_invariants_check(struct gm_faults *faults);
/* Checks the fifth invariant of SECURITY.md, that no report overstates the verification
   (faults_reports.c). It sends the broker no request, so `info` stays valid. */
void gm_faults_report_check(struct gm_faults *faults, struct gm_faults_job *job,
                            const struct gm_msg_job_info *info);
/* Returns whether two keys that are not banned have signed the same forged result in this job. */
bool gm_faults_has_lie_by_two_keys(const struct gm_faults *faults, size_t job);
/* Checks after every event that no honest worker has lost trust or verified work because of
   another. */
void gm_faults_trust_check(struct gm_faults *faults);
/* Returns the event number of the lease's last note of this kind, or 0 if it has none. With
   `surviving`, notes that a rollback has undone are ignored. */
uint64_t gm_faults_note_moment(const struct gm_faults *faults, const struct gm_faults_lease *lease,
                               enum gm_faults_note_kind kind, bool surviving);

#endif
