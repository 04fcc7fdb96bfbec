#include "training/data/text/text_queue.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/thread.h"

enum {
    /* Several slots per thread keep the others busy while one tokenizes a long record. */
    SLOTS_PER_THREAD = 8,
    /* A main thread's stack size lets templates and JSON nest equally deep on all threads. */
    STACK_BYTES = 8 << 20,
};

/* One item in the queue. Each slot has a separate record reader, since a reader owns the tokens
   that it returns. */
struct slot {
    struct gm_text_item item;
    /* A copy of the model's files, with private special_tokens JSON for this slot's templates. */
    struct gm_model_files model;
    struct gm_record_reader *reader;
    struct gm_buf text, ids;
    bool done;
};

struct gm_text_queue {
    struct gm_record_reader *reader;
    gm_text_take *take;
    void *ctx;
    struct gm_locale *locale; /* Threads use the caller's locale, since templates print numbers. */
    bool failed;
    struct slot *slots;
    pthread_t *helpers;
    uint32_t slot_count, helper_count, helpers_max;
    pthread_mutex_t lock; /* guards the fields below, and each slot's `done` */
    pthread_cond_t was_put, was_done;
    /* The items handed back, started and queued so far; taken <= begun <= put. */
    uint64_t taken, begun, put;
    uint32_t idle_count;
    bool closing;
};

/* Tokenizes the next queued item. The caller holds the lock, which is released meanwhile. */
static void next_item_tokenize(struct gm_text_queue *queue)
{
    struct slot *slot = &queue->slots[queue->begun++ % queue->slot_count];
    struct gm_text_item *item = &slot->item;
    (void)pthread_mutex_unlock(&queue->lock);
    if (item->record != NULL)
        item->error.status =
            gm_record_reader_encode(slot->reader, item->record, &item->read, &item->error);
    else if (slot->text.size_bytes > 0)
        item->error.status = gm_tokenizer_encode(slot->model.tokenizer, gm_buf_view(&slot->text),
                                                 item->begins, &slot->ids, &item->error);
    item->ids = gm_buf_view(&slot->ids);
    (void)pthread_mutex_lock(&queue->lock);
    slot->done = true;
    (void)pthread_cond_signal(&queue->was_done);
}

static void *helper_main(void *ctx)
{
    struct gm_text_queue *queue = ctx;
    (void)gm_locale_use(queue->locale);
    (void)pthread_mutex_lock(&queue->lock);
    while (!queue->closing) {
        if (queue->begun < queue->put) {
            next_item_tokenize(queue);
            continue;
        }
        queue->idle_count++;
        (void)pthread_cond_wait(&queue->was_put, &queue->lock);
        queue->idle_count--;
    }
    (void)pthread_mutex_unlock(&queue->lock);
    return NULL;
}

/* Starts another thread. If that fails, no more are tried, and the existing ones do the work. */
static void helper_start(struct gm_text_queue *queue)
{
    pthread_attr_t attributes;
    (void)pthread_attr_init(&attributes);
    (void)pthread_attr_setstacksize(&attributes, STACK_BYTES);
    gm_thread_cpus_give(&attributes);
    if (pthread_create(&queue->helpers[queue->helper_count], &attributes, helper_main, queue) == 0)
        queue->helper_count++;
    else
        queue->helpers_max = queue->helper_count;
    (void)pthread_attr_destroy(&attributes);
}

static enum gm_status oldest_item_consume(struct gm_text_queue *queue, struct gm_error *err)
{
    struct slot *slot = &queue->slots[queue->taken++ % queue->slot_count];
    struct gm_text_item *item = &slot->item;
    enum gm_status status = GM_OK;
    (void)pthread_mutex_lock(&queue->lock);
    while (!slot->done) {
        if (queue->begun < queue->put)
            next_item_tokenize(queue);
        else
            (void)pthread_cond_wait(&queue->was_done, &queue->lock);
    }
    slot->done = false;
    (void)pthread_mutex_unlock(&queue->lock);
    if (item->record != NULL && item->error.status == GM_OK)
        status = gm_record_reader_notes_merge(queue->reader, slot->reader, err);
    if (status == GM_OK)
        status = queue->take(queue->ctx, item, err);
    if (status != GM_OK && item->record != NULL)
        (void)gm_error_at(err, status, "%s:%" PRIu64, item->path, item->line);
    json_decref(item->record);
    item->record = NULL;
    queue->failed = status != GM_OK;
    return status;
}

static enum gm_status slot_open(const struct gm_text_queue *queue, struct slot *slot,
                                struct gm_error *err)
{
    struct gm_record_options options = *gm_record_reader_options(queue->reader);
    gm_buf_init(&slot->text, SIZE_MAX);
    gm_buf_init(&slot->ids, SIZE_MAX);
    slot->model = *options.model;
    slot->model.special_tokens = json_deep_copy(options.model->special_tokens);
    if (slot->model.special_tokens == NULL && options.model->special_tokens != NULL)
        return gm_error_no_memory(err);
    options.model = &slot->model;
    return gm_record_reader_new(&options, &slot->reader, err);
}

enum gm_status gm_text_queue_push(struct gm_text_queue *queue, const struct gm_text_item *item,
                                  struct gm_bytes text, struct gm_error *err)
{
    struct slot *slot = &queue->slots[queue->put % queue->slot_count];
    assert(!queue->failed && slot->item.record == NULL);
    slot->item = *item;
    if (slot->reader == NULL)
        GM_TRY(slot_open(queue, slot, err));
    slot->text.size_bytes = slot->ids.size_bytes = 0;
    gm_buf_append(&slot->text, text.data, text.size_bytes);
    if (slot->text.status != GM_OK)
        return gm_error_no_memory(err);
    (void)pthread_mutex_lock(&queue->lock);
    const bool backlog = ++queue->put - queue->begun > queue->idle_count + 1;
    (void)pthread_mutex_unlock(&queue->lock);
    (void)pthread_cond_signal(&queue->was_put);
    if (backlog && queue->helper_count < queue->helpers_max)
        helper_start(queue);
    return queue->put - queue->taken == queue->slot_count ? oldest_item_consume(queue, err) : GM_OK;
}

enum gm_status gm_text_queue_drain(struct gm_text_queue *queue, enum gm_status status,
                                   struct gm_error *err)
{
    while (!queue->failed && status != GM_CANCELLED && queue->taken < queue->put)
        GM_TRY(oldest_item_consume(queue, err));
    return status;
}

enum gm_status gm_text_queue_read(struct gm_text_queue *queue, struct gm_records *records,
                                  struct gm_error *err)
{
    struct gm_text_item item = {.path = records->json.text->file.path};
    enum gm_status status;
    do {
        status = gm_records_next(records, &item.record, &item.line, err);
        if (status == GM_OK && item.record != NULL)
            status = gm_text_queue_push(queue, &item, (struct gm_bytes){0}, err);
    } while (status == GM_OK && item.record != NULL);
    status = gm_text_queue_drain(queue, status, err);
    /* Report a misspelt name in "columns" first, since it probably caused a record's error. */
    if (status == GM_OK || queue->failed)
        GM_TRY(gm_records_columns_check(records, err));
    return status;
}

enum gm_status gm_text_queue_new(struct gm_record_reader *reader, uint32_t thread_count,
                                 gm_text_take *take, void *ctx, struct gm_text_queue **out,
                                 struct gm_error *err)
{
    const uint32_t slot_count = thread_count > 1 ? SLOTS_PER_THREAD * thread_count : 1;
    struct gm_text_queue *queue = gm_mem_new(1, sizeof *queue);
    if (queue == NULL)
        return gm_error_no_memory(err);
    *queue = (struct gm_text_queue){.reader = reader,
                                    .take = take,
                                    .ctx = ctx,
                                    .locale = gm_locale_current(),
                                    .slots = gm_mem_new(slot_count, sizeof *queue->slots),
                                    .helpers = gm_mem_new(thread_count, sizeof *queue->helpers),
                                    .helpers_max = thread_count > 1 ? thread_count - 1 : 0,
                                    .lock = PTHREAD_MUTEX_INITIALIZER,
                                    .was_put = PTHREAD_COND_INITIALIZER,
                                    .was_done = PTHREAD_COND_INITIALIZER};
    if (queue->slots == NULL || queue->helpers == NULL) {
        gm_text_queue_free(queue);
        return gm_error_no_memory(err);
    }
    queue->slot_count = slot_count;
    *out = queue;
    return GM_OK;
}

void gm_text_queue_free(struct gm_text_queue *queue)
{
    if (queue == NULL)
        return;
    (void)pthread_mutex_lock(&queue->lock);
    queue->closing = true;
    (void)pthread_cond_broadcast(&queue->was_put);
    (void)pthread_mutex_unlock(&queue->lock);
    for (uint32_t i = 0; i < queue->helper_count; i++)
        (void)pthread_join(queue->helpers[i], NULL);
    for (uint32_t i = 0; i < queue->slot_count; i++) {
        struct slot *slot = &queue->slots[i];
        gm_record_reader_free(slot->reader);
        json_decref(slot->item.record);
        json_decref(slot->model.special_tokens);
        gm_buf_fini(&slot->text);
        gm_buf_fini(&slot->ids);
    }
    (void)pthread_cond_destroy(&queue->was_put);
    (void)pthread_cond_destroy(&queue->was_done);
    (void)pthread_mutex_destroy(&queue->lock);
    gm_mem_free(queue->slots);
    gm_mem_free(queue->helpers);
    gm_mem_free(queue);
}
