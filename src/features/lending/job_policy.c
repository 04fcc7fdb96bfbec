#include "features/lending/job_policy.h"

#include <pthread.h>
#include <stdio.h>

#include "features/lending/price_hook.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"

enum { POLICY_BYTES = 64 << 10, COMMAND_MS = 5000, DEAL_SIZE = 512 };

enum gm_status gm_job_policy_read(struct gm_job_policy *deals, const struct gm_args *args,
                                  struct gm_error *err)
{
    const char *path = gm_args_value(args, "--policy");
    struct gm_buf text;
    if (path == NULL)
        return GM_OK;
    gm_buf_init(&text, POLICY_BYTES);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK)
        status = gm_policy_parse(path, gm_buf_view(&text), gm_key_public_load, &deals->policy, err);
    gm_buf_fini(&text);
    deals->has_policy = status == GM_OK;
    return status;
}

enum gm_status gm_job_policy_consult(const char *command, const struct gm_policy_deal *deal,
                                     struct gm_error *err)
{
    /* The policy's command never runs twice at once, so it need not be written for that. */
    static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER;
    const char *const argv[] = {command, NULL};
    char text[DEAL_SIZE], price[GM_TEXT_CREDITS_CHARS];
    double wanted;
    (void)gm_text_from_credits(price, deal->price);
    const int length =
        snprintf(text, sizeof text,
                 "{\"job\":\"%s\",\"owner\":\"%s\",\"profile\":\"%s\","
                 "\"price\":%s,\"minutes\":%llu}\n",
                 deal->job, deal->owner, deal->profile, price, (unsigned long long)deal->minutes);
    (void)pthread_mutex_lock(&one_at_a_time);
    const enum gm_status status = gm_price_hook(
        argv, (struct gm_bytes){(const uint8_t *)text, (size_t)length}, COMMAND_MS, &wanted, err);
    (void)pthread_mutex_unlock(&one_at_a_time);
    if (status != GM_OK) {
        err->status = status == GM_TIMEOUT || status == GM_INVALID ? GM_INVALID : GM_NOT_FOUND;
        return err->status;
    }
    return wanted * 1e9 <= (double)deal->price
               ? GM_OK
               : gm_error_set(err, GM_REFUSED, "the policy's program %s wants %g: leaves", command,
                              wanted);
}
