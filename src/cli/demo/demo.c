/* gradmill demo: the main job, end to end, on this machine: a broker, a house worker and workers
   train a small GPT on real text; one worker is killed while it holds a lease, one that lies joins,
   and the weights are those of the same job run alone.

   Nothing in that story is a race. The job gets its budget in instalments, and so stops halfway by
   itself, before a gradient: one is leased only if the budget covers three, which leaves enough for
   the update. All workers then leave. The one that is killed and the liar come alone, one after the
   other, so each gets a gradient, and without a trusted worker the job cannot go on meanwhile. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/demo/demo.h"
#include "cli/figure.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "features/device_choice/gpu_choice.h"
#include "features/lending/tally.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/text.h"
#include "roles/client/terms.h"
#include "training/trainer/result/file_hash.h"
#include "training/trainer/result/result_folder.h"

enum { POLL_MS = 50, NAME_COLUMNS = 10, TEXT_BYTES_MAX = 1 << 16 };
enum { SHOWN_NANO = 1000000 }; /* three decimals */

enum act { ACT_FIRST_HALF, ACT_KILL, ACT_LIE, ACT_SECOND_HALF };

struct story {
    struct gm_demo demo;
    const char *program; /* as it was called */
    struct gm_stop stop;
    bool stopping;
    struct gm_progress progress;
    uint8_t job[GM_ID_BYTES];
    struct gm_job_view view;
    uint64_t instalment_nano;
    enum act act;
    struct gm_hash market_params;
    struct gm_hash alone_params;
    uint64_t start_ns;
};

/* Lines of the story go where progress goes. */
static void tell(struct story *story, const char *text)
{
    if (story->demo.json)
        return;
    gm_progress_break(&story->progress);
    gm_screen_say(stderr, 0, "%s", text);
}

/* ---- while the job runs ---- */

static enum gm_status kill_begin(struct story *story, struct gm_error *err)
{
    tell(story, "! the workers take a break, so that the next task goes to one that will crash");
    gm_demo_workers_stop(&story->demo);
    story->act = ACT_KILL;
    return gm_demo_worker_start(&story->demo, &story->demo.workers[0], "crash", err);
}

static enum gm_status lie_begin(struct story *story, struct gm_error *err)
{
    if (!gm_demo_crashed(&story->demo, &story->demo.workers[0]))
        return gm_error_set(err, GM_PEER, "worker-1 ended before it had a lease");
    tell(story, "! worker-1 was killed (SIGKILL) while it held a lease");
    tell(story, "! a worker that lies about its gradients joins, and gets the next task");
    story->act = ACT_LIE;
    return gm_demo_worker_start(&story->demo, &story->demo.liar, "scaled", err);
}

/* A worker ends when it hears of its ban. */
static enum gm_status lie_end(struct story *story, struct gm_error *err)
{
    char proof[GM_DEMO_PATH_MAX];
    if (story->demo.liar.child.code != gm_status_exit_code(GM_REFUSED) ||
        !gm_demo_proof(&story->demo, proof))
        return gm_error_set(err, GM_PEER, "the liar ended before it was caught");
    tell(story, "! the fraud was proven, and the liar's key is banned; the others return");
    story->act = ACT_SECOND_HALF;
    return gm_demo_workers_start(&story->demo, 1, err);
}

static enum gm_status events_play(struct story *story, struct gm_error *err)
{
    struct gm_demo *demo = &story->demo;
    if (gm_job_view_has(&story->view, GM_REASON_NEEDS_CREDITS)) {
        if (story->act == ACT_FIRST_HALF)
            GM_TRY(kill_begin(story, err));
        return gm_demo_budget_add(demo, story->job, story->instalment_nano, err);
    }
    if (story->act == ACT_KILL && !gm_child_runs(&demo->workers[0].child))
        return lie_begin(story, err);
    if (story->act == ACT_LIE && !gm_child_runs(&demo->liar.child))
        return lie_end(story, err);
    return GM_OK;
}

/* An honest worker ends by itself if its device cannot be used, or has computed wrong bits. */
static enum gm_status workers_check(struct story *story, struct gm_error *err)
{
    struct gm_demo *demo = &story->demo;
    if (story->act == ACT_KILL || story->act == ACT_LIE)
        return GM_OK;
    if (!gm_child_runs(&demo->house.child))
        return gm_error_set(err, GM_PEER, "the trusted worker has ended");
    for (uint64_t i = story->act == ACT_SECOND_HALF; i < demo->worker_count; i++) {
        const struct gm_demo_worker *worker = &demo->workers[i];
        if (!gm_child_runs(&demo->workers[i].child))
            return gm_error_set(err, GM_PEER, "%s has ended on %s; %s.log says why", worker->name,
                                demo->device, worker->name);
    }
    return GM_OK;
}

/* A GPU takes a while to start, in which the trusted worker could compute the job alone. */
static enum gm_status workers_await(struct story *story, const struct gm_job_source *source,
                                    const struct gm_market_budget *budget,
                                    struct gm_market_quote *quoted, struct gm_error *err)
{
    for (unsigned polls = 0;; gm_clock_wait_ms(10 * POLL_MS)) {
        if (++polls == 40)
            tell(story, "the workers are not ready yet; worker-1.log says what they wait for");
        GM_TRY(gm_market_quote_job(&story->demo.market, source, budget, quoted, err));
        if (quoted->device_count > story->demo.worker_count)
            return GM_OK;
        GM_TRY(workers_check(story, err));
        if (atomic_load(&story->stop.asked))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
}

static enum gm_status job_watch(struct story *story, struct gm_error *err)
{
    struct gm_market *market = &story->demo.market;
    for (;; gm_clock_wait_ms(POLL_MS)) {
        GM_TRY(workers_check(story, err));
        GM_TRY(gm_job_view_get(market, story->job, &story->view, err));
        const struct gm_job_view *view = &story->view;
        struct gm_progress_figures figures = {
            .step = (uint32_t)view->step,
            .loss = view->loss_last,
            .loss_validation = view->loss_validation,
            .tokens_per_s = (double)view->tokens_per_s,
            .workers = (uint32_t)view->workers,
        };
        bool over = view->state != GM_JOB_RUNNING;
        gm_progress_show(&story->progress, &figures, over);
        if (over)
            return gm_job_view_outcome(view, err);
        if (atomic_load(&story->stop.asked))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        GM_TRY(events_play(story, err));
    }
}

/* ---- afterwards ---- */

/* One more verb, which ends when the demo is to. */
static enum gm_status verb_run(struct story *story, const char *const *args, const char *log,
                               struct gm_error *err)
{
    struct gm_child child;
    GM_TRY(gm_executable_start(&child, args, NULL, log, err));
    int code = gm_child_attend(&child, &story->stop.asked);
    if (atomic_load(&story->stop.asked))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    if (code == 0)
        return GM_OK;
    return gm_error_set(err, GM_INTERNAL, "gradmill %s ended with exit code %d; see %s", args[0],
                        code, log);
}

static enum gm_status alone_run(struct story *story, struct gm_error *err)
{
    char job[GM_DEMO_PATH_MAX];
    char out[GM_DEMO_PATH_MAX];
    char log[GM_DEMO_PATH_MAX];
    char model[GM_DEMO_PATH_MAX];
    GM_TRY(gm_demo_path(&story->demo, "job.json", NULL, job, err));
    GM_TRY(gm_demo_path(&story->demo, "alone", NULL, out, err));
    GM_TRY(gm_demo_path(&story->demo, "alone.log", NULL, log, err));
    GM_TRY(gm_demo_path(&story->demo, "alone", "model.safetensors", model, err));
    const char *const args[] = {"train", job, "--device", "cpu", "--out", out, NULL};
    GM_TRY(verb_run(story, args, log, err));
    return gm_file_hash(model, &story->alone_params, err);
}

/* In whole words, and without what a terminal would obey. */
static void text_tell(struct gm_buf *text)
{
    for (size_t i = 0; i < text->size_bytes; i++) {
        if (text->data[i] != '\n' && (text->data[i] < 0x20 || text->data[i] >= 0x7f))
            text->data[i] = '?';
    }
    gm_buf_append(text, "", 1);
    if (text->status != GM_OK)
        return;
    (void)printf("Generated text:\n\n  ");
    gm_screen_words(stdout, 2, (const char *)text->data);
    (void)printf("\n\n");
}

static enum gm_status text_generate(struct story *story, struct gm_error *err)
{
    char model[GM_DEMO_PATH_MAX];
    char path[GM_DEMO_PATH_MAX];
    struct gm_buf text;
    GM_TRY(gm_demo_path(&story->demo, "model", NULL, model, err));
    GM_TRY(gm_demo_path(&story->demo, "text.txt", NULL, path, err));
    const char *const args[] = {
        "generate",  model, "--prompt", "This License ", "--tokens", "240", "--temperature", "0.5",
        "--threads", "1",   NULL};
    GM_TRY(verb_run(story, args, path, err));
    gm_buf_init(&text, TEXT_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK)
        text_tell(&text);
    gm_buf_fini(&text);
    return status;
}

/* "name      what there is to say", at the width of the terminal. */
static void fact_tell(const char *name, const char *format, ...) GM_PRINTF(2, 3);
static void fact_tell(const char *name, const char *format, ...)
{
    char text[GM_DEMO_PATH_MAX + 128];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)printf("%-*s", NAME_COLUMNS, name);
    gm_screen_words(stdout, NAME_COLUMNS, text);
    (void)putchar('\n');
}

/* By the verdicts that the broker signed for it. Those of the house are taken as they are. */
static struct gm_tally_work work_sum(const struct story *story, const struct gm_demo_worker *worker)
{
    char path[GM_DEMO_PATH_MAX];
    return gm_demo_path(&story->demo, worker->name, NULL, path, NULL) == GM_OK
               ? gm_tally_receipts_sum(path, &worker->key, &story->demo.broker_key)
               : (struct gm_tally_work){0};
}

static void worker_tell(const struct story *story, const struct gm_demo_worker *worker,
                        const char *more)
{
    char operations[GM_TEXT_SIZE_CHARS], credits[GM_TEXT_CREDITS_CHARS];
    struct gm_tally_work earned = work_sum(story, worker);
    bool house = worker == &story->demo.house;
    if (house)
        fact_tell(worker->name, "%llu task%s done, %s operations%s",
                  (unsigned long long)earned.accepted, gm_text_s(earned.accepted),
                  gm_text_from_count(operations, earned.operations), more);
    else
        fact_tell(worker->name, "%llu task%s accepted, %s operations verified, %s credits earned%s",
                  (unsigned long long)earned.accepted, gm_text_s(earned.accepted),
                  gm_text_from_count(operations, earned.operations),
                  gm_text_from_credits(credits, worker->earned_nano / SHOWN_NANO * SHOWN_NANO),
                  more);
}

static void workers_tell(const struct story *story)
{
    const struct gm_demo *demo = &story->demo;
    for (uint64_t i = 0; i < demo->worker_count; i++)
        worker_tell(story, &demo->workers[i], i == 0 ? "; killed during a task" : "");
    worker_tell(story, &demo->house, "; the operator's trusted worker");
    fact_tell(demo->liar.name,
              "unpaid: an audit proved its gradients wrong, and its key is banned");
}

/* As one word for a shell. */
static void path_print(const char *path)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    const char *quote = path[strspn(path, plain)] == '\0' ? "" : "'";
    (void)fputs(quote, stdout);
    for (; *path != '\0'; path++)
        (void)(*path == '\'' ? fputs("'\\''", stdout) : putchar(*path));
    (void)fputs(quote, stdout);
}

static void command_print(const char *program, const char *verb, const char *folder,
                          const char *rest)
{
    (void)printf("  ");
    path_print(program);
    (void)printf(" %s ", verb);
    path_print(folder);
    (void)printf("%s\n", rest);
}

static void end_tell(const struct story *story)
{
    char hex[GM_HASH_HEX_SIZE];
    char proof[GM_DEMO_PATH_MAX];
    const char *folder = story->demo.folder;
    const char *program = story->program;
    if (strcmp(story->demo.device, "cpu") != 0)
        fact_tell("devices",
                  "the workers and the liar on %s; the house and the run alone on the CPU",
                  story->demo.device);
    fact_tell("market", "%s", gm_hash_hex(hex, &story->market_params));
    fact_tell("alone", "%s", gm_hash_hex(hex, &story->alone_params));
    gm_screen_say(stdout, 0,
                  "The same weights, bit for bit. Loss %.2f -> %.2f, validation loss %.2f.",
                  (double)story->view.loss_first, (double)story->view.loss_last,
                  (double)story->view.loss_validation);
    (void)putchar('\n');
    workers_tell(story);
    (void)putchar('\n');
    fact_tell("model", "%s/model/model.safetensors (transformers loads it)", folder);
    fact_tell("receipts", "%s/worker-1/receipts (signed by the broker)", folder);
    fact_tell("logs", "%s/*.log", folder);
    (void)printf("\nNext, for example:\n");
    command_print(program, "generate", folder, "/model --prompt \"You may \"");
    if (gm_demo_proof(&story->demo, proof))
        command_print(program, "verify", folder, proof + strlen(folder));
    command_print(program, "train", folder, "/job.json --out my-model");
}

static void end_print_json(const struct story *story)
{
    char hex[GM_HASH_HEX_SIZE];
    (void)printf("{\"event\":\"done\",\"params\":\"%s\"", gm_hash_hex(hex, &story->market_params));
    (void)printf(",\"params_alone\":\"%s\"", gm_hash_hex(hex, &story->alone_params));
    gm_figure_print("loss_first", story->view.loss_first);
    gm_figure_print("loss_last", story->view.loss_last);
    gm_figure_print("loss_validation", story->view.loss_validation);
    (void)printf(",\"reissued\":%llu,\"rejected\":%llu,\"rewinds\":%llu,\"liar_banned\":true",
                 (unsigned long long)story->view.reissued, (unsigned long long)story->view.rejected,
                 (unsigned long long)story->view.rewinds);
    uint64_t accepted = 0;
    for (uint64_t i = 0; i < story->demo.worker_count; i++)
        accepted += work_sum(story, &story->demo.workers[i]).accepted;
    (void)printf(",\"tasks_accepted\":%llu", (unsigned long long)accepted);
    gm_figure_print_text("folder", story->demo.folder);
    (void)printf(",\"seconds\":%.1f}\n",
                 (double)(gm_clock_monotonic_ns() - story->start_ns) * 1e-9);
}

static enum gm_status market_tell(struct story *story, struct gm_error *err)
{
    char path[GM_DEMO_PATH_MAX];
    struct gm_market_sent sent;
    char text[160];
    struct gm_market_quote quoted;
    struct gm_market_budget budget = {.redo_ppm = GM_REDO_PPM, .any_worker = true};
    const struct gm_job_source source = {.path = path};
    GM_TRY(gm_demo_path(&story->demo, "job.json", NULL, path, err));
    (void)snprintf(text, sizeof text,
                   "a broker, a trusted worker and %llu worker%s train a byte-level GPT on the "
                   "licence texts of this machine",
                   (unsigned long long)story->demo.worker_count,
                   gm_text_s(story->demo.worker_count));
    tell(story, text);
    if (story->demo.page[0] != '\0') {
        (void)snprintf(text, sizeof text, "status page at %s", story->demo.page);
        tell(story, text);
    }
    GM_TRY(workers_await(story, &source, &budget, &quoted, err));
    budget.nano = story->instalment_nano = (uint64_t)(quoted.quote.cost_nano / 2);
    GM_TRY(gm_market_submit(&story->demo.market, &source, &budget, &sent, err));
    memcpy(story->job, sent.id, GM_ID_BYTES);
    gm_progress_init(&story->progress, (uint32_t)story->demo.steps, story->demo.json);
    GM_TRY(job_watch(story, err));
    if (story->act != ACT_SECOND_HALF)
        return gm_error_set(err, GM_INTERNAL, "the job ended on half of its quoted cost");
    for (uint64_t i = 0; i < story->demo.worker_count; i++)
        story->demo.workers[i].earned_nano =
            gm_demo_earned_nano(&story->demo, &story->demo.workers[i]);
    GM_TRY(gm_demo_path(&story->demo, "model", NULL, path, err));
    struct gm_fetched fetched = {.step = 0};
    struct gm_result_folder folder;
    enum gm_status status = gm_result_folder_open(&folder, path, err);
    if (status == GM_OK)
        status = gm_market_fetch(&story->demo.market, story->job, UINT64_MAX, &folder, "", &fetched,
                                 err);
    if (status == GM_OK)
        status = gm_result_folder_publish(&folder, &(struct gm_warnings){0}, err);
    story->market_params = fetched.params;
    gm_fetched_fini(&fetched);
    return gm_result_folder_close(&folder, status, err);
}

static void note_tell(void *story, const char *text)
{
    tell(story, text);
}

static enum gm_status story_tell(struct story *story, const struct gm_args *args,
                                 struct gm_error *err)
{
    GM_TRY(gm_stop_start(&story->stop, (struct gm_stop_calls){.ctx = NULL}, err));
    story->stopping = true;
    story->demo.stop = &story->stop.asked;
    char command[GM_DEMO_PATH_MAX];
    (void)snprintf(command, sizeof command, "%s demo ", story->program);
    if (!gm_args_has(args, "--device"))
        gm_gpu_idle_tell(
            NULL, (struct gm_device_notes){note_tell, story},
            (struct gm_gpu_idle){.why = "the demo's default is the CPU", .command = command});
    GM_TRY(gm_demo_stage(&story->demo, gm_args_value(args, "--dir"), err));
    enum gm_status status = gm_demo_start(&story->demo, err);
    if (status == GM_OK)
        status = market_tell(story, err);
    gm_demo_stop(&story->demo);
    if (atomic_load(&story->demo.broker_died))
        status = gm_error_set(err, GM_PEER, "the broker has ended");
    if (status != GM_OK)
        return gm_error_at(err, status, "%s (logs are kept there)", story->demo.folder);
    tell(story, "training the same job alone, in one process, for comparison...");
    GM_TRY(alone_run(story, err));
    if (!gm_hash_equal(&story->market_params, &story->alone_params))
        return gm_error_set(err, GM_INTERNAL,
                            "distributed and local training gave different weights; %s has both",
                            story->demo.folder);
    if (story->demo.json) {
        end_print_json(story);
        return GM_OK;
    }
    GM_TRY(text_generate(story, err));
    end_tell(story);
    return GM_OK;
}

static enum gm_status demo_run(const struct gm_args *args, struct gm_error *err)
{
    static struct story story; /* some 40 KiB: too much for a stack, and there is one story */
    story = (struct story){.start_ns = gm_clock_monotonic_ns()};
    story.program = args->program;
    story.demo.json = gm_args_has(args, "--json");
    story.demo.device = gm_args_has(args, "--device") ? gm_args_value(args, "--device") : "cpu";
    GM_TRY(gm_args_u64(args, "--workers", 1, GM_DEMO_WORKERS_MAX, &story.demo.worker_count, err));
    GM_TRY(gm_args_u64(args, "--steps", 4, 100000, &story.demo.steps, err));
    GM_TRY(gm_args_u64(args, "--seed", 0, INT64_MAX, &story.demo.seed, err));
    enum gm_status status = story_tell(&story, args, err);
    if (story.stopping)
        gm_stop_end(&story.stop);
    return status;
}

static const struct gm_option demo_options[] = {
    {"--workers", "N", "the number of workers besides the trusted one", "3"},
    {"--steps", "N", "training steps", "400"},
    {"--seed", "N", "the random seed for the weights and the order of samples", "1"},
    {"--device", "ID",
     "the device that the workers and the liar share, such as cuda:0 or gpus; the trusted worker "
     "and the comparison stay on the CPU (default: cpu)",
     NULL},
    {"--dir", "DIR", "a folder for all files of the demo; if it exists, DIR-2 or the next free one",
     "gradmill-demo"},
    {"--json", NULL, "print one JSON object per step, and one with the result", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_demo = {
    .text = {.name = "demo",
             .usage = "[options]",
             .summary = "train a small GPT with a broker and workers on this machine",
             .details = "Starts a broker and workers as separate processes on 127.0.0.1. During "
                        "the job one worker is killed and a cheating worker joins. At the end the "
                        "weights are compared with those of the same job trained in one process.",
             .options = demo_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = demo_run,
};
