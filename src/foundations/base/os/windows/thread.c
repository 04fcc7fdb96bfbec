#include "foundations/base/os/thread.h"

#include <limits.h>

#include "foundations/base/os/windows/native.h"

void gm_thread_priority_idle(void)
{
    (void)SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_IDLE);
}

void gm_thread_cpus_keep(void)
{
}

void gm_thread_cpus_give(pthread_attr_t *)
{
}

void gm_thread_priority_restore(pthread_t thread)
{
    (void)SetThreadPriority(pthread_gethandle(thread), THREAD_PRIORITY_NORMAL);
}

/* ---- locales ---- */

/* On Windows the library is only ever embedded in our own program, which stays in the C locale. So
   a locale is just a placeholder. */
struct gm_locale {
    char unused;
};

static struct gm_locale c_locale, host_locale;
static thread_local struct gm_locale *current = &host_locale;

struct gm_locale *gm_locale_c_new(void)
{
    return &c_locale;
}

void gm_locale_free(struct gm_locale *locale)
{
    (void)locale;
}

struct gm_locale *gm_locale_global(void)
{
    return &host_locale;
}

struct gm_locale *gm_locale_current(void)
{
    return current;
}

struct gm_locale *gm_locale_use(struct gm_locale *locale)
{
    struct gm_locale *before = current;
    current = locale;
    return before;
}

/* ---- signals that a write raises, of which Windows has none ---- */

struct gm_write_signals gm_write_signals_block(void)
{
    return (struct gm_write_signals){0};
}

void gm_write_signals_restore(struct gm_write_signals before)
{
    (void)before;
}

/* ---- semaphores: a gm_semaphore pointer is the Windows handle itself ---- */

struct gm_semaphore *gm_semaphore_new(void)
{
    return CreateSemaphoreW(NULL, 0, LONG_MAX, NULL);
}

void gm_semaphore_free(struct gm_semaphore *semaphore)
{
    if (semaphore != NULL)
        (void)CloseHandle(semaphore);
}

void gm_semaphore_post(struct gm_semaphore *semaphore)
{
    (void)ReleaseSemaphore(semaphore, 1, NULL);
}

void gm_semaphore_wait(struct gm_semaphore *semaphore)
{
    (void)WaitForSingleObject(semaphore, INFINITE);
}
