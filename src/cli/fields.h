/* Reads the fields of the library's records, and prints them as JSON on standard output. */
#ifndef GM_CLI_FIELDS_H
#define GM_CLI_FIELDS_H

#include <stdint.h>

#include "api/record.h"

/* A field that holds a whole number, or credits; 0 if there is none. */
unsigned long long gm_field_count(const gradmill_record *record, const char *name);
uint64_t gm_field_nano(const gradmill_record *record, const char *name);

/* As fields of a JSON object that is being printed; `names` has spaces between them. Those that the
   record lacks are left out. */
void gm_fields_print(const gradmill_record *record, const char *names);
/* A line of JSON: these fields as an event, or the whole record. */
void gm_event_print(const char *event, const gradmill_record *record, const char *names);
void gm_record_print(const gradmill_record *record);

#endif
