/* Tests how an evaluation matches generated answers with references, and its classifier metrics. */
#include "gm_test.h"

#include <string.h>

#include "features/eval/labels.h"
#include "features/eval/match.h"

static json_t *normalized_answer(const struct gm_matching *matching, const char *content,
                                 bool reference)
{
    json_t *message = json_pack("{s:s}", "content", content);
    json_t *value = gm_matching_answer_normalize(matching, message, reference);
    cr_assert_not_null(value);
    json_decref(message);
    return value;
}

struct pair {
    const char *reference, *answer;
    bool matches;
};

static void pairs_check(struct gm_matching matching, const char *pattern, const struct pair *pairs)
{
    cr_assert(pattern == NULL || gm_matching_pattern_set(&matching, pattern, NULL) == GM_OK);
    for (; pairs->reference != NULL; pairs++) {
        json_t *reference = normalized_answer(&matching, pairs->reference, true);
        json_t *answer = normalized_answer(&matching, pairs->answer, false);
        cr_assert_eq(json_equal(reference, answer), pairs->matches, "\"%s\" and \"%s\"",
                     pairs->reference, pairs->answer);
        json_decref(reference);
        json_decref(answer);
    }
}
#define CHECK(matching, pattern, ...)                                                              \
    pairs_check(matching, pattern, (const struct pair[]){__VA_ARGS__, {NULL, NULL, false}})

static const struct gm_matching exact, caseless = {.ignores_case = true},
                                       unpunctuated = {.ignores_punctuation = true};

Test(match, only_reasoning_and_outer_space_are_ignored_by_default)
{
    CHECK(exact, NULL, {"Yes", " Yes\n", true}, {"Yes", "<think>No</think> Yes", true},
          {"Yes", "yes", false}, {"Yes", "Yes.", false}, {"", "", true},
          {"{\"a\": 1, \"b\": 2}", "{\"b\": 2, \"a\": 1}", false});
}

Test(match, case_is_ignored_in_every_script)
{
    CHECK(caseless, NULL, {"Yes", "yES", true}, {"Straße", "STRASSE", true});
    CHECK(caseless, NULL, {"οδός", "ΟΔΌΣ", true}, {"Да", "дА", true});
    CHECK(caseless, NULL, {"𐐀", "𐐨", true}, {"é", "e", false}, {"Yes", "yes.", false});
}

Test(match, punctuation_is_ignored_except_in_numbers)
{
    CHECK(unpunctuated, NULL, {"Yes", "**Yes!**", true}, {"是", "「是」。", true},
          {"no, sir", "no - sir", true}, {"US", "U.S.", true}, {"5", "5.", true},
          {"1.5", "15", false}, {"-5", "5", false}, {".5", "5", false}, {"3/4", "34", false},
          {"C++", "C", false}, {"👍", "👎", false}, {"?", "!", false}, {"Yes", "yes", false});
}

Test(match, a_pattern_takes_the_last_number)
{
    CHECK(exact, "#### {number}", {"So 9 * 2.\n#### 18", "Twice 9 is\n####18.", true},
          {"1,200", "#### 3, no: #### $1200.00", true}, {"18", "18", false},
          {"18", "#### 18 or 19", true}, {"18", "#### 180", false}, {"5", "#### -5", false},
          {"0.5", "#### .50", true}, {"0", "#### -0.0", true}, {"100", "#### 1", false},
          {"12345678901234567890", "#### 12345678901234567891", false});
    CHECK(exact, "{number}", {"#### 7", "3 and 4 make 7.", true}, {"5", "from 3-5", true},
          {"2", "1,2", true}, {"1234", "it is 1,234", true}, {"7", "seven", false});
}

Test(match, a_number_keeps_its_sign_and_all_of_its_parts)
{
    CHECK(exact, "{number}", {"-5", "It is -$5.", true}, {"5", "It is -$5.", false},
          {"-5", "-\\$5", true}, {"5", "$3-$5", true}, {"1000", "\\boxed{1{,}000}", true},
          {"0", "1{,}000", false}, {"1/4", "It is 3/4", false}, {"3/4", "It is 3/4.", true},
          {"3/4", "3/40", false}, {"18", "$18/day", true});
    CHECK(exact, "{number}", {"-7", "x = −7", true}, {"7", "−7", false});
    CHECK(exact, "{number}/10", {"7", "I give it 7/10.", true}, {"7", "8/10", false});
    CHECK(unpunctuated, NULL, {"$5", "-$5", false}, {".5", "-.5", false});
}

Test(match, a_pattern_takes_a_word_or_a_text)
{
    CHECK(caseless, "Answer: {word}", {"B", "answer: A? No. ANSWER: **(b)** it is", true},
          {"B", "Answer: Both", false}, {"B", "B", false}, {"é_1", "Answer: É_1.", true});
    CHECK(exact, "\\boxed{{text}}", {"\\frac{1}{2}", "\\boxed{1} \\boxed{ \\frac{1}{2} }.", true},
          {"1", "\\boxed{1", false}, {"\\boxed{x}", "so \\boxed{x}", true});
    CHECK(exact, "<a>{text}</a>", {"x\ny", "<a>\nx\ny\n</a>", true}, {"x", "<a>x</a><a>y", true});
    CHECK(exact, "{text}", {"last", "first\nlast\n", true}, {"first", "first\nlast", false});
    CHECK(exact, "is {word}.", {"C", "it is is C.", true}, {"C", "it is C, or", false});
}

Test(match, a_pattern_needs_exactly_one_slot)
{
    static const char *const patterns[] = {"", "#### (\\d+)", "{word} {word}", "{text}{number}",
                                           "\xff{text}"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        cr_assert_eq(gm_matching_pattern_set(&(struct gm_matching){0}, patterns[i], NULL),
                     GM_USAGE);
}

#define BARE(arguments) "{\"name\": \"f\", \"arguments\": {" arguments "}}"
#define CALL(arguments) "<tool_call>\n" BARE(arguments) "\n</tool_call>"
#define TAGS(first, second)                                                                        \
    "<tool_call>\n<function=f>\n<parameter=" first "\n</parameter>\n<parameter=" second            \
    "\n</parameter>\n</function>\n</tool_call>"

Test(match, tool_calls_are_compared_by_their_values)
{
    CHECK(exact, NULL, {CALL("\"a\": 1, \"b\": [2]"), CALL("\"b\":[2.0],\"a\":1"), true},
          {CALL("\"a\": \"é\""), CALL("\"a\": \"\\u00e9\""), true},
          {CALL("\"a\": 1"), CALL("\"a\": \"1\""), false}, {CALL("\"a\": 1"), CALL(""), false},
          {CALL("") CALL(""), CALL(""), false}, {CALL(""), "Sure. " CALL(""), false},
          {BARE("\"a\": 1, \"b\": 2"), BARE("\"b\": 2, \"a\": 1"), true},
          {CALL(""), BARE(""), false},
          {"<tool_call>x</tool_call>", "<tool_call>y</tool_call>", false},
          {TAGS("a>\n1", "b>\nx"), TAGS("b>\nx", "a>\n1"), true},
          {TAGS("a>\n1", "b>\n  x"), TAGS("a>\n1", "b>\nx"), false});
    CHECK(caseless, "{number}", {CALL("\"a\": \"X\""), CALL("\"a\": \"X\""), true},
          {CALL("\"a\": \"X\""), CALL("\"a\": \"x\""), false});
}

/* Returns the classifier report for two strings with one letter for each record: its label, and the
   model's answer. A dash is a truncated answer. */
static json_t *report_of(const char *references, const char *answers)
{
    struct gm_labels labels = {0};
    json_t *result = json_pack("{s:{}}", "metrics");
    for (size_t i = 0; references[i] != '\0'; i++) {
        json_t *reference = json_stringn(references + i, 1);
        json_t *answer = answers[i] == '-' ? json_null() : json_stringn(answers + i, 1);
        cr_assert_eq(gm_labels_add(&labels, reference, (const json_t *[]){answer, reference}, NULL),
                     GM_OK);
        json_decref(reference);
        json_decref(answer);
    }
    cr_assert(gm_labels_report(&labels, result));
    gm_labels_fini(&labels);
    return result;
}

Test(labels, macro_f1_weighs_each_label_alike)
{
    json_t *result = report_of("aaaaaabbbbcc", "aaaaabaaabz-");
    json_t *confused = json_pack("[{s:s, s:s, s:i}, {s:s, s:n, s:i}, {s:s, s:s, s:i}]", "reference",
                                 "b", "answer", "a", "records", 3, "reference", "c", "answer",
                                 "records", 2, "reference", "a", "answer", "b", "records", 1);
    const json_t *f1 = json_object_get(json_object_get(result, "metrics"), "macro_f1");
    /* The label a has a precision of 5/8 and a recall of 5/6, b has 1/2 and 1/4, and c is missed.
     */
    cr_assert_float_eq(json_number_value(json_object_get(f1, "result")), (5. / 7 + 1. / 3) / 3,
                       1e-12);
    cr_assert_eq(json_number_value(json_object_get(f1, "base")), 1);
    cr_assert(json_equal(json_object_get(result, "confused"), confused));
    json_decref(confused);
    json_decref(result);
}

Test(labels, answers_that_rarely_recur_are_no_labels)
{
    static const char *const references[] = {"aabbcdefgh", "aaaa", "aabb\n\n"};
    for (size_t i = 0; i < sizeof references / sizeof *references; i++) {
        json_t *result = report_of(references[i], references[i]);
        cr_assert_eq(
            json_object_size(result) + json_object_size(json_object_get(result, "metrics")), 1);
        json_decref(result);
    }
}
