#include "foundations/base/stop_rule.h"

enum gm_stop_action gm_stop_decide(struct gm_stop_history *history, enum gm_stop_request request,
                                   bool has_grace, uint64_t now_ms)
{
    const bool first = !history->asked;
    history->asked = true;
    if (request == GM_STOP_TERMINATE && !history->terminated) {
        history->terminated = true;
        history->terminated_ms = now_ms;
    }
    if (first)
        return GM_STOP_BEGIN;
    const bool insists = request == GM_STOP_TERMINATE && !has_grace &&
                         now_ms - history->terminated_ms > GM_STOP_REPEAT_MS;
    return request == GM_STOP_INTERRUPT || insists ? GM_STOP_AT_ONCE : GM_STOP_IGNORE;
}
