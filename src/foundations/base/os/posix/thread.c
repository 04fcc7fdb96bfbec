#include "foundations/base/os/thread.h"

#include <errno.h>
#include <locale.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>

#include "foundations/base/mem.h"

/* sched(7) recommends SCHED_IDLE for background work, and ranks it even below nice 19. */
void gm_thread_priority_idle(void)
{
    (void)sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){0});
}

void gm_thread_priority_restore(pthread_t thread)
{
    (void)pthread_setschedparam(thread, SCHED_OTHER, &(struct sched_param){0});
}

static thread_local cpu_set_t kept_cpus;

void gm_thread_cpus_keep(void)
{
    cpu_set_t now;
    if (sched_getaffinity(0, sizeof now, &now) == 0)
        CPU_OR(&kept_cpus, &kept_cpus, &now);
}

void gm_thread_cpus_give(pthread_attr_t *attributes)
{
    cpu_set_t own, others;
    if (sched_getaffinity(0, sizeof own, &own) != 0)
        return;
    CPU_OR(&others, &kept_cpus, &own);
    CPU_XOR(&others, &others, &own);
    if (CPU_COUNT(&others) > 0)
        (void)pthread_attr_setaffinity_np(attributes, sizeof others, &others);
}

/* ---- locales ---- */

struct gm_locale *gm_locale_c_new(void)
{
    return (struct gm_locale *)newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

void gm_locale_free(struct gm_locale *locale)
{
    if (locale != NULL)
        freelocale((locale_t)locale);
}

struct gm_locale *gm_locale_global(void)
{
    return (struct gm_locale *)LC_GLOBAL_LOCALE;
}

struct gm_locale *gm_locale_current(void)
{
    return (struct gm_locale *)uselocale((locale_t)0);
}

struct gm_locale *gm_locale_use(struct gm_locale *locale)
{
    return (struct gm_locale *)uselocale((locale_t)locale);
}

/* ---- signals that a write raises ---- */

static void write_signals_except(struct gm_write_signals left_out, sigset_t *out)
{
    (void)sigemptyset(out);
    if (!left_out.broken_pipe)
        (void)sigaddset(out, SIGPIPE);
    if (!left_out.file_too_large)
        (void)sigaddset(out, SIGXFSZ);
}

struct gm_write_signals gm_write_signals_block(void)
{
    sigset_t both, before;
    write_signals_except((struct gm_write_signals){0}, &both);
    (void)pthread_sigmask(SIG_BLOCK, &both, &before);
    return (struct gm_write_signals){.broken_pipe = sigismember(&before, SIGPIPE) == 1,
                                     .file_too_large = sigismember(&before, SIGXFSZ) == 1};
}

void gm_write_signals_restore(struct gm_write_signals before)
{
    sigset_t ours;
    write_signals_except(before, &ours);
    while (sigtimedwait(&ours, NULL, &(struct timespec){0}) > 0 || errno == EINTR)
        continue;
    (void)pthread_sigmask(SIG_UNBLOCK, &ours, NULL);
}

/* ---- semaphores ---- */

struct gm_semaphore {
    sem_t native;
};

struct gm_semaphore *gm_semaphore_new(void)
{
    struct gm_semaphore *semaphore = gm_mem_new(1, sizeof *semaphore);
    if (semaphore != NULL && sem_init(&semaphore->native, 0, 0) == 0)
        return semaphore;
    gm_mem_free(semaphore);
    return NULL;
}

void gm_semaphore_free(struct gm_semaphore *semaphore)
{
    if (semaphore != NULL)
        (void)sem_destroy(&semaphore->native);
    gm_mem_free(semaphore);
}

void gm_semaphore_post(struct gm_semaphore *semaphore)
{
    (void)sem_post(&semaphore->native);
}

void gm_semaphore_wait(struct gm_semaphore *semaphore)
{
    (void)sem_wait(&semaphore->native);
}
