#include "roles/client/account/join.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"
#include "foundations/base/warnings.h"

/* Returns whether `c` separates words. Non-ASCII bytes do, since mail programs replace quotation
   marks and spaces with typographic ones. */
static bool is_word_separator(char c)
{
    return (unsigned char)c <= ' ' || (unsigned char)c > '~' || strchr("'\"`<>", c) != NULL;
}

/* Copies the next word, truncated to the size of an address. Returns false if there is none. */
static bool next_word_read(const char **at, char word[static GM_ADDRESSES_CHARS])
{
    while (**at != '\0' && is_word_separator(**at))
        ++*at;
    const char *start = *at;
    while (!is_word_separator(**at))
        ++*at;
    (void)snprintf(word, GM_ADDRESSES_CHARS, "%.*s", (int)(*at - start), start);
    return word[0] != '\0';
}

enum gm_status gm_join_line_parse(const char *line, struct gm_join_line *out, struct gm_error *err)
{
    char word[GM_ADDRESSES_CHARS], hex[GM_KEY_HEX_SIZE] = "";
    uint8_t bytes[GM_KEY_SIZE];
    bool invited = false;
    *out = (struct gm_join_line){.address = ""};
    for (const char *at = line; next_word_read(&at, word);) {
        if (gm_hex_decode(bytes, GM_KEY_SIZE, word))
            memcpy(hex, word, sizeof hex);
        if (invited && gm_hex_decode(bytes, GM_ID_BYTES, word))
            memcpy(out->invitation, word, sizeof out->invitation);
        if (gm_text_starts_with(word, "tcp://") || gm_address_is_websocket(word))
            memcpy(out->address, word, strlen(word) + 1);
        invited |= out->address[0] != '\0' && strcmp(word, "invitation") == 0;
    }
    if (hex[0] == '\0' && gm_text_starts_with(line, "\xff\xfe"))
        return gm_error_set(
            err, GM_USAGE,
            "the line is UTF-16, as Windows PowerShell's > writes it, so save it as UTF-8");
    if (hex[0] == '\0' || out->address[0] == '\0')
        return gm_error_set(
            err, GM_USAGE, "\"%.200s\" is not of the form \"broker KEY at tcp://HOST:7700\"", line);
    if (invited && out->invitation[0] == '\0')
        return gm_error_set(err, GM_USAGE,
                            "the invitation's code is not %d hex digits: was the line cut off?",
                            2 * GM_ID_BYTES);
    if (gm_text_starts_with(out->address, "tcp://0.0.0.0:") ||
        gm_text_starts_with(out->address, "tcp://*:") ||
        gm_text_starts_with(out->address, "tcp://[::]:"))
        return gm_error_set(err, GM_USAGE,
                            "%.200s is a wildcard address: replace it with the broker's host name",
                            out->address);
    return gm_key_public_load(&out->broker, hex, err);
}

/* Redeems the invitation, and warns if the member keeps another name than `name`. That happens when
   machines share a home folder, and therefore a key. */
static enum gm_status invitation_redeem(struct gm_market *market, const struct gm_join_line *line,
                                        const char *name, struct gm_joined *out,
                                        struct gm_error *err)
{
    char text[GM_ERROR_TEXT_SIZE];
    GM_TRY(gm_market_invitation_redeem(market, line->invitation, name, &out->member, err));
    if (name == NULL || strcmp(name, out->member.name) == 0 || market->tell == NULL)
        return GM_OK;
    (void)snprintf(text, sizeof text,
                   GM_WARNING "this key or its invitation already has the name \"%s\", which it "
                              "keeps; machines that share a home folder each need their own --key, "
                              "or gradmill worker --join with their own --dir",
                   out->member.name);
    market->tell(market->tell_ctx, text);
    return GM_OK;
}

enum gm_status gm_market_join(struct gm_market *market, const struct gm_join_line *line,
                              const char *name, struct gm_joined *out, struct gm_error *err)
{
    *out = (struct gm_joined){.member.key = market->key.public_key};
    if (line->invitation[0] != '\0')
        return invitation_redeem(market, line, name, out, err);
    const struct gm_message request = {.type = GM_MESSAGE_JOB_LIST, .job_list.own = 1};
    struct gm_reply reply;
    struct gm_error why = {.text = ""};
    const enum gm_status status =
        gm_market_ask(market, &request, GM_MESSAGE_JOB_LISTED, &reply, &why);
    if (status == GM_OK)
        gm_reply_fini(&reply);
    else if (status == GM_REFUSED)
        memcpy(out->refusal, why.text, sizeof out->refusal);
    else
        return gm_error_set(err, status, "%s", why.text);
    return GM_OK;
}

static enum gm_status key_create(const char *path, struct gm_key *out, struct gm_error *err)
{
    char public_path[GM_PATH_MAX];
    char *folder = gm_path_folder(path);
    const enum gm_status status = folder != NULL
                                      ? gm_dir_make(folder, 0755, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(folder);
    GM_TRY(status);
    GM_TRY(gm_key_generate(out, err));
    GM_TRY(gm_key_save(out, path, err));
    (void)snprintf(public_path, sizeof public_path, "%s.pub", path);
    return gm_key_public_save(&out->public_key, public_path, err);
}

enum gm_status gm_join_key_ensure(const char *path, struct gm_key *out, struct gm_error *err)
{
    enum gm_status status = gm_key_load(out, path, err);
    if (status == GM_NOT_FOUND)
        status = key_create(path, out, err);
    /* GM_EXISTS means that another process has just created the key. */
    return status == GM_EXISTS ? gm_key_load(out, path, err) : status;
}
