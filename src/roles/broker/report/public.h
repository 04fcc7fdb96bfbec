/* What the public page shows to anybody. It names no worker, job or buyer. */
#ifndef GM_BROKER_REPORT_PUBLIC_H
#define GM_BROKER_REPORT_PUBLIC_H

#include "roles/broker/broker.h"

/* Writes a JSON object (docs/reference/public-page.md). Providers reach the broker at `address`. */
void gm_broker_public_write(const struct gm_broker *broker, struct gm_broker_time now,
                            const char *address, struct gm_buf *out);

#endif
