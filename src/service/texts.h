/* The texts that a service is made of, as pure functions. Each appends to a buffer, whose status
   tells how it went. Values must be UTF-8 without control characters (gm_service_is_plain). */
#ifndef GM_SERVICE_TEXTS_H
#define GM_SERVICE_TEXTS_H

#include <stdbool.h>

#include "base/bytes.h"
#include "base/names.h"

bool gm_service_is_plain(const char *text);

/* Appends a word in such a way that a shell, and systemd in $OPTIONS, read it back unchanged. */
void gm_service_shell_word(struct gm_buf *out, const char *word);
void gm_service_options_word(struct gm_buf *out, const char *word);
/* Appends the words of $OPTIONS to a list, as systemd would split them. */
enum gm_status gm_service_options_split(const char *options, struct gm_names *words) GM_MUST_USE;

/* worker.env holds lines of NAME=VALUE, which both systemd and a shell can read. This copies the
   last value of `name`, and returns false if it has none, or one that is empty or too long. */
bool gm_service_env_get(const char *env, const char *name, char *out, size_t size_bytes);
/* Copies the next name that is assigned in *rest, and moves on. It returns false at the end. */
bool gm_service_env_name_next(const char **rest, char *out, size_t size_bytes);
/* Appends `env` with another value for `name`, or with none if that is NULL. All else is kept,
   since the owner may have written it. */
void gm_service_env_set(struct gm_buf *out, const char *env, const char *name, const char *value);

struct gm_service_unit {
    const char *program;
    const char *env_path;
    const char *working_folder; /* It may be NULL. */
    const char *needs;          /* This is the value of GM_SERVICE_NEEDS (service/access.h). */
};
void gm_service_unit_text(struct gm_buf *out, const struct gm_service_unit *unit);
/* The XDG autostart entry that runs `gradmill service desktop`. */
void gm_service_autostart_text(struct gm_buf *out, const char *program);
/* The definition of the task that starts `program` when the user logs on to Windows. `user` is a
   security identifier, and `working_folder` may be NULL. */
void gm_service_task_text(struct gm_buf *out, const char *user, const char *program,
                          const char *working_folder);
/* The rule that lets a user without a session block sleep. With `pkla`, it has the form that polkit
   reads up to version 0.105, which is that of Ubuntu 22.04. */
void gm_service_polkit_text(struct gm_buf *out, const char *user, bool pkla);

#endif
