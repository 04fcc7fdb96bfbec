#include "cli/operator/broker_backup.h"

#include <inttypes.h>
#include <string.h>

#include "cli/json_print.h"
#include "foundations/base/os/path.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/text.h"
#include "roles/broker/server/backup/backup.h"

static enum gm_status copy_summary_print(const struct gm_backup *keep, bool back, bool json,
                                         struct gm_error *err)
{
    char size[GM_TEXT_SIZE_CHARS];
    if (json)
        return gm_json_print(json_pack("{s:s, s:I, s:I}", "event", back ? "restored" : "backup",
                                       "files", (json_int_t)keep->file_count, "bytes",
                                       (json_int_t)keep->size_bytes),
                             err);
    (void)printf("%s  %s\nnew     %" PRIu64 " files, %s\n", back ? "folder" : "backup",
                 back ? keep->folder : keep->backup, keep->file_count,
                 gm_text_from_size(size, keep->size_bytes));
    return GM_OK;
}

static enum gm_status backup_or_restore_run(const struct gm_args *args, bool back,
                                            const atomic_bool *stop, struct gm_error *err)
{
    struct gm_backup keep = {
        .folder = args->operands[back ? 2 : 1],
        .backup = args->operands[back ? 1 : 2],
        .log_folder = gm_args_value(args, "--log"),
        .stop = stop,
    };
    GM_TRY(back ? gm_broker_restore(&keep, err) : gm_broker_backup(&keep, err));
    return copy_summary_print(&keep, back, gm_args_has(args, "--json"), err);
}

static void damage_print(void *ctx, const char *text)
{
    const bool *json = ctx;
    if (!*json)
        (void)printf("damage  %s\n", text);
    else if (gm_json_print(json_pack("{s:s, s:o}", "event", "damage", "text",
                                     gm_json_text(text, strlen(text))),
                           NULL) != GM_OK)
        return; /* If printing fails, the exit code still reports the damage. */
}

static enum gm_status check_run(const struct gm_args *args, const atomic_bool *stop,
                                struct gm_error *err)
{
    bool json = gm_args_has(args, "--json");
    const char *folder = args->operands[1];
    char size[GM_TEXT_SIZE_CHARS];
    char log[GM_PATH_MAX];
    (void)snprintf(log, sizeof log, "%s/log", folder);
    struct gm_broker_health health = {
        .found = damage_print,
        .ctx = &json,
        .log_folder = gm_args_has(args, "--log") ? gm_args_value(args, "--log") : log};
    GM_TRY(gm_broker_check(folder, stop, &health, err));
    if (json)
        GM_TRY(gm_json_print(json_pack("{s:s, s:I, s:I, s:I}", "event", "checked", "damages",
                                       (json_int_t)health.damage_count, "blobs",
                                       (json_int_t)health.blob_count, "bytes",
                                       (json_int_t)health.size_bytes),
                             err));
    if (health.damage_count == 0) {
        if (!json)
            (void)printf("whole   the store and %" PRIu64 " blobs (%s) are intact\n",
                         health.blob_count, gm_text_from_size(size, health.size_bytes));
        return GM_OK;
    }
    if (health.missing_count == health.damage_count)
        return gm_error_set(err, GM_INVALID,
                            "%s: %" PRIu64 " missing blob%s: copy what is missing into %s/blobs, "
                            "from a backup for example; the jobs that wait then go on",
                            folder, health.missing_count, gm_text_s(health.missing_count), folder);
    (void)gm_error_set(err, GM_INVALID, "%s: damaged in %" PRIu64 " place%s", folder,
                       health.damage_count, gm_text_s(health.damage_count));
    return gm_broker_way_back(folder, GM_INVALID, err);
}

static enum gm_status move_run(const struct gm_args *args, const atomic_bool *stop,
                               struct gm_error *err)
{
    uint64_t count = 0;
    GM_TRY(gm_broker_state_move(args->operands[1], args->operands[2], stop, &count, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(
            json_pack("{s:s, s:I}", "event", "moved", "entries", (json_int_t)count), err);
    (void)printf("moved   %" PRIu64 " entries; the old state is kept under another name\n", count);
    return GM_OK;
}

enum gm_status gm_broker_backup_run(const struct gm_args *args, struct gm_error *err)
{
    static const struct {
        const char *name;
        size_t operand_count;
    } words[] = {{"backup", 3}, {"restore", 3}, {"check", 2}, {"move", 3}};
    enum { BACKUP, RESTORE, CHECK, MOVE, WORDS };
    struct gm_stop stop;
    int word = 0;
    while (word < WORDS && strcmp(words[word].name, args->operands[0]) != 0)
        word++;
    if (word == WORDS)
        return gm_error_set(err, GM_USAGE, "\"%s\": expected backup, restore, check or move",
                            args->operands[0]);
    if (args->operand_count != words[word].operand_count)
        return gm_error_set(err, GM_USAGE, "usage: gradmill broker %s", args->text->usage);
    GM_TRY(gm_stop_start(&stop, (struct gm_stop_calls){.heard = NULL}, err));
    const enum gm_status status =
        word == CHECK  ? check_run(args, &stop.asked, err)
        : word == MOVE ? move_run(args, &stop.asked, err)
                       : backup_or_restore_run(args, word == RESTORE, &stop.asked, err);
    gm_stop_end(&stop);
    return status;
}
