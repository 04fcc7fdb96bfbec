/* gradmill terms: shows a broker's terms, and signs a proposed change as an operator. */
#include <stdio.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"
#include "cli/verify/verify_print.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static double ppm_field_percent(const gradmill_record *record, const char *ppm)
{
    return gradmill_record_number(record, ppm) / 10000;
}

static void payouts_print(const char *label, const json_t *contracts)
{
    for (size_t i = 0; i < json_array_size(contracts); i++)
        (void)printf("%s on chain %s (gradmill payout)\n", label,
                     json_string_value(json_array_get(contracts, i)));
}

static void rules_print(const gradmill_record *rules)
{
    (void)printf("escrow   pay is held for up to %llu days, and a proven lie forfeits it\n"
                 "checks   jobs pay for recomputing a new provider's first %llu results, and then "
                 "at least %g %%\n",
                 gm_field_count(rules, "escrow_days"), gm_field_count(rules, "replay_first"),
                 ppm_field_percent(rules, "second_run_ppm"));
    if (gm_field_count(rules, "rebate_ppm") > 0)
        (void)printf("stake    brings back up to %g %% of the fee, and a proven lie slashes it "
                     "(gradmill bond)\n",
                     ppm_field_percent(rules, "rebate_ppm"));
    payouts_print("payouts ", json_object_get(rules->object, "pays_on"));
    if (gm_field_count(rules, "operators_needed") > 0)
        (void)printf("changes  need the signatures of %llu of %llu operators\n",
                     gm_field_count(rules, "operators_needed"), gm_field_count(rules, "operators"));
}

static void next_terms_print(const gradmill_record *next, const gradmill_record *rules)
{
    const json_t *contracts = json_object_get(next->object, "pays_on");
    char when[GM_TEXT_TIME_CHARS];
    (void)printf("next     new terms apply from %s: %s per TFLOPS-hour, and a fee of %g %%\n",
                 gm_text_from_time(when, gm_field_count(next, "from_unix_s")),
                 GM_FIELD_MONEY(next, "price"), ppm_field_percent(next, "fee_ppm"));
    if (json_equal(contracts, json_object_get(rules->object, "pays_on")))
        return;
    if (json_array_size(contracts) == 0)
        (void)printf("         there will be no payouts on a chain\n");
    payouts_print("         payouts will be", contracts);
}

static void terms_print(const gradmill_record *terms)
{
    enum { EXAMPLE_TFLOPS = 50 };
    const gradmill_record rules = gm_field_record(terms, "rules"),
                          next = gm_field_record(terms, "next");
    const uint64_t price = gm_field_nano(terms, "price");
    if (price == 0) {
        (void)printf("price    none: jobs cost nothing here, and providers are not paid\n");
    } else {
        (void)printf("price    %s per TFLOPS-hour%s\n"
                     "         an hour of a GPU that sustains %d TFLOPS costs %s\n"
                     "fee      %g %% of what providers earn; buyers pay nothing on top\n",
                     GM_FIELD_MONEY(terms, "price"),
                     gm_field_is_true(terms, "price_moves") ? " now; it follows demand" : "",
                     EXAMPLE_TFLOPS,
                     GM_MONEY_ROUNDED((double)price * EXAMPLE_TFLOPS,
                                      gradmill_record_text(terms, "currency")),
                     ppm_field_percent(terms, "fee_ppm"));
        if (rules.object != NULL)
            rules_print(&rules);
        gm_plain_print(stdout, "credits  %s\n", gradmill_record_text(terms, "credits_help"));
    }
    if (next.object != NULL)
        next_terms_print(&next, &rules);
    if (gradmill_record_text(terms, "message")[0] != '\0')
        gm_plain_print(stdout, "message  %s\n", gradmill_record_text(terms, "message"));
    if (gradmill_record_text(terms, "contact")[0] != '\0')
        gm_plain_print(stdout, "contact  %s\n", gradmill_record_text(terms, "contact"));
    const char *url = gradmill_record_text(terms, "recommended_url");
    if (gradmill_record_text(terms, "recommended_version")[0] != '\0')
        gm_plain_print(stdout, "version  the operator recommends %s%s%s\n",
                       gradmill_record_text(terms, "recommended_version"),
                       url[0] != '\0' ? ", from " : "", url);
}

static enum gm_status terms_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const bool signs = gm_args_has(call->args, "--sign");
    GM_TRY(gm_cli_status(call, gradmill_broker_terms(call->context, buyer->broker, call->options)));
    const gradmill_record *terms = gradmill_context_result(call->context);
    const gradmill_record proposed = gm_field_record(terms, "proposed");
    const unsigned long long lacking = gm_field_count(terms, "signatures_lacking");
    if (buyer->json) {
        gm_record_print(terms);
        return GM_OK;
    }
    if (!signs)
        terms_print(terms);
    if (proposed.object != NULL) {
        (void)fputs(signs ? "" : "\nThese terms are proposed:\n", stdout);
        gm_verify_print(&proposed, true);
        (void)printf("%llu more operator%s must sign them\n%s", lacking, gm_text_s(lacking),
                     signs ? "signed\n" : "");
    } else if (signs || gradmill_record_number(terms, "rules.operators_needed") > 0) {
        (void)printf("no terms wait for a signature\n");
    }
    return GM_OK;
}

static enum gm_status terms_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_provider_call_run(args, gm_terms_options, terms_show, err);
}

static const struct gm_option terms_options[] = {
    GM_MARKET_OPTIONS,        GM_TERMS_OPTIONS,
    GM_WORKER_FOLDER_OPTION,  {"--json", NULL, "print the terms as a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_terms = {
    .text =
        {.name = "terms",
         .usage = "[--sign] [options]",
         .summary = "show the broker's price and fee, and how to get credits",
         .details =
             "A broker with several operators (--operator) changes its price, fee or verification "
             "settings only after enough of them have signed (--operators-needed).",
         .options = terms_options},
    .run = terms_run,
};
