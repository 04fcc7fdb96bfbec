/* The privacy budget's append-only log (tlog/writer.h), in a folder of its own: nobody can remove
   an entry without its witness noticing. */
#ifndef GM_FEDERATED_PRIVACY_BUDGET_LOG_H
#define GM_FEDERATED_PRIVACY_BUDGET_LOG_H

#include "foundations/tlog/writer.h"
#include "roles/federated/privacy/rdp_accountant.h"

/* One charge to the privacy budget, for a noisy sum that was released or was about to be. */
struct gm_spending {
    /* The names of the step and of its dataset. A repeated step gives the same bytes, so it is
       charged only once. */
    struct gm_hash step, set;
    struct gm_rdp_step cost;
    uint64_t unix_s;
};

struct gm_budget_log {
    char *folder;
    struct gm_tlog_writer *log; /* NULL if the log is open only for reading. */
    struct gm_rdp budget;
    struct gm_spending *entries;
    size_t count;
};

/* Opens the budget log in `folder`. With `writes`, it is created if necessary; only one process may
   write at a time. */
enum gm_status gm_budget_log_open(struct gm_budget_log *ledger, const char *folder, bool writes,
                                  struct gm_error *err) GM_MUST_USE;
void gm_budget_log_close(struct gm_budget_log *ledger);

const struct gm_spending *gm_budget_log_find(const struct gm_budget_log *ledger,
                                             const struct gm_hash *step);
/* Appends the charges. They are signed and on the disk when this returns. */
enum gm_status gm_budget_log_add(struct gm_budget_log *ledger, const struct gm_spending *spendings,
                                 size_t count, struct gm_error *err) GM_MUST_USE;
/* Returns GM_OK if the witness has countersigned the whole log, and GM_BUSY if it has not yet.
   GM_UNTRUSTED means that it has signed a longer or different log, so this folder is an old
   copy. */
enum gm_status gm_budget_log_witness_check(const struct gm_budget_log *ledger, const char *vkey,
                                           const char *checkpoint,
                                           struct gm_error *err) GM_MUST_USE;

#endif
