#include "features/diagnostics/bench_network.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

enum {
    SAMPLES = 5,
    QUESTIONS = 8,
    PIECES_MAX = 4, /* The most messages in one sample. This caps the test at 22 MiB each way. */
    SAMPLE_MS = 200,
    CALL_MS = 60000, /* The timeout is long enough for one message over a 0.2 Mbit/s link. */
};

struct way {
    struct gm_call *call;
    struct gm_market_settings settings;
    struct gm_market market;
    const struct gm_bench_calls *calls;
    struct gm_report_figures *out;
};

static enum gm_status stop_check(const struct way *way, struct gm_error *err)
{
    return way->calls->stop(way->calls->ctx)
               ? gm_error_set(err, GM_CANCELLED, "stopped while measuring")
               : GM_OK;
}

static void figure_add(struct way *way, const struct gm_figure *figure)
{
    struct gm_figure *place = gm_report_figure_add(way->out);
    if (place != NULL)
        *place = *figure;
}

/* ---- the round trip ---- */

static enum gm_status round_trip_make(struct way *way, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_JOB_LIST};
    struct gm_reply reply;
    GM_TRY(stop_check(way, err));
    GM_TRY(gm_market_ask(&way->market, &request, GM_MESSAGE_JOB_LISTED, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}

static enum gm_status latency_measure(struct way *way, struct gm_error *err)
{
    struct gm_figure figure = {.kind = GM_FIGURE_NETWORK,
                               .profile = GM_PROFILE_END,
                               .work = QUESTIONS,
                               .sample_count = SAMPLES};
    way->calls->next(way->calls->ctx, gm_figure_kind_name(figure.kind));
    GM_TRY(
        round_trip_make(way, err)); /* The first request opens the session, so it is not timed. */
    for (uint32_t i = 0; i < figure.sample_count; i++) {
        uint64_t start_ns = gm_clock_monotonic_ns();
        for (int q = 0; q < QUESTIONS; q++)
            GM_TRY(round_trip_make(way, err));
        figure.samples_ns[i] = gm_clock_monotonic_ns() - start_ns;
    }
    figure_add(way, &figure);
    return GM_OK;
}

/* ---- bandwidth: large messages are sent one after another, as in a blob transfer ---- */

static enum gm_status echoes_time(struct way *way, const struct gm_message *request, uint64_t count,
                                  uint64_t *ns, struct gm_error *err)
{
    uint64_t start_ns = gm_clock_monotonic_ns();
    for (uint64_t i = 0; i < count; i++) {
        struct gm_reply reply;
        GM_TRY(stop_check(way, err));
        GM_TRY(gm_client_ask(way->market.client, GM_PORT_BLOBS, request, CALL_MS, GM_MESSAGE_ECHO,
                             &reply, NULL, err));
        gm_reply_fini(&reply);
    }
    *ns = gm_clock_monotonic_ns() - start_ns;
    return GM_OK;
}

static void echo_request_init(struct gm_message *request, enum gm_figure_kind kind,
                              const uint8_t *zeros, uint64_t steps)
{
    *request = (struct gm_message){.type = GM_MESSAGE_ECHO_ASK};
    if (kind == GM_FIGURE_UPLINK)
        request->echo_ask.data = (struct gm_bytes){zeros, steps * GM_ECHO_STEP_BYTES};
    else
        request->echo_ask.reply_steps = steps;
}

/* Measures bandwidth with echo messages. Their size doubles until one takes SAMPLE_MS or is as
   large as a piece of a blob transfer. */
static enum gm_status echo_bandwidth_sample(struct way *way, const uint8_t *zeros,
                                            struct gm_figure *figure, struct gm_error *err)
{
    const uint64_t sample_ns = (uint64_t)SAMPLE_MS * 1000000;
    uint64_t steps = 0, once_ns = 0;
    struct gm_message request;
    while (once_ns < sample_ns && steps < GM_ECHO_STEPS_MAX) {
        steps = steps == 0 ? 1 : 2 * steps;
        echo_request_init(&request, figure->kind, zeros, steps);
        GM_TRY(echoes_time(way, &request, 1, &once_ns, err));
    }
    uint64_t count = once_ns < sample_ns ? sample_ns / (once_ns + 1) : 1;
    count = count < PIECES_MAX ? count : PIECES_MAX;
    figure->work = count * steps * GM_ECHO_STEP_BYTES;
    for (uint32_t i = 0; i < figure->sample_count; i++)
        GM_TRY(echoes_time(way, &request, count, &figure->samples_ns[i], err));
    return GM_OK;
}

/* Measures the bandwidth in one direction. If the broker rate-limits the test with GM_BUSY, the
   measurement is omitted. */
static enum gm_status bandwidth_measure(struct way *way, enum gm_figure_kind kind,
                                        struct gm_error *err)
{
    struct gm_figure figure = {.kind = kind, .profile = GM_PROFILE_END, .sample_count = SAMPLES};
    struct gm_error fault = {.text = ""};
    uint8_t *zeros = gm_mem_new(GM_WIRE_PIECE_BYTES, 1);
    if (zeros == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    way->calls->next(way->calls->ctx, gm_figure_kind_name(kind));
    enum gm_status status = echo_bandwidth_sample(way, zeros, &figure, &fault);
    gm_mem_free(zeros);
    if (status == GM_OK)
        figure_add(way, &figure);
    else if (status == GM_BUSY)
        gm_call_log(way->call, GM_LOG_INFO, "bytes %s are not measured: %s",
                    gm_figure_kind_name(kind), fault.text);
    else
        return gm_error_set(err, status, "%s", fault.text);
    return GM_OK;
}

static enum gm_status link_measure(struct way *way, struct gm_error *err)
{
    GM_TRY(latency_measure(way, err));
    GM_TRY(bandwidth_measure(way, GM_FIGURE_UPLINK, err));
    return bandwidth_measure(way, GM_FIGURE_DOWNLINK, err);
}

static void network_problem_log(void *call, const char *text)
{
    gm_call_log(call, GM_LOG_INFO, "%s", text);
}

enum gm_status gm_bench_dial(struct gm_call *call, struct gm_market_settings *settings,
                             struct gm_market *out, struct gm_error *err)
{
    GM_TRY(gm_market_settings_read(&call->args, NULL, settings, err));
    *out = gm_market_from_settings(settings);
    gm_key_wipe(&settings->key);
    out->tell = network_problem_log;
    out->tell_ctx = call;
    return gm_market_dial(out, err);
}

static void client_stop(void *client)
{
    gm_client_stop(client);
}

enum gm_status gm_bench_network(struct gm_call *call, const struct gm_bench_calls *calls,
                                struct gm_report_figures *out, struct gm_error *err)
{
    struct way way = {.call = call, .calls = calls, .out = out};
    if (gm_args_value(&call->args, "--broker") == NULL)
        return GM_OK;
    GM_TRY(gm_bench_dial(call, &way.settings, &way.market, err));
    enum gm_status status = gm_call_cancel_hook_add(call, client_stop, way.market.client, err);
    if (status == GM_OK)
        status = link_measure(&way, err);
    gm_call_cancel_hook_remove(call);
    gm_market_close(&way.market);
    GM_TRY(stop_check(&way, err));
    return status;
}
