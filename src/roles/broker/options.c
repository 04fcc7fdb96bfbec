#include "roles/broker/options.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

#define STORED(number, member)                                                                     \
    GM_SCHEMA_FIELD(struct gm_broker, number, stored.member, &gm_schema_uint)
static const struct gm_schema_field stored_fields[] = {
    STORED(0, job_kept_ms),
    STORED(1, quotas.disk_bytes),
    STORED(2, keep_checkpoints),
    STORED(3, recheck_checkpoints),
    STORED(4, notice_ms),
    GM_SCHEMA_FIELD(struct gm_broker, 5, draft, &gm_broker_blob_type, .optional = true),
    GM_SCHEMA_FIELD(struct gm_broker, 6, promised_unix_ms, &gm_schema_uint, .optional = true),
    GM_SCHEMA_END,
};

/* An option has a row for each member that it sets. --price-moves is a switch, which a --price
   without it turns off, so the two are kept only together. */
#define MEMBER(member) GM_SCHEMA_MEMBER(struct gm_broker_config, member)
static const struct kept {
    const char *option;
    struct gm_schema_member member;
    bool is_term;
} kept[] = {
    {"--keep-jobs", MEMBER(job_kept_ms), false},
    {"--disk", MEMBER(quotas.disk_bytes), false},
    {"--keep-checkpoints", MEMBER(keep_checkpoints), false},
    {"--recheck-checkpoints", MEMBER(recheck_checkpoints), false},
    {"--notice", MEMBER(notice_ms), false},
    {"--price", MEMBER(price), true},
    {"--price", MEMBER(price_moves), true},
    {"--currency", MEMBER(currency), true},
    {"--fee", MEMBER(fee_ppm), true},
    {"--burn", MEMBER(burn_ppm), true},
    {"--fee-to-bonds", MEMBER(stake_ppm), true},
    {"--fee-to-demand", MEMBER(demand_ppm), true},
    {"--replay-first", MEMBER(replay_first), true},
    {"--audit-samples", MEMBER(audit_samples), true},
    {"--pays-on", MEMBER(contracts), true},
    {"--pays-on", MEMBER(contract_count), true},
    {"--operator", MEMBER(operators), true},
    {"--operator", MEMBER(operator_count), true},
    {"--operator", MEMBER(operators_needed), true},
};
enum { KEPT_COUNT = sizeof kept / sizeof *kept };
static_assert(KEPT_COUNT <= 32, "each row has a bit in kept_options");

const char *gm_broker_kept_option(size_t index)
{
    return index < KEPT_COUNT ? kept[index].option : NULL;
}

/* Copies the rows whose bit is in `rows`: those of the terms, or else the others. */
static void options_copy(struct gm_broker_config *to, const struct gm_broker_config *from,
                         uint32_t rows, bool terms)
{
    for (size_t i = 0; i < KEPT_COUNT; i++) {
        const struct gm_schema_member member = kept[i].member;
        if ((rows >> i & 1) != 0 && kept[i].is_term == terms)
            memcpy((char *)to + member.offset_bytes, (const char *)from + member.offset_bytes,
                   member.size_bytes);
    }
}

static bool stored_options_equal(const struct gm_broker_config *a, const struct gm_broker_config *b)
{
    for (size_t i = 0; i < KEPT_COUNT; i++) {
        const struct gm_schema_member member = kept[i].member;
        if (!kept[i].is_term &&
            memcmp((const char *)a + member.offset_bytes, (const char *)b + member.offset_bytes,
                   member.size_bytes) != 0)
            return false;
    }
    return true;
}

enum gm_status gm_broker_options_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r)
{
    if (key->size_bytes != 0)
        return gm_error_set(r->err, GM_INVALID, "the options' key of %u bytes", key->size_bytes);
    return gm_schema_pairs_read(stored_fields, broker, r);
}

static enum gm_status terms_keep(struct gm_broker *broker, struct gm_error *err)
{
    struct gm_broker_config *wanted = &broker->wanted, last = *wanted;
    const bool moves = wanted->price_moves;
    struct gm_terms terms;
    bool found;
    GM_TRY(gm_broker_terms_last_read(broker, &terms, &found, err));
    if (!found)
        return GM_OK;
    gm_broker_terms_copy(&last, &terms, broker->wanted_currency);
    memcpy(broker->operators, terms.operators, sizeof broker->operators);
    last.operators = broker->operators;
    last.operator_count = terms.operator_count;
    last.operators_needed = (uint32_t)terms.needed;
    if (wanted->partition_count > 0) /* Partitions cannot settle on a chain. */
        last.contract_count = 0;
    options_copy(wanted, &last, wanted->kept_options, true);
    wanted->price_moves |= moves;
    if (broker->ledger.book.terms.size_bytes ==
        0) /* Without announced terms, these hold at once. */
        options_copy(&broker->config, wanted, UINT32_MAX, true);
    return GM_OK;
}

enum gm_status gm_broker_options_restore(struct gm_broker *broker, struct gm_error *err)
{
    options_copy(&broker->wanted, &broker->stored, broker->wanted.kept_options, false);
    options_copy(&broker->config, &broker->stored, broker->wanted.kept_options, false);
    return terms_keep(broker, err);
}

/* A broker whose options are the defaults has no entry. */
static enum gm_status options_put(const struct gm_broker *broker, struct gm_broker_out *out,
                                  bool drops)
{
    const struct gm_entry_key key = {.kind = GM_ENTRY_OPTIONS};
    struct gm_broker_config defaults;
    struct gm_buf value;
    gm_broker_config_init(&defaults);
    if (stored_options_equal(&broker->stored, &defaults) && broker->draft.size_bytes == 0 &&
        broker->promised_unix_ms == 0)
        return drops ? gm_broker_out_drop(out, key) : GM_OK;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(stored_fields, broker, &value);
    const enum gm_status status =
        value.status != GM_OK ? value.status : gm_broker_out_put(out, key, gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_options_store(struct gm_broker *broker)
{
    struct gm_broker_config defaults;
    struct gm_buf draft;
    gm_broker_config_init(&defaults);
    gm_buf_init(&draft, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_broker_terms_draft(broker, &defaults, &draft);
    const bool same = gm_bytes_equal(gm_buf_view(&draft), gm_broker_text_view(&broker->draft));
    gm_broker_text_fini(&broker->draft);
    if (status == GM_OK && draft.size_bytes > 0)
        status = gm_broker_text_set(&broker->draft, gm_buf_view(&draft));
    gm_buf_fini(&draft);
    if (status != GM_OK || (same && stored_options_equal(&broker->stored, &broker->wanted)))
        return status;
    if (broker->ledger.book.terms.size_bytes != 0 &&
        broker->wanted.notice_ms < broker->stored.notice_ms)
        broker->promised_unix_ms =
            gm_u64_max(broker->promised_unix_ms,
                       gm_u64_saturating_add(broker->event->now.unix_ms, broker->stored.notice_ms));
    options_copy(&broker->stored, &broker->wanted, UINT32_MAX, false);
    GM_TRY(options_put(broker, broker->out, true));
    return gm_broker_ledger_revision_bump(broker);
}

enum gm_status gm_broker_options_snapshot(const struct gm_broker *broker, struct gm_broker_out *out)
{
    return options_put(broker, out, false);
}
