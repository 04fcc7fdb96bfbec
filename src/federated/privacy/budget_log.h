/* The privacy budget's append-only log (tlog/writer.h), in a folder of its own: nobody can remove
   an entry without its witness noticing. */
#ifndef GM_FEDERATED_PRIVACY_BUDGET_LOG_H
#define GM_FEDERATED_PRIVACY_BUDGET_LOG_H

#include "federated/privacy/rdp_accountant.h"
#include "tlog/writer.h"

/* One sum that left, or was about to. */
struct gm_spending {
    struct gm_hash step, set; /* the same step gives the same bytes, and is paid for once */
    struct gm_rdp_step cost;
    uint64_t unix_s;
};

struct gm_budget_log {
    char *folder;
    struct gm_tlog_writer *log; /* NULL: opened for reading */
    struct gm_rdp budget;
    struct gm_spending *entries;
    size_t count;
};

/* Makes it if need be. One process at a time writes. */
enum gm_status gm_budget_log_open(struct gm_budget_log *ledger, const char *folder, bool writes,
                                  struct gm_error *err) GM_MUST_USE;
void gm_budget_log_close(struct gm_budget_log *ledger);

const struct gm_spending *gm_budget_log_find(const struct gm_budget_log *ledger,
                                             const struct gm_hash *step);
/* They are on the disk, signed, when this returns. */
enum gm_status gm_budget_log_add(struct gm_budget_log *ledger, const struct gm_spending *spendings,
                                 size_t count, struct gm_error *err) GM_MUST_USE;
/* Whether the witness has signed all that is here: GM_BUSY: not yet. GM_UNTRUSTED: it has seen more
   than there is, or something else: the folder is an old copy. */
enum gm_status gm_budget_log_witnessed(const struct gm_budget_log *ledger, const char *vkey,
                                       const char *checkpoint, struct gm_error *err) GM_MUST_USE;

#endif
