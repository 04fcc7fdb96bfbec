#include "roles/broker/members/records.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/members/expel.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/records/record.h"

/* Members, invitations and the access mode are all stored as {0: version, 1: name, 2: groups, 3:
   [numbers]}, with 4: true if they vouch, and 5: a member's owner. The version comes first, so that
   two stores can be merged without knowing the rest. */
enum { NUMBERS = 9 };
struct record {
    enum gm_entry_kind kind;
    /* This has GM_KEY_SIZE bytes, or is NULL for the record of the access mode. */
    const uint8_t *key;
    uint64_t version;
    uint64_t numbers[NUMBERS];
    char name[GM_MEMBER_NAME_SIZE], groups[GM_MEMBER_GROUPS_SIZE];
    bool vouched;
    uint64_t owner;
};

static const struct gm_schema_field record_fields[] = {
    GM_SCHEMA_FIELD(struct record, 0, version, &gm_schema_uint, .max = INT64_MAX),
    GM_SCHEMA_FIELD(struct record, 1, name, &gm_schema_text),
    GM_SCHEMA_FIELD(struct record, 2, groups, &gm_schema_text),
    GM_SCHEMA_FIELD(struct record, 3, numbers, &gm_schema_uints),
    GM_SCHEMA_FIELD(struct record, 4, vouched, &gm_schema_bool, .optional = true),
    GM_SCHEMA_FIELD(struct record, 5, owner, &gm_schema_uint, .optional = true),
    GM_SCHEMA_END,
};

static struct record record_with_names(struct record record, const char *name, const char *groups)
{
    memcpy(record.name, name, sizeof record.name);
    memcpy(record.groups, groups, sizeof record.groups);
    return record;
}

static struct record member_record(const struct gm_broker_member *m)
{
    const struct record record = {GM_ENTRY_MEMBER,
                                  m->key.bytes,
                                  m->version,
                                  .numbers = {m->roles, m->banned, m->removed, m->weight,
                                              m->jobs_max, m->stage_bytes_max, m->requests_per_s,
                                              m->joined_unix_ms, m->decided_version},
                                  .vouched = m->vouched,
                                  .owner = m->owner};
    return record_with_names(record, m->name, m->groups);
}

static struct record invitation_record(const struct gm_broker_invitation *i)
{
    const struct record record = {
        GM_ENTRY_INVITATION, i->id.bytes, i->version,
        .numbers = {i->roles, i->uses, i->used, i->expires_unix_ms, i->revoked, i->first_version},
        .vouched = i->vouches};
    return record_with_names(record, i->name, i->groups);
}

static struct record access_record(const struct gm_broker_stored_access *a)
{
    return (struct record){GM_ENTRY_ACCESS, NULL, a->version,
                           .numbers = {a->closed, a->partition_count, a->opened}};
}

static enum gm_status record_put(struct gm_broker_out *out, struct record record)
{
    struct gm_entry_key key = {.kind = record.kind};
    struct gm_buf value;
    if (record.key != NULL)
        memcpy(key.bytes, record.key, key.size_bytes = GM_KEY_SIZE);
    /* The record must fit into a message to another partition. */
    gm_buf_init(&value, GM_WIRE_TEXT_MAX - 1);
    gm_schema_put(record_fields, &record, &value);
    const enum gm_status status =
        value.status != GM_OK ? value.status : gm_broker_out_put(out, key, gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

/* Stores a record, and passes it on to the ledger's mirror and the other partitions. */
static enum gm_status record_publish(struct gm_broker *broker, struct record record)
{
    GM_TRY(record_put(broker->out, record));
    const struct gm_entry entry = broker->out->entries[broker->out->entry_count - 1];
    if (record.kind != GM_ENTRY_INVITATION && broker->config.partition == 1)
        GM_TRY(gm_broker_members_broadcast(broker, &entry));
    return gm_broker_ledger_revision_bump(broker);
}

/* ---- in memory ---- */

static int compare_invitation(const void *id, const void *element)
{
    const struct gm_broker_invitation *invitation = element;
    return memcmp(id, invitation->id.bytes, GM_HASH_SIZE);
}

size_t gm_broker_invitation_index_find(const struct gm_broker *broker, const struct gm_hash *id,
                                       int *found)
{
    return gm_list_find((void *const *)broker->roster.invitations, broker->roster.invitation_count,
                        id->bytes, compare_invitation, found);
}

/* Vouching decides which keys need a twin, so the jobs look at their workers again, and waiting
   requests at the jobs. */
static void vouching_change_announce(struct gm_broker *broker)
{
    broker->offers_serial++;
    for (size_t i = 0; i < broker->index.active_count; i++)
        broker->index.active[i]->news = broker->index.active[i]->touched = true;
}

static enum gm_status member_set(struct gm_broker *broker, const struct gm_broker_member *member)
{
    int found;
    const size_t at = gm_broker_member_index(broker, &member->key, &found);
    struct gm_broker_member *own = found ? broker->roster.members[at] : gm_mem_new(1, sizeof *own);
    if (own == NULL)
        return GM_NO_MEMORY;
    if (member->vouched != (found && own->vouched))
        vouching_change_announce(broker);
    *own = *member;
    return found ? GM_OK
                 : gm_list_insert((void ***)&broker->roster.members, &broker->roster.member_count,
                                  &broker->roster.member_capacity, at, own);
}

static enum gm_status invitation_set(struct gm_broker *broker,
                                     const struct gm_broker_invitation *invitation)
{
    int found;
    const size_t at = gm_broker_invitation_index_find(broker, &invitation->id, &found);
    struct gm_broker_invitation *own =
        found ? broker->roster.invitations[at] : gm_mem_new(1, sizeof *own);
    if (own == NULL)
        return GM_NO_MEMORY;
    *own = *invitation;
    return found ? GM_OK
                 : gm_list_insert((void ***)&broker->roster.invitations,
                                  &broker->roster.invitation_count,
                                  &broker->roster.invitation_capacity, at, own);
}

void gm_broker_members_free(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->roster.member_count; i++)
        gm_mem_free(broker->roster.members[i]);
    for (size_t i = 0; i < broker->roster.invitation_count; i++)
        gm_mem_free(broker->roster.invitations[i]);
    gm_mem_free((void *)broker->roster.members);
    gm_mem_free((void *)broker->roster.invitations);
}

/* ---- storing ---- */

uint64_t gm_broker_members_version(struct gm_broker *broker)
{
    const uint64_t now_ms = broker->event->now.unix_ms;
    broker->roster.members_version =
        now_ms > broker->roster.members_version ? now_ms : broker->roster.members_version + 1;
    return broker->roster.members_version;
}

enum gm_status gm_broker_member_store(struct gm_broker *broker,
                                      const struct gm_broker_member *member)
{
    struct gm_broker_member copy = *member;
    copy.version = gm_broker_members_version(broker);
    GM_TRY(member_set(broker, &copy));
    return record_publish(broker, member_record(&copy));
}

enum gm_status gm_broker_invitation_store(struct gm_broker *broker,
                                          const struct gm_broker_invitation *invitation)
{
    struct gm_broker_invitation copy = *invitation;
    copy.version = gm_broker_members_version(broker);
    GM_TRY(invitation_set(broker, &copy));
    return record_publish(broker, invitation_record(&copy));
}

enum gm_status gm_broker_members_begin(struct gm_broker *broker)
{
    struct gm_broker_stored_access *access = &broker->roster.access;
    const uint32_t partition_count =
        broker->config.partition == 1 ? broker->config.partition_count : 0;
    const bool grown = partition_count > access->partition_count, closed = broker->roster.closed;
    if (!grown && (closed ? access->closed : access->opened))
        return GM_OK;
    for (size_t i = 0; grown && i < broker->roster.member_count; i++)
        GM_TRY(record_publish(broker, member_record(broker->roster.members[i])));
    *access = (struct gm_broker_stored_access){gm_broker_members_version(broker), closed,
                                               partition_count, !closed};
    return record_publish(broker, access_record(access));
}

enum gm_status gm_broker_members_snapshot(const struct gm_broker *broker, struct gm_broker_out *out)
{
    for (size_t i = 0; i < broker->roster.member_count; i++)
        GM_TRY(record_put(out, member_record(broker->roster.members[i])));
    for (size_t i = 0; i < broker->roster.invitation_count; i++)
        GM_TRY(record_put(out, invitation_record(broker->roster.invitations[i])));
    return broker->roster.access.version == 0
               ? GM_OK
               : record_put(out, access_record(&broker->roster.access));
}

/* ---- loading ---- */

static enum gm_status member_load(struct gm_broker *broker, const struct record *record)
{
    const uint64_t *n = record->numbers;
    struct gm_broker_member member = {
        .roles = n[0] & GM_ROLES_ALL,
        .banned = n[1] != 0,
        .removed = n[2] != 0,
        .vouched = record->vouched,
        .owner = record->owner,
        .weight = n[3],
        .jobs_max = n[4],
        .stage_bytes_max = n[5],
        .requests_per_s = n[6],
        .joined_unix_ms = n[7],
        .decided_version = n[8],
        .version = record->version,
    };
    memcpy(member.key.bytes, record->key, GM_KEY_SIZE);
    memcpy(member.name, record->name, sizeof member.name);
    memcpy(member.groups, record->groups, sizeof member.groups);
    return member_set(broker, &member);
}

static enum gm_status invitation_load(struct gm_broker *broker, const struct record *record)
{
    const uint64_t *n = record->numbers;
    struct gm_broker_invitation invitation = {
        .roles = n[0] & GM_ROLES_ALL,
        .uses = n[1],
        .used = n[2],
        .expires_unix_ms = n[3],
        .revoked = n[4] != 0,
        .vouches = record->vouched,
        .first_version = n[5],
        .version = record->version,
    };
    memcpy(invitation.id.bytes, record->key, GM_HASH_SIZE);
    memcpy(invitation.name, record->name, sizeof invitation.name);
    memcpy(invitation.groups, record->groups, sizeof invitation.groups);
    return invitation_set(broker, &invitation);
}

enum gm_status gm_broker_members_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r)
{
    struct record record = {.key = key->bytes};
    if (key->size_bytes != (key->kind == GM_ENTRY_ACCESS ? 0 : GM_KEY_SIZE))
        return gm_error_set(r->err, GM_INVALID, "entry of kind %d: key of %u bytes", (int)key->kind,
                            (unsigned)key->size_bytes);
    GM_TRY(gm_schema_pairs_read(record_fields, &record, r));
    if (record.version > broker->roster.members_version)
        broker->roster.members_version = record.version;
    if (key->kind != GM_ENTRY_ACCESS)
        return (key->kind == GM_ENTRY_MEMBER ? member_load : invitation_load)(broker, &record);
    const uint64_t *n = record.numbers;
    broker->roster.access =
        (struct gm_broker_stored_access){record.version, n[0] != 0, n[1], n[2] != 0};
    if (broker->wanted.access == GM_ACCESS_KEEP)
        broker->roster.closed = !broker->roster.access.opened;
    return GM_OK;
}

enum gm_status gm_broker_member_entry_apply(struct gm_broker *broker, const struct gm_entry *entry)
{
    struct gm_cbor_reader r;
    gm_cbor_reader_init(&r, entry->value, &broker->out->err);
    enum gm_status status = gm_cbor_map_begin(&r, "member", NULL);
    if (status == GM_OK)
        status = gm_broker_members_load(broker, &entry->key, &r);
    if (status != GM_OK)
        return status == GM_NO_MEMORY ? status : GM_INTERNAL;
    GM_TRY(gm_broker_out_put(broker->out, entry->key, entry->value));
    /* This broker's own --closed or --open overrides what it has received. */
    GM_TRY(gm_broker_members_begin(broker));
    return gm_broker_expel(broker);
}
