/* Parses PTX declarations, and maps their names to register rows and memory addresses. */
#include <ctype.h>
#include <stdlib.h>

#include "reader.h"

enum {
    THREADS_MAX = 1024,
    /* Variables are this far apart, so that an overrun faults instead of hitting the next one. */
    GAP_BYTES = 256,
    /* Dynamic shared memory starts above the 48 KiB that static shared memory may take. */
    DYNAMIC_ADDRESS = 60 << 10
};

static uint32_t type_read(struct ptx_reader *reader)
{
    const char *type = ptx_next(reader);
    const uint32_t size_bytes = strcmp(type, ".pred") == 0 ? 1 : ptx_type_bytes(type);
    if (size_bytes == 0)
        ptx_refuse(reader, "unknown type", type);
    return size_bytes;
}

static struct ptx_operand register_rows_allocate(struct ptx_kernel *kernel, bool wide,
                                                 uint32_t count)
{
    const struct ptx_operand first = {.row = kernel->row_count, .wide = wide};
    kernel->row_count += wide ? 2 * count : count;
    return first;
}

/* ---- declarations ---- */

void ptx_specials_declare(struct ptx_reader *reader)
{
    static const char *const names[PTX_ROW_PARAMS] = {
        [PTX_ROW_TID] = "%tid.x",         [PTX_ROW_LANEID] = "%laneid",
        [PTX_ROW_NTID] = "%ntid.x",       [PTX_ROW_CTAID_X] = "%ctaid.x",
        [PTX_ROW_CTAID_Y] = "%ctaid.y",   [PTX_ROW_NCTAID_X] = "%nctaid.x",
        [PTX_ROW_NCTAID_Y] = "%nctaid.y",
    };
    for (uint32_t row = 0; row < PTX_ROW_PARAMS; row++)
        PTX_APPEND(reader->names, reader->name_count,
                   (struct ptx_name){.text = names[row], .operand.row = row});
}

static void registers_read(struct ptx_reader *reader)
{
    const bool wide = type_read(reader) == 8;
    do {
        struct ptx_name name = {.text = ptx_next(reader), .kind = PTX_REGISTER};
        if (ptx_accept(reader, "<")) {
            name.count = ptx_number(reader);
            ptx_expect(reader, ">");
        }
        name.operand =
            register_rows_allocate(reader->kernel, wide, name.count > 0 ? name.count : 1);
        PTX_APPEND(reader->names, reader->name_count, name);
    } while (ptx_accept(reader, ","));
}

static void initializer_read(struct ptx_reader *reader, const struct ptx_name *name,
                             uint32_t element_bytes)
{
    uint32_t at = 0;
    ptx_expect(reader, "{");
    do {
        const uint64_t value = ptx_number(reader);
        if (at == name->variable.size_bytes)
            ptx_refuse(reader, "too many values for", name->text);
        memcpy(name->variable.data + at, &value, element_bytes);
        at += element_bytes;
    } while (ptx_accept(reader, ","));
    ptx_expect(reader, "}");
}

static void variable_read(struct ptx_reader *reader, enum ptx_space space)
{
    struct ptx_name name = {.kind = PTX_VARIABLE, .variable.space = space};
    ptx_expect(reader, ".align");
    name.align_bytes = ptx_number(reader);
    const uint32_t element_bytes = type_read(reader);
    uint32_t size_bytes = element_bytes;
    name.text = ptx_next(reader);
    if (ptx_accept(reader, "[")) {
        size_bytes *= *ptx_peek(reader) == ']' ? 0 : ptx_number(reader);
        ptx_expect(reader, "]");
    }
    name.variable.size_bytes = size_bytes;
    name.variable.data = ptx_new(space == PTX_LOCAL ? THREADS_MAX : 1,
                                 size_bytes > 0 ? size_bytes : FAKE_SHARED_BYTES_MAX);
    if (ptx_accept(reader, "="))
        initializer_read(reader, &name, element_bytes);
    PTX_APPEND(reader->names, reader->name_count, name);
}

uint32_t ptx_param_read(struct ptx_reader *reader)
{
    if (strcmp(ptx_peek(reader), ".align") == 0) { /* A structure is read as constant memory. */
        (void)register_rows_allocate(reader->kernel, true, 1);
        variable_read(reader, PTX_CONST);
        const struct ptx_variable *variable = &reader->names[reader->name_count - 1].variable;
        reader->kernel->structure = variable->data;
        return variable->size_bytes;
    }
    const uint32_t size_bytes = type_read(reader);
    if (ptx_accept(reader, ".ptr")) {
        (void)ptx_accept(reader, ".global");
        ptx_expect(reader, ".align");
        (void)ptx_number(reader);
    }
    const struct ptx_name name = {.text = ptx_next(reader),
                                  .kind = PTX_PARAM,
                                  .operand = register_rows_allocate(reader->kernel, true, 1)};
    PTX_APPEND(reader->names, reader->name_count, name);
    return size_bytes;
}

bool ptx_declaration_read(struct ptx_reader *reader)
{
    if (reader->kernel != NULL && ptx_accept(reader, ".reg"))
        registers_read(reader);
    else if (reader->kernel != NULL && ptx_accept(reader, ".param"))
        (void)ptx_param_read(reader);
    else if (ptx_accept(reader, ".shared"))
        variable_read(reader, PTX_SHARED);
    else if (ptx_accept(reader, ".local"))
        variable_read(reader, PTX_LOCAL);
    else if (ptx_accept(reader, ".const"))
        variable_read(reader, PTX_CONST);
    else
        return false;
    ptx_expect(reader, ";");
    return true;
}

/* ---- resolving names in operands ---- */

static struct ptx_operand immediate_of(struct ptx_kernel *kernel, uint64_t value)
{
    for (uint32_t i = 0; i < kernel->immediate_count; i++) {
        if (kernel->immediates[i].value == value)
            return (struct ptx_operand){.row = kernel->immediates[i].row, .wide = true};
    }
    const struct ptx_operand operand = register_rows_allocate(kernel, true, 1);
    PTX_APPEND(kernel->immediates, kernel->immediate_count,
               (struct ptx_immediate){operand.row, value});
    return operand;
}

/* Gives a variable its address. That is an odd multiple of the declared alignment, so that a kernel
   cannot rely on more. */
static void variable_place(struct ptx_reader *reader, struct ptx_name *name)
{
    struct ptx_kernel *kernel = reader->kernel;
    if (kernel->variable_count == PTX_VARIABLES_MAX)
        ptx_refuse(reader, "too many variables before", name->text);
    uint32_t end = 0;
    for (uint32_t i = 0; i < kernel->variable_count; i++) {
        const struct ptx_variable *other = &kernel->variables[i];
        if (other->space == name->variable.space && other->size_bytes > 0)
            end = other->address + other->size_bytes;
    }
    const uint32_t first = name->variable.size_bytes > 0 ? end + GAP_BYTES : DYNAMIC_ADDRESS;
    name->variable.address = ((first / name->align_bytes + 1) | 1) * name->align_bytes;
    name->placed_in = kernel;
    kernel->variables[kernel->variable_count++] = name->variable;
}

static bool name_matches(const struct ptx_name *name, const char *text, uint32_t *index)
{
    *index = 0;
    if (name->count == 0)
        return strcmp(name->text, text) == 0;
    if (!ptx_prefix_skip(&text, name->text) || !isdigit((unsigned char)*text))
        return false;
    char *end;
    *index = strtoul(text, &end, 10);
    return *end == '\0' && *index < name->count;
}

bool ptx_param_follows(struct ptx_reader *reader)
{
    for (uint32_t i = 0; i < reader->name_count; i++) {
        if (reader->names[i].kind == PTX_PARAM &&
            strcmp(reader->names[i].text, ptx_peek(reader)) == 0)
            return true;
    }
    return false;
}

struct ptx_operand ptx_operand_read(struct ptx_reader *reader, bool param)
{
    if (isdigit((unsigned char)*ptx_peek(reader)) || *ptx_peek(reader) == '-')
        return immediate_of(reader->kernel, ptx_number(reader));
    if (ptx_accept(reader, "_")) /* a result that is discarded */
        return register_rows_allocate(reader->kernel, false, 1);
    const char *text = ptx_next(reader);
    for (uint32_t i = reader->name_count, index; i-- > 0;) {
        struct ptx_name *name = &reader->names[i];
        if ((name->kind == PTX_PARAM) != param || !name_matches(name, text, &index))
            continue;
        if (name->kind == PTX_VARIABLE) {
            if (name->placed_in != reader->kernel)
                variable_place(reader, name);
            return immediate_of(reader->kernel, name->variable.address);
        }
        struct ptx_operand operand = name->operand;
        operand.row += operand.wide ? 2 * index : index;
        return operand;
    }
    ptx_refuse(reader, "unknown operand", text);
}
