#include "features/pool/ssh/destination.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define BLANKS       " \t\r\n"
#define URI          "ssh://"

/* These are the option letters of ssh(1): SWITCHES take no value, and VALUED take one. */
static const char SWITCHES[] = "1246AaCfGgKkMNnqsTtVvXxYy", VALUED[] = "BbcDEeFIiJLlmOoPpQRSWw";

/* ---- checking the fields of a destination ---- */

bool gm_ssh_folder_is_plain(const char *path)
{
    return path[0] == '/' && path[strspn(path, ALPHANUMERIC "_.+/-")] == '\0' &&
           strlen(path) < GM_SSH_NAME_CHARS;
}

/* ssh pastes host and user names into the shell command of a ProxyCommand or a jump host, so they
   must have no special characters. */
bool gm_ssh_name_is_plain(const char *name)
{
    return strspn(name, ALPHANUMERIC "_[") > 0 &&
           name[strspn(name, ALPHANUMERIC "._-+=%@:/[]")] == '\0' && strstr(name, "@-") == NULL &&
           strstr(name, "/-") == NULL && strstr(name, "[-") == NULL &&
           strlen(name) < GM_SSH_NAME_CHARS;
}

static bool is_valid_jump_host_list(const char *value)
{
    char hops[GM_SSH_NAME_CHARS];
    (void)snprintf(hops, sizeof hops, "%s", value);
    for (char *rest = hops; rest != NULL;) {
        if (!gm_ssh_name_is_plain(gm_text_cut(&rest, ',')))
            return false;
    }
    return strchr(value, '%') == NULL;
}

/* Returns whether `value` is a safe path for a key file. ssh would expand % and $ in it, and quotes
   and backslashes would need escaping in a value of --ssh. */
static bool is_valid_key_path(const char *value)
{
    char plain[GM_SSH_NAME_CHARS];
    (void)snprintf(plain, sizeof plain, "%s", value);
    gm_plain_text(plain);
    return value[0] != '\0' && strpbrk(value, "%$`'\"\\") == NULL && strcmp(plain, value) == 0;
}

static bool is_port(const char *value)
{
    uint64_t port;
    return gm_text_u64("", value, 1, UINT16_MAX, &port, NULL) == GM_OK;
}

static bool login_has_port(const char *login)
{
    const char *colon = strrchr(login, ':');
    return gm_text_starts_with(login, URI) && is_port(colon + 1);
}

/* Parses a login and its optional folder. In an ssh:// URI the folder is the path; after any other
   login it follows a colon, as it does for scp. */
static enum gm_status login_parse(struct gm_ssh_destination *out, const char *word,
                                  struct gm_error *err)
{
    const bool is_uri = gm_text_starts_with(word, URI);
    const char *end = is_uri ? strchr(word + strlen(URI), '/') : strstr(word, ":/");
    const size_t length = end != NULL ? (size_t)(end - word) : strlen(word);
    const char *folder = end != NULL ? end + !is_uri : "/";
    (void)snprintf(out->login, sizeof out->login, "%.*s", (int)length, word);
    const char *colon = strchr(out->login, ':');
    const bool has_bare_port = !is_uri && colon != NULL && strchr(colon + 1, ':') == NULL;
    if (length >= sizeof out->login || !gm_ssh_name_is_plain(out->login) || has_bare_port ||
        strchr(":@/", out->login[length - 1]) != NULL)
        return gm_error_set(err, GM_USAGE,
                            "expected [USER@]HOST, ssh://[USER@]HOST:PORT, an alias, or a whole "
                            "ssh command in quotes");
    if (!gm_ssh_folder_is_plain(folder))
        return gm_error_set(err, GM_USAGE, "a folder may have only letters, digits and _.+/-");
    size_t folder_length = strlen(folder);
    while (folder_length > 0 && folder[folder_length - 1] == '/')
        folder_length--;
    (void)snprintf(out->folder, sizeof out->folder, "%.*s", (int)folder_length, folder);
    return GM_OK;
}

/* ---- parsing a whole ssh command ---- */

struct command {
    const char *rest;
    char word[GM_SSH_TEXT_CHARS];
    bool has_word;
    struct gm_ssh_destination *out;
};

static void ignored_option_note(struct command *command, const char *option, const char *value)
{
    char *ignored = command->out->ignored;
    gm_text_append(ignored, GM_SSH_NAME_CHARS, "%s%s%s%s", ignored[0] != '\0' ? " " : "", option,
                   value[0] != '\0' ? " " : "", value);
    gm_plain_text(ignored);
}

/* Reads the next word with a shell's quotes and escapes, but expands nothing. */
static enum gm_status word_next(struct command *command, struct gm_error *err)
{
    const char *at = command->rest + strspn(command->rest, BLANKS);
    size_t length = 0;
    char quote = '\0';
    while (gm_text_starts_with(at, "\\\n"))
        at += 1 + strspn(at + 1, BLANKS);
    command->has_word = *at != '\0';
    for (; *at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL); at++) {
        if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '\'' || *at == '"'))
            quote = *at;
        else if (quote == '\0' && strchr(";&|<>()`", *at) != NULL)
            return gm_error_set(err, GM_USAGE, "expected one ssh command, without a shell's %c",
                                *at);
        else if (quote != '\'' && gm_text_starts_with(at, "\\\n"))
            at++;
        else if (*at == '\\' && at[1] != '\0' &&
                 (quote == '\0' || (quote == '"' && strchr("\"\\$`", at[1]) != NULL)))
            command->word[length++] = *++at;
        else
            command->word[length++] = *at;
    }
    command->word[length] = '\0';
    command->rest = at;
    return quote == '\0' ? GM_OK : gm_error_set(err, GM_USAGE, "a quote is not closed");
}

/* Stores the value of -p, -l, -i or -J, and notes any other option as ignored. As in ssh, the first
   value of a field wins, and the login may have given it already. */
static enum gm_status option_value_store(struct command *command, char letter, const char *value,
                                         struct gm_error *err)
{
    struct gm_ssh_destination *out = command->out;
    const char option[] = {'-', letter, '\0'};
    const char *below_home =
        letter == 'i' && gm_text_starts_with(value, "$HOME/") ? strchr(value, '/') : NULL;
    const struct {
        char letter, *field;
        bool (*is_valid)(const char *);
        bool is_given;
    } fields[] = {{'p', out->port, is_port, login_has_port(out->login)},
                  {'l', out->user, gm_ssh_name_is_plain, strchr(out->login, '@') != NULL},
                  {'i', out->key, is_valid_key_path, false},
                  {'J', out->jump, is_valid_jump_host_list, false}};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (fields[i].letter != letter || fields[i].is_given || fields[i].field[0] != '\0')
            continue;
        gm_text_append(fields[i].field, GM_SSH_NAME_CHARS, "%s%s", below_home != NULL ? "~" : "",
                       below_home != NULL ? below_home : value);
        return strlen(value) < GM_SSH_NAME_CHARS && fields[i].is_valid(fields[i].field)
                   ? GM_OK
                   : gm_error_set(err, GM_USAGE, "%s cannot be \"%.100s\"", option, value);
    }
    ignored_option_note(command, option, value);
    return GM_OK;
}

/* Parses one option with its value. -o Port, User, IdentityFile and ProxyJump are other spellings
   of -p, -l, -i and -J. */
static enum gm_status valued_option_parse(struct command *command, char letter, const char *value,
                                          struct gm_error *err)
{
    static const char *const settings[] = {"port", "user", "identityfile", "proxyjump"};
    const char *setting = value + strspn(value, BLANKS);
    const size_t length = strcspn(setting, BLANKS "=");
    char name[GM_SSH_NAME_CHARS] = "";
    for (size_t i = 0; letter == 'o' && i < length && i + 1 < sizeof name; i++)
        name[i] = (char)tolower((unsigned char)setting[i]);
    if (letter == 'F' || strcmp(name, "proxycommand") == 0 || strcmp(name, "hostname") == 0)
        return gm_error_set(err, GM_USAGE,
                            "-%c %.*s is not taken from a command, which could lead elsewhere "
                            "without it: put it into ~/.ssh/config, or name a jump host with -J",
                            letter, (int)length, setting);
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (strcmp(name, settings[i]) == 0)
            return option_value_store(command, "pliJ"[i],
                                      setting + length + strspn(setting + length, BLANKS "="), err);
    }
    return option_value_store(command, letter, value, err);
}

/* Parses the current word as one or more short options, such as -p, -p22 or -NfL. */
static enum gm_status short_options_parse(struct command *command, struct gm_error *err)
{
    const char *at = command->word + 1;
    for (; *at != '\0' && strchr(SWITCHES, *at) != NULL; at++)
        ignored_option_note(command, (const char[]){'-', *at, '\0'}, "");
    const char letter = *at;
    if (letter == '\0')
        return GM_OK;
    if (strchr(VALUED, letter) == NULL)
        return gm_error_set(err, GM_USAGE, "ssh has no option %.100s", command->word);
    if (at[1] != '\0')
        return valued_option_parse(command, letter, at + 1, err);
    GM_TRY(word_next(command, err));
    return command->has_word ? valued_option_parse(command, letter, command->word, err)
                             : gm_error_set(err, GM_USAGE, "-%c lacks its value", letter);
}

/* Parses the arguments of an ssh command. Options may come before and after the login. The first
   other word after the login begins a remote command, which is ignored. */
static enum gm_status ssh_command_parse(struct command *command, struct gm_error *err)
{
    const char *word = command->word, *login = command->out->login;
    for (bool takes_options = true;;) {
        GM_TRY(word_next(command, err));
        if (!command->has_word)
            return login[0] != '\0' ? GM_OK : login_parse(command->out, "", err);
        if (takes_options && strcmp(word, "--") == 0) {
            takes_options = false;
        } else if (takes_options && word[0] == '-') {
            GM_TRY(short_options_parse(command, err));
        } else if (login[0] == '\0') {
            GM_TRY(login_parse(command->out, word, err));
        } else {
            takes_options = false;
            ignored_option_note(command, word, "");
        }
    }
}

enum gm_status gm_ssh_destination_parse(const char *text, struct gm_ssh_destination *out,
                                        struct gm_error *err)
{
    /* Text copied from a web page may include the shell's "$" prompt. */
    const char *start = text + strspn(text, BLANKS "$");
    const bool is_command = gm_text_starts_with(start, "ssh ") && strlen(text) < GM_SSH_TEXT_CHARS;
    struct command command = {.rest = is_command ? start + strlen("ssh ") : NULL, .out = out};
    *out = (struct gm_ssh_destination){.login = ""};
    if ((is_command ? ssh_command_parse(&command, err) : login_parse(out, text, err)) != GM_OK) {
        (void)gm_error_at(err, GM_USAGE, "--ssh \"%.100s\"", text);
        if (err != NULL)
            gm_plain_text(err->text);
        return GM_USAGE;
    }
    const bool adds_user = out->user[0] != '\0' && strpbrk(out->login, "@/") == NULL;
    gm_text_append(out->name, sizeof out->name, "%s%s%s%s%s", adds_user ? out->user : "",
                   adds_user ? "@" : "", out->login, out->port[0] != '\0' ? ":" : "", out->port);
    return GM_OK;
}

/* ---- formatting a destination ---- */

size_t gm_ssh_destination_argv(const struct gm_ssh_destination *destination,
                               const char *out[static GM_SSH_DESTINATION_WORDS])
{
    const char *const options[][2] = {{"-p", destination->port},
                                      {"-l", destination->user},
                                      {"-i", destination->key},
                                      {"-J", destination->jump}};
    size_t count = 0;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (options[i][1][0] == '\0')
            continue;
        out[count++] = options[i][0];
        out[count++] = options[i][1];
    }
    out[count++] = "--";
    out[count++] = destination->login;
    return count;
}

const char *gm_ssh_destination_text(const struct gm_ssh_destination *destination,
                                    char out[static GM_SSH_TEXT_CHARS])
{
    const char *words[GM_SSH_DESTINATION_WORDS];
    const size_t count = gm_ssh_destination_argv(destination, words) - 2;
    const bool has_colon =
        destination->folder[0] != '\0' && !gm_text_starts_with(destination->login, URI);
    (void)snprintf(out, GM_SSH_TEXT_CHARS, "%s", count > 0 ? "ssh " : "");
    for (size_t i = 0; i < count; i++) {
        const char *quote = strpbrk(words[i], " ;&|<>()") != NULL ? "\"" : "";
        gm_text_append(out, GM_SSH_TEXT_CHARS, "%s%s%s ", quote, words[i], quote);
    }
    gm_text_append(out, GM_SSH_TEXT_CHARS, "%s%s%s", destination->login, has_colon ? ":" : "",
                   destination->folder);
    return out;
}
