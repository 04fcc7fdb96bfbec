/* Tests what the Windows dialog decides. tests/windows/dialog.sh clicks through the real one. */
#include <stdio.h>
#include <string.h>

#include "features/lending/service/setup_rule.h"
#include "foundations/base/text.h"
#include "gm_test.h"

static const struct gm_setup fresh = {.has_programs = true};
static const struct gm_setup installed = {.installed = GM_SETUP_SAME,
                                          .has_programs = true,
                                          .saved = {{"broker K at A", "Sat", "0.3", "90"}}};

/* Returns the command's words, each followed by a bar, or else the message. */
static const char *command_make(const struct gm_setup *setup, enum gm_setup_button button,
                                struct gm_form_values typed)
{
    static struct gm_error said;
    struct gm_names words = {0};
    said.text[0] = '\0';
    const bool is_right = gm_setup_words_add(setup, button, &typed, &words, &said) == GM_OK;
    for (size_t i = 0; is_right && i < words.count; i++)
        gm_text_append(said.text, sizeof said.text, "%s|", words.names[i]);
    gm_names_fini(&words);
    return said.text;
}

#define COMMAND(setup, button, ...)                                                                \
    command_make(&(setup), GM_SETUP_##button, (struct gm_form_values){{__VA_ARGS__}})

Test(setup, what_is_typed_stays_one_value_of_its_option)
{
    cr_assert_str_eq(
        COMMAND(fresh, INSTALL, " --lie \"x\" & y\r\n", "Sat, Sun ", "0,30", ""),
        "service|install|--join|--lie \"x\" & y|--schedule|Sat, Sun|--power-price|0.30|");
    cr_assert_str_eq(COMMAND(installed, PAY, "L", "Sat", "0.3", "90"),
                     "price|--join|L|--power-price|0.3|--watts|90|");
    cr_assert_str_eq(COMMAND(installed, UNINSTALL, "", "nonsense"), "service|uninstall|");
}

Test(setup, only_changes_are_passed_on_so_that_all_else_is_kept)
{
    struct gm_setup older = installed;
    older.installed = GM_SETUP_OLDER;
    cr_assert_str_eq(COMMAND(older, INSTALL, "broker K at A", "Sat", "0.3", "90"),
                     "service|install|");
    cr_assert_str_eq(COMMAND(installed, INSTALL, "broker K at A", "Sun", "", " "),
                     "service|set|--schedule|Sun|--unset|power-price,watts|");
    cr_assert_str_eq(COMMAND(installed, INSTALL, "broker B at C", "Sat", "0.3", "90"),
                     "service|install|--join|broker B at C|--power-price|0.3|");
}

Test(setup, a_mistake_is_named_by_its_field)
{
    cr_assert_not_null(strstr(COMMAND(fresh, INSTALL, " \r\n"), "operator's line"));
    cr_assert_not_null(strstr(COMMAND(fresh, INSTALL, "L", "evenings"), "Hours: "));
    cr_assert_not_null(strstr(COMMAND(fresh, PAY, "L", "", "30 ct"), "Price of a kWh: "));
    cr_assert_not_null(strstr(COMMAND(fresh, PAY, "L", "", "1,500"), "Price of a kWh: "));
    cr_assert_not_null(strstr(COMMAND(fresh, PAY, "L", "", "0,305"), "|0.305|"));
    cr_assert_not_null(strstr(COMMAND(fresh, PAY, "L", "", "", "90"), "Watts"));
}

Test(setup, only_a_higher_version_counts_as_an_upgrade)
{
    const char *own = "gradmill-0.10.2-windows-x86_64\ncommit: a";
    cr_assert_eq(gm_setup_builds_compare(own, own), GM_SETUP_SAME);
    cr_assert_eq(gm_setup_builds_compare(own, "gradmill-0.9.11-windows"), GM_SETUP_OLDER);
    cr_assert_eq(gm_setup_builds_compare(own, "gradmill-0.10.1-windows"), GM_SETUP_OLDER);
    cr_assert_eq(gm_setup_builds_compare(own, ""), GM_SETUP_OLDER);
    cr_assert_eq(gm_setup_builds_compare(own, "gradmill-0.10.2-windows-x86_64\ncommit: b"),
                 GM_SETUP_OTHER);
    cr_assert_eq(gm_setup_builds_compare(own, "gradmill-1.0.0-windows"), GM_SETUP_OTHER);
    cr_assert_eq(gm_setup_builds_compare("", own), GM_SETUP_OTHER);
}

Test(setup, the_bar_follows_the_test_under_load)
{
    struct gm_setup setup = fresh;
    struct gm_form_view view;
    setup.phase = GM_SETUP_RUNS;
    gm_setup_output_read(&setup, "Comparing results under full load for 2", 1000);
    gm_setup_view_make(&setup, 1000, &view);
    cr_assert_eq(view.percent, GM_FORM_UNKNOWN_PROGRESS);
    for (uint64_t now_ms = 2000; now_ms < 9000; now_ms += 1000)
        gm_setup_output_read(&setup, "Comparing results under full load for 2m, so\n", now_ms);
    gm_setup_view_make(&setup, 92000, &view);
    cr_assert_eq(view.percent, 75);
    cr_assert_not_null(strstr(view.status, "30 s"));
    gm_setup_view_make(&setup, 122000, &view);
    cr_assert_eq(view.percent, GM_FORM_UNKNOWN_PROGRESS);
}

Test(setup, the_pay_of_the_whole_machine_stays_in_sight)
{
    struct gm_setup setup = fresh;
    struct gm_form_view view;
    gm_setup_output_read(
        &setup,
        "  cuda:0: 1 per day\n  cuda:1: 2 per day\n  together, 9 TFLOPS: 3 per day\n"
        "    90 W leave 2 per day\nBuyers would see this\nhalf a line per day",
        0);
    gm_setup_view_make(&setup, 0, &view);
    cr_assert_str_eq(view.summary,
                     "At full load, together, 9 TFLOPS: 3 per day\n90 W leave 2 per day\n");
}

Test(setup, one_command_runs_at_a_time_and_the_dialog_stays_until_it_has_ended)
{
    struct gm_setup setup = fresh;
    struct gm_form_view view;
    setup.phase = GM_SETUP_RUNS;
    gm_setup_view_make(&setup, 0, &view);
    cr_assert(view.buttons[GM_SETUP_CLOSE].is_enabled && !view.is_editable);
    setup.is_cancelled = true;
    gm_setup_view_make(&setup, 0, &view);
    for (int i = 0; i < GM_FORM_BUTTONS; i++)
        cr_assert(!view.buttons[i].is_enabled);
    setup.is_cancelled = false;
    setup.phase = GM_SETUP_FAILED;
    gm_setup_view_make(&setup, 0, &view);
    cr_assert(view.buttons[GM_SETUP_INSTALL].is_enabled && view.is_editable &&
              !view.buttons[GM_SETUP_UNINSTALL].is_enabled);
}
