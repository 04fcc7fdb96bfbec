/* Prints the result of gradmill_verify on standard output, in a form for people to read. */
#ifndef GM_CLI_VERIFY_VERIFY_PRINT_H
#define GM_CLI_VERIFY_VERIFY_PRINT_H

#include "features/call/record.h"

/* `asked` is true if the user named a signer's key to trust, as with --key. */
void gm_verify_print(const gradmill_record *result, bool asked);

#endif
