/* Partitions (--desks): several active brokers share one market. Each has a partition of its own,
   numbered from 1, with its own jobs, ledger and log. This file handles what the other brokers
   send: messages (state/mail.h) for what must arrive reliably, and once a second a best-effort
   notice of such things as which of them has work. */
#ifndef GM_BROKER_PARTITIONS_H
#define GM_BROKER_PARTITIONS_H

#include "roles/broker/state/state.h"

/* These handle the message, or the notices, from other partitions that the current event
   carries. */
enum gm_status gm_broker_mail_take(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_notices_take(struct gm_broker *broker) GM_MUST_USE;

#endif
