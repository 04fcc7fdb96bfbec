#include "cli/buyer/broker_call.h"

#include <string.h>

#include "api/market_options.h"
#include "cli/json_print.h"
#include "cli/provider/worker_folder.h"
#include "features/pool/folder.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

bool gm_event_is(const gradmill_record *event, const char *name)
{
    return strcmp(gradmill_record_text(event, "event"), name) == 0;
}

void gm_broker_call_transfer_end(struct gm_broker_call *buyer)
{
    if (buyer->amount.what != NULL)
        gm_amount_end(&buyer->amount);
    buyer->amount.what = NULL;
}

static bool transfer_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct gm_broker_call *buyer = (struct gm_broker_call *)call;
    if (!gm_event_is(event, "transfer") || buyer->transfer == NULL || buyer->json)
        return false;
    const uint64_t bytes = (uint64_t)gradmill_record_number(event, "bytes");
    if (buyer->amount.what == NULL)
        gm_amount_begin(&buyer->amount, buyer->transfer,
                        (uint64_t)gradmill_record_number(event, "total_bytes"));
    gm_amount_add(&buyer->amount, bytes - buyer->amount.done_bytes);
    return true;
}

bool gm_broker_call_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (strcmp(gradmill_record_text(event, "level"), "warning") != 0)
        return transfer_show(call, event);
    gm_broker_call_transfer_end((struct gm_broker_call *)call);
    gm_plain_print(stderr, "gradmill: warning: %s\n", gradmill_record_text(event, "text"));
    return true;
}

enum gm_status gm_broker_call_status(struct gm_broker_call *buyer, gradmill_status status)
{
    gm_broker_call_transfer_end(buyer);
    return gm_cli_status(&buyer->call, status);
}

enum gm_status gm_list_show(struct gm_broker_call *buyer, gradmill_status status, const char *name,
                            const char *none, void (*print)(const gradmill_record *, bool json))
{
    const json_t *list =
        json_object_get(gradmill_context_result(buyer->call.context)->object, name);
    for (size_t i = 0; i < json_array_size(list); i++)
        print(&(gradmill_record){.object = json_array_get(list, i)}, buyer->json);
    if (status == GRADMILL_OK && json_array_size(list) == 0 && !buyer->json && none != NULL)
        (void)printf("%s\n", none);
    return gm_cli_status(&buyer->call, status);
}

enum gm_status gm_broker_call_folders_print(const struct gm_broker_call *buyer, const char *event)
{
    const gradmill_record *result = gradmill_context_result(buyer->call.context);
    json_t *folders = json_object_get(result->object, "folders");
    if (buyer->json)
        return gm_json_print(json_pack("{s:s, s:O}", "event", event, "folders", folders),
                             buyer->call.err);
    if (json_array_size(folders) == 0)
        (void)printf("weights none are written\n");
    for (size_t i = 0; i < json_array_size(folders); i++)
        gm_plain_print(stdout, "weights %s\n", json_string_value(json_array_get(folders, i)));
    return GM_OK;
}

static enum gm_status work_run_without_broker(struct gm_cli_call *call)
{
    struct gm_broker_call *buyer = (struct gm_broker_call *)call;
    return buyer->work(buyer);
}

static enum gm_status work_run_with_broker(struct gm_cli_call *call)
{
    struct gm_broker_call *buyer = (struct gm_broker_call *)call;
    struct gm_option_list options;
    enum gm_status status = gm_option_list_pick(&options, call->args, gm_market_options, call->err);
    if (status == GM_OK)
        status = gm_cli_status(
            call, gradmill_broker_open(call->context, NULL, options.list, &buyer->broker));
    gm_option_list_fini(&options);
    GM_TRY(status);
    const gradmill_record *keys = gradmill_context_result(call->context);
    buyer->is_operator =
        strcmp(gradmill_record_text(keys, "public"), gradmill_record_text(keys, "broker_key")) == 0;
    status = buyer->work(buyer);
    gradmill_broker_close(buyer->broker);
    return status;
}

enum gm_status gm_broker_call_run(const struct gm_args *args, const struct gm_option *table,
                                  enum gm_status (*work)(struct gm_broker_call *buyer),
                                  struct gm_error *err)
{
    struct gm_broker_call buyer = {.call = {.args = args, .show = transfer_show},
                                   .operand = args->operand_count > 0 ? args->operands[0] : NULL,
                                   .json = gm_args_has(args, "--json"),
                                   .work = work};
    if (gm_text_word_find("status fetch cancel verify", args->text->name) != NULL &&
        gm_args_given(args, "--broker") == NULL && gm_pool_folder_has_run(buyer.operand))
        return gm_cli_call_run(&buyer.call, table, work_run_without_broker, err);
    /* This is checked here so that the error message refers to this subcommand's help. */
    GM_TRY(gm_market_settings_check(args, err));
    return gm_cli_call_run(&buyer.call, table, work_run_with_broker, err);
}

enum gm_status gm_provider_call_run(const struct gm_args *args, const struct gm_option *table,
                                    enum gm_status (*work)(struct gm_broker_call *buyer),
                                    struct gm_error *err)
{
    struct gm_args completed = *args;
    struct gm_config texts;
    GM_TRY(gm_worker_folder_defaults_apply(&completed, &texts, err));
    return gm_broker_call_run(&completed, table, work, err);
}
