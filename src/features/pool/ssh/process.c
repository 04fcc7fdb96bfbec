#include "features/pool/ssh/process.h"

#include <assert.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"

enum { PIPE_BYTES = 65536, END_MS = 2000 };

enum gm_status gm_ssh_process_start(struct gm_ssh_process *process, const char *const *words,
                                    bool prompts, struct gm_error *err)
{
    const struct gm_child_setup setup = {
        .program = words[0], .words = words, .output = GM_CHILD_ALL_TO_PIPE, .prompts = prompts};
    assert(!process->is_open);
    process->input = (struct gm_bytes){.size_bytes = 0};
    process->line_size = 0;
    GM_TRY(gm_child_spawn(&process->child, &setup, err));
    process->is_open = true;
    return GM_OK;
}

static void input_write(struct gm_ssh_process *process)
{
    struct gm_bytes *input = &process->input;
    const size_t count = gm_child_write(&process->child, *input);
    if (count > 0)
        *input = (struct gm_bytes){input->data + count, input->size_bytes - count};
}

static void line_end(struct gm_ssh_process *process, gm_ssh_line_fn *take, void *ctx)
{
    if (process->line_size == 0)
        return;
    process->line[process->line_size] = '\0';
    process->line_size = 0;
    gm_plain_text(process->line);
    take(ctx, process->line);
}

/* Reads only once, which is enough for all that a pipe holds, so that a flood of output cannot make
   the caller miss its deadlines. */
static void output_read(struct gm_ssh_process *process, gm_ssh_line_fn *take, void *ctx)
{
    char bytes[PIPE_BYTES];
    const size_t count = gm_child_read(&process->child, bytes, sizeof bytes);
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] == '\n' || bytes[i] == '\r')
            line_end(process, take, ctx);
        else if (process->line_size + 1 < sizeof process->line)
            process->line[process->line_size++] = bytes[i];
    }
}

bool gm_ssh_process_step(struct gm_ssh_process *process, int wait_ms, gm_ssh_line_fn *take,
                         void *ctx)
{
    if (!process->is_open)
        return false;
    /* A process that has closed its output is about to end, so the wait is only 1 ms then. */
    gm_child_pipes_wait(&process->child, process->input.size_bytes > 0,
                        process->child.output == 0 && wait_ms > 0 ? 1 : wait_ms);
    input_write(process);
    const bool runs = gm_child_runs(&process->child);
    output_read(process, take, ctx);
    if (!runs)
        line_end(process, take, ctx);
    return runs;
}

/* The process gets SIGTERM before SIGKILL, so that ssh can restore the terminal after a prompt, and
   end its ProxyCommand. */
void gm_ssh_process_end(struct gm_ssh_process *process)
{
    if (!process->is_open)
        return;
    process->is_open = false;
    gm_child_pipes_close(&process->child);
    gm_child_stop(&process->child);
    for (int waited_ms = 0; gm_child_runs(&process->child); waited_ms++) {
        if (waited_ms == END_MS)
            gm_child_kill(&process->child);
        gm_clock_wait_ms(1);
    }
}
