#include "training/trainer/compose/compose_documents.h"

#include <inttypes.h>
#include <stdio.h>

#include "foundations/base/mem.h"
#include "training/model/job/job_base.h"
#include "training/trainer/compose/compose_data.h"

/* A job that is only being planned keeps just the first documents' tokens, from which a dry run
   shows some samples. */
enum { SHOWN_DOCUMENTS = 64, SHOWN_POSITIONS = 1 << 20 };

static enum gm_status documents_read(const struct gm_composed *composed, const char *pattern,
                                     bool validation, struct gm_text_facts *facts,
                                     struct gm_documents *out, struct gm_error *err)
{
    struct gm_model_files files;
    struct gm_text_rules rules;
    GM_TRY(gm_compose_text_rules_open(composed, validation, &files, &rules, err));
    if (composed->documents->training.seq_max != 0)
        rules.seq = composed->documents->training.seq_max;
    else if (composed->job->data.batched && composed->job->train.seq_open)
        rules.seq = gm_job_batched_seq(composed->model, UINT32_MAX);
    const enum gm_status status =
        gm_documents_read(composed->store, pattern, &rules, facts, out, err);
    gm_model_files_close(&files);
    return status;
}

enum gm_status gm_compose_documents_read(struct gm_composed *out, const char *training_pattern,
                                         const char *validation_pattern, struct gm_error *err)
{
    const bool plans = out->job->source.lengths_only && out->job->data.batched;
    if (out->documents == NULL) {
        struct gm_job_documents *read = out->documents = gm_mem_new(1, sizeof *read);
        if (read == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        read->holds = 1;
        read->training.kept_documents = plans ? SHOWN_DOCUMENTS : UINT64_MAX;
        read->training.kept_positions = plans ? SHOWN_POSITIONS : UINT64_MAX;
        read->validation.kept_documents = read->validation.kept_positions = plans ? 0 : UINT64_MAX;
        GM_TRY(documents_read(out, training_pattern, false, &read->facts, &read->training, err));
        if (validation_pattern != NULL)
            GM_TRY(documents_read(out, validation_pattern, true, &read->facts, &read->validation,
                                  err));
    }
    out->text = out->documents->facts;
    return GM_OK;
}

void gm_job_documents_release(struct gm_job_documents *documents)
{
    if (documents == NULL || --documents->holds > 0)
        return;
    gm_documents_fini(&documents->training);
    gm_documents_fini(&documents->validation);
    gm_mem_free(documents);
}

/* The text is read again only if nearly all of the first documents are dropped or held out. */
enum gm_status gm_composed_preview_read(const struct gm_composed *composed,
                                        const struct gm_dataset **out, struct gm_error *err)
{
    struct gm_dataset *stored = &composed->documents->training.data;
    struct gm_documents again = {.kept_documents = UINT64_MAX};
    struct gm_text_facts facts;
    for (int i = 0; i < GM_SHOWN_SEQUENCES; i++)
        again.kept_positions =
            gm_u64_max(again.kept_positions,
                       composed->batches.shown[i].first + composed->batches.shown[i].length);
    *out = stored;
    if (again.kept_positions <= stored->fields[0].desc.dims[0])
        return GM_OK;
    char *pattern = gm_compose_files_pattern(composed->job, "path");
    const enum gm_status status =
        pattern != NULL ? documents_read(composed, pattern, false, &facts, &again, err)
                        : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const struct gm_dataset fewer = *stored;
    *stored = again.data;
    again.data = fewer;
    gm_documents_fini(&again);
    gm_mem_free(pattern);
    return status;
}

struct gm_seq_loss gm_composed_seq_loss(const struct gm_composed *composed, uint64_t seq)
{
    struct gm_text_facts facts = composed->documents->facts;
    (void)gm_documents_truncations_count(&composed->documents->training, seq, &facts);
    (void)gm_documents_truncations_count(&composed->documents->validation, seq, &facts);
    return (struct gm_seq_loss){facts.cut, facts.dropped, facts.documents};
}

const char *gm_seq_loss_text(char out[static GM_SEQ_LOSS_CHARS], struct gm_seq_loss loss)
{
    if (loss.truncated + loss.dropped == 0)
        (void)snprintf(out, GM_SEQ_LOSS_CHARS, "loses nothing");
    else
        (void)snprintf(out, GM_SEQ_LOSS_CHARS,
                       "truncates %" PRIu64 " and drops %" PRIu64 " of %" PRIu64 " records",
                       loss.truncated, loss.dropped, loss.records);
    return out;
}
