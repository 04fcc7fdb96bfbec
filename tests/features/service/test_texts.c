/* Tests the generated files and the defaults of a worker's service. install.sh gives such files to
   systemd itself. */
#include <stdlib.h>
#include <string.h>

#include "features/lending/service/access.h"
#include "features/lending/service/command.h"
#include "features/lending/service/options.h"
#include "features/lending/service/texts.h"
#include "foundations/base/file.h"
#include "gm_test.h"

static struct gm_buf out;

static struct gm_buf *output_reset(void)
{
    gm_buf_fini(&out);
    gm_buf_init(&out, GM_SERVICE_FILE_BYTES);
    return &out;
}

static void packaged_file_expect(const char *path)
{
    struct gm_buf file;
    gm_buf_init(&file, GM_SERVICE_FILE_BYTES);
    cr_assert_eq(gm_file_read(path, &file, NULL), GM_OK);
    cr_assert_str_eq(gm_service_buf_string(&out), gm_service_buf_string(&file));
    gm_buf_fini(&file);
}

Test(service, the_package_ships_what_a_users_service_gets)
{
    gm_service_polkit_text(output_reset(), "gradmill", false);
    packaged_file_expect(GM_DEBIAN "/gradmill.rules");
    gm_service_polkit_text(output_reset(), "gradmill", true);
    packaged_file_expect(GM_DEBIAN "/gradmill.pkla");
    gm_service_autostart_text(output_reset(), "/usr/bin/gradmill");
    packaged_file_expect(GM_DEBIAN "/gradmill-desktop.desktop");
}

/* The Desktop Entry Specification gives these forms for a dollar sign and a backslash. */
Test(service, an_autostart_entry_quotes_its_program)
{
    gm_service_autostart_text(output_reset(), "/a b/$c\\d%e");
    cr_assert_not_null(strstr(gm_service_buf_string(&out),
                              "\nExec=\"/a b/\\\\$c\\\\\\\\d%%e\" service desktop\n"));
}

Test(service, settings_that_were_written_by_hand_are_read_and_kept)
{
    static const char env[] = "#JOIN='it's off\nJOIN=old\nOPTIONS=--a \\\n  --b\n"
                              "NOTE='two\nJOIN=lines'\n JOIN='broker K at H'\nEMPTY=\nLAST=1";
    char value[32];
    cr_assert(gm_service_env_get(env, "JOIN", value, sizeof value));
    cr_assert_str_eq(value, "broker K at H");
    cr_assert(!gm_service_env_get(env, "JOIN", value, 4));
    cr_assert(!gm_service_env_get(env, "EMPTY", value, sizeof value));
    gm_service_env_set(output_reset(), env, "OPTIONS", NULL);
    cr_assert_null(strstr(gm_service_buf_string(&out), "--b"));
    gm_service_env_set(output_reset(), env, "JOIN", "$a \"b\" \\");
    cr_assert_str_eq(gm_service_buf_string(&out),
                     "#JOIN='it's off\nJOIN=\"\\$a \\\"b\\\" \\\\\"\nOPTIONS=--a \\\n  --b\n"
                     "NOTE='two\nJOIN=lines'\nEMPTY=\nLAST=1\n");
    cr_assert(gm_service_env_get(gm_service_buf_string(&out), "JOIN", value, sizeof value));
    cr_assert_str_eq(value, "$a \"b\" \\");
}

static const char *options_of(const char *const *list, const char *installed)
{
    static const struct gm_option table[] = {GM_SERVICE_OPTIONS,
                                             {"--idle", "TIME", "", NULL},
                                             {"--mains", NULL, "", NULL},
                                             {"--yield", NULL, "", NULL},
                                             {"--paid-only", NULL, "", NULL},
                                             {"--no-paid-only", NULL, "", NULL},
                                             {"--grace", "TIME", "", NULL},
                                             {"--device", "ID", "", NULL},
                                             {"--backend", "NAME", "", NULL},
                                             {"--proxy", "URL", "", NULL},
                                             {NULL, NULL, NULL, NULL}};
    static const struct gm_verb_text verb = {.name = "service", .options = table};
    struct gm_args args;
    cr_assert_eq(gm_args_from_list(&verb, list, &args, NULL), GM_OK);
    struct gm_names words = {.count = 0};
    if (installed != NULL) {
        cr_assert_eq(gm_service_options_split(installed, &words), GM_OK);
        cr_assert_eq(gm_service_options_keep(&args, &words, true, NULL), GM_OK);
    }
    cr_assert_eq(gm_service_options_complete(&args, NULL), GM_OK);
    gm_service_options_write(output_reset(), &args, true, gm_service_option_quoted_append);
    gm_names_fini(&words);
    return gm_service_buf_string(&out);
}

Test(service, the_defaults_give_way_to_the_owners_options)
{
    cr_assert_str_eq(options_of(NULL, NULL), "--idle 5m --mains --yield --paid-only");
    cr_assert_str_eq(options_of(GM_WORDS("idle=1h", "no-yield", "proxy=http://a:secret@b"), NULL),
                     "--idle 1h --mains --paid-only");
    cr_assert_eq(setenv("GRADMILL_DEVICE", "cuda:1", 1), 0);
    cr_assert_str_eq(options_of(GM_WORDS("no-idle", "no-mains", "no-paid-only"), NULL),
                     "--no-paid-only --yield --device cuda:1");
}

Test(service, installed_options_stay_until_they_are_replaced_contradicted_or_unset)
{
    static const char installed[] = "--device a --device b --idle 1h --no-paid-only --grace 9s";
    cr_assert_str_eq(options_of(NULL, installed), installed);
    cr_assert_str_eq(options_of(GM_WORDS("backend=c", "no-idle", "paid-only", "mains"), installed),
                     "--backend c --paid-only --mains --grace 9s");
    cr_assert_str_eq(
        options_of(GM_WORDS("unset=idle, --grace", "unset=no-yield", "device=c"), installed),
        "--device c --no-paid-only --idle 5m --yield");
}

Test(service, all_gaps_have_one_command)
{
    char text[GM_SERVICE_GAPS_SIZE];
    struct gm_service_access access = {.user = "ada"};
    gm_service_access_text(&access, "/bin/gradmill", text);
    cr_assert_str_eq(text, "");
    access = (struct gm_service_access){"ada", true, true, "/dev/kfd", true};
    gm_service_access_text(&access, "/my bin/gradmill", text);
    cr_assert_str_eq(text, "After a logout, the service may not go on running or keep this machine "
                           "awake or open /dev/kfd. To allow that, run this and restart the "
                           "machine: sudo '/my bin/gradmill' service allow ada");
    access = (struct gm_service_access){"ada", false, false, "/dev/kfd", false};
    gm_service_access_text(&access, "/bin/gradmill", text);
    cr_assert_not_null(strstr(text, "udev rule"));
    cr_assert_null(strstr(text, "sudo"));
}
