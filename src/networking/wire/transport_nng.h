/* Inside the transport: nng's start and its error messages. */
#ifndef GM_WIRE_TRANSPORT_NNG_H
#define GM_WIRE_TRANSPORT_NNG_H

#include "foundations/base/status.h"

/* Before a thread first calls nng. The library starts itself on first use, behind a flag that it
   reads without a lock (nni_plat_init), so two first users would race. */
void gm_nng_init(void);

/* "address: what: nng's words for rv", with the status that fits. */
enum gm_status gm_nng_error(struct gm_error *err, int rv, const char *address, const char *what);

#endif
