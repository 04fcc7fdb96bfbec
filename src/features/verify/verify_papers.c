/* Checks a folder of signed tokens, and reports what they prove together about each lease. */
#include <stdio.h>
#include <stdlib.h>

#include "features/verify/verify.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/token/token_folder.h"
#include "roles/client/lease_papers.h"

struct folder {
    const struct gm_verify *verify;
    const char *unpacked; /* the folder of --unpack, where each token gets its own file, or NULL */
    struct gm_paper *papers;
    size_t count, capacity;
    struct gm_error damage; /* This names the first part that could not be read, if any. */
};

/* ---- reading ---- */

/* Writes a token to a file named by its kind and hash, such as "verdict-01c9a7b2c3d4e5f6.cose". */
static enum gm_status token_write(const char *folder, struct gm_bytes token, struct gm_error *err)
{
    char name[64];
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_hash hash = gm_token_hash(token);
    (void)snprintf(name, sizeof name, "%s-%.16s.cose", gm_token_kind_name(gm_token_kind_of(token)),
                   gm_hash_hex(hex, &hash));
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    enum gm_status status = gm_file_write(path, 0644, token, err);
    gm_mem_free(path);
    return status;
}

static enum gm_status token_add(void *ctx, const char *file, struct gm_bytes token,
                                struct gm_error *err)
{
    struct folder *folder = ctx;
    if (atomic_load(folder->verify->call->cancelled))
        return gm_error_set(err, GM_CANCELLED, "stopped while verifying");
    if (folder->count == folder->capacity) {
        size_t capacity = 2 * folder->capacity + 64;
        struct gm_paper *papers = gm_mem_resize(folder->papers, capacity, sizeof *papers);
        if (papers == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder->verify->path);
        folder->papers = papers;
        folder->capacity = capacity;
    }
    enum gm_status status = gm_paper_read(&folder->papers[folder->count], token, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: not valid", file);
    folder->count++;
    return folder->unpacked == NULL ? GM_OK : token_write(folder->unpacked, token, err);
}

static enum gm_status folder_read(struct folder *folder, struct gm_error *err)
{
    if (folder->unpacked != NULL)
        GM_TRY(gm_dir_make(folder->unpacked, 0755, err));
    const enum gm_status status =
        gm_token_folder_read(folder->verify->path, token_add, folder, &folder->damage);
    if (status == GM_CANCELLED || status == GM_NO_MEMORY || (status != GM_OK && folder->count == 0))
        return gm_error_set(err, status, "%s", folder->damage.text);
    if (folder->count == 0)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: no tokens in this folder; for a job of that name, give its id",
                            folder->verify->path);
    qsort(folder->papers, folder->count, sizeof *folder->papers, gm_paper_compare);
    return GM_OK;
}

/* ---- checking each lease's tokens against each other ---- */

static json_t *lease_finding_json(const char *lease, const char *broker,
                                  const struct gm_papers_say *say)
{
    return json_pack("{s:s, s:s, s:b, s:b, s:s, s:s}", "lease", lease, "broker_thumbprint", broker,
                     "received", say->received, "answered", say->answered, "finding",
                     say->finding == 0 ? "" : gm_finding_name(say->finding), "contradiction",
                     say->broken == NULL ? "" : say->broken);
}

static const char proves[] =
    "Together these prove that the broker leased each task, and that it had every result "
    "and audit answer that is marked \"received\": it can neither deny them nor call such a "
    "worker silent. They do not prove that its verdicts are right.";

static bool broker_is_accepted(const struct gm_verify *verify, const struct gm_hash *broker)
{
    for (size_t i = 0; i < verify->key_count; i++) {
        struct gm_hash print = gm_key_thumbprint(&verify->keys[i]);
        if (gm_hash_equal(&print, broker))
            return true;
    }
    return verify->key_count == 0;
}

struct sums {
    /* how many leases have contradictory tokens, and how many a broker that --key does not name */
    size_t broken, strangers;
};

static struct sums leases_check(const struct folder *folder, json_t *list)
{
    struct sums sums = {0, 0};
    size_t next;
    for (size_t first = 0; first < folder->count; first = next) {
        const struct gm_paper *paper = &folder->papers[first];
        char lease[2 * GM_TOKEN_ID_BYTES + 1];
        char broker[GM_HASH_HEX_SIZE];
        for (next = first + 1; next < folder->count; next++) {
            if (gm_paper_compare(paper, &folder->papers[next]) != 0)
                break;
        }
        const struct gm_papers_say say = gm_papers_judge(paper, next - first);
        gm_hex_encode(lease, paper->lease, GM_TOKEN_ID_BYTES);
        (void)gm_hash_hex(broker, &paper->broker);
        sums.broken += say.broken != NULL;
        sums.strangers += !broker_is_accepted(folder->verify, &paper->broker);
        (void)json_array_append_new(list, lease_finding_json(lease, broker, &say));
    }
    return sums;
}

static enum gm_status folder_check_report(const struct folder *folder, struct gm_error *err)
{
    json_t *list = json_array();
    const struct sums sums = leases_check(folder, list);
    GM_TRY(gm_verify_outcome_set(
        folder->verify, json_pack("{s:s, s:o}", "kind", "receipts", "leases", list), proves, err));
    if (sums.strangers > 0)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: %zu leases are of a broker that --key does not name",
                            folder->verify->path, sums.strangers);
    if (sums.broken > 0)
        return gm_error_set(err, GM_UNTRUSTED, "%s: the broker contradicts itself in %zu leases",
                            folder->verify->path, sums.broken);
    if (folder->damage.status != GM_OK)
        return gm_error_set(err, folder->damage.status, "%s; all other tokens were checked",
                            folder->damage.text);
    return GM_OK;
}

enum gm_status gm_verify_token_folder(const struct gm_verify *verify, struct gm_error *err)
{
    struct folder folder = {.verify = verify,
                            .unpacked = gm_args_value(&verify->call->args, "--unpack")};
    enum gm_status status = folder_read(&folder, err);
    if (status == GM_OK)
        status = folder_check_report(&folder, err);
    gm_mem_free(folder.papers);
    return status;
}
