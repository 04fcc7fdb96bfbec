#include "networking/message/fields.h"

#define AT(message, member) offsetof(struct gm_message, message.member)
#define FIELD(kind, message, member, max, unit)                                                    \
    {                                                                                              \
        GM_FIELD_##kind, #member, AT(message, member), max, unit                                   \
    }
#define U64(message, member)             FIELD(U64, message, member, UINT64_MAX, 1)
#define UP_TO(message, member, max)      FIELD(U64, message, member, max, 1)
#define EXACT(message, member, size)     FIELD(EXACT, message, member, size, 1)
#define ID(message, member)              EXACT(message, member, GM_ID_BYTES)
#define ROOT(message, member)            EXACT(message, member, GM_ROOT_BYTES)
#define KEY(message, member)             EXACT(message, member, GM_KEY_BYTES)
#define BYTES(message, member, max)      FIELD(BYTES, message, member, max, 1)
#define LIST(message, member, unit, max) FIELD(BYTES, message, member, max, unit)
#define TEXT(message, member)            FIELD(TEXT, message, member, GM_WIRE_TEXT_MAX, 1)
#define END                                                                                        \
    {                                                                                              \
        GM_FIELD_END, NULL, 0, 0, 1                                                                \
    }

enum {
    TOKEN_MAX = 4096,
    CONTENT_MAX = GM_WIRE_CONTROL_BYTES_MAX - TOKEN_MAX, /* what else a control message holds */
    LONG_MAX = 1 << 20, /* A task or a list of roots may have this many bytes. */
};

static const struct gm_field error_fields[] = {U64(error, status), TEXT(error, text),
                                               U64(error, retry_ms), U64(error, reason), END};
static const struct gm_field ok_fields[] = {END};
static const struct gm_field unnumbered_fields[] = {U64(unnumbered, echo), END};
static const struct gm_field protocol_fields[] = {U64(protocol, number), END};
static const struct gm_field welcome_fields[] = {TEXT(welcome, brokers), U64(welcome, partition),
                                                 U64(welcome, partition_count), END};

static const struct gm_field hello_fields[] = {TEXT(hello, software),
                                               U64(hello, thread_count),
                                               U64(hello, memory_bytes),
                                               U64(hello, flops_per_s),
                                               UP_TO(hello, slot, GM_SLOTS_MAX - 1),
                                               UP_TO(hello, profiles, GM_PROFILES_ALL),
                                               ID(hello, device),
                                               TEXT(hello, name),
                                               BYTES(hello, sites, GM_SITES_TEXT_MAX),
                                               UP_TO(hello, native, GM_NATIVE_MAX),
                                               U64(hello, lora_step_us),
                                               U64(hello, qlora_step_us),
                                               U64(hello, native_flops_per_s),
                                               ID(hello, instance),
                                               TEXT(hello, version),
                                               TEXT(hello, label),
                                               U64(hello, stays_ms),
                                               END};
static const struct gm_field hello_ok_fields[] = {U64(hello_ok, house), U64(hello_ok, heartbeat_ms),
                                                  U64(hello_ok, unix_ms),
                                                  UP_TO(hello_ok, other_slot, GM_SLOTS_MAX), END};
static const struct gm_field trouble_fields[] = {TEXT(trouble, text), U64(trouble, leaves),
                                                 TEXT(trouble, label), U64(trouble, machine), END};
static const struct gm_field presence_fields[] = {
    U64(presence, machine), TEXT(presence, label),
    U64(presence, next_ms), EXACT(presence, slots, GM_SLOTS_MAX),
    TEXT(presence, why),    END};
static const struct gm_field unneeded_ask_fields[] = {
    LIST(unneeded_ask, roots, GM_ROOT_BYTES, (GM_UNNEEDED_MAX * GM_ROOT_BYTES)), END};
static const struct gm_field unneeded_fields[] = {
    LIST(unneeded, roots, GM_ROOT_BYTES, (GM_UNNEEDED_MAX * GM_ROOT_BYTES)), END};
static const struct gm_field lease_ask_fields[] = {
    ID(lease_ask, request),
    U64(lease_ask, wait_ms),
    U64(lease_ask, memory_bytes),
    UP_TO(lease_ask, slot, GM_SLOTS_MAX - 1),
    UP_TO(lease_ask, profiles, GM_PROFILES_ALL),
    EXACT(lease_ask, operations, GM_OPERATIONS_BYTES),
    U64(lease_ask, price_min),
    LIST(lease_ask, sites, GM_ROOT_BYTES, GM_SITES_MAX *GM_ROOT_BYTES),
    UP_TO(lease_ask, slot_first, GM_SLOTS_MAX - 1),
    U64(lease_ask, paid_only),
    U64(lease_ask, host_memory_bytes),
    U64(lease_ask, segment_bytes),
    ID(lease_ask, continues),
    U64(lease_ask, upload_bytes_per_s),
    ID(lease_ask, instance),
    U64(lease_ask, disk_bytes),
    LIST(lease_ask, models, GM_ROOT_BYTES, GM_MODELS_MAX *GM_ROOT_BYTES),
    UP_TO(lease_ask, has_hub, 1),
    U64(lease_ask, group),
    END};
static const struct gm_field lease_fields[] = {BYTES(lease, token, TOKEN_MAX),
                                               BYTES(lease, task, LONG_MAX),
                                               U64(lease, deadline_ms),
                                               U64(lease, chain_size),
                                               U64(lease, chain_steps),
                                               UP_TO(lease, by_processor, 1),
                                               U64(lease, late_first),
                                               U64(lease, late_count),
                                               KEY(lease, owner),
                                               U64(lease, hello),
                                               U64(lease, unpaid),
                                               U64(lease, segment),
                                               ROOT(lease, model),
                                               ROOT(lease, manifest),
                                               UP_TO(lease, devices_max, GM_SLOTS_MAX),
                                               END};
static const struct gm_field lease_none_fields[] = {
    U64(lease_none, retry_ms), TEXT(lease_none, reason), U64(lease_none, partition),
    U64(lease_none, hello),    U64(lease_none, void_ms), END};
static const struct gm_field heartbeat_fields[] = {ID(heartbeat, lease), END};
static const struct gm_field heartbeat_ok_fields[] = {U64(heartbeat_ok, live),
                                                      U64(heartbeat_ok, deadline_ms), END};
static const struct gm_field attest_fields[] = {ID(attest, lease), BYTES(attest, token, TOKEN_MAX),
                                                LIST(attest, roots, GM_ROOT_BYTES, LONG_MAX), END};
static const struct gm_field receipt_fields[] = {BYTES(receipt, token, TOKEN_MAX),
                                                 BYTES(receipt, challenge, TOKEN_MAX),
                                                 U64(receipt, wants_state), END};
static const struct gm_field early_fields[] = {ID(early, lease), END};
static const struct gm_field uploaded_fields[] = {ID(uploaded, lease), END};
static const struct gm_field verdict_ask_fields[] = {ID(verdict_ask, lease), END};
static const struct gm_field verdict_fields[] = {U64(verdict, state),
                                                 BYTES(verdict, token, TOKEN_MAX), END};
static const struct gm_field release_fields[] = {ID(release, lease), U64(release, reason),
                                                 TEXT(release, text), U64(release, declined), END};
static const struct gm_field answer_fields[] = {ID(answer, lease), BYTES(answer, token, TOKEN_MAX),
                                                END};
static const struct gm_field commit_fields[] = {ID(commit, lease),
                                                U64(commit, first),
                                                BYTES(commit, steps, LONG_MAX / 2),
                                                BYTES(commit, token, TOKEN_MAX),
                                                BYTES(commit, results, LONG_MAX / 4),
                                                UP_TO(commit, devices, GM_SLOTS_MAX),
                                                END};
static const struct gm_field committed_fields[] = {
    U64(committed, count),
    ROOT(committed, nonce),
    BYTES(committed, queries, LONG_MAX),
    UP_TO(committed, finish, 1),
    UP_TO(committed, more, 1),
    LIST(committed, feed, GM_FEED_BYTES, GM_FEED_BYTES),
    LIST(committed, answers, GM_ROOT_BYTES, GM_ROOT_BYTES),
    UP_TO(committed, devices_max, GM_SLOTS_MAX),
    END};
static const struct gm_field evidence_fields[] = {ID(evidence, lease), U64(evidence, query),
                                                  ROOT(evidence, root), U64(evidence, size_bytes),
                                                  END};

static const struct gm_field submit_fields[] = {
    ID(submit, request),
    ROOT(submit, recipe),
    U64(submit, budget_nano),
    U64(submit, price_max),
    U64(submit, redo_ppm),
    LIST(submit, payees, GM_KEY_BYTES, GM_PAYEES_MAX *GM_KEY_BYTES),
    UP_TO(submit, priority, GM_PRIORITY_MAX),
    BYTES(submit, workers, GM_ADMITTED_BYTES_MAX),
    LIST(submit, second, GM_KEY_BYTES, GM_KEY_BYTES),
    ROOT(submit, manifest),
    U64(submit, trial_bytes),
    TEXT(submit, base),
    U64(submit, real_ppm),
    UP_TO(submit, twins, 1),
    UP_TO(submit, members_only, 1),
    UP_TO(submit, native_only, 1),
    UP_TO(submit, allows_new_keys, 1),
    U64(submit, pairs),
    END};
static const struct gm_field submitted_fields[] = {ID(submitted, job), TEXT(submitted, warning),
                                                   END};
static const struct gm_field job_ask_fields[] = {ID(job_ask, job), END};
static const struct gm_field job_info_fields[] = {ID(job_info, job),
                                                  TEXT(job_info, name),
                                                  U64(job_info, state),
                                                  U64(job_info, step),
                                                  U64(job_info, step_count),
                                                  U64(job_info, loss_first),
                                                  U64(job_info, loss_last),
                                                  U64(job_info, loss_validation),
                                                  U64(job_info, tokens_per_s),
                                                  U64(job_info, workers),
                                                  U64(job_info, reissued),
                                                  U64(job_info, rejected),
                                                  U64(job_info, rewinds),
                                                  TEXT(job_info, text),
                                                  TEXT(job_info, profile),
                                                  U64(job_info, kept_unix_ms),
                                                  U64(job_info, given_nano),
                                                  U64(job_info, left_nano),
                                                  U64(job_info, doubtful_steps),
                                                  U64(job_info, rechecking),
                                                  U64(job_info, clean_step),
                                                  U64(job_info, cost_nano),
                                                  U64(job_info, replicas),
                                                  U64(job_info, inner_steps),
                                                  U64(job_info, inner_step_count),
                                                  TEXT(job_info, setback),
                                                  U64(job_info, reasons),
                                                  U64(job_info, single_steps),
                                                  U64(job_info, moved_steps),
                                                  U64(job_info, disputes),
                                                  U64(job_info, disputed_steps),
                                                  UP_TO(job_info, second, GM_SECOND_NAMED),
                                                  TEXT(job_info, shortfall),
                                                  U64(job_info, fed),
                                                  U64(job_info, stored_steps),
                                                  U64(job_info, trusted_steps),
                                                  U64(job_info, confirmed_steps),
                                                  U64(job_info, unrecorded_steps),
                                                  U64(job_info, contestable),
                                                  U64(job_info, working),
                                                  U64(job_info, real_ppm),
                                                  U64(job_info, unreached.known),
                                                  U64(job_info, unreached.ppm),
                                                  U64(job_info, unreached.replay_ppm),
                                                  U64(job_info, sound_steps),
                                                  U64(job_info, doubt_kept),
                                                  U64(job_info, lost_rounds),
                                                  U64(job_info, twins),
                                                  U64(job_info, vouched_steps),
                                                  U64(job_info, withheld_steps),
                                                  TEXT(job_info, owner),
                                                  END};
static const struct gm_field job_list_fields[] = {TEXT(job_list, match), U64(job_list, running),
                                                  U64(job_list, own), END};
static const struct gm_field job_listed_fields[] = {
    LIST(job_listed, jobs, GM_ID_BYTES, CONTENT_MAX), END};
static const struct gm_field feed_fields[] = {
    ID(feed, job), U64(feed, step), EXACT(feed, feed, GM_FEED_BYTES), ROOT(feed, after), END};
static const struct gm_field feed_halt_fields[] = {ID(feed_halt, job), U64(feed_halt, step),
                                                   ROOT(feed_halt, after),
                                                   UP_TO(feed_halt, ends_job, 1), END};
static const struct gm_field feeds_ask_fields[] = {ID(feeds_ask, job), U64(feeds_ask, step), END};
static const struct gm_field feeds_fields[] = {U64(feeds, count), ROOT(feeds, answers),
                                               UP_TO(feeds, wanted, 1), UP_TO(feeds, over, 1), END};
static const struct gm_field priority_fields[] = {ID(priority, job),
                                                  UP_TO(priority, priority, GM_PRIORITY_MAX), END};
static const struct gm_field share_ask_fields[] = {KEY(share_ask, after), END};
static const struct gm_field share_fields[] = {KEY(share, key),
                                               TEXT(share, name),
                                               U64(share, weight),
                                               U64(share, usage_mflops),
                                               U64(share, weight_ppm),
                                               U64(share, usage_ppm),
                                               U64(share, factor_ppm),
                                               U64(share, half_life_ms),
                                               U64(share, jobs),
                                               U64(share, jobs_max),
                                               U64(share, staged_bytes),
                                               U64(share, staged_bytes_max),
                                               U64(share, requests_per_s),
                                               UP_TO(share, unfunded, 1),
                                               END};
static const struct gm_field cancel_fields[] = {ID(cancel, job), END};
static const struct gm_field fetched_fields[] = {ID(fetched, job), U64(fetched, step), END};
static const struct gm_field state_ask_fields[] = {ID(state_ask, job), U64(state_ask, step), END};
static const struct gm_field state_info_fields[] = {
    U64(state_info, step), ROOT(state_info, recipe),
    LIST(state_info, roots, GM_ROOT_BYTES, LONG_MAX), ROOT(state_info, manifest), END};
static const struct gm_field broker_ask_fields[] = {END};
static const struct gm_field broker_info_fields[] = {
    U64(broker_info, workers),
    U64(broker_info, jobs_running),
    U64(broker_info, blob_bytes),
    U64(broker_info, blob_bytes_max),
    LIST(broker_info, banned, GM_KEY_BYTES, CONTENT_MAX),
    U64(broker_info, known),
    END};
static const struct gm_field worker_ask_fields[] = {KEY(worker_ask, after), END};
static const struct gm_field worker_info_fields[] = {
    KEY(worker_info, key),
    U64(worker_info, house),
    U64(worker_info, slots),
    U64(worker_info, memory_bytes),
    U64(worker_info, flops_per_s),
    U64(worker_info, proven_memory_bytes),
    U64(worker_info, proven_flops_per_s),
    U64(worker_info, verified),
    U64(worker_info, held),
    U64(worker_info, released),
    U64(worker_info, voided),
    U64(worker_info, banned_unix_ms),
    TEXT(worker_info, why),
    TEXT(worker_info, version),
    TEXT(worker_info, trouble),
    TEXT(worker_info, label),
    TEXT(worker_info, farewell),
    U64(worker_info, connected_ms),
    U64(worker_info, computing_ms),
    U64(worker_info, seen_unix_ms),
    U64(worker_info, dropped),
    BYTES(worker_info, machines, GM_LISTING_BYTES_MAX),
    TEXT(worker_info, name),
    END};
static const struct gm_field terms_ask_fields[] = {END};
static const struct gm_field terms_fields[] = {U64(terms, price),
                                               U64(terms, fee_ppm),
                                               TEXT(terms, currency),
                                               U64(terms, partition),
                                               TEXT(terms, help),
                                               BYTES(terms, token, TOKEN_MAX),
                                               BYTES(terms, next, TOKEN_MAX),
                                               UP_TO(terms, open, 1),
                                               TEXT(terms, message),
                                               TEXT(terms, contact),
                                               TEXT(terms, version),
                                               TEXT(terms, version_url),
                                               END};
static const struct gm_field supply_ask_fields[] = {
    U64(supply_ask, profile),
    U64(supply_ask, memory_bytes),
    ROOT(supply_ask, program),
    BYTES(supply_ask, workers, GM_ADMITTED_BYTES_MAX),
    U64(supply_ask, disk_bytes),
    UP_TO(supply_ask, native_only, 1),
    END};
static const struct gm_field supply_fields[] = {
    UP_TO(supply, price_moves, 1),
    U64(supply, replay_first),
    U64(supply, audit_full_every),
    U64(supply, replica_ppm),
    UP_TO(supply, segments, 2),
    U64(supply, segment_ms),
    U64(supply, jobs_running),
    U64(supply, device_count),
    LIST(supply, rows, GM_SUPPLY_ROW_BYTES, GM_SUPPLY_ROWS *GM_SUPPLY_ROW_BYTES),
    U64(supply, small_disk_count),
    BYTES(supply, group_devices, GM_SUPPLY_ROWS),
    U64(supply, emulating_count),
    UP_TO(supply, draws_evenly, 1),
    END};
static const struct gm_field credit_fields[] = {ID(credit, request),
                                                KEY(credit, key),
                                                U64(credit, nano),
                                                UP_TO(credit, out, 1),
                                                TEXT(credit, note),
                                                UP_TO(credit, earnings, 1),
                                                END};
static const struct gm_field balances_ask_fields[] = {KEY(balances_ask, first),
                                                      TEXT(balances_ask, who), END};
static const struct gm_field budget_fields[] = {ID(budget, request),
                                                ID(budget, job),
                                                U64(budget, nano),
                                                U64(budget, price_max),
                                                U64(budget, redo_ppm),
                                                UP_TO(budget, recheck, GM_RECHECK_KEEP),
                                                END};
static const struct gm_field account_ask_fields[] = {KEY(account_ask, key), U64(account_ask, first),
                                                     END};
static const struct gm_field account_fields[] = {U64(account, free_nano),
                                                 U64(account, held_nano),
                                                 U64(account, earned_nano),
                                                 TEXT(account, text),
                                                 BYTES(account, postings, CONTENT_MAX),
                                                 U64(account, next),
                                                 END};
static const struct gm_field earnings_ask_fields[] = {KEY(earnings_ask, key), END};
static const struct gm_field earnings_fields[] = {U64(earnings, earned_nano),
                                                  U64(earnings, held_nano),
                                                  U64(earnings, fee_nano),
                                                  U64(earnings, fee_ppm),
                                                  TEXT(earnings, currency),
                                                  U64(earnings, unix_s),
                                                  LIST(earnings, periods, 8, 8 * GM_INCOME_PERIODS),
                                                  U64(earnings, disputes),
                                                  U64(earnings, disputed_nano),
                                                  U64(earnings, deadline_unix_s),
                                                  U64(earnings, held_fee_nano),
                                                  END};
static const struct gm_field load_ask_fields[] = {END};
static const struct gm_field load_fields[] = {U64(load, devices),
                                              U64(load, devices_busy),
                                              U64(load, jobs),
                                              U64(load, busy_ms),
                                              U64(load, idle_ms),
                                              U64(load, yield_ppm),
                                              END};
static const struct gm_field page_ask_fields[] = {ID(page_ask, job), END};
static const struct gm_field page_fields[] = {BYTES(page, json, GM_PAGE_BYTES_MAX), END};
static const struct gm_field curve_ask_fields[] = {ID(curve_ask, job), U64(curve_ask, first), END};
static const struct gm_field curve_fields[] = {LIST(curve, points, GM_POINT_BYTES, CONTENT_MAX),
                                               END};
static const struct gm_field explain_ask_fields[] = {
    LIST(explain_ask, what, GM_ID_BYTES, GM_KEY_BYTES), END};
static const struct gm_field explain_fields[] = {BYTES(explain, text, CONTENT_MAX), END};
static const struct gm_field proposed_ask_fields[] = {END};
static const struct gm_field proposed_fields[] = {BYTES(proposed, token, TOKEN_MAX),
                                                  U64(proposed, lacking), END};
static const struct gm_field assent_fields[] = {BYTES(assent, token, TOKEN_MAX), END};
static const struct gm_field payout_fields[] = {BYTES(payout, token, TOKEN_MAX), END};
static const struct gm_field settle_fields[] = {EXACT(settle, after, GM_CHAIN_ACCOUNT_BYTES), END};
static const struct gm_field settled_fields[] = {
    U64(settled, day), LIST(settled, rows, GM_SETTLED_BYTES, GM_SETTLED_ROWS *GM_SETTLED_BYTES),
    END};
static const struct gm_field bond_fields[] = {ID(bond, request), U64(bond, nano),
                                              UP_TO(bond, out, 1), END};
static const struct gm_field request_ask_fields[] = {ID(request_ask, request),
                                                     U64(request_ask, claim), END};
static const struct gm_field offer_ask_fields[] = {KEY(offer_ask, key),
                                                   UP_TO(offer_ask, slot, GM_SLOTS_MAX - 1), END};
static const struct gm_field offer_fields[] = {KEY(offer, key),
                                               UP_TO(offer, slot, GM_SLOTS_MAX - 1),
                                               TEXT(offer, name),
                                               UP_TO(offer, profiles, GM_PROFILES_ALL),
                                               U64(offer, memory_bytes),
                                               U64(offer, flops_per_s),
                                               U64(offer, proven_memory_bytes),
                                               U64(offer, proven_flops_per_s),
                                               U64(offer, proven_unix_ms),
                                               U64(offer, price_min),
                                               U64(offer, accepted),
                                               U64(offer, dropped),
                                               BYTES(offer, sites, GM_SITES_TEXT_MAX),
                                               UP_TO(offer, native, GM_NATIVE_MAX),
                                               U64(offer, host_memory_bytes),
                                               TEXT(offer, member),
                                               U64(offer, lora_step_us),
                                               U64(offer, qlora_step_us),
                                               UP_TO(offer, group_devices, GM_SLOTS_MAX),
                                               UP_TO(offer, activity, GM_ACTIVITY_GONE),
                                               END};
static const struct gm_field job_audit_ask_fields[] = {ID(job_audit_ask, job), END};
static const struct gm_field job_audit_fields[] = {ID(job_audit, job),
                                                   U64(job_audit, results),
                                                   U64(job_audit, accepted),
                                                   U64(job_audit, audits),
                                                   U64(job_audit, full_sets),
                                                   U64(job_audit, tiles),
                                                   U64(job_audit, replays),
                                                   U64(job_audit, replicas),
                                                   U64(job_audit, wrong),
                                                   U64(job_audit, silent),
                                                   U64(job_audit, drawn),
                                                   U64(job_audit, drawn_wrong),
                                                   U64(job_audit, sampled),
                                                   U64(job_audit, sampled_wrong),
                                                   U64(job_audit, segment_steps),
                                                   U64(job_audit, segment_audits),
                                                   U64(job_audit, segment_audit_ppm),
                                                   U64(job_audit, segment_replayed),
                                                   U64(job_audit, segment_unreplayed),
                                                   U64(job_audit, zero_audits),
                                                   END};
static const struct gm_field kept_ask_fields[] = {ID(kept_ask, job), END};
static const struct gm_field kept_fields[] = {
    U64(kept, step), LIST(kept, results, GM_KEPT_BYTES, 1024 * GM_KEPT_BYTES), END};
static const struct gm_field result_ask_fields[] = {ID(result_ask, job), U64(result_ask, step),
                                                    U64(result_ask, shard), END};
static const struct gm_field result_fields[] = {BYTES(result, attestation, TOKEN_MAX), END};

static const struct gm_field redeem_fields[] = {ID(redeem, code), TEXT(redeem, name),
                                                UP_TO(redeem, roles, GM_ROLES_ALL), END};
static const struct gm_field redeemed_fields[] = {TEXT(redeemed, name), TEXT(redeemed, groups),
                                                  UP_TO(redeemed, roles, GM_ROLES_ALL),
                                                  UP_TO(redeemed, vouched, 1), END};
static const struct gm_field member_set_fields[] = {UP_TO(member_set, action, GM_MEMBER_REMOVE),
                                                    TEXT(member_set, who),
                                                    TEXT(member_set, name),
                                                    TEXT(member_set, groups),
                                                    U64(member_set, roles),
                                                    U64(member_set, weight),
                                                    U64(member_set, jobs_max),
                                                    U64(member_set, stage_bytes_max),
                                                    U64(member_set, requests_per_s),
                                                    U64(member_set, vouched),
                                                    END};
static const struct gm_field members_ask_fields[] = {ROOT(members_ask, first), END};
static const struct gm_field invite_fields[] = {
    ID(invite, code),          TEXT(invite, name),
    TEXT(invite, groups),      UP_TO(invite, roles, GM_ROLES_ALL),
    U64(invite, uses),         U64(invite, valid_ms),
    UP_TO(invite, vouches, 1), END};
static const struct gm_field invitations_ask_fields[] = {ROOT(invitations_ask, first), END};
static const struct gm_field revoke_fields[] = {TEXT(revoke, which), END};
static const struct gm_field listing_fields[] = {BYTES(listing, rows, GM_LISTING_BYTES_MAX),
                                                 ROOT(listing, next), UP_TO(listing, closed, 1),
                                                 END};
static const struct gm_field admitted_ask_fields[] = {
    BYTES(admitted_ask, workers, GM_ADMITTED_BYTES_MAX), ID(admitted_ask, job), END};
static const struct gm_field admitted_fields[] = {BYTES(admitted, workers, GM_ADMITTED_BYTES_MAX),
                                                  END};

static const struct gm_field prove_ask_fields[] = {
    ID(prove_ask, request),       ID(prove_ask, device),
    U64(prove_ask, memory_bytes), U64(prove_ask, flops_per_s),
    U64(prove_ask, seconds),      UP_TO(prove_ask, kind, GM_PROVE_KIND_MAX),
    U64(prove_ask, profile),      END};
static const struct gm_field recall_fields[] = {ID(recall, lease), ROOT(recall, hash), END};

static const struct gm_field tree_ask_fields[] = {ROOT(tree_ask, root), END};
static const struct gm_field tree_fields[] = {
    U64(tree, size_bytes), LIST(tree, pieces, GM_ROOT_BYTES, GM_WIRE_PIECE_BYTES),
    BYTES(tree, url, GM_URL_BYTES_MAX), END};
static const struct gm_field piece_ask_fields[] = {ROOT(piece_ask, root),
                                                   U64(piece_ask, piece_index), END};
static const struct gm_field piece_fields[] = {BYTES(piece, data, GM_WIRE_PIECE_BYTES), END};
static const struct gm_field put_begin_fields[] = {
    ROOT(put_begin, root), U64(put_begin, size_bytes),
    LIST(put_begin, pieces, GM_ROOT_BYTES, GM_WIRE_PIECE_BYTES), ID(put_begin, lease), END};
static const struct gm_field put_have_fields[] = {
    BYTES(put_have, missing, GM_WIRE_PIECE_BYTES),
    LIST(put_have, nonce, GM_NONCE_BYTES, GM_NONCE_BYTES), END};
static const struct gm_field put_show_fields[] = {
    ROOT(put_show, root), U64(put_show, first),
    LIST(put_show, hashes, GM_ROOT_BYTES, GM_SHOWN_MAX *GM_ROOT_BYTES), END};
static const struct gm_field put_piece_fields[] = {
    ROOT(put_piece, root), U64(put_piece, piece_index), BYTES(put_piece, data, GM_WIRE_PIECE_BYTES),
    END};
static const struct gm_field many_ask_fields[] = {
    LIST(many_ask, roots, GM_ROOT_BYTES, GM_WIRE_CONTROL_BYTES_MAX), END};
static const struct gm_field many_fields[] = {BYTES(many, blobs, GM_WIRE_COMPANY_BYTES_MAX), END};
static const struct gm_field put_many_fields[] = {
    ID(put_many, lease), BYTES(put_many, blobs, GM_WIRE_COMPANY_BYTES_MAX), END};
static const struct gm_field base_ask_fields[] = {ROOT(base_ask, manifest), END};
static const struct gm_field base_fields[] = {UP_TO(base, done, 1), U64(base, download_bytes),
                                              U64(base, received_bytes), TEXT(base, waits), END};
static const struct gm_field echo_ask_fields[] = {BYTES(echo_ask, data, GM_WIRE_PIECE_BYTES),
                                                  UP_TO(echo_ask, reply_steps, GM_ECHO_STEPS_MAX),
                                                  END};
static const struct gm_field echo_fields[] = {BYTES(echo, data, GM_WIRE_PIECE_BYTES), END};

const struct gm_field *gm_message_fields(uint64_t type)
{
    switch (type) {
#define GM_MESSAGE(number, NAME, name)                                                             \
    case GM_MESSAGE_##NAME:                                                                        \
        return name##_fields;
#include "networking/message/message.def"
#undef GM_MESSAGE
    default:
        return NULL;
    }
}
