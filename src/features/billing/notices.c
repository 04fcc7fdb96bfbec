#include "features/billing/notices.h"

#include <string.h>

#include "features/call/json.h"
#include "features/call/version.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

enum { NOTICE_SIZE = 1024 };

static void notice_add(json_t *list, const char *kind, char text[static NOTICE_SIZE])
{
    gm_plain_text(text);
    (void)json_array_append_new(
        list, json_pack("{s:s, s:o}", "kind", kind, "text", gm_json_text(text, strlen(text))));
    text[0] = '\0';
}

static void change_describe(const struct gm_market_terms *terms, const char *currency,
                            char out[static NOTICE_SIZE])
{
    const struct gm_terms *next = &terms->next.terms;
    char when[GM_TEXT_TIME_CHARS];
    gm_text_append(out, NOTICE_SIZE,
                   "new terms from %s: %s%s per TFLOPS-hour (now %s), and a fee of %g%% (now "
                   "%g%%); see gradmill terms",
                   gm_text_from_time(when, terms->next.from_s),
                   next->moves != 0 ? "a moving price that starts at " : "",
                   GM_MONEY(next->price, next->currency), GM_MONEY(terms->price, currency),
                   (double)next->fee_ppm / 1e4, (double)terms->fee_ppm / 1e4);
}

void gm_notices_rows_emit(const json_t *notices,
                          void (*row)(void *ctx, const char *name, const char *text), void *ctx)
{
    for (size_t i = 0; i < json_array_size(notices); i++)
        row(ctx, gm_json_text_get(json_array_get(notices, i), "kind"),
            gm_json_text_get(json_array_get(notices, i), "text"));
}

json_t *gm_notices_json(const struct gm_market_terms *terms, const char *currency)
{
    char text[NOTICE_SIZE] = "";
    json_t *list = json_array();
    if (terms->has_next) {
        change_describe(terms, currency, text);
        notice_add(list, "terms", text);
    }
    if (gm_market_recommends_upgrade(terms, GM_VERSION)) {
        gm_text_append(text, sizeof text, "the operator recommends version %s, and this is %s%s%s",
                       terms->version, GM_VERSION, terms->version_url[0] != '\0' ? ": " : "",
                       terms->version_url);
        notice_add(list, "upgrade", text);
    }
    if (terms->message[0] != '\0') {
        gm_text_append(text, sizeof text, "the operator says: %s", terms->message);
        notice_add(list, "message", text);
    }
    return list;
}
