/* What tests include. Criterion runs them; or, when GM_TEST_PLAIN is set, the small runner of
   gm_test_plain.c, because Criterion aborts under ThreadSanitizer before the first test
   (Snaipe/Criterion, thread 274).

   Both know: Test(suite, name), cr_assert(condition, format...), cr_assert_eq, _neq, _lt, _le, _gt,
   _ge, _str_eq, _null, _not_null, _arr_eq(a, b, size_bytes), _float_eq(a, b, epsilon),
   cr_skip_test, and an optional message with arguments at the end of each. Tests that run under
   both keep to these. With GM_SKIPS=fail, as .ci/run sets it, a test that skips itself fails.

   These assertions are defined here for both runners, as a comparison and one call. Criterion's
   own expand to dozens of statements each, which doubles the time to compile a test. */
#ifndef GM_TEST_H
#define GM_TEST_H

/* Criterion's header is a system header, so its macros may compare an int with a size_t. These
   may too. */
#pragma GCC system_header

#include <stdlib.h>
#include <string.h>

#ifndef GM_TEST_PLAIN
#include <criterion/criterion.h>

#undef cr_assert
#undef cr_assert_not
#undef cr_assert_eq
#undef cr_assert_neq
#undef cr_assert_lt
#undef cr_assert_gt
#undef cr_assert_null
#undef cr_assert_not_null
#undef cr_assert_str_eq
#undef cr_assert_arr_eq
#undef cr_assert_float_eq
#undef cr_assert_fail
#undef cr_skip_test
#else

struct gm_test {
    const char *suite;
    const char *name;
    void (*run)(void);
    struct gm_test *next; /* the runner's list, in the order of the program's constructors */
};

/* Takes no ownership: `test` has static storage. */
void gm_test_register(struct gm_test *test);

#define Test(suite_, name_)                                                                        \
    static void gm_test_run_##suite_##_##name_(void);                                              \
    __attribute__((constructor)) static void gm_test_add_##suite_##_##name_(void)                  \
    {                                                                                              \
        static struct gm_test test = {#suite_, #name_, gm_test_run_##suite_##_##name_, NULL};      \
        gm_test_register(&test);                                                                   \
    }                                                                                              \
    static void gm_test_run_##suite_##_##name_(void)
#endif

/* Prints "file:line: claim: message" and ends the test as failed. `format` may be NULL. */
_Noreturn void gm_test_fail(const char *file, int line, const char *claim, const char *format, ...);
/* Ends the test as skipped. */
_Noreturn void gm_test_skip(const char *file, int line, const char *format, ...);

#define GM_TEST_CHECK(holds, claim, ...)                                                           \
    ((holds) ? (void)0 : gm_test_fail(__FILE__, __LINE__, claim, __VA_ARGS__))
#define GM_TEST_TRUE(x, ...)           GM_TEST_CHECK(x, #x, __VA_ARGS__)
#define GM_TEST_FALSE(x, ...)          GM_TEST_CHECK(!(x), "!(" #x ")", __VA_ARGS__)
#define GM_TEST_COMPARE(op, a, b, ...) GM_TEST_CHECK((a)op(b), #a " " #op " " #b, __VA_ARGS__)
#define GM_TEST_POINTER(op, x, ...)    GM_TEST_CHECK((x)op NULL, #x " " #op " NULL", __VA_ARGS__)
#define GM_TEST_TEXTS(a, b, ...)       GM_TEST_CHECK(strcmp(a, b) == 0, #a " is " #b, __VA_ARGS__)
#define GM_TEST_BYTES(a, b, size, ...)                                                             \
    GM_TEST_CHECK(memcmp(a, b, size) == 0, #a " is " #b, __VA_ARGS__)
#define GM_TEST_NEAR(a, b, epsilon, ...)                                                           \
    GM_TEST_CHECK((a) - (b) <= (epsilon) && (b) - (a) <= (epsilon),                                \
                  #a " is within " #epsilon " of " #b, __VA_ARGS__)

/* The NULL behind the arguments stands for the message that may be absent. */
#define cr_assert(...)          GM_TEST_TRUE(__VA_ARGS__, NULL)
#define cr_assert_not(...)      GM_TEST_FALSE(__VA_ARGS__, NULL)
#define cr_assert_eq(...)       GM_TEST_COMPARE(==, __VA_ARGS__, NULL)
#define cr_assert_neq(...)      GM_TEST_COMPARE(!=, __VA_ARGS__, NULL)
#define cr_assert_lt(...)       GM_TEST_COMPARE(<, __VA_ARGS__, NULL)
#define cr_assert_le(...)       GM_TEST_COMPARE(<=, __VA_ARGS__, NULL)
#define cr_assert_gt(...)       GM_TEST_COMPARE(>, __VA_ARGS__, NULL)
#define cr_assert_ge(...)       GM_TEST_COMPARE(>=, __VA_ARGS__, NULL)
#define cr_assert_null(...)     GM_TEST_POINTER(==, __VA_ARGS__, NULL)
#define cr_assert_not_null(...) GM_TEST_POINTER(!=, __VA_ARGS__, NULL)
#define cr_assert_str_eq(...)   GM_TEST_TEXTS(__VA_ARGS__, NULL)
#define cr_assert_arr_eq(...)   GM_TEST_BYTES(__VA_ARGS__, NULL)
#define cr_assert_float_eq(...) GM_TEST_NEAR(__VA_ARGS__, NULL)
#define cr_assert_fail(...)     gm_test_fail(__FILE__, __LINE__, "failed", ##__VA_ARGS__, NULL)
#define cr_skip_test(...)       gm_test_skip(__FILE__, __LINE__, ##__VA_ARGS__, NULL)

#endif
