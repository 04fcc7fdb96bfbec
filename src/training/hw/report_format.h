/* Inside the report: its keys. Fixed once reports were issued. */
#ifndef GM_HW_REPORT_FORMAT_H
#define GM_HW_REPORT_FORMAT_H

#include "foundations/trust/cbor/schema.h"
#include "foundations/trust/token/token_claims.h"

#define GM_REPORT_TYP     "application/gradmill-bench+cwt"
#define GM_REPORT_PROFILE "urn:gradmill:bench:1"

enum { GM_REPORT_CLAIM = -65546 };

extern const struct gm_schema_field gm_report_fields[]; /* of a struct gm_report, in that claim */

enum gm_status gm_report_text_read(struct gm_cbor_reader *r, const char *name, char *out,
                                   size_t size_bytes) GM_MUST_USE;

#endif
