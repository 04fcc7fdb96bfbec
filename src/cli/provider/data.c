/* gradmill data: manages a site's private datasets and their policies for federated learning. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/verb.h"
#include "features/call/dir_lock.h"
#include "features/lending/folder.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/federated/dataset/change.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/dataset/follow.h"
#include "roles/federated/privacy/budget_log.h"

enum { DAY_S = 24 * 3600 };

struct listing {
    const char *private_dir;
    const char *only; /* the name of the only dataset to list, or NULL for all */
    bool json;
    /* Also print the policy and what it guarantees, for those responsible for the data. */
    bool whole;
    size_t count;
};

static enum gm_status budget_read(const struct listing *listing, const char *name,
                                  struct gm_budget_log *out, struct gm_error *err)
{
    char *folder = gm_site_path(listing->private_dir, "budgets", name);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *out = (struct gm_budget_log){.count = 0};
    const enum gm_status status = gm_budget_log_open(out, folder, false, err);
    gm_mem_free(folder);
    /* A missing log means that no privacy budget was ever spent. */
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static const char *witness_status_text(const struct gm_site_policy *policy,
                                       const struct gm_budget_log *ledger, struct gm_error *why)
{
    if (policy->witness == NULL)
        return "none, so restoring a backup would reset the privacy budget";
    const enum gm_status status =
        gm_budget_log_witness_check(ledger, policy->witness, policy->checkpoint, why);
    return status == GM_OK ? "has signed all that was spent"
           : status == GM_BUSY
               ? "has not signed all that was spent yet; nothing leaves the site until it has"
               : why->text;
}

static void privacy_guarantee_print(const struct gm_site_policy *policy,
                                    const struct gm_budget_log *ledger, double epsilon)
{
    char text[GM_SITE_POLICY_TEXT_SIZE], first[GM_TEXT_SIZE_CHARS], last[GM_TEXT_SIZE_CHARS];
    struct gm_error why = {.text = ""};
    (void)gm_site_policy_text(text, policy);
    gm_plain_text(text);
    (void)printf("  policy: %s\n", text);
    if (ledger->count > 0)
        gm_plain_print(stdout, "  spent from %s to %s, as the signed log in %s says\n",
                       gm_text_from_day(first, ledger->entries[0].unix_s / DAY_S),
                       gm_text_from_day(last, ledger->entries[ledger->count - 1].unix_s / DAY_S),
                       ledger->folder);
    gm_plain_print(stdout, "  witness: %s\n", witness_status_text(policy, ledger, &why));
    (void)printf(
        "  Whether or not a given person is in this dataset, the chance of any conclusion\n"
        "  from what has left this site differs by at most a factor of %.2f, plus %g, whoever\n"
        "  else is dishonest, if this machine, its random numbers, the list of people and the\n"
        "  budget's log are right. Participation, schema and rough size are visible. Other\n"
        "  sites' budgets add up. This does not make the model anonymous.\n",
        gm_rdp_exp_epsilon(epsilon), policy->delta);
}

static void buyers_print(const struct gm_site_policy *policy)
{
    char hex[GM_KEY_HEX_SIZE];
    if (policy->buyer_count == 0)
        (void)printf("  no job may use it until \"gradmill data buyers\" names its buyers\n");
    for (size_t i = 0; i < policy->buyer_count; i++)
        (void)printf("  buyer: %s\n", gm_key_public_hex(hex, &policy->buyers[i]));
}

static enum gm_status dataset_print(const struct listing *listing,
                                    const struct gm_site_dataset *set,
                                    const struct gm_budget_log *ledger, struct gm_error *err)
{
    const struct gm_site_policy *policy = &set->policy;
    const double epsilon = gm_rdp_epsilon(&ledger->budget, policy->delta, policy->epsilon);
    char card[GM_CARD_TEXT_SIZE];
    uint64_t steps = 0;
    for (size_t i = 0; i < ledger->count; i++)
        steps += gm_hash_equal(&ledger->entries[i].set, &set->root);
    (void)gm_card_text(card, &set->card);
    if (listing->json)
        return gm_json_print(
            json_pack("{s:s, s:s, s:s, s:f, s:f, s:f, s:f, s:I, s:I, s:o}", "name", set->card.name,
                      "card", card, "budget", policy->budget, "epsilon_spent", epsilon, "epsilon",
                      policy->epsilon, "delta", policy->delta, "noise", policy->noise, "steps",
                      (json_int_t)steps, "budget_steps", (json_int_t)ledger->budget.steps, "buyers",
                      gm_site_keys_json(policy->buyers, policy->buyer_count)),
            err);
    gm_plain_print(stdout, "%s\n", card);
    gm_plain_print(stdout, "  privacy budget \"%s\": epsilon %.4f of %g is spent, at delta %g\n",
                   policy->budget, epsilon, policy->epsilon, policy->delta);
    (void)printf("  %llu step%s from this dataset, %llu from all that share the budget; noise %g\n",
                 (unsigned long long)steps, gm_text_s(steps),
                 (unsigned long long)ledger->budget.steps, policy->noise);
    buyers_print(policy);
    if (listing->whole)
        privacy_guarantee_print(policy, ledger, epsilon);
    return GM_OK;
}

static enum gm_status dataset_show(void *ctx, const char *name, struct gm_error *err)
{
    struct listing *listing = ctx;
    struct gm_site_dataset set;
    struct gm_budget_log ledger = {.count = 0};
    if (listing->only != NULL && strcmp(listing->only, name) != 0)
        return GM_OK;
    listing->count++;
    GM_TRY(gm_site_dataset_open(listing->private_dir, name, NULL, &set, err));
    enum gm_status status = budget_read(listing, set.policy.budget, &ledger, err);
    if (status == GM_OK) {
        status = dataset_print(listing, &set, &ledger, err);
        gm_budget_log_close(&ledger);
    }
    gm_site_dataset_close(&set);
    return status;
}

static enum gm_status datasets_show(const struct gm_args *args, const char *private_dir,
                                    struct gm_error *err)
{
    struct listing listing = {.private_dir = private_dir,
                              .only = args->operand_count > 1 ? args->operands[1] : NULL,
                              .json = gm_args_has(args, "--json"),
                              .whole = strcmp(args->operands[0], "show") == 0};
    GM_TRY(gm_site_datasets_list(private_dir, dataset_show, &listing, err));
    if (listing.count == 0 && listing.only != NULL)
        return gm_error_set(err, GM_NOT_FOUND, "%s: no dataset \"%s\"", private_dir, listing.only);
    if (listing.count == 0 && !listing.json)
        (void)printf("no datasets\n");
    return GM_OK;
}

/* Prints this site's public key, which other sites list in their policies for secure
   aggregation. */
static enum gm_status key_show(const struct gm_args *args, const char *private_dir,
                               struct gm_error *err)
{
    struct gm_key key;
    char hex[GM_KEY_HEX_SIZE];
    GM_TRY(gm_site_key_load(private_dir, &key, err));
    (void)gm_key_public_hex(hex, &key.public_key);
    gm_key_wipe(&key);
    if (gm_args_has(args, "--json"))
        return gm_json_print(json_pack("{s:s}", "key", hex), err);
    (void)printf("%s\n", hex);
    return GM_OK;
}

static void follow_note_print(void *ctx, const char *text)
{
    (void)ctx;
    gm_plain_print(stderr, "%s\n", text);
}

/* Keeps appending a table's new rows to a dataset. This works while a worker is running. */
static enum gm_status table_follow(const struct gm_args *args, const char *private_dir,
                                   struct gm_error *err)
{
    struct gm_site_followed followed;
    GM_TRY(gm_site_table_follow(private_dir, args->operands[1], args->operands[2],
                                follow_note_print, NULL, &followed, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(json_pack("{s:I, s:I, s:I}", "joined", (json_int_t)followed.joined,
                                       "strange", (json_int_t)followed.strange, "wrong",
                                       (json_int_t)followed.wrong),
                             err);
    (void)printf(
        "%llu record%s appended; skipped: %llu of people not in the dataset, %llu invalid lines\n",
        (unsigned long long)followed.joined, gm_text_s(followed.joined),
        (unsigned long long)followed.strange, (unsigned long long)followed.wrong);
    return GM_OK;
}

/* Deletes the records that a killed command has left. Whoever holds the lock does that itself. */
static void interrupted_change_settle(const char *dir, const char *private_dir)
{
    struct gm_dir_lock lock;
    struct gm_error why;
    if (!gm_site_change_is_open(private_dir) || gm_dir_lock_take(&lock, dir, NULL) != GM_OK)
        return;
    if (lock.file != NULL && gm_site_change_settle(private_dir, &why) != GM_OK)
        gm_plain_print(stderr, "records of an interrupted command remain: %s\n", why.text);
    gm_dir_lock_release(&lock);
}

static enum gm_status buyers_set(const struct gm_args *args, const char *private_dir,
                                 struct gm_error *err)
{
    struct gm_key_public buyers[GM_ARGS_VALUES_MAX];
    const size_t count = args->operand_count - 2;
    for (size_t i = 0; i < count; i++)
        GM_TRY(gm_key_public_load(&buyers[i], args->operands[i + 2], err));
    GM_TRY(gm_site_dataset_require(private_dir, args->operands[1], err));
    GM_TRY(gm_site_dataset_buyers_set(private_dir, args->operands[1], buyers, count, err));
    return datasets_show(args, private_dir, err);
}

/* Removes a dataset or names its buyers. It takes the folder's lock, since a running worker has the
   datasets open. */
static enum gm_status dataset_change(const struct gm_args *args, const char *dir,
                                     const char *private_dir, struct gm_error *err)
{
    const bool removes = strcmp(args->operands[0], "remove") == 0;
    struct gm_dir_lock lock;
    struct gm_file_info info;
    if (removes ? args->operand_count != 2 : args->operand_count < 3)
        return gm_error_set(err, GM_USAGE, "expected a name%s",
                            removes ? "" : ", and the public keys of all its buyers");
    /* Locking would create files in a mistyped --dir. */
    if (gm_path_info(private_dir, &info, NULL) == GM_NOT_FOUND)
        return gm_site_dataset_require(private_dir, args->operands[1], err);
    GM_TRY(gm_dir_lock_take(&lock, dir, err));
    const enum gm_status status = removes
                                      ? gm_site_dataset_remove(private_dir, args->operands[1], err)
                                      : buyers_set(args, private_dir, err);
    gm_dir_lock_release(&lock);
    return status;
}

/* A signal lets an import clean up, but ends --follow at once, since that may be waiting for input
   and can resume after any end. */
static void following_end(void *follows)
{
    if (atomic_load((atomic_bool *)follows))
        _Exit(gm_status_exit_code(GM_CANCELLED));
}

static enum gm_status dataset_import(const struct gm_args *args, const char *dir,
                                     const char *private_dir, const atomic_bool *stop,
                                     struct gm_error *err)
{
    const char *policy;
    struct gm_dir_lock lock;
    GM_TRY(gm_args_required(args, "--policy", &policy, err));
    GM_TRY(gm_worker_folder_lock(&lock, dir, err));
    enum gm_status status =
        gm_site_dataset_add(private_dir, args->operands[1], args->operands[2], policy, stop, err);
    gm_dir_lock_release(&lock);
    if (status == GM_OK)
        status = datasets_show(args, private_dir, err);
    (void)fflush(stdout); /* A script may be waiting for the printed line. */
    return status;
}

static enum gm_status dataset_add(const struct gm_args *args, const char *dir,
                                  const char *private_dir, struct gm_error *err)
{
    struct gm_stop stop;
    atomic_bool follows = false;
    if (args->operand_count != 3)
        return gm_error_set(err, GM_USAGE, "expected a name, and a folder or a table");
    if (gm_args_has(args, "--follow") && gm_args_value(args, "--policy") == NULL)
        return table_follow(args, private_dir, err);
    GM_TRY(
        gm_stop_start(&stop, (struct gm_stop_calls){.heard = following_end, .ctx = &follows}, err));
    enum gm_status status = dataset_import(args, dir, private_dir, &stop.asked, err);
    if (status == GM_OK && gm_args_has(args, "--follow")) {
        atomic_store(&follows, true);
        status = atomic_load(&stop.asked) ? gm_error_set(err, GM_CANCELLED, "stopped")
                                          : table_follow(args, private_dir, err);
    }
    gm_stop_end(&stop);
    return status;
}

static enum gm_status form_run(const struct gm_args *args, const char *dir, const char *private_dir,
                               struct gm_error *err)
{
    const char *what = args->operands[0];
    interrupted_change_settle(dir, private_dir);
    if (strcmp(what, "show") == 0 && args->operand_count <= 2)
        return datasets_show(args, private_dir, err);
    if (strcmp(what, "key") == 0 && args->operand_count == 1)
        return key_show(args, private_dir, err);
    if (strcmp(what, "add") == 0)
        return dataset_add(args, dir, private_dir, err);
    if (strcmp(what, "remove") == 0 || strcmp(what, "buyers") == 0)
        return dataset_change(args, dir, private_dir, err);
    return gm_error_set(err, GM_USAGE, "\"%s\": expected add, show, buyers, remove or key", what);
}

static enum gm_status data_run(const struct gm_args *args, struct gm_error *err)
{
    const char *dir = gm_args_value(args, "--dir");
    char *private_dir = gm_path_join(dir, "private");
    const enum gm_status status = private_dir != NULL
                                      ? form_run(args, dir, private_dir, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(private_dir);
    return status;
}

static const struct gm_option data_options[] = {
    {"--policy", "FILE",
     "add: the privacy policy, which says how jobs may use the data (docs/reference/privacy.md)",
     NULL},
    {"--follow", NULL, "add: keep appending the table's new rows until stopped", NULL},
    {"--dir", "DIR", "the worker's folder", "gradmill-worker"},
    {"--json", NULL, "print one JSON object per dataset", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_data = {
    .text = {.name = "data",
             .usage =
                 "add NAME FOLDER|TABLE --policy FILE | add NAME TABLE --follow | show [NAME] | "
                 "buyers NAME KEY... | remove NAME | key",
             .summary = "manage this site's private datasets for federated learning",
             .details =
                 "The data never leaves this worker. FOLDER has x.npy and y.npy with one "
                 "row per record, and people.txt with one line per record that names the "
                 "person it belongs to. For an exported model, Python's gradmill.write_records "
                 "makes FOLDER. TABLE is a CSV or JSON Lines file; \"-\" is "
                 "standard input. The first line printed identifies the dataset in a job "
                 "file and may be shared. Privacy budget that was spent is never refunded.\n"
                 "\n"
                 "\"buyers\" replaces the buyers that the dataset's policy names; no other key's "
                 "job may use it. KEY is a public key or its file.\n"
                 "\n"
                 "\"key\" prints the public key that other sites list in their policies for "
                 "secure aggregation.",
             .options = data_options,
             .operands_min = 1,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = data_run,
};
