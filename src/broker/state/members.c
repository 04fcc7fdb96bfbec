#include "broker/state/members.h"

#include <string.h>

#include "broker/state/list.h"
#include "broker/state/table.h"

static int compare_member(const void *key, const void *element)
{
    const struct gm_broker_member *member = element;
    return memcmp(key, member->key.bytes, GM_KEY_SIZE);
}

struct gm_broker_member *gm_broker_member_record(const struct gm_broker *broker,
                                                 const struct gm_key_public *key)
{
    int found;
    const size_t at = gm_list_find((void *const *)broker->members, broker->member_count, key->bytes,
                                   compare_member, &found);
    return found ? broker->members[at] : NULL;
}

struct gm_broker_member *gm_broker_member_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key)
{
    struct gm_broker_member *member = gm_broker_member_record(broker, key);
    return member != NULL && !member->removed ? member : NULL;
}

bool gm_broker_job_admits(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    return job->workers.size_bytes == 0 || gm_broker_is_house(broker, key);
}
