/* What threads need beyond <pthread.h>: a priority, a locale, and protection from signals. */
#ifndef GM_BASE_OS_THREAD_H
#define GM_BASE_OS_THREAD_H

#include <pthread.h>

/* From now on, the calling thread runs only when nobody else wants the CPU. If the system refuses,
   its priority stays. */
void gm_thread_priority_idle(void);
/* Undoes that for any thread of this process. Linux refuses it to most users. */
void gm_thread_priority_restore(pthread_t thread);

/* On Linux a new thread inherits the binding of its parent. A thread that is about to bind itself
   to one core calls gm_thread_cpus_keep, and its helpers then start on the others that it had. */
void gm_thread_cpus_keep(void);
void gm_thread_cpus_give(pthread_attr_t *attributes);

/* ---- locales ---- */

/* A program that embeds the library may have set a locale that writes numbers with commas. Our
   threads work in the C locale, and switch back to that program's locale for its callbacks. */
struct gm_locale;

/* Creates a C locale. Returns NULL if memory runs out. */
struct gm_locale *gm_locale_c_new(void);
void gm_locale_free(struct gm_locale *locale);
/* Returns the locale of the process. */
struct gm_locale *gm_locale_global(void);
/* Returns the calling thread's locale, so that the threads it starts can use the same one. */
struct gm_locale *gm_locale_current(void);
/* Sets the calling thread's locale, and returns the previous one. */
struct gm_locale *gm_locale_use(struct gm_locale *locale);

/* ---- signals that a write raises ---- */

/* Records whether SIGPIPE and SIGXFSZ were already blocked. */
struct gm_write_signals {
    bool broken_pipe, file_too_large;
};

/* Blocks SIGPIPE and SIGXFSZ for the calling thread and those that it starts, so that writing to a
   closed socket or past the file size limit merely fails. */
struct gm_write_signals gm_write_signals_block(void);
/* Discards any SIGPIPE or SIGXFSZ that was raised while blocked, and restores the earlier mask. */
void gm_write_signals_restore(struct gm_write_signals before);

/* ---- semaphores ---- */

struct gm_semaphore;

/* Returns NULL on failure. */
struct gm_semaphore *gm_semaphore_new(void);
void gm_semaphore_free(struct gm_semaphore *semaphore); /* `semaphore` may be NULL. */
/* Posts the semaphore. This is the only safe way for a signal handler to wake a thread. */
void gm_semaphore_post(struct gm_semaphore *semaphore);
/* Waits until the semaphore is posted. It may also return spuriously. */
void gm_semaphore_wait(struct gm_semaphore *semaphore);

#endif
