#include "features/lending/service/tray_rule.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/json/json_get.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"

enum { GREEN = 0x2EA043, BLUE = 0x3B82F6, GREY = 0x8B949E, AMBER = 0xD29922, RED = 0xE5484D };
enum { COMMANDS_MAX = 7 }; /* Menu items reserved for the commands below the status lines. */
enum { ROW_BYTES = 80, TEXT_ROWS_MAX = 6 };

/* ---- starting and stopping the worker ---- */

static bool is_permanent_failure(int exit_code)
{
    return exit_code == gm_status_exit_code(GM_USAGE) ||
           exit_code == gm_status_exit_code(GM_INVALID) ||
           exit_code == gm_status_exit_code(GM_REFUSED);
}

static enum gm_tray_action quitting_next_action(struct gm_tray_state *state,
                                                const struct gm_tray_event *event)
{
    const bool first = !state->quits;
    state->quits = true;
    if (first)
        state->kill_ms = event->now_ms + GM_SERVICE_STOP_S * UINT64_C(1000);
    if (!state->runs)
        return GM_TRAY_EXIT;
    if (event->command == GM_TRAY_QUIT_NOW || event->now_ms >= state->kill_ms)
        return GM_TRAY_KILL;
    return first ? GM_TRAY_STOP : GM_TRAY_WAIT;
}

enum gm_tray_action gm_tray_step(struct gm_tray_state *state, const struct gm_tray_event *event)
{
    if (event->worker_ended) {
        state->runs = false;
        state->exit_code = event->exit_code;
        state->given_up = is_permanent_failure(event->exit_code);
        state->start_ms = event->now_ms + GM_TRAY_RESTART_MS;
    }
    /* A worker exits with 0 after `gradmill finish`, or when its own options have ended it. */
    if (state->quits || event->command == GM_TRAY_QUIT || event->command == GM_TRAY_QUIT_NOW ||
        (event->worker_ended && event->exit_code == 0))
        return quitting_next_action(state, event);
    if (event->worker_ended && state->given_up)
        return GM_TRAY_WARN;
    if (event->command == GM_TRAY_RETRY) {
        state->given_up = false;
        state->start_ms = 0;
    }
    if (state->runs || state->given_up || !event->icon_is_shown || event->now_ms < state->start_ms)
        return GM_TRAY_WAIT;
    state->runs = true;
    return GM_TRAY_START;
}

/* ---- the icon ---- */

static void item_add(struct gm_tray_face *face, const char *text, enum gm_tray_command command)
{
    assert(face->item_count < GM_TRAY_ITEMS_MAX);
    struct gm_tray_item *item = &face->items[face->item_count++];
    gm_plain_copy(item->text, sizeof item->text,
                  (struct gm_bytes){(const uint8_t *)text, strlen(text)});
    item->command = (int)command;
}

/* A menu does not wrap, so a long text takes several rows, of which all but the first are indented.
   Their number is limited, so that one text leaves room for the next. */
static void rows_add(struct gm_tray_face *face, const char *text)
{
    for (int row = 0; row < TEXT_ROWS_MAX && text[0] != '\0' &&
                      face->item_count < GM_TRAY_ITEMS_MAX - COMMANDS_MAX;
         row++) {
        char line[GM_TRAY_TEXT_SIZE];
        size_t length = strnlen(text, ROW_BYTES);
        while (length > 1 && (text[length] & 0xC0) == 0x80)
            length--;
        size_t word_end = length;
        while (word_end > 0 && text[word_end] != ' ' && text[word_end] != '\0')
            word_end--;
        length = word_end > 0 ? word_end : length;
        const bool is_cut = row == TEXT_ROWS_MAX - 1 && text[length] != '\0';
        (void)snprintf(line, sizeof line, "%s%.*s%s", row > 0 ? "    " : "", (int)length, text,
                       is_cut ? "..." : "");
        item_add(face, line, GM_TRAY_NONE);
        text += length + strspn(text + length, " ");
    }
}

/* Adds the menu's first line, and returns the colour that goes with it. */
static uint32_t status_line_add(const struct gm_tray_state *state, const json_t *glance,
                                struct gm_tray_face *face)
{
    char text[2 * GM_TRAY_TEXT_SIZE] = "Gradmill: ";
    const char *why = gm_json_text_get(glance, "why"), *word = gm_json_text_get(glance, "state");
    const bool failed = !state->runs && state->exit_code != 0;
    if (state->quits)
        gm_text_append(text, sizeof text, "handing in its work before it quits");
    else if (failed)
        gm_text_append(text, sizeof text, "the worker ended with code %d, and %s", state->exit_code,
                       state->given_up ? "earns nothing" : "will start again");
    else if (glance == NULL)
        gm_text_append(text, sizeof text, "waiting for the worker to answer");
    else
        gm_text_append(text, sizeof text, "%s%s%s", word, why[0] != '\0' ? ", " : "", why);
    rows_add(face, text);
    rows_add(face, failed ? state->ended : "");
    if (failed || strcmp(word, "unreachable") == 0 || strcmp(word, "outdated") == 0 ||
        json_is_true(json_object_get(glance, "troubled")))
        return RED;
    if (glance == NULL || json_is_true(json_object_get(glance, "paused")))
        return GREY;
    if (strcmp(word, "declining") == 0)
        return AMBER;
    return strcmp(word, "computing") == 0 || strcmp(word, "idle") == 0 ? GREEN : BLUE;
}

static void commands_add(const struct gm_tray_state *state, const json_t *glance,
                         struct gm_tray_face *face)
{
    item_add(face, "", GM_TRAY_NONE);
    if (!state->runs) {
        item_add(face, "Start now", GM_TRAY_RETRY);
    } else if (json_is_true(json_object_get(glance, "paused"))) {
        item_add(face, "Resume", GM_TRAY_RESUME);
    } else if (glance != NULL) {
        item_add(face, "Pause", GM_TRAY_PAUSE);
        item_add(face, "Pause for an hour", GM_TRAY_PAUSE_HOUR);
    }
    item_add(face, "Settings...", GM_TRAY_SETTINGS);
    item_add(face, "Open the log", GM_TRAY_LOG);
    item_add(face, "Uninstall...", GM_TRAY_UNINSTALL);
    if (state->quits)
        item_add(face, "Quit now, and lose the running task's pay", GM_TRAY_QUIT_NOW);
    else
        item_add(face, "Quit until the next logon", GM_TRAY_QUIT);
}

void gm_tray_appearance_make(const struct gm_tray_state *state, const json_t *glance,
                             struct gm_tray_face *out)
{
    const json_t *lines = json_object_get(glance, "lines");
    const json_t *notices = json_object_get(glance, "notices");
    *out = (struct gm_tray_face){.item_count = 0};
    out->color = status_line_add(state, glance, out);
    for (size_t i = 0; json_is_string(json_array_get(lines, i)); i++)
        rows_add(out, json_string_value(json_array_get(lines, i)));
    for (unsigned i = 0; i < out->item_count && i < 2; i++)
        gm_text_append(out->tip, sizeof out->tip, "%s%s", i > 0 ? "\n" : "", out->items[i].text);
    if (json_array_size(notices) > 0 && out->item_count < GM_TRAY_ITEMS_MAX - COMMANDS_MAX)
        item_add(out, "", GM_TRAY_NONE);
    for (size_t i = 0; i < json_array_size(notices); i++)
        rows_add(out, gm_json_text_get(json_array_get(notices, i), "text"));
    commands_add(state, glance, out);
}

bool gm_tray_news_take(struct gm_tray_state *state, const json_t *glance,
                       char out[static GM_TRAY_TEXT_SIZE])
{
    static const char *const kinds[GM_TRAY_NOTICE_KINDS] = {"terms", "message", "upgrade"};
    const json_t *notices = json_object_get(glance, "notices");
    for (size_t i = 0; i < json_array_size(notices); i++) {
        const json_t *notice = json_array_get(notices, i);
        gm_plain_copy(out, GM_TRAY_TEXT_SIZE, gm_text_view(gm_json_text_get(notice, "text")));
        for (int kind = 0; kind < GM_TRAY_NOTICE_KINDS; kind++) {
            if (strcmp(gm_json_text_get(notice, "kind"), kinds[kind]) == 0 &&
                strcmp(out, state->told[kind]) != 0) {
                memcpy(state->told[kind], out, GM_TRAY_TEXT_SIZE);
                return true;
            }
        }
    }
    return false;
}
