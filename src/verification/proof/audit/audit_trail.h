/* Finds the tensors that an audit must check together with an operation.

   The "trail" of an operation is the committed (hashed and signed) tensors that its work depends
   on, back to the data that only this task has. A cheater saves work if an operation's inputs are
   zeros, the same for all samples, or known from another task. That can happen only if a tensor on
   the trail, or one that it was computed from, is false. So an audit that picks an operation in
   proportion to its cost, and checks all of its trail, finds a lie with a probability of at least
   the share of work that the lie saves.

   The trail of a task's outputs is wider. A sum is wrong if either term is, so this trail has every
   committed tensor that the outputs depend on. A tensor that is wrong throughout is thus on the
   trail of each output that it spoils. */
#ifndef GM_PROOF_AUDIT_TRAIL_H
#define GM_PROOF_AUDIT_TRAIL_H

#include "verification/proof/audit/audit.h"
#include "verification/proof/audit/audit_view.h"

/* the most tensors that a trail may have */
enum { GM_AUDIT_TRAIL_MAX = 1 << 12, GM_AUDIT_OUTPUTS_TRAIL_MAX = 1 << 14 };

/* Lists the committed tensors on the trail of operation `node` in `iteration`, including its own
   outputs, each once. Free `*out` with gm_mem_free. Returns GM_LIMIT if the trail is too long. */
enum gm_status gm_audit_trail(const struct gm_audit_view *view, uint64_t iteration, uint32_t node,
                              struct gm_audit_value **out, uint32_t *count,
                              struct gm_error *err) GM_MUST_USE;

/* Lists every committed tensor that these output tiles depend on, sorted by (iteration, value), and
   is otherwise like gm_audit_trail. The tiles must all be of one iteration. */
enum gm_status gm_audit_outputs_trail(const struct gm_audit_view *view,
                                      const struct gm_audit_tile *tiles, uint32_t tile_count,
                                      struct gm_audit_value **out, uint32_t *count,
                                      struct gm_error *err) GM_MUST_USE;

/* Returns whether `value` is a softmax statistic of a cross-entropy (the row maximum m or the sum
   l). Checking one such number reveals a whole row of logits. So it is on no operation's trail, but
   is audited together with tiles that take it as given and reveal that row anyway. */
bool gm_audit_is_of_logits(const struct gm_audit_view *view, gm_value value);

#endif
