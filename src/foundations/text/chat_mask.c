/* Finds the assistant's turns in a rendered conversation. Without {% generation %} blocks, a turn
   begins where the rendering of the earlier messages plus the generation prompt ends, and it ends
   where the rendering that includes the turn ends.

   Many templates render a prefix of a conversation differently from the whole: they keep reasoning
   only in the last turns, or close the text with an EOS token. Such a prefix still has as many
   end-of-turn markers as the same messages have in the whole, so the two are compared from the
   prefix's last marker on. */
#include "foundations/text/chat_mask.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"
#include "foundations/text/chat_json.h"

enum {
    WINDOW_MESSAGES = 32, /* After this many more messages, the middle of a prefix is dropped. */
    WORK_MAX_MESSAGES = 1 << 21 /* the most messages rendered in all for one conversation */
};

struct turn {
    size_t begin, end;
    bool learned;
};

/* The state of the search for turns. Rendering every prefix would take quadratic time, so the
   search uses a shortened conversation: the messages before `head` and those from `first` on. That
   is valid wherever its text ends in the same way as the whole conversation's. */
struct search {
    const struct gm_chat_rendering *in;
    size_t head, first;
    struct gm_buf shortened;
    struct gm_bytes whole;        /* the text being searched: in->text, or `shortened` */
    size_t same_bytes;            /* the length of the common suffix of `whole` and in->text */
    struct gm_buf prompt, prefix; /* a rendered prefix, with and without the generation prompt */
    size_t work_messages;
};

/* ---- comparing texts ---- */

static struct gm_bytes bytes_from(struct gm_bytes text, size_t at)
{
    return at == 0 ? text : (struct gm_bytes){text.data + at, text.size_bytes - at};
}

static size_t common_prefix_size(struct gm_bytes a, struct gm_bytes b)
{
    size_t size = 0;
    while (size < a.size_bytes && size < b.size_bytes && a.data[size] == b.data[size])
        size++;
    return size;
}

static size_t common_suffix_size(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size)
{
    size_t size = 0;
    while (size < a_size && size < b_size && a[a_size - 1 - size] == b[b_size - 1 - size])
        size++;
    return size;
}

/* Returns the offset just after the next `mark` from `at` on, or 0 if there is none. */
static size_t offset_after_next_mark(struct gm_bytes text, size_t at, struct gm_bytes mark)
{
    const uint8_t *found =
        mark.size_bytes == 0 || at >= text.size_bytes
            ? NULL
            : gm_mem_find(text.data + at, text.size_bytes - at, mark.data, mark.size_bytes);
    return found == NULL ? 0 : (size_t)(found - text.data) + mark.size_bytes;
}

static bool is_one_of(uint8_t byte, const char *set)
{
    return byte != 0 && strchr(set, byte) != NULL;
}

struct match {
    size_t mark_end;   /* the offset in the whole text just after the prefix's last marker, or 0 */
    size_t end;        /* the offset in the whole text up to which the prefix agrees with it */
    size_t rest_bytes; /* the bytes of the prefix that remain after the agreeing part */
    bool anchored;     /* Some text before the last marker agrees too. */
};

/* Aligns a rendered prefix with the whole text by counting end-of-turn markers. Returns false if
   the whole has fewer markers than the prefix. */
static bool prefix_match(struct gm_bytes prefix, struct gm_bytes whole, struct gm_bytes mark,
                         struct match *out)
{
    size_t at = 0, next;
    *out = (struct match){.end = prefix.size_bytes, .anchored = true};
    if (common_prefix_size(prefix, whole) == prefix.size_bytes)
        return true;
    for (; (next = offset_after_next_mark(prefix, at, mark)) != 0; at = next) {
        if ((out->mark_end = offset_after_next_mark(whole, out->mark_end, mark)) == 0)
            return false;
    }
    const struct gm_bytes tail = bytes_from(prefix, at);
    size_t same = common_prefix_size(tail, bytes_from(whole, out->mark_end));
    /* Back up to a word boundary, so that "<|user|>" and "<|endoftext|>" do not match in "<|". */
    while (same > 0 && same < tail.size_bytes && !is_one_of(tail.data[same - 1], " \n>]"))
        same--;
    out->end = out->mark_end + same;
    out->rest_bytes = tail.size_bytes - same;
    out->anchored =
        common_suffix_size(prefix.data, at, whole.data, out->mark_end) > mark.size_bytes;
    return true;
}

/* ---- finding turns ---- */

static enum gm_status ambiguous_turn_error(struct gm_error *err)
{
    return gm_error_set(err, GM_UNSUPPORTED,
                        "the chat template writes it differently once more messages follow");
}

static enum gm_status prefix_render(struct search *search, size_t count, bool asks,
                                    struct gm_buf *text, struct gm_error *err)
{
    const struct gm_chat_rendering *in = search->in;
    json_t *messages = json_array();
    int failed = messages == NULL;
    for (size_t i = 0; i < search->head; i++)
        failed |= json_array_append(messages, json_array_get(in->messages, i));
    for (size_t i = search->first; i < count; i++)
        failed |= json_array_append(messages, json_array_get(in->messages, i));
    search->work_messages += json_array_size(messages);
    enum gm_status status;
    if (failed != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else if (search->work_messages > WORK_MAX_MESSAGES)
        status = gm_error_set(err, GM_LIMIT, "the conversation has too many messages");
    else
        status = in->render(in->ctx, messages, asks, text, err);
    json_decref(messages);
    return status;
}

/* Finds where message `index` begins in the text. The generation prompt may end by opening a
   reasoning section, which a finished turn need not have. */
static enum gm_status message_begin_find(struct search *search, size_t index, size_t *out,
                                         struct gm_error *err)
{
    struct match match;
    GM_TRY(prefix_render(search, index, true, &search->prompt, err));
    const struct gm_bytes prompt = gm_buf_view(&search->prompt);
    if (!prefix_match(prompt, search->whole, search->in->end_mark, &match))
        return ambiguous_turn_error(err);
    *out = match.end;
    if (index + 1 == json_array_size(search->in->messages))
        *search->in->opening_lost = match.rest_bytes != 0;
    if (match.rest_bytes == 0)
        return GM_OK;
    const size_t rest = prompt.size_bytes - match.rest_bytes;
    GM_TRY(prefix_render(search, index, false, &search->prefix, err));
    const bool in_prompt = common_prefix_size(prompt, gm_buf_view(&search->prefix)) < rest;
    return in_prompt && is_one_of(prompt.data[rest], "<[\n") ? GM_OK : ambiguous_turn_error(err);
}

static size_t blanks_skip(struct gm_bytes text, size_t at)
{
    while (at < text.size_bytes && text.data[at] <= ' ')
        at++;
    return at;
}

/* Some templates write the generation prompt even when they are not asked to. Returns the size of
   `text` without it; `prompt` is a text that ends with one. */
static size_t size_without_generation_prompt(struct gm_bytes text, struct gm_bytes prompt,
                                             struct gm_bytes mark)
{
    const size_t same =
        common_suffix_size(text.data, text.size_bytes, prompt.data, prompt.size_bytes);
    size_t at = text.size_bytes - same, last = 0;
    while ((at = offset_after_next_mark(text, at, mark)) != 0)
        last = at;
    return last > 0 ? blanks_skip(text, last) : text.size_bytes;
}

/* Replaces the prefix's final marker by the one that closes earlier turns. Returns false if there
   was nothing to replace. */
static bool last_mark_replace(const struct gm_chat_rendering *in, struct gm_buf *prefix)
{
    const struct gm_bytes last = in->last_mark;
    if (last.size_bytes == 0 || in->end_mark.size_bytes == 0 ||
        gm_bytes_equal(last, in->end_mark) ||
        common_suffix_size(prefix->data, prefix->size_bytes, last.data, last.size_bytes) <
            last.size_bytes)
        return false;
    prefix->size_bytes -= last.size_bytes;
    gm_buf_append(prefix, in->end_mark.data, in->end_mark.size_bytes);
    return true;
}

/* Finds where message `index` ends in the text. Anything that follows its end-of-turn marker only
   in the rendered prefix, such as EOS, is not part of the turn. */
static enum gm_status message_end_find(struct search *search, size_t index, size_t begin,
                                       size_t *out, struct gm_error *err)
{
    const struct gm_bytes mark = search->in->end_mark, prompt = gm_buf_view(&search->prompt);
    struct gm_buf *prefix = &search->prefix;
    struct match match;
    if (index + 1 == json_array_size(search->in->messages)) {
        *out = size_without_generation_prompt(search->whole, prompt, mark);
        return GM_OK;
    }
    GM_TRY(prefix_render(search, index + 1, false, prefix, err));
    prefix->size_bytes = size_without_generation_prompt(gm_buf_view(prefix), prompt, mark);
    const bool replaced = last_mark_replace(search->in, prefix);
    if (prefix->status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (!prefix_match(gm_buf_view(prefix), search->whole, mark, &match))
        return ambiguous_turn_error(err);
    *out = replaced ? blanks_skip(search->whole, match.end) : match.end;
    if (match.mark_end <= begin)
        return match.rest_bytes == 0 ? GM_OK : ambiguous_turn_error(err);
    const bool next_mark = match.mark_end == offset_after_next_mark(search->whole, begin, mark);
    const bool empty = match.mark_end == begin + mark.size_bytes;
    return next_mark && (match.anchored || empty) ? GM_OK : ambiguous_turn_error(err);
}

/* Finds the byte range of message `index`. `before` is where the previous turn ends. */
static enum gm_status turn_find(struct search *search, size_t index, size_t before,
                                struct turn *out, struct gm_error *err)
{
    const size_t size = search->whole.size_bytes, whole_size = search->in->text.size_bytes;
    size_t begin = 0, end = 0;
    GM_TRY(message_begin_find(search, index, &begin, err));
    GM_TRY(message_end_find(search, index, begin, &end, err));
    if (end < begin || size - begin > search->same_bytes)
        return ambiguous_turn_error(err);
    out->begin = whole_size - (size - begin);
    out->end = whole_size - (size - end);
    return out->begin >= before ? GM_OK : ambiguous_turn_error(err);
}

static void search_reset(struct search *search)
{
    search->head = search->first = 0;
    search->whole = search->in->text;
    search->same_bytes = search->whole.size_bytes;
}

/* Shortens the conversation by dropping the messages from the first assistant message up to, but
   not including, the assistant message `first`. */
static enum gm_status early_messages_drop(struct search *search, size_t first, struct gm_error *err)
{
    const struct gm_chat_rendering *in = search->in;
    while (!gm_json_has_role(json_array_get(in->messages, search->head), "assistant"))
        search->head++;
    search->first = first;
    GM_TRY(prefix_render(search, json_array_size(in->messages), false, &search->shortened, err));
    search->whole = gm_buf_view(&search->shortened);
    search->same_bytes = common_suffix_size(search->whole.data, search->whole.size_bytes,
                                            in->text.data, in->text.size_bytes);
    return GM_OK;
}

/* Appends the range of each message that counts in the loss, or with `all` of each assistant
   message. */
static enum gm_status turns_search(struct search *search, bool all, struct turn *turns,
                                   size_t *count, struct gm_error *err)
{
    const struct gm_chat_rendering *in = search->in;
    size_t previous = 0;
    bool shortens = true;
    const json_t *message;
    size_t i;
    json_array_foreach(in->messages, i, message)
    {
        if (!gm_json_has_role(message, "assistant") || (!all && in->learned[i] == 0))
            continue;
        const size_t before = *count > 0 ? turns[*count - 1].end : 0;
        struct turn *turn = &turns[(*count)++];
        enum gm_status status = GM_OK;
        turn->learned = in->learned[i] != 0;
        if (shortens && previous >= search->first + WINDOW_MESSAGES)
            status = early_messages_drop(search, previous, err);
        if (status == GM_OK)
            status = turn_find(search, i, before, turn, err);
        if (status != GM_OK && status != GM_NO_MEMORY && search->first > 0) {
            /* Shortening changed the text, for example because the template numbers turns. */
            shortens = false;
            search_reset(search);
            status = turn_find(search, i, before, turn, err);
        }
        if (status != GM_OK)
            return gm_error_at(err, status, "cannot tell which tokens are message %zu's", i + 1);
        previous = i;
    }
    return GM_OK;
}

static enum gm_status turns_find(const struct gm_chat_rendering *in, bool all, struct turn *turns,
                                 size_t *count, struct gm_error *err)
{
    struct search search = {.in = in};
    struct gm_error why;
    search_reset(&search);
    gm_buf_init(&search.shortened, UINT32_MAX);
    gm_buf_init(&search.prefix, UINT32_MAX);
    gm_buf_init(&search.prompt, UINT32_MAX);
    const enum gm_status status = turns_search(&search, all, turns, count, &why);
    gm_buf_fini(&search.shortened);
    gm_buf_fini(&search.prefix);
    gm_buf_fini(&search.prompt);
    if (status == GM_OK)
        return GM_OK;
    return gm_error_set(
        err, status == GM_INVALID ? GM_UNSUPPORTED : status,
        "%.260s. Write the record as \"prompt\" and \"completion\" with one answer%s", why.text,
        all ? ""
            : ", or set \"chat_template\" in the job to a template with "
              "{% generation %} blocks");
}

/* ---- the mask ---- */

/* Appends the text up to the end of `turn`, if the turn counts in the loss. *at is how much of the
   text `out` already has. */
static void learned_turn_append(struct gm_bytes text, struct turn turn, size_t *at,
                                struct gm_text_sample *out)
{
    const size_t begin = turn.begin > *at ? turn.begin : *at;
    if (!turn.learned || turn.end <= begin)
        return;
    gm_text_sample_add(out, (struct gm_bytes){text.data + *at, begin - *at}, false);
    gm_text_sample_add(out, (struct gm_bytes){text.data + begin, turn.end - begin}, true);
    *at = turn.end;
}

static struct turn generation_block_at(const struct gm_buf *generations, size_t index)
{
    size_t ends[2];
    memcpy(ends, generations->data + index * sizeof ends, sizeof ends);
    return (struct turn){ends[0], ends[1], true};
}

/* Decides whether a {% generation %} block counts in the loss. It does if the turns that it
   overlaps do, or, if it overlaps none, if the previous turn does. */
static enum gm_status generation_block_classify(const struct turn *turns, size_t count,
                                                size_t *next, struct turn *block,
                                                struct gm_error *err)
{
    for (; *next < count && turns[*next].begin < block->end; ++*next)
        continue;
    block->learned = *next > 0 && turns[*next - 1].learned;
    for (size_t i = *next; i > 0 && turns[i - 1].end > block->begin; i--) {
        if (turns[i - 1].learned != block->learned)
            return gm_error_set(err, GM_UNSUPPORTED,
                                "one {%% generation %%} block of the chat template holds a message "
                                "that is learned and one that is not; give both the same weight");
    }
    return GM_OK;
}

static enum gm_status generation_blocks_append(const struct gm_chat_rendering *in,
                                               struct turn *turns, size_t *at,
                                               struct gm_text_sample *out, struct gm_error *err)
{
    const size_t blocks = in->generations->size_bytes / (2 * sizeof(size_t));
    size_t count = 0, learned = 0, next = 0, i;
    const json_t *message;
    json_array_foreach(in->messages, i, message)
    {
        if (gm_json_has_role(message, "assistant"))
            turns[count++].learned = in->learned[i] != 0;
        learned += in->learned[i] != 0;
    }
    if (learned == 0)
        return GM_OK;
    if (blocks == 0)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the chat template's {%% generation %%} blocks mark nothing in this "
                            "conversation");
    const bool mixed = learned < count, paired = blocks == count;
    if (mixed && !paired) {
        count = 0;
        GM_TRY(turns_find(in, true, turns, &count, err));
    }
    for (i = 0; i < blocks; i++) {
        struct turn block = generation_block_at(in->generations, i);
        if (paired)
            block.learned = turns[i].learned;
        else if (mixed)
            GM_TRY(generation_block_classify(turns, count, &next, &block, err));
        learned_turn_append(in->text, block, at, out);
    }
    return GM_OK;
}

enum gm_status gm_chat_mask(const struct gm_chat_rendering *rendering, struct gm_text_sample *out,
                            struct gm_error *err)
{
    struct turn *turns = gm_mem_new(json_array_size(rendering->messages), sizeof *turns);
    size_t count = 0, at = 0;
    if (turns == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = rendering->generations != NULL
                                      ? generation_blocks_append(rendering, turns, &at, out, err)
                                      : turns_find(rendering, false, turns, &count, err);
    for (size_t i = 0; i < count && status == GM_OK; i++)
        learned_turn_append(rendering->text, turns[i], &at, out);
    gm_text_sample_add(out, bytes_from(rendering->text, at), false);
    gm_mem_free(turns);
    return status;
}
