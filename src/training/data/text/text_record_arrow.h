/* Arrow and pandas give all objects of a column the same members and types. So datasets that went
   through them have nulls in each tool and call for the parameters of all other tools, and 2.0
   for 2 where another call lacks that argument or has a fraction. */
#ifndef GM_DATA_TEXT_RECORD_ARROW_H
#define GM_DATA_TEXT_RECORD_ARROW_H

#include "training/data/text/text_record_notes.h"

/* Undoes what Arrow did to the "tools" in `variables` and to the tool calls' arguments in
   `messages` (from gm_record_messages_add). They are replaced by copies without the nulls that the
   schemas forbid. With `narrows`, 2.0 also becomes 2 where a schema asks for an integer. */
enum gm_status gm_record_arrow_artifacts_remove(json_t *variables, json_t *messages, bool narrows,
                                                bool noted[GM_NOTE_COUNT],
                                                struct gm_error *err) GM_MUST_USE;

#endif
