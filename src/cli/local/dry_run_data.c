#include "cli/local/dry_run_data.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/progress.h"

enum { SAMPLES = 3, SPANS_SHOWN = 12, HEAD_CHARS = 240, TAIL_CHARS = 120, BAR_CHARS = 30 };
enum { INDENT = 11, ESCAPE_CHARS = 16 };

/* ---- reading ---- */

static enum gm_status sequences_read(struct gm_dry_run_data *out,
                                     const struct gm_tokenizer *tokenizer, struct gm_error *err)
{
    static const char *const sides[] = {"chosen", "rejected"};
    const struct gm_composed *composed = out->composed;
    const struct gm_slice *train = &composed->recipe.train[0];
    const uint64_t seq = composed->job->train.seq;
    const uint64_t halves = composed->job->objective == GM_OBJECTIVE_DPO ? 2 : 1;
    const uint64_t most = halves == 2 ? GM_DRY_RUN_SEQUENCES : SAMPLES;
    for (; out->count < most && out->count / halves < train->samples_total; out->count++) {
        struct gm_dry_run_sequence *sequence = &out->sequences[out->count];
        const uint64_t position = out->count / halves, half = out->count % halves;
        sequence->sample = position + 1;
        sequence->side = halves == 2 ? sides[half] : NULL;
        GM_TRY(gm_text_spans_read(&composed->dataset, tokenizer,
                                  (gm_slice_sample(train, position) * halves + half) * seq, seq,
                                  &sequence->spans, err));
    }
    return GM_OK;
}

enum gm_status gm_dry_run_data_read(const struct gm_composed *composed, struct gm_dry_run_data *out,
                                    struct gm_error *err)
{
    struct gm_tokenizer *tokenizer = NULL;
    *out = (struct gm_dry_run_data){0};
    if (composed->job->data.kind != GM_DATA_TEXT)
        return GM_OK;
    out->composed = composed;
    char *path = gm_path_join(composed->job->base, "tokenizer.json");
    enum gm_status status = path != NULL ? gm_tokenizer_open(path, &tokenizer, err)
                                         : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        status = sequences_read(out, tokenizer, err);
    gm_tokenizer_free(tokenizer);
    gm_mem_free(path);
    if (status != GM_OK)
        gm_dry_run_data_fini(out);
    return status;
}

void gm_dry_run_data_fini(struct gm_dry_run_data *data)
{
    for (size_t i = 0; i < data->count; i++)
        gm_text_spans_fini(&data->sequences[i].spans);
    *data = (struct gm_dry_run_data){0};
}

/* ---- samples ---- */

static struct gm_bytes text_of(const struct gm_text_spans *spans, size_t index)
{
    const struct gm_text_span *span = &spans->spans[index];
    return (struct gm_bytes){span->size_bytes > 0 ? spans->text.data + span->from : NULL,
                             span->size_bytes};
}

/* Takes a character off the text, and writes it as it would stand in a string of JSON, with
   everything escaped that a terminal might obey. Returns its columns, about. */
static size_t char_take(struct gm_bytes *text, bool json, char out[ESCAPE_CHARS])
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

static void piece_print(const char *piece, size_t width, size_t columns, size_t *column)
{
    if (*column + width > columns && *column > INDENT) {
        (void)printf("\n%*s", INDENT, "");
        *column = INDENT;
    }
    (void)fputs(piece, stdout);
    *column += width;
}

/* The label is in a margin that the text cannot reach, so the text cannot forge it. */
static void span_print(bool learned, struct gm_bytes text)
{
    const size_t columns = gm_screen_columns(stdout);
    char piece[ESCAPE_CHARS], gap[64];
    size_t count = 0, column = INDENT + 1;
    for (struct gm_bytes rest = text; rest.size_bytes > 0; count++)
        (void)char_take(&rest, false, piece);
    const size_t left_out = count > 2 * HEAD_CHARS ? count - HEAD_CHARS - TAIL_CHARS : 0;
    (void)snprintf(gap, sizeof gap, "\" (%zu more characters) \"", left_out);
    (void)printf("  %-*s\"", INDENT - 2, learned ? "LEARNED" : "context");
    for (size_t i = 0; i < count; i++) {
        const size_t width = char_take(&text, false, piece);
        if (i < HEAD_CHARS || i >= HEAD_CHARS + left_out)
            piece_print(piece, width, columns, &column);
        else if (i == HEAD_CHARS)
            piece_print(gap, strlen(gap), columns, &column);
    }
    piece_print("\"\n", 1, columns, &column);
}

static void sequence_print(const struct gm_dry_run_sequence *sequence)
{
    const struct gm_text_spans *spans = &sequence->spans;
    const size_t left_out = spans->count > SPANS_SHOWN + 2 ? spans->count - SPANS_SHOWN : 0;
    (void)printf("sample %" PRIu64 "%s%s: %" PRIu64 " tokens, %" PRIu64 " of them learned\n",
                 sequence->sample, sequence->side != NULL ? ", " : "",
                 sequence->side != NULL ? sequence->side : "", spans->tokens, spans->targets);
    for (size_t i = 0; i < spans->count; i++) {
        if (i < SPANS_SHOWN / 2 || i >= SPANS_SHOWN / 2 + left_out)
            span_print(spans->spans[i].learned, text_of(spans, i));
        else if (i == SPANS_SHOWN / 2)
            (void)printf("  (%zu more spans)\n", left_out);
    }
    (void)putchar('\n');
}

static void sequence_print_json(const struct gm_dry_run_sequence *sequence)
{
    const struct gm_text_spans *spans = &sequence->spans;
    (void)printf("{\"sample\":%" PRIu64, sequence->sample);
    if (sequence->side != NULL)
        (void)printf(",\"side\":\"%s\"", sequence->side);
    (void)printf(",\"spans\":[");
    for (size_t i = 0; i < spans->count; i++) {
        char piece[ESCAPE_CHARS];
        (void)printf("%s{\"learned\":%s,\"tokens\":%" PRIu64 ",\"text\":\"", i > 0 ? "," : "",
                     spans->spans[i].learned ? "true" : "false", spans->spans[i].tokens);
        for (struct gm_bytes rest = text_of(spans, i); rest.size_bytes > 0;) {
            (void)char_take(&rest, true, piece);
            (void)fputs(piece, stdout);
        }
        (void)printf("\"}");
    }
    (void)printf("]}");
}

/* ---- lengths ---- */

struct bins {
    unsigned first, end; /* of those that are not empty */
    uint64_t fullest;
};

static struct bins bins_of(const struct gm_text_facts *facts)
{
    struct bins bins = {0};
    for (unsigned i = 0; i < GM_TEXT_LENGTH_BINS; i++) {
        if (facts->lengths[i] == 0)
            continue;
        bins.first = bins.fullest == 0 ? i : bins.first;
        bins.end = i + 1;
        bins.fullest = facts->lengths[i] > bins.fullest ? facts->lengths[i] : bins.fullest;
    }
    return bins;
}

static uint64_t bin_most(unsigned bin)
{
    return (uint64_t)1 << bin;
}

static uint64_t bin_least(unsigned bin)
{
    return bin_most(bin) / 2 + 1;
}

static void lengths_print(const struct gm_text_facts *facts)
{
    const struct bins bins = bins_of(facts);
    char bar[BAR_CHARS];
    memset(bar, '#', sizeof bar);
    (void)printf("%20s  %9s\n", "length in tokens", "documents");
    for (unsigned i = bins.first; i < bins.end; i++) {
        char range[48];
        const int size = (int)((facts->lengths[i] * BAR_CHARS + bins.fullest - 1) / bins.fullest);
        (void)snprintf(range, sizeof range, "%" PRIu64 " to %" PRIu64, bin_least(i), bin_most(i));
        (void)printf("%20s  %9" PRIu64 "%s%.*s\n", range, facts->lengths[i], size > 0 ? "  " : "",
                     size, bar);
    }
    (void)putchar('\n');
}

/* ---- all of it ---- */

void gm_dry_run_data_print(const struct gm_dry_run_data *data)
{
    if (data->composed == NULL)
        return;
    const struct gm_text_facts *facts = &data->composed->text;
    (void)putchar('\n');
    for (size_t i = 0; i < data->count; i++)
        sequence_print(&data->sequences[i]);
    lengths_print(facts);
    (void)printf("truncated    %" PRIu64 " of %" PRIu64 " document%s, %" PRIu64
                 " without the end mark\n",
                 facts->cut, facts->documents, gm_text_s(facts->documents), facts->unfinished);
    (void)printf("dropped      %" PRIu64 " with too long a prompt, %" PRIu64
                 " with nothing to learn\n",
                 facts->dropped, facts->empty);
}

void gm_dry_run_data_print_json(const struct gm_dry_run_data *data)
{
    if (data->composed == NULL)
        return;
    const struct gm_text_facts *facts = &data->composed->text;
    const struct gm_recipe *recipe = &data->composed->recipe;
    const struct bins bins = bins_of(facts);
    const bool evaluates = recipe->evaluate_every > 0;
    (void)printf(",\"data\":{\"documents\":%" PRIu64 ",\"training_samples\":%" PRIu64
                 ",\"validation_samples\":%" PRIu64 ",\"evaluated_samples\":%" PRIu64
                 ",\"truncated\":%" PRIu64 ",\"end_mark_cut\":%" PRIu64 ",\"dropped\":%" PRIu64
                 ",\"empty\":%" PRIu64 ",\"tail_differs\":%s,\"lengths\":[",
                 facts->documents, recipe->train[0].samples_total,
                 evaluates ? recipe->evaluate[0].samples_total : 0,
                 evaluates ? recipe->evaluate[0].count : 0, facts->cut, facts->unfinished,
                 facts->dropped, facts->empty, facts->unlike_tail > 0 ? "true" : "false");
    for (unsigned i = bins.first; i < bins.end; i++)
        (void)printf("%s{\"min\":%" PRIu64 ",\"max\":%" PRIu64 ",\"documents\":%" PRIu64 "}",
                     i > bins.first ? "," : "", bin_least(i), bin_most(i), facts->lengths[i]);
    (void)printf("],\"samples\":[");
    for (size_t i = 0; i < data->count; i++) {
        (void)fputs(i > 0 ? "," : "", stdout);
        sequence_print_json(&data->sequences[i]);
    }
    (void)printf("]}");
}
