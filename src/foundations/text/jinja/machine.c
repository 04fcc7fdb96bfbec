/* The interpreter's arena allocator, the stack on which text is built, and error exits by
   longjmp. */
#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/utf8.h"
#include "foundations/text/jinja/value.h"

enum { BLOCK_BYTES = 32 << 10 };

struct block {
    struct block *next;
};

/* The header before the bytes of a growable value. Several values may be prefixes of those bytes,
   and only the longest may grow in place. */
struct growth {
    size_t used_bytes, capacity_bytes;
};

enum gm_status gm_jj_run_catching_errors(struct machine *m, void (*work)(void *), void *ctx,
                                         struct gm_error *err)
{
    if (setjmp(m->exit) == 0) {
        work(ctx);
        return GM_OK;
    }
    if (err)
        *err = m->error;
    return m->error.status;
}

void gm_jj_fail(struct machine *m, enum gm_status status, const char *format, ...)
{
    char text[GM_ERROR_TEXT_SIZE - 64];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    text[gm_utf8_valid_prefix_bytes((struct gm_bytes){(const uint8_t *)text, strlen(text)})] = '\0';
    for (char *c = text; *c; c++)
        if ((uint8_t)*c < ' ' || *c == 0x7f)
            *c = ' ';
    gm_error_set(&m->error, status, "%s%s", text,
                 status == GM_UNSUPPORTED ? " is not supported" : "");
    if (m->line > 0)
        gm_error_at(&m->error, status, "line %u", m->line);
    longjmp(m->exit, 1);
}

void gm_jj_free(struct block *blocks)
{
    while (blocks) {
        struct block *next = blocks->next;
        gm_mem_free(blocks);
        blocks = next;
    }
}

static char *block_add(struct machine *m, size_t size_bytes)
{
    if (size_bytes > (uint64_t)m->bytes_left)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on memory");
    m->bytes_left -= (int64_t)size_bytes;
    struct block *block = gm_mem_resize(NULL, 1, sizeof *block + size_bytes);
    if (!block)
        gm_jj_fail(m, GM_NO_MEMORY, "there is no memory for the template");
    block->next = m->blocks;
    m->blocks = block;
    return (char *)(block + 1);
}

void *gm_jj_alloc(struct machine *m, size_t size_bytes)
{
    size_bytes = (size_bytes + 7) & ~(size_t)7;
    if (size_bytes >= m->room_bytes) {
        if (size_bytes >= BLOCK_BYTES / 4)
            return block_add(m, size_bytes);
        m->room = block_add(m, BLOCK_BYTES);
        m->room_bytes = BLOCK_BYTES;
    }
    m->room += size_bytes;
    m->room_bytes -= size_bytes;
    return m->room - size_bytes;
}

struct value gm_jj_concatenate(struct machine *m, struct value a, struct value b)
{
    size_t unit = a.kind == STRING ? 1 : sizeof(struct value);
    size_t a_bytes = a.size * unit, b_bytes = b.size * unit, sum = a_bytes + b_bytes;
    struct growth *g = a.growable ? (struct growth *)a.address - 1 : NULL;
    if (!g || g->used_bytes != a_bytes || g->capacity_bytes < sum) {
        size_t capacity = sum + (g ? sum / 2 : 0) + 32;
        gm_jj_steps_charge(m, a_bytes / BYTES_PER_STEP);
        g = gm_jj_alloc(m, sizeof *g + capacity);
        g->capacity_bytes = capacity;
        memcpy(g + 1, a.address, a_bytes);
    }
    gm_jj_steps_charge(m, b_bytes / BYTES_PER_STEP);
    memcpy((char *)(g + 1) + a_bytes, b.address, b_bytes);
    g->used_bytes = sum;
    return (struct value){
        .kind = a.kind, .growable = true, .size = a.size + b.size, .address = g + 1};
}

void gm_jj_put_bytes(struct machine *m, const void *data, size_t size_bytes)
{
    gm_jj_steps_charge(m, 1 + size_bytes / BYTES_PER_STEP);
    if (size_bytes > 0)
        gm_buf_append(&m->stack, data, size_bytes);
    if (m->stack.status == GM_LIMIT)
        gm_jj_fail(m, GM_LIMIT, "the template exceeds the limit on output");
    if (m->stack.status != GM_OK)
        gm_jj_fail(m, m->stack.status, "there is no memory for the template's output");
}

struct value gm_jj_stack_take(struct machine *m, size_t mark, enum kind kind)
{
    size_t size_bytes = m->stack.size_bytes - mark;
    void *copy = gm_jj_alloc(m, size_bytes);
    if (size_bytes > 0)
        memcpy(copy, m->stack.data + mark, size_bytes);
    m->stack.size_bytes = mark;
    size_t size = kind == STRING ? size_bytes : size_bytes / sizeof(struct value);
    return (struct value){.kind = kind, .size = (uint32_t)size, .address = copy};
}
