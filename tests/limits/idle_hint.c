/* Says once what the login manager says: since when every session has been idle, or "no". */
#include <inttypes.h>
#include <stdio.h>

#include "limits/server/read.h"

int main(void)
{
    struct gm_logind logind = {.bus = NULL};
    uint64_t since_s;
    if (gm_logind_idle(&logind, 1, &since_s))
        (void)printf("%" PRIu64 "\n", since_s);
    else
        (void)puts("no");
    gm_logind_close(&logind);
    return 0;
}
