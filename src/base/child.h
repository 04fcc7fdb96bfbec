/* Child processes. A child is killed when the thread that started it ends. It inherits no signal
   handler, and no descriptor but the three that it is given. */
#ifndef GM_BASE_CHILD_H
#define GM_BASE_CHILD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/status.h"

enum { GM_CHILD_CANNOT_START = 127 }; /* the exit code, as in a shell */

struct gm_child {
    pid_t pid; /* 0: not running */
    int code;  /* as from gm_child_wait, once gm_child_runs has found it ended */
};

struct gm_child_setup {
    const char *program;            /* without a slash, it is looked up in PATH */
    const char *const *words;       /* its argv, which ends with NULL */
    const char *const *environment; /* NULL: that of this process */
    int input, output, errors;      /* -1: /dev/null */
    /* It may ask for a password at the terminal. Otherwise it leads a session and a process group
       of its own. In both cases Ctrl-C reaches only its parent, which then decides. */
    bool prompts;
};

enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err) GM_MUST_USE;
/* Makes a pipe that no child inherits. The end with the index `ours` does not block. */
enum gm_status gm_child_pipe(int ends[static 2], int ours, struct gm_error *err) GM_MUST_USE;
/* Closes the end unless it is -1, and sets it to -1. */
void gm_child_pipe_close(int *end);

/* Sends a signal; nothing happens to one that is not running. */
void gm_child_signal(const struct gm_child *child, int number);
/* Blocks until it has ended; its exit code, or 128 + the signal that ended it. */
int gm_child_wait(struct gm_child *child);
/* The same; once *stop is set it is asked to end. */
int gm_child_attend(struct gm_child *child, const atomic_bool *stop);
/* Whether it still runs; one that has ended is collected. */
bool gm_child_runs(struct gm_child *child);

#endif
