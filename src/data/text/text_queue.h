/* Tokenizes records and parts of plain text on several threads, and hands them back in order.
   Tokens, notes and the first error are therefore the same with any number of threads.

   Threads: one thread makes all calls, and `take` runs on it. */
#ifndef GM_DATA_TEXT_QUEUE_H
#define GM_DATA_TEXT_QUEUE_H

#include "data/records.h"
#include "data/text/text_record.h"

struct gm_text_item {
    json_t *record; /* NULL: the item is a part of a plain file */
    const char *path;
    uint64_t line;
    bool begins, ends; /* the part is the file's first, or its last */
    /* The queue fills in the rest. */
    struct gm_error error;
    const struct gm_text_record *read; /* the record's tokens */
    struct gm_bytes ids;               /* the part's tokens */
};

/* It also gets the items that have an error. The queue adds the file and line to its message. */
typedef enum gm_status gm_text_take(void *ctx, const struct gm_text_item *item,
                                    struct gm_error *err);

struct gm_text_queue;

/* Records are read as `reader` would read them, and it gets their notes. `thread_count` includes
   the caller; 0 counts as 1. */
enum gm_status gm_text_queue_new(struct gm_record_reader *reader, uint32_t thread_count,
                                 gm_text_take *take, void *ctx, struct gm_text_queue **out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_text_queue_free(struct gm_text_queue *queue); /* NULL is allowed */

/* Takes the item's record, or copies `text`. A failure may be that of an earlier item. */
enum gm_status gm_text_queue_put(struct gm_text_queue *queue, const struct gm_text_item *item,
                                 struct gm_bytes text, struct gm_error *err) GM_MUST_USE;
/* Hands back all items. Returns `status`, unless one of them fails, since that came first. */
enum gm_status gm_text_queue_drain(struct gm_text_queue *queue, enum gm_status status,
                                   struct gm_error *err) GM_MUST_USE;
/* Puts all records of a file, hands them back, and checks its "columns". */
enum gm_status gm_text_queue_read(struct gm_text_queue *queue, struct gm_records *records,
                                  struct gm_error *err) GM_MUST_USE;

#endif
