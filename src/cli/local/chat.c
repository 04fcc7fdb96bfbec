#include "cli/local/chat.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "text/chat_json.h"
#include "text/chat_template.h"
#include "text/unicode.h"

struct talk {
    struct gm_generator *teller;
    struct gm_chat_template *template;
    json_t *messages;
    size_t first; /* 1 when the system message stands first */
};

static enum gm_status message_add(struct talk *talk, const char *role, struct gm_bytes text,
                                  struct gm_error *err)
{
    if (gm_utf8_prefix(text) < text.size_bytes)
        return gm_error_set(err, GM_INVALID, "the %s message is not valid UTF-8", role);
    json_t *message = json_pack("{s:s,s:o}", "role", role, "content", gm_json_from_bytes(text));
    return json_array_append_new(talk->messages, message) == 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* The oldest question and its answer. */
static void messages_forget(struct talk *talk)
{
    for (int i = 0; i < 2; i++)
        (void)json_array_remove(talk->messages, talk->first);
}

static enum gm_status tokens_write(const struct talk *talk, struct gm_buf *ids,
                                   struct gm_error *err)
{
    struct gm_conversation conversation = {.messages = talk->messages};
    ids->size_bytes = 0;
    return gm_chat_template_prompt(talk->template, &conversation, json_array_size(talk->messages),
                                   ids, err);
}

/* What the model can look back on, answer included, bounds what it is reminded of. */
static enum gm_status question_begin(struct talk *talk, struct gm_error *err)
{
    const struct gm_generator *teller = talk->teller;
    struct gm_buf ids;
    gm_buf_init(&ids, SIZE_MAX);
    enum gm_status status = tokens_write(talk, &ids, err);
    while (status == GM_OK && json_array_size(talk->messages) - talk->first > 2 &&
           ids.size_bytes / sizeof(uint32_t) + teller->wanted > teller->writer.window) {
        messages_forget(talk);
        status = tokens_write(talk, &ids, err);
    }
    if (status == GM_OK)
        status = gm_generator_begin(talk->teller, gm_buf_view(&ids), err);
    gm_buf_fini(&ids);
    return status;
}

static enum gm_status question_answer(struct talk *talk, struct gm_bytes question,
                                      struct gm_error *err)
{
    struct gm_generator *teller = talk->teller;
    struct gm_buf answer;
    GM_TRY(message_add(talk, "user", question, err));
    GM_TRY(question_begin(talk, err));
    GM_TRY(gm_generator_go(teller, err));
    gm_buf_init(&answer, SIZE_MAX);
    gm_token_io_text(&teller->speech, teller->tokens + teller->before_count,
                     teller->count - teller->before_count, &answer);
    answer.size_bytes = gm_utf8_prefix(gm_buf_view(&answer)); /* it may end amid a character */
    enum gm_status status = message_add(talk, "assistant", gm_buf_view(&answer), err);
    gm_buf_fini(&answer);
    return status;
}

/* The next line that says something; false after the last. */
static bool line_read(char **line, size_t *room, struct gm_bytes *out)
{
    ssize_t size;
    do {
        if (isatty(STDIN_FILENO) == 1) {
            (void)fputs("> ", stderr);
            (void)fflush(stderr);
        }
        size = getline(line, room, stdin);
        while (size > 0 && strchr("\r\n", (*line)[size - 1]) != NULL)
            size--;
    } while (size == 0);
    *out = (struct gm_bytes){(const uint8_t *)*line, size > 0 ? (size_t)size : 0};
    return size > 0;
}

static enum gm_status lines_answer(struct talk *talk,
                                   enum gm_status (*answered)(const struct gm_generator *teller,
                                                              struct gm_error *err),
                                   struct gm_error *err)
{
    char *line = NULL;
    size_t room = 0;
    struct gm_bytes question;
    enum gm_status status = GM_OK;
    while (status == GM_OK && line_read(&line, &room, &question)) {
        status = question_answer(talk, question, err);
        if (status == GM_OK)
            status = answered(talk->teller, err);
    }
    free(line); /* getline's */
    return status;
}

enum gm_status gm_chat_run(struct gm_generator *teller, const char *system, const char *question,
                           enum gm_status (*answered)(const struct gm_generator *teller,
                                                      struct gm_error *err),
                           struct gm_error *err)
{
    struct talk talk = {.teller = teller};
    enum gm_status status = gm_chat_template_open(&teller->speech.voice, &talk.template, err);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "--chat: the model has no chat template; use --prompt alone to "
                            "continue a text");
    GM_TRY(status);
    /* A base model's EOS token is often not the one that ends a turn. */
    gm_model_files_stop_add(&teller->speech.voice, gm_chat_template_turn_end(talk.template));
    talk.messages = json_array();
    if (system != NULL)
        status = message_add(&talk, "system",
                             (struct gm_bytes){(const uint8_t *)system, strlen(system)}, err);
    talk.first = json_array_size(talk.messages);
    if (status == GM_OK && question == NULL)
        status = lines_answer(&talk, answered, err);
    else if (status == GM_OK)
        status = question_answer(
            &talk, (struct gm_bytes){(const uint8_t *)question, strlen(question)}, err);
    if (status == GM_OK && question != NULL)
        status = answered(teller, err);
    json_decref(talk.messages);
    gm_chat_template_free(talk.template);
    return status;
}
