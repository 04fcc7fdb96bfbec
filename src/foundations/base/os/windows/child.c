/* A child's `pid` is the handle of its process, and its `group` that of a job object, which holds
   the child and all that it starts. The system kills a job when its last handle is closed. */
#include "foundations/base/os/child.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

enum {
    STREAMS = 3,
    POLL_MS = 10,
    PIPE_BYTES = 64 << 10,
    /* Writes are kept this small, because a non-blocking write succeeds whole or not at all. */
    WRITE_BYTES = 4096,
    COMMAND_CHARS = 32767,
    ENVIRONMENT_BYTES = 1 << 20,
    STOPPED_CODE = 128 + 15, /* These are the codes that a shell gives for SIGTERM and SIGKILL. */
    KILLED_CODE = 128 + 9,
};

static HANDLE handle_of(intptr_t number)
{
    return (HANDLE)number; /* NOLINT(performance-no-int-to-ptr): A handle is a number. */
}

static void pipe_close(intptr_t *pipe)
{
    if (*pipe != 0)
        (void)CloseHandle(handle_of(*pipe));
    *pipe = 0;
}

/* ---- a child's program, command line and streams ---- */

/* Searches PATH for the program. Windows' own search would also look in the current folder, which
   may hold other people's files. Batch files are never run, because cmd.exe would interpret
   commands in their arguments. */
static DWORD program_find(const char *program, wchar_t out[static GM_WIDE_PATH_MAX])
{
    char path[GM_PATH_MAX];
    const char *ending = strrchr(gm_path_name(program), '.');
    const bool is_name = gm_path_name(program) == program;
    const char *folders = is_name ? getenv("PATH") : "";
    ending = ending != NULL && _stricmp(ending, ".exe") == 0 ? "" : ".exe";
    while (folders != NULL) {
        const size_t length = strcspn(folders, ";");
        if (snprintf(path, sizeof path, "%.*s%s%s%s", (int)length, folders, is_name ? "/" : "",
                     program, ending) < GM_PATH_MAX &&
            (!is_name || gm_path_is_absolute(folders)) && gm_path_is_file(path))
            break;
        folders = folders[length] != '\0' ? folders + length + 1 : NULL;
    }
    const DWORD code = folders != NULL ? gm_wide_from_path(path, out) : ERROR_FILE_NOT_FOUND;
    /* Drop the prefix \\?\ if possible. Programs find their own files by this path, and many do not
       expect the prefix. */
    if (code == ERROR_SUCCESS && out[5] == L':' && wcslen(out) < MAX_PATH)
        memmove(out, out + 4, (wcslen(out + 4) + 1) * sizeof *out);
    return code;
}

/* Quotes one argument so that the child's C library parses it back unchanged. Backslashes are
   doubled only before a quote. */
static void argument_quote(struct gm_buf *line, const char *word)
{
    const bool quoted = word[0] == '\0' || strpbrk(word, " \t\n\v\"") != NULL;
    gm_buf_append(line, "\"", quoted);
    while (*word != '\0') {
        const size_t backslashes = strspn(word, "\\");
        const char next = word[backslashes];
        gm_buf_append(line, word, backslashes);
        gm_buf_append(line, word, next == '"' || (next == '\0' && quoted) ? backslashes : 0);
        gm_buf_append(line, "\\", next == '"');
        gm_buf_append(line, &next, next != '\0');
        word += backslashes + (next != '\0');
    }
    gm_buf_append(line, "\"", quoted);
}

/* Joins the words as a command line, or as an environment block. Returns NULL on failure. */
static wchar_t *words_join(const char *const *words, bool as_command)
{
    struct gm_buf text;
    gm_buf_init(&text, as_command ? 3 * COMMAND_CHARS : ENVIRONMENT_BYTES);
    for (; *words != NULL; words++) {
        if (as_command)
            argument_quote(&text, *words);
        else
            gm_buf_append(&text, *words, strlen(*words));
        gm_buf_append(&text, as_command && words[1] != NULL ? " " : "", 1);
    }
    gm_buf_append(&text, "\0", 2);
    wchar_t *wide = text.status == GM_OK ? gm_mem_new(text.size_bytes, sizeof *wide) : NULL;
    if (wide != NULL)
        (void)MultiByteToWideChar(CP_UTF8, 0, (const char *)text.data, (int)text.size_bytes, wide,
                                  (int)text.size_bytes);
    gm_buf_fini(&text);
    return wide;
}

/* Duplicates a handle so that a child can inherit it. A missing stream becomes the null device. */
static HANDLE inheritable_handle_new(HANDLE stream)
{
    SECURITY_ATTRIBUTES inherited = {.nLength = sizeof inherited, .bInheritHandle = TRUE};
    HANDLE self = GetCurrentProcess(), copy;
    if (stream != NULL && stream != INVALID_HANDLE_VALUE &&
        DuplicateHandle(self, stream, self, &copy, 0, TRUE, DUPLICATE_SAME_ACCESS))
        return copy;
    return CreateFileW(L"NUL", GENERIC_READ | GENERIC_WRITE, FILE_SHARE_READ | FILE_SHARE_WRITE,
                       &inherited, OPEN_EXISTING, 0, NULL);
}

/* ---- starting ---- */

/* The child inherits only these three handles, and none that another thread is passing to its own
   child at the same time. */
static DWORD process_create(const struct gm_child_setup *setup, HANDLE lent[static STREAMS],
                            DWORD flags, PROCESS_INFORMATION *out)
{
    wchar_t program[GM_WIDE_PATH_MAX];
    STARTUPINFOEXW start = {.StartupInfo = {.cb = sizeof start,
                                            .dwFlags = STARTF_USESTDHANDLES,
                                            .hStdInput = lent[0],
                                            .hStdOutput = lent[1],
                                            .hStdError = lent[2]}};
    SIZE_T list_bytes = 0;
    DWORD code = program_find(setup->program, program);
    if (code != ERROR_SUCCESS)
        return code;
    (void)InitializeProcThreadAttributeList(NULL, 1, 0, &list_bytes);
    start.lpAttributeList = gm_mem_new(list_bytes, 1);
    wchar_t *command = words_join(setup->words, true);
    wchar_t *variables = setup->environment != NULL ? words_join(setup->environment, false) : NULL;
    code = ERROR_NOT_ENOUGH_MEMORY;
    if (command != NULL && (variables != NULL || setup->environment == NULL) &&
        start.lpAttributeList != NULL &&
        InitializeProcThreadAttributeList(start.lpAttributeList, 1, 0, &list_bytes)) {
        code = gm_win32_error_code(
            UpdateProcThreadAttribute(start.lpAttributeList, 0, PROC_THREAD_ATTRIBUTE_HANDLE_LIST,
                                      lent, STREAMS * sizeof(HANDLE), NULL, NULL) &&
            CreateProcessW(program, command, NULL, NULL, TRUE,
                           flags | CREATE_UNICODE_ENVIRONMENT | EXTENDED_STARTUPINFO_PRESENT,
                           variables, NULL, &start.StartupInfo, out));
        DeleteProcThreadAttributeList(start.lpAttributeList);
    }
    gm_mem_free(variables);
    gm_mem_free(command);
    gm_mem_free(start.lpAttributeList);
    return code;
}

/* The child starts suspended and is added to its job object first, so that none of its descendants
   escapes the job unless it asks to, as a service does that must outlive its installation. */
static DWORD child_start(struct gm_child *child, const struct gm_child_setup *setup,
                         const HANDLE streams[static STREAMS], DWORD flags)
{
    JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits = {.BasicLimitInformation.LimitFlags =
                                                       JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE |
                                                       JOB_OBJECT_LIMIT_BREAKAWAY_OK};
    PROCESS_INFORMATION started = {0};
    HANDLE lent[STREAMS], job = CreateJobObjectW(NULL, NULL);
    if (job == NULL)
        return GetLastError();
    for (int i = 0; i < STREAMS; i++)
        lent[i] = inheritable_handle_new(streams[i]);
    DWORD code = process_create(setup, lent, flags | CREATE_SUSPENDED, &started);
    for (int i = 0; i < STREAMS; i++)
        (void)CloseHandle(lent[i]);
    if (code == ERROR_SUCCESS) {
        code = gm_win32_error_code(SetInformationJobObject(job, JobObjectExtendedLimitInformation,
                                                           &limits, sizeof limits) &&
                                   AssignProcessToJobObject(job, started.hProcess) &&
                                   ResumeThread(started.hThread) != (DWORD)-1);
        (void)CloseHandle(started.hThread);
        if (code == ERROR_SUCCESS) {
            child->pid = (intptr_t)started.hProcess;
            child->group = (intptr_t)job;
            return code;
        }
        (void)TerminateProcess(started.hProcess, GM_CHILD_CANNOT_START);
        (void)CloseHandle(started.hProcess);
    }
    (void)CloseHandle(job);
    return code;
}

static DWORD streams_make(struct gm_child *child, const struct gm_child_setup *setup,
                          HANDLE streams[static STREAMS])
{
    wchar_t log[GM_WIDE_PATH_MAX];
    HANDLE ours;
    if (setup->output == GM_CHILD_TO_LOG) {
        DWORD code = gm_wide_from_path(setup->log, log);
        if (code == ERROR_SUCCESS &&
            (code = gm_handle_open(log, FILE_GENERIC_WRITE & ~(DWORD)FILE_WRITE_DATA, OPEN_ALWAYS,
                                   0, false, &ours)) == ERROR_SUCCESS)
            streams[1] = streams[2] = ours;
        return code;
    }
    if (!CreatePipe(&streams[0], &ours, NULL, PIPE_BYTES))
        return GetLastError();
    child->input = (intptr_t)ours;
    if (!SetNamedPipeHandleState(ours, &(DWORD){PIPE_NOWAIT}, NULL, NULL) ||
        !CreatePipe(&ours, &streams[1], NULL, PIPE_BYTES))
        return GetLastError();
    child->output = (intptr_t)ours;
    streams[2] =
        setup->output == GM_CHILD_ALL_TO_PIPE ? streams[1] : GetStdHandle(STD_ERROR_HANDLE);
    return ERROR_SUCCESS;
}

/* The child gets a new process group, which ignores Ctrl-C. Without `prompts` it also gets a hidden
   console of its own, unless its errors must appear in ours. */
enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err)
{
    const bool logs = setup->output == GM_CHILD_TO_LOG;
    const bool shares_console =
        GetConsoleCP() != 0 && (setup->prompts || setup->output == GM_CHILD_TO_PIPE);
    const DWORD flags = CREATE_NEW_PROCESS_GROUP | (shares_console ? 0 : CREATE_NO_WINDOW);
    struct gm_child started = {0};
    HANDLE streams[STREAMS] = {NULL};
    enum gm_status status =
        gm_error_win32(err, streams_make(&started, setup, streams), logs ? setup->log : "gradmill",
                       logs ? "cannot open" : "cannot make a pipe");
    if (status == GM_OK)
        status = gm_error_win32(err, child_start(&started, setup, streams, flags), setup->words[0],
                                "cannot start it");
    /* Close the child's stdin and stdout. Its stderr is either its stdout again, or our own
       stderr. */
    for (int i = 0; i < 2; i++) {
        if (streams[i] != NULL)
            (void)CloseHandle(streams[i]);
    }
    if (status == GM_OK)
        *child = started;
    else
        gm_child_pipes_close(&started);
    return status;
}

enum gm_status gm_child_capture(const char *const *words, const atomic_bool *stop,
                                struct gm_buf *out, struct gm_error *err)
{
    const struct gm_child_setup setup = {.program = words[0], .words = words};
    HANDLE ours,
        streams[STREAMS] = {GetStdHandle(STD_INPUT_HANDLE), NULL, GetStdHandle(STD_ERROR_HANDLE)};
    struct gm_child child = {0};
    uint8_t piece[4096];
    DWORD got;
    (void)stop;
    if (!CreatePipe(&ours, &streams[1], NULL, PIPE_BYTES))
        return gm_error_win32(err, GetLastError(), words[0], "cannot run");
    const DWORD code = child_start(&child, &setup, streams, 0);
    (void)CloseHandle(streams[1]);
    while (out->status == GM_OK && ReadFile(ours, piece, sizeof piece, &got, NULL))
        gm_buf_append(out, piece, got);
    (void)CloseHandle(ours);
    (void)gm_child_wait(&child);
    return gm_error_win32(err, code, words[0], "cannot run");
}

/* ---- the child's pipes ---- */

size_t gm_child_write(struct gm_child *child, struct gm_bytes bytes)
{
    DWORD put = 0;
    if (child->input != 0 && bytes.size_bytes > 0 &&
        !WriteFile(handle_of(child->input), bytes.data,
                   (DWORD)gm_u64_min(bytes.size_bytes, WRITE_BYTES), &put, NULL))
        pipe_close(&child->input);
    return put;
}

size_t gm_child_read(struct gm_child *child, void *out, size_t size_bytes)
{
    HANDLE pipe = handle_of(child->output);
    DWORD waiting, got = 0;
    if (child->output != 0 &&
        (!PeekNamedPipe(pipe, NULL, 0, NULL, &waiting, NULL) ||
         (waiting > 0 && !ReadFile(pipe, out, (DWORD)gm_u64_min(size_bytes, waiting), &got, NULL))))
        pipe_close(&child->output);
    return got;
}

/* Windows can neither wait for an anonymous pipe nor report its free space, so this polls. */
void gm_child_pipes_wait(const struct gm_child *child, bool to_write, int wait_ms)
{
    for (int waited_ms = 0; waited_ms < wait_ms; waited_ms += POLL_MS) {
        DWORD waiting;
        if (child->output != 0 &&
            (!PeekNamedPipe(handle_of(child->output), NULL, 0, NULL, &waiting, NULL) ||
             waiting > 0))
            return;
        Sleep(POLL_MS);
        if (to_write && child->input != 0)
            return;
    }
}

void gm_child_input_close(struct gm_child *child)
{
    pipe_close(&child->input);
}

void gm_child_pipes_close(struct gm_child *child)
{
    pipe_close(&child->input);
    pipe_close(&child->output);
}

/* ---- stopping and reaping the child ---- */

/* A program that does not listen for our stop request is terminated, as SIGTERM would do. */
void gm_child_stop(const struct gm_child *child)
{
    if (child->pid != 0 && !gm_stop_send(GetProcessId(handle_of(child->pid))))
        (void)TerminateProcess(handle_of(child->pid), STOPPED_CODE);
}

void gm_child_kill(const struct gm_child *child)
{
    if (child->pid != 0)
        (void)TerminateProcess(handle_of(child->pid), KILLED_CODE);
}

void gm_child_kill_group(struct gm_child *child)
{
    if (child->group == 0)
        return;
    (void)TerminateJobObject(handle_of(child->group), KILLED_CODE);
    (void)CloseHandle(handle_of(child->group));
    child->group = 0;
}

/* Reaps the child if it exits within `wait_ms`. If descendants are still running, their job object
   stays open until gm_child_kill_group, or until this process ends. */
static void child_reap(struct gm_child *child, DWORD wait_ms)
{
    JOBOBJECT_BASIC_ACCOUNTING_INFORMATION job;
    DWORD code = 0;
    if (child->pid == 0 || WaitForSingleObject(handle_of(child->pid), wait_ms) == WAIT_TIMEOUT)
        return;
    (void)GetExitCodeProcess(handle_of(child->pid), &code);
    (void)CloseHandle(handle_of(child->pid));
    child->pid = 0;
    child->code = (int)code;
    if (child->group != 0 &&
        QueryInformationJobObject(handle_of(child->group), JobObjectBasicAccountingInformation,
                                  &job, sizeof job, NULL) &&
        job.ActiveProcesses == 0)
        gm_child_kill_group(child);
}

bool gm_child_runs(struct gm_child *child)
{
    child_reap(child, 0);
    return child->pid != 0;
}

int gm_child_wait(struct gm_child *child)
{
    if (child->pid == 0)
        return 0;
    child_reap(child, INFINITE);
    return child->code;
}

int gm_child_attend(struct gm_child *child, const atomic_bool *stop)
{
    if (child->pid == 0)
        return 0;
    while (child->pid != 0 && !atomic_load(stop))
        child_reap(child, 2 * POLL_MS);
    gm_child_stop(child);
    child_reap(child, INFINITE);
    return child->code;
}
