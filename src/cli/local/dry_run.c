#include "cli/local/dry_run.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/progress.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/base/utf8.h"
#include "foundations/text/chat_json.h"
#include "training/trainer/local/refusal.h"

enum { SPANS_SHOWN = 12, HEAD_CHARS = 240, TAIL_CHARS = 120, BAR_CHARS = 30 };
enum { INDENT = 11, ESCAPE_CHARS = 16 };

/* ---- samples ---- */

/* Returns the exact bytes of a span of a sample's text. They may be stored in `room`. */
static struct gm_bytes span_bytes(const json_t *span, struct gm_buf *room)
{
    const json_t *hex = json_object_get(span, "bytes");
    const size_t size_bytes = json_string_length(hex) / 2;
    gm_buf_init(room, SIZE_MAX);
    uint8_t *bytes = size_bytes > 0 ? gm_buf_extend(room, size_bytes) : NULL;
    if (bytes != NULL && gm_hex_decode(bytes, size_bytes, json_string_value(hex)))
        return gm_buf_view(room);
    return gm_json_bytes(json_object_get(span, "text"));
}

/* Removes one character from the text and writes it as in a JSON string, with all terminal control
   characters escaped. Returns its approximate width in columns. */
static size_t char_escape_next(struct gm_bytes *text, bool json, char out[ESCAPE_CHARS])
{
    static const char plain[] = "\n\t\r\"\\", named[] = "ntr\"\\";
    enum { WIDE_FIRST = 0x2e80 };
    uint32_t code = 0;
    const size_t size = gm_utf8_read(*text, &code);
    const char *name = size == 1 && code != 0 ? strchr(plain, (int)code) : NULL;
    if (size == 0 && json)
        (void)snprintf(out, ESCAPE_CHARS, "\\ufffd");
    else if (size == 0)
        (void)snprintf(out, ESCAPE_CHARS, "\\x%02x", text->data[0]);
    else if (name != NULL)
        (void)snprintf(out, ESCAPE_CHARS, "\\%c", named[name - plain]);
    else if (gm_char_is_control(code))
        (void)snprintf(out, ESCAPE_CHARS, "\\u%04" PRIx32, code);
    else
        (void)snprintf(out, ESCAPE_CHARS, "%.*s", (int)size, (const char *)text->data);
    const size_t taken = size > 0 ? size : 1;
    *text = (struct gm_bytes){text->data + taken, text->size_bytes - taken};
    return out[0] == '\\' ? strlen(out) : 1 + (size_t)(code >= WIDE_FIRST);
}

static void wrapped_text_print(const char *piece, size_t width, size_t columns, size_t *column)
{
    if (*column + width > columns && *column > INDENT) {
        (void)printf("\n%*s", INDENT, "");
        *column = INDENT;
    }
    (void)fputs(piece, stdout);
    *column += width;
}

/* Prints a span of a sample, labelled as learned or context. The label is in a margin that the text
   cannot reach, so the text cannot forge it. */
static void span_print(bool learned, struct gm_bytes text)
{
    const size_t columns = gm_screen_columns(stdout);
    char piece[ESCAPE_CHARS], gap[64];
    size_t count = 0, column = INDENT + 1;
    for (struct gm_bytes rest = text; rest.size_bytes > 0; count++)
        (void)char_escape_next(&rest, false, piece);
    const size_t left_out = count > 2 * HEAD_CHARS ? count - HEAD_CHARS - TAIL_CHARS : 0;
    (void)snprintf(gap, sizeof gap, "\" (%zu more characters) \"", left_out);
    (void)printf("  %-*s\"", INDENT - 2, learned ? "LEARNED" : "context");
    for (size_t i = 0; i < count; i++) {
        const size_t width = char_escape_next(&text, false, piece);
        if (i < HEAD_CHARS || i >= HEAD_CHARS + left_out)
            wrapped_text_print(piece, width, columns, &column);
        else if (i == HEAD_CHARS)
            wrapped_text_print(gap, strlen(gap), columns, &column);
    }
    wrapped_text_print("\"\n", 1, columns, &column);
}

static void sample_print(const json_t *sample)
{
    const json_t *spans = json_object_get(sample, "spans"), *span;
    const char *side = json_string_value(json_object_get(sample, "side"));
    const size_t count = json_array_size(spans);
    const size_t left_out = count > SPANS_SHOWN + 2 ? count - SPANS_SHOWN : 0;
    uint64_t tokens = 0, targets = 0;
    size_t i;
    json_array_foreach(spans, i, span)
    {
        tokens += gm_json_count_get(span, "tokens");
        targets += gm_json_flag_get(span, "learned") ? gm_json_count_get(span, "tokens") : 0;
    }
    if (json_object_get(sample, "index") != NULL)
        (void)printf("prompt %" PRIu64 ": %" PRIu64 " tokens\n", gm_json_count_get(sample, "index"),
                     tokens);
    else
        (void)printf("sample %" PRIu64 "%s%s: %" PRIu64 " tokens, %" PRIu64 " of them learned\n",
                     gm_json_count_get(sample, "sample"), side != NULL ? ", " : "",
                     side != NULL ? side : "", tokens, targets);
    json_array_foreach(spans, i, span)
    {
        struct gm_buf room;
        const struct gm_bytes text = span_bytes(span, &room);
        if (i < SPANS_SHOWN / 2 || i >= SPANS_SHOWN / 2 + left_out)
            span_print(gm_json_flag_get(span, "learned"), text);
        else if (i == SPANS_SHOWN / 2)
            (void)printf("  (%zu more spans)\n", left_out);
        gm_buf_fini(&room);
    }
    (void)putchar('\n');
}

/* ---- the report as text ---- */

static void lengths_print(const json_t *bins, const char *unit)
{
    const json_t *bin;
    uint64_t fullest = 1;
    char bar[BAR_CHARS], range[48];
    size_t i;
    memset(bar, '#', sizeof bar);
    json_array_foreach(bins, i, bin)
    {
        fullest = gm_json_count_get(bin, "documents") > fullest
                      ? gm_json_count_get(bin, "documents")
                      : fullest;
    }
    (void)printf("%20s  %9s\n", "length in tokens", unit);
    json_array_foreach(bins, i, bin)
    {
        const uint64_t count = gm_json_count_get(bin, "documents");
        const int size = (int)((count * BAR_CHARS + fullest - 1) / fullest);
        (void)snprintf(range, sizeof range, "%" PRIu64 " to %" PRIu64,
                       gm_json_count_get(bin, "min"), gm_json_count_get(bin, "max"));
        (void)printf("%20s  %9" PRIu64 "%s%.*s\n", range, count, size > 0 ? "  " : "", size, bar);
    }
    (void)putchar('\n');
}

static void data_print(const json_t *data, bool prompts)
{
    const json_t *samples = json_object_get(data, "samples");
    const uint64_t documents = gm_json_count_get(data, "documents");
    (void)putchar('\n');
    for (size_t i = 0; i < json_array_size(samples); i++)
        sample_print(json_array_get(samples, i));
    lengths_print(json_object_get(data, "lengths"), prompts ? "prompts" : "documents");
    if (prompts) {
        (void)printf("prompts      %" PRIu64 " for training, %" PRIu64 " for validation, %" PRIu64
                     " skipped as too long\n",
                     gm_json_count_get(data, "training_samples"),
                     gm_json_count_get(data, "validation_samples"),
                     gm_json_count_get(data, "dropped"));
        return;
    }
    (void)printf("truncated    %" PRIu64 " of %" PRIu64 " document%s, %" PRIu64
                 " without the end mark\n",
                 gm_json_count_get(data, "truncated"), documents, gm_text_s(documents),
                 gm_json_count_get(data, "end_mark_cut"));
    (void)printf("dropped      %" PRIu64 " with too long a prompt, %" PRIu64
                 " with nothing to learn\n",
                 gm_json_count_get(data, "dropped"), gm_json_count_get(data, "empty"));
}

static void report_print(const json_t *report)
{
    char peak[GM_TEXT_SIZE_CHARS], limit[GM_TEXT_SIZE_CHARS], least[GM_SIZE_OPTION_CHARS];
    const json_t *mean = json_object_get(json_object_get(report, "packed"), "batch");
    const uint64_t batch = mean != NULL ? (uint64_t)llround(json_number_value(mean))
                                        : gm_json_count_get(report, "batch");
    const uint64_t shards = gm_json_count_get(report, "shards");
    const double flops = json_number_value(json_object_get(report, "flops"));
    if (json_object_get(report, "data") != NULL)
        data_print(json_object_get(report, "data"), json_object_get(report, "columns") != NULL);
    (void)gm_size_option_format(least, gm_json_count_get(report, "least_bytes"));
    if (gm_json_count_get(report, "replicas") > 0)
        (void)printf("rounds       %" PRIu64 ", on %" PRIu64
                     " replicas\nsteps        up to %" PRIu64 " in a round",
                     gm_json_count_get(report, "steps"), gm_json_count_get(report, "replicas"),
                     gm_json_count_get(report, "inner_steps"));
    else
        (void)printf("steps        %" PRIu64, gm_json_count_get(report, "steps"));
    (void)printf(", each of %" PRIu64 " %s%s in %" PRIu64 " shard%s\n", batch,
                 gm_json_flag_get(report, "packing") ? "row" : "sample", gm_text_s(batch), shards,
                 gm_text_s(shards));
    if (mean != NULL)
        (void)printf("tokens       %" PRIu64 " without padding, at most %" PRIu64 " in a sample\n",
                     gm_json_count_get(report, "real_tokens"), gm_json_count_get(report, "seq"));
    else if (gm_json_count_get(report, "seq") > 0)
        (void)printf("tokens       %" PRIu64 ", %" PRIu64 " in a sample\n",
                     gm_json_count_get(report, "tokens"), gm_json_count_get(report, "seq"));
    const bool large = flops >= 1e15;
    (void)printf("operations   %.4g %s, and %.1f %% more for recomputation\n",
                 flops / (large ? 1e15 : 1e12), large ? "PFLOP" : "TFLOP",
                 100 * json_number_value(json_object_get(report, "recompute_share")));
    (void)printf("peak memory  %s of %s; the least that the job runs in is %s\n",
                 gm_text_from_size(peak, gm_json_count_get(report, "peak_bytes")),
                 gm_text_from_size(limit, gm_json_count_get(report, "limit_bytes")), least);
    if (gm_json_count_get(report, "host_bytes") > 0)
        (void)printf("host memory  %s\n",
                     gm_text_from_size(peak, gm_json_count_get(report, "host_bytes")));
}

/* ---- the report as JSON ---- */

static void text_print_json(const json_t *span)
{
    char piece[ESCAPE_CHARS];
    struct gm_buf room;
    (void)putchar('"');
    for (struct gm_bytes rest = span_bytes(span, &room); rest.size_bytes > 0;) {
        (void)char_escape_next(&rest, true, piece);
        (void)fputs(piece, stdout);
    }
    (void)putchar('"');
    gm_buf_fini(&room);
}

/* Prints JSON by hand, because Jansson would leave terminal control characters in a span's text. */
static void data_print_json(json_t *value) /* NOLINT(misc-no-recursion): five levels */
{
    const char *key, *gap = "";
    json_t *member;
    if (!json_is_array(value) && !json_is_object(value)) {
        (void)json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
        return;
    }
    (void)putchar(json_is_array(value) ? '[' : '{');
    for (size_t i = 0; i < json_array_size(value); i++) {
        (void)fputs(i > 0 ? "," : "", stdout);
        data_print_json(json_array_get(value, i));
    }
    json_object_foreach(value, key, member)
    {
        if (strcmp(key, "bytes") == 0)
            continue;
        (void)printf("%s\"%s\":", gap, key);
        gap = ",";
        if (strcmp(key, "text") == 0)
            text_print_json(value);
        else
            data_print_json(member);
    }
    (void)putchar(json_is_array(value) ? ']' : '}');
}

static void report_print_json(const json_t *report)
{
    (void)printf(
        "{\"event\":\"dry_run\",\"profile\":\"%s\",\"steps\":%" PRIu64 ",\"tokens\":%" PRIu64
        ",\"flops\":%.9g,\"fits\":%s,\"peak_bytes\":%" PRIu64 ",\"limit_bytes\":%" PRIu64
        ",\"least_bytes\":%" PRIu64 ",\"host_bytes\":%" PRIu64 ",\"recompute_share\":%.6g",
        json_string_value(json_object_get(report, "profile")), gm_json_count_get(report, "steps"),
        gm_json_count_get(report, "tokens"), json_number_value(json_object_get(report, "flops")),
        gm_json_flag_get(report, "fits") ? "true" : "false",
        gm_json_count_get(report, "peak_bytes"), gm_json_count_get(report, "limit_bytes"),
        gm_json_count_get(report, "least_bytes"), gm_json_count_get(report, "host_bytes"),
        json_number_value(json_object_get(report, "recompute_share")));
    if (gm_json_count_get(report, "replicas") > 0)
        (void)printf(",\"replicas\":%" PRIu64 ",\"inner_steps\":%" PRIu64,
                     gm_json_count_get(report, "replicas"),
                     gm_json_count_get(report, "inner_steps"));
    if (gm_json_count_get(report, "sampling_bytes") > 0)
        (void)printf(",\"sampling_bytes\":%" PRIu64, gm_json_count_get(report, "sampling_bytes"));
    if (json_object_get(report, "packed") != NULL) {
        (void)printf(",\"real_tokens\":%" PRIu64 ",\"packed\":",
                     gm_json_count_get(report, "real_tokens"));
        data_print_json(json_object_get(report, "packed"));
    }
    if (json_object_get(report, "data") != NULL) {
        (void)printf(",\"data\":");
        data_print_json(json_object_get(report, "data"));
    }
    (void)printf("}\n");
}

void gm_dry_run_print(const json_t *report, bool json)
{
    if (json)
        report_print_json(report);
    else
        report_print(report);
    (void)fflush(stdout);
}
