/* Simulates the operator and the buyers. They know only what the broker replies, and retry a
   command with the same id until they get a reply. */
#include <string.h>

#include "faults.h"
#include "training/job/cost.h"

static const uint64_t FUNDS_NANO = (uint64_t)1 << 54;

const struct gm_msg_job_info *gm_faults_status(struct gm_faults *faults,
                                               const struct gm_faults_job *job)
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_ASK};
    memcpy(ask.job_ask.job, job->id, GM_ID_BYTES);
    const struct gm_message *reply = gm_sim_ask(faults->sim, &faults->buyers[job->buyer].key, &ask);
    return reply->type == GM_MESSAGE_JOB_INFO ? &reply->job_info : NULL;
}

/* ---- commands ---- */

static struct gm_message *command_add(struct gm_faults *faults, const struct gm_key *sender,
                                      size_t buyer, enum gm_message_type type)
{
    GM_FAULTS_CHECK(faults, faults->command_count < GM_FAULTS_COMMANDS_MAX,
                    "progress: the buyers are still sending commands, the last a %s",
                    gm_message_name(type));
    struct gm_faults_command *command = &faults->commands[faults->command_count++];
    *command = (struct gm_faults_command){
        .message.type = type, .sender = sender, .buyer = buyer, .pending = true};
    return &command->message;
}

/* Encodes the newest command's number in an amount, so that the test oracle can recognize the
   command's ledger postings. */
static uint64_t amount_tag_with_command(const struct gm_faults *faults, uint64_t nano)
{
    return (nano / GM_FAULTS_COMMANDS_MAX + 1) * GM_FAULTS_COMMANDS_MAX + faults->command_count;
}

static void credit_add(struct gm_faults *faults, const struct gm_key *to, uint64_t nano, bool out)
{
    struct gm_msg_credit *credit =
        &command_add(faults, &faults->sim->market.key, SIZE_MAX, GM_MESSAGE_CREDIT)->credit;
    *credit = (struct gm_msg_credit){.nano = amount_tag_with_command(faults, nano), .out = out};
    memcpy(credit->key, to->public_key.bytes, GM_KEY_BYTES);
    gm_sim_random_bytes(faults->sim, credit->request, GM_ID_BYTES);
}

static void retry_count(struct gm_faults *faults, const struct gm_faults_command *command)
{
    const enum gm_message_type type = command->message.type;
    if (!command->unheard || command->booked == 0 || type == GM_MESSAGE_CANCEL)
        return;
    faults->counts[type == GM_MESSAGE_SUBMIT ? GM_FAULTS_SUBMIT_RETRY : GM_FAULTS_MONEY_RETRY]++;
    faults->counts[GM_FAULTS_RETRY_RESTORED] += !gm_faults_moment_survives(faults, command->booked);
}

static void command_try(struct gm_faults *faults, struct gm_faults_command *command)
{
    const enum gm_message_type type = command->message.type;
    const bool booked = command->booked != 0 && !gm_faults_lost_in_fork(faults, command->booked);
    retry_count(faults, command);
    struct gm_sim *sim = faults->sim;
    const struct gm_key_public *sender = &command->sender->public_key;
    const struct gm_message *reply;
    if (type == GM_MESSAGE_SUBMIT)
        GM_SIM_MUST(sim,
                    gm_simulate_stage(sim->at, sender, &sim->market.jobs[command->buyer], &err));
    GM_SIM_MUST(sim, gm_simulate_request_try(sim->at, sender, &command->message, &reply, &err));
    command->unheard = reply == NULL || gm_sim_chance(sim, faults->reply_loss_ppm);
    /* GM_BUSY means that the credits are still coming from another partition, so retry later. */
    if (command->unheard ||
        (!booked && reply->type == GM_MESSAGE_ERROR && reply->error.status == GM_BUSY))
        return;
    command->pending = false;
    /* After a restore has lost a job, cancelling it fails, and repeating its submission may fail
       too. */
    const bool lost =
        (type == GM_MESSAGE_SUBMIT || type == GM_MESSAGE_CANCEL) && faults->branch_count > 0;
    GM_FAULTS_CHECK(faults, !booked || lost || reply->type != GM_MESSAGE_ERROR,
                    "retry: a %s that was booked is refused when it is repeated: %.*s",
                    gm_message_name(type), (int)reply->error.text.size_bytes,
                    (const char *)reply->error.text.data);
}

void gm_faults_credit_try(struct gm_faults *faults, const struct gm_key *key, uint64_t nano,
                          bool out)
{
    credit_add(faults, key, nano, out);
    struct gm_faults_command *command = &faults->commands[faults->command_count - 1];
    command_try(faults, command);
    command->pending = false;
}

bool gm_faults_payment_try(struct gm_faults *faults, const struct gm_key *key, uint64_t nano)
{
    credit_add(faults, key, nano, true);
    struct gm_faults_command *command = &faults->commands[faults->command_count - 1];
    command->message.credit.earnings = 1;
    for (int attempt = 0; attempt < 2; attempt++) {
        command_try(faults, command);
        if (command->booked == 0 || gm_faults_random_below(faults, 4) != 0)
            continue;
        gm_faults_broker_start(faults);
        /* The first tick announces the terms that the start may have changed. */
        GM_SIM_MUST(faults->sim,
                    gm_simulate_broker_event_handle(
                        faults->at, &(struct gm_broker_event){.kind = GM_BROKER_TICK}, &err));
    }
    command->pending = false;
    return command->booked != 0;
}

static void buyer_make(struct gm_faults *faults, struct gm_faults_buyer *buyer)
{
    uint8_t seed[GM_KEY_SIZE];
    gm_sim_random_bytes(faults->sim, seed, sizeof seed);
    gm_key_from_seed(&buyer->key, seed);
    buyer->redo_ppm = GM_REDO_PPM / 2 * gm_faults_random_below(faults, 3);
    buyer->recheck = gm_faults_random_below(faults, GM_RECHECK_KEEP + 1);
    const struct gm_recipe *recipe = &faults->sim->options.labs[buyer - faults->buyers].recipe;
    if (recipe->fed && gm_faults_random_below(faults, 2) == 0)
        buyer->stop_step = (uint32_t)gm_faults_random_below(faults, recipe->step_count);
    if (recipe->site_count > 0)
        buyer->payee_count = (uint32_t)gm_faults_random_below(faults, recipe->site_count + 1);
    (void)gm_simulate_payees(&faults->sim->market, buyer->payee_count, buyer->payees);
    gm_sim_admit(faults->sim, &buyer->key, GM_ROLE_BUYER);
    credit_add(faults, &buyer->key, FUNDS_NANO, false);
}

void gm_faults_clients_open(struct gm_faults *faults, const struct gm_faults *first)
{
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++) {
        if (faults == first)
            buyer_make(faults, &faults->buyers[i]);
        else
            faults->buyers[i] = first->buyers[i];
    }
    credit_add(faults, &faults->sim->market.key, FUNDS_NANO,
               false); /* The operator needs funds to refund buyers after a restore. */
    for (size_t i = 0; i < faults->command_count; i++) {
        while (faults->commands[i].pending)
            command_try(faults, &faults->commands[i]);
    }
}

/* Checks that reusing a command's id with another amount books nothing. */
static void id_reuse_check(struct gm_faults *faults, const struct gm_faults_command *command)
{
    struct gm_message other = command->message;
    if (other.type != GM_MESSAGE_CREDIT || gm_faults_lost_in_fork(faults, command->booked))
        return;
    other.credit.nano += GM_FAULTS_COMMANDS_MAX;
    const enum gm_message_type type = gm_sim_ask(faults->sim, command->sender, &other)->type;
    GM_FAULTS_CHECK(faults, type == GM_MESSAGE_ERROR,
                    "retry: a credit's id is used with another amount, and the answer is %s",
                    gm_message_name(type));
}

void gm_faults_money_command_add(struct gm_faults *faults)
{
    struct gm_sim *sim = faults->sim;
    const struct gm_key *worker =
        &sim->market.machines[sim->options.house_count + gm_faults_random_below(faults, 2)].key;
    struct gm_faults_command *old =
        &faults->commands[gm_faults_random_below(faults, faults->command_count)];
    switch (gm_faults_random_below(faults, 5)) {
    case 0:
        credit_add(faults, worker, 1000000, false);
        break;
    case 1:
        credit_add(faults, &faults->buyers[gm_faults_random_below(faults, GM_FAULTS_BUYERS)].key,
                   1000, true);
        break;
    case 2: {
        struct gm_msg_bond *bond = &command_add(faults, worker, SIZE_MAX, GM_MESSAGE_BOND)->bond;
        *bond = (struct gm_msg_bond){.nano = amount_tag_with_command(faults, 0)};
        gm_sim_random_bytes(sim, bond->request, GM_ID_BYTES);
        break;
    }
    default:
        if (old->booked == 0)
            break;
        id_reuse_check(faults, old);
        old->pending = true;
    }
}

/* ---- buyers ---- */

/* Returns a random budget between half and twice the job's estimated cost. Of the sites' pay it
   counts only one round, so that their budgets run short in the middle of a round too. */
static uint64_t random_budget_nano(struct gm_faults *faults, size_t buyer)
{
    const struct gm_lab *lab = &faults->sim->options.labs[buyer];
    const uint64_t flops = (uint64_t)(gm_cost_job_flops(&lab->recipe, &lab->programs) +
                                      gm_cost_sites_flops(&lab->recipe, &lab->programs,
                                                          faults->buyers[buyer].payee_count));
    uint64_t rest = 0;
    const uint64_t nano = gm_cost_nano(flops, faults->sim->options.price, &rest);
    return nano == 0 ? 0
                     : amount_tag_with_command(
                           faults, nano / 2 + gm_faults_random_below(faults, nano * 3 / 2));
}

static void submit_add(struct gm_faults *faults, size_t buyer)
{
    const struct gm_faults_buyer *own = &faults->buyers[buyer];
    struct gm_msg_submit *submit =
        &command_add(faults, &own->key, buyer, GM_MESSAGE_SUBMIT)->submit;
    *submit = (struct gm_msg_submit){
        .budget_nano = random_budget_nano(faults, buyer),
        .redo_ppm = own->redo_ppm,
        .payees = {own->payees->bytes, own->payee_count * sizeof *own->payees}};
    memcpy(submit->recipe, faults->sim->options.labs[buyer].recipe_root.bytes, GM_ROOT_BYTES);
    gm_sim_random_bytes(faults->sim, submit->request, GM_ID_BYTES);
}

static struct gm_msg_budget *budget_add(struct gm_faults *faults, const struct gm_faults_job *job)
{
    struct gm_msg_budget *budget =
        &command_add(faults, &faults->buyers[job->buyer].key, job->buyer, GM_MESSAGE_BUDGET)
             ->budget;
    *budget = (struct gm_msg_budget){.price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS};
    memcpy(budget->job, job->id, GM_ID_BYTES);
    gm_sim_random_bytes(faults->sim, budget->request, GM_ID_BYTES);
    return budget;
}

static bool has_reason(const struct gm_msg_job_info *info, enum gm_reason reason)
{
    return (info->reasons & gm_reason_bit(reason)) != 0;
}

static void recheck_add(struct gm_faults *faults, const struct gm_faults_job *job)
{
    struct gm_msg_budget *budget = budget_add(faults, job);
    budget->recheck = faults->buyers[job->buyer].recheck;
    budget->nano = budget->recheck == GM_RECHECK_PAY ? random_budget_nano(faults, job->buyer) : 0;
}

static void running_job_manage(struct gm_faults *faults, struct gm_faults_job *job,
                               const struct gm_msg_job_info *info, bool wanted)
{
    GM_FAULTS_CHECK(faults, job->cancelled == 0 || gm_faults_lost_in_fork(faults, job->cancelled),
                    "cancel: job %zu was cancelled and runs again", (size_t)(job - faults->jobs));
    if (!wanted) {
        memcpy(command_add(faults, &faults->buyers[job->buyer].key, job->buyer, GM_MESSAGE_CANCEL)
                   ->cancel.job,
               job->id, GM_ID_BYTES);
    } else if (has_reason(info, GM_REASON_NEEDS_CREDITS)) {
        struct gm_msg_budget *budget = budget_add(faults, job);
        budget->nano = random_budget_nano(faults, job->buyer);
        faults->counts[GM_FAULTS_SITES_SHORT] += faults->buyers[job->buyer].payee_count > 0;
    } else if (has_reason(info, GM_REASON_NEEDS_OWNER) && info->doubtful_steps != 0 &&
               faults->buyers[job->buyer].recheck != 0 && !job->decided) {
        job->decided = true;
        recheck_add(faults, job);
    } else if (has_reason(info, GM_REASON_NEEDS_OWNER)) {
        job->decided = false;
        const uint64_t more = job->redo_ppm + GM_REDO_PPM;
        struct gm_msg_budget *budget = budget_add(faults, job);
        budget->redo_ppm = more < GM_PPM ? more : GM_PPM;
        budget->nano = more <= GM_PPM ? 0 : random_budget_nano(faults, job->buyer);
        faults->counts[GM_FAULTS_REDO_RAISED]++;
    }
}

/* Sends a step's data to a fed job. The broker accepts a repeated feed only if the job already has
   it, or is still where it was when the feed was made. */
static void feed_send(struct gm_faults *faults, const struct gm_faults_job *job,
                      const struct gm_message *feed)
{
    struct gm_sim *sim = faults->sim;
    const struct gm_message *reply;
    GM_SIM_MUST(sim, gm_simulate_request_try(sim->at, &faults->buyers[job->buyer].key.public_key,
                                             feed, &reply, &err));
    GM_FAULTS_CHECK(faults,
                    reply == NULL || reply->type == GM_MESSAGE_FEEDS ||
                        reply->error.status == GM_STALE || reply->error.status == GM_NOT_FOUND,
                    "feed: it is refused: %.*s", (int)reply->error.text.size_bytes,
                    (const char *)reply->error.text.data);
}

/* Ends a fed job instead of sending this step's data, as early stopping would. */
static void job_stop(struct gm_faults *faults, const struct gm_faults_job *job, uint64_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_FEEDS_ASK, .feeds_ask.step = UINT64_MAX};
    struct gm_message halt = {.type = GM_MESSAGE_FEED_HALT,
                              .feed_halt = {.step = step, .ends_job = 1}};
    memcpy(ask.feeds_ask.job, job->id, GM_ID_BYTES);
    memcpy(halt.feed_halt.job, job->id, GM_ID_BYTES);
    const struct gm_message *reply = gm_sim_ask(faults->sim, &faults->buyers[job->buyer].key, &ask);
    memcpy(halt.feed_halt.after, reply->feeds.answers, GM_ROOT_BYTES);
    feed_send(faults, job, &halt);
}

/* Sends a fed job its next step's data. Now and then the buyer crashes for up to two minutes, or an
   old feed is delivered again. */
static void job_feed(struct gm_faults *faults, struct gm_faults_job *job)
{
    struct gm_sim *sim = faults->sim;
    struct gm_faults_buyer *buyer = &faults->buyers[job->buyer];
    const struct gm_sim_job *own = &sim->market.jobs[job->buyer];
    struct gm_message feed;
    if (!own->recipe.fed || sim->market.now_ms < buyer->dead_until_ms)
        return;
    const struct gm_message *old = &job->fed[gm_faults_random_below(faults, 2)];
    if (old->type == GM_MESSAGE_FEED && gm_faults_random_below(faults, 4) == 0) {
        faults->counts[GM_FAULTS_FEED_REPEATED]++;
        feed_send(faults, job, old);
    }
    GM_SIM_MUST(sim,
                gm_simulate_feed_next(sim->at, &buyer->key.public_key, own, job->id, &feed, &err));
    if (feed.type != GM_MESSAGE_FEED)
        return;
    if (gm_faults_random_below(faults, 16) == 0) {
        buyer->dead_until_ms = sim->market.now_ms + gm_faults_random_below(faults, 120000);
        faults->counts[GM_FAULTS_BUYER_DIED]++;
        return;
    }
    if (buyer->stop_step != 0 && feed.feed.step == buyer->stop_step) {
        job_stop(faults, job, feed.feed.step);
        return;
    }
    faults->counts[GM_FAULTS_FEEDS_DROPPED] += feed.feed.step < job->fed[0].feed.step;
    job->fed[1] = gm_faults_random_below(faults, 3) == 0 ? job->fed[0] : job->fed[1];
    job->fed[0] = feed;
    feed_send(faults, job, &feed);
}

static bool is_waiting(const struct gm_faults *faults, size_t buyer)
{
    for (size_t i = 0; i < faults->command_count; i++) {
        if (faults->commands[i].pending && faults->commands[i].buyer == buyer)
            return true;
    }
    return false;
}

/* A buyer wants its job to run exactly once. It resubmits a job that was lost, and cancels the
   duplicate if a later restore brings the first one back. */
static void buyer_act(struct gm_faults *faults, size_t index)
{
    struct gm_faults_buyer *buyer = &faults->buyers[index];
    bool served = buyer->gave_up;
    bool submitted = false;
    buyer->content = true;
    for (size_t i = 0; i < faults->job_count; i++) {
        struct gm_faults_job *job = &faults->jobs[i];
        const struct gm_msg_job_info *info =
            job->buyer == index ? gm_faults_status(faults, job) : NULL;
        submitted = submitted || job->buyer == index;
        if (info == NULL)
            continue;
        gm_faults_report_check(faults, job, info);
        GM_FAULTS_CHECK(faults, info->state <= GM_JOB_CANCELLED,
                        "progress: job %zu has failed: %.*s", i, (int)info->text.size_bytes,
                        (const char *)info->text.data);
        if (info->state == GM_JOB_RUNNING) {
            running_job_manage(faults, job, info, !served);
            buyer->content = false;
        } else if (info->rechecking) {
            buyer->content = false;
        } else if (info->doubtful_steps != 0 && buyer->recheck == GM_RECHECK_PAY) {
            recheck_add(faults, job);
            buyer->content = false;
        }
        if (info->state == GM_JOB_DONE && job->done == 0)
            job->done = faults->sim->figures.decisions;
        if (info->state == GM_JOB_CANCELLED && job->cancelled == 0) {
            job->cancelled = faults->sim->figures.decisions;
            faults->counts[GM_FAULTS_CANCEL]++;
        }
        served = served || info->state != GM_JOB_CANCELLED;
        job_feed(faults, job);
    }
    if (served)
        return;
    faults->counts[GM_FAULTS_RESUBMIT] += submitted;
    submit_add(faults, index);
    buyer->content = false;
}

void gm_faults_clients_act(struct gm_faults *faults)
{
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++) {
        if (faults->buyers[i].wants && !is_waiting(faults, i))
            buyer_act(faults, i);
        else
            faults->buyers[i].content = !is_waiting(faults, i);
    }
    for (size_t i = 0; i < faults->command_count; i++) {
        struct gm_faults_command *command = &faults->commands[i];
        if (command->pending && (!command->unheard || gm_faults_random_below(faults, 2) == 0))
            command_try(faults, command);
    }
}

bool gm_faults_clients_finished(const struct gm_faults *faults)
{
    bool content = !is_waiting(faults, SIZE_MAX);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        content = content && faults->buyers[i].content;
    return content;
}
