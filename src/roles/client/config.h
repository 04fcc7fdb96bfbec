/* What `gradmill join` remembers for a user: gradmill/config.json in $XDG_CONFIG_HOME, which is
   ~/.config by default. */
#ifndef GM_CLIENT_CONFIG_H
#define GM_CLIENT_CONFIG_H

#include "foundations/base/status.h"

enum { GM_CONFIG_TEXT_SIZE = 1024 };

/* Each field holds the value of the command-line option of the same name, or "" if it is not
   set. */
struct gm_config {
    char broker[GM_CONFIG_TEXT_SIZE];
    char broker_key[GM_CONFIG_TEXT_SIZE];
    char key[GM_CONFIG_TEXT_SIZE];
    char proxy[GM_CONFIG_TEXT_SIZE];
};

/* Builds the path of a file in the config folder, such as "config.json". Returns GM_NOT_FOUND if
   there is no home directory. */
enum gm_status gm_config_path(const char *name, char out[static GM_CONFIG_TEXT_SIZE],
                              struct gm_error *err) GM_MUST_USE;
/* Loads the config, which is empty if the file does not exist. Relative paths in the file are
   resolved against its folder. */
enum gm_status gm_config_load(struct gm_config *out, struct gm_error *err) GM_MUST_USE;
/* Only the user can read the file, because a proxy's URL may hold a password. */
enum gm_status gm_config_save(const struct gm_config *config, struct gm_error *err) GM_MUST_USE;

#endif
