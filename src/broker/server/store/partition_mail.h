/* Messages between the partitions of a market, through the database that they share. Every
   partition has tables of its own, in a schema of its own but for the first. One caller at a time;
   blocking. */
#ifndef GM_BROKER_SERVER_STORE_PARTITION_MAIL_H
#define GM_BROKER_SERVER_STORE_PARTITION_MAIL_H

#include "broker/broker.h"
#include "broker/server/store/store.h"

struct gm_partition_mail;
struct gm_pq;

/* The schema of a partition behind the first one, as SQL has it: beside that which the line is in.
 */
enum { GM_PARTITION_SCHEMA_SIZE = 160 };
enum gm_status gm_partition_schema(struct gm_pq *pq, uint32_t partition,
                                   char out[static GM_PARTITION_SCHEMA_SIZE],
                                   struct gm_error *err) GM_MUST_USE;

/* Connects when first used. */
enum gm_status gm_partition_mail_open(const char *url, uint32_t partition,
                                      struct gm_partition_mail **out,
                                      struct gm_error *err) GM_MUST_USE;
void gm_partition_mail_close(struct gm_partition_mail *mailbox); /* NULL is allowed */
/* Tells the others the notice of the own partition, and takes theirs. Nobody is there who was
   silent for some seconds. */
enum gm_status gm_partition_mail_look(
    struct gm_partition_mail *mailbox,
    struct gm_broker_notice notices[static GM_BROKER_PARTITIONS_MAX],
    struct gm_error *err) GM_MUST_USE;
/* Messages from a served partition to this one, after number `after`, in their order.
 */
enum gm_status gm_partition_mail_fetch(struct gm_partition_mail *mailbox, uint32_t from,
                                       uint64_t after, gm_store_visit *visit, void *ctx,
                                       struct gm_error *err) GM_MUST_USE;

#endif
