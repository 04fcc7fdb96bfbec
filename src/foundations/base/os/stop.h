/* Requests to stop, such as Ctrl-C and SIGTERM: the first asks to finish what is running, and
   base/stop_rule.h says which later ones end the process at once. SIGUSR1 and SIGCONT, for who
   wants them: give the machine back for a while, and go on. A thread of its own waits for them, so
   that no handler runs in the midst of other work. */
#ifndef GM_BASE_OS_STOP_H
#define GM_BASE_OS_STOP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "foundations/base/status.h"
#include "foundations/base/stop_rule.h"

/* Called from that thread; NULL: nothing is to be done. */
struct gm_stop_calls {
    void (*heard)(void *ctx);             /* on the first signal to end */
    void (*pause)(void *ctx, bool pause); /* SIGUSR1: true, SIGCONT: false; NULL: not listened to */
    void *ctx;

    /* The warnings of schedulers, SIGUSR1, SIGUSR2 and SIGXCPU, are requests to stop. There is no
       `pause` then. */
    bool takes_warning;
    /* This is called if the program still runs so long after the first request. The process then
       ends with the exit code that it returns. */
    int (*overdue)(void *ctx);
    uint64_t overdue_ms;
};

struct gm_stop {
    pthread_t thread;
    atomic_bool asked;
    enum gm_stop_request request; /* the first one, once `asked` is set */
    atomic_bool closing;
    struct gm_stop_calls calls;
};

/* Says that this process has a grace period (base/stop_rule.h). */
void gm_stop_grace_set(void);
/* Call it before any other thread is started: they inherit the blocked signals. */
enum gm_status gm_stop_start(struct gm_stop *stop, struct gm_stop_calls calls,
                             struct gm_error *err) GM_MUST_USE;
void gm_stop_end(struct gm_stop *stop);

/* Makes a closed pipe and a file at its size limit errors of a write, which do not end the process.
   Like all of this header, it is for a program: the library uses gm_write_signals_block. */
void gm_write_signals_ignore(void);

#endif
