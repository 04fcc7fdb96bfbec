/* Arrow gives all objects of a column the same members, so datasets that went through it have
   nulls in each tool and call for the parameters of all other tools. */
#ifndef GM_DATA_TEXT_RECORD_NULLS_H
#define GM_DATA_TEXT_RECORD_NULLS_H

#include <jansson.h>

#include "base/bytes.h"

/* Replaces the "tools" of `variables` and the arguments of the calls in `messages`, which are as
   gm_record_messages_add makes them, by copies without the nulls that the schemas do not allow.
   Sets *removed if there were any, and *kept if a call that has no schema has a null. */
enum gm_status gm_record_nulls_remove(json_t *variables, json_t *messages, bool *removed,
                                      bool *kept, struct gm_error *err) GM_MUST_USE;

#endif
