/* Uses each assertion macro of gm_test.h on a claim that is only just false. assertions.sh expects
   all of them to fail. */
#include "gm_test.h"

#include <math.h>

#define FALSE_CLAIM(name, claim)                                                                   \
    Test(false_claim, name)                                                                        \
    {                                                                                              \
        claim;                                                                                     \
    }

static int one = 1;

FALSE_CLAIM(plain, cr_assert(one == 2, "one is %d", one))
FALSE_CLAIM(negated, cr_assert_not(one))
FALSE_CLAIM(eq, cr_assert_eq(one, 2))
FALSE_CLAIM(neq, cr_assert_neq(one, 1))
FALSE_CLAIM(lt, cr_assert_lt(one, 1))
FALSE_CLAIM(le, cr_assert_le(one, 0))
FALSE_CLAIM(gt, cr_assert_gt(one, 1))
FALSE_CLAIM(ge, cr_assert_ge(one, 2))
FALSE_CLAIM(null, cr_assert_null(strchr("a", 'a')))
FALSE_CLAIM(not_null, cr_assert_not_null(strchr("a", 'b')))
FALSE_CLAIM(str_eq, cr_assert_str_eq("a", "ab"))
FALSE_CLAIM(arr_eq, cr_assert_arr_eq("ab", "ac", 2))
FALSE_CLAIM(float_above, cr_assert_float_eq(one, 0.8, 0.1))
FALSE_CLAIM(float_below, cr_assert_float_eq(one, 1.2, 0.1))
FALSE_CLAIM(float_nan, cr_assert_float_eq(one, NAN, 0.1))
FALSE_CLAIM(fail, cr_assert_fail("always"))
FALSE_CLAIM(skip, cr_skip_test("GM_SKIPS=fail forbids it"))
