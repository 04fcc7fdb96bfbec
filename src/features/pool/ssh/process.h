/* Runs the system's `ssh` as a child process, and reads its output line by line. An untrusted host
   writes that output, so lines are limited in length, and reduced to printable text before anybody
   sees them. */
#ifndef GM_POOL_SSH_PROCESS_H
#define GM_POOL_SSH_PROCESS_H

#include "foundations/base/bytes.h"
#include "foundations/base/os/child.h"

enum { GM_SSH_LINE_CHARS = 32768, GM_SSH_POLL_MS = 20 };

typedef void gm_ssh_line_fn(void *ctx, const char *line);

/* Zero this struct before its first use. */
struct gm_ssh_process {
    struct gm_child child;
    bool is_open;
    struct gm_bytes input; /* the bytes still to be written to the child's input */
    size_t line_size;
    char line[GM_SSH_LINE_CHARS];
};

/* Starts ssh with the arguments `words`, of which the first is "ssh" itself. */
enum gm_status gm_ssh_process_start(struct gm_ssh_process *process, const char *const *words,
                                    bool prompts, struct gm_error *err) GM_MUST_USE;
/* Waits up to `wait_ms` for the process, writes some of its input, and passes each nonempty line of
   its output to `take`. Returns false once the process has ended and all of its output has been
   read. */
bool gm_ssh_process_step(struct gm_ssh_process *process, int wait_ms, gm_ssh_line_fn *take,
                         void *ctx);
/* Ends the process if it is still running. */
void gm_ssh_process_end(struct gm_ssh_process *process);

#endif
