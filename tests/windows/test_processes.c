/* Tests child processes, stop requests, the console, DLL loading and sockets on Windows. The child
   is this program itself, in the role that its first argument names. */
#include "foundations/base/os_fixture.h"

#include <winsock2.h>
#include <ws2tcpip.h>

#include "foundations/base/os/child.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/library.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/socket.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/os/windows/native.h"

enum { FLOOD_BYTES = 1 << 20, WAIT_MS = 1000 };

#define WORDS(...) ((const char *const[]){"child", "--role", __VA_ARGS__, NULL})

static struct gm_child child_start(const char *const *words, const char *log)
{
    const struct gm_child_setup setup = {.program = gm_process_reexec_path(),
                                         .words = words,
                                         .output = log ? GM_CHILD_TO_LOG : GM_CHILD_ALL_TO_PIPE,
                                         .log = log};
    struct gm_child child;
    OK(gm_child_spawn(&child, &setup, &err));
    return child;
}

/* ---- the child's roles ---- */

static int words_print(int count, char **words)
{
    for (int i = 0; i < count; i++)
        (void)printf("<%s>", words[i]);
    const char *value = getenv("GM_TEST_VALUE");
    (void)printf("%s\n", value != NULL ? value : "");
    return 0;
}

static int input_copy(void)
{
    for (int c; (c = getchar()) != EOF;)
        (void)putchar(c);
    (void)fflush(stdout);
    (void)fputs("error\n", stderr);
    return 3;
}

static int overdue_exit_code(void *ctx)
{
    (void)ctx;
    return 75;
}

/* Waits for a request to stop. A `stubborn` child receives it, but never finishes. */
static int stop_request_await(bool stubborn)
{
    struct gm_stop stop;
    OK(gm_stop_start(&stop, (struct gm_stop_calls){.overdue = stubborn ? overdue_exit_code : NULL},
                     &err));
    (void)fputs("ready", stderr);
    (void)fflush(stderr);
    while (stubborn || !atomic_load(&stop.asked))
        gm_clock_wait_ms(5);
    gm_stop_end(&stop);
    return 10 + (int)stop.request;
}

/* Starts a grandchild that inherits this process's standard output, and outlives it. */
static int orphan_process_start(void)
{
    char command[] = "child --role sleep";
    STARTUPINFOA start = {.cb = sizeof start,
                          .dwFlags = STARTF_USESTDHANDLES,
                          .hStdOutput = GetStdHandle(STD_OUTPUT_HANDLE)};
    PROCESS_INFORMATION started;
    return !CreateProcessA(_pgmptr, command, NULL, NULL, TRUE, 0, NULL, NULL, &start, &started);
}

/* Types a line into this process's own hidden console, and prints what gm_stdio_line_read()
   gets. */
static int console_round_trip(void)
{
    static const wchar_t keys[] = L"\x00e4\x4e2d\r";
    char *line = NULL;
    size_t room = 0;
    DWORD count;
    cr_assert(freopen("CONIN$", "r+b", stdin) != NULL && freopen("CONOUT$", "w+b", stderr) != NULL);
    gm_console_prepare();
    for (const wchar_t *key = keys; *key != 0; key++) {
        const INPUT_RECORD press = {
            KEY_EVENT,
            .Event.KeyEvent = {TRUE, 1, *key == L'\r' ? VK_RETURN : 0, .uChar.UnicodeChar = *key}};
        cr_assert(WriteConsoleInputW(CreateFileA("CONIN$", GENERIC_WRITE, 3, NULL, 3, 0, NULL),
                                     &press, 1, &count));
    }
    HANDLE screen = CreateFileA("CONOUT$", GENERIC_READ, 3, NULL, OPEN_EXISTING, 0, NULL);
    wchar_t shown[2];
    DWORD mode;
    /* Buffer stderr, since Wine otherwise writes byte by byte, and its console does not reassemble
       UTF-8. */
    cr_assert_eq(setvbuf(stderr, NULL, _IOFBF, BUFSIZ), 0);
    (void)fputs("\xc3\xa9\n\xd0\xb6\n", stderr);
    (void)fflush(stderr);
    for (SHORT row = 0; row < 2; row++)
        cr_assert(ReadConsoleOutputCharacterW(screen, &shown[row], 1, (COORD){0, row}, &count));
    cr_assert(GetConsoleMode(screen, &mode) && gm_stdio_line_read(stdin, &line, &room) > 0);
    (void)printf("%x %x, sequences %d, terminals %d%d%d, wide %d, %s", shown[0], shown[1],
                 (mode & ENABLE_VIRTUAL_TERMINAL_PROCESSING) != 0, gm_terminal_is(stdin),
                 gm_terminal_is(stdout), gm_terminal_is(stderr), gm_terminal_columns(stderr) > 0,
                 line);
    return 0;
}

__attribute__((constructor)) static void role_play(void)
{
    if (__argc < 3 || strcmp(__argv[1], "--role") != 0)
        return;
    const char *role = __argv[2];
    OK(gm_process_start(&err));
    if (strcmp(role, "sleep") == 0)
        Sleep(INFINITE);
    exit(strcmp(role, "words") == 0     ? words_print(__argc - 3, __argv + 3)
         : strcmp(role, "copy") == 0    ? input_copy()
         : strcmp(role, "orphan") == 0  ? orphan_process_start()
         : strcmp(role, "console") == 0 ? console_round_trip()
                                        : stop_request_await(strcmp(role, "stubborn") == 0));
}

/* ---- children ---- */

/* Gives the child `input`, and collects its output until every writer has closed that. */
static void child_io_exchange(struct gm_child *child, struct gm_bytes input, struct gm_buf *output)
{
    gm_buf_init(output, 2 * FLOOD_BYTES);
    while (child->output != 0) {
        uint8_t piece[4096];
        const size_t written = gm_child_write(child, input);
        if (written > 0)
            input = (struct gm_bytes){input.data + written, input.size_bytes - written};
        else
            gm_child_pipes_wait(child, input.size_bytes > 0, WAIT_MS);
        if (input.size_bytes == 0)
            gm_child_input_close(child);
        gm_buf_append(output, piece, gm_child_read(child, piece, sizeof piece));
    }
    gm_child_pipes_close(child);
}

static void child_output_expect(struct gm_child *child, const char *expected)
{
    struct gm_buf output;
    child_io_exchange(child, (struct gm_bytes){0}, &output);
    gm_buf_append(&output, "", 1);
    cr_assert_str_eq((const char *)output.data, expected, "%s", (const char *)output.data);
    gm_buf_fini(&output);
}

Test(child, arguments_and_variables_arrive_as_they_were_in_utf_8)
{
    const struct gm_child_setup setup = {
        .program = gm_process_reexec_path(),
        .words = WORDS("words", "", "a b", "\"", "C:\\a b\\", "\\\\\"x", "a\\b", "*",
                       "\xe4\xb8\xad\xf0\x9f\x98\x80"),
        .environment = (const char *const[]){"GM_TEST_VALUE=\xd0\xb6 \xe4\xb8\xad", NULL},
        .output = GM_CHILD_ALL_TO_PIPE};
    struct gm_child child;
    OK(gm_child_spawn(&child, &setup, &err));
    child_output_expect(&child,
                        "<><a b><\"><C:\\a b\\><\\\\\"x><a\\b><*><\xe4\xb8\xad\xf0\x9f\x98\x80>"
                        "\xd0\xb6 \xe4\xb8\xad\n");
    cr_assert_eq(gm_child_wait(&child), 0);
}

Test(child, every_byte_passes_its_standard_streams_also_beyond_what_a_pipe_holds)
{
    uint8_t *flood = gm_mem_new(FLOOD_BYTES, 1);
    struct gm_buf output;
    for (size_t i = 0; i < FLOOD_BYTES; i++)
        flood[i] = (uint8_t)(i % 7 == 0 ? '\r' : i % 251);
    struct gm_child child = child_start(WORDS("copy"), NULL);
    child_io_exchange(&child, (struct gm_bytes){flood, FLOOD_BYTES}, &output);
    cr_assert_eq(output.size_bytes, FLOOD_BYTES + 6);
    cr_assert_arr_eq(output.data, flood, FLOOD_BYTES);
    cr_assert_arr_eq(output.data + FLOOD_BYTES, "error\n", 6);
    cr_assert(gm_child_wait(&child) == 3 && !gm_child_runs(&child));
}

Test(child, killing_the_group_ends_what_an_ended_child_has_left_behind)
{
    struct gm_child child = child_start(WORDS("orphan"), NULL);
    cr_assert(gm_child_wait(&child) == 0 && child.group != 0);
    gm_child_kill_group(&child);
    child_output_expect(&child,
                        ""); /* The output reaches its end only once the orphan has been killed. */
}

Test(child, a_log_is_appended_to)
{
    char *folder = folder_new();
    for (int i = 0; i < 2; i++) {
        struct gm_child child = child_start(WORDS("copy"), IN(folder, "log"));
        cr_assert_eq(gm_child_wait(&child), 3);
    }
    path_text_expect(IN(folder, "log"), "error\nerror\n");
    gm_scratch_remove(folder);
}

static int exit_code_after_stop(const char *role)
{
    const atomic_bool stop = true;
    struct gm_child child = child_start(WORDS(role), NULL);
    for (char byte; strcmp(role, "sleep") != 0 && gm_child_read(&child, &byte, 1) == 0;) {
        cr_assert(gm_child_runs(&child));
        gm_child_pipes_wait(&child, false, WAIT_MS);
    }
    const int code = gm_child_attend(&child, &stop);
    gm_child_pipes_close(&child);
    return code;
}

Test(child, a_request_to_stop_needs_no_console_and_ends_a_program_that_does_not_listen)
{
    cr_assert_eq(exit_code_after_stop("listen"), 10 + GM_STOP_TERMINATE);
    cr_assert_eq(exit_code_after_stop("stubborn"), 75);
    cr_assert_eq(exit_code_after_stop("sleep"), 128 + 15);
}

Test(console, letters_beyond_ascii_are_shown_and_read)
{
    struct gm_child child = child_start(WORDS("console"), NULL);
    child_output_expect(&child,
                        "e9 436, sequences 1, terminals 101, wide 1, \xc3\xa4\xe4\xb8\xad\n");
}

/* ---- where programs and DLLs are loaded from ---- */

/* Copies a file into a new folder, which becomes the current one. */
static char *file_plant_in_cwd(const char *from, const char *name)
{
    char *folder = folder_new();
    cr_assert(CopyFileA(from, IN(folder, name), TRUE) && SetCurrentDirectoryA(folder));
    return folder;
}

Test(code, a_program_is_found_on_the_path_and_never_in_the_current_folder)
{
    const char *const words[] = {"planted", "--role", "words", "a", NULL};
    char *folder = file_plant_in_cwd(_pgmptr, "planted.exe");
    struct gm_buf output;
    gm_buf_init(&output, 100);
    cr_assert_eq(_putenv_s("PATH", ";.;C:\\none"), 0);
    cr_assert_eq(gm_child_capture(words, NULL, &output, &err), GM_NOT_FOUND);
    cr_assert_eq(_putenv_s("PATH", folder), 0);
    OK(gm_child_capture(words, NULL, &output, &err));
    cr_assert(output.size_bytes == 4 && memcmp(output.data, "<a>\n", 4) == 0);
    cr_assert(SetCurrentDirectoryA(gm_user_temporary()));
    gm_scratch_remove(folder);
}

/* This program's own file serves as the DLL, and Windows' default search order would load it. */
Test(code, a_dll_in_the_current_folder_or_on_the_path_is_not_loaded)
{
    char *folder = file_plant_in_cwd(_pgmptr, "planted.dll");
    void (*function)(void);
    cr_assert_eq(_putenv_s("PATH", folder), 0);
    cr_assert_null(gm_library_open("planted.dll"));
    cr_assert_null(gm_library_open(IN(folder, "planted.dll")));
    HMODULE usual = LoadLibraryA("planted.dll");
    cr_assert(usual != NULL && FreeLibrary(usual));
    OK(gm_process_start(&err));
    /* After gm_process_start(), a driver's own LoadLibrary call does not find it either. */
    cr_assert_null(LoadLibraryA("planted.dll"));
    cr_assert(gm_library_entry_find(gm_library_open("version.dll"), "VerQueryValueW", &function));
    cr_assert(SetCurrentDirectoryA(gm_user_temporary()));
    gm_scratch_remove(folder);
}

/* ---- the machine and its sockets ---- */

Test(machine, it_tells_what_linux_has_in_proc)
{
    char name[GM_MACHINE_TEXT_SIZE], config[GM_PATH_MAX];
    uint64_t free_bytes;
    double all_s, idle_s;
    cr_assert(gm_machine_cpu_name(name) && name[0] != ' ');
    cr_assert(gm_machine_memory_available(&free_bytes));
    cr_assert(free_bytes > 0 && free_bytes <= gm_machine_memory_bytes());
    cr_assert(gm_machine_cpu_times(&all_s, &idle_s) && all_s > 0 && idle_s <= all_s);
    OK(gm_user_folder(GM_USER_CONFIG, config));
    cr_assert(strchr(config, '\\') == NULL && gm_path_is_folder(gm_user_home()));
}

Test(sockets, a_connection_is_found_by_its_ports_watched_and_waited_for)
{
    struct gm_ip ip;
    gm_socket listener;
    int keeps_alive = 0, size = sizeof keeps_alive;
    cr_assert(gm_ip_parse("127.0.0.1", &ip));
    OK(gm_socket_listen(&ip, 0, 1, &listener, &err));
    const uint16_t far_port = gm_socket_port(listener);
    const struct sockaddr_in to = {AF_INET, htons(far_port), .sin_addr.s_addr = htonl(0x7f000001)};
    const gm_socket ours = gm_socket_new(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(connect(ours, (const struct sockaddr *)&to, sizeof to), 0);
    const gm_socket theirs = accept(listener, NULL, NULL);
    cr_assert_eq(gm_socket_find(gm_socket_port(ours), far_port), ours);
    cr_assert_eq(gm_socket_find(far_port, gm_socket_port(ours)), theirs);
    gm_socket_watch(ours, 60);
    cr_assert_eq(getsockopt(ours, SOL_SOCKET, SO_KEEPALIVE, (char *)&keeps_alive, &size), 0);
    cr_assert(keeps_alive && !gm_socket_has_timed_out(ours));

    /* Each wait must return at once, since the socket is still ready. An edge-triggered wait would
       block for a day. */
    struct gm_socket_waiter *waiter = gm_socket_waiter_new();
    cr_assert_eq(send(theirs, "x", 1, 0), 1);
    for (int i = 0; i < 2; i++) {
        gm_socket_wait(waiter, ours, GM_SOCKET_READABLE, GM_DAY_MS);
        gm_socket_wait(waiter, ours, GM_SOCKET_WRITABLE, GM_DAY_MS);
    }
    gm_socket_waiter_free(waiter);
}
