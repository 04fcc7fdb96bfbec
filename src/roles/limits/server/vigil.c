#include "roles/limits/server/vigil.h"

#include "foundations/base/os/clock.h"
#include "roles/limits/server/awake.h"
#include "roles/limits/server/machine_use.h"

enum { LOOK_MS = 1000 };

/* Waits for the next look at the battery, and returns false if the vigil ends instead. */
static bool look_await(struct gm_vigil *vigil)
{
    struct timespec until;
    gm_clock_deadline(&until, LOOK_MS);
    (void)pthread_mutex_lock(&vigil->lock);
    if (!vigil->ending)
        (void)pthread_cond_timedwait(&vigil->wake, &vigil->lock, &until);
    const bool goes_on = !vigil->ending;
    (void)pthread_mutex_unlock(&vigil->lock);
    return goes_on;
}

/* A command that ends before the first look asks nothing of the system. */
static void *vigil_main(void *vigil)
{
    if (!look_await(vigil))
        return NULL;
    struct gm_machine_use *use = gm_machine_use_open("");
    struct gm_awake *awake = gm_awake_open(true, NULL);
    for (bool goes_on = use != NULL && awake != NULL; goes_on; goes_on = look_await(vigil))
        gm_awake_inhibitors_set(awake, gm_machine_use_battery_read(use) != GM_LIMITS_YES, false);
    gm_awake_close(awake);
    gm_machine_use_close(use);
    return NULL;
}

static void locks_destroy(struct gm_vigil *vigil)
{
    (void)pthread_cond_destroy(&vigil->wake);
    (void)pthread_mutex_destroy(&vigil->lock);
}

void gm_vigil_begin(struct gm_vigil *vigil)
{
    *vigil = (struct gm_vigil){.runs = false};
    if (!gm_clock_locks_init(&vigil->lock, &vigil->wake))
        return;
    vigil->runs = pthread_create(&vigil->thread, NULL, vigil_main, vigil) == 0;
    if (!vigil->runs)
        locks_destroy(vigil);
}

void gm_vigil_end(struct gm_vigil *vigil)
{
    if (!vigil->runs)
        return;
    (void)pthread_mutex_lock(&vigil->lock);
    vigil->ending = true;
    (void)pthread_cond_signal(&vigil->wake);
    (void)pthread_mutex_unlock(&vigil->lock);
    (void)pthread_join(vigil->thread, NULL);
    locks_destroy(vigil);
    vigil->runs = false;
}
