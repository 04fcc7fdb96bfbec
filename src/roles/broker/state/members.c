#include "roles/broker/state/members.h"

#include <string.h>
#include <strings.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"

static int compare_member(const void *key, const void *element)
{
    const struct gm_broker_member *member = element;
    return memcmp(key, member->key.bytes, GM_KEY_SIZE);
}

size_t gm_broker_member_index(const struct gm_broker *broker, const struct gm_key_public *key,
                              int *found)
{
    return gm_list_find((void *const *)broker->roster.members, broker->roster.member_count,
                        key->bytes, compare_member, found);
}

struct gm_broker_member *gm_broker_member_record(const struct gm_broker *broker,
                                                 const struct gm_key_public *key)
{
    int found;
    const size_t at = gm_broker_member_index(broker, key, &found);
    return found ? broker->roster.members[at] : NULL;
}

struct gm_broker_member *gm_broker_member_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key)
{
    struct gm_broker_member *member = gm_broker_member_record(broker, key);
    return member != NULL && !member->removed ? member : NULL;
}

uint64_t gm_broker_invitation_owner(const struct gm_broker_invitation *invitation)
{
    return gm_load_u64(invitation->id.bytes) | 1;
}

bool gm_broker_keys_share_owner(const struct gm_broker *broker, const struct gm_key_public *a,
                                const struct gm_key_public *b)
{
    const struct gm_broker_member *one = gm_broker_member_record(broker, a);
    const struct gm_broker_member *other =
        one != NULL && one->owner != 0 ? gm_broker_member_record(broker, b) : NULL;
    return other != NULL ? one->owner == other->owner : gm_key_public_equal(a, b);
}

struct gm_bytes gm_names_from_text(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

bool gm_names_next(struct gm_bytes *list, struct gm_bytes *item)
{
    if (list->size_bytes == 0)
        return false;
    const uint8_t *comma = memchr(list->data, ',', list->size_bytes);
    *item = (struct gm_bytes){list->data,
                              comma == NULL ? list->size_bytes : (size_t)(comma - list->data)};
    const size_t taken = item->size_bytes + (comma != NULL);
    *list = (struct gm_bytes){list->data + taken, list->size_bytes - taken};
    return true;
}

bool gm_names_have(struct gm_bytes list, struct gm_bytes name)
{
    for (struct gm_bytes item; name.size_bytes > 0 && gm_names_next(&list, &item);) {
        if (item.size_bytes == name.size_bytes &&
            strncasecmp((const char *)item.data, (const char *)name.data, name.size_bytes) == 0)
            return true;
    }
    return false;
}

/* Whether the broker would let the key work if it were closed. */
static bool is_working_member(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_member *member = gm_broker_member_find(broker, key);
    return (member != NULL && (member->roles & GM_ROLE_WORKER) != 0) ||
           gm_key_public_equal(key, &broker->config.key->public_key);
}

bool gm_broker_job_admits(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    const struct gm_bytes admitted = {job->workers.data, job->workers.size_bytes};
    char hex[GM_KEY_HEX_SIZE];
    /* A closed broker keeps strangers out by itself. */
    const bool needs_member = job->members_only && !broker->roster.closed;
    if ((admitted.size_bytes == 0 && !needs_member) || gm_broker_is_house(broker, key))
        return true;
    const struct gm_broker_member *member = gm_broker_member_record(broker, key);
    /* An open broker still serves a removed key, but not for restricted jobs. */
    if (member != NULL && member->removed)
        return false;
    if (gm_broker_is_named_second(job, key))
        return true;
    if (admitted.size_bytes == 0)
        return is_working_member(broker, key);
    struct gm_bytes groups = gm_names_from_text(member == NULL ? "" : member->groups);
    for (struct gm_bytes group; gm_names_next(&groups, &group);) {
        if (gm_names_have(admitted, group))
            return true;
    }
    return gm_names_have(admitted, gm_names_from_text(gm_key_public_hex(hex, key)));
}
