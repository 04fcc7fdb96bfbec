#include "training/data/dataset.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"

void gm_dataset_fini(struct gm_dataset *dataset)
{
    for (uint32_t i = 0; i < dataset->field_count; i++)
        gm_blob_store_release(dataset->store, &dataset->fields[i].root);
    *dataset = (struct gm_dataset){0};
}

uint64_t gm_dataset_sample_count(const struct gm_dataset *dataset, uint64_t seq)
{
    uint64_t count = dataset->fields[0].desc.dims[0];
    if (dataset->field_count == 2)
        return count;
    return count == 0 ? 0 : (count - 1) / seq;
}

uint64_t gm_samples_count(const struct gm_samples *samples)
{
    const uint64_t count = samples->sequences.size_bytes / sizeof(struct gm_sequence);
    return count > 0 ? count : samples->data.fields[0].desc.dims[0];
}

uint64_t gm_samples_place(const struct gm_samples *samples, uint64_t sample, uint64_t *first)
{
    if (samples->sequences.size_bytes == 0) {
        *first = sample * samples->data.fields[0].desc.dims[1];
        return samples->data.fields[0].desc.dims[1];
    }
    *first = gm_samples_at(samples, sample)->first;
    return gm_samples_at(samples, sample)->length;
}

const struct gm_sequence *gm_samples_at(const struct gm_samples *samples, uint64_t sequence)
{
    return (const struct gm_sequence *)(const void *)samples->sequences.data + sequence;
}

void gm_sample_size_add(struct gm_sample_size *size, const struct gm_sequence *sequence)
{
    if (size->tokens == 0 || sequence->length < gm_prefix_length(size->prefix))
        size->prefix = sequence->prefix;
    size->repeated =
        (uint32_t)gm_u64_min(sequence->alike, gm_u64_min(size->tokens, sequence->length));
    size->tokens += sequence->length;
    size->targets += sequence->targets;
    size->longer = sequence->length > size->longer ? sequence->length : size->longer;
}

void gm_text_facts_note(struct gm_text_facts *facts, bool validation, const char *format, ...)
{
    char *notes = facts->notes, line[GM_TEXT_NOTES_CHARS / 2];
    const size_t at = strlen(notes);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    gm_plain_text(line);
    if (strstr(notes, line) == NULL)
        (void)snprintf(notes + at, GM_TEXT_NOTES_CHARS - at, "%s%s\n",
                       validation ? "validation: " : "", line);
}

void gm_text_facts_length_add(struct gm_text_facts *facts, uint64_t length)
{
    unsigned bin = 0;
    while (bin + 1 < GM_TEXT_LENGTH_BINS && length > (uint64_t)1 << bin)
        bin++;
    facts->lengths[bin]++;
    facts->documents++;
}

enum gm_status gm_text_facts_refuse(const struct gm_text_facts *facts, const char *pattern,
                                    uint64_t seq, uint64_t dropped, struct gm_error *err)
{
    char range[32] = "";
    if (facts->prompt_most > facts->prompt_least)
        (void)snprintf(range, sizeof range, " to %" PRIu64, facts->prompt_most);
    if (dropped > 0)
        return gm_error_set(
            err, GM_INVALID,
            "%s: every prompt is too long for \"seq\": %" PRIu64
            " in \"train\", so no answer is left to learn: the prompts have %" PRIu64
            "%s tokens, and \"seq\": %" PRIu64 " would fit every sample",
            pattern, seq, facts->prompt_least, range, facts->longest);
    return gm_error_set(err, GM_INVALID, "%s: it has no tokens to train on%s", pattern,
                        facts->empty > 0 ? ": every record is empty or has no answer to learn"
                                         : "");
}
