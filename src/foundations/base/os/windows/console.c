/* The standard streams, and the console behind them. */
#include <fcntl.h>
#include <io.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/form.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/windows/native.h"

enum { OUTPUTS = 2, TYPED_CHARS = 8192, CTRL_Z = 0x1a };

/* The console's original settings, which are restored for the shell when the process exits. */
static struct {
    UINT code_page;
    HANDLE outputs[OUTPUTS]; /* NULL for a stream that is no console */
    DWORD modes[OUTPUTS];
} before;

/* Returns the stream's console, or NULL. _isatty is not used, since it is also true for NUL. */
static HANDLE console_of(FILE *stream)
{
    const int fd = _fileno(stream);
    HANDLE handle = fd >= 0 ? (HANDLE)_get_osfhandle(fd) : NULL;
    DWORD mode;
    return handle != NULL && GetConsoleMode(handle, &mode) ? handle : NULL;
}

void gm_console_restore(void)
{
    /* Restore in reverse order, since stdout and stderr may be the same console. */
    for (int i = OUTPUTS - 1; i >= 0; i--) {
        if (before.outputs[i] != NULL)
            (void)SetConsoleMode(before.outputs[i], before.modes[i]);
    }
    if (before.code_page != 0)
        (void)SetConsoleOutputCP(before.code_page);
}

/* This control handler is called last, so it runs only when the process is about to be
   terminated. */
static BOOL WINAPI console_exit_handle(DWORD what)
{
    (void)what;
    gm_console_restore();
    return FALSE;
}

void gm_console_prepare(void)
{
    FILE *const streams[] = {stdout, stderr, stdin};
    for (size_t i = 0; i < ARRAYSIZE(streams); i++) {
        if (_fileno(streams[i]) >= 0)
            (void)_setmode(_fileno(streams[i]), _O_BINARY);
    }
    for (int i = 0; i < OUTPUTS; i++) {
        HANDLE console = before.outputs[i] = console_of(streams[i]);
        if (console == NULL || !GetConsoleMode(console, &before.modes[i]))
            continue;
        /* A line feed must also return to the first column. */
        (void)SetConsoleMode(console, (before.modes[i] & ~(DWORD)DISABLE_NEWLINE_AUTO_RETURN) |
                                          ENABLE_PROCESSED_OUTPUT |
                                          ENABLE_VIRTUAL_TERMINAL_PROCESSING);
    }
    /* PowerShell also uses the console's code page to decode a program's piped output. */
    before.code_page = GetConsoleOutputCP();
    (void)SetConsoleOutputCP(CP_UTF8);
    (void)SetConsoleCtrlHandler(console_exit_handle, TRUE);
    (void)atexit(gm_console_restore);
}

bool gm_terminal_is(FILE *stream)
{
    return console_of(stream) != NULL;
}

unsigned gm_terminal_columns(FILE *stream)
{
    CONSOLE_SCREEN_BUFFER_INFO screen;
    HANDLE console = console_of(stream);
    if (console == NULL || !GetConsoleScreenBufferInfo(console, &screen))
        return 0;
    return (unsigned)(screen.srWindow.Right - screen.srWindow.Left + 1);
}

/* A script may also give a program a console of its own, but then takes its output. */
bool gm_form_console_leave(void)
{
    DWORD processes[2];
    return gm_terminal_is(stdin) && gm_terminal_is(stdout) && gm_terminal_is(stderr) &&
           GetConsoleProcessList(processes, ARRAYSIZE(processes)) == 1 && FreeConsole();
}

/* ---- printing ---- */

/* The functions below replace MinGW's printf, which writes one byte at a time. Consoles and stderr
   are unbuffered, so each byte would be a system call, and UTF-8 characters would be split. */

static bool stream_text_write(FILE *stream, const char *text, int length)
{
    const bool is_console = (stream == stdout && before.outputs[0] != NULL) ||
                            (stream == stderr && before.outputs[1] != NULL);
    if (!is_console)
        return fwrite(text, 1, (size_t)length, stream) == (size_t)length;
    /* Use _write, because Wine's fwrite would split the text up again. */
    return fflush(stream) == 0 && _write(_fileno(stream), text, (unsigned)length) >= 0;
}

int __mingw_vfprintf(FILE *restrict stream, const char *restrict format, va_list values)
{
    char room[1024], *text = room;
    va_list again;
    va_copy(again, values);
    const int length = vsnprintf(room, sizeof room, format, values);
    if (length >= (int)sizeof room && (text = gm_mem_new((size_t)length + 1, 1)) != NULL)
        (void)vsnprintf(text, (size_t)length + 1, format, again);
    va_end(again);
    const bool written = length >= 0 && text != NULL && stream_text_write(stream, text, length);
    if (text != room)
        gm_mem_free(text);
    return written ? length : -1;
}

int __mingw_vprintf(const char *restrict format, va_list values)
{
    return __mingw_vfprintf(stdout, format, values);
}

int __mingw_fprintf(FILE *restrict stream, const char *restrict format, ...)
{
    va_list values;
    va_start(values, format);
    const int length = __mingw_vfprintf(stream, format, values);
    va_end(values);
    return length;
}

int __mingw_printf(const char *restrict format, ...)
{
    va_list values;
    va_start(values, format);
    const int length = __mingw_vfprintf(stdout, format, values);
    va_end(values);
    return length;
}

/* ---- reading lines ---- */

static bool line_capacity_ensure(char **line, size_t *room_bytes, size_t size_bytes)
{
    if (*line != NULL && size_bytes <= *room_bytes)
        return true;
    char *grown = gm_mem_resize(*line, 2, size_bytes);
    if (grown == NULL)
        return false;
    *line = grown;
    *room_bytes = 2 * size_bytes;
    return true;
}

/* Reads a line from a console, which returns non-ASCII characters reliably only as UTF-16. Ctrl-Z
   ends the input. */
static size_t typed_line_read(HANDLE console, char **line, size_t *room_bytes)
{
    wchar_t typed[TYPED_CHARS + 1];
    DWORD count;
    if (!ReadConsoleW(console, typed, TYPED_CHARS, &count, NULL) || count == 0 ||
        typed[0] == CTRL_Z)
        return 0;
    if (count >= 2 && typed[count - 2] == L'\r' && typed[count - 1] == L'\n')
        typed[--count - 1] = L'\n';
    typed[count] = L'\0';
    return line_capacity_ensure(line, room_bytes, 3 * (size_t)count + 1) &&
                   gm_text_from_wide(typed, *line, *room_bytes) == ERROR_SUCCESS
               ? strlen(*line)
               : 0;
}

size_t gm_stdio_line_read(FILE *stream, char **line, size_t *room_bytes)
{
    HANDLE console = stream == stdin ? console_of(stream) : NULL;
    size_t size_bytes = 0;
    if (console != NULL)
        return typed_line_read(console, line, room_bytes);
    _lock_file(stream);
    for (int c = 0; c != '\n' && (c = _fgetc_nolock(stream)) != EOF;) {
        if (!line_capacity_ensure(line, room_bytes, size_bytes + 2)) {
            size_bytes = 0;
            break;
        }
        (*line)[size_bytes++] = (char)c;
        (*line)[size_bytes] = '\0';
    }
    _unlock_file(stream);
    return size_bytes;
}
