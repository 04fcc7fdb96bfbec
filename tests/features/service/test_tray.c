/* Tests the logic and texts of the Windows tray service. tests/windows/service.sh runs the real
   programs. */
#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/texts.h"
#include "features/lending/service/tray_rule.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"
#include "gm_folder.h"
#include "gm_test.h"

static struct gm_tray_state state;
static uint64_t now_ms = 1000;

static enum gm_tray_action tray_step_after(uint64_t wait_ms, enum gm_tray_command command)
{
    now_ms += wait_ms;
    return gm_tray_step(&state, &(struct gm_tray_event){now_ms, true, false, 0, command});
}

static enum gm_tray_action worker_exit_step(int exit_code)
{
    return gm_tray_step(&state, &(struct gm_tray_event){now_ms, true, true, exit_code, 0});
}

static void tray_start(void)
{
    state = (struct gm_tray_state){0};
    cr_assert_eq(tray_step_after(0, GM_TRAY_NONE), GM_TRAY_START);
}

Test(tray, no_worker_starts_without_the_icon)
{
    state = (struct gm_tray_state){0};
    for (int i = 0; i < 100; i++, now_ms += 60000)
        cr_assert_eq(gm_tray_step(&state, &(struct gm_tray_event){.now_ms = now_ms}), GM_TRAY_WAIT);
    cr_assert_eq(tray_step_after(0, GM_TRAY_NONE), GM_TRAY_START);
    cr_assert_eq(tray_step_after(60000, GM_TRAY_RETRY), GM_TRAY_WAIT, "one worker is enough");
}

/* The systemd unit is the reference, so that Windows and Linux restart a worker after the same
   failures. */
Test(tray, a_worker_is_restarted_as_systemd_would_restart_it)
{
    struct gm_buf unit;
    gm_buf_init(&unit, GM_SERVICE_FILE_BYTES);
    gm_service_unit_text(&unit, &(struct gm_service_unit){"/g", "/e", NULL, ""});
    cr_assert_not_null(
        strstr(gm_service_buf_string(&unit), "=10\nRestartPreventExitStatus=2 3 7\n"));
    gm_buf_fini(&unit);
    for (int code = -1; code < 256; code += code == -1 ? 2 : 1) {
        const bool lasting = code == 2 || code == 3 || code == 7;
        tray_start();
        cr_assert_eq(worker_exit_step(code), lasting ? GM_TRAY_WARN : GM_TRAY_WAIT, "%d", code);
        cr_assert_eq(tray_step_after(9999, GM_TRAY_NONE), GM_TRAY_WAIT);
        cr_assert_eq(tray_step_after(1, GM_TRAY_NONE), lasting ? GM_TRAY_WAIT : GM_TRAY_START, "%d",
                     code);
        cr_assert_eq(tray_step_after(0, GM_TRAY_RETRY), lasting ? GM_TRAY_START : GM_TRAY_WAIT);
    }
    tray_start();
    cr_assert_eq(worker_exit_step(0), GM_TRAY_EXIT);
}

Test(tray, quitting_waits_for_the_work_unless_the_owner_insists)
{
    tray_start();
    cr_assert_eq(tray_step_after(0, GM_TRAY_QUIT), GM_TRAY_STOP);
    cr_assert_eq(tray_step_after(600000, GM_TRAY_QUIT), GM_TRAY_WAIT, "the grace is ten minutes");
    cr_assert_eq(tray_step_after(600000, GM_TRAY_NONE), GM_TRAY_KILL);
    cr_assert_eq(worker_exit_step(1), GM_TRAY_EXIT);
    tray_start();
    cr_assert_eq(tray_step_after(0, GM_TRAY_QUIT), GM_TRAY_STOP);
    cr_assert_eq(tray_step_after(1, GM_TRAY_QUIT_NOW), GM_TRAY_KILL);
    tray_start();
    cr_assert_eq(tray_step_after(0, GM_TRAY_QUIT), GM_TRAY_STOP);
    cr_assert_eq(worker_exit_step(75), GM_TRAY_EXIT, "a stopped worker reports a preemption");
    tray_start();
    cr_assert_eq(worker_exit_step(6), GM_TRAY_WAIT);
    cr_assert_eq(tray_step_after(0, GM_TRAY_QUIT), GM_TRAY_EXIT);
}

static struct gm_tray_face tray_appearance_from_json(const char *text)
{
    struct gm_tray_face face;
    json_t *glance = text != NULL ? json_loads(text, 0, NULL) : NULL;
    cr_assert(text == NULL || glance != NULL);
    gm_tray_appearance_make(&state, glance, &face);
    json_decref(glance);
    return face;
}

static bool menu_has_command(const struct gm_tray_face *face, enum gm_tray_command command)
{
    for (unsigned i = 0; i < face->item_count; i++) {
        if (face->items[i].command == (int)command)
            return true;
    }
    return false;
}

Test(tray, the_icon_shows_the_state_and_the_earnings_and_always_offers_to_quit)
{
    tray_start();
    const struct gm_tray_face silent = tray_appearance_from_json(NULL);
    const struct gm_tray_face works =
        tray_appearance_from_json("{\"state\": \"computing\", \"lines\": "
                                  "[\"earned: 2 EUR in all\", \"held: 1 EUR\"]}");
    const struct gm_tray_face waits =
        tray_appearance_from_json("{\"state\": \"waiting\", \"why\": \"on battery\"}");
    const struct gm_tray_face paused =
        tray_appearance_from_json("{\"state\": \"waiting\", \"paused\": true}");
    const struct gm_tray_face declines = tray_appearance_from_json("{\"state\": \"declining\"}");
    const struct gm_tray_face lost = tray_appearance_from_json("{\"state\": \"unreachable\"}");
    const struct gm_tray_face old = tray_appearance_from_json("{\"state\": \"outdated\"}");
    cr_assert_eq(worker_exit_step(7), GM_TRAY_WARN);
    memcpy(state.ended, "this key is banned", sizeof "this key is banned");
    const struct gm_tray_face failed = tray_appearance_from_json(NULL);
    cr_assert_str_eq(works.tip, "Gradmill: computing\nearned: 2 EUR in all");
    cr_assert_str_eq(works.items[2].text, "held: 1 EUR");
    cr_assert_str_eq(waits.tip, "Gradmill: waiting, on battery");
    cr_assert_not_null(strstr(failed.tip, "code 7"));
    cr_assert_str_eq(failed.items[1].text, "this key is banned");
    cr_assert(lost.color == failed.color && old.color == failed.color);
    cr_assert(menu_has_command(&works, GM_TRAY_PAUSE) && !menu_has_command(&works, GM_TRAY_RESUME));
    cr_assert(menu_has_command(&paused, GM_TRAY_RESUME) &&
              menu_has_command(&failed, GM_TRAY_RETRY));
    const struct gm_tray_face *faces[] = {&works, &waits, &paused, &failed, &declines};
    for (int i = 0; i < 5; i++) {
        cr_assert(menu_has_command(faces[i], GM_TRAY_QUIT) &&
                  menu_has_command(faces[i], GM_TRAY_LOG) &&
                  menu_has_command(faces[i], GM_TRAY_SETTINGS) &&
                  menu_has_command(faces[i], GM_TRAY_UNINSTALL));
        for (int j = 0; j < i; j++)
            cr_assert_neq(faces[i]->color, faces[j]->color);
    }
    cr_assert(menu_has_command(&silent, GM_TRAY_QUIT));
}

Test(tray, no_text_of_a_broker_crowds_out_or_forges_a_command)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "{\"state\": \"idle\", \"lines\": [\"\"");
    for (int i = 0; i < 40; i++)
        gm_buf_print(&text, ", \"a\\nQuit\\t%0900d\"", i);
    gm_buf_print(&text, "]}");
    tray_start();
    const struct gm_tray_face face = tray_appearance_from_json(gm_service_buf_string(&text));
    gm_buf_fini(&text);
    cr_assert(menu_has_command(&face, GM_TRAY_QUIT) && menu_has_command(&face, GM_TRAY_PAUSE));
    for (unsigned i = 0; i < face.item_count; i++)
        cr_assert_null(strpbrk(face.items[i].text, "\n\t"));
}

Test(tray, a_long_notice_is_wrapped_whole_and_leaves_room_for_the_next)
{
    char terms[512] = "new", flood[4096] = "", joined[512] = "";
    struct gm_tray_face face;
    for (int i = 0; i < 40; i++)
        gm_text_append(terms, sizeof terms, " t\u00e9rms");
    for (int i = 0; i < 900; i++)
        gm_text_append(flood, sizeof flood, "\u20ac");
    json_t *glance = json_pack("{s:[{s:s}, {s:s}, {s:s}]}", "notices", "text", terms, "text", flood,
                               "text", "last");
    tray_start();
    gm_tray_appearance_make(&state, glance, &face);
    json_decref(glance);
    for (unsigned i = 2; i <= 5; i++)
        gm_text_append(joined, sizeof joined, "%s", face.items[i].text + (i > 2 ? 3 : 0));
    cr_assert_str_eq(joined, terms);
    for (unsigned i = 6; i <= 11; i++)
        cr_assert_null(strchr(face.items[i].text, '?'), "a character was cut in two");
    cr_assert_str_eq(face.items[12].text, "last");
}

Test(tray, each_notice_is_announced_once)
{
    char news[GM_TRAY_TEXT_SIZE];
    json_t *glance = json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "notices", "kind", "terms", "text",
                               "a fee of 9%", "kind", "message", "text", "hello");
    tray_start();
    cr_assert(gm_tray_news_take(&state, glance, news) && strcmp(news, "a fee of 9%") == 0);
    cr_assert(gm_tray_news_take(&state, glance, news) && strcmp(news, "hello") == 0);
    cr_assert(!gm_tray_news_take(&state, NULL, news) && !gm_tray_news_take(&state, glance, news));
    json_object_set_new(json_array_get(json_object_get(glance, "notices"), 1), "text",
                        json_string("good\nbye"));
    cr_assert(gm_tray_news_take(&state, glance, news) && strcmp(news, "good?bye") == 0);
    json_decref(glance);
}

Test(tray, options_come_back_as_the_words_that_were_written)
{
    static const char *const words[] = {
        "--dir", "C:/Users/Zo\u00eb M/a'b", "", "\"a\" \\b", "end\\", "$HOME %PATH%"};
    struct gm_buf text;
    struct gm_names split = {0};
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    for (size_t i = 0; i < 6; i++) {
        gm_service_option_quoted_append(&text, words[i]);
        gm_buf_print(&text, " \t");
    }
    cr_assert_eq(gm_service_options_split(gm_service_buf_string(&text), &split), GM_OK);
    cr_assert_eq(split.count, 6);
    for (size_t i = 0; i < 6; i++)
        cr_assert_str_eq(split.names[i], words[i]);
    gm_names_fini(&split);
    gm_buf_fini(&text);
}

Test(tray, a_path_that_is_typed_into_the_options_keeps_its_backslashes)
{
    struct gm_names split = {0};
    cr_assert_eq(gm_service_options_split("--dir D:\\work 'E:\\my models\\new'", &split), GM_OK);
    cr_assert_eq(split.count, 3);
    cr_assert_str_eq(split.names[1], "D:\\work");
    cr_assert_str_eq(split.names[2], "E:\\my models\\new");
    gm_names_fini(&split);
}

Test(tray, settings_are_read_as_notepad_saves_them)
{
    static const char saved[] = "\xEF\xBB\xBF"
                                "A=1\r\n# B=2\r\n\r\n  C = \"x\r\nD=y\"\r\nnonsense\r\nE=last";
    struct gm_folder folder = gm_folder_new();
    const char *path = gm_folder_path(&folder, "worker.env");
    struct gm_buf env;
    struct gm_error err;
    char name[16], value[16], names[16] = "";
    gm_buf_init(&env, GM_SERVICE_FILE_BYTES);
    cr_assert_eq(
        gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)saved, strlen(saved)}, NULL),
        GM_OK);
    cr_assert_eq(gm_service_env_read(path, &env, &err), GM_OK);
    for (const char *rest = gm_service_buf_string(&env); gm_service_env_name_next(&rest, name, 16);)
        names[strlen(names)] = name[0];
    cr_assert_str_eq(names, "ACE");
    cr_assert(gm_service_env_get(gm_service_buf_string(&env), "A", value, sizeof value));
    cr_assert_str_eq(value, "1");
    gm_buf_fini(&env);
    gm_buf_init(&env, GM_SERVICE_FILE_BYTES);
    cr_assert_eq(gm_file_write(path, 0600,
                               (struct gm_bytes){(const uint8_t *)"\xFF\xFE"
                                                                  "A\0",
                                                 4},
                               NULL),
                 GM_OK);
    cr_assert_eq(gm_service_env_read(path, &env, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "UTF-8"));
    gm_buf_fini(&env);
    gm_folder_free(&folder);
}

Test(tray, the_task_is_for_one_users_logon_and_its_path_stays_text)
{
    struct gm_buf xml;
    gm_buf_init(&xml, GM_SERVICE_FILE_BYTES);
    gm_service_task_text(&xml, "S-1-5-21-1", "C:/R&D <1>/gradmill-tray.exe", NULL);
    cr_assert_not_null(strstr(gm_service_buf_string(&xml),
                              "<Exec><Command>C:\\R&#38;D &#60;1&#62;\\gradmill-tray.exe</Command>"
                              "</Exec>"));
    cr_assert_not_null(
        strstr(gm_service_buf_string(&xml), "<UserId>S-1-5-21-1</UserId></LogonTrigger>"));
    gm_buf_fini(&xml);
}
