/* A link is one login to an untrusted host, made with the system's `ssh`.

   A master connection reads the user's configuration, so aliases, ports, jump hosts and known hosts
   work as always, but all of its forwardings are cleared. Commands and the one tunnel go through
   the master's socket and read no configuration. No other arrangement works: ClearAllForwardings
   would remove our own tunnel too, and no option takes back a configured SendEnv. */
#ifndef GM_POOL_SSH_LINK_H
#define GM_POOL_SSH_LINK_H

#include "features/pool/ssh/destination.h"
#include "features/pool/ssh/process.h"

enum { GM_SSH_PLACE_CHARS = 1024 };

/* The caller sets `stop`, and zeroes the other fields. Only one thread at a time may use a link. */
struct gm_ssh_link {
    const atomic_bool *stop; /* Setting this flag ends every wait with GM_CANCELLED. */

    struct gm_ssh_destination destination;
    const char *name; /* the host's name in messages to the user */
    /* The next five fields come from the user's ssh configuration, as `ssh -G` prints it. */
    /* The host name, port and proxy identify the machine, whichever user logs in. */
    char address[GM_SSH_PLACE_CHARS];
    char user[GM_SSH_NAME_CHARS];
    bool can_fork; /* The installed ssh has the option ForkAfterAuthentication. */
    bool has_remote_command, has_control_path;
    char *folder, *socket;
    struct gm_ssh_process master;
    char said[GM_ERROR_TEXT_SIZE]; /* the last line that the master ssh process printed */
    uint32_t tunnel_port;          /* the port on the host where the latest tunnel listens */
};

/* Checks a value of --ssh, with the same errors as gm_ssh_destination_parse. */
enum gm_status gm_ssh_name_check(const char *argument, struct gm_error *err) GM_MUST_USE;
/* Returns a value of --ssh that does not depend on the current folder. That is `argument` itself,
   unless it names a key file by a relative path. */
const char *gm_ssh_argument_make_absolute(const char *argument, char out[static GM_SSH_TEXT_CHARS]);

/* Reads ssh's configuration for a value of --ssh, without connecting. Call gm_ssh_link_close
   afterwards, even if this fails. */
enum gm_status gm_ssh_link_open(struct gm_ssh_link *link, const char *argument,
                                struct gm_error *err) GM_MUST_USE;
void gm_ssh_link_close(struct gm_ssh_link *link);

/* Logs in, replacing any earlier login. With `show`, ssh may prompt at the terminal, and its
   messages and the host's banner are passed on. Returns GM_UNTRUSTED if the host's key is unknown
   or has changed, GM_REFUSED if the host accepts none of the user's credentials, and GM_PEER if it
   cannot be reached. */
enum gm_status gm_ssh_login(struct gm_ssh_link *link, gm_ssh_line_fn *show, void *ctx,
                            struct gm_error *err) GM_MUST_USE;
void gm_ssh_logout(struct gm_ssh_link *link);
/* Returns GM_PEER, with the reason that ssh gave, if the connection has ended. */
enum gm_status gm_ssh_link_check(struct gm_ssh_link *link, struct gm_error *err) GM_MUST_USE;

/* Forwards a port on the host's loopback interface to `target`, which is "HOST:PORT" as seen from
   this machine. Returns GM_REFUSED if the port is taken or the server allows no tunnel; the server
   does not say which. */
enum gm_status gm_ssh_forward(struct gm_ssh_link *link, uint32_t port, const char *target,
                              struct gm_error *err) GM_MUST_USE;

/* Starts a command in the host's login shell, and keeps its standard input open. */
enum gm_status gm_ssh_command_start(struct gm_ssh_link *link, const char *command,
                                    struct gm_ssh_process *out, struct gm_error *err) GM_MUST_USE;
/* Writes `input` to the process, and passes each line of its output to `take` until it ends.
   Returns GM_TIMEOUT if it neither ends nor reads input for `patience_ms`. The exit code is left in
   `process->child`. */
enum gm_status gm_ssh_command_finish(struct gm_ssh_link *link, struct gm_ssh_process *process,
                                     struct gm_bytes input, uint64_t patience_ms,
                                     gm_ssh_line_fn *take, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

#endif
