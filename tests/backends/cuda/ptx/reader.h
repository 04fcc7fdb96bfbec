/* The state of reading one file of PTX. */
#ifndef GM_TESTS_CUDA_PTX_READER_H
#define GM_TESTS_CUDA_PTX_READER_H

#include "ptx.h"

/* A word such as "ld.global.f32", "%r7" or "-16", a string, or one character of punctuation. */
struct ptx_token {
    const char *text;
    uint32_t line;
};

enum ptx_name_kind { PTX_REGISTER, PTX_PARAM, PTX_VARIABLE };

struct ptx_name {
    const char *text;
    enum ptx_name_kind kind;
    struct ptx_operand operand;
    uint32_t count; /* N for a register range "%r<N>", or else 0 */
    struct ptx_variable variable;
    uint32_t align_bytes;
    const struct ptx_kernel *placed_in; /* the kernel in which the variable was given its address */
};

struct ptx_reader {
    const char *path;
    struct ptx_token *tokens; /* The last token is the empty string. */
    uint32_t token_count, at;
    struct ptx_name *names; /* the names in scope, innermost last */
    uint32_t name_count;
    struct ptx_kernel *kernel;
};

/* ---- tokens.c ---- */

void ptx_tokens_read(struct ptx_reader *reader);
const char *ptx_peek(const struct ptx_reader *reader);
const char *ptx_next(struct ptx_reader *reader);
bool ptx_accept(struct ptx_reader *reader, const char *text);
void ptx_expect(struct ptx_reader *reader, const char *text);
/* Reads an integer literal, or a float literal as its bits. */
uint64_t ptx_number(struct ptx_reader *reader);
[[noreturn]] void ptx_refuse(const struct ptx_reader *reader, const char *what, const char *text);

/* ---- names.c ---- */

void ptx_specials_declare(struct ptx_reader *reader);
/* Reads a declaration, if one comes next. */
bool ptx_declaration_read(struct ptx_reader *reader);
/* Reads what follows ".param", and returns the parameter's size. */
uint32_t ptx_param_read(struct ptx_reader *reader);
/* Whether the next token names a parameter that lives in a register. */
bool ptx_param_follows(struct ptx_reader *reader);
/* Reads a name or a number. `param` says whether it must be a parameter or must not be one. */
struct ptx_operand ptx_operand_read(struct ptx_reader *reader, bool param);

#endif
