/* Runs the subcommands ("verbs") of host.sh, the script that looks after a worker on an SSH host.
   The script is stored in a folder on that host. It answers in lines of "gradmill: NAME VALUE",
   because a login shell may print anything before it runs. Its command line holds only words of our
   own; everything else is sent to its standard input. */
#ifndef GM_POOL_SSH_REMOTE_H
#define GM_POOL_SSH_REMOTE_H

#include "features/pool/ssh/link.h"

/* relative to the host's home folder, or to gm_remote's `folder` if that is set */
#define GM_REMOTE_ROOT ".cache/gradmill/ssh"
/* Only these characters may appear in an argument of a remote command. */
#define GM_REMOTE_PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.+/-"

enum { GM_REMOTE_ID_BYTES = 8, GM_REMOTE_ID_CHARS = 2 * GM_REMOTE_ID_BYTES + 1 };
enum { GM_REMOTE_FOLDER_CHARS = 256, GM_REMOTE_VARIABLES_CHARS = 4096 };
enum { GM_REMOTE_ROOT_CHARS = GM_REMOTE_FOLDER_CHARS + 32 };

extern const struct gm_bytes gm_remote_script;
/* The version is the script's hash, which is also on the script's last line. */
extern const char gm_remote_script_version[];

struct gm_remote {
    struct gm_ssh_link link;
    /* These hex digits name this host's own folder, since several hosts may share a home folder. */
    char id[GM_REMOTE_ID_CHARS];
    /* Unless it is empty, this folder is used instead of the home folder for working files,
       programs and the Hugging Face cache. It may have any character but a line break. A relative
       path starts at the home folder. */
    char folder[GM_REMOTE_FOLDER_CHARS];
    /* Every subcommand of the script, and the worker, gets these environment variables. Each is a
       line of NAME=VALUE that ends with a line break. */
    char variables[GM_REMOTE_VARIABLES_CHARS];
};

/* Writes the parent of the script's folder to `out`, as a path for the host's shell, and returns
   `out`. */
const char *gm_remote_root(const struct gm_remote *remote, char out[static GM_REMOTE_ROOT_CHARS]);

/* A reader receives each "NAME VALUE" answer of the remote script. The value is untrusted text from
   the host. */
struct gm_remote_reader {
    void (*take)(void *ctx, const char *name, const char *value); /* may be NULL */
    void *ctx;
    bool has_begun;                /* The remote shell has started to run our command. */
    bool done;                     /* The script has reported success. */
    char last[GM_ERROR_TEXT_SIZE]; /* the last line of output that was not a "gradmill:" answer */
};

/* Parses one line of the script's output for the gm_remote_reader that `ctx` points to. */
gm_ssh_line_fn gm_remote_output_line_parse;

/* Runs the script's subcommand `greet`, after creating its folder and uploading it if need be. Call
   this before any other subcommand. Returns GM_UNSUPPORTED if the login does not run commands. */
enum gm_status gm_remote_greet(struct gm_remote *remote, struct gm_remote_reader *reader,
                               struct gm_error *err) GM_MUST_USE;
/* Runs a subcommand of the script, given with its arguments in `words`. If the script fails,
   returns GM_UNAVAILABLE with the script's reason. */
enum gm_status gm_remote_run(struct gm_remote *remote, const char *words, struct gm_bytes input,
                             struct gm_remote_reader *reader, struct gm_error *err) GM_MUST_USE;
/* Starts a subcommand of the script that keeps running for as long as its input is open. */
enum gm_status gm_remote_start(struct gm_remote *remote, const char *words,
                               struct gm_ssh_process *out, struct gm_error *err) GM_MUST_USE;

#endif
