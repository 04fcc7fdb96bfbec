#include "features/buying/job_page.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/http/server/report.h"

static enum gm_status page_write(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 const char *path, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PAGE_ASK};
    struct gm_reply reply;
    struct gm_buf page;
    memcpy(request.page_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_PAGE, &reply, err));
    gm_buf_init(&page, SIZE_MAX);
    gm_page_report_write(reply.message.page.json, &page);
    gm_reply_fini(&reply);
    enum gm_status status;
    uint32_t retries = 0;
    do
        status = page.status == GM_OK ? gm_file_write(path, 0644, gm_buf_view(&page), err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    while (gm_market_disk_await(market, status, &retries, err));
    gm_buf_fini(&page);
    return status;
}

void gm_buyer_page_save(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                        const char *dir)
{
    struct gm_error why;
    char *path = gm_path_join(dir, "job.html");
    if (path == NULL)
        return;
    gm_path_discard(path); /* If the new page fails, none is better than an old one. */
    if (page_write(&buyer->market, id, path, &why) != GM_OK)
        gm_call_log(buyer->call, GM_LOG_WARN, "job.html was not written: %s", why.text);
    gm_mem_free(path);
}
