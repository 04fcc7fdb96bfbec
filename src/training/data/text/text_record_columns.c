#include "training/data/text/text_record_columns.h"

#include <stdio.h>
#include <strings.h>

#include "foundations/base/buf_print.h"
#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_templates.h"

/* The column names that published datasets use for each part of a record. */
static const char *const questions[] = {"instruction", "prompt", "question", "query",
                                        "problem",     "input",  NULL};
static const char *const answers[] = {"output", "response", "completion",
                                      "answer", "solution", NULL};
static const char *const systems[] = {"system", "system_prompt", "system_message", NULL};
static const char *const inputs[] = {"input", NULL}, *const contexts[] = {"context", NULL};
static const char *const chosen[] = {"chosen", "chosen_response", "response_chosen", NULL};
static const char *const rejected[] = {"rejected", "rejected_response", "response_rejected", NULL};
static const char *const options[] = {"choices", "options", "A", "option_a", "opa", NULL};
static const char *const solutions[] = {"answer", "answerKey", "cop", "label", NULL};
static const char *const passages[] = {"passage", "paragraph", "article", "story", NULL};
static const char *const several[] = {"answers", NULL};
static const char *const thoughts[] = {"complex_cot", "cot", "chain_of_thought", NULL};
static const char *const texts[] = {"text", "sentence", "utterance", "review", "content", NULL};
static const char *const labels[] = {"label_text", "label_name", "category", "intent", "sentiment",
                                     "emotion",    "topic",      "class",    "label",  NULL};

struct found {
    const char *name; /* the column's name as the record spells it, or NULL if none was found */
    const json_t *value;
    unsigned count; /* how many of the record's columns matched */
};

/* Finds the record's field with the earliest of these names, ignoring case. */
static struct found field_find_by_names(const json_t *record, const char *const *names)
{
    struct found found = {0};
    const char *name;
    json_t *value;
    for (; *names != NULL; names++) {
        json_object_foreach((json_t *)record, name, value)
        {
            if (strcasecmp(name, *names) == 0 && found.count++ == 0)
                found = (struct found){name, value, 1};
        }
    }
    return found;
}

static bool holds_messages(const json_t *value)
{
    const json_t *first = json_array_get(value, 0);
    return gm_json_field(first, "role") != NULL || gm_json_field(first, "from") != NULL;
}

static struct found conversation_find(const json_t *record)
{
    struct found found = {0};
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)record, name, value)
    {
        if (holds_messages(value))
            found = (struct found){name, value, found.count + 1};
    }
    return found;
}

void gm_record_columns_guess(const json_t *record, bool answered, char *out, size_t size)
{
    const struct found question = field_find_by_names(record, questions);
    const struct found answer = field_find_by_names(record, answers);
    const struct found conversation = conversation_find(record);
    char output[40] = "";
    if (answered)
        (void)snprintf(output, sizeof output, ", \"output\": \"%s\"",
                       answer.name != NULL ? answer.name : "answer");
    if (conversation.name != NULL)
        (void)snprintf(out, size, "{\"messages\": \"%.40s\"}", conversation.name);
    else
        (void)snprintf(out, size, "{\"instruction\": \"%s\"%s%s}",
                       question.name != NULL ? question.name : "question", output,
                       gm_json_field(record, "system_prompt") != NULL
                           ? ", \"system\": \"system_prompt\""
                           : "");
}

/* Maps `field` to the column, unless that is missing or already has this name. If out of memory,
 *columns becomes NULL. */
static void column_set(json_t **columns, const char *field, struct found column)
{
    if (column.name == NULL || strcmp(column.name, field) == 0 ||
        json_object_set_new(*columns, field, json_string(column.name)) == 0)
        return;
    json_decref(*columns);
    *columns = NULL;
}

/* ---- templates ---- */

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";

/* Returns a new reference to the value as a template will see it, with strings parsed like CSV
   cells. */
static json_t *value_for_template(const json_t *value)
{
    return json_is_string(value) ? gm_cell_value(gm_json_bytes(value))
                                 : json_incref((json_t *)value);
}

/* Maps `field` to the template in `text`, unless that is empty, and frees `text`. */
static void template_set(json_t **columns, const char *field, struct gm_buf *text)
{
    if (text->status != GM_OK ||
        (text->size_bytes > 0 &&
         json_object_set_new(*columns, field, gm_json_from_bytes(gm_buf_view(text))) != 0)) {
        json_decref(*columns);
        *columns = NULL;
    }
    gm_buf_fini(text);
}

/* Appends a template line for each multiple-choice column, such as "opa", "opb" and so on. Returns
   their number. */
static int option_columns_write(const json_t *record, const char *first, struct gm_buf *question)
{
    char name[16];
    int count = 0;
    (void)snprintf(name, sizeof name, "%s", first);
    for (; letters[count] != '\0' && json_object_get(record, name) != NULL; count++) {
        gm_buf_print(question, "\n%c. {{ %s }}", letters[count], name);
        name[strlen(name) - 1]++;
    }
    return count;
}

/* Appends template lines for the multiple-choice options to `question`, and writes an expression
   for their letters to `marks`. Returns false if the options have no known form. */
static bool options_write(const json_t *record, struct found given, struct gm_buf *question,
                          char marks[static 80])
{
    const char *name = given.name;
    json_t *value = value_for_template(given.value);
    bool known = true;
    if (json_is_array(value)) {
        gm_buf_print(question, "{%% for c in %s %%}{{ '\\n' ~ '%s'[loop.index0] }}. {{ c }}", name,
                     letters);
        (void)snprintf(marks, 80, "'%s'[:%s | length]", letters, name);
    } else if (json_is_array(json_object_get(value, "text")) &&
               json_is_array(json_object_get(value, "label"))) { /* the ARC dataset's format */
        gm_buf_print(question,
                     "{%% for c in %s.text %%}{{ '\\n' ~ %s.label[loop.index0] }}. {{ c }}", name,
                     name);
    } else if (json_object_get(value, "A") != NULL) { /* the MedQA dataset's format */
        gm_buf_print(question, "{%% for c in %s %%}{{ '\\n' ~ c }}. {{ %s[c] }}", name, name);
    } else {
        const bool lettered = strcasecmp(name + strlen(name) - 1, "a") == 0;
        const int count = lettered ? option_columns_write(record, name, question) : 0;
        (void)snprintf(marks, 80, "'%.*s'", count, letters);
        known = count > 1;
    }
    if (json_is_array(value) || json_is_object(value))
        gm_buf_print(question, "{%% endfor %%}");
    json_decref(value);
    return known;
}

/* Maps a multiple-choice question, whose options must be in the prompt for the answer to make
   sense. A numeric answer is taken as an index from 0. If the dataset counts from 1, the first
   record whose last option is right fails. */
static bool choice_columns_map(const json_t *record, bool answered, struct gm_buf *question,
                               json_t **columns)
{
    const struct found solution = field_find_by_names(record, solutions);
    char marks[80] = "";
    struct gm_buf output;
    if (!options_write(record, field_find_by_names(record, options), question, marks) ||
        (answered && solution.count != 1))
        return false;
    if (!answered)
        return true;
    json_t *value = value_for_template(solution.value);
    gm_buf_init(&output, SIZE_MAX);
    if (json_is_integer(value) && marks[0] != '\0')
        gm_buf_print(&output, "{{ %s[%s] }}", marks, solution.name);
    else
        column_set(columns, "output", solution);
    template_set(columns, "output", &output);
    json_decref(value);
    return true;
}

/* Maps the answer's column. Datasets such as SQuAD have a list of right answers, of which the first
   is used. */
static bool answer_column_map(const json_t *record, bool chats, json_t **columns)
{
    const struct found answer = field_find_by_names(record, answers),
                       all = field_find_by_names(record, several);
    if (answer.count > 0 || all.count != 1) {
        column_set(columns, chats ? "completion" : "output", answer);
        return answer.count == 1;
    }
    struct gm_buf output;
    json_t *value = value_for_template(all.value);
    const bool nested = json_is_array(json_object_get(value, "text"));
    const bool known = !chats && (nested || json_is_string(json_array_get(value, 0)));
    json_decref(value);
    gm_buf_init(&output, SIZE_MAX);
    gm_buf_print(&output, "{{ %s%s[0] }}", all.name, nested ? ".text" : "");
    template_set(columns, "output", &output);
    return known;
}

/* ---- whole records ---- */

/* Maps the question's columns. If there is another question column, "input" is additional material,
   as in Alpaca. A passage is put before the question. Multiple-choice options must come last, so
   with them a "context" is treated as the passage. */
static bool question_columns_map(const json_t *record, bool answered, json_t **columns)
{
    const struct found question = field_find_by_names(record, questions);
    const struct found input = field_find_by_names(record, inputs),
                       context = field_find_by_names(record, contexts);
    const bool has_material = input.count > 0 && question.count > input.count;
    const bool chats = holds_messages(question.value);
    const bool chooses = field_find_by_names(record, options).count > 0;
    const struct found passage =
        chooses && context.count > 0 ? context : field_find_by_names(record, passages);
    const bool builds = !chats && (chooses || json_is_string(passage.value));
    struct gm_buf built;
    if (question.count - has_material != 1 || (chats && chooses))
        return false;
    gm_buf_init(&built, SIZE_MAX);
    if (builds && json_is_string(passage.value))
        gm_buf_print(&built, "{{ %s }}\n\n", passage.name);
    if (builds)
        gm_buf_print(&built, "{{ %s }}", question.name);
    /* Even if a template replaces this entry below, setting it now keeps it before the answer's. */
    column_set(columns, chats ? "prompt" : "instruction", question);
    column_set(columns, "input", has_material ? input : (struct found){0});
    column_set(columns, "context", passage.name != context.name ? context : (struct found){0});
    const bool known = chooses ? choice_columns_map(record, answered, &built, columns)
                               : !answered || answer_column_map(record, chats, columns);
    template_set(columns, "instruction", &built);
    if (!answered) {
        column_set(columns, "chosen", field_find_by_names(record, chosen));
        column_set(columns, "rejected", field_find_by_names(record, rejected));
    }
    return known;
}

json_t *gm_record_columns_infer(const json_t *record, bool answered)
{
    const struct found conversation = conversation_find(record);
    json_t *columns = json_object();
    if (!question_columns_map(record, answered, &columns)) {
        (void)json_object_clear(columns);
        if (conversation.count == 1 && field_find_by_names(record, answers).count == 0)
            column_set(&columns, "messages", conversation);
    }
    if (json_object_size(columns) > 0) {
        column_set(&columns, "system", field_find_by_names(record, systems));
        return columns;
    }
    json_decref(columns);
    return NULL;
}

const char *gm_record_reasoning_column(const json_t *record)
{
    const struct found thought = field_find_by_names(record, thoughts);
    return json_is_string(thought.value) ? thought.name : NULL;
}

/* The mapping also removes a separate "label" column, since a 0 there would mark the record as
   bad. */
json_t *gm_record_label_columns_guess(const json_t *record)
{
    const struct found text = field_find_by_names(record, texts),
                       label = field_find_by_names(record, labels);
    if (!json_is_string(text.value) ||
        !(json_is_string(label.value) || json_is_integer(label.value)))
        return NULL;
    const bool has_number =
        strcmp(label.name, "label") != 0 && json_object_get(record, "label") != NULL;
    return json_pack("{s:s, s:s, s:o*}", "instruction", text.name, "output", label.name, "label",
                     has_number ? json_null() : NULL);
}
