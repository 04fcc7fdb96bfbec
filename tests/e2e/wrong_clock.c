/* An LD_PRELOAD library that makes time() run 15 months ahead while the file $GM_WRONG_CLOCK
   exists. */
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
__attribute__((visibility("default"))) time_t time(time_t *out)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    const char *path = getenv("GM_WRONG_CLOCK");
    if (path != NULL && access(path, F_OK) == 0)
        now.tv_sec += 40000000;
    if (out != NULL)
        *out = now.tv_sec;
    return now.tv_sec;
}
