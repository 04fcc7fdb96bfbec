/* Decides what the Windows dialog shows, and which command a button runs. The dialog does all its
   work through the verbs of gradmill.exe, so it can do nothing that a terminal could not. All
   functions are pure. */
#ifndef GM_LENDING_SERVICE_SETUP_RULE_H
#define GM_LENDING_SERVICE_SETUP_RULE_H

#include <jansson.h>
#include <stdint.h>

#include "foundations/base/names.h"
#include "foundations/base/os/form.h"

enum gm_setup_field { GM_SETUP_LINE, GM_SETUP_HOURS, GM_SETUP_POWER_PRICE, GM_SETUP_WATTS };
enum gm_setup_button { GM_SETUP_INSTALL, GM_SETUP_PAY, GM_SETUP_UNINSTALL, GM_SETUP_CLOSE };

/* This says which release is installed, compared with the one that shows the dialog. */
enum gm_setup_installed {
    GM_SETUP_NONE,
    GM_SETUP_SAME,
    GM_SETUP_OLDER,
    GM_SETUP_OTHER, /* It is newer, or another build of this version. */
};

enum gm_setup_phase { GM_SETUP_READY, GM_SETUP_RUNS, GM_SETUP_DONE, GM_SETUP_FAILED };

/* The initial state is all zeros. */
struct gm_setup {
    enum gm_setup_installed installed;
    bool has_programs;           /* An uninstallation may remove the dialog's own programs. */
    struct gm_form_values saved; /* the service's present settings */
    enum gm_setup_phase phase;
    enum gm_setup_button job;        /* This button has started the last command. */
    bool is_cancelled;               /* The running command was asked to stop. */
    struct gm_error mistake;         /* what is wrong with the fields, if anything */
    char pay[GM_FORM_TEXT_SIZE];     /* what the last command has said of the pay */
    uint64_t test_start_ms, test_ms; /* Both are 0 until the test under load has begun. */
};

extern const char *const gm_setup_labels[GM_FORM_FIELDS];

/* Compares two texts of BUILD.txt. One that names no version counts as the oldest. */
enum gm_setup_installed gm_setup_builds_compare(const char *own, const char *installed);
/* Finds the fields' values in the object of `gradmill service status`. */
void gm_setup_values_read(const json_t *status, struct gm_form_values *out);

/* Appends the arguments of gradmill.exe for a button other than GM_SETUP_CLOSE. Returns GM_USAGE,
   with a message that names the field, if something typed is wrong. */
enum gm_status gm_setup_words_add(const struct gm_setup *setup, enum gm_setup_button button,
                                  const struct gm_form_values *typed, struct gm_names *words,
                                  struct gm_error *err) GM_MUST_USE;
/* Looks for the pay, and for the start of the test under load, in all that the command has printed
 * so far. */
void gm_setup_output_read(struct gm_setup *setup, const char *output, uint64_t now_ms);
void gm_setup_view_make(const struct gm_setup *setup, uint64_t now_ms, struct gm_form_view *out);

#endif
