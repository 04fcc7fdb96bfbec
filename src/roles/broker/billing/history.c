#include "roles/broker/billing/history.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/token/token_folder.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/table.h"

enum { PAGE_BYTES = 256 << 10 };

struct reading {
    gm_broker_posting_visit *visit;
    void *ctx;
};

static enum gm_status token_visit(void *ctx, const char *file, struct gm_bytes token,
                                  struct gm_error *err)
{
    const struct reading *reading = ctx;
    struct gm_posting_token posting;
    (void)file;
    GM_TRY(gm_posting_token_open(&posting, token, err));
    return reading->visit(reading->ctx, &posting);
}

enum gm_status gm_broker_postings_read(const struct gm_broker *broker, struct gm_bytes party,
                                       uint64_t first, gm_broker_posting_visit *visit, void *ctx)
{
    const struct gm_broker_books *books = &broker->config.books;
    struct reading reading = {visit, ctx};
    struct gm_buf page;
    enum gm_status status = GM_OK;
    if (books->read == NULL)
        return GM_OK;
    gm_buf_init(&page, PAGE_BYTES);
    do {
        page.size_bytes = 0;
        status = books->read(books->ctx, party, first, &page, &first);
        if (status == GM_OK && page.size_bytes > 0)
            status = gm_token_sequence_read("the ledger", gm_buf_view(&page), token_visit, &reading,
                                            NULL);
    } while (status == GM_OK && first != 0);
    gm_buf_fini(&page);
    return status == GM_CANCELLED ? GM_OK : status;
}

bool gm_broker_lease_survived_restore(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_SEGMENT && lease->state == GM_BROKER_LEASE_DONE &&
           lease->price == 0;
}

bool gm_broker_pay_survived_restore(const struct gm_broker *broker,
                                    const struct gm_posting_token *posting)
{
    const struct gm_broker_id id = gm_broker_id_of(posting->lease);
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    return posting->kind == GM_POSTING_PAY && lease != NULL &&
           gm_broker_lease_survived_restore(lease);
}

/* ---- sums by job ---- */

static int compare_history(const void *key, const void *element)
{
    return memcmp(key, ((const struct gm_broker_history *)element)->job.bytes, GM_ID_BYTES);
}

static enum gm_status history_get(struct gm_broker_histories *histories,
                                  const uint8_t job[static GM_ID_BYTES],
                                  struct gm_broker_history **out)
{
    int found = 0;
    const size_t at =
        gm_list_find((void *const *)histories->at, histories->count, job, compare_history, &found);
    *out = found ? histories->at[at] : gm_mem_new(1, sizeof **out);
    if (*out == NULL)
        return GM_NO_MEMORY;
    (*out)->job = gm_broker_id_of(job);
    return found ? GM_OK
                 : gm_list_insert((void ***)&histories->at, &histories->count, &histories->capacity,
                                  at, *out);
}

/* A key forfeits all of its escrow at once, so its postings for a job follow each other. */
static enum gm_status forfeit_add(struct gm_broker_history *history,
                                  const struct gm_posting_token *posting)
{
    const struct gm_posting_move *move = &posting->moves[0];
    struct gm_broker_forfeit forfeit = {
        .nano = move->nano, .issued_s = posting->issued_s, .number = posting->number};
    const size_t count = history->forfeit_count;
    memcpy(forfeit.key.bytes, move->from.bytes + 1, GM_KEY_SIZE);
    history->forfeited += move->nano;
    history->to_operator += move->to.bytes[0] == GM_ACCOUNT_OPERATOR ? move->nano : 0;
    if (history->forfeiting &&
        gm_key_public_equal(&history->forfeits[count - 1].key, &forfeit.key)) {
        history->forfeits[count - 1].nano += move->nano;
        return GM_OK;
    }
    GM_TRY(GM_LIST_ROOM(history->forfeits, count, history->forfeit_capacity));
    history->forfeits[history->forfeit_count++] = forfeit;
    history->forfeiting = true;
    return GM_OK;
}

enum gm_status gm_broker_histories_add(struct gm_broker_histories *histories,
                                       const struct gm_posting_token *posting, bool kept)
{
    static const uint8_t none[GM_ID_BYTES];
    const struct gm_posting_move *move = &posting->moves[0];
    const bool in = move->to.bytes[0] == GM_ACCOUNT_JOB;
    const bool left_over = posting->kind == GM_POSTING_REFUND && !in;
    struct gm_broker_history *history = NULL;
    if (memcmp(posting->job, none, GM_ID_BYTES) == 0)
        return GM_OK;
    GM_TRY(history_get(histories, posting->job, &history));
    history->in += in ? move->nano : 0;
    history->out += move->from.bytes[0] == GM_ACCOUNT_JOB ? move->nano : 0;
    history->to_owner += left_over || move->to.bytes[0] == GM_ACCOUNT_FREE ? move->nano : 0;
    if (left_over && posting->note[0] != '\0' && strcmp(posting->note, GM_BROKER_NOTE_LOST) != 0)
        history->cancelled = strcmp(posting->note, GM_BROKER_NOTE_CANCELLED) == 0;
    switch (posting->kind) {
    case GM_POSTING_BUDGET:
        *(strcmp(posting->note, GM_BROKER_NOTE_AGAIN) == 0 ? &history->again : &history->given) +=
            move->nano;
        return GM_OK;
    case GM_POSTING_REFUND:
        history->refunded += in ? move->nano : 0;
        return GM_OK;
    case GM_POSTING_AMENDS:
        history->amends += move->nano;
        return GM_OK;
    case GM_POSTING_FORFEIT:
        return forfeit_add(history, posting);
    default:
        history->forfeiting = false;
        *(strcmp(posting->note, GM_BROKER_NOTE_BACK) == 0 ? &history->taken_back
          : kept                                          ? &history->kept
                                                          : &history->paid) += move->nano;
        return GM_OK;
    }
}

const struct gm_broker_history *gm_broker_history_find(const struct gm_broker_histories *histories,
                                                       const struct gm_broker_id *job)
{
    static const struct gm_broker_history empty;
    int found = 0;
    const size_t at = gm_list_find((void *const *)histories->at, histories->count, job->bytes,
                                   compare_history, &found);
    return found ? histories->at[at] : &empty;
}

void gm_broker_histories_fini(struct gm_broker_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++) {
        gm_mem_free(histories->at[i]->forfeits);
        gm_mem_free(histories->at[i]);
    }
    gm_mem_free((void *)histories->at);
    *histories = (struct gm_broker_histories){.count = 0};
}

/* ---- forfeits ---- */

struct lost_pay {
    const struct gm_broker *broker;
    const struct gm_broker_job *job;
    const struct gm_broker_forfeit *forfeit;
    uint64_t nano;
};

static bool posting_is_for_lost_work(const struct gm_broker_job *job, uint64_t number)
{
    bool lost = false;
    for (size_t i = 0; i < GM_BROKER_LOST_NUMBERS; i += 2)
        lost = lost || (number >= job->lost[i] && number < job->lost[i + 1]);
    return lost;
}

/* Sums a key's pay for lost work that was still in escrow when the key forfeited it. Pay that is
   too old, or was forfeited earlier, had already left the escrow. */
static enum gm_status forfeited_pay_add(void *ctx, const struct gm_posting_token *posting)
{
    const uint64_t held_s = (uint64_t)GM_BROKER_HELD_DAYS * GM_DAY_MS / 1000;
    struct lost_pay *lost = ctx;
    if (posting->number >= lost->forfeit->number)
        return GM_CANCELLED;
    if (memcmp(posting->job, lost->job->id.bytes, GM_ID_BYTES) != 0)
        return GM_OK;
    if (posting->kind == GM_POSTING_FORFEIT &&
        memcmp(posting->moves[0].from.bytes + 1, lost->forfeit->key.bytes, GM_KEY_SIZE) == 0)
        lost->nano = 0;
    if (posting->kind == GM_POSTING_PAY && posting_is_for_lost_work(lost->job, posting->number) &&
        !gm_broker_pay_survived_restore(lost->broker, posting) &&
        posting->issued_s + held_s >= lost->forfeit->issued_s)
        lost->nano += posting->moves[0].nano;
    return GM_OK;
}

enum gm_status gm_broker_forfeit_lost_work_sum(const struct gm_broker *broker,
                                               const struct gm_broker_job *job,
                                               const struct gm_broker_forfeit *forfeit,
                                               uint64_t *nano)
{
    struct lost_pay lost = {broker, job, forfeit, 0};
    uint64_t first = UINT64_MAX;
    for (size_t i = 0; i < GM_BROKER_LOST_NUMBERS && job->lost[i + 1] != 0; i += 2)
        first = job->lost[i];
    if (first < forfeit->number)
        GM_TRY(gm_broker_postings_read(broker, (struct gm_bytes){forfeit->key.bytes, GM_KEY_SIZE},
                                       first, forfeited_pay_add, &lost));
    *nano = lost.nano < forfeit->nano ? lost.nano : forfeit->nano;
    return GM_OK;
}

static bool is_lot_of(const struct gm_broker_lot *lot, const struct gm_key_public *key,
                      const struct gm_broker_job *job)
{
    return gm_key_public_equal(&lot->key, key) && gm_broker_id_equal(&lot->job, &job->id);
}

static enum gm_status lost_work_escrow_forfeit(struct gm_broker *broker,
                                               const struct gm_broker_job *job,
                                               const struct gm_key_public *key)
{
    struct gm_broker_forfeit forfeit = {*key, 0, broker->event->now.unix_ms / 1000,
                                        broker->ledger.book.next};
    uint64_t lost = 0;
    for (size_t i = 0; i < broker->ledger.lot_count; i++)
        forfeit.nano +=
            is_lot_of(broker->ledger.lots[i], key, job) ? broker->ledger.lots[i]->nano : 0;
    if (forfeit.nano == 0)
        return GM_OK;
    GM_TRY(gm_broker_forfeit_lost_work_sum(broker, job, &forfeit, &lost));
    const struct gm_posting_move move = {gm_account_make(GM_ACCOUNT_HELD, key->bytes),
                                         gm_account_make(GM_ACCOUNT_OPERATOR, NULL), lost};
    for (size_t i = 0; i < broker->ledger.lot_count; i++) {
        struct gm_broker_lot *lot = broker->ledger.lots[i];
        if (!is_lot_of(lot, key, job))
            continue;
        const uint64_t taken = lot->nano < lost ? lot->nano : lost;
        lot->nano -= taken;
        lost -= taken;
    }
    return gm_broker_budget_post(broker, GM_POSTING_FORFEIT, move, &job->id, GM_BROKER_NOTE_LOST);
}

enum gm_status gm_broker_forfeit_operator_repay(struct gm_broker *broker,
                                                const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        if (broker->jobs[i]->lost[1] != 0)
            GM_TRY(lost_work_escrow_forfeit(broker, broker->jobs[i], key));
    }
    return GM_OK;
}
