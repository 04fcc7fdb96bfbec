/* Tests how records become tokens and loss masks. In the expected strings, the tokens that count in
   the loss stand between "{{" and "}}". Records are JSON with single quotes. */
#include "gm_test.h"

#include "gm_folder.h"
#include "training/data/text/text_record.h"

enum { TEXT_SIZE = 1 << 16 };

#define TURN(text) "<|start|>{{ m.role }}\n" text "<|end|>"
#define ASKS       "{% if add_generation_prompt %}<|start|>assistant\n{% endif %}"
#define EACH(body) "{% for m in messages %}" body "{% endfor %}"
#define PLAIN      EACH(TURN("{{ m.content }}")) ASKS
#define TOOLS                                                                                      \
    "{{ tools | tojson if tools else '' }}" EACH(TURN(                                             \
        "{{ m.content }}{% for c in m.tool_calls %}{{ c.function | tojson }}{% endfor %}")) ASKS
/* Like Qwen3's chat template, this one renders the reasoning only in the last turn. */
#define THINKS                                                                                     \
    EACH(TURN("{% if loop.last and m.role == 'assistant' %}<think>{{ m.reasoning_content }}"       \
              "</think>{% endif %}{{ m.content }}"))                                               \
    ASKS
#define MARKED(condition)                                                                          \
    EACH("{{ m.role }}:{% if " condition " %}{% generation %}{{ m.content }}{% endgeneration %}"   \
         "{% else %}{{ m.content }}{% endif %}<|end|>")                                            \
    "{% if add_generation_prompt %}assistant:{% endif %}"

#define USER(text)              "{'role': 'user', 'content': '" text "'}"
#define ANSWER(text)            "{'role': 'assistant', 'content': '" text "'}"
#define ANSWER_WITH(text, more) "{'role': 'assistant', 'content': '" text "', " more "}"
#define CHAT(messages)          "{'messages': [" messages "]}"
#define Q(text)                 "<|start|>user\n" text "<|end|>"
#define A(text)                 "<|start|>assistant\n{{" text "<|end|>}}"

struct place {
    struct gm_folder folder;
    struct gm_model_files model;
    struct gm_record_reader *reader;
};

/* Writes a tokenizer whose tokens are single bytes and special tokens, and which prepends BOS. */
static void tokenizer_write(const struct gm_folder *folder)
{
    static const char *const marks[] = {"<|bos|>", "<|eos|>", "<|start|>", "<|end|>"};
    json_t *vocab = json_object(), *added = json_array();
    for (int byte = 0, moved = 256; byte < 256; byte++) {
        const bool plain = (byte > 32 && byte < 127) || (byte > 160 && byte != 173);
        const int code = plain ? byte : moved++;
        const char one[] = {(char)code, 0};
        const char two[] = {(char)(0xc0 | code >> 6), (char)(0x80 | (code & 63)), 0};
        cr_assert_eq(json_object_set_new(vocab, code < 128 ? one : two, json_integer(byte)), 0);
    }
    for (int i = 0; i < 4; i++)
        (void)json_array_append_new(added, json_pack("{s:i,s:s,s:b,s:b}", "id", 256 + i, "content",
                                                     marks[i], "special", 1, "normalized", 0));
    json_t *file = json_pack(
        "{s:o,s:{s:s,s:b},s:{s:s},s:{s:s,s:o,s:[]},s:{s:s,s:[{s:{s:s}},{s:{s:s}}],s:{s:{s:[i]}}}}",
        "added_tokens", added, "pre_tokenizer", "type", "ByteLevel", "add_prefix_space", 0,
        "decoder", "type", "ByteLevel", "model", "type", "BPE", "vocab", vocab, "merges",
        "post_processor", "type", "TemplateProcessing", "single", "SpecialToken", "id", marks[0],
        "Sequence", "id", "A", "special_tokens", marks[0], "ids", 256);
    cr_assert_eq(json_dump_file(file, gm_folder_path(folder, "tokenizer.json"), 0), 0);
    json_decref(file);
}

static void fixture_reader_open(struct place *place, const char *config,
                                struct gm_record_options options)
{
    struct gm_error err = {0};
    tokenizer_write(&place->folder);
    gm_folder_write(&place->folder, "tokenizer_config.json", config, strlen(config));
    cr_assert_eq(gm_model_files_open(place->folder.path, &place->model, &err), GM_OK, "%s",
                 err.text);
    options.model = &place->model;
    cr_assert_eq(gm_record_reader_new(&options, &place->reader, &err), GM_OK);
}

static void fixture_open(struct place *place, const char *template,
                         struct gm_record_options options)
{
    *place = (struct place){.folder = gm_folder_new()};
    if (template != NULL)
        gm_folder_write(&place->folder, "chat_template.jinja", template, strlen(template));
    /* This model_max_length overflows 64 bits, as it does in many published files. */
    fixture_reader_open(
        place,
        "{\"eos_token\": \"<|eos|>\", \"model_max_length\": 1000000000000000019884624838656}",
        options);
}

static void fixture_close(struct place *place)
{
    gm_record_reader_free(place->reader);
    gm_model_files_close(&place->model);
    gm_folder_free(&place->folder);
}

static json_t *record_parse(const char *text)
{
    static char copy[TEXT_SIZE];
    size_t i = 0;
    for (; text[i] != '\0'; i++)
        copy[i] = (char)(text[i] == '\'' ? '"' : text[i]);
    json_t *record = json_loadb(copy, i, 0, NULL);
    cr_assert_not_null(record, "%s", text);
    return record;
}

static char *tokens_show(const struct place *place, const struct gm_sample_tokens *tokens, char *at)
{
    bool learned = false;
    for (size_t i = 0; i < tokens->learned.size_bytes; i++) {
        const struct gm_bytes text =
            gm_tokenizer_token_text(place->model.tokenizer, gm_load_u32(tokens->ids.data + 4 * i));
        const bool turns = learned != (tokens->learned.data[i] != 0);
        learned ^= turns;
        at += snprintf(at, 32, "%s%.*s",
                       !turns    ? ""
                       : learned ? "{{"
                                 : "}}",
                       (int)text.size_bytes, text.data);
    }
    return at + snprintf(at, 3, "%s", learned ? "}}" : "");
}

/* Encodes the record, and returns its tokens as text, or the error message. The two samples of a
   preference pair are separated by "|". */
static const char *record_encode_show(const struct place *place, const char *text)
{
    static char out[TEXT_SIZE];
    static struct gm_error err;
    const struct gm_text_record *result;
    json_t *record = record_parse(text), *before = json_deep_copy(record);
    const enum gm_status status = gm_record_reader_encode(place->reader, record, &result, &err);
    cr_assert(json_equal(record, before));
    json_decref(record);
    json_decref(before);
    if (status != GM_OK)
        return err.text;
    char *at = tokens_show(place, &result->tokens, out);
    if (result->kind == GM_RECORD_PAIR) {
        *at++ = '|';
        (void)tokens_show(place, &result->rejected, at);
    }
    return out;
}

/* A test case. If `expected` begins with "!", the rest is part of the expected error message. */
struct example {
    const char *record, *expected;
};

static void examples_check(const char *template, struct gm_record_options options,
                           const struct example *examples)
{
    struct place place;
    fixture_open(&place, template, options);
    for (; examples->record != NULL; examples++) {
        const char *got = record_encode_show(&place, examples->record),
                   *expected = examples->expected;
        cr_expect(expected[0] == '!' ? strstr(got, expected + 1) != NULL
                                     : strcmp(got, expected) == 0,
                  "%s\ngives: %s\nexpected: %s", examples->record, got, expected);
    }
    fixture_close(&place);
}

#define EXAMPLES(...) ((const struct example[]){__VA_ARGS__, {NULL, NULL}})
#define CHECK(template, ...)                                                                       \
    examples_check(template, (struct gm_record_options){0}, EXAMPLES(__VA_ARGS__))

Test(text_record, texts_get_bos_and_eos_once)
{
    /* The chat template is broken, which must not matter, since no record is a conversation. */
    CHECK("{% if %}", {"{'text': 'a'}", "<|bos|>{{a<|eos|>}}"}, {"{'text': ''}", ""},
          {"{'text': '<|bos|>a<|eos|>', 'messages': null}", "<|bos|>{{a<|eos|>}}"},
          {"{'prompt': '<|bos|>q', 'completion': 'a<|eos|>\\n'}", "<|bos|>q{{a<|eos|>\n}}"},
          {"{'prompt': 'q', 'completion': 4}", "<|bos|>q{{4<|eos|>}}"},
          {"{'prompt': 'q', 'completion': null}", "!\"completion\" is null, expected a string"},
          {"{'prompt': 'q', 'completion': 'a', 'system': 's'}", "!\"system\" is not read"},
          {"{'prompt': 'q', 'completion': 'a', 'label': false}", "!should not be learned"},
          {"{'prompt': 'q', 'chosen': 'a', 'rejected': 'b'}", "!needs \"objective\": \"dpo\""},
          {"{'messages': [" USER("q") "], 'chosen': 'a', 'rejected': 'b'}", "!needs \"objective\""},
          {"{'messages': '', 'prompt': 'q', 'completion': 'a'}", "<|bos|>q{{a<|eos|>}}"},
          {"{'question': 'q'}", "!found \"question\""}, {CHAT(USER("q")), "!the chat template: "});
}

Test(text_record, formats_of_conversations_give_the_same_sample)
{
    const char *const same = "<|start|>system\ns<|end|>" Q("q") A("a");
    CHECK(
        PLAIN, {"{'system': 's', 'messages': [" USER("q") "," ANSWER("a") "]}", same},
        {CHAT("{'role': 'developer', 'content': 's'}," USER("q") "," ANSWER("a<|end|>")), same},
        {"{'conversations': [{'from': 'system', 'value': 's'}, {'from': 'human', 'value': 'q'},"
         "{'from': 'gpt', 'value': 'a', 'weight': null}]}",
         same},
        {"{'system': 's', 'instruction': 'q', 'input': '', 'output': 'a'}", same},
        {"{'system': 's', 'prompt': [" USER("q") "], 'completion': [" ANSWER("a") "]}", same},
        {"{'system': 's', 'prompt': [{'role': 'user', 'content': [{'type': 'text', 'text': 'q'}]}],"
         "'completion': 'a'}",
         same},
        {"{'instruction': 'q', 'input': 'i', 'output': 'a', 'history': [['p', 'b']]}",
         Q("p") "<|start|>assistant\nb<|end|>" Q("q\n\ni") A("a")});
    CHECK(NULL, {CHAT(USER("q")), "!the model has no chat template: set \"chat_template\""},
          {"{'instruction': 'q', 'output': 'a'}",
           "<|bos|>Below is an instruction that describes a task. Write a response that "
           "appropriately "
           "completes the request.\n\n### Instruction:\nq\n\n### Response:\n{{a<|eos|>}}"});
}

Test(text_record, what_the_template_would_lose_is_refused)
{
    CHECK(PLAIN,
          {CHAT(USER("q") "," ANSWER_WITH("a", "'thinking': 'why'")),
           "!message 2 (assistant): the chat template leaves out its reasoning"},
          {"{'tools': [{'name': 'q'}], 'messages': [" USER("q") "]}",
           "!leaves out the field \"tools\""},
          {CHAT(USER("q") "," ANSWER_WITH("", "'function_call': {'name': 'q'}")),
           "!leaves out its \"tool_calls\""},
          {CHAT(USER("q") "," ANSWER_WITH("a", "'weight': 0.5")), "!message 2: \"weight\" must be"},
          {CHAT(USER("q") "," ANSWER_WITH("a", "'train': false")), "!\"train\" is not read"},
          {CHAT("{'role': 'bot', 'content': 'a'}"), "!the role \"bot\" is not supported"},
          {CHAT("{'role': 'user', 'content': [{'type': 'image_url'}]}"),
           "!(image_url) has no \"text\""},
          {"{'images': ['a.png'], 'messages': [" USER("q") "]}", "!\"images\" is not read"},
          {"{'system': 's', 'messages': [{'role': 'system', 'content': 't'}]}",
           "!a different system message"});
    CHECK(EACH("{% if m.role != 'system' %}" TURN(
              "{{ m.content.split('</think>')[-1] }}") "{% endif %}") ASKS,
          {"{'system': 'Be brief', 'messages': [" USER("q") "]}",
           "!message 1 (system): the chat template leaves out this message"},
          {CHAT(USER("q") "," ANSWER("<think>why</think>a")), "!between <think> and </think>"});
}

Test(text_record, tool_calls_are_learned_and_their_results_are_not)
{
#define CALL "{\"name\": \"f\", \"arguments\": {\"x\": 1}}"
    const char *const same = "[{\"type\": \"function\", \"function\": {\"name\": \"f\"}}]" Q("q")
        A(CALL) "<|start|>tool\nr<|end|>" A("a");
    CHECK(
        TOOLS,
        {"{'tools': [{'type': 'function', 'function': {'name': 'f'}}], 'messages': [" USER(
             "q") ", {'role': 'assistant', 'content': null, 'tool_calls': [{'id': '1', 'function': "
                  "{'name': 'f', 'arguments': '{\\'x\\':1}'}}]}, {'role': 'tool', 'content': "
                  "'r'}," ANSWER("a") "]}",
         same},
        {"{'functions': '[{\\'name\\': \\'f\\'}]', 'messages': [" USER(
             "q") ", {'role': 'assistant', 'function_call': {'name': 'f', 'arguments': {'x': 1}}},"
                  "{'role': 'function', 'content': 'r'}," ANSWER("a") "]}",
         same},
        {CHAT(ANSWER_WITH("", "'function_call': {'name': 'f', 'arguments': '{'}")),
         "!the string \"arguments\": not valid JSON"});
    /* Like DeepSeek's, this template concatenates a tool call's name and arguments as strings. */
    CHECK(EACH(TURN("{% if m.content is none %}{{ m.tool_calls[0].function.name + "
                    "m.tool_calls[0].function.arguments }}{% else %}{{ m.content }}{% endif %}"))
              ASKS,
          {CHAT(USER("q") "," ANSWER_WITH("",
                                          "'function_call': {'name': 'f', 'arguments': {'x': 1}}")),
           Q("q") A("f{\"x\": 1}")});
}

#define TWO_TURNS(more) CHAT(USER("p") "," ANSWER_WITH("b", more) "," USER("q") "," ANSWER("a"))

Test(text_record, masks_hold_where_prefixes_are_not_stable)
{
    CHECK(PLAIN,
          {TWO_TURNS("'weight': false"), Q("p") "<|start|>assistant\nb<|end|>" Q("q") A("a")});
    CHECK(THINKS,
          {TWO_TURNS("'reasoning_content': 'why'"), Q("p") A("b") Q("q") A("<think></think>a")},
          {CHAT(USER("q") "," ANSWER_WITH("a", "'reasoning': 'why'")),
           Q("q") A("<think>why</think>a")});
    CHECK(
        PLAIN "{% if not add_generation_prompt %}{{ eos_token }}{% endif %}",
        {TWO_TURNS("'weight': 1"), Q("p") A("b") Q("q") "<|start|>assistant\n{{a<|end|><|eos|>}}"});
    CHECK(PLAIN "{% if add_generation_prompt %}<think>{% endif %}",
          {TWO_TURNS("'weight': 1"), Q("p") A("b") Q("q") A("a")});
    CHECK(EACH(TURN("{{ m.content }}")) "{{ '<|start|>assistant\n' }}",
          {TWO_TURNS("'weight': 1"), Q("p") A("b") Q("q") A("a") "<|start|>assistant\n"});
    CHECK(EACH("<|start|>{{ m.role }}\n{{ m.content }}{{ eos_token if loop.last and m.role == "
               "'assistant' else '<|end|>' }}") ASKS,
          {TWO_TURNS("'weight': 1"), Q("p") A("b") Q("q") "<|start|>assistant\n{{a<|eos|>}}"});
    /* If the template has no end-of-turn token, the end of an earlier turn cannot be found. */
    CHECK(EACH("{{ m.role }}:{{ '!' if loop.last else '' }}{{ m.content }} ") "{{ 'assistant:' if "
                                                                              "add_generation_"
                                                                              "prompt else '' }}",
          {TWO_TURNS("'weight': 1"), "!cannot tell which tokens are message 2's"});
}

Test(text_record, masks_follow_generation_blocks_and_weights)
{
    const char *const last = "user:p<|end|>assistant:b<|end|>user:q<|end|>assistant:{{a}}<|end|>";
    CHECK(MARKED("m.role == 'assistant'"), {TWO_TURNS("'weight': 0"), last},
          {TWO_TURNS("'weight': 1"),
           "user:p<|end|>assistant:{{b}}<|end|>user:q<|end|>assistant:{{a}}<|end|>"});
    CHECK(MARKED("loop.last"), {TWO_TURNS("'weight': 0"), last}, {TWO_TURNS("'weight': 1"), last});
    CHECK(MARKED("false"), {TWO_TURNS("'weight': 1"), "!mark nothing in this conversation"});
}

/* These conversations are long enough that the search for turns renders only a window of them. That
   shortcut does not work with a template that numbers the turns. */
Test(text_record, long_conversations_have_the_same_masks)
{
    static char record[TEXT_SIZE], expected[TEXT_SIZE];
    for (int counts = 0; counts < 2; counts++) {
        int at = snprintf(record, TEXT_SIZE, "{'messages': ["), to = 0;
        for (int i = 1; i <= 60; i++) {
            at += snprintf(record + at, 200, USER("q") "," ANSWER("a") "%s", i < 60 ? "," : "]}");
            to += counts ? snprintf(expected + to, 200, Q("%dq") A("%da"), 2 * i - 1, 2 * i)
                         : snprintf(expected + to, 200, Q("q") A("%sa"),
                                    i < 60 ? "" : "<think></think>");
        }
        CHECK(counts ? EACH(TURN("{{ loop.index }}{{ m.content }}")) ASKS : THINKS,
              {record, expected});
    }
}

Test(text_record, token_ids_are_taken_as_they_are)
{
    CHECK(
        NULL, {"{'input_ids': [97, 98, 99], 'labels': [-100, 98, -100]}", "a{{b}}c"},
        {"{'input_ids': [0, 97, 98, 0], 'attention_mask': [0, 1, 1, 0]}", "{{ab}}"},
        {"{'input_ids': [97, 98, 99], 'completion_mask': [0, 1, 1], 'assistant_masks': [1, 1, 0]}",
         "a{{b}}c"},
        {"{'input_ids': [97, 260]}", "!input_ids[1] is not a token id from 0 to 259"},
        {"{'input_ids': [97, 98], 'labels': [98, -100]}", "!labels are not shifted"},
        {"{'input_ids': [97, 98], 'labels': [97]}", "!\"labels\" has 1 items"},
        {"{'input_ids': [97, 98, 99], 'attention_mask': [1, 0, 1]}", "!0 between tokens"});
}

Test(text_record, pairs_share_their_prompt)
{
    const char *const texts = "<|bos|>It is{{ red<|eos|>}}|<|bos|>It is{{ blue<|eos|>}}";
    const char *const chats = Q("q") A("a") "|" Q("q") A("b");
    examples_check(PLAIN, (struct gm_record_options){.preference = true},
                   EXAMPLES({"{'prompt': 'It is', 'chosen': ' red', 'rejected': ' blue'}", texts},
                            {"{'chosen': 'It is red', 'rejected': 'It is blue'}", texts},
                            {"{'prompt': [" USER("q") "], 'chosen': [" ANSWER(
                                 "a") "], 'rejected': [" ANSWER("b") "]}",
                             chats},
                            {"{'prompt': 'q', 'chosen': [" USER("q") "," ANSWER(
                                 "a") "], 'rejected': [" USER("q") "," ANSWER("b") "]}",
                             chats},
                            {"{'input': " CHAT(USER("q")) ", 'preferred_output': [" ANSWER(
                                 "a") "], 'non_preferred_output': [" ANSWER("b") "]}",
                             chats},
                            {"{'chosen': 'a', 'rejected': 'b'}", "!there is no \"prompt\""},
                            {"{'question': 'q', 'chosen': 'It is', 'rejected': 'It was'}",
                             "!\"question\" is not read"},
                            {"{'prompt': 'q', 'chosen': 'a'}", "!\"rejected\" is missing"},
                            {CHAT(USER("q")), "!since the job's objective is \"dpo\""}));
}

/* Returns whether a dataset with only this record gets a note that contains `text`. */
static bool record_note_contains(const char *template, const char *record, const char *text)
{
    struct place place;
    struct gm_buf notes;
    fixture_open(&place, template, (struct gm_record_options){0});
    (void)record_encode_show(&place, record);
    gm_buf_init(&notes, SIZE_MAX);
    gm_record_reader_warnings_write(place.reader, &notes);
    gm_buf_append(&notes, "", 1);
    const bool found = strstr((const char *)notes.data, text) != NULL;
    gm_buf_fini(&notes);
    fixture_close(&place);
    return found;
}

#define CALL_OF(arguments) "{'function': {'name': 'f', 'arguments': {" arguments "}}}"
#define CALLING(calls)     USER("q") "," ANSWER_WITH("", "'tool_calls': [" calls "]")

Test(text_record, documents_go_to_a_template_that_writes_them)
{
    static const char record[] =
        "{'documents': [{'text': 'tides'}], 'messages': [" USER("q") "," ANSWER("a") "]}";
    CHECK("{{ documents[0].text }}" PLAIN, {record, "!tides<|start|>user"});
    cr_expect(!record_note_contains("{{ documents[0].text }}" PLAIN, record, "documents"));
    cr_expect(record_note_contains(PLAIN, record, "\"documents\""));
}

Test(text_record, nulls_that_a_schema_does_not_allow_are_removed)
{
    static const char record[] =
        "{'tools': [{'name': 'f', 'strict': null, 'parameters': {'properties': {'default': null, "
        "'a': {'type': 'string'}, 'b': {'type': ['string', 'null'], 'default': null}}}}], "
        "'messages': [" CALLING(CALL_OF("'a': null, 'b': null, 'default': null")) "]}";
    CHECK(TOOLS, {record, "!{\"name\": \"f\", \"parameters\": {\"properties\": {\"a\""},
          {record, "!\"default\": null}}}}]"}, {record, "!\"arguments\": {\"b\": null}"});
    cr_expect(record_note_contains(TOOLS, record, "In 1 record, tools or tool calls had nulls"));
    cr_expect(
        record_note_contains(TOOLS, CHAT(CALLING(CALL_OF("'a': null"))), "has a null argument"));
}

Test(text_record, what_would_change_the_loss_is_honoured_or_refused)
{
    CHECK(
        EACH(TURN("{{ m.content }}{{ m.tool_calls[0].function | tojson if m.tool_calls else '' }}"))
            ASKS,
        {CHAT(CALLING(CALL_OF("'a': 1") "," CALL_OF("'a': 2"))), "!one of its \"tool_calls\""});
    CHECK(TOOLS, {CHAT(CALLING(CALL_OF("'a': 1") "," CALL_OF("'a': 2"))), "!{\"a\": 2}"});
    CHECK(THINKS, {"{'input_ids': [97, 98], 'loss_mask': [0, 1]}", "a{{b}}"},
          {"{'input_ids': [97, 98], 'labels': [-100, 98], 'completion_mask': [0, 1]}", "a{{b}}"},
          {"{'input_ids': [97, 98], 'labels': [97, 98], 'completion_mask': [0, 1]}",
           "!completion_mask[0] is 0"},
          {"{'reasoning': 'why', 'messages': [" USER("q") "," ANSWER("a") "]}",
           "!\"reasoning\" is not read"},
          {CHAT(USER("q") "," ANSWER_WITH("a", "'label': false")), "!\"label\": false"});
}

Test(text_record, doubtful_records_are_counted)
{
    cr_expect(
        record_note_contains(PLAIN, "{'prompt': 'q', 'completion': ' '}", "an answer is blank"));
    cr_expect(
        record_note_contains(PLAIN, "{'instruction': 'q', 'output': ''}", "an answer is blank"));
    cr_expect(!record_note_contains(TOOLS, CHAT(CALLING(CALL_OF(""))), "an answer is blank"));
    cr_expect(record_note_contains(PLAIN, "{'instruction': 'q', 'input': 'NaN', 'output': 'a'}",
                                   "\"NaN\""));
    cr_expect(record_note_contains(PLAIN, "{'instruction': 'q', 'output': 'a', 'text': 't'}",
                                   "not read: \"text\""));
    cr_expect(record_note_contains(PLAIN,
                                   CHAT(USER("q") "," ANSWER_WITH("why so", "'thinking': 'why'")),
                                   "messages[].reasoning_content"));
}

Test(text_record, mapped_and_filled_fields_decide_the_format)
{
    json_t *columns = record_parse("{'prompt': 'question', 'completion': 'answer'}");
    examples_check(PLAIN, (struct gm_record_options){.columns = columns},
                   EXAMPLES({"{'prompt': 'q', 'completion': 'a', 'messages': [" USER("old") "]}",
                             "<|bos|>q{{a<|eos|>}}"},
                            {"{'prompt': 'q', 'completion': 'a', 'system': 's'}",
                             "!\"instruction\": \"question\", \"output\": \"answer\"}"}));
    json_decref(columns);
    CHECK(PLAIN, {"{'text': 't', 'prompt': '', 'completion': ''}", "<|bos|>{{t<|eos|>}}"},
          {"{'text': '', 'instruction': 'q', 'output': 'a'}", Q("q") A("a")},
          {"{'prompt': 'q', 'response': 'a'}",
           "!{\"instruction\": \"prompt\", \"output\": \"response\"}"},
          {"{'conversation': [" USER("q") "]}", "!{\"messages\": \"conversation\"}"},
          {"{'prompt': {'0': 'q'}, 'completion': {'0': 'a'}}", "!orient=\"records\""});
}

Test(text_record, unread_fields_and_the_end_of_turns_are_told)
{
    struct place place;
    struct gm_buf notes;
    fixture_open(&place, THINKS, (struct gm_record_options){0});
    (void)record_encode_show(&place, "{'text': 'a', 'id': 1, 'empty': null}");
    cr_assert_eq(gm_record_reader_turn_end_token(place.reader), GM_TOKEN_NONE);
    (void)record_encode_show(&place, "{'text': 'a', 'id': 2}");
    (void)record_encode_show(&place, TWO_TURNS("'name': 'n', 'thinking': 'why'"));
    cr_assert_eq(gm_record_reader_turn_end_token(place.reader), 259);
    gm_buf_init(&notes, SIZE_MAX);
    gm_record_reader_warnings_write(place.reader, &notes);
    gm_buf_append(&notes, "", 1);
    cr_assert_str_eq(
        (const char *)notes.data,
        "These fields are not read: \"id\" (2 records), \"messages[].name\" (1 record).\n"
        "In 1 record, the chat template leaves out the reasoning of earlier turns, so it is not "
        "learned. To learn it, make each turn the last one of a record.\n");
    gm_buf_fini(&notes);
    fixture_close(&place);
}

Test(text_record, named_templates_get_special_tokens_and_variables)
{
    struct place place = {.folder = gm_folder_new()};
    fixture_reader_open(
        &place,
        "{\"pad_token\": {\"content\": \"P\"}, \"chat_template\": ["
        "{\"name\": \"tool_use\", \"template\": \"{{ tools[0].name }}{{ messages[0].content }}\"},"
        "{\"name\": \"default\", \"template\": \"{{ bos_token + pad_token + x + "
        "messages[0].content }}\"}]}",
        (struct gm_record_options){0});
    cr_assert_str_eq(
        record_encode_show(&place,
                           "{'chat_template_kwargs': {'x': 'X'}, 'messages': [" USER("q") "]}"),
        "<|bos|>PXq");
    cr_assert_str_eq(
        record_encode_show(&place, "{'tools': [{'name': 'f'}], 'messages': [" USER("q") "]}"),
        "fq");
    fixture_close(&place);
}

Test(text_record, mistral_3_falls_back_on_the_template_of_its_processor)
{
    static const char processor[] = "{\"chat_template\": \"P{{ messages[0].content }}\"}";
    static const struct {
        const char *model, *tokenizer, *expected;
    } cases[] = {
        {"{\"model_type\": \"mistral3\"}", "{}", "Pq"},
        {"{\"model_type\": \"mistral3\"}", "{\"chat_template\": \"T{{ messages[0].content }}\"}",
         "Tq"},
        {"{\"model_type\": \"gemma3\"}", "{}", "no chat template"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct place place = {.folder = gm_folder_new()};
        gm_folder_write(&place.folder, "chat_template.json", processor, strlen(processor));
        gm_folder_write(&place.folder, "config.json", cases[i].model, strlen(cases[i].model));
        fixture_reader_open(&place, cases[i].tokenizer, (struct gm_record_options){0});
        const char *got = record_encode_show(&place, CHAT(USER("q")));
        cr_expect(strstr(got, cases[i].expected) != NULL, "case %zu gives: %s", i, got);
        fixture_close(&place);
    }
}

Test(text_record, sites_run_no_template_and_take_in_nothing_that_they_would_lose)
{
    static const struct example refused[] = {
        {TWO_TURNS("'weight': false"), "must be the number 0 or 1"},
        {TWO_TURNS("'reasoning_content': 'why'"),
         "message 2: \"reasoning_content\" would be left out"},
        {"{'system': 's', 'messages': []}", "\"system\" would be left out"},
        {"{'conversations': []}", "a federated site expected"},
        {TWO_TURNS("'weight': 0, 'thinking': null"), ""}};
    examples_check(
        PLAIN, (struct gm_record_options){.site = true, .stored = true},
        EXAMPLES({CHAT(USER("q")), "!only the built-in chat templates"},
                 {"{'prompt': 'q', 'completion': 'a', 'system': 's'}", "<|bos|>q{{a<|eos|>}}"}));
    examples_check(
        PLAIN, (struct gm_record_options){.site = true},
        EXAMPLES({"{'prompt': 'q', 'completion': 'a', 'system': 's'}", "!would be left out"}));
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct gm_error err = {0};
        json_t *record = record_parse(refused[i].record);
        cr_expect_eq(gm_text_record_site_check(record, &err) == GM_OK,
                     refused[i].expected[0] == '\0');
        cr_expect_not_null(strstr(err.text, refused[i].expected), "%s", err.text);
        json_decref(record);
    }
}
