/* Messages between the partitions of a market (several active brokers), through the PostgreSQL
   database that they share. Each partition has its own tables, and all but the first have their own
   schema. Calls block, and only one thread may call at a time. */
#ifndef GM_BROKER_SERVER_STORE_PARTITION_MAIL_H
#define GM_BROKER_SERVER_STORE_PARTITION_MAIL_H

#include "roles/broker/broker.h"
#include "roles/broker/server/store/store.h"

struct gm_partition_mail;
struct gm_pq;

/* gm_partition_schema writes the quoted SQL name of the schema of any partition but the first. The
   name is derived from the connection's current schema. */
enum { GM_PARTITION_SCHEMA_SIZE = 160 };
enum gm_status gm_partition_schema(struct gm_pq *pq, uint32_t partition,
                                   char out[static GM_PARTITION_SCHEMA_SIZE],
                                   struct gm_error *err) GM_MUST_USE;

/* Creates the mailbox, which connects to the database on first use. */
enum gm_status gm_partition_mail_open(const char *url, uint32_t partition,
                                      struct gm_partition_mail **out,
                                      struct gm_error *err) GM_MUST_USE;
void gm_partition_mail_close(struct gm_partition_mail *mailbox); /* NULL is allowed */
/* Publishes this partition's status notice, and reads those of the others. A partition that has
   been silent for some seconds counts as absent. */
enum gm_status gm_partition_mail_look(
    struct gm_partition_mail *mailbox,
    struct gm_broker_notice notices[static GM_BROKER_PARTITIONS_MAX],
    struct gm_error *err) GM_MUST_USE;
/* Visits, in order, the messages to this partition whose number is above `after`. The sender `from`
   must be a partition that a broker is serving. */
enum gm_status gm_partition_mail_fetch(struct gm_partition_mail *mailbox, uint32_t from,
                                       uint64_t after, gm_store_visit *visit, void *ctx,
                                       struct gm_error *err) GM_MUST_USE;

#endif
