/* Records as federated sites read them. No template from a job runs on private records, and a
   dataset that a site has stored gives the same rows in every release, so this reader stays as
   simple as it is: gm_text_record_site_check keeps out what it would lose. */
#ifndef GM_DATA_TEXT_RECORD_SITE_H
#define GM_DATA_TEXT_RECORD_SITE_H

#include "data/text/text_record.h"

/* Appends to `out`. `chat` NULL: the model's template is not a built-in one. `out` NULL: the record
   is only checked, for what no model could read. */
enum gm_status gm_text_record_site_read(const json_t *record, const struct gm_chat_format *chat,
                                        enum gm_record_kind *kind, struct gm_text_sample *out,
                                        struct gm_error *err) GM_MUST_USE;

#endif
