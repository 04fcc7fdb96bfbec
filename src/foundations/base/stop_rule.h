/* Decides how a program reacts to signals that ask it to stop. The first begins an orderly exit,
   and only a person who insists ends it at once. Supervisors repeat a signal without meaning that:
   `timeout` signals its child and then its process group, and Slurm signals at both ends of a grace
   period. */
#ifndef GM_BASE_STOP_RULE_H
#define GM_BASE_STOP_RULE_H

#include <stdint.h>

enum { GM_STOP_REPEAT_MS = 2000 };

enum gm_stop_request {
    GM_STOP_INTERRUPT, /* Ctrl-C */
    GM_STOP_TERMINATE, /* SIGTERM */
    GM_STOP_HANGUP,    /* SIGHUP, which both the terminal and its shell may send */
    GM_STOP_WARNING,   /* A scheduler warns of its time limit, with SIGUSR1. */
};

enum gm_stop_action { GM_STOP_BEGIN, GM_STOP_IGNORE, GM_STOP_AT_ONCE };

/* The requests to stop that have arrived so far. A zeroed history has had none. */
struct gm_stop_history {
    bool asked, terminated;
    uint64_t terminated_ms; /* The first SIGTERM came at this time. */
};

/* Records a request to stop in the history, and returns what to do about it. With a grace period,
   no SIGTERM ends the program at once, since its sender will kill it in the end. This function is
   pure. */
enum gm_stop_action gm_stop_decide(struct gm_stop_history *history, enum gm_stop_request request,
                                   bool has_grace, uint64_t now_ms);

#endif
