/* Tests child processes, with the POSIX shell as the program: their pipes, logs and termination. */
#include "gm_test.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/child.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/scratch.h"

enum { WAIT_MS = 1000, FLOOD_BYTES = 1 << 20 };

static struct gm_child shell_start(const char *script, enum gm_child_output output, const char *log)
{
    const char *const words[] = {"sh", "-c", script, NULL};
    const struct gm_child_setup setup = {
        .program = "sh", .words = words, .output = output, .log = log};
    struct gm_child child;
    struct gm_error err;
    gm_write_signals_ignore();
    cr_assert_eq(gm_child_spawn(&child, &setup, &err), GM_OK, "%s", err.text);
    return child;
}

/* Gives the child `input`, and collects its output until every writer has closed that. */
static void child_communicate(struct gm_child *child, struct gm_bytes input, struct gm_buf *output)
{
    gm_buf_init(output, 2 * FLOOD_BYTES);
    while (child->output != 0) {
        uint8_t piece[4096];
        gm_child_pipes_wait(child, input.size_bytes > 0, WAIT_MS);
        const size_t written = gm_child_write(child, input);
        if (written > 0)
            input = (struct gm_bytes){input.data + written, input.size_bytes - written};
        if (input.size_bytes == 0)
            gm_child_input_close(child);
        gm_buf_append(output, piece, gm_child_read(child, piece, sizeof piece));
    }
    gm_child_pipes_close(child);
}

Test(child, more_than_a_pipe_holds_passes_both_ways)
{
    uint8_t *flood = gm_mem_new(FLOOD_BYTES, 1);
    struct gm_buf output;
    struct gm_child child = shell_start("cat; echo error >&2; exit 3", GM_CHILD_ALL_TO_PIPE, NULL);
    child_communicate(&child, (struct gm_bytes){flood, FLOOD_BYTES}, &output);
    cr_assert_eq(output.size_bytes, FLOOD_BYTES + 6);
    cr_assert_arr_eq(output.data + FLOOD_BYTES, "error\n", 6);
    cr_assert_eq(gm_child_wait(&child), 3);
    cr_assert(child.signal == 0 && !gm_child_runs(&child));
    gm_buf_fini(&output);
    gm_mem_free(flood);
}

Test(child, killing_the_group_ends_what_an_ended_child_has_left_behind)
{
    struct gm_buf output;
    struct gm_child child = shell_start("sleep 100000 &", GM_CHILD_TO_PIPE, NULL);
    cr_assert_eq(gm_child_wait(&child), 0);
    gm_child_kill_group(&child);
    /* This returns only if `sleep`, which holds the pipe, was killed too. */
    child_communicate(&child, (struct gm_bytes){0}, &output);
    cr_assert_eq(output.size_bytes, 0);
    gm_buf_fini(&output);
}

Test(child, a_stopped_one_reports_its_signal)
{
    const atomic_bool stop = true;
    struct gm_child child = shell_start("read -r never", GM_CHILD_TO_PIPE, NULL);
    cr_assert(gm_child_runs(&child));
    cr_assert_eq(gm_child_attend(&child, &stop), 128 + 15);
    cr_assert_eq(child.signal, 15);
    gm_child_pipes_close(&child);
}

Test(child, a_log_is_appended_to)
{
    char *folder = NULL;
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    char *log = gm_path_join(folder, "log");
    for (int i = 0; i < 2; i++) {
        struct gm_child child = shell_start("cat; echo a; echo b >&2", GM_CHILD_TO_LOG, log);
        cr_assert_eq(gm_child_wait(&child), 0);
    }
    cr_assert_eq(gm_path_size_bytes(log), 8);
    gm_mem_free(log);
    gm_scratch_remove(folder);
}

Test(child, a_capture_gives_the_output_or_says_that_the_program_is_missing)
{
    struct gm_buf output;
    gm_buf_init(&output, 100);
    const char *const fails[] = {"sh", "-c", "echo text; exit 1", NULL};
    cr_assert_eq(gm_child_capture(fails, NULL, &output, NULL), GM_OK);
    cr_assert(output.size_bytes == 5 && memcmp(output.data, "text\n", 5) == 0);
    const char *const missing[] = {"gradmill-has-no-such-program", NULL};
    cr_assert_eq(gm_child_capture(missing, NULL, &output, NULL), GM_NOT_FOUND);
    gm_buf_fini(&output);
}
