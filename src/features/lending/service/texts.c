#include "features/lending/service/texts.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/buf_print.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"

bool gm_service_text_is_printable(const char *text)
{
    char copy[GM_PATH_MAX];
    gm_plain_copy(copy, sizeof copy, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
    return strcmp(copy, text) == 0;
}

/* ---- quoting ---- */

/* Appends `text`, putting `escape` before each character that is in `escaped`, and writing twice
   each character that is in `doubled`. */
static void escaped_append(struct gm_buf *out, const char *text, const char *escaped,
                           const char *escape, const char *doubled)
{
    for (; *text != '\0'; text++) {
        if (strchr(escaped, *text) != NULL)
            gm_buf_print(out, "%s", escape);
        if (strchr(doubled, *text) != NULL)
            gm_buf_append(out, text, 1);
        gm_buf_append(out, text, 1);
    }
}

static void quoted_append(struct gm_buf *out, const char *text, const char *escaped,
                          const char *escape, const char *doubled)
{
    gm_buf_print(out, "\"");
    escaped_append(out, text, escaped, escape, doubled);
    gm_buf_print(out, "\"");
}

static bool needs_no_quoting(const char *word)
{
    static const char safe[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/=+@";
    return word[0] != '\0' && word[strspn(word, safe)] == '\0';
}

/* Quotes an argument for cmd.exe, which knows only double quotes. A Windows program reads two
   quotes as one and halves the backslashes before a quote, so both are doubled here. */
static void windows_word_append(struct gm_buf *out, const char *word)
{
    gm_buf_print(out, "\"");
    for (; *word != '\0'; word++) {
        const char next = word[strspn(word, "\\")];
        gm_buf_append(out, word, 1);
        gm_buf_append(out, word, next == '"' || next == '\0');
    }
    gm_buf_print(out, "\"");
}

void gm_service_shell_quoted_append(struct gm_buf *out, const char *word)
{
    if (!needs_no_quoting(word) && gm_system_is_windows()) {
        windows_word_append(out, word);
        return;
    }
    const char *quote = needs_no_quoting(word) ? "" : "'";
    gm_buf_print(out, "%s", quote);
    escaped_append(out, word, "'", "'\\'", "");
    gm_buf_print(out, "%s", quote);
}

void gm_service_option_quoted_append(struct gm_buf *out, const char *word)
{
    if (needs_no_quoting(word))
        gm_buf_print(out, "%s", word);
    else
        quoted_append(out, word, "\"\\", "\\", "");
}

enum gm_status gm_service_options_split(const char *options, struct gm_names *words)
{
    enum gm_status status = GM_OK;
    for (const char *at = options; status == GM_OK && *(at += strspn(at, " \t")) != '\0';) {
        struct gm_buf word;
        gm_buf_init(&word, strlen(at) + 1);
        for (char quote = '\0'; *at != '\0' && (quote != '\0' || strchr(" \t", *at) == NULL);
             at++) {
            if (quote != '\0' ? *at == quote : *at == '"' || *at == '\'') {
                quote = (char)(quote != '\0' ? '\0' : *at);
                continue;
            }
            /* A backslash escapes only a quote, a backslash or a space. Any other backslash is kept
               as part of a Windows path. */
            at += *at == '\\' && at[1] != '\0' && strchr("\"'\\ ", at[1]) != NULL;
            gm_buf_append(&word, at, 1);
        }
        gm_buf_append(&word, "", 1);
        status = word.status == GM_OK ? gm_names_add(words, (const char *)word.data) : word.status;
        gm_buf_fini(&word);
    }
    return status;
}

/* ---- worker.env ---- */

/* Reads a value as systemd does, and returns the start of the next line. Quotation marks count only
   where the value begins or a quoted part has just ended. *length is the value's full length, which
   may exceed size_bytes. */
static const char *value_scan(const char *at, char *out, size_t size_bytes, size_t *length)
{
    char quote = '\0';
    bool bare = false;
    for (*length = 0; *at != '\0' && (quote != '\0' || *at != '\n'); at++) {
        if (quote != '\0' ? *at == quote : !bare && (*at == '"' || *at == '\'')) {
            quote = (char)(quote != '\0' ? '\0' : *at);
            continue;
        }
        if (quote == '\0' && !bare && (*at == ' ' || *at == '\t'))
            continue;
        bare = quote == '\0';
        if (*at == '\\' && at[1] != '\0' &&
            (bare || (quote == '"' && strchr("\"\\`$\n", at[1]) != NULL)) && *++at == '\n')
            continue;
        if (*length < size_bytes)
            out[*length] = *at;
        ++*length;
    }
    return at + (*at == '\n');
}

/* Returns the start of the line after the one at `at`. If the line assigns the variable `name`,
 *value points to the assigned value; otherwise it is NULL. */
static const char *line_scan(const char *at, const char *name, const char **value)
{
    size_t length;
    at += strspn(at, " \t");
    const char *end = at + strcspn(at, *at == '#' || *at == ';' ? "\n" : "=\n");
    *value = NULL;
    if (*end != '=')
        return end + (*end == '\n');
    if (strcspn(at, "= \t") == strlen(name) && strncmp(at, name, strlen(name)) == 0)
        *value = end + 1;
    return value_scan(end + 1, NULL, 0, &length);
}

bool gm_service_env_get(const char *env, const char *name, char *out, size_t size_bytes)
{
    size_t length = 0;
    while (*env != '\0') {
        const char *value;
        env = line_scan(env, name, &value);
        if (value != NULL)
            (void)value_scan(value, out, size_bytes, &length);
    }
    out[length < size_bytes ? length : 0] = '\0';
    return out[0] != '\0';
}

bool gm_service_env_name_next(const char **rest, char *out, size_t size_bytes)
{
    while (**rest != '\0') {
        const char *value, *name = *rest + strspn(*rest, " \t");
        (void)snprintf(out, size_bytes, "%.*s", (int)strcspn(name, "= \t\n"), name);
        *rest = line_scan(*rest, out, &value);
        if (value != NULL && out[0] != '\0')
            return true;
    }
    return false;
}

static void assignment_append(struct gm_buf *out, const char *name, const char *value)
{
    if (value == NULL)
        return;
    gm_buf_print(out, "%s=", name);
    quoted_append(out, value, "\"\\`$", "\\", "");
    gm_buf_print(out, "\n");
}

void gm_service_env_set(struct gm_buf *out, const char *env, const char *name, const char *value)
{
    while (*env != '\0') {
        const char *old, *next = line_scan(env, name, &old);
        if (old == NULL) {
            gm_buf_print(out, "%.*s%s", (int)(next - env), env, next[-1] == '\n' ? "" : "\n");
        } else {
            assignment_append(out, name, value);
            value = NULL;
        }
        env = next;
    }
    assignment_append(out, name, value);
}

/* ---- the service's configuration files ---- */

/* The unit has no sandbox, because CUDA loads its kernel module through a setuid program, and a
   user's manager cannot do that beforehand as the package's gradmill-gpu.service does. */
void gm_service_unit_text(struct gm_buf *out, const struct gm_service_unit *unit)
{
    gm_buf_print(out,
                 "# gradmill service install writes this file.\n"
                 "[Unit]\n"
                 "Description=Gradmill worker, which lends this machine while nobody needs it\n"
                 "\n"
                 "[Service]\n"
                 "Type=notify\n"
                 "EnvironmentFile=");
    escaped_append(out, unit->env_path, "*?[\\", "\\", "%");
    gm_buf_print(out, "\nEnvironment=\"GM_SERVICE_NEEDS=%s\"\nExecStart=", unit->needs);
    /* systemd refuses a program with these characters in its path, but not such an argument. */
    if (strpbrk(unit->program, "\"'\\$") != NULL)
        gm_buf_print(out, "/bin/sh -c 'exec \"$$@\"' sh ");
    quoted_append(out, unit->program, "\"\\", "\\", "%$");
    gm_buf_print(out, " worker --grace %ds $OPTIONS\n", GM_SERVICE_GRACE_S);
    if (unit->working_folder != NULL) {
        gm_buf_print(out, "WorkingDirectory=-");
        escaped_append(out, unit->working_folder, "", "", "%");
        gm_buf_print(out, "/.\n");
    }
    gm_buf_print(out,
                 "SyslogIdentifier=gradmill\n"
                 "SuccessExitStatus=75\n"
                 "RestartForceExitStatus=75\n"
                 "UMask=0077\n"
                 "Restart=on-failure\n"
                 "RestartSec=10\n"
                 "RestartPreventExitStatus=2 3 7\n"
                 "WatchdogSec=60\n"
                 "KillMode=mixed\n"
                 "TimeoutStopSec=%d\n"
                 "OOMScoreAdjust=900\n"
                 "Slice=background.slice\n"
                 "\n"
                 "[Install]\n"
                 "WantedBy=default.target\n",
                 GM_SERVICE_STOP_S);
}

/* Writes the XDG autostart entry. Backslashes in its Exec line are unescaped twice, first as a
   string value and then as a quoted argument, so they are escaped twice here. */
void gm_service_autostart_text(struct gm_buf *out, const char *program)
{
    gm_buf_print(out, "[Desktop Entry]\n"
                      "Type=Application\n"
                      "Name=Gradmill\n"
                      "Comment=Tells the Gradmill worker when nobody uses this desktop\n"
                      "NoDisplay=true\n"
                      "Exec=");
    if (needs_no_quoting(program))
        gm_buf_print(out, "%s", program);
    else
        quoted_append(out, program, "\"`$\\", "\\\\", "%\\");
    gm_buf_print(out, " service desktop\n");
}

/* Appends an XML element that holds a path, with the backslashes that the Task Scheduler
   expects. */
static void path_element_append(struct gm_buf *out, const char *name, const char *text)
{
    gm_buf_print(out, "<%s>", name);
    for (; *text != '\0'; text++) {
        if (strchr("&<>", *text) != NULL)
            gm_buf_print(out, "&#%d;", *text);
        else
            gm_buf_append(out, *text == '/' ? "\\" : text, 1);
    }
    gm_buf_print(out, "</%s>", name);
}

/* Writes the Task Scheduler's XML. The logon trigger names the user, since only an administrator
   may register one for all users. The default limits (stop on battery, and after three days) are
   turned off, because the worker makes such decisions itself. Priority 4 is that of an ordinary
   program, while the default would lower it even for a worker with --priority normal. */
void gm_service_task_text(struct gm_buf *out, const char *user, const char *program,
                          const char *working_folder)
{
    gm_buf_print(out,
                 "<Task version=\"1.2\" "
                 "xmlns=\"http://schemas.microsoft.com/windows/2004/02/mit/task\">\n"
                 "<RegistrationInfo><Description>Gradmill lends this machine while nobody needs "
                 "it. gradmill service uninstall removes this task.</Description>"
                 "</RegistrationInfo>\n"
                 "<Triggers><LogonTrigger><Enabled>true</Enabled><UserId>%s</UserId>"
                 "</LogonTrigger></Triggers>\n"
                 "<Principals><Principal id=\"Owner\"><UserId>%s</UserId>"
                 "<LogonType>InteractiveToken</LogonType><RunLevel>LeastPrivilege</RunLevel>"
                 "</Principal></Principals>\n"
                 "<Settings><MultipleInstancesPolicy>IgnoreNew</MultipleInstancesPolicy>"
                 "<DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>"
                 "<StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>"
                 "<ExecutionTimeLimit>PT0S</ExecutionTimeLimit><Priority>4</Priority></Settings>\n"
                 "<Actions Context=\"Owner\"><Exec>",
                 user, user);
    path_element_append(out, "Command", program);
    if (working_folder != NULL)
        path_element_append(out, "WorkingDirectory", working_folder);
    gm_buf_print(out, "</Exec></Actions>\n</Task>\n");
}

void gm_service_polkit_text(struct gm_buf *out, const char *user, bool pkla)
{
    if (pkla)
        gm_buf_print(out,
                     "[The Gradmill worker keeps this machine awake while it has a task]\n"
                     "Identity=unix-user:%s\n"
                     "Action=org.freedesktop.login1.inhibit-block-sleep;"
                     "org.freedesktop.login1.inhibit-delay-sleep\n"
                     "ResultAny=yes\n"
                     "ResultInactive=yes\n"
                     "ResultActive=yes\n",
                     user);
    else
        gm_buf_print(out,
                     "// The Gradmill worker keeps this machine awake while it has a task.\n"
                     "polkit.addRule(function (action, subject) {\n"
                     "    if (subject.user == \"%s\" &&\n"
                     "        (action.id == \"org.freedesktop.login1.inhibit-block-sleep\" ||\n"
                     "         action.id == \"org.freedesktop.login1.inhibit-delay-sleep\"))\n"
                     "        return polkit.Result.YES;\n"
                     "});\n",
                     user);
}
