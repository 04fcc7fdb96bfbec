/* A Windows dialog with text fields, a box for a command's output, a progress bar and buttons. It
   decides nothing, and shows what its caller gives it. Only Windows has these functions, and one
   thread must make all calls. */
#ifndef GM_BASE_OS_FORM_H
#define GM_BASE_OS_FORM_H

enum { GM_FORM_FIELDS = 4, GM_FORM_BUTTONS = 4, GM_FORM_TEXT_SIZE = 2048 };
enum { GM_FORM_NO_BUTTON = -1 };
enum { GM_FORM_NO_PROGRESS = -1, GM_FORM_UNKNOWN_PROGRESS = -2 };

struct gm_form_values {
    char texts[GM_FORM_FIELDS][GM_FORM_TEXT_SIZE];
};

struct gm_form_view {
    char status[GM_FORM_TEXT_SIZE];
    char summary[GM_FORM_TEXT_SIZE]; /* a few lines that stay in sight while the output scrolls */
    int percent; /* This is from 0 to 100, or one of the two constants for progress. */
    bool is_editable;
    /* Enter presses the first button. Escape and the window's own cross press the last. In a text,
       an ampersand marks the letter that presses the button together with Alt. */
    struct {
        const char *text;
        bool is_enabled;
    } buttons[GM_FORM_BUTTONS];
};

struct gm_form;

/* Opens the dialog. The first field has room for a text of several lines. Returns NULL on failure,
   or if this desktop has the dialog already, which then comes to the front. */
struct gm_form *gm_form_open(const char *title, const char *const labels[static GM_FORM_FIELDS]);
void gm_form_close(struct gm_form *form);

void gm_form_show(struct gm_form *form, const struct gm_form_view *view);
/* Replaces the text in the box, and scrolls to its end. */
void gm_form_output_show(struct gm_form *form, const char *text);
void gm_form_values_write(struct gm_form *form, const struct gm_form_values *values);
void gm_form_values_read(struct gm_form *form, struct gm_form_values *out);
/* Serves the window for at most `wait_ms`, and returns the button that was pressed. */
int gm_form_wait(struct gm_form *form, unsigned wait_ms);
/* Asks a question, and returns whether the answer was yes. The default is no. */
bool gm_form_confirm(struct gm_form *form, const char *question);

/* Closes the console if Windows has made it for this process alone, as it does after a double
   click, and returns whether it has. */
bool gm_form_console_leave(void);

#endif
