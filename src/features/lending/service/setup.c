#include "features/lending/service/setup.h"

#include "features/lending/service/command.h"
#include "features/lending/service/manager.h"
#include "features/lending/service/programs.h"
#include "features/lending/service/setup_rule.h"
#include "features/lending/service/status.h"
#include "foundations/base/os/child.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/tray.h"

enum { LOOK_MS = 100, OUTPUT_BYTES_MAX = 1 << 20 };

struct dialog {
    struct gm_form *form;
    struct gm_setup setup;
    struct gm_child command;
    struct gm_buf output;
};

static void machine_read(struct gm_setup *setup)
{
    json_t *status = gm_service_status_json();
    setup->installed =
        json_is_true(json_object_get(status, "installed")) ? gm_programs_compare() : GM_SETUP_NONE;
    setup->has_programs = gm_programs_check(NULL) == GM_OK;
    gm_setup_values_read(status, &setup->saved);
    json_decref(status);
}

/* ---- the command behind a button ---- */

static enum gm_status command_start(struct dialog *dialog, enum gm_setup_button button,
                                    struct gm_error *err)
{
    struct gm_names words = {.count = 0};
    struct gm_form_values typed;
    gm_form_values_read(dialog->form, &typed);
    enum gm_status status = gm_setup_words_add(&dialog->setup, button, &typed, &words, err);
    if (status == GM_OK)
        status = gm_programs_spawn(&dialog->command, &words, NULL, err);
    gm_names_fini(&words);
    GM_TRY(status);
    gm_child_input_close(&dialog->command);
    dialog->setup.phase = GM_SETUP_RUNS;
    dialog->setup.job = button;
    dialog->setup.test_ms = dialog->setup.test_start_ms = 0;
    dialog->setup.pay[0] = '\0';
    gm_buf_fini(&dialog->output);
    gm_buf_init(&dialog->output, OUTPUT_BYTES_MAX);
    gm_form_output_show(dialog->form, "");
    return GM_OK;
}

static void command_end(struct dialog *dialog)
{
    const enum gm_setup_phase phase = dialog->command.code == 0    ? GM_SETUP_DONE
                                      : dialog->setup.is_cancelled ? GM_SETUP_READY
                                                                   : GM_SETUP_FAILED;
    dialog->setup.phase = phase;
    dialog->setup.is_cancelled = false;
    machine_read(&dialog->setup);
    if (phase == GM_SETUP_DONE && dialog->setup.job == GM_SETUP_INSTALL)
        gm_form_values_write(dialog->form, &dialog->setup.saved);
}

static void command_follow(struct dialog *dialog)
{
    char piece[4096];
    const size_t count = gm_child_read(&dialog->command, piece, sizeof piece);
    if (count > 0) {
        gm_buf_append(&dialog->output, piece, count);
        const char *text = gm_service_buf_string(&dialog->output);
        gm_setup_output_read(&dialog->setup, text, gm_clock_monotonic_ms());
        gm_form_output_show(dialog->form, text);
    }
    if (dialog->command.output == 0 && !gm_child_runs(&dialog->command))
        command_end(dialog);
}

/* ---- the dialog ---- */

/* Returns whether the dialog stays open. */
static bool button_press(struct dialog *dialog, enum gm_setup_button button)
{
    struct gm_error err;
    dialog->setup.mistake.status = GM_OK;
    if (button == GM_SETUP_CLOSE) {
        if (dialog->setup.phase != GM_SETUP_RUNS)
            return false;
        /* An installation is not killed, since it must first restart a service that it stopped. */
        gm_child_stop(&dialog->command);
        dialog->setup.is_cancelled = true;
    } else if ((button != GM_SETUP_UNINSTALL ||
                gm_form_confirm(dialog->form, "Uninstall Gradmill? Your key stays, and so does "
                                              "the pay that it has earned.")) &&
               command_start(dialog, button, &err) != GM_OK) {
        dialog->setup.mistake = err;
    }
    return true;
}

static void dialog_loop(struct dialog *dialog, int first_button)
{
    for (int button = first_button;; button = gm_form_wait(dialog->form, LOOK_MS)) {
        struct gm_form_view view;
        gm_setup_view_make(&dialog->setup, gm_clock_monotonic_ms(), &view);
        gm_form_show(dialog->form, &view);
        if (button != GM_FORM_NO_BUTTON && view.buttons[button].is_enabled &&
            !button_press(dialog, (enum gm_setup_button)button))
            return;
        if (dialog->setup.phase == GM_SETUP_RUNS)
            command_follow(dialog);
    }
}

enum gm_status gm_setup_run(bool uninstalls, struct gm_error *err)
{
    const struct gm_service_manager *manager = gm_service_manager_find();
    struct dialog dialog = {.form = NULL};
    GM_TRY(gm_programs_check(err));
    machine_read(&dialog.setup);
    /* Whoever has quit the service opens the program to start it again. */
    if (!uninstalls && dialog.setup.installed == GM_SETUP_SAME && !manager->runs())
        GM_TRY(manager->resume(err));
    dialog.form = gm_form_open("Lend this PC with Gradmill", gm_setup_labels);
    if (dialog.form == NULL)
        return GM_OK;
    gm_form_values_write(dialog.form, &dialog.setup.saved);
    gm_buf_init(&dialog.output, OUTPUT_BYTES_MAX);
    dialog_loop(&dialog, uninstalls                                 ? GM_SETUP_UNINSTALL
                         : dialog.setup.installed == GM_SETUP_OLDER ? GM_SETUP_INSTALL
                                                                    : GM_FORM_NO_BUTTON);
    gm_buf_fini(&dialog.output);
    gm_form_close(dialog.form);
    return GM_OK;
}

bool gm_setup_double_click_answer(void)
{
    struct gm_error err;
    if (!gm_form_console_leave())
        return false;
    if (gm_setup_run(false, &err) != GM_OK)
        gm_tray_alert(err.text);
    return true;
}
