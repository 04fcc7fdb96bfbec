#include "roles/broker/members/names.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { PREFIX_DIGITS_MIN = 8 };

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_made_of(struct gm_bytes text, const char *characters)
{
    for (size_t i = 0; i < text.size_bytes; i++) {
        if (text.data[i] == '\0' || strchr(characters, text.data[i]) == NULL)
            return false;
    }
    return true;
}

static bool is_key_hex_prefix(struct gm_bytes text)
{
    return text.size_bytes >= PREFIX_DIGITS_MIN && text.size_bytes < GM_KEY_HEX_SIZE &&
           is_made_of(text, DIGITS "abcdefABCDEF");
}

static bool is_named(const char *name, struct gm_bytes wanted)
{
    return gm_names_have(gm_names_from_text(name), wanted);
}

static enum gm_status name_check(struct gm_bytes name, struct gm_error *err)
{
    const int size = (int)name.size_bytes;
    if (size == 0 || size >= GM_MEMBER_NAME_SIZE || name.data[0] == '-' ||
        !is_made_of(name, LETTERS DIGITS "._-@"))
        return gm_error_set(err, GM_USAGE,
                            "\"%.*s\" cannot be a name: use 1 to %d ASCII letters, digits, '.', "
                            "'_', '-' and '@', and do not begin with '-'",
                            size, (const char *)name.data, GM_MEMBER_NAME_SIZE - 1);
    if (is_key_hex_prefix(name) || is_named("none,any", name))
        return gm_error_set(
            err, GM_USAGE, "\"%.*s\" cannot be a name: %s", size, (const char *)name.data,
            is_key_hex_prefix(name) ? "it looks like a key" : "the word is reserved");
    return GM_OK;
}

bool gm_broker_invitation_usable(const struct gm_broker *broker,
                                 const struct gm_broker_invitation *invitation)
{
    return !invitation->revoked && invitation->used < invitation->uses &&
           broker->event->now.unix_ms < invitation->expires_unix_ms;
}

bool gm_broker_group_exists(const struct gm_broker *broker, struct gm_bytes name)
{
    for (size_t i = 0; i < broker->roster.member_count; i++) {
        if (!broker->roster.members[i]->removed &&
            is_named(broker->roster.members[i]->groups, name))
            return true;
    }
    return false;
}

/* Whether a member other than `key` has the name, or an invitation holds it for one. */
static bool name_used(const struct gm_broker *broker, struct gm_bytes name,
                      const struct gm_key_public *key, bool or_removed)
{
    for (size_t i = 0; i < broker->roster.member_count; i++) {
        const struct gm_broker_member *member = broker->roster.members[i];
        if ((or_removed || !member->removed) && is_named(member->name, name) &&
            (key == NULL || !gm_key_public_equal(key, &member->key)))
            return true;
    }
    for (size_t i = 0; i < broker->roster.invitation_count; i++) {
        if (gm_broker_invitation_usable(broker, broker->roster.invitations[i]) &&
            is_named(broker->roster.invitations[i]->name, name))
            return true;
    }
    return false;
}

/* Whether a group has this name. With `or_removed`, groups that are empty now count too, since
   buyers may still refer to them. */
static bool group_used(const struct gm_broker *broker, struct gm_bytes name, bool or_removed)
{
    bool used = gm_broker_group_exists(broker, name);
    for (size_t i = 0; or_removed && i < broker->roster.member_count; i++)
        used = used || is_named(broker->roster.members[i]->groups, name);
    for (size_t i = 0; i < broker->roster.invitation_count; i++)
        used = used || (gm_broker_invitation_usable(broker, broker->roster.invitations[i]) &&
                        is_named(broker->roster.invitations[i]->groups, name));
    return used;
}

enum gm_status gm_broker_unused_name_copy(const struct gm_broker *broker, struct gm_bytes name,
                                          const struct gm_key_public *key, bool by_operator,
                                          char out[static GM_MEMBER_NAME_SIZE],
                                          struct gm_error *err)
{
    GM_TRY(name_check(name, err));
    if (name_used(broker, name, key, !by_operator) || group_used(broker, name, !by_operator))
        return gm_error_set(
            err, GM_EXISTS,
            "a member, a group or an invitation already has the name %.*s%s: choose "
            "another with --name",
            (int)name.size_bytes, (const char *)name.data,
            by_operator ? "" : ", or had it, and only the operator can reuse a name");
    (void)snprintf(out, GM_MEMBER_NAME_SIZE, "%.*s", (int)name.size_bytes, (const char *)name.data);
    return GM_OK;
}

enum gm_status gm_broker_groups_add(const struct gm_broker *broker, struct gm_bytes groups,
                                    const char *own, char out[static GM_MEMBER_GROUPS_SIZE],
                                    struct gm_error *err)
{
    for (struct gm_bytes group; gm_names_next(&groups, &group);) {
        const size_t size = strlen(out);
        GM_TRY(name_check(group, err));
        if (is_named(own, group) || name_used(broker, group, NULL, false))
            return gm_error_set(err, GM_EXISTS,
                                "%.*s is a member's name, so it cannot be a group's",
                                (int)group.size_bytes, (const char *)group.data);
        if (is_named(out, group))
            continue;
        if (size + (size > 0) + group.size_bytes >= GM_MEMBER_GROUPS_SIZE)
            return gm_error_set(err, GM_LIMIT, "a member's groups may take %d characters in all",
                                GM_MEMBER_GROUPS_SIZE - 1);
        (void)snprintf(out + size, GM_MEMBER_GROUPS_SIZE - size, "%s%.*s", size > 0 ? "," : "",
                       (int)group.size_bytes, (const char *)group.data);
    }
    return GM_OK;
}

/* ---- from a word to a key ---- */

struct search {
    struct gm_bytes prefix;
    const struct gm_key_public *found;
    bool ambiguous;
};

static void key_prefix_match(struct search *search, const struct gm_key_public *key)
{
    char hex[GM_KEY_HEX_SIZE];
    if (strncasecmp(gm_key_public_hex(hex, key), (const char *)search->prefix.data,
                    search->prefix.size_bytes) != 0)
        return;
    search->ambiguous |= search->found != NULL && !gm_key_public_equal(search->found, key);
    search->found = key;
}

static void key_prefix_search(const struct gm_broker *broker, bool all, struct search *search)
{
    for (size_t i = 0; i < broker->roster.member_count; i++) {
        if (all || !broker->roster.members[i]->removed)
            key_prefix_match(search, &broker->roster.members[i]->key);
    }
    for (size_t i = 0; i < broker->config.house_count; i++)
        key_prefix_match(search, &broker->config.house[i]);
    for (size_t i = 0; all && i < broker->worker_count; i++)
        key_prefix_match(search, &broker->workers[i]->key);
    for (size_t i = 0; all && i < broker->peer_count; i++)
        key_prefix_match(search, &broker->peers[i]->key);
    for (size_t i = 0; all && i < broker->job_count; i++)
        key_prefix_match(search, &broker->jobs[i]->owner);
}

/* Finds a key by name. A current member wins over removed ones, and among those the one that was
   changed last wins. */
static const struct gm_key_public *name_search(const struct gm_broker *broker, struct gm_bytes name,
                                               bool all)
{
    const struct gm_broker_member *last = NULL;
    for (size_t i = 0; i < broker->roster.member_count; i++) {
        const struct gm_broker_member *member = broker->roster.members[i];
        if (!is_named(member->name, name))
            continue;
        if (!member->removed)
            return &member->key;
        if (all && (last == NULL || member->version > last->version))
            last = member;
    }
    return last == NULL ? NULL : &last->key;
}

enum gm_status gm_broker_key_resolve(const struct gm_broker *broker, struct gm_bytes who, bool all,
                                     struct gm_key_public *out, struct gm_error *err)
{
    struct search search = {.prefix = who};
    char text[GM_KEY_HEX_SIZE + 1];
    (void)snprintf(text, sizeof text, "%.*s", (int)who.size_bytes, (const char *)who.data);
    if (gm_hex_decode(out->bytes, GM_KEY_SIZE, text))
        return GM_OK;
    if (is_key_hex_prefix(who))
        key_prefix_search(broker, all, &search);
    else
        search.found = name_search(broker, who, all);
    if (search.ambiguous)
        return gm_error_set(err, GM_USAGE, "several keys begin with %s: give more digits", text);
    if (search.found == NULL)
        return gm_error_set(err, GM_NOT_FOUND,
                            "this broker knows no \"%s\": give a name, a public key file, or at "
                            "least %d digits of a key",
                            text, PREFIX_DIGITS_MIN);
    *out = *search.found;
    return GM_OK;
}
