/* A paid market on the server's own storage code, where faults meet: backups, restores, failovers,
   lost replies, cancellations and a worker that turns dishonest. test_faults.c draws them from a
   seed, with the jobs' mode and the number of partitions, of which each has a struct gm_faults.
   Its functions expect `sim->at` to be its broker. The oracle sees messages, the ledger and the
   public log, and of the broker's memory only what it thinks of each key. */
#ifndef GM_MARKET_FAULTS_H
#define GM_MARKET_FAULTS_H

#include "gm_test.h"

#include "broker/server/store/journal.h"
#include "sim_state.h"
#include "trust/token/token_posting.h"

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

/* What is counted. Those before RESTORE_BRANCH must happen in every run of the test, and the others
   in a long one, but for the exceptions. */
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
    X(CLEAN_FED, "clean fed jobs whose answers were compared")                                     \
    X(FEED_REPEATED, "feeds that were sent again")                                                 \
    X(REPORT, "reports of confirmed steps compared with signatures")                               \
    X(GROUP_STEP, "steps that a group of devices computed")                                        \
    X(YIELD, "devices that were closed before their result was delivered")                         \
    X(PAID_TWIN, "honest twins found paid")                                                        \
    X(MOVE, "moves of a worker to another partition")                                              \
    X(TRANSFER, "transfers of credits between partitions")                                         \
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

/* Moments are numbers of the broker's events (gm_simulated.decisions); 0 is never. */

struct gm_faults_backup {
    struct gm_blob_table blobs;
    uint64_t moment;
};

struct gm_faults_disk {
    char *folder;
    char broker_folder[GM_FAULTS_PATH_SIZE], log_folder[GM_FAULTS_PATH_SIZE];
    bool planned;                    /* the next start follows no crash */
    struct gm_broker_runner *runner; /* without threads or ports; NULL: the broker is down */
    bool standby;                    /* it is the standby's, which has its own log folder */
    struct gm_journal unwritten;     /* what the thread of ledger.db has not taken yet */
    struct gm_faults_backup backups[GM_FAULTS_BACKUPS_MAX];
    size_t backup_count;
    struct gm_faults_backup replica; /* when it stopped receiving; moment 0: it keeps up */
    struct gm_journal journal;
    uint64_t lag_count; /* transactions that the replica lacks */
};

struct gm_faults_command {
    struct gm_message message;
    const struct gm_key *sender;
    size_t buyer;    /* SIZE_MAX: it is nobody's of them */
    bool pending;    /* its sender has heard no answer */
    bool unheard;    /* an answer was lost */
    uint64_t sent;   /* the moment of its last try */
    uint64_t booked; /* the first moment at which the broker agreed to it */
};

struct gm_faults_job {
    bool decided; /* on its doubtful steps: if it still waits, its --redo is too low */
    uint8_t id[GM_ID_BYTES];
    size_t buyer;
    uint64_t judged[4]; /* what its last checked report said, and the bans and restores by then */
    uint64_t redo_ppm;  /* the most that its buyer has allowed */
    uint64_t approved;  /* the first moment at which its buyer agreed to pay for a recheck */
    uint64_t cancelled; /* the moment at which its buyer saw that it was */
    uint64_t done;      /* the first at which its buyer saw that it was */
    uint64_t cut_short; /* the last moment at which it was cancelled while it lacked blobs */
    struct gm_message fed[2]; /* its buyer's newest feed, and an older one; type 0: none */
};

struct gm_faults_buyer {
    struct gm_key key;
    bool wants;   /* its job is to run */
    bool gave_up; /* it cancels instead */
    bool content; /* all of its jobs had ended when it last looked */
    uint64_t redo_ppm;
    uint32_t stop_step;     /* it ends its fed job before this step; 0: it does not */
    uint64_t dead_until_ms; /* it feeds nothing before then */
    uint64_t recheck; /* its choice about doubtful steps; 0: it raises --redo where that helps */
};

enum { GM_FAULTS_FED_STEPS_MAX = 16 };

struct gm_faults_lease {
    uint8_t id[GM_ID_BYTES], nonce[GM_TOKEN_NONCE_BYTES];
    const struct gm_machine *holder;
    uint32_t life; /* of its process */
    size_t key, job;
    struct gm_hash task, program;
    uint64_t taint;                  /* of its inputs */
    enum gm_segment_purpose purpose; /* 0: it is a single task */
    uint32_t step_count, plan_count; /* that a segment has committed, and was leased */
    uint32_t step;
    uint64_t position; /* in the dataset */
    uint64_t flops, price;
    uint64_t fed_flops[GM_FAULTS_FED_STEPS_MAX]; /* of each step, by the lengths in its commit */
    uint64_t granted, due_ms, heard_ms;
    bool late; /* the worker missed its heartbeats or its deadline, or gave the lease back */
    bool lied, untraced;
    bool false_tokens;    /* as a liar's second run, it has chosen others than it was given */
    bool claims_nan;      /* its worker said that a step diverges */
    uint32_t zeros_count; /* of its audits that found mostly zeros */
    uint32_t pay_count;
    uint64_t pay_nano, paid; /* the amount, and its moment */
};

enum gm_faults_note_kind {
    GM_FAULTS_ATTESTED,
    GM_FAULTS_DELIVERED, /* all of it is uploaded, and it is not void */
    GM_FAULTS_ACCEPTED,
    GM_FAULTS_REFUSED, /* in time, and the lease is said to be over */
};

struct gm_faults_note {
    enum gm_faults_note_kind kind;
    size_t lease;
    uint64_t moment;
};

/* A result that the broker has taken from a key. */
struct gm_faults_signature {
    size_t lease;
    uint32_t step; /* of the job: under DiLoCo its round */
    uint64_t part; /* tells the shards or replicas of a step apart; GM_FAULTS_WHOLE: it is all */
    struct gm_hash root;
    uint64_t moment;
};
#define GM_FAULTS_WHOLE UINT64_MAX

struct gm_faults_posting {
    struct gm_hash hash;
    uint64_t moment;
    struct gm_posting_token token;
};

/* From `first` on, the broker continued from its state at `from`. */
struct gm_faults_branch {
    uint64_t first, from;
    bool forks; /* it continued without the ledger's newer entries, too */
    bool lacks_blobs;
};

struct gm_faults {
    struct gm_sim *sim;
    struct gm_sim_broker *at;
    uint64_t *counts; /* by enum gm_faults_event */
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
    struct gm_faults_posting *postings; /* as they were committed */
    size_t branch_count, lease_count, note_count, posting_count, posting_capacity;
    struct gm_faults_standing {
        uint64_t trust, dropped;
        double weight;
    } standings[GM_SIM_MACHINES_MAX]; /* after the last event... */
    uint32_t standings_life;          /* ...of this start of the broker */
    uint64_t forked_nano;             /* in transfers that the final ledger lacks */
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
/* Kills the broker if it runs, and starts it. The simulator calls the first after a crash. */
void gm_faults_open(struct gm_faults *faults);
void gm_faults_start(struct gm_faults *faults);
/* Stops it in order: ledger.db and the public log are complete. */
void gm_faults_stop(struct gm_faults *faults);
void gm_faults_commit_record(struct gm_faults *faults);
/* Hands the newest transactions to the thread of ledger.db. */
void gm_faults_ledger_write(struct gm_faults *faults);
void gm_faults_ledger_lose(struct gm_faults *faults);
void gm_faults_backup(struct gm_faults *faults);
void gm_faults_restore(struct gm_faults *faults, size_t backup);
/* The database's replica receives nothing from now on. */
void gm_faults_lag_begin(struct gm_faults *faults);
/* The rows of the table in docs/reference/broker.md, "PostgreSQL failover". */
enum gm_faults_failover {
    GM_FAULTS_SURVIVES,
    GM_FAULTS_DIVERGES,
    GM_FAULTS_DIES,
    GM_FAULTS_STANDBY, /* until gm_faults_standby_end */
};
/* The replica is promoted. Blobs that only it names are missing until gm_faults_blobs_return. */
void gm_faults_failover(struct gm_faults *faults, enum gm_faults_failover how);
void gm_faults_blobs_return(struct gm_faults *faults);
void gm_faults_standby_end(struct gm_faults *faults);
void gm_faults_disk_fini(struct gm_faults *faults);

/* ---- the operator and the buyers (faults_clients.c) ---- */
/* NULL: the broker does not know the job. */
const struct gm_msg_job_info *gm_faults_status(struct gm_faults *faults,
                                               const struct gm_faults_job *job);
/* Buyers get their credits at the first partition, wherever their jobs run. */
void gm_faults_clients_open(struct gm_faults *faults, const struct gm_faults *first);
/* A credit, debit or bond; or a command that was answered long ago, once more. */
void gm_faults_money_command_add(struct gm_faults *faults);
/* Buyers look at their jobs and act, and everybody repeats what has no answer yet. */
void gm_faults_clients_act(struct gm_faults *faults);
bool gm_faults_clients_finished(const struct gm_faults *faults);

/* ---- the oracle (faults_oracle.c, faults_ledger.c) ---- */
void gm_faults_observe(struct gm_faults *faults, const struct gm_broker_event *event);
/* Nobody can reach the broker for so long from now on, which makes no worker late. */
void gm_faults_absence_note(struct gm_faults *faults, uint64_t away_ms);
void gm_faults_branch(struct gm_faults *faults, uint64_t from, bool forks);
bool gm_faults_is_ancestor(const struct gm_faults *faults, uint64_t moment, uint64_t later);
/* Whether the broker's state descends from that moment. */
bool gm_faults_moment_survives(const struct gm_faults *faults, uint64_t moment);
/* Whether what was posted at that moment was left behind by a standby. */
bool gm_faults_lost_in_fork(const struct gm_faults *faults, uint64_t moment);
/* A request that is repeated after a restore makes a second lease with the same id. */
struct gm_faults_lease *gm_faults_lease_find(struct gm_faults *faults, const uint8_t *id,
                                             uint64_t moment);
const struct gm_sim_job *gm_faults_job_of(const struct gm_faults *faults,
                                          const struct gm_faults_lease *lease);
uint64_t gm_faults_step_flops(const struct gm_faults *faults, const struct gm_sim_job *job,
                              uint32_t step, bool decodes);
struct gm_faults_job *gm_faults_job_find(struct gm_faults *faults, const uint8_t *id);
void gm_faults_weights_check(struct gm_faults *faults);
/* Ends the day and stops the broker. Afterwards `postings` are those of the final ledger. Returns
   the credits that it has sent to other partitions, less those that came. */
int64_t gm_faults_ledger_check(struct gm_faults *faults);
void gm_faults_pay_check(struct gm_faults *faults);
void gm_faults_cost_check(struct gm_faults *faults);
/* The first four of SECURITY.md, as far as the checks above have not covered them. */
void gm_faults_invariants_check(struct gm_faults *faults);
/* The fifth (faults_reports.c). It asks the broker nothing, so `info` stays valid. */
void gm_faults_report_check(struct gm_faults *faults, struct gm_faults_job *job,
                            const struct gm_msg_job_info *info);
/* Whether two keys that are not banned have signed the same lie in this job. */
bool gm_faults_lie_is_seconded(const struct gm_faults *faults, size_t job);
/* After every event: no honest key has lost trust or weight through another one. */
void gm_faults_trust_check(struct gm_faults *faults);
/* The last moment of such a note, in the surviving history or in any; 0: there is none. */
uint64_t gm_faults_note_moment(const struct gm_faults *faults, const struct gm_faults_lease *lease,
                               enum gm_faults_note_kind kind, bool surviving);

#endif
