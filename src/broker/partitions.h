/* Partitions (--desks): several active brokers share one market. Each has a partition of its own,
   numbered from 1, with its own jobs, ledger and log. This file takes what the others send:
   messages (state/mail.h) for what must be known for sure, and once a second a notice of what is
   only good to know, such as who has work. */
#ifndef GM_BROKER_PARTITIONS_H
#define GM_BROKER_PARTITIONS_H

#include "broker/state/state.h"

/* The event's message and notices. */
enum gm_status gm_broker_mail_take(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_notices_take(struct gm_broker *broker) GM_MUST_USE;

#endif
