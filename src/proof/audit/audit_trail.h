/* The trail of an operation: the committed values that its work hangs on, back to the data that are
   this task's alone. What an operation reads is zeros, or the same for all samples, or known from
   another task, only if a value on its trail is a lie, or what it was computed from.

   So an operation drawn by its cost, with a look at all of its trail, finds a lie at least as often
   as the lie saves work.

   The trail of outputs is wider. A sum is wrong if either term is, so it has every committed value
   that they depend on: a value that is wrong throughout is on the trail of each output it spoils.
 */
#ifndef GM_PROOF_AUDIT_TRAIL_H
#define GM_PROOF_AUDIT_TRAIL_H

#include "proof/audit/audit.h"
#include "proof/audit/audit_view.h"

enum { GM_AUDIT_TRAIL_MAX = 1 << 12, GM_AUDIT_OUTPUTS_TRAIL_MAX = 1 << 14 }; /* values */

/* From operation `node` in `iteration`, its own committed outputs with it; each value once. Free
   with gm_mem_free. GM_LIMIT when it is too long. */
enum gm_status gm_audit_trail(const struct gm_audit_view *view, uint64_t iteration, uint32_t node,
                              struct gm_audit_value **out, uint32_t *count,
                              struct gm_error *err) GM_MUST_USE;

/* The same for tiles of outputs, all of one iteration, ascending by (iteration, value). */
enum gm_status gm_audit_outputs_trail(const struct gm_audit_view *view,
                                      const struct gm_audit_tile *tiles, uint32_t tile_count,
                                      struct gm_audit_value **out, uint32_t *count,
                                      struct gm_error *err) GM_MUST_USE;

/* Whether `value` is m or l of a cross-entropy: one number for each row of logits, of which all are
   opened for it. It is on no operation's trail, but drawn with tiles that take it as given and open
   the row. */
bool gm_audit_is_of_logits(const struct gm_audit_view *view, gm_value value);

#endif
