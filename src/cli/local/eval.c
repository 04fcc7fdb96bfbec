/* gradmill eval: compares a trained model with the model that its job began with. */
#include <math.h>
#include <string.h>

#include "api/eval_options.h"
#include "cli/fields.h"
#include "cli/local/convert.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/text/chat.h"
#include "foundations/text/chat_json.h"

enum { NUMBER_CHARS = 32, EXCERPT_CHARS = 64 };

/* Shows the evaluation's progress, with a separate bar for each model. */
static bool progress_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct gm_progress *progress = call->ctx;
    if (strcmp(gradmill_record_text(event, "event"), "progress") != 0)
        return false;
    const uint32_t done = (uint32_t)gm_field_count(event, "done");
    if (done == 0) {
        gm_progress_init(progress, (uint32_t)gm_field_count(event, "records"), false);
        progress->unit = "record ";
    }
    const struct gm_progress_figures figures = {.step = done,
                                                .loss = NAN,
                                                .loss_validation = NAN,
                                                .note = gradmill_record_text(event, "model")};
    if (!gm_args_has(call->args, "--json") && (done > 0 || progress->terminal))
        gm_progress_show(progress, &figures, done == progress->step_count);
    return true;
}

static const char *number_text(char out[static NUMBER_CHARS], const char *metric,
                               const json_t *number, bool sign)
{
    const bool share = strcmp(metric, "exact_match") == 0 || strcmp(metric, "accuracy") == 0 ||
                       strcmp(metric, "token_accuracy") == 0 || strcmp(metric, "macro_f1") == 0 ||
                       strcmp(metric, "f1") == 0;
    const double value = json_number_value(number);
    (void)snprintf(out, NUMBER_CHARS, "%s%.*f%s", sign && value >= 0 ? "+" : "", share ? 1 : 4,
                   share ? 100 * value : value, share ? " %" : "");
    return out;
}

static void metrics_print(const gradmill_record *result, bool compares)
{
    const char *name;
    json_t *metric;
    (void)printf("%-15s %9s%s\n", "", "result",
                 compares ? "      base  difference  95 % interval" : "");
    json_object_foreach(json_object_get(result->object, "metrics"), name, metric)
    {
        const json_t *interval = json_object_get(metric, "interval");
        char a[NUMBER_CHARS], b[NUMBER_CHARS];
        (void)printf("%-15s %9s", name,
                     number_text(a, name, json_object_get(metric, "result"), false));
        if (compares)
            (void)printf(" %9s %11s", number_text(a, name, json_object_get(metric, "base"), false),
                         number_text(b, name, json_object_get(metric, "difference"), true));
        if (json_is_array(interval))
            (void)printf("  %s to %s", number_text(a, name, json_array_get(interval, 0), true),
                         number_text(b, name, json_array_get(interval, 1), true));
        (void)putchar('\n');
    }
    const json_t *accuracy = json_object_get(result->object, "rewards/accuracies");
    if (accuracy != NULL)
        (void)printf(
            "rewards/accuracies %6s of the pairs have a larger margin than with the base\n",
            number_text((char[NUMBER_CHARS]){0}, "accuracy", accuracy, false));
}

static void confusions_print(const gradmill_record *result)
{
    for (size_t i = 0; i < gradmill_record_count(result, "confused"); i++) {
        const gradmill_record pair = gm_field_item(result, "confused", i);
        const bool labelled = json_is_string(json_object_get(pair.object, "answer"));
        if (i == 0)
            (void)printf("\nThe result confuses these labels most:\n");
        gm_plain_print(stdout, "  %6llu  %s, answered with %s\n", gm_field_count(&pair, "records"),
                       gradmill_record_text(&pair, "reference"),
                       labelled ? gradmill_record_text(&pair, "answer") : "no label");
    }
}

/* Prints the beginning of a text on one line. */
static void excerpt_print(const char *label, const json_t *value)
{
    const struct gm_bytes text = gm_chat_trim(gm_json_bytes(value));
    char shown[EXCERPT_CHARS];
    if (!json_is_string(value))
        return;
    gm_plain_copy(shown, sizeof shown, text);
    for (size_t i = 0; shown[i] != '\0'; i++)
        shown[i] = shown[i] == '?' && text.data[i] == '\n' ? ' ' : shown[i];
    (void)printf("    %-9s %s%s\n", label, shown, text.size_bytes >= sizeof shown ? "..." : "");
}

static void largest_changes_print(const gradmill_record *result, const char *list)
{
    const char *metric = gradmill_record_text(result, "metric");
    for (size_t i = 0; i < gradmill_record_count(result, list); i++) {
        const gradmill_record line = gm_field_item(result, list, i);
        const json_t *prompt = json_object_get(line.object, "prompt");
        const json_t *base = json_object_get(line.object, "base");
        const json_t *own = json_object_get(line.object, "result");
        const bool window = gm_field_count(&line, "line") == 0;
        const char *unit = gm_field_count(result, "samples") > 0 ? ", sample " : ", window ";
        char from[NUMBER_CHARS], to[NUMBER_CHARS];
        if (i == 0)
            (void)printf("\nThese %s most in %s:\n", list, metric);
        gm_plain_print(stdout, "  %s%s%llu, from %s to %s\n", gradmill_record_text(&line, "file"),
                       window ? unit : ":", gm_field_count(&line, window ? "index" : "line"),
                       number_text(from, metric, json_object_get(base, metric), false),
                       number_text(to, metric, json_object_get(own, metric), false));
        if (json_is_array(prompt))
            prompt =
                json_object_get(json_array_get(prompt, json_array_size(prompt) - 1), "content");
        excerpt_print("prompt", prompt);
        excerpt_print("reference", json_object_get(line.object, "reference"));
        excerpt_print("base", json_object_get(base, "answer"));
        excerpt_print("result", json_object_get(own, "answer"));
    }
}

static void result_print(const gradmill_record *result)
{
    const bool compares = json_is_string(json_object_get(result->object, "base"));
    const unsigned long long records = gm_field_count(result, "records");
    const gradmill_record truncated = gm_field_record(result, "truncated");
    const unsigned long long cut = gm_field_count(&truncated, "result");
    const unsigned long long base_cut = gm_field_count(&truncated, "base");
    gm_plain_print(stdout, "result  %s\n", gradmill_record_text(result, "model"));
    if (compares)
        gm_plain_print(stdout, "base    %s%s\n", gradmill_record_text(result, "base"),
                       strcmp(gradmill_record_text(result, "baseline"), "parent") == 0
                           ? ", the adapter that the job continued"
                           : "");
    if (gm_field_count(result, "samples") > 0)
        (void)printf("data    %llu of the job's validation samples\n",
                     gm_field_count(result, "samples"));
    else
        (void)printf("data    %llu record%s, with %llu tokens to predict\n", records,
                     gm_text_s(records), gm_field_count(result, "tokens"));
    largest_changes_print(result, "gained");
    largest_changes_print(result, "lost");
    confusions_print(result);
    (void)putchar('\n');
    metrics_print(result, compares);
    if (compares || cut > 0)
        (void)putchar('\n');
    if (cut + base_cut > 0)
        gm_screen_say(stdout, 0,
                      "Answers that were cut off count as wrong: %llu of the result's, and %llu of "
                      "the base's. --tokens allows longer ones.",
                      cut, base_cut);
    if (compares)
        gm_screen_say(stdout, 0, "%s", gradmill_record_text(result, "summary"));
}

static enum gm_status data_file_evaluate(struct gm_cli_call *call, const char *data)
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(call, &stop));
    const gradmill_status status =
        gradmill_eval(call->context, call->args->operands[0], data, call->options);
    gm_stop_end(&stop);
    gm_progress_break(call->ctx);
    return gm_cli_status(call, status);
}

static enum gm_status evaluate_and_print(struct gm_cli_call *call)
{
    char converted[GM_PATH_MAX];
    enum gm_status status = data_file_evaluate(call, call->args->operands[1]);
    if (status != GM_OK &&
        gm_field_is_true(gradmill_context_result(call->context), "needs_conversion")) {
        /* Converts into the working directory, as `init` does by default, so that the data is
           converted only once. */
        const struct gm_split_choice choice = gm_args_split(call->args, GM_USE_TEST);
        GM_TRY(gm_cli_dataset_convert(&choice, call->args->operands[1], "job.json", converted,
                                      call->err));
        status = data_file_evaluate(call, converted);
    }
    GM_TRY(status);
    if (gm_args_has(call->args, "--json"))
        gm_record_print(gradmill_context_result(call->context));
    else
        result_print(gradmill_context_result(call->context));
    return gm_stdout_flush(call->err);
}

static enum gm_status eval_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_progress progress = {0};
    struct gm_cli_call call = {.args = args, .show = progress_show, .ctx = &progress};
    return gm_cli_call_run(&call, gm_eval_options, evaluate_and_print, err);
}

static const struct gm_option eval_options[] = {
    GM_EVAL_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_eval = {
    .text = {.name = "eval",
             .usage = "MODEL DATA [options]",
             .summary = "compare a trained model with its base on held-out data",
             .details =
                 "MODEL is a result, an adapter or a pulled model. It is compared with the model "
                 "that its job began with. "
                 "DATA is what init takes, or a pipe with JSON Lines; of a "
                 "folder, the test split is read, or else the validation split. Both models get "
                 "the prompts that the result was trained with. The output has the loss and token "
                 "accuracy, or the margin and accuracy of pairs, each with the 95 % interval of "
                 "its difference, and the records that gained and lost most. For an exported "
                 "PyTorch model, DATA is its job, whose validation samples are scored.",
             .options = eval_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = eval_run,
};
