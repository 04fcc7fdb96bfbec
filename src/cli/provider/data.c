/* gradmill data: manages a site's private datasets and their policies for federated learning. */
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "call/dir_lock.h"
#include "cli/json_print.h"
#include "cli/verb.h"
#include "federated/dataset/dataset.h"
#include "federated/dataset/follow.h"
#include "federated/privacy/budget_log.h"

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
    (void)printf("  policy: %s\n", gm_site_policy_text(text, policy));
    if (ledger->count > 0)
        (void)printf("  spent from %s to %s, as the signed log in %s says\n",
                     gm_text_from_day(first, ledger->entries[0].unix_s / DAY_S),
                     gm_text_from_day(last, ledger->entries[ledger->count - 1].unix_s / DAY_S),
                     ledger->folder);
    (void)printf("  witness: %s\n", witness_status_text(policy, ledger, &why));
    (void)printf(
        "  Whether or not a given person is in this dataset, the chance of any conclusion\n"
        "  from what has left this site differs by at most a factor of %.2f, plus %g, whoever\n"
        "  else is dishonest, if this machine, its random numbers, the list of people and the\n"
        "  budget's log are right. Participation, schema and rough size are visible. Other\n"
        "  sites' budgets add up. This does not make the model anonymous.\n",
        gm_rdp_exp_epsilon(epsilon), policy->delta);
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
            json_pack("{s:s, s:s, s:s, s:f, s:f, s:f, s:f, s:I, s:I}", "name", set->card.name,
                      "card", card, "budget", policy->budget, "epsilon_spent", epsilon, "epsilon",
                      policy->epsilon, "delta", policy->delta, "noise", policy->noise, "steps",
                      (json_int_t)steps, "budget_steps", (json_int_t)ledger->budget.steps),
            err);
    (void)printf("%s\n  privacy budget \"%s\": epsilon %.4f of %g is spent, at delta %g\n", card,
                 policy->budget, epsilon, policy->epsilon, policy->delta);
    (void)printf("  %llu step%s from this dataset, %llu from all that share the budget; noise %g\n",
                 (unsigned long long)steps, gm_text_s(steps),
                 (unsigned long long)ledger->budget.steps, policy->noise);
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

/* Fails if the dataset does not exist. This is checked before the folder is locked, since locking
   would create files in a mistyped --dir. */
static enum gm_status dataset_require(const char *private_dir, const char *name,
                                      struct gm_error *err)
{
    struct gm_file_info info;
    char *folder = gm_site_path(private_dir, "sets", name);
    const bool missing = folder != NULL && gm_card_name_valid(name) &&
                         gm_path_info(folder, &info, NULL) == GM_NOT_FOUND;
    gm_mem_free(folder);
    return missing ? gm_error_set(err, GM_NOT_FOUND, "%s: no dataset \"%s\"", private_dir, name)
                   : GM_OK;
}

/* Adds or removes a dataset. It takes the folder's lock, since a running worker has the
   datasets open. */
static enum gm_status dataset_change(const struct gm_args *args, const char *dir,
                                     const char *private_dir, struct gm_error *err)
{
    const bool adds = strcmp(args->operands[0], "add") == 0;
    const char *policy = NULL;
    struct gm_dir_lock lock;
    if (args->operand_count != (adds ? 3 : 2))
        return gm_error_set(err, GM_USAGE,
                            adds ? "expected a name, and a folder or a table" : "expected a name");
    if (adds && gm_args_has(args, "--follow") && gm_args_value(args, "--policy") == NULL)
        return table_follow(args, private_dir, err);
    if (adds)
        GM_TRY(gm_args_required(args, "--policy", &policy, err));
    GM_TRY(adds ? gm_dir_make(dir, 0755, err)
                : dataset_require(private_dir, args->operands[1], err));
    GM_TRY(gm_dir_lock_take(&lock, dir, err));
    enum gm_status status =
        adds ? gm_site_dataset_add(private_dir, args->operands[1], args->operands[2], policy, err)
             : gm_site_dataset_remove(private_dir, args->operands[1], err);
    gm_dir_lock_release(&lock);
    if (status == GM_OK && adds)
        status = datasets_show(args, private_dir, err);
    (void)fflush(stdout); /* A script may be waiting for the printed line. */
    return status == GM_OK && adds && gm_args_has(args, "--follow")
               ? table_follow(args, private_dir, err)
               : status;
}

static enum gm_status data_run(const struct gm_args *args, struct gm_error *err)
{
    const char *what = args->operands[0];
    const char *dir = gm_args_value(args, "--dir");
    char *private_dir = gm_path_join(dir, "private");
    enum gm_status status;
    if (private_dir == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (strcmp(what, "show") == 0 && args->operand_count <= 2)
        status = datasets_show(args, private_dir, err);
    else if (strcmp(what, "key") == 0 && args->operand_count == 1)
        status = key_show(args, private_dir, err);
    else if (strcmp(what, "add") == 0 || strcmp(what, "remove") == 0)
        status = dataset_change(args, dir, private_dir, err);
    else
        status = gm_error_set(err, GM_USAGE, "\"%s\": expected add, show, remove or key", what);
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
                 "remove NAME | key",
             .summary = "manage this site's private datasets for federated learning",
             .details =
                 "The data never leaves this worker. FOLDER has x.npy and y.npy with one "
                 "row per record, and people.txt with one line per record that names the "
                 "person it belongs to. For an exported model, Python's gradmill.write_records "
                 "makes FOLDER. TABLE is a CSV or JSON Lines file; \"-\" is "
                 "standard input. The first line printed identifies the dataset in a job "
                 "file and may be shared. Privacy budget that was spent is never refunded.\n"
                 "\n"
                 "\"key\" prints the public key that other sites list in their policies for "
                 "secure aggregation.",
             .options = data_options,
             .operands_min = 1,
             .operands_max = 3},
    .run = data_run,
};
