/* gradmill offers: lists the devices that buyers can rent at a broker. */
#include <stdio.h>

#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/hardware/bench_print.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "training/hw/figure.h"

static void sites_print(const json_t *sites)
{
    for (size_t i = 0; i < json_array_size(sites); i++) {
        const gradmill_record site = {.object = json_array_get(sites, i)};
        gm_plain_print(stdout, "  %s\n", gradmill_record_text(&site, "card"));
        gm_plain_print(stdout, "    %s\n", gradmill_record_text(&site, "policy"));
    }
}

static void offer_print(const gradmill_record *offer, bool json)
{
    char memory[GM_TEXT_SIZE_CHARS], rate[GM_FIGURE_TEXT_SIZE];
    const char *member = gradmill_record_text(offer, "member");
    const char *native = gradmill_record_text(offer, "native");
    const uint64_t proof = gm_field_count(offer, "proven_flops_per_s");
    const uint64_t claim = gm_field_count(offer, "flops_per_s");
    const bool proven = proof != 0 && (claim == 0 || proof <= claim);
    const double flops_per_s = (double)(proven ? proof : claim);
    const unsigned long long host_bytes = gm_field_count(offer, "host_memory_bytes");
    const unsigned long long done = gm_field_count(offer, "tasks_done");
    const unsigned long long leases = done + gm_field_count(offer, "tasks_dropped");
    const unsigned long long group = gm_field_count(offer, "group_devices");
    const uint64_t price = gm_field_nano(offer, "price_min");
    if (json) {
        gm_record_print(offer);
        return;
    }
    gm_plain_print(stdout, "%s  %s%s", gradmill_record_text(offer, "worker"), member,
                   member[0] != '\0' ? ": " : "");
    gm_plain_print(stdout, "%s, %s, %s %s%s", gradmill_record_text(offer, "device"),
                   gm_text_from_size(memory, gm_field_count(offer, "memory_bytes")),
                   gm_figure_text(rate, GM_FIGURE_MATMUL, flops_per_s),
                   proven ? "proven " : "claimed",
                   proven ? gradmill_record_text(offer, "proven_at") : "");
    if (proof != 0 && !proven)
        gm_plain_print(stdout, " (more was proven %s)", gradmill_record_text(offer, "proven_at"));
    if (host_bytes != 0)
        (void)printf("; %s of host memory", gm_text_from_size(memory, host_bytes));
    if (native[0] != '\0')
        (void)printf("; %s natively", native);
    if (group > 1)
        (void)printf("; one of %llu equal devices, which share a job of at least as many shards",
                     group);
    if (price != 0)
        (void)printf("; minimum price %s per TFLOPS-hour",
                     GM_MONEY(price, gradmill_record_text(offer, "currency")));
    if (leases != 0)
        (void)printf("; completed %.1f %% of %llu tasks", 100.0 * (double)done / (double)leases,
                     leases);
    if (gradmill_record_text(offer, "activity")[0] != '\0')
        (void)printf("; %s", gradmill_record_text(offer, "activity"));
    (void)putchar('\n');
    gm_fine_tuning_print(offer, "claimed for ");
    sites_print(json_object_get(offer->object, "data_sets"));
}

static enum gm_status offers_show(struct gm_broker_call *buyer)
{
    const gradmill_status status = gradmill_broker_offers(buyer->call.context, buyer->broker);
    return gm_list_show(buyer, status, "offers", "no devices", offer_print);
}

static enum gm_status offers_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_provider_call_run(args, NULL, offers_show, err);
}

static const struct gm_option offers_options[] = {
    GM_MARKET_OPTIONS,
    GM_WORKER_FOLDER_OPTION,
    {"--json", NULL, "print one JSON object per device", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_offers = {
    .text =
        {.name = "offers",
         .usage = "[options]",
         .summary = "list the devices on offer at a broker, and their reliability",
         .details =
             "Proven numbers were measured by the broker (gradmill bench --prove); the others "
             "are reported by the worker, including its tokens per second and the memory by which "
             "models fit (docs/reference/bench.md). The operator's trusted workers are not listed.",
         .options = offers_options},
    .run = offers_run,
};
