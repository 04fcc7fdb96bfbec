/* Reads and writes a model card's file. Its last line, the seal, has a hash of the others. */
#ifndef GM_TRAINER_RESULT_CARD_FILE_H
#define GM_TRAINER_RESULT_CARD_FILE_H

#include "foundations/base/bytes.h"
#include "foundations/base/status.h"

enum { GM_CARD_BYTES_MAX = 8 << 20 };

/* Returns the text of the folder's README.md, which the caller frees, or NULL if unreadable. */
char *gm_card_file_read(const char *folder);
/* Cuts off the last line and returns true if it is the rest's hash, as in an unedited card. */
bool gm_card_seal_strip(char *text);
/* Appends the seal to `text`, and writes it unless the folder has a card of the user's. */
enum gm_status gm_card_file_write(const char *folder, struct gm_buf *text,
                                  struct gm_error *err) GM_MUST_USE;

#endif
