/* These pure functions build and parse a service's configuration files. Each writer appends to a
   buffer, whose status reports any failure. Values must be UTF-8 without control characters
   (gm_service_text_is_printable). */
#ifndef GM_LENDING_SERVICE_TEXTS_H
#define GM_LENDING_SERVICE_TEXTS_H

#include "foundations/base/bytes.h"
#include "foundations/base/names.h"

bool gm_service_text_is_printable(const char *text);

/* These quote a word so that it is read back unchanged: the first by a shell, and the second by
   systemd in $OPTIONS. */
void gm_service_shell_quoted_append(struct gm_buf *out, const char *word);
void gm_service_option_quoted_append(struct gm_buf *out, const char *word);
/* Appends the words of $OPTIONS to a list, as systemd would split them. */
enum gm_status gm_service_options_split(const char *options, struct gm_names *words) GM_MUST_USE;

/* worker.env holds lines of NAME=VALUE, which both systemd and a shell can read. This copies the
   last value of `name` in such a text, and returns false if it is missing, empty or too long. */
bool gm_service_env_get(const char *env, const char *name, char *out, size_t size_bytes);
/* Copies the name of the next assignment in *rest, and advances *rest. Returns false at the end. */
bool gm_service_env_name_next(const char **rest, char *out, size_t size_bytes);
/* Appends a copy of `env` in which `name` has the new value, or is removed if `value` is NULL.
   Everything else is kept, since the owner may have written it. */
void gm_service_env_set(struct gm_buf *out, const char *env, const char *name, const char *value);

struct gm_service_unit {
    const char *program;
    const char *env_path;
    const char *working_folder; /* may be NULL */
    const char *needs; /* This is the value of GM_SERVICE_NEEDS (lending/service/access.h). */
};
void gm_service_unit_text(struct gm_buf *out, const struct gm_service_unit *unit);
/* Appends the XDG autostart entry that runs `gradmill service desktop`. */
void gm_service_autostart_text(struct gm_buf *out, const char *program);
/* Appends the XML of the Windows scheduled task that starts `program` when the user logs on. `user`
   is a security identifier (SID), and `working_folder` may be NULL. */
void gm_service_task_text(struct gm_buf *out, const char *user, const char *program,
                          const char *working_folder);
/* Appends the polkit rule that lets a user without a session block sleep. With `pkla`, it has the
   format that polkit reads up to version 0.105, as on Ubuntu 22.04. */
void gm_service_polkit_text(struct gm_buf *out, const char *user, bool pkla);

#endif
