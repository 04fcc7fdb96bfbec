/* Tells Criterion of a failed assertion or a skipped test of gm_test.h. */
#include "gm_test.h"

#include <stdarg.h>
#include <stdio.h>

enum { MESSAGE_SIZE = 8192 };

static void message_make(char message[MESSAGE_SIZE], const char *format, va_list args)
{
    message[0] = '\0';
    if (format != NULL)
        (void)vsnprintf(message, MESSAGE_SIZE, format, args);
}

void gm_test_fail(const char *file, int line, const char *claim, const char *format, ...)
{
    char message[MESSAGE_SIZE], text[2 * MESSAGE_SIZE];
    va_list args;
    va_start(args, format);
    message_make(message, format, args);
    va_end(args);
    (void)snprintf(text, sizeof text, "%s%s%s", claim, format != NULL ? ": " : "", message);
    criterion_send_assert(
        &(struct criterion_assert_stats){.message = text, .file = file, .line = (unsigned)line});
    criterion_abort_test();
}

void gm_test_skip(const char *file, int line, const char *format, ...)
{
    char message[MESSAGE_SIZE];
    va_list args;
    va_start(args, format);
    message_make(message, format, args);
    va_end(args);
    /* If GM_SKIPS is set, a skip is a failure. Criterion exits with 0 after a skipped test, so CI
       would not notice it otherwise. */
    if (getenv("GM_SKIPS") != NULL)
        gm_test_fail(file, line, "skipped", "%s", message);
    criterion_skip_test("%s", message);
}

/* Criterion starts libgit2 in the process of every test, for diffs that none of our assertions
   prints. libgit2 then parses the system's certificates, which takes longer than most tests. These
   two take the place of its functions. */
__attribute__((visibility("default"))) int git_libgit2_init(void);
__attribute__((visibility("default"))) int git_libgit2_shutdown(void);

int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void)
{
    return 0;
}
