/* Turns the functions of a file into code. Every instruction is decoded here, whether it will run
   or not. Calls are inlined, so that a lane's whole control state is its program counter. */
#include <stdio.h>
#include <stdlib.h>

#include "reader.h"

enum { OPERANDS_MAX = 144, CALL_DEPTH_MAX = 8 };

struct label {
    const char *name;
    uint32_t pc;
};

struct function {
    uint32_t depth; /* the nesting depth of inlined calls */
    struct label *labels, *branches;
    uint32_t label_count, branch_count;
};

struct operands {
    struct ptx_operand all[OPERANDS_MAX];
    uint32_t count;
};

static const char END_LABEL[] = "the end";

static void body_read(struct ptx_reader *reader, uint32_t depth);

/* ---- instructions ---- */

static void operand_add(struct ptx_reader *reader, struct operands *operands, bool param)
{
    if (operands->count == OPERANDS_MAX)
        ptx_refuse(reader, "too many operands before", ptx_peek(reader));
    operands->all[operands->count++] = ptx_operand_read(reader, param);
}

static void list_read(struct ptx_reader *reader, struct operands *operands, bool param,
                      const char *end)
{
    while (!ptx_accept(reader, end)) {
        operand_add(reader, operands, param);
        (void)ptx_accept(reader, ",");
    }
}

static void operands_read(struct ptx_reader *reader, struct ptx_instruction *in)
{
    struct operands operands;
    operands.count = 0;
    while (!ptx_accept(reader, ";")) {
        if (operands.count > 0 && !(strncmp(in->opcode, "shfl", 4) == 0 && ptx_accept(reader, "|")))
            ptx_expect(reader, ",");
        if (ptx_accept(reader, "{")) {
            list_read(reader, &operands, false, "}");
        } else if (ptx_accept(reader, "[")) {
            if (strncmp(in->opcode, "ld.param", 8) == 0 && !ptx_param_follows(reader)) {
                char *opcode = ptx_new(strlen(in->opcode) + 1, 1);
                (void)snprintf(opcode, strlen(in->opcode) + 1, "ld.const%s", in->opcode + 8);
                in->opcode = opcode;
            }
            operand_add(reader, &operands, strstr(in->opcode, ".param") != NULL);
            if (ptx_accept(reader, "+"))
                operands.all[operands.count - 1].offset_bytes = (int32_t)ptx_number(reader);
            ptx_expect(reader, "]");
        } else {
            operand_add(reader, &operands, false);
        }
    }
    in->operand_count = operands.count;
    in->operands = ptx_new(operands.count > PTX_OPERANDS_MIN ? operands.count : PTX_OPERANDS_MIN,
                           sizeof *in->operands);
    memcpy(in->operands, operands.all, operands.count * sizeof *in->operands);
}

/* Decodes ld.param and st.param. Parameters live in registers here, so loading or storing one is a
   conversion to the target's width. */
static bool param_decode(struct ptx_instruction *in, const char *type)
{
    char opcode[32];
    if (ptx_type_bytes(type) == 0 || in->operands[0].offset_bytes != 0 ||
        in->operands[1].offset_bytes != 0)
        return false;
    (void)snprintf(opcode, sizeof opcode, "cvt.u%d.%c%u", in->operands[0].wide ? 64 : 32,
                   type[1] == 's' ? 's' : 'u', 8 * ptx_type_bytes(type));
    return ptx_arithmetic_decode(in, opcode);
}

static bool decode(struct ptx_instruction *in, bool begins_with_vector)
{
    const char *rest = in->opcode;
    if (ptx_prefix_skip(&rest, "ld.param") || ptx_prefix_skip(&rest, "st.param"))
        return param_decode(in, rest);
    if (in->operand_count > 2 && ptx_prefix_skip(&rest, "mov")) {
        char opcode[32];
        (void)snprintf(opcode, sizeof opcode, "%s%s", begins_with_vector ? "unpack" : "pack", rest);
        return in->operand_count == 3 && ptx_arithmetic_decode(in, opcode);
    }
    return ptx_arithmetic_decode(in, rest) || ptx_access_decode(in, rest) ||
           ptx_exchange_decode(in, rest) || ptx_matrix_decode(in, rest);
}

static void instruction_read(struct ptx_reader *reader, struct function *function)
{
    struct ptx_kernel *kernel = reader->kernel;
    struct ptx_instruction in = {.line = reader->tokens[reader->at].line, .cost = 1};
    if (ptx_accept(reader, "@")) {
        in.guarded = true;
        in.guard_negated = ptx_accept(reader, "!");
        in.guard_row = ptx_operand_read(reader, false).row;
    }
    in.opcode = ptx_next(reader);
    const bool returns = strcmp(in.opcode, "ret") == 0;
    if (returns || strcmp(in.opcode, "bra") == 0 || strcmp(in.opcode, "bra.uni") == 0) {
        const struct label branch = {returns ? END_LABEL : ptx_next(reader), kernel->code_count};
        PTX_APPEND(function->branches, function->branch_count, branch);
        in.flow = PTX_BRANCH;
        ptx_expect(reader, ";");
    } else {
        const bool begins_with_vector = *ptx_peek(reader) == '{';
        operands_read(reader, &in);
        if (!decode(&in, begins_with_vector))
            ptx_refuse(reader, "unknown instruction", in.opcode);
    }
    PTX_APPEND(kernel->code, kernel->code_count, in);
}

/* ---- calls ---- */

/* Reads a parameter list, and returns its length. The sizes are stored in `sizes_bytes`, unless
   that is NULL. */
static uint32_t params_read(struct ptx_reader *reader, size_t *sizes_bytes)
{
    uint32_t count = 0;
    if (!ptx_accept(reader, "("))
        return 0;
    for (; count < FAKE_PARAMS_MAX && ptx_accept(reader, ".param"); count++) {
        const uint32_t size_bytes = ptx_param_read(reader);
        if (sizes_bytes != NULL)
            sizes_bytes[count] = size_bytes;
        (void)ptx_accept(reader, ",");
    }
    ptx_expect(reader, ")");
    return count;
}

/* Moves to the body of a function, and declares its result and its parameters. */
static void callee_enter(struct ptx_reader *reader, const char *name)
{
    const uint32_t scope = reader->name_count;
    for (reader->at = 0; *ptx_peek(reader) != '\0'; reader->name_count = scope) {
        if (strcmp(ptx_next(reader), ".func") != 0)
            continue;
        (void)params_read(reader, NULL);
        if (!ptx_accept(reader, name))
            continue;
        (void)params_read(reader, NULL);
        if (*ptx_peek(reader) == '{')
            return;
    }
    ptx_refuse(reader, "unknown function", name);
}

static void call_read(struct ptx_reader *reader, uint32_t depth)
{
    struct operands arguments = {.count = 0};
    if (ptx_accept(reader, "(")) {
        list_read(reader, &arguments, true, ")");
        ptx_expect(reader, ",");
    }
    const char *name = ptx_next(reader);
    if (ptx_accept(reader, ",") && ptx_accept(reader, "("))
        list_read(reader, &arguments, true, ")");
    ptx_expect(reader, ";");
    const uint32_t after = reader->at, scope = reader->name_count;
    callee_enter(reader, name);
    if (depth == CALL_DEPTH_MAX || reader->name_count - scope != arguments.count)
        ptx_refuse(reader, "cannot inline", name);
    for (uint32_t i = 0; i < arguments.count; i++)
        reader->names[scope + i].operand = arguments.all[i];
    body_read(reader, depth + 1);
    reader->at = after;
    reader->name_count = scope;
}

/* ---- functions ---- */

static void label_add(const struct ptx_reader *reader, struct function *function, const char *name)
{
    PTX_APPEND(function->labels, function->label_count,
               (struct label){name, reader->kernel->code_count});
}

static void scope_read(struct ptx_reader *reader, struct function *function)
{
    const uint32_t scope = reader->name_count;
    ptx_expect(reader, "{");
    while (!ptx_accept(reader, "}")) {
        if (*ptx_peek(reader) == '{') {
            scope_read(reader, function);
        } else if (ptx_accept(reader, ".pragma")) {
            (void)ptx_next(reader);
            ptx_expect(reader, ";");
        } else if (ptx_accept(reader, "call.uni") || ptx_accept(reader, "call")) {
            call_read(reader, function->depth);
        } else if (*ptx_peek(reader) == '$') {
            label_add(reader, function, ptx_next(reader));
            ptx_expect(reader, ":");
        } else if (!ptx_declaration_read(reader)) {
            instruction_read(reader, function);
        }
    }
    reader->name_count = scope;
}

static int label_compare(const void *a, const void *b)
{
    return strcmp(((const struct label *)a)->name, ((const struct label *)b)->name);
}

static void body_read(struct ptx_reader *reader, uint32_t depth)
{
    struct function function = {.depth = depth};
    scope_read(reader, &function);
    label_add(reader, &function, END_LABEL);
    qsort(function.labels, function.label_count, sizeof *function.labels, label_compare);
    for (uint32_t i = 0; i < function.branch_count; i++) {
        const struct label *branch = &function.branches[i];
        const struct label *target =
            bsearch(branch, function.labels, function.label_count, sizeof *target, label_compare);
        if (target == NULL)
            ptx_refuse(reader, "unknown label", branch->name);
        reader->kernel->code[branch->pc].target = target->pc;
    }
    free(function.labels);
    free(function.branches);
}

static struct ptx_kernel *function_read(struct ptx_reader *reader)
{
    const uint32_t scope = reader->name_count;
    struct ptx_kernel *kernel = reader->kernel = ptx_new(1, sizeof *kernel);
    kernel->path = reader->path;
    kernel->row_count = PTX_ROW_PARAMS;
    (void)params_read(reader, NULL);
    kernel->base.name = ptx_next(reader);
    kernel->base.param_count = params_read(reader, kernel->param_bytes);
    if (ptx_accept(reader, ".maxntid")) {
        kernel->base.group_items = ptx_number(reader);
        while (ptx_accept(reader, ","))
            ptx_expect(reader, "1");
    }
    if (ptx_accept(reader, ".minnctapersm"))
        (void)ptx_number(reader);
    if (!ptx_accept(reader, ";"))
        body_read(reader, 0);
    PTX_APPEND(kernel->code, kernel->code_count,
               (struct ptx_instruction){.opcode = "exit", .flow = PTX_EXIT});
    reader->name_count = scope;
    reader->kernel = NULL;
    return kernel;
}

void ptx_file_parse(const char *path, void (*found)(struct ptx_kernel *kernel))
{
    struct ptx_reader reader = {.path = path};
    ptx_tokens_read(&reader);
    ptx_specials_declare(&reader);
    while (*ptx_peek(&reader) != '\0') {
        if (ptx_accept(&reader, ".visible") || ptx_accept(&reader, ".extern"))
            continue;
        if (ptx_accept(&reader, ".version") || ptx_accept(&reader, ".target"))
            (void)ptx_next(&reader);
        else if (ptx_accept(&reader, ".address_size"))
            ptx_expect(&reader, "64");
        else if (ptx_accept(&reader, ".entry"))
            found(function_read(&reader));
        else if (ptx_accept(&reader, ".func"))
            /* The function is only validated here, since each call parses it again for inlining. */
            (void)function_read(&reader);
        else if (!ptx_declaration_read(&reader))
            ptx_refuse(&reader, "unknown directive", ptx_next(&reader));
    }
    free(reader.tokens);
    free(reader.names);
}
