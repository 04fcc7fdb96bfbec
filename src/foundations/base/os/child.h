/* Child processes. A child is killed when the thread that started it ends (on Windows, when the
   process ends). It inherits no signal handler, and no open file but its three standard streams. */
#ifndef GM_BASE_OS_CHILD_H
#define GM_BASE_OS_CHILD_H

#include <stdatomic.h>
#include <stdint.h>

#include "foundations/base/bytes.h"

enum { GM_CHILD_CANNOT_START = 127 }; /* the exit code, as in a shell */

/* A child process. A zeroed struct means that none is running and no pipes are open. */
struct gm_child {
    int64_t pid;   /* The process id, or 0 once the child has been reaped. */
    int64_t group; /* Identifies the child and its descendants, even after the child has exited. */
    /* Once the child has been reaped, this is its exit code, or 128 + `signal`. */
    int code;
    int signal;             /* The signal that ended the child, or 0. */
    intptr_t input, output; /* Our ends of the pipes, which are 0 while they are closed. */
};

enum gm_child_output {
    GM_CHILD_TO_LOG,      /* The child's stdout and stderr are appended to the file `log`. */
    GM_CHILD_TO_PIPE,     /* The child's stdin and stdout are pipes, and it shares our stderr. */
    GM_CHILD_ALL_TO_PIPE, /* The child's stdin and stdout are pipes, and stderr joins stdout. */
};

struct gm_child_setup {
    const char *program;            /* A name without a slash is looked up in PATH. */
    const char *const *words;       /* The child's argv, which ends with NULL. */
    const char *const *environment; /* With NULL, the child inherits our environment. */
    enum gm_child_output output;
    const char *log;
    /* If set, the child may ask for a password at the terminal. Otherwise it gets a session and a
       process group of its own. In both cases Ctrl-C reaches only the parent, which then
       decides. */
    bool prompts;
};

enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err) GM_MUST_USE;

/* Runs a program as a shell would, with our terminal and Ctrl-C, and appends its output to `out`.
   Returns GM_NOT_FOUND if there is no such program, and ignores its exit code. Once the optional
   *stop is set, the program is asked to finish; on Windows, only the console does that. */
enum gm_status gm_child_capture(const char *const *words, const atomic_bool *stop,
                                struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

/* ---- the child's pipes, which never block ---- */

/* Writes as much as fits to the child's stdin, and returns the number of bytes. Closes the pipe if
   the child has closed its end. */
size_t gm_child_write(struct gm_child *child, struct gm_bytes bytes) GM_MUST_USE;
/* Reads the output that is available, and returns the number of bytes. Closes the pipe at EOF. */
size_t gm_child_read(struct gm_child *child, void *out, size_t size_bytes) GM_MUST_USE;
/* Waits at most `wait_ms` until there is output or, with `to_write`, room for input. */
void gm_child_pipes_wait(const struct gm_child *child, bool to_write, int wait_ms);
void gm_child_input_close(struct gm_child *child);
void gm_child_pipes_close(struct gm_child *child);

/* ---- stopping the child, and waiting for it ---- */

/* gm_child_stop asks the child to finish, and gm_child_kill ends it at once. Both do nothing if it
   is not running. */
void gm_child_stop(const struct gm_child *child);
void gm_child_kill(const struct gm_child *child);
/* Kills the child and all its descendants, including orphans. The child must have been started
   without `prompts`. */
void gm_child_kill_group(struct gm_child *child);

/* Whether the child is still running. A child that has exited is reaped. */
bool gm_child_runs(struct gm_child *child);
/* Blocks until the child exits, and returns its exit code, or 0 if it was not running. */
int gm_child_wait(struct gm_child *child);
/* Waits like gm_child_wait, but asks the child to finish once *stop is set. */
int gm_child_attend(struct gm_child *child, const atomic_bool *stop);

#endif
