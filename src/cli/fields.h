/* Reads the fields of the library's records, and prints them as JSON on standard output. */
#ifndef GM_CLI_FIELDS_H
#define GM_CLI_FIELDS_H

#include <stdint.h>

#include "features/call/record.h"
#include "foundations/base/money.h"
#include "foundations/base/status.h"

/* These return a field that holds an integer, or an amount of credits in nano-credits, or 0 if it
   is absent. */
unsigned long long gm_field_count(const gradmill_record *record, const char *name);
uint64_t gm_field_nano(const gradmill_record *record, const char *name);
/* Formats a field of credits in the record's "currency", as GM_MONEY does. */
#define GM_FIELD_MONEY(record, name)                                                               \
    GM_MONEY(gm_field_nano(record, name), gradmill_record_text(record, "currency"))
bool gm_field_is_true(const gradmill_record *record, const char *name);
/* These return a nested object, or an item of a nested list, or an empty record if there is
   none. */
gradmill_record gm_field_record(const gradmill_record *record, const char *name);
gradmill_record gm_field_item(const gradmill_record *record, const char *name, size_t index);

/* Prints the fields in the space-separated list `names`, as members of a JSON object that is
   already open. Fields that the record lacks are left out. */
void gm_fields_print(const gradmill_record *record, const char *names);
/* These print one line of JSON: the named fields as an event, the whole record, or the record
   without one field. */
void gm_event_print(const char *event, const gradmill_record *record, const char *names);
void gm_record_print(const gradmill_record *record);
void gm_record_print_without(const gradmill_record *record, const char *name);
/* Flushes standard output, and returns GM_IO if any output was lost. */
enum gm_status gm_stdout_flush(struct gm_error *err) GM_MUST_USE;

#endif
