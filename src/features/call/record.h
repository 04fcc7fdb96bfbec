/* The definition of gradmill_record, the library's type for results and events, for its own code
   and the command line. */
#ifndef GM_CALL_RECORD_H
#define GM_CALL_RECORD_H

#include <gradmill.h>
#include <jansson.h>

struct gradmill_record {
    json_t *object; /* NULL if the record has no fields. */
    char *json;     /* The serialized object, cached on first use. */
};

void gm_record_fini(struct gradmill_record *record);

#endif
