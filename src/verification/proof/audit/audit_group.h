/* Groups: every operation with committed outputs, together with the operations that it alone, or it
   first, is computed from, back to committed values and inputs. Each operation that reaches the
   trace at all is in one group, so that drawing groups by cost draws work by cost. */
#ifndef GM_PROOF_AUDIT_GROUP_H
#define GM_PROOF_AUDIT_GROUP_H

#include "verification/proof/audit/audit_view.h"

struct gm_audit_group {
    uint32_t node;        /* the operation whose outputs are committed */
    uint64_t weight;      /* min(flops of the group / 1024 + 1, 2^46) */
    uint64_t weight_end;  /* of all groups up to and with this one: below 2^63 */
    uint64_t chunk_count; /* of its committed outputs together */
};

struct gm_audit_groups {
    uint32_t count; /* ascending by node; 0 only of a program that computes nothing */
    struct gm_audit_group *groups;
};

enum gm_status gm_audit_groups_init(struct gm_audit_groups *groups,
                                    const struct gm_audit_view *view,
                                    struct gm_error *err) GM_MUST_USE;
void gm_audit_groups_fini(struct gm_audit_groups *groups);

/* Group number `at` of the line of weights: at < the last weight_end. */
const struct gm_audit_group *gm_audit_group_at(const struct gm_audit_groups *groups, uint64_t at);

/* Chunk number `at` of a group's committed outputs, counted through them in order. */
void gm_audit_group_chunk(const struct gm_audit_view *view, const struct gm_audit_group *group,
                          uint64_t at, uint32_t *output, uint64_t *chunk);

#endif
