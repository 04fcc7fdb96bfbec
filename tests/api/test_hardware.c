/* gradmill_devices, gradmill_bench and gradmill_verify, through the public header. A whole
   benchmark takes too long for this test; tests/cli/bench.sh runs one. */
#include <dirent.h>
#include <gradmill.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "gm_test.h"

#define OPTIONS(...) ((const char *[]){__VA_ARGS__, NULL})

enum { PATH_CHARS = 256 };

static const char *result_text(const gradmill_context *context, const char *path)
{
    return gradmill_record_text(gradmill_context_result(context), path);
}

static double result_number(const gradmill_context *context, const char *path)
{
    return gradmill_record_number(gradmill_context_result(context), path);
}

static size_t entry_count(const char *folder)
{
    size_t count = 0;
    DIR *dir = opendir(folder);
    cr_assert_not_null(dir);
    while (readdir(dir) != NULL)
        count++;
    (void)closedir(dir);
    return count - 2;
}

/* Writes the signed token called `name` in tests/golden/attest.txt to a file. */
static void token_write(const char *name, const char *path)
{
    static char line[8192];
    FILE *samples = fopen("tests/golden/attest.txt", "r"), *out = fopen(path, "wb");
    cr_assert(samples != NULL && out != NULL);
    while (fgets(line, sizeof line, samples) != NULL) {
        if (strncmp(line, name, strlen(name)) != 0 || line[strlen(name)] != ' ')
            continue;
        for (const char *at = strrchr(line, ' ') + 1; at[0] != '\n'; at += 2)
            (void)fputc((int)strtol((char[]){at[0], at[1], '\0'}, NULL, 16), out);
    }
    cr_assert(fclose(samples) == 0 && fclose(out) == 0);
}

Test(devices, the_cpu_is_listed_and_tested_unless_told_otherwise)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(gradmill_devices(context, NULL), GRADMILL_OK);
    cr_assert_str_eq(result_text(context, "devices.0.device"), "cpu");
    cr_assert_str_eq(result_text(context, "devices.0.profiles.0"), "exact-f32/1");
    cr_assert_eq(gradmill_devices(context, OPTIONS("no-test")), GRADMILL_OK);
    cr_assert_eq(result_number(context, "devices.0.tested"), 0);
    cr_assert_eq(gradmill_devices(context, OPTIONS("json")), GRADMILL_USAGE);
    gradmill_context_free(context);
}

struct watch {
    gradmill_context *context;
    const char *cancel_at; /* The benchmark is cancelled when it reaches this device. */
    int events;
};

static void measuring_cancel(void *user, const gradmill_record *event)
{
    struct watch *watch = user;
    if (strcmp(gradmill_record_text(event, "event"), "measuring") != 0)
        return;
    watch->events += gradmill_record_text(event, "what")[0] != '\0';
    if (strcmp(gradmill_record_text(event, "device"), watch->cancel_at) == 0)
        gradmill_context_cancel(watch->context);
}

static void bench_cancel(const char *device)
{
    char folder[] = "/tmp/gradmill-test-XXXXXX", dir[PATH_CHARS], svg[PATH_CHARS];
    struct watch watch = {.cancel_at = device};
    watch.context = gradmill_context_new(measuring_cancel, &watch);
    cr_assert_not_null(mkdtemp(folder));
    (void)snprintf(dir, sizeof dir, "dir=%s", folder);
    (void)snprintf(svg, sizeof svg, "svg=%s/plot.svg", folder);
    cr_assert_eq(gradmill_bench(watch.context, OPTIONS("quick", "device=cpu", dir, svg)),
                 GRADMILL_CANCELLED);
    cr_assert_gt(watch.events, 0);
    cr_assert_str_eq(gradmill_record_json(gradmill_context_result(watch.context)), "{}");
    cr_assert_eq(rmdir(folder), 0, "a file was left behind");
    gradmill_context_free(watch.context);
}

Test(bench, a_cancelled_run_leaves_nothing_behind)
{
    bench_cancel("this machine");
    const size_t descriptors = entry_count("/proc/self/fd");
    bench_cancel("cpu");
    cr_assert_eq(entry_count("/proc/self/fd"), descriptors);
}

Test(bench, a_report_needs_a_key)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(unsetenv("GRADMILL_KEY"), 0);
    cr_assert_eq(gradmill_bench(context, OPTIONS("out=report")), GRADMILL_USAGE);
    cr_assert_not_null(strstr(gradmill_context_error(context), "key"));
    gradmill_context_free(context);
}

Test(verify, a_fraud_proof_names_its_worker)
{
    const char *proof = "tests/golden/fraud_tile.proof";
    char key[PATH_CHARS];
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(gradmill_verify(context, proof, NULL), GRADMILL_OK);
    cr_assert_str_eq(result_text(context, "kind"), "fraud proof");
    cr_assert_not_null(strstr(result_text(context, "proves"), "wrong"));
    (void)snprintf(key, sizeof key, "key=%s", result_text(context, "worker"));
    cr_assert_eq(gradmill_verify(context, proof, OPTIONS(key)), GRADMILL_OK);
    gradmill_context_free(context);
}

Test(verify, a_token_and_its_folder_are_trusted_only_if_the_signer_is_named)
{
    char folder[] = "/tmp/gradmill-test-XXXXXX", path[PATH_CHARS];
    char broker[PATH_CHARS], worker[PATH_CHARS];
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_not_null(mkdtemp(folder));
    cr_assert_eq(gradmill_verify(context, folder, NULL), GRADMILL_NOT_FOUND);
    (void)snprintf(path, sizeof path, "%s/token.cose", folder);
    token_write("token.attestation", path);
    cr_assert_eq(gradmill_verify(context, path, NULL), GRADMILL_OK);
    (void)snprintf(worker, sizeof worker, "key=%s", result_text(context, "signer"));

    token_write("token.lease", path);
    cr_assert_eq(gradmill_verify(context, path, OPTIONS(worker)), GRADMILL_UNTRUSTED);
    cr_assert_str_eq(result_text(context, "kind"), "lease");
    cr_assert_not_null(strstr(result_text(context, "proves"), "until the deadline"));
    cr_assert_eq(result_number(context, "trusted"), 0);
    (void)snprintf(broker, sizeof broker, "key=%s", result_text(context, "signer"));
    cr_assert_eq(gradmill_verify(context, path, OPTIONS(worker, broker)), GRADMILL_OK);
    cr_assert_eq(result_number(context, "trusted"), 1);

    cr_assert_eq(gradmill_verify(context, folder, OPTIONS(worker)), GRADMILL_UNTRUSTED);
    cr_assert_eq(gradmill_verify(context, folder, OPTIONS(broker)), GRADMILL_OK);
    cr_assert_str_eq(result_text(context, "kind"), "receipts");
    cr_assert_eq(result_number(context, "leases.0.received"), 0);
    cr_assert(unlink(path) == 0 && rmdir(folder) == 0);
    gradmill_context_free(context);
}

Test(verify, other_files_are_refused)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(gradmill_verify(context, NULL, NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_verify(context, "no/such/file", NULL), GRADMILL_NOT_FOUND);
    cr_assert_eq(gradmill_verify(context, "README.md", NULL), GRADMILL_INVALID);
    cr_assert_str_eq(result_text(context, "kind"), "");
    gradmill_context_free(context);
}
