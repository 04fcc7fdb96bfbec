#include "features/lending/service/setup_rule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/call/version.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "roles/limits/hours.h"

const char *const gm_setup_labels[GM_FORM_FIELDS] = {
    "The &line or the invitation that the broker's operator gave you:",
    "&Hours, such as \"Mon-Fri 22:00-07:00, Sat, Sun\" (empty: any):",
    "Price of a &kWh, in the broker's currency (optional):",
    "&Watts of a device that has no power sensor (optional):"};

static const char *const options[GM_FORM_FIELDS] = {"--join", "--schedule", "--power-price",
                                                    "--watts"};

/* ---- what is installed ---- */

/* Turns the start of BUILD.txt, such as "gradmill-0.10.2-windows", into a number that sorts. */
static uint64_t version_read(const char *build)
{
    uint64_t version = 0;
    const char *at = strchr(build, '-');
    for (int i = 0; i < 3; i++) {
        char *end = NULL;
        const bool has_part = at != NULL && *at == (i == 0 ? '-' : '.');
        version = version << 16 | (has_part ? strtoul(at + 1, &end, 10) & 0xFFFF : 0);
        at = end;
    }
    return version;
}

enum gm_setup_installed gm_setup_builds_compare(const char *own, const char *installed)
{
    if (strcmp(own, installed) == 0)
        return GM_SETUP_SAME;
    return version_read(installed) < version_read(own) ? GM_SETUP_OLDER : GM_SETUP_OTHER;
}

void gm_setup_values_read(const json_t *status, struct gm_form_values *out)
{
    for (int i = 0; i < GM_FORM_FIELDS; i++)
        (void)snprintf(out->texts[i], GM_FORM_TEXT_SIZE, "%s",
                       i == GM_SETUP_LINE ? gm_json_text_get(status, "broker")
                                          : gm_json_text_get(json_object_get(status, "options"),
                                                             options[i] + strlen("--")));
}

/* ---- the commands ---- */

static void blanks_trim(char *text)
{
    const char *start = text + strspn(text, " \t\r\n");
    size_t length = strlen(start);
    while (length > 0 && strchr(" \t\r\n", start[length - 1]) != NULL)
        length--;
    memmove(text, start, length);
    text[length] = '\0';
}

/* Many people write a decimal comma. One that could separate thousands, as in "1,500", stays, and
   is then refused. */
static void decimal_comma_replace(char *number)
{
    char *comma = strchr(number, ',');
    if (comma != NULL && (number[0] == '0' || strlen(comma + 1) != 3))
        *comma = '.';
}

/* The verbs check the values too, but their messages name options that this user has never seen. */
static enum gm_status values_clean(struct gm_form_values *values, struct gm_error *err)
{
    const char *hours = values->texts[GM_SETUP_HOURS], *watts = values->texts[GM_SETUP_WATTS];
    char *price = values->texts[GM_SETUP_POWER_PRICE];
    uint64_t number;
    for (int i = 0; i < GM_FORM_FIELDS; i++)
        blanks_trim(values->texts[i]);
    decimal_comma_replace(price);
    if (values->texts[GM_SETUP_LINE][0] == '\0')
        return gm_error_set(err, GM_USAGE,
                            "Paste the operator's line first. It has the words \"broker KEY at "
                            "ADDRESS\".");
    if (hours[0] != '\0')
        GM_TRY(gm_hours_parse("Hours", hours, &(struct gm_hours){{0}}, err));
    if (price[0] != '\0')
        GM_TRY(gm_text_credits("Price of a kWh", price, &number, err));
    if (watts[0] != '\0' && price[0] == '\0')
        return gm_error_set(err, GM_USAGE, "Watts count only together with the price of a kWh.");
    return watts[0] != '\0' ? gm_text_u64("Watts", watts, 1, UINT32_MAX, &number, err) : GM_OK;
}

static enum gm_status pair_add(struct gm_names *words, const char *first, const char *second,
                               struct gm_error *err)
{
    return gm_names_add(words, first) == GM_OK && gm_names_add(words, second) == GM_OK
               ? GM_OK
               : gm_error_no_memory(err);
}

/* An installation is told only what has changed, and keeps all other options by itself. */
enum gm_status gm_setup_words_add(const struct gm_setup *setup, enum gm_setup_button button,
                                  const struct gm_form_values *typed, struct gm_names *words,
                                  struct gm_error *err)
{
    struct gm_form_values values = *typed;
    char emptied[64] = "";
    const bool prices = button == GM_SETUP_PAY;
    if (button == GM_SETUP_UNINSTALL)
        return pair_add(words, "service", "uninstall", err);
    GM_TRY(values_clean(&values, err));
    const bool moves = strcmp(values.texts[GM_SETUP_LINE], setup->saved.texts[GM_SETUP_LINE]) != 0;
    const bool sets = setup->installed == GM_SETUP_SAME && !moves;
    if (!prices)
        GM_TRY(pair_add(words, "service", sets ? "set" : "install", err));
    else if (gm_names_add(words, "price") != GM_OK)
        return gm_error_no_memory(err);
    for (int i = 0; i < GM_FORM_FIELDS; i++) {
        const char *value = values.texts[i];
        /* Another broker needs the price of power again, and the user sees it beside the line. */
        const bool repeats = moves && i == GM_SETUP_POWER_PRICE && value[0] != '\0';
        if (prices ? i == GM_SETUP_HOURS || value[0] == '\0'
                   : strcmp(value, setup->saved.texts[i]) == 0 && !repeats)
            continue;
        if (value[0] != '\0')
            GM_TRY(pair_add(words, options[i], value, err));
        else
            gm_text_append(emptied, sizeof emptied, ",%s", options[i] + strlen("--"));
    }
    return emptied[0] != '\0' ? pair_add(words, "--unset", emptied + 1, err) : GM_OK;
}

/* ---- the view ---- */

/* Picks the lines with the pay. Those of several devices give way to their sum, which follows. */
static void pay_read(const char *output, char out[static GM_FORM_TEXT_SIZE])
{
    out[0] = '\0';
    for (const char *end; (end = strchr(output, '\n')) != NULL; output = end + 1) {
        char line[256];
        const char *start = output + strspn(output, " ");
        (void)snprintf(line, sizeof line, "%.*s", (int)(end - start), start);
        if (gm_text_starts_with(line, "together, "))
            out[0] = '\0';
        if (strstr(line, " per day") != NULL)
            gm_text_append(out, GM_FORM_TEXT_SIZE, "%s%s\n", out[0] == '\0' ? "At full load, " : "",
                           line);
        else if (gm_text_starts_with(line, "This broker does not pay"))
            gm_text_append(out, GM_FORM_TEXT_SIZE, "%s\n", line);
    }
}

void gm_setup_output_read(struct gm_setup *setup, const char *output, uint64_t now_ms)
{
    static const char announcement[] = "under full load for ";
    char time[GM_TEXT_SIZE_CHARS];
    const char *at = strstr(output, announcement);
    pay_read(output, setup->pay);
    if (setup->test_ms != 0 || at == NULL || strchr(at, '\n') == NULL)
        return;
    at += strlen(announcement);
    (void)snprintf(time, sizeof time, "%.*s", (int)strcspn(at, ", "), at);
    if (gm_text_duration("test", time, &setup->test_ms, NULL) == GM_OK)
        setup->test_start_ms = now_ms;
}

static const char *status_choose(const struct gm_setup *setup)
{
    static const char *const ready[] = {
        [GM_SETUP_NONE] = "Gradmill lends this PC while you are away from it. The installation "
                          "shows what it would earn, and then tests it under full load.",
        [GM_SETUP_SAME] = "Gradmill is installed. Its icon is beside the taskbar's clock, perhaps "
                          "behind the arrow.",
        [GM_SETUP_OLDER] = "An upgrade to version " GM_VERSION " keeps your key and your settings.",
        [GM_SETUP_OTHER] =
            "The installed Gradmill is not older than this one, which is version " GM_VERSION
            ". Replacing it keeps your key and your settings."};
    static const char *const jobs[][GM_SETUP_CLOSE] = {
        [GM_SETUP_RUNS] = {"Setting up version " GM_VERSION "...",
                           "Asking the broker, and measuring this PC...", "Uninstalling..."},
        [GM_SETUP_DONE] =
            {"Gradmill " GM_VERSION " runs with these settings, and you can close "
             "this window. Its icon is beside the taskbar's clock, perhaps behind "
             "the arrow.",
             "This is what the PC would earn. Nothing was changed.",
             "Gradmill is uninstalled. Your key stays, since your pay belongs to it."},
        [GM_SETUP_FAILED] = {"That did not work. The last lines below say why.",
                             "The pay is unknown. The last lines below say why.",
                             "Gradmill was not uninstalled. The last lines below say why."}};
    if (setup->mistake.status != GM_OK)
        return setup->mistake.text;
    if (setup->is_cancelled)
        return "Cancelling...";
    return setup->phase == GM_SETUP_READY ? ready[setup->installed]
                                          : jobs[setup->phase][setup->job];
}

void gm_setup_view_make(const struct gm_setup *setup, uint64_t now_ms, struct gm_form_view *out)
{
    static const char *const verbs[] = {[GM_SETUP_NONE] = "&Install",
                                        [GM_SETUP_SAME] = "&Save",
                                        [GM_SETUP_OLDER] = "Up&grade",
                                        [GM_SETUP_OTHER] = "&Replace"};
    const bool runs = setup->phase == GM_SETUP_RUNS, can_act = !runs && setup->has_programs;
    const bool is_installed = setup->installed != GM_SETUP_NONE;
    const bool can_close = !runs || (setup->job != GM_SETUP_UNINSTALL && !setup->is_cancelled);
    const uint64_t tested_ms = now_ms - setup->test_start_ms;
    *out = (struct gm_form_view){
        .percent = runs ? GM_FORM_UNKNOWN_PROGRESS : GM_FORM_NO_PROGRESS,
        .is_editable = can_act,
        .buttons = {[GM_SETUP_INSTALL] = {verbs[setup->installed], can_act},
                    [GM_SETUP_PAY] = {"Show the &pay", can_act},
                    [GM_SETUP_UNINSTALL] = {"&Uninstall", can_act && is_installed},
                    [GM_SETUP_CLOSE] = {runs ? "Cancel" : "Close", can_close}}};
    memcpy(out->summary, setup->pay, sizeof out->summary);
    if (runs && !setup->is_cancelled && tested_ms < setup->test_ms) {
        char left[GM_TEXT_SIZE_CHARS];
        out->percent = (int)(100 * tested_ms / setup->test_ms);
        gm_text_append(out->status, sizeof out->status,
                       "Testing this PC under full load, for another %s.",
                       gm_text_from_seconds(left, (double)(setup->test_ms - tested_ms) / 1000));
    } else {
        gm_text_append(out->status, sizeof out->status, "%s", status_choose(setup));
    }
}
