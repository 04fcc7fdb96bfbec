#include "message/fields.h"

#define AT(message, member) offsetof(struct gm_message, message.member)
#define FIELD(kind, message, member, max, unit, since)                                             \
    {                                                                                              \
        GM_FIELD_##kind, #member, AT(message, member), max, unit, since, 0, 0                      \
    }
#define U64(message, member)              FIELD(U64, message, member, UINT64_MAX, 1, 0)
#define NEWER(message, member, since)     FIELD(U64, message, member, UINT64_MAX, 1, since)
#define UP_TO(message, member, max)       FIELD(U64, message, member, max, 1, 0)
#define ID(message, member)               FIELD(EXACT, message, member, GM_ID_BYTES, 1, 0)
#define ROOT(message, member)             FIELD(EXACT, message, member, GM_ROOT_BYTES, 1, 0)
#define BYTES(message, member, max)       FIELD(BYTES, message, member, max, 1, 0)
#define LIST(message, member, unit, max)  FIELD(BYTES, message, member, max, unit, 0)
#define TEXT(message, member)             FIELD(TEXT, message, member, GM_WIRE_TEXT_MAX, 1, 0)
#define FLEET(kind, message, member, max) FIELD(kind, message, member, max, 1, GM_FEATURE_FLEET)
#define POOL_TEXT(message, member)                                                                 \
    FIELD(TEXT, message, member, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_POOL)
#define PRESENCE(kind, message, member, max)                                                       \
    FIELD(kind, message, member, max, 1, GM_FEATURE_PRESENCE)
#define DEVICES(message, member) FIELD(U64, message, member, GM_SLOTS_MAX, 1, GM_FEATURE_GROUPS)
#define NATIVE(message)                                                                            \
    {                                                                                              \
        GM_FIELD_U64, "native", AT(message, native), GM_NATIVE_MAX, 1, GM_FEATURE_NATIVE,          \
            GM_FEATURE_TENSOR_2, GM_NATIVE_1_MAX                                                   \
    }
#define END                                                                                        \
    {                                                                                              \
        GM_FIELD_END, NULL, 0, 0, 1, 0, 0, 0                                                       \
    }

enum {
    TOKEN_MAX = 4096,
    CONTENT_MAX = GM_WIRE_CONTROL_BYTES_MAX - TOKEN_MAX, /* what else a control message holds */
    LONG_MAX = 1 << 20,                                  /* with GM_FEATURE_LONG */
};

static const struct gm_field error_fields[] = {U64(error, status), TEXT(error, text),
                                               U64(error, retry_ms),
                                               NEWER(error, reason, GM_FEATURE_REASONS), END};
static const struct gm_field ok_fields[] = {END};
static const struct gm_field features_fields[] = {
    U64(features, known), FIELD(TEXT, features, brokers, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_BROKERS),
    NEWER(features, partition, GM_FEATURE_PARTITIONS),
    NEWER(features, partition_count, GM_FEATURE_PARTITIONS), END};

static const struct gm_field hello_fields[] = {
    TEXT(hello, software),
    U64(hello, thread_count),
    U64(hello, memory_bytes),
    U64(hello, flops_per_s),
    UP_TO(hello, slot, GM_SLOTS_MAX - 1),
    UP_TO(hello, profiles, GM_PROFILES_ALL),
    ID(hello, device),
    FIELD(TEXT, hello, name, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_CREDITS),
    FIELD(BYTES, hello, sites, GM_SITES_TEXT_MAX, 1, GM_FEATURE_SITES),
    NATIVE(hello),
    NEWER(hello, lora_step_us, GM_FEATURE_LORA),
    NEWER(hello, qlora_step_us, GM_FEATURE_LORA),
    NEWER(hello, native_flops_per_s, GM_FEATURE_RATES),
    FLEET(EXACT, hello, instance, GM_ID_BYTES),
    FLEET(TEXT, hello, version, GM_WIRE_TEXT_MAX),
    POOL_TEXT(hello, label),
    END};
static const struct gm_field hello_ok_fields[] = {
    U64(hello_ok, house), U64(hello_ok, heartbeat_ms), U64(hello_ok, unix_ms),
    FLEET(U64, hello_ok, other_slot, GM_SLOTS_MAX), END};
static const struct gm_field trouble_fields[] = {
    TEXT(trouble, text), NEWER(trouble, leaves, GM_FEATURE_POOL), POOL_TEXT(trouble, label),
    NEWER(trouble, machine, GM_FEATURE_PRESENCE), END};
static const struct gm_field presence_fields[] = {
    U64(presence, machine), TEXT(presence, label),
    U64(presence, next_ms), FIELD(EXACT, presence, slots, GM_SLOTS_MAX, 1, 0),
    TEXT(presence, why),    END};
static const struct gm_field lease_ask_fields[] = {
    ID(lease_ask, request),
    U64(lease_ask, wait_ms),
    U64(lease_ask, memory_bytes),
    UP_TO(lease_ask, slot, GM_SLOTS_MAX - 1),
    UP_TO(lease_ask, profiles, GM_PROFILES_ALL),
    FIELD(EXACT, lease_ask, operations, GM_OPERATIONS_BYTES, 1, GM_FEATURE_OPERATIONS),
    NEWER(lease_ask, price_min, GM_FEATURE_CREDITS),
    FIELD(BYTES, lease_ask, sites, GM_SITES_MAX *GM_ROOT_BYTES, GM_ROOT_BYTES, GM_FEATURE_PRIVATE),
    FIELD(U64, lease_ask, slot_first, GM_SLOTS_MAX - 1, 1, GM_FEATURE_OWNERS),
    NEWER(lease_ask, paid_only, GM_FEATURE_PAID_ONLY),
    NEWER(lease_ask, host_memory_bytes, GM_FEATURE_RECOMPUTE),
    NEWER(lease_ask, segment_bytes, GM_FEATURE_SEGMENTS),
    FIELD(EXACT, lease_ask, continues, GM_ID_BYTES, 1, GM_FEATURE_SEGMENTS),
    NEWER(lease_ask, upload_bytes_per_s, GM_FEATURE_QUOTES),
    FLEET(EXACT, lease_ask, instance, GM_ID_BYTES),
    NEWER(lease_ask, disk_bytes, GM_FEATURE_FLEET),
    FIELD(BYTES, lease_ask, models, GM_MODELS_MAX *GM_ROOT_BYTES, GM_ROOT_BYTES, GM_FEATURE_FLEET),
    FLEET(U64, lease_ask, has_hub, 1),
    NEWER(lease_ask, group, GM_FEATURE_GROUPS),
    END};
static const struct gm_field lease_fields[] = {
    BYTES(lease, token, TOKEN_MAX),
    BYTES(lease, task, LONG_MAX),
    U64(lease, deadline_ms),
    U64(lease, chain_size),
    U64(lease, chain_steps),
    UP_TO(lease, by_processor, 1),
    U64(lease, late_first),
    U64(lease, late_count),
    FIELD(EXACT, lease, owner, GM_KEY_BYTES, 1, GM_FEATURE_OWNERS),
    NEWER(lease, hello, GM_FEATURE_HELLO_AGAIN),
    NEWER(lease, unpaid, GM_FEATURE_PAID_ONLY),
    NEWER(lease, segment, GM_FEATURE_SEGMENTS),
    FLEET(EXACT, lease, model, GM_ROOT_BYTES),
    FLEET(EXACT, lease, manifest, GM_ROOT_BYTES),
    DEVICES(lease, devices_max),
    END};
static const struct gm_field lease_none_fields[] = {
    U64(lease_none, retry_ms),
    TEXT(lease_none, reason),
    NEWER(lease_none, partition, GM_FEATURE_PARTITIONS),
    NEWER(lease_none, hello, GM_FEATURE_HELLO_AGAIN),
    NEWER(lease_none, void_ms, GM_FEATURE_POOL),
    END};
static const struct gm_field heartbeat_fields[] = {ID(heartbeat, lease), END};
static const struct gm_field heartbeat_ok_fields[] = {U64(heartbeat_ok, live),
                                                      U64(heartbeat_ok, deadline_ms), END};
static const struct gm_field attest_fields[] = {ID(attest, lease), BYTES(attest, token, TOKEN_MAX),
                                                LIST(attest, roots, GM_ROOT_BYTES, LONG_MAX), END};
static const struct gm_field receipt_fields[] = {
    BYTES(receipt, token, TOKEN_MAX), BYTES(receipt, challenge, TOKEN_MAX),
    NEWER(receipt, wants_state, GM_FEATURE_EVIDENCE), END};
static const struct gm_field early_fields[] = {ID(early, lease), END};
static const struct gm_field uploaded_fields[] = {ID(uploaded, lease), END};
static const struct gm_field verdict_ask_fields[] = {ID(verdict_ask, lease), END};
static const struct gm_field verdict_fields[] = {U64(verdict, state),
                                                 BYTES(verdict, token, TOKEN_MAX), END};
static const struct gm_field release_fields[] = {ID(release, lease), U64(release, reason),
                                                 TEXT(release, text),
                                                 NEWER(release, declined, GM_FEATURE_QUOTES), END};
static const struct gm_field answer_fields[] = {ID(answer, lease), BYTES(answer, token, TOKEN_MAX),
                                                END};
static const struct gm_field commit_fields[] = {ID(commit, lease),
                                                U64(commit, first),
                                                BYTES(commit, steps, LONG_MAX / 2),
                                                BYTES(commit, token, TOKEN_MAX),
                                                BYTES(commit, results, LONG_MAX / 4),
                                                DEVICES(commit, devices),
                                                END};
static const struct gm_field committed_fields[] = {
    U64(committed, count),
    ROOT(committed, nonce),
    BYTES(committed, queries, LONG_MAX),
    UP_TO(committed, finish, 1),
    UP_TO(committed, more, 1),
    FIELD(BYTES, committed, feed, GM_FEED_BYTES, GM_FEED_BYTES, GM_FEATURE_FEEDS),
    FIELD(BYTES, committed, answers, GM_ROOT_BYTES, GM_ROOT_BYTES, GM_FEATURE_FEEDS),
    DEVICES(committed, devices_max),
    END};
static const struct gm_field evidence_fields[] = {ID(evidence, lease), U64(evidence, query),
                                                  ROOT(evidence, root), U64(evidence, size_bytes),
                                                  END};

static const struct gm_field submit_fields[] = {
    ID(submit, request),
    ROOT(submit, recipe),
    NEWER(submit, budget_nano, GM_FEATURE_CREDITS),
    NEWER(submit, price_max, GM_FEATURE_CREDITS),
    NEWER(submit, redo_ppm, GM_FEATURE_CREDITS),
    FIELD(BYTES, submit, payees, GM_PAYEES_MAX *GM_KEY_BYTES, GM_KEY_BYTES, GM_FEATURE_CREDITS),
    FIELD(U64, submit, priority, GM_PRIORITY_MAX, 1, GM_FEATURE_MEMBERS),
    FIELD(BYTES, submit, workers, GM_ADMITTED_BYTES_MAX, 1, GM_FEATURE_MEMBERS),
    FIELD(BYTES, submit, second, GM_KEY_BYTES, GM_KEY_BYTES, GM_FEATURE_TWINS),
    FLEET(EXACT, submit, manifest, GM_ROOT_BYTES),
    NEWER(submit, trial_bytes, GM_FEATURE_FLEET),
    POOL_TEXT(submit, base),
    NEWER(submit, real_ppm, GM_FEATURE_PRESENCE),
    END};
static const struct gm_field submitted_fields[] = {
    ID(submitted, job), FIELD(TEXT, submitted, warning, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_SEGMENTS),
    END};
static const struct gm_field job_ask_fields[] = {ID(job_ask, job), END};
static const struct gm_field job_info_fields[] = {
    ID(job_info, job),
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
    NEWER(job_info, kept_unix_ms, GM_FEATURE_STATUS),
    NEWER(job_info, given_nano, GM_FEATURE_CREDITS),
    NEWER(job_info, left_nano, GM_FEATURE_CREDITS),
    NEWER(job_info, doubtful_steps, GM_FEATURE_RECHECK),
    NEWER(job_info, rechecking, GM_FEATURE_RECHECK),
    NEWER(job_info, clean_step, GM_FEATURE_RECHECK),
    NEWER(job_info, cost_nano, GM_FEATURE_QUOTES),
    NEWER(job_info, replicas, GM_FEATURE_DILOCO),
    NEWER(job_info, inner_steps, GM_FEATURE_DILOCO),
    NEWER(job_info, inner_step_count, GM_FEATURE_DILOCO),
    FIELD(TEXT, job_info, setback, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_SETBACK),
    NEWER(job_info, reasons, GM_FEATURE_REASONS),
    NEWER(job_info, single_steps, GM_FEATURE_TWINS),
    NEWER(job_info, moved_steps, GM_FEATURE_TWINS),
    NEWER(job_info, disputes, GM_FEATURE_TWINS),
    NEWER(job_info, disputed_steps, GM_FEATURE_TWINS),
    FIELD(U64, job_info, second, GM_SECOND_NAMED, 1, GM_FEATURE_TWINS),
    FLEET(TEXT, job_info, shortfall, GM_WIRE_TEXT_MAX),
    NEWER(job_info, fed, GM_FEATURE_FEEDS),
    NEWER(job_info, stored_steps, GM_FEATURE_EVIDENCE),
    NEWER(job_info, trusted_steps, GM_FEATURE_EVIDENCE),
    NEWER(job_info, confirmed_steps, GM_FEATURE_EVIDENCE),
    NEWER(job_info, unrecorded_steps, GM_FEATURE_EVIDENCE),
    NEWER(job_info, contestable, GM_FEATURE_EVIDENCE),
    NEWER(job_info, working, GM_FEATURE_POOL),
    NEWER(job_info, real_ppm, GM_FEATURE_PRESENCE),
    NEWER(job_info, unreached.known, GM_FEATURE_BOUNDED),
    NEWER(job_info, unreached.ppm, GM_FEATURE_BOUNDED),
    NEWER(job_info, unreached.older_ppm, GM_FEATURE_BOUNDED),
    NEWER(job_info, unreached.replay_ppm, GM_FEATURE_BOUNDED),
    END};
static const struct gm_field job_list_fields[] = {
    FIELD(TEXT, job_list, match, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_MEMBERS),
    NEWER(job_list, running, GM_FEATURE_MEMBERS), NEWER(job_list, own, GM_FEATURE_MEMBERS), END};
static const struct gm_field job_listed_fields[] = {
    LIST(job_listed, jobs, GM_ID_BYTES, CONTENT_MAX), END};
static const struct gm_field feed_fields[] = {ID(feed, job), U64(feed, step),
                                              FIELD(EXACT, feed, feed, GM_FEED_BYTES, 1, 0),
                                              ROOT(feed, after), END};
static const struct gm_field feed_halt_fields[] = {ID(feed_halt, job), U64(feed_halt, step),
                                                   ROOT(feed_halt, after),
                                                   UP_TO(feed_halt, ends_job, 1), END};
static const struct gm_field feeds_ask_fields[] = {ID(feeds_ask, job), U64(feeds_ask, step), END};
static const struct gm_field feeds_fields[] = {U64(feeds, count), ROOT(feeds, answers),
                                               UP_TO(feeds, wanted, 1), UP_TO(feeds, over, 1), END};
static const struct gm_field priority_fields[] = {ID(priority, job),
                                                  UP_TO(priority, priority, GM_PRIORITY_MAX), END};
static const struct gm_field share_ask_fields[] = {
    FIELD(EXACT, share_ask, after, GM_KEY_BYTES, 1, 0), END};
static const struct gm_field share_fields[] = {FIELD(EXACT, share, key, GM_KEY_BYTES, 1, 0),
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
static const struct gm_field state_ask_fields[] = {ID(state_ask, job), U64(state_ask, step), END};
static const struct gm_field state_info_fields[] = {
    U64(state_info, step), ROOT(state_info, recipe),
    LIST(state_info, roots, GM_ROOT_BYTES, LONG_MAX),
    FLEET(EXACT, state_info, manifest, GM_ROOT_BYTES), END};
static const struct gm_field broker_ask_fields[] = {END};
static const struct gm_field broker_info_fields[] = {
    U64(broker_info, workers),
    U64(broker_info, jobs_running),
    U64(broker_info, blob_bytes),
    U64(broker_info, blob_bytes_max),
    LIST(broker_info, banned, GM_KEY_BYTES, CONTENT_MAX),
    NEWER(broker_info, known, GM_FEATURE_STATUS),
    END};
static const struct gm_field worker_ask_fields[] = {
    FIELD(EXACT, worker_ask, after, GM_KEY_BYTES, 1, 0), END};
static const struct gm_field worker_info_fields[] = {
    FIELD(EXACT, worker_info, key, GM_KEY_BYTES, 1, 0),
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
    FLEET(TEXT, worker_info, version, GM_WIRE_TEXT_MAX),
    FLEET(TEXT, worker_info, trouble, GM_WIRE_TEXT_MAX),
    POOL_TEXT(worker_info, label),
    POOL_TEXT(worker_info, farewell),
    NEWER(worker_info, connected_ms, GM_FEATURE_POOL),
    NEWER(worker_info, computing_ms, GM_FEATURE_POOL),
    NEWER(worker_info, seen_unix_ms, GM_FEATURE_POOL),
    NEWER(worker_info, dropped, GM_FEATURE_POOL),
    PRESENCE(BYTES, worker_info, machines, GM_LISTING_BYTES_MAX),
    END};
static const struct gm_field terms_ask_fields[] = {END};
static const struct gm_field terms_fields[] = {
    U64(terms, price),
    U64(terms, fee_ppm),
    TEXT(terms, currency),
    NEWER(terms, partition, GM_FEATURE_PARTITIONS),
    FIELD(TEXT, terms, help, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_QUOTES),
    FIELD(BYTES, terms, token, TOKEN_MAX, 1, GM_FEATURE_QUOTES),
    FIELD(BYTES, terms, next, TOKEN_MAX, 1, GM_FEATURE_QUOTES),
    END};
static const struct gm_field supply_ask_fields[] = {
    U64(supply_ask, profile),
    U64(supply_ask, memory_bytes),
    ROOT(supply_ask, program),
    BYTES(supply_ask, workers, GM_ADMITTED_BYTES_MAX),
    NEWER(supply_ask, disk_bytes, GM_FEATURE_FLEET),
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
    NEWER(supply, small_disk_count, GM_FEATURE_FLEET),
    FIELD(BYTES, supply, group_devices, GM_SUPPLY_ROWS, 1, GM_FEATURE_GROUPS),
    END};
static const struct gm_field credit_fields[] = {
    ID(credit, request), FIELD(EXACT, credit, key, GM_KEY_BYTES, 1, 0),
    U64(credit, nano),   UP_TO(credit, out, 1),
    TEXT(credit, note),  END};
static const struct gm_field budget_fields[] = {
    ID(budget, request),
    ID(budget, job),
    U64(budget, nano),
    U64(budget, price_max),
    U64(budget, redo_ppm),
    FIELD(U64, budget, recheck, GM_RECHECK_KEEP, 1, GM_FEATURE_RECHECK),
    END};
static const struct gm_field account_ask_fields[] = {
    FIELD(EXACT, account_ask, key, GM_KEY_BYTES, 1, 0), U64(account_ask, first), END};
static const struct gm_field account_fields[] = {U64(account, free_nano),
                                                 U64(account, held_nano),
                                                 U64(account, earned_nano),
                                                 TEXT(account, text),
                                                 BYTES(account, postings, CONTENT_MAX),
                                                 U64(account, next),
                                                 END};
static const struct gm_field earnings_ask_fields[] = {
    FIELD(EXACT, earnings_ask, key, GM_KEY_BYTES, 1, 0), END};
static const struct gm_field earnings_fields[] = {
    U64(earnings, earned_nano),
    U64(earnings, held_nano),
    U64(earnings, fee_nano),
    U64(earnings, fee_ppm),
    TEXT(earnings, currency),
    U64(earnings, unix_s),
    LIST(earnings, periods, 8, 8 * GM_INCOME_PERIODS),
    NEWER(earnings, disputes, GM_FEATURE_EVIDENCE),
    NEWER(earnings, disputed_nano, GM_FEATURE_EVIDENCE),
    NEWER(earnings, deadline_unix_s, GM_FEATURE_EVIDENCE),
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
static const struct gm_field settle_fields[] = {
    FIELD(EXACT, settle, after, GM_CHAIN_ACCOUNT_BYTES, 1, 0), END};
static const struct gm_field settled_fields[] = {
    U64(settled, day), LIST(settled, rows, GM_SETTLED_BYTES, GM_SETTLED_ROWS *GM_SETTLED_BYTES),
    END};
static const struct gm_field bond_fields[] = {ID(bond, request), U64(bond, nano),
                                              UP_TO(bond, out, 1), END};
static const struct gm_field request_ask_fields[] = {
    ID(request_ask, request), NEWER(request_ask, claim, GM_FEATURE_CLAIM), END};
static const struct gm_field offer_ask_fields[] = {FIELD(EXACT, offer_ask, key, GM_KEY_BYTES, 1, 0),
                                                   UP_TO(offer_ask, slot, GM_SLOTS_MAX - 1), END};
static const struct gm_field offer_fields[] = {
    FIELD(EXACT, offer, key, GM_KEY_BYTES, 1, 0),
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
    FIELD(BYTES, offer, sites, GM_SITES_TEXT_MAX, 1, GM_FEATURE_SITES),
    NATIVE(offer),
    FIELD(U64, offer, recomputes, 1, 1, GM_FEATURE_RECOMPUTE),
    NEWER(offer, host_memory_bytes, GM_FEATURE_RECOMPUTE),
    FIELD(TEXT, offer, member, GM_WIRE_TEXT_MAX, 1, GM_FEATURE_MEMBERS),
    NEWER(offer, lora_step_us, GM_FEATURE_LORA),
    NEWER(offer, qlora_step_us, GM_FEATURE_LORA),
    DEVICES(offer, group_devices),
    PRESENCE(U64, offer, activity, GM_ACTIVITY_GONE),
    END};
static const struct gm_field job_audit_ask_fields[] = {ID(job_audit_ask, job), END};
static const struct gm_field job_audit_fields[] = {
    ID(job_audit, job),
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
    NEWER(job_audit, segment_steps, GM_FEATURE_SEGMENTS),
    NEWER(job_audit, segment_audits, GM_FEATURE_SEGMENTS),
    NEWER(job_audit, segment_audit_ppm, GM_FEATURE_SEGMENTS),
    NEWER(job_audit, segment_replayed, GM_FEATURE_SEGMENTS),
    NEWER(job_audit, segment_unreplayed, GM_FEATURE_SEGMENTS),
    NEWER(job_audit, zero_audits, GM_FEATURE_BOUNDED),
    END};
static const struct gm_field kept_ask_fields[] = {ID(kept_ask, job), END};
static const struct gm_field kept_fields[] = {
    U64(kept, step), LIST(kept, results, GM_KEPT_BYTES, 1024 * GM_KEPT_BYTES), END};
static const struct gm_field result_ask_fields[] = {ID(result_ask, job), U64(result_ask, step),
                                                    U64(result_ask, shard), END};
static const struct gm_field result_fields[] = {BYTES(result, attestation, TOKEN_MAX), END};

static const struct gm_field redeem_fields[] = {ID(redeem, code), TEXT(redeem, name), END};
static const struct gm_field redeemed_fields[] = {TEXT(redeemed, name), TEXT(redeemed, groups),
                                                  UP_TO(redeemed, roles, GM_ROLES_ALL), END};
static const struct gm_field member_set_fields[] = {UP_TO(member_set, action, GM_MEMBER_REMOVE),
                                                    TEXT(member_set, who),
                                                    TEXT(member_set, name),
                                                    TEXT(member_set, groups),
                                                    U64(member_set, roles),
                                                    U64(member_set, weight),
                                                    U64(member_set, jobs_max),
                                                    U64(member_set, stage_bytes_max),
                                                    U64(member_set, requests_per_s),
                                                    END};
static const struct gm_field members_ask_fields[] = {ROOT(members_ask, first), END};
static const struct gm_field invite_fields[] = {ID(invite, code),
                                                TEXT(invite, name),
                                                TEXT(invite, groups),
                                                UP_TO(invite, roles, GM_ROLES_ALL),
                                                U64(invite, uses),
                                                U64(invite, valid_ms),
                                                END};
static const struct gm_field invitations_ask_fields[] = {ROOT(invitations_ask, first), END};
static const struct gm_field revoke_fields[] = {TEXT(revoke, which), END};
static const struct gm_field listing_fields[] = {BYTES(listing, rows, GM_LISTING_BYTES_MAX),
                                                 ROOT(listing, next), UP_TO(listing, closed, 1),
                                                 END};
static const struct gm_field admitted_ask_fields[] = {
    BYTES(admitted_ask, workers, GM_ADMITTED_BYTES_MAX), ID(admitted_ask, job), END};
static const struct gm_field admitted_fields[] = {BYTES(admitted, workers, GM_ADMITTED_BYTES_MAX),
                                                  END};

static const struct gm_field prove_ask_fields[] = {ID(prove_ask, request),
                                                   ID(prove_ask, device),
                                                   U64(prove_ask, memory_bytes),
                                                   U64(prove_ask, flops_per_s),
                                                   U64(prove_ask, seconds),
                                                   UP_TO(prove_ask, kind, GM_PROVE_KIND_MAX),
                                                   NEWER(prove_ask, profile, GM_FEATURE_RATES),
                                                   END};
static const struct gm_field recall_fields[] = {ID(recall, lease), ROOT(recall, hash), END};

static const struct gm_field tree_ask_fields[] = {ROOT(tree_ask, root), END};
static const struct gm_field tree_fields[] = {
    U64(tree, size_bytes), LIST(tree, pieces, GM_ROOT_BYTES, GM_WIRE_PIECE_BYTES),
    FIELD(BYTES, tree, url, GM_URL_BYTES_MAX, 1, GM_FEATURE_BUCKET), END};
static const struct gm_field piece_ask_fields[] = {ROOT(piece_ask, root),
                                                   U64(piece_ask, piece_index), END};
static const struct gm_field piece_fields[] = {BYTES(piece, data, GM_WIRE_PIECE_BYTES), END};
static const struct gm_field put_begin_fields[] = {
    ROOT(put_begin, root), U64(put_begin, size_bytes),
    LIST(put_begin, pieces, GM_ROOT_BYTES, GM_WIRE_PIECE_BYTES), ID(put_begin, lease), END};
static const struct gm_field put_have_fields[] = {
    BYTES(put_have, missing, GM_WIRE_PIECE_BYTES),
    FIELD(BYTES, put_have, nonce, GM_NONCE_BYTES, GM_NONCE_BYTES, GM_FEATURE_HOLDING), END};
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
                                              U64(base, received_bytes), POOL_TEXT(base, waits),
                                              END};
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
#include "message/message.def"
#undef GM_MESSAGE
    default:
        return NULL;
    }
}
