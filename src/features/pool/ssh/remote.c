#include "features/pool/ssh/remote.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "networking/message/protocol.h"

enum {
    COMMAND_CHARS = 1024 + 4 * GM_REMOTE_FOLDER_CHARS,
    CODE_CHARS = 512,
    NAME_CHARS = 32,
    PATIENCE_MS = 180000, /* an OpenCL driver may compile the start-up test for minutes */
};

void gm_remote_output_line_parse(void *ctx, const char *line)
{
    static const char mark[] = "gradmill: ";
    struct gm_remote_reader *reader = ctx;
    char name[NAME_CHARS];
    if (strncmp(line, mark, strlen(mark)) != 0) {
        (void)snprintf(reader->last, sizeof reader->last, "%s", line);
        return;
    }
    line += strlen(mark);
    const size_t length = strcspn(line, " ");
    (void)snprintf(name, sizeof name, "%.*s", (int)length, line);
    if (strcmp(name, "done") == 0)
        reader->done = true;
    else if (strcmp(name, "begun") == 0) {
        reader->has_begun = true;
        /* Any earlier line came from the login shell, not from our script. */
        reader->last[0] = '\0';
    } else if (reader->take != NULL)
        reader->take(reader->ctx, name, line + length + (line[length] == ' '));
}

/* Runs the shell code `code` on the host in sh, with $f set to the script's folder. The command is
   in single quotes, which mean the same in sh, fish and csh, any of which may be the login shell.
   The folder is spelled in octal escapes, so that none of these shells sees its characters. The
   first echo ends any unfinished line that the login has printed. */
static enum gm_status shell_code_start(struct gm_remote *remote, const char *code,
                                       struct gm_ssh_process *out, struct gm_error *err)
{
    char command[COMMAND_CHARS] =
        "sh -c 'echo; echo gradmill: begun; cd && umask 077 || exit; p=$(printf \"";
    if (remote->folder[0] != '/')
        gm_text_append(command, sizeof command, remote->folder[0] == '\0' ? "." : "./");
    for (const char *c = remote->folder; *c != '\0'; c++)
        gm_text_append(command, sizeof command, "\\%03o", (unsigned char)*c);
    gm_text_append(
        command, sizeof command,
        "\"); export GRADMILL_SSH_PLACE=\"$p\" GRADMILL_SSH_PROTOCOL=%u; f=$p/" GM_REMOTE_ROOT
        "/%s; ",
        (unsigned)gm_protocol, remote->id);
    /* Earlier releases ignored XDG_CACHE_HOME, so a folder that exists in ~/.cache is still
       used. */
    if (remote->folder[0] == '\0')
        gm_text_append(command, sizeof command,
                       "[ -d $f ] || f=${XDG_CACHE_HOME:-.cache}/gradmill/ssh/%s; ", remote->id);
    gm_text_append(command, sizeof command, "%s'", code);
    assert(strlen(command) + 1 < sizeof command);
    return gm_ssh_command_start(&remote->link, command, out, err);
}

/* Feeds a remote command its input and waits for it. Returns GM_OK if the command has ended by
   itself, even with a failure; `reader->done` tells whether it succeeded. */
static enum gm_status shell_code_finish(struct gm_remote *remote, struct gm_ssh_process *process,
                                        struct gm_bytes input, struct gm_remote_reader *reader,
                                        struct gm_error *err)
{
    reader->has_begun = reader->done = false;
    reader->last[0] = '\0';
    GM_TRY(gm_ssh_command_finish(&remote->link, process, input, PATIENCE_MS,
                                 gm_remote_output_line_parse, reader, err));
    if (reader->done)
        return GM_OK;
    GM_TRY(gm_ssh_link_check(&remote->link, err));
    /* ssh exits with 255 when it fails itself, rather than the remote command. */
    if (process->child.code == 255)
        return gm_error_set(err, GM_PEER, "%s",
                            reader->last[0] != '\0' ? reader->last : "the connection is lost");
    return GM_OK;
}

static enum gm_status shell_code_run(struct gm_remote *remote, const char *code,
                                     struct gm_bytes input, struct gm_remote_reader *reader,
                                     struct gm_error *err)
{
    struct gm_ssh_process process = {.is_open = false};
    GM_TRY(shell_code_start(remote, code, &process, err));
    return shell_code_finish(remote, &process, input, reader, err);
}

const char *gm_remote_root(const struct gm_remote *remote, char out[static GM_REMOTE_ROOT_CHARS])
{
    (void)snprintf(out, GM_REMOTE_ROOT_CHARS, "%s/%s",
                   remote->folder[0] != '\0' ? remote->folder : "${XDG_CACHE_HOME:-~/.cache}",
                   remote->folder[0] != '\0' ? GM_REMOTE_ROOT : "gradmill/ssh");
    return out;
}

static const char *last_output_line(const struct gm_remote_reader *reader)
{
    return reader->last[0] != '\0' ? reader->last : "the command has ended without a word";
}

static enum gm_status greeting_status(const struct gm_remote *remote,
                                      const struct gm_remote_reader *reader, struct gm_error *err)
{
    char root[GM_REMOTE_ROOT_CHARS];
    (void)gm_remote_root(remote, root);
    if (reader->done)
        return GM_OK;
    if (!reader->has_begun)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "this login does not run the command that it is given, so it cannot "
                            "copy a file (%.200s). `ssh HOST echo ok` must print ok, which a "
                            "proxied login or a start-up file that starts another shell prevents",
                            last_output_line(reader));
    if (strstr(reader->last, "No space left") != NULL ||
        strstr(reader->last, "quota exceeded") != NULL)
        return gm_error_set(err, GM_NO_SPACE, "the disk of %s is full", root);
    return gm_error_set(err, GM_UNSUPPORTED, "a script cannot be stored and run in %s: %.200s",
                        root, last_output_line(reader));
}

/* The first command has no input, because a login whose start-up file starts another shell would
   run that input as commands. */
enum gm_status gm_remote_greet(struct gm_remote *remote, struct gm_remote_reader *reader,
                               struct gm_error *err)
{
    char code[CODE_CHARS];
    (void)snprintf(code, sizeof code, "grep -qs %s \"$f/host.sh\" && exec sh \"$f/host.sh\" greet",
                   gm_remote_script_version);
    GM_TRY(shell_code_run(remote, code, (struct gm_bytes){0}, reader, err));
    if (reader->has_begun && !reader->done && reader->last[0] == '\0')
        GM_TRY(shell_code_run(
            remote,
            "mkdir -p \"$f\" && cat >\"$f/new.sh\" && mv \"$f/new.sh\" \"$f/host.sh\" "
            "&& exec sh \"$f/host.sh\" greet",
            gm_remote_script, reader, err));
    return greeting_status(remote, reader, err);
}

enum gm_status gm_remote_start(struct gm_remote *remote, const char *words,
                               struct gm_ssh_process *out, struct gm_error *err)
{
    char code[CODE_CHARS], lines[GM_REMOTE_VARIABLES_CHARS + 1];
    assert(strspn(words, GM_REMOTE_PLAIN " ") == strlen(words));
    (void)snprintf(code, sizeof code, "exec sh \"$f/host.sh\" %s", words);
    (void)snprintf(lines, sizeof lines, "%s\n", remote->variables);
    GM_TRY(shell_code_start(remote, code, out, err));
    /* The write's result is ignored: a new pipe has room for the variables, and a process that has
       ended is noticed later. */
    (void)!gm_child_write(&out->child, (struct gm_bytes){(const uint8_t *)lines, strlen(lines)});
    return GM_OK;
}

enum gm_status gm_remote_run(struct gm_remote *remote, const char *words, struct gm_bytes input,
                             struct gm_remote_reader *reader, struct gm_error *err)
{
    struct gm_ssh_process process = {.is_open = false};
    GM_TRY(gm_remote_start(remote, words, &process, err));
    GM_TRY(shell_code_finish(remote, &process, input, reader, err));
    return reader->done ? GM_OK : gm_error_set(err, GM_UNAVAILABLE, "%s", last_output_line(reader));
}
