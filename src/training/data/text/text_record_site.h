/* Reads records at a federated site. A job's template must never run on private records, and a
   stored dataset must give the same rows in every release, so this reader is deliberately simple.
   gm_text_record_site_check rejects records that it could not read completely. */
#ifndef GM_DATA_TEXT_RECORD_SITE_H
#define GM_DATA_TEXT_RECORD_SITE_H

#include "training/data/text/text_record.h"

/* Appends the record's text to `out`. `chat` is NULL if the model's chat template is not a built-in
   one. If `out` is NULL, the record is only checked for faults that no model could accept. */
enum gm_status gm_text_record_site_read(const json_t *record, const struct gm_chat_format *chat,
                                        enum gm_record_kind *kind, struct gm_text_sample *out,
                                        struct gm_error *err) GM_MUST_USE;

#endif
