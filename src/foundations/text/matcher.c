#include "foundations/text/matcher.h"

#include <stdlib.h>

#include "foundations/base/mem.h"

struct name {
    const uint8_t *end;
    uint32_t size, id;
};

/* The range of sorted names that share a state's suffix, which is `depth` bytes long. */
struct span {
    uint32_t from, to, depth;
};

static uint8_t byte_from_end(const struct name *name, uint32_t depth)
{
    return *(name->end - 1 - depth);
}

static int names_compare(const void *left, const void *right)
{
    const struct name *a = left, *b = right;
    for (uint32_t i = 0; i < a->size && i < b->size; i++) {
        if (byte_from_end(a, i) != byte_from_end(b, i))
            return byte_from_end(a, i) < byte_from_end(b, i) ? -1 : 1;
    }
    return a->size < b->size ? -1 : a->size > b->size;
}

uint32_t gm_matcher_step(const struct gm_matcher *matcher, uint32_t state, uint8_t byte)
{
    const struct gm_matcher_node *nodes = matcher->nodes;
    for (; state != 0; state = nodes[state].fallback) {
        uint32_t low = nodes[state].children, high = low + nodes[state].child_count;
        while (low < high) {
            const uint32_t middle = low + (high - low) / 2;
            if (nodes[middle].byte == byte)
                return middle;
            if (nodes[middle].byte < byte)
                low = middle + 1;
            else
                high = middle;
        }
    }
    return matcher->first[byte];
}

/* Builds the states breadth first, so that each fallback state, being shallower, is complete before
   it is needed. */
static void nodes_build(struct gm_matcher *matcher, const struct name *names, struct span *spans)
{
    struct gm_matcher_node *nodes = matcher->nodes;
    for (uint32_t state = 0, count = 1; state < count; state++) {
        const struct span span = spans[state];
        nodes[state].children = count;
        for (uint32_t from = span.from, to = from; from < span.to; from = to) {
            const uint8_t byte = byte_from_end(&names[from], span.depth);
            while (to < span.to && byte_from_end(&names[to], span.depth) == byte)
                to++;
            const uint32_t fallback = gm_matcher_step(matcher, nodes[state].fallback, byte);
            const bool whole = names[from].size == span.depth + 1;
            nodes[count] = (struct gm_matcher_node){
                .fallback = fallback,
                .id = whole ? names[from].id : nodes[fallback].id,
                .size = whole ? names[from].size : nodes[fallback].size,
                .byte = byte,
            };
            if (state == 0)
                matcher->first[byte] = count;
            spans[count++] = (struct span){from + whole, to, span.depth + 1};
            nodes[state].child_count++;
        }
    }
}

enum gm_status gm_matcher_init(struct gm_matcher *matcher, const struct gm_vocab *names)
{
    const size_t node_count = names->text.size_bytes + 1; /* an upper bound */
    *matcher = (struct gm_matcher){.nodes = gm_mem_new(node_count, sizeof *matcher->nodes)};
    struct name *sorted = gm_mem_new(names->place_count, sizeof *sorted);
    struct span *spans = gm_mem_new(node_count, sizeof *spans);
    const bool room = matcher->nodes != NULL && sorted != NULL && spans != NULL;
    if (room) {
        for (size_t i = 0; i < names->place_count; i++) {
            const struct gm_vocab_entry *entry = &names->places[i];
            if (entry->value != GM_VOCAB_ENTRY_NONE)
                sorted[spans[0].to++] = (struct name){names->text.data + entry->at + entry->size,
                                                      entry->size, entry->value};
        }
        qsort(sorted, spans[0].to, sizeof *sorted, names_compare);
        nodes_build(matcher, sorted, spans);
    }
    gm_mem_free(sorted);
    gm_mem_free(spans);
    return room ? GM_OK : GM_NO_MEMORY;
}

void gm_matcher_fini(struct gm_matcher *matcher)
{
    gm_mem_free(matcher->nodes);
    matcher->nodes = NULL;
}
