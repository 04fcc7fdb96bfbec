#include "training/data/text/text_record_notes.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"
#include "foundations/text/chat_json.h"
#include "training/data/dataset.h"
#include "training/data/text/text_record_fields.h"

enum { UNREAD_NAMES_MAX = 32, FEW_PERCENT = 5, MOST_PERCENT = 50 };

static const char *const sentences[GM_NOTE_COUNT] = {
    [GM_NOTE_REASONING] = "the chat template leaves out the reasoning of earlier turns, so it is "
                          "not learned. To learn it, make each turn the last one of a record",
    [GM_NOTE_ANSWER_CUT] =
        "the chat template leaves out a part of the last answer, so it is not learned. Templates "
        "for reasoning keep only one <think> block, and what follows the last",
    [GM_NOTE_OPENING] =
        "the chat template ends a prompt with text that it does not write before a finished "
        "answer, such as an empty reasoning, so the model will be prompted otherwise than it was "
        "trained. Set \"chat_template\" to a template without that ending",
    [GM_NOTE_PROMPT] = "the prompt alone has other tokens than it has before its answer. The "
                       "answer is taken to begin where they differ",
    [GM_NOTE_TURN_END] = "an answer ended with the token that the chat template adds. It is "
                         "written once",
    [GM_NOTE_NO_STOP] = "the chat template ends the answer with no special token of this "
                        "tokenizer, so the model may not learn to stop",
    [GM_NOTE_STOP_MASKED] = "the token that ends the answer is masked, as happens where it also "
                            "pads, so the model will not learn to stop",
    [GM_NOTE_ALPACA] = "the instruction is put into Stanford Alpaca's prompt, because the model "
                       "has no chat template",
    [GM_NOTE_BYPASS] = "the prompt is a string without the marks of the model's chat template, and "
                       "bypasses it. To use the template, set \"columns\": ",
    [GM_NOTE_PAIR_TURNS] =
        "an answer of the pair has turns of the user or of a tool, which are in the loss too, as "
        "in TRL. To keep them out, end each answer before them, or move them into the prompt",
    [GM_NOTE_BLANK] = "an answer is blank, which teaches the model to stop at once",
    [GM_NOTE_NAN] = "a field is just \"NaN\", which is read as text. If it stands for a missing "
                    "value, empty the cell or remove the record",
    [GM_NOTE_PLACEHOLDER] = "a field is just \"<not text>\", which earlier releases wrote in place "
                            "of a column of bytes. Give the Parquet files to init again",
    [GM_NOTE_NUMBER] = "a field is a number or a boolean, which is read as the text that Python "
                       "prints for it: 4, 4.0 or True",
    [GM_NOTE_MESSAGES_AS_TEXT] =
        "a string looks like messages, but is learned as text, with its brackets. If they are "
        "messages, give them as a list, in \"messages\", \"prompt\" or \"completion\"",
    [GM_NOTE_RAW_TEXT] =
        "\"text\" is learned whole, with its prompt and without the chat template, although "
        "the record also has an instruction or a conversation. To learn only the answers, set "
        "\"columns\": {\"text\": null} in \"data\"",
    [GM_NOTE_NULLS_REMOVED] = "tools or tool calls had nulls that their schema does not allow, as "
                              "exports from Arrow and Parquet do. These were removed",
    [GM_NOTE_NULLS_KEPT] =
        "a tool call has a null argument, which is learned because \"tools\" does not describe "
        "the function. If an export added it, remove it or add \"tools\"",
    [GM_NOTE_INTEGERS] = "tools or tool calls had numbers such as 2.0 where their schema asks for "
                         "integers, as exports from Arrow and pandas do. These are written as 2",
    [GM_NOTE_REALS_KEPT] =
        "a tool call has an argument such as 2.0, which is learned so because \"tools\" does not "
        "describe the function. If an export made it of an integer, add \"tools\"",
    [GM_NOTE_NO_CHAT] = "there is no conversation, so the job's system prompt and its arguments "
                        "for the chat template are not used",
    [GM_NOTE_PROMPT_BYPASS] =
        "the prompt is a string without the marks of the model's chat template, and bypasses it. "
        "To make it the user's message, set \"chat\": true in \"data\", or generate with --chat",
    [GM_NOTE_PROMPT_SOLVED] = "the prompt ends with the record's own answer or solution. If it "
                              "should not, name the question's column in \"columns\"",
    [GM_NOTE_PROMPT_ENDED] =
        "the prompt ends with the end-of-turn token, so it may contain its solution. Give the "
        "conversation as \"messages\", or cut the text before its last answer",
    [GM_NOTE_TEMPLATE_TWICE] = "the prompt has the marks of the chat template already, so the "
                               "template is applied twice. Leave out \"chat\" for such prompts",
    [GM_NOTE_TEMPLATE_INSIDE] = "a user's message has the marks of the chat template already, so "
                                "the template is applied twice. Give the bare texts",
    [GM_NOTE_LABEL_DOUBTFUL] =
        "a field such as \"label\" is 0, false or the like, and the record is learned like the "
        "others. If that marks it as bad, remove such records",
    [GM_NOTE_LABEL_BAD] = "a field such as \"label\" marks the answer as bad, with -1, \"no\", "
                          "\"bad\" or \"rejected\". Remove such records"};

/* The check to which each warning of a wrong lesson belongs. A few records that fail one are left
   out, and more are refused. If good records can have the same sign, it is `ambiguous`: it counts
   only where most records have it, and none is left out. */
static const struct {
    enum gm_check check;
    bool ambiguous;
} faults[GM_NOTE_COUNT] = {[GM_NOTE_ANSWER_CUT] = {GM_CHECK_TEMPLATE_MISMATCH, false},
                           [GM_NOTE_OPENING] = {GM_CHECK_TEMPLATE_MISMATCH, false},
                           [GM_NOTE_NO_STOP] = {GM_CHECK_NO_STOP, false},
                           [GM_NOTE_STOP_MASKED] = {GM_CHECK_NO_STOP, true},
                           [GM_NOTE_PAIR_TURNS] = {GM_CHECK_PAIR_TURNS, false},
                           [GM_NOTE_BLANK] = {GM_CHECK_BLANK_ANSWERS, false},
                           [GM_NOTE_NAN] = {GM_CHECK_MISSING_VALUES, false},
                           [GM_NOTE_PLACEHOLDER] = {GM_CHECK_MISSING_VALUES, false},
                           [GM_NOTE_MESSAGES_AS_TEXT] = {GM_CHECK_MESSAGES_AS_TEXT, false},
                           [GM_NOTE_NULLS_KEPT] = {GM_CHECK_UNTYPED_ARGUMENTS, true},
                           [GM_NOTE_REALS_KEPT] = {GM_CHECK_UNTYPED_ARGUMENTS, true},
                           [GM_NOTE_LABEL_BAD] = {GM_CHECK_BAD_LABELS, false},
                           [GM_NOTE_PROMPT_SOLVED] = {GM_CHECK_SOLVED_PROMPTS, true},
                           [GM_NOTE_PROMPT_ENDED] = {GM_CHECK_SOLVED_PROMPTS, false},
                           [GM_NOTE_TEMPLATE_TWICE] = {GM_CHECK_TEMPLATE_TWICE, false},
                           [GM_NOTE_TEMPLATE_INSIDE] = {GM_CHECK_TEMPLATE_TWICE, true}};

/* The template writes no answer after a prompt, so it does not matter how it would end one. */
static bool note_is_checked(const struct gm_record_options *options, int note)
{
    return (faults[note].check & ~options->allowed) != 0 &&
           !(options->prompts && note == GM_NOTE_NO_STOP);
}

static bool note_leaves_out(const struct gm_record_options *options, int note)
{
    return options->screens && note_is_checked(options, note) && !faults[note].ambiguous;
}

bool gm_record_screen_add(struct gm_record_screen *screen, const struct gm_record_options *options,
                          const bool noted[GM_NOTE_COUNT], const char *path, uint64_t line)
{
    bool left_out = false;
    screen->record_count++;
    for (int i = 0; i < GM_NOTE_COUNT; i++) {
        if (noted[i] && screen->counts[i]++ == 0)
            (void)snprintf(screen->places[i], sizeof screen->places[i], "%.90s:%" PRIu64,
                           strlen(path) <= 90 ? path : gm_path_name(path), line);
        left_out |= noted[i] && note_leaves_out(options, i);
    }
    return left_out;
}

enum gm_status gm_record_screen_check(const struct gm_record_screen *screen,
                                      const struct gm_record_options *options, struct gm_error *err)
{
    for (int i = 0; i < GM_NOTE_COUNT; i++) {
        if (!note_is_checked(options, i) ||
            !gm_check_share_exceeds(screen->counts[i], screen->record_count,
                                    faults[i].ambiguous ? MOST_PERCENT : FEW_PERCENT))
            continue;
        (void)gm_error_set(err, GM_INVALID, "%s: in %" PRIu64 " of %" PRIu64 " records, %s",
                           screen->places[i], screen->counts[i], screen->record_count,
                           sentences[i]);
        return gm_check_refuse(faults[i].check, err);
    }
    return GM_OK;
}

enum gm_status gm_record_notes_add(struct gm_record_notes *notes, const bool noted[GM_NOTE_COUNT],
                                   json_t *unread, struct gm_error *err)
{
    const char *key;
    json_t *value;
    for (int i = 0; i < GM_NOTE_COUNT; i++)
        notes->counts[i] += noted[i];
    json_object_foreach(unread, key, value)
    {
        if (json_object_size(notes->unread) < UNREAD_NAMES_MAX ||
            json_object_get(notes->unread, key) != NULL)
            GM_TRY(gm_json_counter_increment(notes->unread, key, err));
        else
            notes->unread_more = true;
    }
    return GM_OK;
}

static void GM_PRINTF(2, 3) warning_append(struct gm_buf *lines, const char *format, ...)
{
    char text[400];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    gm_plain_text(text);
    gm_buf_append(lines, text, strlen(text));
}

/* Suggests a mapping for a field that is misspelt only in case. CSV headers ignore case, but JSON
   keys do not. */
static void field_case_hint_write(const char *key, struct gm_buf *lines)
{
    char lower[32] = "";
    for (size_t i = 0; i + 1 < sizeof lower && key[i] != '\0'; i++)
        lower[i] = (char)tolower((unsigned char)key[i]);
    if (strcmp(lower, key) != 0 && gm_dataset_field_known(lower))
        warning_append(lines, " To read \"%s\", set \"columns\": {\"%s\": \"%s\"} in \"data\".",
                       key, lower, key);
}

static void unused_fields_warn(const struct gm_record_notes *notes, struct gm_buf *lines)
{
    const char *key, *joint = "These fields are not read: ";
    const json_t *value;
    json_object_foreach(notes->unread, key, value)
    {
        const long long count = json_integer_value(value);
        warning_append(lines, "%s\"%.80s\" (%lld record%s)", joint, key, count,
                       count == 1 ? "" : "s");
        joint = ", ";
    }
    warning_append(lines, "%s.", notes->unread_more ? " and others" : "");
    json_object_foreach(notes->unread, key, value) field_case_hint_write(key, lines);
    gm_buf_append(lines, "\n", 1);
}

static void columns_hint_write(const struct gm_record_options *options, struct gm_buf *lines)
{
    warning_append(lines, "{\"instruction\": \"%.40s\"",
                   gm_record_column_name(options->columns, "prompt"));
    if (!options->preference)
        warning_append(lines, ", \"output\": \"%.40s\"",
                       gm_record_column_name(options->columns, "completion"));
    warning_append(lines, "} in \"data\"");
}

void gm_record_notes_write(const struct gm_record_notes *notes,
                           const struct gm_record_options *options, struct gm_buf *lines)
{
    if (json_object_size(notes->unread) > 0)
        unused_fields_warn(notes, lines);
    for (int i = 0; i < GM_NOTE_COUNT; i++) {
        const uint64_t count = notes->counts[i];
        if (count == 0 || sentences[i] == NULL)
            continue;
        warning_append(lines, "In %" PRIu64 " record%s, %s", count, count == 1 ? "" : "s",
                       sentences[i]);
        if (i == GM_NOTE_BYPASS)
            columns_hint_write(options, lines);
        if (note_leaves_out(options, i))
            warning_append(lines, ". This job leaves %s out, unless it has \"allow\": [\"%s\"]",
                           count == 1 ? "it" : "them", gm_check_name(faults[i].check));
        gm_buf_append(lines, ".\n", 2);
    }
}
