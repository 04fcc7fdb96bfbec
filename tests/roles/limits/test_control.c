/* Tests the control socket in a worker's folder, through which other processes query it. */
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "roles/limits/server/control.h"

static void echo_handler(void *ctx, const char *ask, struct gm_buf *out)
{
    gm_buf_append(out, ctx, strlen(ctx));
    gm_buf_append(out, ask, strlen(ask));
}

static void answer_expect(const char *folder, const char *ask, const char *expected)
{
    struct gm_buf answer;
    struct gm_error err;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    cr_assert_eq(gm_control_ask(folder, ask, &answer, &err), GM_OK, "%s", err.text);
    cr_assert_eq(answer.size_bytes, strlen(expected));
    cr_assert_arr_eq(answer.data, expected, answer.size_bytes);
    gm_buf_fini(&answer);
}

static enum gm_status query_status(const char *folder, const char *ask)
{
    struct gm_buf answer;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    const enum gm_status status = gm_control_ask(folder, ask, &answer, NULL);
    gm_buf_fini(&answer);
    return status;
}

Test(control, answers_a_line_with_a_line_until_it_is_closed)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_control *control;
    char heard[] = "heard ";
    cr_assert_eq(query_status(folder.path, "top"), GM_NOT_FOUND);
    cr_assert_eq(gm_control_open(folder.path, false, echo_handler, heard, &control, NULL), GM_OK);
    answer_expect(folder.path, "top", "heard top");
    answer_expect(folder.path, "pause 5", "heard pause 5");
    gm_control_close(control);
    cr_assert_eq(query_status(folder.path, "top"), GM_NOT_FOUND);
    gm_folder_free(&folder);
}

Test(control, a_question_that_is_too_long_gets_no_answer_and_the_next_one_does)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_control *control;
    char heard[] = "", lots[4 * GM_CONTROL_ASK_SIZE];
    memset(lots, 'x', sizeof lots - 1);
    lots[sizeof lots - 1] = '\0';
    cr_assert_eq(gm_control_open(folder.path, false, echo_handler, heard, &control, NULL), GM_OK);
    cr_assert_eq(query_status(folder.path, lots), GM_PEER);
    answer_expect(folder.path, "top", "top");
    gm_control_close(control);
    gm_folder_free(&folder);
}

/* This must also hold if a killed process has left its socket behind, and in a folder with a long
   name. */
Test(control, only_who_may_write_to_the_socket_can_ask)
{
    struct gm_folder folder = gm_folder_new();
    char name[201];
    char heard[] = "";
    struct stat info;
    memset(name, 'n', sizeof name - 1);
    name[sizeof name - 1] = '\0';
    char *inner = gm_path_join(folder.path, name);
    cr_assert_eq(gm_dir_make(inner, 0700, NULL), GM_OK);
    char *socket = gm_path_join(inner, "control");
    cr_assert_eq(gm_file_write(socket, 0666, (struct gm_bytes){NULL, 0}, NULL), GM_OK);
    for (int group = 0; group < 2; group++) {
        struct gm_control *control;
        cr_assert_eq(gm_control_open(inner, group == 1, echo_handler, heard, &control, NULL),
                     GM_OK);
        cr_assert_eq(stat(socket, &info), 0);
        cr_assert_eq(info.st_mode & 0777, group == 1 ? 0660 : 0600);
        answer_expect(inner, "top", "top");
        gm_control_close(control);
        cr_assert_eq(access(socket, F_OK), -1);
    }
    gm_mem_free(socket);
    gm_mem_free(inner);
    gm_folder_free(&folder);
}
