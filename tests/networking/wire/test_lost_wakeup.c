/* glibc's pthread_cond_signal can lose a wakeup (its bug 25847). This program has its own, which
   loses the one with which nng's resolver hands a dial over to the threads that run callbacks. */
#include "gm_test.h"

#include <stdatomic.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "net.h"

enum { THREAD_NAME_SIZE = 16, HANG_S = 60 };

static atomic_bool losing;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's name is reserved */
__attribute__((visibility("default"))) int pthread_cond_signal(pthread_cond_t *cond)
{
    char thread[THREAD_NAME_SIZE] = "";
    (void)prctl(PR_GET_NAME, thread);
    if (strcmp(thread, "nng:resolver") == 0 && atomic_exchange(&losing, false))
        return 0;
    return pthread_cond_broadcast(cond);
}

Test(lost_wakeup, only_delays_a_connection)
{
    struct net net;
    net_open(&net);
    (void)alarm(HANG_S);
    atomic_store(&losing, true);
    struct gm_client *client = net_client(&net, "");
    net_ask_job(client, GM_PORT_CONTROL, 1);
    cr_assert_not(atomic_load(&losing), "no wakeup was lost");
    gm_client_close(client);
    net_close(&net);
}
