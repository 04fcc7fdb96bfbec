/* gradmill broker: owns jobs and hands out their tasks. */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "cli/operator/broker_backup.h"
#include "cli/operator/quota_options.h"
#include "cli/operator/segment_options.h"
#include "cli/verb.h"
#include "features/call/http_options.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/access.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/text.h"
#include "foundations/hub/hub.h"
#include "foundations/trust/token/token_terms.h"
#include "networking/wire/address.h"
#include "roles/broker/server/runner.h"
#include "roles/broker/server/store/store.h"
#include "roles/limits/traffic.h"

enum { CURRENCY_MAX = 32 };

struct broker {
    const struct gm_args *args;
    struct gm_key key;
    struct gm_key_public house[GM_ARGS_VALUES_MAX];
    size_t house_count;
    struct gm_key_public operators[GM_ARGS_VALUES_MAX];
    size_t operator_count;
    struct gm_stop stop;
    bool stopping;
    _Atomic(struct gm_broker_runner *) runner; /* the signals' thread reads it */
    struct gm_log log;
    struct gm_log_recent recent;
    char token[GM_HTTP_TOKEN_SIZE]; /* of the status page; "": none */
};

static void stop_heard(void *ctx)
{
    struct broker *broker = ctx;
    struct gm_broker_runner *runner = atomic_load(&broker->runner);
    if (runner != NULL)
        gm_broker_runner_stop(runner);
}

/* A pool sends SIGUSR1 while a tunnel to one of its hosts is down. */
static void outage_heard(void *ctx, bool is_outage)
{
    struct broker *broker = ctx;
    struct gm_broker_runner *runner = atomic_load(&broker->runner);
    if (runner != NULL && is_outage)
        gm_broker_runner_excuse(runner);
}

static enum gm_status house_read(struct broker *broker, struct gm_error *err)
{
    GM_TRY(gm_args_keys(broker->args, "--house", broker->house, &broker->house_count, err));
    if (broker->house_count == 0)
        return gm_error_set(
            err, GM_USAGE,
            "--house is needed: the public key of a trusted worker that you run yourself, which "
            "initializes weights, reduces gradients, applies updates and replays tasks");
    return GM_OK;
}

/* "1.5%" */
static enum gm_status share_read(const struct gm_args *args, const char *option, uint32_t *out_ppm,
                                 struct gm_error *err)
{
    const char *text = gm_args_value(args, option);
    enum { NANO_PER_PPM = 100000 }; /* of one per cent */
    char number[16] = "";
    uint64_t nano;
    const size_t length = strlen(text);
    if (length < 2 || length > sizeof number || text[length - 1] != '%')
        return gm_error_set(err, GM_USAGE, "%s: \"%s\" is not a percentage such as 1.5%%", option,
                            text);
    memcpy(number, text, length - 1);
    GM_TRY(gm_text_credits(option, number, &nano, err));
    if (nano / NANO_PER_PPM > GM_PPM)
        return gm_error_set(err, GM_USAGE, "%s: %s is more than 100 %%", option, text);
    *out_ppm = (uint32_t)(nano / NANO_PER_PPM);
    return GM_OK;
}

/* Whether a list that the broker would keep is to be emptied. */
static bool is_none(const struct gm_args *args, const char *option)
{
    size_t at = 0;
    const char *first = gm_args_next(args, option, &at);
    return first != NULL && strcmp(first, "none") == 0 && gm_args_next(args, option, &at) == NULL;
}

static enum gm_status operators_read(struct broker *broker, struct gm_broker_config *rules,
                                     struct gm_error *err)
{
    uint64_t needed = 0;
    if (is_none(broker->args, "--operator"))
        return GM_OK;
    GM_TRY(
        gm_args_keys(broker->args, "--operator", broker->operators, &broker->operator_count, err));
    if (broker->operator_count > GM_TERMS_OPERATORS_MAX)
        return gm_error_set(err, GM_USAGE, "--operator: at most %d", GM_TERMS_OPERATORS_MAX);
    if (broker->operator_count > 0 && gm_args_value(broker->args, "--operators-needed") != NULL)
        GM_TRY(gm_args_u64(broker->args, "--operators-needed", 1, broker->operator_count, &needed,
                           err));
    rules->operators = broker->operators;
    rules->operator_count = broker->operator_count;
    rules->operators_needed = needed == 0 ? (uint32_t)broker->operator_count : (uint32_t)needed;
    return GM_OK;
}

static enum gm_status contracts_read(const struct gm_args *args, struct gm_broker_config *rules,
                                     struct gm_error *err)
{
    for (size_t i = 0; i < args->repeat_count && !is_none(args, "--pays-on"); i++) {
        struct gm_chain_contract *contract = &rules->contracts[rules->contract_count];
        if (strcmp(args->repeats[i].name, "--pays-on") != 0)
            continue;
        if (rules->contract_count == GM_TERMS_CONTRACTS_MAX)
            return gm_error_set(err, GM_USAGE, "--pays-on: at most %d", GM_TERMS_CONTRACTS_MAX);
        GM_TRY(gm_chain_contract_parse(args->repeats[i].value, contract, err));
        if (contract->chain != GM_CHAIN_SOLANA && !gm_chain_contract_names_token(contract))
            return gm_error_set(err, GM_USAGE,
                                "--pays-on: add the token's address, as in %s:0xTOKEN, so that no "
                                "provider mistakes it for a wallet",
                                args->repeats[i].value);
        for (size_t j = 0; j < rules->contract_count; j++) {
            if (rules->contracts[j].chain == contract->chain)
                return gm_error_set(err, GM_USAGE, "--pays-on: one contract for each chain");
        }
        rules->contract_count++;
    }
    return GM_OK;
}

/* Reads a text that the broker passes on to people. *out is empty if the option is not given. */
static enum gm_status notice_read(const struct gm_args *args, const char *option, size_t max_bytes,
                                  struct gm_bytes *out, struct gm_error *err)
{
    const char *text = gm_args_has(args, option) ? gm_args_value(args, option) : "";
    *out = gm_message_text(text);
    if (strlen(text) > max_bytes || out->size_bytes != strlen(text))
        return gm_error_set(err, GM_USAGE, "%s: at most %zu bytes of UTF-8", option, max_bytes);
    return GM_OK;
}

static enum gm_status notices_read(const struct gm_args *args, struct gm_broker_config *rules,
                                   struct gm_error *err)
{
    struct gm_bytes help, both;
    GM_TRY(notice_read(args, "--credits-help", GM_CREDITS_HELP_MAX, &help, err));
    rules->credits_help = gm_args_value(args, "--credits-help");
    GM_TRY(notice_read(args, "--message", GM_NOTICE_BYTES_MAX, &rules->message, err));
    GM_TRY(notice_read(args, "--contact", GM_NOTICE_BYTES_MAX, &rules->contact, err));
    GM_TRY(notice_read(args, "--recommend", GM_NOTICE_BYTES_MAX, &both, err));
    if (both.size_bytes == 0)
        return GM_OK;
    const char *version = gm_args_value(args, "--recommend");
    version += version[0] == 'v';
    const size_t length = strspn(version, "0123456789.");
    const char *url = version + length + strspn(version + length, " ");
    if (length > GM_NOTICE_VERSION_BYTES_MAX || strspn(version, "0123456789") == 0 ||
        (url[0] != '\0' && strncmp(url, "https://", strlen("https://")) != 0))
        return gm_error_set(err, GM_USAGE,
                            "--recommend: expected a version such as 0.2.0, or \"0.2.0 "
                            "https://HOST/PAGE\"");
    rules->version = (struct gm_bytes){(const uint8_t *)version, length};
    rules->version_url = gm_message_text(url);
    return GM_OK;
}

static enum gm_status prices_read(struct broker *broker, struct gm_broker_config *rules,
                                  struct gm_error *err)
{
    GM_TRY(gm_text_credits("--price", gm_args_value(broker->args, "--price"), &rules->price, err));
    GM_TRY(operators_read(broker, rules, err));
    GM_TRY(contracts_read(broker->args, rules, err));
    rules->price_moves = gm_args_has(broker->args, "--price-moves");
    rules->currency = gm_args_value(broker->args, "--currency");
    GM_TRY(gm_args_duration(broker->args, "--notice", &rules->notice_ms, err));
    if (strlen(rules->currency) > CURRENCY_MAX)
        return gm_error_set(err, GM_USAGE, "--currency: at most %d bytes", CURRENCY_MAX);
    GM_TRY(notices_read(broker->args, rules, err));
    GM_TRY(share_read(broker->args, "--burn", &rules->burn_ppm, err));
    GM_TRY(share_read(broker->args, "--fee-to-bonds", &rules->stake_ppm, err));
    GM_TRY(share_read(broker->args, "--fee-to-demand", &rules->demand_ppm, err));
    return share_read(broker->args, "--fee", &rules->fee_ppm, err);
}

static enum gm_status rules_make(struct broker *broker, struct gm_broker_config *rules,
                                 struct gm_error *err)
{
    uint64_t keep;
    uint64_t recheck;
    uint64_t first;
    uint64_t samples;
    gm_broker_config_init(rules);
    GM_TRY(gm_args_u64(broker->args, "--keep-checkpoints", 1, 1000, &keep, err));
    GM_TRY(gm_args_u64(broker->args, "--recheck-checkpoints", 1, 1000, &recheck, err));
    GM_TRY(gm_args_u64(broker->args, "--replay-first", 0, 1000000, &first, err));
    GM_TRY(gm_args_u64(broker->args, "--audit-samples", 0, 1024, &samples, err));
    GM_TRY(gm_args_duration(broker->args, "--heartbeat", &rules->heartbeat_ms, err));
    GM_TRY(gm_args_duration(broker->args, "--prove-every", &rules->prove_every_ms, err));
    GM_TRY(gm_args_duration(broker->args, "--keep-jobs", &rules->job_kept_ms, err));
    GM_TRY(gm_segment_options_read(broker->args, &rules->segments, &rules->segment_ms, err));
    GM_TRY(gm_draw_option_read(broker->args, &rules->draws_evenly, err));
    GM_TRY(prices_read(broker, rules, err));
    GM_TRY(gm_quota_options_read(broker->args, rules, err));
    if (rules->heartbeat_ms < 100)
        return gm_error_set(err, GM_USAGE, "--heartbeat: at least 100ms");
    const bool closed = gm_args_has(broker->args, "--closed");
    if (closed && gm_args_has(broker->args, "--open"))
        return gm_error_set(err, GM_USAGE, "give either --closed or --open");
    if (closed || gm_args_has(broker->args, "--open"))
        rules->access = closed ? GM_ACCESS_CLOSED : GM_ACCESS_OPEN;
    for (size_t i = 0; gm_broker_kept_option(i) != NULL; i++)
        rules->kept_options |= (uint32_t)!gm_args_chosen(broker->args, gm_broker_kept_option(i))
                               << i;
    rules->key = &broker->key;
    rules->house = broker->house;
    rules->house_count = broker->house_count;
    rules->keep_checkpoints = (uint32_t)keep;
    rules->recheck_checkpoints = (uint32_t)recheck;
    rules->replay_first = (uint32_t)first;
    rules->audit_samples = (uint32_t)samples;
    return GM_OK;
}

static enum gm_status ready_print(const struct broker *broker, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    char address[GM_ADDRESS_CHARS];
    uint16_t port = gm_broker_runner_port(broker->runner);
    GM_TRY(gm_address_with_port(gm_args_value(broker->args, "--listen"), port, address, err));
    const char *key = gm_key_public_hex(hex, &broker->key.public_key);
    const char *url = gm_broker_runner_url(broker->runner);
    /* A token that the user has chosen may guard other things too, so it stays out of logs. */
    const bool is_own = !gm_args_has(broker->args, "--http-token");
    if (url != NULL && is_own)
        gm_access_stream_close(stdout);
    if (gm_args_has(broker->args, "--json")) {
        (void)printf("{\"event\":\"ready\",\"address\":\"%s\",\"port\":%u,\"key\":\"%s\"", address,
                     port, key);
        if (url != NULL)
            (void)printf(",\"page\":\"%s\"", url);
        if (url != NULL && is_own)
            (void)printf(",\"token\":\"%s\"", broker->token);
        (void)printf("}\n");
    } else {
        (void)printf("broker %s at %s\n", key, address);
        if (url != NULL)
            (void)printf("status page at %s?token=%s\n", url, is_own ? broker->token : "...");
    }
    (void)fflush(stdout);
    return GM_OK;
}

/* Every worker is two connections, and services are started with room for a thousand files. What
   more there may be has to be asked for. Returns how many there are. */
static size_t descriptors_raise(void)
{
    const rlim_t most = 1 << 20;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 0;
    const struct rlimit more = {limit.rlim_max < most ? limit.rlim_max : most, limit.rlim_max};
    if (limit.rlim_cur < more.rlim_cur && setrlimit(RLIMIT_NOFILE, &more) == 0)
        limit = more;
    return limit.rlim_cur < most ? (size_t)limit.rlim_cur : (size_t)most;
}

static enum gm_status store_check(const struct gm_broker_runner_config *config,
                                  struct gm_error *err)
{
    if (config->store_url == NULL && config->standby)
        return gm_error_set(err, GM_USAGE, "--standby needs --store, which both brokers share");
    if (config->blobs_url == NULL && config->blobs_at != NULL)
        return gm_error_set(err, GM_USAGE, "--blobs-at needs --blobs, which names the bucket");
    if (config->store_url != NULL && !gm_store_is_url(config->store_url))
        return gm_error_set(err, GM_USAGE, "--store: expected postgres://USER@HOST/DATABASE");
    if (config->brokers != NULL && strlen(config->brokers) > GM_WIRE_TEXT_MAX)
        return gm_error_set(err, GM_USAGE, "--others: at most %d bytes", GM_WIRE_TEXT_MAX);
    return config->brokers == NULL ? GM_OK : gm_address_list_check(config->brokers, err);
}

static enum gm_status partitions_read(const struct gm_args *args,
                                      struct gm_broker_runner_config *config, struct gm_error *err)
{
    uint64_t partition_count;
    if (gm_args_value(args, "--desks") == NULL)
        return GM_OK;
    GM_TRY(gm_args_u64(args, "--desks", 1, GM_BROKER_PARTITIONS_MAX, &partition_count, err));
    if (config->store_url == NULL || (config->brokers == NULL && partition_count > 1))
        return gm_error_set(err, GM_USAGE,
                            "--desks needs --store, the database that the partitions share, and "
                            "--others, their addresses");
    if (config->rules.contract_count > 0)
        return gm_error_set(
            err, GM_USAGE,
            "--desks: a partitioned broker cannot settle on a blockchain (--pays-on)");
    config->rules.partition_count = (uint32_t)partition_count;
    return GM_OK;
}

static enum gm_status pages_read(struct broker *broker, struct gm_broker_runner_config *config,
                                 struct gm_error *err)
{
    GM_TRY(gm_http_token_read(broker->args, broker->token, err));
    config->http_token = broker->token;
    config->public_log = gm_args_has(broker->args, "--public-log");
    config->public_page = gm_args_has(broker->args, "--public-page");
    config->public_address = gm_args_value(broker->args, "--address");
    if (config->public_page && config->http_address == NULL)
        return gm_error_set(err, GM_USAGE, "--public-page needs --http, such as 0.0.0.0:7780");
    return config->public_address == NULL ? GM_OK
                                          : gm_address_list_check(config->public_address, err);
}

static enum gm_status broker_do(struct broker *broker, struct gm_error *err)
{
    const char *key;
    struct gm_broker_runner_config config = {
        .address = gm_args_value(broker->args, "--listen"),
        .folder = gm_args_value(broker->args, "--dir"),
        .brokers = gm_args_value(broker->args, "--others"),
        .store_url = gm_args_value(broker->args, "--store"),
        .blobs_url = gm_args_value(broker->args, "--blobs"),
        .blobs_at = gm_args_value(broker->args, "--blobs-at"),
        .standby = gm_args_has(broker->args, "--standby"),
        .log_folder = gm_args_value(broker->args, "--log"),
        .http_address = gm_args_value(broker->args, "--http"),
        .hub = gm_args_value(broker->args, "--hub"),
        .log = &broker->log,
        .stop = &broker->stop.asked,
    };
    GM_TRY(gm_args_required(broker->args, "--key", &key, err));
    config.files_max = descriptors_raise();
    GM_TRY(store_check(&config, err));
    GM_TRY(gm_args_size(broker->args, "--disk", &config.disk_bytes_max, err));
    GM_TRY(gm_traffic_rate_parse("--max-download", gm_args_value(broker->args, "--max-download"),
                                 &config.download_bytes_per_s, err));
    if (config.hub != NULL)
        GM_TRY(gm_hub_endpoint_check("--hub", config.hub, err));
    GM_TRY(gm_key_load(&broker->key, key, err));
    GM_TRY(house_read(broker, err));
    GM_TRY(pages_read(broker, &config, err));
    GM_TRY(rules_make(broker, &config.rules, err));
    GM_TRY(partitions_read(broker->args, &config, err));
    const struct gm_stop_calls calls = {.heard = stop_heard, .pause = outage_heard, .ctx = broker};
    GM_TRY(gm_stop_start(&broker->stop, calls, err));
    broker->stopping = true;
    struct gm_broker_runner *runner;
    enum gm_status status = gm_broker_runner_new(&config, &runner, err);
    if (status != GM_OK)
        return status == GM_CANCELLED ? GM_OK : status; /* it was told to */
    atomic_store(&broker->runner, runner);
    GM_TRY(ready_print(broker, err));
    if (atomic_load(&broker->stop.asked)) /* before there was a runner to tell */
        return GM_OK;
    return gm_broker_runner_run(broker->runner, err);
}

static enum gm_status broker_run(const struct gm_args *args, struct gm_error *err)
{
    if (args->operand_count > 0)
        return gm_broker_backup_run(args, err);
    struct broker broker = {
        .args = args,
        .log = {.stream = stderr, .part = "broker", .level = GM_LOG_INFO},
    };
    broker.log.recent = &broker.recent;
    enum gm_status status = broker_do(&broker, err);
    if (broker.stopping)
        gm_stop_end(&broker.stop);
    gm_broker_runner_free(broker.runner);
    gm_key_wipe(&broker.key);
    return status;
}

static const struct gm_option broker_options[] = {
    {"--listen", "ADDRESS", "the address and port", "tcp://127.0.0.1:7700"},
    {"--address", "ADDRESS",
     "the address that --public-page gives to providers (default: that of --listen)", NULL},
    {"--desks", "N",
     "the number of partitions: brokers that share the database and are active at once; the same "
     "on all of them",
     NULL},
    {"--standby", NULL, "run as a standby: take over when the active broker on --store fails",
     NULL},
    {"--key", "FILE", "the broker's secret key", NULL},
    {"--open", NULL, "serve strangers, who can then read jobs' data; the choice is stored", NULL},
    {"--closed", NULL, "serve only members (gradmill invite), as a new broker does; stored too",
     NULL},
#include "cli/operator/broker_options.def"
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_broker = {
    .text =
        {.name = "broker",
         .usage = "--key FILE --house KEY [options] | backup DIR TO | restore FROM DIR | check DIR"
                  " | move FROM TO",
         .summary = "run a broker, which schedules, verifies and bills tasks",
         .details =
             "The broker stores every decision before it answers, so after a crash it resumes "
             "where it was. It keeps its terms, --notice, --disk, --keep-jobs and the numbers of "
             "checkpoints until they are given again. docs/guides/operate-a-broker.md explains how "
             "to run one.\n"
             "\n"
             "backup copies DIR to another folder, or updates that copy. check verifies the "
             "integrity of DIR. Both work while the broker runs. restore rebuilds DIR from a "
             "backup. move migrates the state of a stopped broker from DIR to PostgreSQL, or "
             "back. If the broker runs with --log, give these commands the same --log.",
         .options = broker_options,
         .operands_min = 0,
         .operands_max = 3},
    .run = broker_run,
};
