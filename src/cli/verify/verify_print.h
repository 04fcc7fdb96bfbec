/* What gradmill_verify found, for people, on standard output. */
#ifndef GM_CLI_VERIFY_VERIFY_PRINT_H
#define GM_CLI_VERIFY_VERIFY_PRINT_H

#include "api/record.h"
#include "api/verify/token_text.h"

/* `asked`: some key was named. */
void gm_verify_print(const gradmill_record *result, bool asked);
/* `trusted`: the signer's key was named. */
void gm_token_text_print(const struct gm_token_text *token, bool trusted, bool asked);

#endif
