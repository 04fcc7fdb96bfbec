#include "roles/broker/state/absence.h"

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "networking/message/heartbeat.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/phase.h"

/* After a short suspension, workers get this many times its length to reconnect. */
enum { RETURN_TIMES = 4 };

/* Excuses the workers' silence for the next `span_ms`, and extends open leases by that time.
   Overlapping spans count once. */
static void worker_silence_excuse(struct gm_broker *broker, uint64_t span_ms)
{
    struct gm_broker_absence *absence = &broker->absence;
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (absence->until_mono_ms < now_ms)
        absence->from_mono_ms = absence->until_mono_ms = now_ms;
    if (now_ms + span_ms <= absence->until_mono_ms)
        return;
    const uint64_t added_ms = now_ms + span_ms - absence->until_mono_ms;
    absence->until_mono_ms += added_ms;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (!gm_broker_lease_open(lease))
            continue;
        lease->length_ms += added_ms;
        if (lease->segment != NULL && lease->segment->due_mono_ms != 0)
            lease->segment->due_mono_ms += added_ms;
        gm_broker_mark_set(&lease->mark);
    }
}

/* Shifts a lease's wall-clock times by the suspension. Deadlines that must survive a restart use
   the wall clock, which kept running. */
static void wall_deadlines_shift(struct gm_broker_lease *lease, uint64_t suspended_ms)
{
    if (gm_broker_lease_open(lease))
        lease->granted_unix_ms += suspended_ms;
    else if (lease->segment != NULL && gm_broker_is_challenger(lease->segment))
        lease->segment->dispute.asked_unix_ms += suspended_ms;
    else
        return;
    gm_broker_mark_set(&lease->mark);
}

enum gm_status gm_broker_absence_note(struct gm_broker *broker)
{
    char text[GM_TEXT_SIZE_CHARS];
    if (broker->event->cut_off)
        worker_silence_excuse(broker, GM_BROKER_RETURN_MS);
    if (broker->event->now.suspended_ms <= broker->absence.suspended_ms)
        return GM_OK;
    const uint64_t suspended_ms = broker->event->now.suspended_ms - broker->absence.suspended_ms;
    broker->absence.suspended_ms += suspended_ms;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        wall_deadlines_shift(lease, suspended_ms);
        /* A timed proof of capacity would make its device seem faster than it is. */
        if (lease->role == GM_BROKER_PROOF) {
            lease->granted_here = false;
            lease->upload_mono_ms = 0;
        }
    }
    worker_silence_excuse(broker, gm_u64_min(RETURN_TIMES * suspended_ms, GM_BROKER_RETURN_MS));
    return gm_broker_out_line(broker->out, GM_LOG_INFO,
                              "the broker was suspended for %s, which counts against no worker",
                              gm_text_from_seconds(text, (double)suspended_ms / 1000));
}

uint64_t gm_broker_listened_ms(const struct gm_broker *broker, int64_t since_ms, uint64_t mono_ms)
{
    if ((int64_t)mono_ms <= since_ms)
        return 0;
    const uint64_t from_ms =
        gm_u64_max(broker->absence.from_mono_ms, since_ms > 0 ? (uint64_t)since_ms : 0);
    const uint64_t until_ms = gm_u64_min(broker->absence.until_mono_ms, mono_ms);
    return (uint64_t)((int64_t)mono_ms - since_ms) - (until_ms > from_ms ? until_ms - from_ms : 0);
}

bool gm_broker_was_absent(const struct gm_broker *broker, int64_t since_ms)
{
    return broker->absence.until_mono_ms != 0 && since_ms < (int64_t)broker->absence.until_mono_ms;
}
