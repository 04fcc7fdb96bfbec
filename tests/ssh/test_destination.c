#include <stdio.h>

#include "features/pool/ssh/destination.h"
#include "foundations/base/text.h"
#include "gm_test.h"

static struct gm_ssh_destination destination_parse(const char *text)
{
    struct gm_ssh_destination destination;
    struct gm_error err;
    cr_assert_eq(gm_ssh_destination_parse(text, &destination, &err), GM_OK, "%s", err.text);
    return destination;
}

/* Returns the arguments that ssh would get, each followed by "|". */
static const char *ssh_arguments_text(const struct gm_ssh_destination *destination,
                                      char out[static GM_SSH_TEXT_CHARS])
{
    const char *words[GM_SSH_DESTINATION_WORDS];
    const size_t count = gm_ssh_destination_argv(destination, words);
    out[0] = '\0';
    for (size_t i = 0; i < count; i++)
        gm_text_append(out, GM_SSH_TEXT_CHARS, "%s|", words[i]);
    return out;
}

Test(destination, the_forms_that_providers_print_are_read)
{
    static const struct {
        const char *text, *words, *folder, *ignored;
    } cases[] = {
        {"box", "--|box|", "", ""},
        {"ssh", "--|ssh|", "", ""},
        {"me@uni.edu@gateway", "--|me@uni.edu@gateway|", "", ""},
        {"root@fe80::1%eth0", "--|root@fe80::1%eth0|", "", ""},
        {"ssh://root@[2001:db8::1]:2222/", "--|ssh://root@[2001:db8::1]:2222|", "", ""},
        {"ssh://root@192.0.2.1:32427/workspace/", "--|ssh://root@192.0.2.1:32427|", "/workspace",
         ""},
        {"box:/scratch/me", "--|box|", "/scratch/me", ""},
        /* RunPod */
        {"ssh root@192.0.2.1 -p 32427 -i ~/.ssh/id_ed25519",
         "-p|32427|-i|~/.ssh/id_ed25519|--|root@192.0.2.1|", "", ""},
        {"ssh root@192.0.2.1:/workspace -p 32427", "-p|32427|--|root@192.0.2.1|", "/workspace", ""},
        {"ssh a1b2c3-64411eb2@ssh.runpod.io -i ~/.ssh/id_ed25519\n",
         "-i|~/.ssh/id_ed25519|--|a1b2c3-64411eb2@ssh.runpod.io|", "", ""},
        /* Vast.ai */
        {"ssh -p 20544 root@192.0.2.1 -L 8080:localhost:8080", "-p|20544|--|root@192.0.2.1|", "",
         "-L 8080:localhost:8080"},
        /* Lambda and EC2 */
        {"ssh -i '/home/me/my keys/lambda.pem' ubuntu@192.0.2.1",
         "-i|/home/me/my keys/lambda.pem|--|ubuntu@192.0.2.1|", "", ""},
        {"ssh -i \"$HOME/key.pem\" ubuntu@192.0.2.1", "-i|~/key.pem|--|ubuntu@192.0.2.1|", "", ""},
        /* Universities */
        {"$ ssh -XY -J me@login.uni.edu:22,inner \\\n  -l me gpu017",
         "-l|me|-J|me@login.uni.edu:22,inner|--|gpu017|", "", "-X -Y"},
        {"ssh -At me@login srun -p gpu --pty bash", "--|me@login|", "",
         "-A -t srun -p gpu --pty bash"},
        {"ssh -o Port=22 -o 'ProxyJump login' -oUSER=me -o StrictHostKeyChecking=no node",
         "-p|22|-l|me|-J|login|--|node|", "", "-o StrictHostKeyChecking=no"},
    };
    char words[GM_SSH_TEXT_CHARS];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_ssh_destination destination = destination_parse(cases[i].text);
        cr_assert_str_eq(ssh_arguments_text(&destination, words), cases[i].words);
        cr_assert_str_eq(destination.folder, cases[i].folder);
        cr_assert_str_eq(destination.ignored, cases[i].ignored);
    }
}

Test(destination, what_could_become_an_option_or_a_command_is_refused)
{
    static const char *const texts[] = {"",
                                        "-v",
                                        "a@-F",
                                        "box:22",
                                        "box\n-v",
                                        "ssh://",
                                        "ssh://-v",
                                        "box:/a b",
                                        "box:/$(id)",
                                        "ssh ",
                                        "ssh -p",
                                        "ssh -p 0 box",
                                        "ssh -p 65536 box",
                                        "ssh -Z box",
                                        "ssh -- -v",
                                        "ssh box; id",
                                        "ssh box && id",
                                        "ssh `id`",
                                        "ssh '$(id)'",
                                        "ssh 'box",
                                        "ssh ubuntu@<IP>",
                                        "ssh -l -v box",
                                        "ssh -J -v box",
                                        "ssh -J 'a;id' box",
                                        "ssh -J a,-v box",
                                        "ssh -J %h box",
                                        "ssh -i %d/key box",
                                        "ssh -i '${KEY}' box",
                                        "ssh -i 'a\033b' box",
                                        "ssh -F config box",
                                        "ssh -oProxyCommand=id box",
                                        "ssh box -o ' proxycommand id'",
                                        "ssh -o HostName=a box"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct gm_ssh_destination destination;
        struct gm_error err;
        cr_assert_eq(gm_ssh_destination_parse(texts[i], &destination, &err), GM_USAGE, "%s",
                     texts[i]);
        cr_assert_null(strpbrk(err.text, "\n\033"));
    }
}

/* ---- every combination of three fragments of an ssh command ---- */

static const char *const pieces[] = {"box",
                                     "me@box:/work",
                                     "ssh://me@box:23/work",
                                     "-p 24",
                                     "-l you",
                                     "-i 'my key'",
                                     "-Jhop,a@b:2",
                                     "-o Port=25",
                                     "-NL 1:a:2",
                                     "-oForwardAgent=yes",
                                     "-A",
                                     "--",
                                     "-i",
                                     "'",
                                     "\\",
                                     "$(id)",
                                     "\"-oLocalCommand=id\""};
enum { PIECES = sizeof pieces / sizeof *pieces };

static const char *command_make(size_t index, char out[static GM_SSH_TEXT_CHARS])
{
    (void)snprintf(out, GM_SSH_TEXT_CHARS, "ssh %s %s %s", pieces[index % PIECES],
                   pieces[index / PIECES % PIECES], pieces[index / PIECES / PIECES]);
    return out;
}

Test(destination, only_the_five_fields_reach_ssh_and_the_advised_text_means_the_same)
{
    char text[GM_SSH_TEXT_CHARS], first[GM_SSH_TEXT_CHARS], second[GM_SSH_TEXT_CHARS];
    size_t accepted = 0;
    for (size_t i = 0; i < PIECES * PIECES * PIECES; i++) {
        struct gm_ssh_destination destination;
        const char *words[GM_SSH_DESTINATION_WORDS];
        if (gm_ssh_destination_parse(command_make(i, text), &destination, NULL) != GM_OK)
            continue;
        accepted++;
        const size_t count = gm_ssh_destination_argv(&destination, words);
        for (size_t w = 0; w < count; w += 2) {
            cr_assert(gm_text_word_find(w + 2 < count ? "-p -l -i -J" : "--", words[w]), "%s",
                      text);
            if (strcmp(words[w], "-i") != 0)
                cr_assert(words[w + 1][0] != '-' && !strpbrk(words[w + 1], " $('\"\\"), "%s", text);
        }
        const struct gm_ssh_destination again =
            destination_parse(gm_ssh_destination_text(&destination, text));
        cr_assert_null(strchr(text, '\''));
        cr_assert_str_eq(ssh_arguments_text(&again, second),
                         ssh_arguments_text(&destination, first));
        cr_assert_str_eq(again.folder, destination.folder);
        cr_assert_str_eq(again.ignored, "");
    }
    cr_assert_gt(accepted, 500);
}

/* Asks OpenSSH, through a shell, where these arguments would connect. `ssh -G` contacts nobody. */
static bool openssh_config_query(const char *arguments, char out[static GM_SSH_TEXT_CHARS])
{
    char command[2 * GM_SSH_TEXT_CHARS], line[GM_SSH_TEXT_CHARS], word[32];
    (void)snprintf(command, sizeof command, "exec ssh -F /dev/null -G %s 2>/dev/null", arguments);
    FILE *output = popen(command, "r");
    cr_assert_not_null(output);
    out[0] = '\0';
    while (fgets(line, sizeof line, output) != NULL) {
        (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(line, " "), line);
        if (gm_text_word_find("hostname port user identityfile proxyjump", word) != NULL)
            gm_text_append(out, GM_SSH_TEXT_CHARS, "%s", line);
    }
    return pclose(output) == 0;
}

Test(destination, a_command_leads_where_it_leads_openssh)
{
    static const char *const logins[] = {"box", "me@box", "ssh://me@box:23"};
    static const char *const options[] = {"-p 24 -l you", "-4p25 -i /dev/nu\\ll", "-J'hop',a@b:2",
                                          "-NL 1:a:2 -o \"User them\" -oport=26",
                                          "-tt -- id -p 27"};
    char text[GM_SSH_TEXT_CHARS], theirs[GM_SSH_TEXT_CHARS], ours[GM_SSH_TEXT_CHARS];
    if (!openssh_config_query("box", theirs))
        cr_skip_test("ssh is not installed");
    /* The fifth entry of `options` is only used after the destination. */
    for (size_t i = 0; i < 3 * 4 * 5; i++) {
        const char *before = options[i / 3 % 4], *after = options[i / 12];
        if (before == after)
            before = "";
        (void)snprintf(text, sizeof text, "ssh %s %s %s", before, logins[i % 3], after);
        const struct gm_ssh_destination destination = destination_parse(text);
        cr_assert(openssh_config_query(text + strlen("ssh "), theirs), "%s", text);
        (void)gm_ssh_destination_text(&destination, text);
        cr_assert(
            openssh_config_query(text + (strstr(text, "ssh ") == text ? strlen("ssh ") : 0), ours));
        cr_assert_str_eq(ours, theirs, "%s", text);
    }
}
