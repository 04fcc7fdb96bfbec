#include "service/tray_rule.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json_get.h"
#include "base/plain_text.h"
#include "base/text.h"

enum { GREEN = 0x2EA043, BLUE = 0x3B82F6, GREY = 0x8B949E, RED = 0xE5484D };
enum { COMMANDS_MAX = 6 }; /* Menu items reserved for the commands below the status lines. */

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

/* Adds the menu's first line, and returns the colour that goes with it. */
static uint32_t status_line_add(const struct gm_tray_state *state, const json_t *glance,
                                struct gm_tray_face *face)
{
    char text[2 * GM_TRAY_TEXT_SIZE] = "Gradmill: ";
    const char *why = gm_json_text_get(glance, "why");
    const bool failed = !state->runs && state->exit_code != 0;
    if (state->quits)
        gm_text_append(text, sizeof text, "handing in its work before it quits");
    else if (failed)
        gm_text_append(text, sizeof text, "the worker ended with code %d, and %s", state->exit_code,
                       state->given_up ? "its log says why" : "will start again");
    else if (glance == NULL)
        gm_text_append(text, sizeof text, "waiting for the worker to answer");
    else
        gm_text_append(text, sizeof text, "%s%s%s", gm_json_text_get(glance, "state"),
                       why[0] != '\0' ? ", " : "", why);
    item_add(face, text, GM_TRAY_NONE);
    if (failed || json_is_true(json_object_get(glance, "troubled")))
        return RED;
    if (glance == NULL || json_is_true(json_object_get(glance, "paused")))
        return GREY;
    return strcmp(gm_json_text_get(glance, "state"), "working") == 0 ? GREEN : BLUE;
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
    item_add(face, "Open the log", GM_TRAY_LOG);
    if (state->quits)
        item_add(face, "Quit now, and lose the running task's pay", GM_TRAY_QUIT_NOW);
    else
        item_add(face, "Quit until the next logon", GM_TRAY_QUIT);
}

void gm_tray_appearance_make(const struct gm_tray_state *state, const json_t *glance,
                             struct gm_tray_face *out)
{
    const json_t *lines = json_object_get(glance, "lines");
    *out = (struct gm_tray_face){.item_count = 0};
    out->color = status_line_add(state, glance, out);
    for (size_t i = 0; out->item_count < GM_TRAY_ITEMS_MAX - COMMANDS_MAX &&
                       json_is_string(json_array_get(lines, i));
         i++)
        item_add(out, json_string_value(json_array_get(lines, i)), GM_TRAY_NONE);
    for (unsigned i = 0; i < out->item_count && i < 2; i++)
        gm_text_append(out->tip, sizeof out->tip, "%s%s", i > 0 ? "\n" : "", out->items[i].text);
    commands_add(state, glance, out);
}
