#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "cli/demo/demo.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/process.h"
#include "foundations/base/text.h"
#include "foundations/http/server/http.h"
#include "foundations/trust/random.h"
#include "verification/drill/lie.h"

enum { FOLDERS_MAX = 1000, READY_POLL_MS = 20, PATIENCE_MS = 10 * 60 * 1000 };

/* All workers share one card, and the job needs far less than this. */
#define GPU_SHARE "512MiB"

/* ---- files ---- */

enum gm_status gm_demo_path(const struct gm_demo *demo, const char *name, const char *more,
                            char out[static GM_DEMO_PATH_MAX], struct gm_error *err)
{
    int chars = snprintf(out, GM_DEMO_PATH_MAX, "%s/%s%s%s", demo->folder, name,
                         more != NULL ? "/" : "", more != NULL ? more : "");
    return chars > 0 && chars < GM_DEMO_PATH_MAX
               ? GM_OK
               : gm_error_set(err, GM_USAGE, "%s: the path is too long", demo->folder);
}

static enum gm_status folder_make(struct gm_demo *demo, const char *wanted, struct gm_error *err)
{
    for (int i = 1; i <= FOLDERS_MAX; i++) {
        int chars = i == 1 ? snprintf(demo->folder, sizeof demo->folder, "%s", wanted)
                           : snprintf(demo->folder, sizeof demo->folder, "%s-%d", wanted, i);
        if (chars < 0 || (size_t)chars >= sizeof demo->folder - 64)
            return gm_error_set(err, GM_USAGE, "%s: the path is too long", wanted);
        struct gm_error why;
        const enum gm_status status = gm_dir_create(demo->folder, 0755, &why);
        if (status == GM_EXISTS)
            continue;
        if (status != GM_OK && err != NULL)
            *err = why;
        return status;
    }
    return gm_error_set(err, GM_EXISTS, "%s: too many of them are here already", wanted);
}

static enum gm_status text_write(const struct gm_demo *demo, const char *name, const char *text,
                                 struct gm_error *err)
{
    char path[GM_DEMO_PATH_MAX];
    GM_TRY(gm_demo_path(demo, name, NULL, path, err));
    return gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
}

static enum gm_status key_make(const struct gm_demo *demo, const char *name,
                               struct gm_key_public *out, struct gm_error *err)
{
    struct gm_key key;
    char path[GM_DEMO_PATH_MAX];
    char file[64];
    GM_TRY(gm_key_generate(&key, err));
    *out = key.public_key;
    (void)snprintf(file, sizeof file, "%s.key", name);
    enum gm_status status = gm_demo_path(demo, file, NULL, path, err);
    if (status == GM_OK)
        status = gm_key_save(&key, path, err);
    gm_key_wipe(&key);
    if (status != GM_OK)
        return status;
    (void)snprintf(file, sizeof file, "%s.pub", name);
    GM_TRY(gm_demo_path(demo, file, NULL, path, err));
    return gm_key_public_save(out, path, err);
}

/* It is to write words after some seconds: small, with short sequences, many steps, and weights
   that are not too near to zero when it starts. */
static const char config_text[] = "{\n"
                                  "  \"model_type\": \"llama\",\n"
                                  "  \"vocab_size\": 256,\n"
                                  "  \"hidden_size\": 128,\n"
                                  "  \"intermediate_size\": 256,\n"
                                  "  \"num_hidden_layers\": 2,\n"
                                  "  \"num_attention_heads\": 4,\n"
                                  "  \"num_key_value_heads\": 1,\n"
                                  "  \"max_position_embeddings\": 64,\n"
                                  "  \"rms_norm_eps\": 1e-5,\n"
                                  "  \"initializer_range\": 0.08,\n"
                                  "  \"tie_word_embeddings\": true\n"
                                  "}\n";

static const char job_format[] =
    "{\n"
    "  \"version\": 1,\n"
    "  \"name\": \"licences\",\n"
    "  \"model\":  { \"config\": \"config.json\", \"init_seed\": %llu },\n"
    "  \"data\":   { \"kind\": \"bytes\", \"path\": \"%s/*\", \"validation\": 0.05 },\n"
    "  \"train\":  { \"steps\": %llu, \"batch\": 16, \"seq\": 64, \"shards\": 2, \"seed\": %llu,\n"
    "              \"clip_norm\": 1.0,\n"
    "              \"optimizer\": { \"name\": \"adamw\", \"lr\": 5e-3, \"betas\": [0.9, 0.95], "
    "\"weight_decay\": 0.1 },\n"
    "              \"schedule\": { \"name\": \"cosine\", \"warmup\": %llu, \"min_lr\": 2e-4 } },\n"
    "  \"verify\": { \"replay\": 0.1 },\n"
    "  \"profile\": \"exact-f32/1\"\n"
    "}\n";

/* Licence texts, as a folder: Debian's, else those that lie beside a released program. */
static enum gm_status texts_find(char out[static GM_DEMO_PATH_MAX], struct gm_error *err)
{
    static const char debian[] = "/usr/share/common-licenses";
    static const char ours[] = "/share/doc/gradmill/licences";
    (void)snprintf(out, GM_DEMO_PATH_MAX, "%s", debian);
    if (gm_path_is_readable(out))
        return GM_OK;
    char program[GM_PATH_MAX];
    (void)snprintf(out, GM_DEMO_PATH_MAX, "%.*s", (int)(GM_DEMO_PATH_MAX - sizeof ours),
                   gm_process_program(program, NULL) == GM_OK ? program : "");
    for (int up = 0; up < 2; up++) { /* bin/gradmill */
        char *slash = strrchr(out, '/');
        if (slash != NULL)
            *slash = '\0';
    }
    memcpy(out + strlen(out), ours, sizeof ours);
    if (!gm_path_is_readable(out))
        return gm_error_set(err, GM_NOT_FOUND, "no texts to train on: neither %s nor %s exists",
                            debian, out);
    if (strpbrk(out, "\"\\*?[") != NULL) /* goes into the job file, as a pattern */
        return gm_error_set(err, GM_UNSUPPORTED, "%s: the path has one of \" \\ * ? [", out);
    return GM_OK;
}

enum gm_status gm_demo_stage(struct gm_demo *demo, const char *wanted, struct gm_error *err)
{
    char job[sizeof job_format + GM_DEMO_PATH_MAX + 128];
    char texts[GM_DEMO_PATH_MAX];
    struct gm_key_public requester;
    GM_TRY(texts_find(texts, err));
    GM_TRY(folder_make(demo, wanted, err));
    GM_TRY(text_write(demo, ".gitignore", "*\n", err)); /* keys: in no repository */
    GM_TRY(text_write(demo, "config.json", config_text, err));
    (void)snprintf(job, sizeof job, job_format, (unsigned long long)demo->seed, texts,
                   (unsigned long long)demo->steps, (unsigned long long)demo->seed,
                   (unsigned long long)(demo->steps / 10));
    GM_TRY(text_write(demo, "job.json", job, err));
    GM_TRY(key_make(demo, "broker", &demo->broker_key, err));
    GM_TRY(key_make(demo, "requester", &requester, err));
    (void)snprintf(demo->house.name, sizeof demo->house.name, "house");
    (void)snprintf(demo->liar.name, sizeof demo->liar.name, "liar");
    GM_TRY(key_make(demo, demo->house.name, &demo->house.key, err));
    GM_TRY(key_make(demo, demo->liar.name, &demo->liar.key, err));
    for (uint64_t i = 0; i < demo->worker_count; i++) {
        struct gm_demo_worker *worker = &demo->workers[i];
        (void)snprintf(worker->name, sizeof worker->name, "worker-%llu", (unsigned long long)i + 1);
        GM_TRY(key_make(demo, worker->name, &worker->key, err));
    }
    return GM_OK;
}

/* ---- processes ---- */

/* What stands between `before` and the next quotation mark; false when it is not there whole. */
static bool text_between(const char *text, const char *before, char *out, size_t size)
{
    const char *at = strstr(text, before);
    const char *end = at != NULL ? strchr(at + strlen(before), '"') : NULL;
    if (end == NULL || (size_t)(end - at) - strlen(before) >= size)
        return false;
    at += strlen(before);
    memcpy(out, at, (size_t)(end - at));
    out[end - at] = '\0';
    return true;
}

/* The broker says where it listens in the first line of its log. */
static bool address_read(struct gm_demo *demo, const char *log)
{
    struct gm_buf text;
    bool found = false;
    gm_buf_init(&text, 1 << 16);
    if (gm_file_read(log, &text, NULL) == GM_OK) {
        uint8_t *end = gm_buf_extend(&text, 1);
        if (end != NULL) {
            *end = '\0';
            found = text_between((const char *)text.data, "\"address\":\"", demo->address,
                                 sizeof demo->address);
            (void)text_between((const char *)text.data, "\"page\":\"", demo->page,
                               sizeof demo->page);
            char token[64];
            if (text_between((const char *)text.data, "\"token\":\"", token, sizeof token))
                gm_text_append(demo->page, sizeof demo->page, "?token=%s", token);
        }
    }
    gm_buf_fini(&text);
    return found;
}

static void *broker_watch(void *ctx)
{
    struct gm_demo *demo = ctx;
    siginfo_t info;
    while (waitid(P_PID, (id_t)demo->watched, &info, WEXITED | WNOWAIT) < 0 && errno == EINTR)
        continue;
    if (!atomic_load(&demo->ending)) {
        atomic_store(&demo->broker_died, true);
        atomic_store(demo->stop, true);
        gm_client_stop(demo->market.client);
        gm_client_stop(demo->operator.client);
    }
    return NULL;
}

static enum gm_status broker_start(struct gm_demo *demo, struct gm_error *err)
{
    char key[GM_DEMO_PATH_MAX];
    char house[GM_DEMO_PATH_MAX];
    char dir[GM_DEMO_PATH_MAX];
    char log[GM_DEMO_PATH_MAX];
    GM_TRY(gm_demo_path(demo, "broker.key", NULL, key, err));
    GM_TRY(gm_demo_path(demo, "house.pub", NULL, house, err));
    GM_TRY(gm_demo_path(demo, "broker", NULL, dir, err));
    GM_TRY(gm_demo_path(demo, "broker.log", NULL, log, err));
    const char *const args[] = {"broker",      "--open",
                                "--listen",    "tcp://127.0.0.1:0",
                                "--dir",       dir,
                                "--key",       key,
                                "--house",     house,
                                "--heartbeat", "500ms",
                                "--segments",  "never",
                                "--price",     GM_DEMO_PRICE,
                                "--json",      gm_http_possible() ? "--http" : NULL,
                                "127.0.0.1:0", NULL};
    GM_TRY(gm_executable_start(&demo->broker, args, NULL, log, err));
    while (!address_read(demo, log)) {
        if (atomic_load(demo->stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        if (!gm_child_runs(&demo->broker))
            return gm_error_set(err, GM_PEER, "the broker did not start; %s says why", log);
        gm_clock_wait_ms(READY_POLL_MS);
    }
    return GM_OK;
}

static enum gm_status watcher_start(struct gm_demo *demo, struct gm_error *err)
{
    demo->watched = demo->broker.pid;
    if (pthread_create(&demo->watcher, NULL, broker_watch, demo) == 0)
        return GM_OK;
    demo->watched = 0;
    return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
}

enum gm_status gm_demo_worker_start(struct gm_demo *demo, struct gm_demo_worker *worker,
                                    const char *drill, struct gm_error *err)
{
    char file[64];
    char key[GM_DEMO_PATH_MAX];
    char log[GM_DEMO_PATH_MAX];
    char dir[GM_DEMO_PATH_MAX];
    char broker[GM_DEMO_PATH_MAX];
    (void)snprintf(file, sizeof file, "%s.key", worker->name);
    GM_TRY(gm_demo_path(demo, file, NULL, key, err));
    (void)snprintf(file, sizeof file, "%s.log", worker->name);
    GM_TRY(gm_demo_path(demo, file, NULL, log, err));
    GM_TRY(gm_demo_path(demo, worker->name, NULL, dir, err));
    GM_TRY(gm_demo_path(demo, "broker.pub", NULL, broker, err));
    const bool on_cpu = worker == &demo->house || strcmp(demo->device, "cpu") == 0;
    /* A drill has another slot, which nothing that was measured before can keep from a task. */
    const char *const args[] = {"worker",
                                "--broker",
                                demo->address,
                                "--broker-key",
                                broker,
                                "--key",
                                key,
                                "--dir",
                                dir,
                                "--device",
                                on_cpu ? "cpu" : demo->device,
                                on_cpu ? "--threads=1" : "--memory=" GPU_SHARE,
                                "--priority",
                                "normal",
                                "--slot",
                                drill != NULL ? "1" : "0",
                                drill != NULL ? "--lie" : NULL,
                                drill,
                                NULL};
    return gm_executable_start(&worker->child, args, NULL, log, err);
}

/* The requester has paid: the operator books it. */
static enum gm_status credit_give(struct gm_demo *demo, const struct gm_key_public *requester,
                                  struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_CREDIT};
    gm_random_fill(request.credit.request, GM_ID_BYTES);
    memcpy(request.credit.key, requester->bytes, GM_KEY_BYTES);
    request.credit.nano = GM_DEMO_BUDGET_NANO;
    return gm_market_send_ok(&demo->operator, & request, err);
}

enum gm_status gm_demo_budget_add(struct gm_demo *demo, const uint8_t job[static GM_ID_BYTES],
                                  uint64_t nano, struct gm_error *err)
{
    struct gm_message request = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.nano = nano, .price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS}};
    gm_random_fill(request.budget.request, GM_ID_BYTES);
    memcpy(request.budget.job, job, GM_ID_BYTES);
    return gm_market_send_ok(&demo->market, &request, err);
}

uint64_t gm_demo_earned_nano(struct gm_demo *demo, const struct gm_demo_worker *worker)
{
    struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK};
    struct gm_reply reply;
    memcpy(request.account_ask.key, worker->key.bytes, GM_KEY_BYTES);
    if (gm_market_ask(&demo->operator, & request, GM_MESSAGE_ACCOUNT, &reply, NULL) != GM_OK)
        return 0;
    const uint64_t earned_nano = reply.message.account.earned_nano;
    gm_reply_fini(&reply);
    return earned_nano;
}

static enum gm_status market_connect(struct gm_demo *demo, struct gm_error *err)
{
    char path[GM_DEMO_PATH_MAX];
    GM_TRY(gm_demo_path(demo, "requester.key", NULL, path, err));
    GM_TRY(gm_market_connect(demo->address, &demo->broker_key, path, &demo->market, err));
    demo->market_open = true;
    demo->market.folder =
        demo->folder; /* The user's config folder must not remember this broker. */
    GM_TRY(gm_demo_path(demo, "broker.key", NULL, path, err));
    GM_TRY(gm_market_connect(demo->address, &demo->broker_key, path, &demo->operator, err));
    demo->operator_open = true;
    demo->market.transfer.patience_ms = demo->operator.transfer.patience_ms = PATIENCE_MS;
    demo->market.transfer.stop = demo->operator.transfer.stop = demo->stop;
    GM_TRY(watcher_start(demo, err));
    return credit_give(demo, &demo->market.key.public_key, err);
}

enum gm_status gm_demo_workers_start(struct gm_demo *demo, uint64_t first, struct gm_error *err)
{
    for (uint64_t i = first; i < demo->worker_count; i++)
        GM_TRY(gm_demo_worker_start(demo, &demo->workers[i], NULL, err));
    return gm_demo_worker_start(demo, &demo->house, NULL, err);
}

enum gm_status gm_demo_start(struct gm_demo *demo, struct gm_error *err)
{
    GM_TRY(broker_start(demo, err));
    GM_TRY(gm_demo_workers_start(demo, 0, err));
    return market_connect(demo, err);
}

bool gm_demo_proof(const struct gm_demo *demo, char out[static GM_DEMO_PATH_MAX])
{
    char path[GM_DEMO_PATH_MAX];
    if (gm_demo_path(demo, "broker", "fraud", path, NULL) != GM_OK)
        return false;
    struct gm_names files;
    (void)gm_dir_list(path, &files, NULL);
    bool found = false;
    for (size_t i = 0; i < files.count && !found; i++) {
        int length = snprintf(out, GM_DEMO_PATH_MAX, "%s/%.4s*", path, files.names[i]);
        found = files.names[i][0] != '.' && length < GM_DEMO_PATH_MAX;
    }
    gm_names_fini(&files);
    return found;
}

bool gm_demo_crashed(const struct gm_demo *demo, const struct gm_demo_worker *worker)
{
    char file[64], path[GM_DEMO_PATH_MAX];
    struct gm_buf text;
    (void)snprintf(file, sizeof file, "%s.log", worker->name);
    gm_buf_init(&text, SIZE_MAX);
    const bool read = gm_demo_path(demo, file, NULL, path, NULL) == GM_OK &&
                      gm_file_read(path, &text, NULL) == GM_OK;
    gm_buf_append(&text, "", 1);
    const bool crashed =
        read && text.status == GM_OK && strstr((const char *)text.data, GM_LIE_CRASH_TEXT) != NULL;
    gm_buf_fini(&text);
    return crashed;
}

void gm_demo_workers_stop(struct gm_demo *demo)
{
    struct gm_child *children[GM_DEMO_WORKERS_MAX + 2];
    size_t count = 0;
    for (uint64_t i = 0; i < demo->worker_count; i++)
        children[count++] = &demo->workers[i].child;
    children[count++] = &demo->house.child;
    children[count++] = &demo->liar.child;
    for (size_t i = 0; i < count; i++)
        gm_child_stop(children[i]);
    for (size_t i = 0; i < count; i++) {
        for (; gm_child_runs(children[i]); gm_clock_wait_ms(READY_POLL_MS)) {
            if (atomic_load(&demo->broker_died)) /* it would wait to give back its lease */
                gm_child_kill(children[i]);
        }
    }
}

void gm_demo_stop(struct gm_demo *demo)
{
    gm_demo_workers_stop(demo);
    atomic_store(&demo->ending, true);
    gm_child_stop(&demo->broker);
    if (demo->watched != 0)
        (void)pthread_join(demo->watcher, NULL);
    (void)gm_child_wait(&demo->broker);
    if (demo->market_open)
        gm_market_close(&demo->market);
    if (demo->operator_open)
        gm_market_close(&demo->operator);
    demo->market_open = false;
    demo->operator_open = false;
}
