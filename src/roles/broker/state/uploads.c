#include "roles/broker/state/uploads.h"

#include <inttypes.h>
#include <stdio.h>

#include "foundations/trust/token/token_challenge.h"
#include "roles/broker/state/table.h"

void gm_broker_uploads_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                            uint64_t result_bytes)
{
    struct gm_broker_uploads *uploads = &broker->uploads;
    if (gm_broker_is_house(broker, &lease->key))
        uploads->trusted_bytes += result_bytes;
    else
        uploads->result_bytes += result_bytes;
    if (lease->answer.size_bytes == 0)
        return;
    if (lease->role == GM_BROKER_PROOF)
        uploads->capacity_bytes += lease->answer_bytes;
    else if (lease->kind == GM_CHALLENGE_FULL_SET)
        uploads->full_set_bytes += lease->answer_bytes;
    else if (lease->kind == GM_CHALLENGE_OPERATION)
        uploads->operation_bytes += lease->answer_bytes;
    else
        uploads->tiles_bytes += lease->answer_bytes;
}

void gm_broker_uploads_metrics(const struct gm_broker_uploads *uploads, struct gm_buf *out)
{
    static const char head[] =
        "# HELP gradmill_upload_bytes_total Bytes that workers delivered, by purpose.\n"
        "# TYPE gradmill_upload_bytes_total counter\n";
    const struct {
        const char *kind;
        uint64_t size_bytes;
    } rows[] = {{"result", uploads->result_bytes},
                {"trusted_result", uploads->trusted_bytes},
                {"audit_tiles", uploads->tiles_bytes},
                {"audit_full_set", uploads->full_set_bytes},
                {"audit_operation", uploads->operation_bytes},
                {"audit_segment", uploads->evidence_bytes},
                {"capacity_proof", uploads->capacity_bytes}};
    gm_buf_append(out, head, sizeof head - 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char line[96];
        const int length =
            snprintf(line, sizeof line, "gradmill_upload_bytes_total{kind=\"%s\"} %" PRIu64 "\n",
                     rows[i].kind, rows[i].size_bytes);
        gm_buf_append(out, line, (size_t)length);
    }
}
