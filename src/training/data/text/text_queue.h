/* Tokenizes records and parts of plain text on several threads, and hands them back in order.
   Tokens, notes and the first error are therefore the same with any number of threads.

   Threads: one thread makes all calls, and `take` runs on it. */
#ifndef GM_DATA_TEXT_QUEUE_H
#define GM_DATA_TEXT_QUEUE_H

#include "training/data/records.h"
#include "training/data/text/text_record.h"

struct gm_text_item {
    json_t *record; /* NULL if the item is a part of a plain text file */
    const char *path;
    uint64_t line;
    bool begins, ends; /* whether the part is the first, and the last, of its file */
    /* The queue fills in the rest. */
    struct gm_error error;
    const struct gm_text_record *read; /* the tokens of `record` */
    struct gm_bytes ids;               /* the tokens of a part of a plain text file */
};

/* Receives each tokenized item in order, including those that failed. If it returns an error for a
   record, the queue adds the file and line to the message. */
typedef enum gm_status gm_text_take(void *ctx, const struct gm_text_item *item,
                                    struct gm_error *err);

struct gm_text_queue;

/* Creates a queue that tokenizes records with the options of `reader`, which also collects their
   warnings. `thread_count` includes the calling thread; 0 counts as 1. */
enum gm_status gm_text_queue_new(struct gm_record_reader *reader, uint32_t thread_count,
                                 gm_text_take *take, void *ctx, struct gm_text_queue **out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_text_queue_free(struct gm_text_queue *queue); /* NULL is allowed */

/* Queues an item, taking ownership of its record or else copying `text`. An error may belong to an
   earlier item. */
enum gm_status gm_text_queue_push(struct gm_text_queue *queue, const struct gm_text_item *item,
                                  struct gm_bytes text, struct gm_error *err) GM_MUST_USE;
/* Passes all remaining items to the callback. Returns the caller's `status`, unless an item fails,
   since that error comes earlier in the data. */
enum gm_status gm_text_queue_drain(struct gm_text_queue *queue, enum gm_status status,
                                   struct gm_error *err) GM_MUST_USE;
/* Queues all records of a file, waits until the callback has had them, and checks the job's
   "columns" against them. */
enum gm_status gm_text_queue_read(struct gm_text_queue *queue, struct gm_records *records,
                                  struct gm_error *err) GM_MUST_USE;

#endif
