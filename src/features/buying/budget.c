#include "features/buying/budget.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/os/path.h"
#include "foundations/base/text.h"
#include "roles/client/account/members.h"

enum { PPM_PER_CENT = 10000 };

enum gm_status gm_budget_max_price_read(const struct gm_args *args, uint64_t usual, uint64_t *out,
                                        struct gm_error *err)
{
    const char *price = gm_args_value(args, "--max-price");
    *out = price == NULL ? usual : GM_PRICE_LASTS;
    return price == NULL || strcmp(price, "auto") == 0
               ? GM_OK
               : gm_text_credits("--max-price", price, out, err);
}

enum gm_status gm_budget_redo_share_read(const struct gm_args *args, uint64_t usual,
                                         uint64_t *out_ppm, struct gm_error *err)
{
    const char *share = gm_args_value(args, "--redo");
    char number[4] = "";
    *out_ppm = usual;
    if (share == NULL)
        return GM_OK;
    const size_t length = strlen(share);
    if (length < 2 || length > sizeof number || share[length - 1] != '%')
        return gm_error_set(err, GM_USAGE, "--redo: \"%s\" is not a percentage such as 30%%",
                            share);
    memcpy(number, share, length - 1);
    GM_TRY(gm_text_u64("--redo", number, 0, 100, out_ppm, err));
    *out_ppm *= PPM_PER_CENT;
    return GM_OK;
}

/* Adds a comma-separated list of workers. An empty name is an error, so that an unset shell
   variable cannot lift the restriction. */
static enum gm_status worker_names_add(struct gm_buf *list, const char *text, struct gm_error *err)
{
    for (;;) {
        char word[GM_PATH_MAX];
        text += strspn(text, " ");
        const size_t size = strcspn(text, ",");
        if (size == 0)
            return gm_error_set(err, GM_USAGE, "a name is missing");
        (void)snprintf(word, sizeof word, "%.*s", (int)size, text);
        GM_TRY(gm_member_list_append(list, word, err));
        if (text[size] == '\0')
            return GM_OK;
        text += size + 1;
    }
}

/* The budget's list becomes a view of `room`, and is empty if no workers are named. No member or
   group can be called "any". */
static enum gm_status workers_read(const struct gm_args *args,
                                   uint8_t room[static GM_ADMITTED_BYTES_MAX],
                                   struct gm_market_budget *out, struct gm_error *err)
{
    const char *value = gm_args_value(args, "--workers");
    const char *state = gm_args_value(args, "--state");
    enum gm_status status = GM_OK;
    struct gm_buf list;
    out->workers = (struct gm_bytes){room, 0};
    if (value == NULL)
        return state == NULL ? GM_OK : gm_moved_job_workers_check(state, err);
    gm_buf_init(&list, GM_ADMITTED_BYTES_MAX);
    for (size_t i = 0; i < args->repeat_count && status == GM_OK; i++) {
        if (strcmp(args->repeats[i].name, "--workers") == 0)
            status = worker_names_add(&list, args->repeats[i].value, err);
    }
    /* The option was not on the command line, so `value` is from the environment. */
    if (status == GM_OK && list.size_bytes == 0)
        status = worker_names_add(&list, value, err);
    out->any_worker = list.size_bytes == 3 && memcmp(list.data, "any", 3) == 0;
    if (status == GM_OK && !out->any_worker)
        memcpy(room, list.data, out->workers.size_bytes = list.size_bytes);
    gm_buf_fini(&list);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "--workers");
}

/* Loads the public key of every --pay option into `out`, of which *list becomes a view. */
static enum gm_status payees_read(const struct gm_args *args,
                                  struct gm_key_public out[static GM_PAYEES_MAX],
                                  struct gm_bytes *list, struct gm_error *err)
{
    size_t count = 0;
    for (size_t i = 0; i < args->repeat_count && count < GM_PAYEES_MAX; i++) {
        if (strcmp(args->repeats[i].name, "--pay") == 0)
            GM_TRY(gm_key_public_load(&out[count++], args->repeats[i].value, err));
    }
    *list = (struct gm_bytes){out->bytes, count * sizeof *out};
    return GM_OK;
}

static enum gm_status second_key_read(const struct gm_args *args, struct gm_key_public *room,
                                      struct gm_bytes *out, struct gm_error *err)
{
    const char *key = gm_args_given(args, "--second");
    if (key != NULL && gm_key_public_load(room, key, NULL) != GM_OK)
        return gm_error_set(err, GM_USAGE,
                            "--second: %s is neither a public key's file, such as "
                            "worker.key.pub, nor its 64 hex digits",
                            key);
    *out = (struct gm_bytes){room->bytes, key != NULL ? sizeof room->bytes : 0};
    return GM_OK;
}

/* Reads --priority only from the command line, since GRADMILL_PRIORITY means a worker's scheduling
   class. */
static enum gm_status priority_read(const struct gm_args *args, uint64_t *out, struct gm_error *err)
{
    const char *text = gm_args_given(args, "--priority");
    return text == NULL ? GM_OK : gm_text_u64("--priority", text, 0, GM_PRIORITY_MAX, out, err);
}

enum gm_status gm_budget_read(const struct gm_args *args, struct gm_budget_options *out,
                              struct gm_error *err)
{
    struct gm_market_budget *budget = &out->budget;
    const char *amount = gm_args_value(args, "--budget");
    *budget = (struct gm_market_budget){.id = gm_args_given(args, "--id")};
    if (amount != NULL)
        GM_TRY(gm_text_credits("--budget", amount, &budget->nano, err));
    GM_TRY(gm_budget_max_price_read(args, 0, &budget->price_max, err));
    GM_TRY(gm_budget_redo_share_read(args, GM_REDO_PPM, &budget->redo_ppm, err));
    GM_TRY(payees_read(args, out->payees, &budget->payees, err));
    GM_TRY(workers_read(args, out->workers, budget, err));
    GM_TRY(second_key_read(args, &out->second, &budget->second, err));
    return priority_read(args, &budget->priority, err);
}
