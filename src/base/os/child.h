/* Child processes. A child is killed when the thread that started it ends, or on Windows the
   process. It inherits no signal handler, and no open file but its three standard streams. */
#ifndef GM_BASE_OS_CHILD_H
#define GM_BASE_OS_CHILD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

enum { GM_CHILD_CANNOT_START = 127 }; /* the exit code, as in a shell */

/* A zeroed one is not running, and has no pipes. */
struct gm_child {
    int64_t pid;   /* It is 0 once the child's end has been seen. */
    int64_t group; /* This names the child and what it has started, also after its end. */
    /* Once the child's end has been seen, this is its exit code, or 128 + `signal`. */
    int code;
    int signal;             /* The signal that ended it, or 0. */
    intptr_t input, output; /* Our ends of the pipes, which are 0 while they are closed. */
};

enum gm_child_output {
    GM_CHILD_TO_LOG,      /* Its output and errors are appended to the file `log`. */
    GM_CHILD_TO_PIPE,     /* We write its input and read its output, and its errors join ours. */
    GM_CHILD_ALL_TO_PIPE, /* The same, but its errors come with its output. */
};

struct gm_child_setup {
    const char *program;            /* Without a slash, it is looked up in PATH. */
    const char *const *words;       /* Its argv, which ends with NULL. */
    const char *const *environment; /* With NULL, it gets that of this process. */
    enum gm_child_output output;
    const char *log;
    /* It may ask for a password at the terminal. Otherwise it leads a session and a process group
       of its own. In both cases Ctrl-C reaches only its parent, which then decides. */
    bool prompts;
};

enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err) GM_MUST_USE;

/* Runs a program as a shell would, with our terminal and Ctrl-C, and appends its output to `out`.
   Returns GM_NOT_FOUND if there is no such program, and ignores its exit code. Once the optional
   *stop is set, the program is asked to finish; on Windows, only the console does that. */
enum gm_status gm_child_capture(const char *const *words, const atomic_bool *stop,
                                struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

/* ---- its pipes, which never block ---- */

/* Writes as much as fits, and returns how much that was. It closes the pipe if the child has. */
size_t gm_child_write(struct gm_child *child, struct gm_bytes bytes) GM_MUST_USE;
/* Reads what is there, and returns how much that was. It closes the pipe at its end. */
size_t gm_child_read(struct gm_child *child, void *out, size_t size_bytes) GM_MUST_USE;
/* Waits at most `wait_ms` until there is output or, with `to_write`, room for input. */
void gm_child_pipes_wait(const struct gm_child *child, bool to_write, int wait_ms);
void gm_child_input_close(struct gm_child *child);
void gm_child_pipes_close(struct gm_child *child);

/* ---- its end ---- */

/* The first asks the child to finish, and the second ends it at once. Both do nothing to one that
   is not running. */
void gm_child_stop(const struct gm_child *child);
void gm_child_kill(const struct gm_child *child);
/* Kills a child without `prompts`, and all that it has started or left behind. */
void gm_child_kill_group(struct gm_child *child);

/* Whether it still runs. One that has ended is collected. */
bool gm_child_runs(struct gm_child *child);
/* Blocks until it has ended, and returns its `code`, or 0 if it was not running. */
int gm_child_wait(struct gm_child *child);
/* Does the same, and asks the child to finish once *stop is set. */
int gm_child_attend(struct gm_child *child, const atomic_bool *stop);

#endif
