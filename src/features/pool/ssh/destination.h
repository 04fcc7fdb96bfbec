/* Parses the value of --ssh, which is either a login or the whole ssh command that a GPU provider
   prints. Such a command is untrusted text, so it never reaches a shell, and only the fields below
   are taken from it. These functions are pure. */
#ifndef GM_POOL_SSH_DESTINATION_H
#define GM_POOL_SSH_DESTINATION_H

#include <stddef.h>

#include "foundations/base/status.h"

enum {
    GM_SSH_NAME_CHARS = 256,
    GM_SSH_TEXT_CHARS = 2048, /* the size limit for a whole value of --ssh */
    GM_SSH_DESTINATION_WORDS = 10,
};

/* A field is empty if the value of --ssh does not give it, and ssh's configuration then decides. */
struct gm_ssh_destination {
    char login[GM_SSH_NAME_CHARS]; /* [USER@]HOST or ssh://[USER@]HOST[:PORT], as ssh takes it */
    char user[GM_SSH_NAME_CHARS], port[GM_SSH_NAME_CHARS];
    char key[GM_SSH_NAME_CHARS], jump[GM_SSH_NAME_CHARS];
    /* The working folder on the host always passes gm_ssh_folder_is_plain. */
    char folder[GM_SSH_NAME_CHARS];
    char name[GM_SSH_NAME_CHARS]; /* the host's name in messages to the user */
    /* The unused parts of an ssh command are kept as printable text, for a message to the user. */
    char ignored[GM_SSH_NAME_CHARS];
};

/* Returns GM_USAGE if a field could be mistaken for an option or for shell code, or if ignoring one
   of the command's options would make it connect to another machine. */
enum gm_status gm_ssh_destination_parse(const char *text, struct gm_ssh_destination *out,
                                        struct gm_error *err) GM_MUST_USE;
/* Writes the final arguments of an ssh command that logs in to the destination, and returns their
   number. */
size_t gm_ssh_destination_argv(const struct gm_ssh_destination *destination,
                               const char *out[static GM_SSH_DESTINATION_WORDS]);
/* Formats the destination as a value of --ssh that parses back to it with nothing ignored, and
   returns `out`. A user can paste the text between single quotes. */
const char *gm_ssh_destination_text(const struct gm_ssh_destination *destination,
                                    char out[static GM_SSH_TEXT_CHARS]);

/* Returns whether a path is absolute, and needs no quotes in any shell. */
bool gm_ssh_folder_is_plain(const char *path);
/* Returns whether `name` is just a host name, perhaps with a user and a port, with nothing that ssh
   could take for an option or a shell for code. */
bool gm_ssh_name_is_plain(const char *name);

#endif
