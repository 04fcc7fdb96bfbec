/* Which jobs a worker takes, by a table that its owner wrote. The first line that fits decides;
   what fits none is taken:

       leave profile=fast/1
       take  owner=5b1e
       take  price>=0.02
       ask   minutes<=10 ./decide     # a command
       leave                          # everything else
*/
#ifndef GM_LIMITS_POLICY_H
#define GM_LIMITS_POLICY_H

#include "base/bytes.h"

enum {
    GM_POLICY_LINES_MAX = 64,
    GM_POLICY_PROFILE_SIZE = 64,
    GM_POLICY_JOB_SIZE = 33,
    GM_POLICY_OWNER_SIZE = 65,
    GM_POLICY_COMMAND_SIZE = 256,
};

enum gm_policy_word { GM_POLICY_TAKE, GM_POLICY_LEAVE, GM_POLICY_ASK };

struct gm_policy_line {
    uint32_t number; /* in the file, from 1 */
    enum gm_policy_word word;
    uint64_t price_min, price_max; /* nano-credits for a TFLOPS-hour */
    uint64_t minutes_min, minutes_max;
    char profile[GM_POLICY_PROFILE_SIZE]; /* "": any */
    char job[GM_POLICY_JOB_SIZE];         /* hex digits, the first or all; "": any */
    char owner[GM_POLICY_OWNER_SIZE];     /* likewise */
    char command[GM_POLICY_COMMAND_SIZE]; /* ASK: a program, found as a shell finds it */
};

struct gm_policy {
    uint32_t count;
    struct gm_policy_line lines[GM_POLICY_LINES_MAX];
};

/* What is offered. */
struct gm_policy_deal {
    uint64_t price;
    uint64_t minutes; /* until the task's deadline, which leaves eight times what it should take */
    char profile[GM_POLICY_PROFILE_SIZE];
    char job[GM_POLICY_JOB_SIZE]; /* hex digits */
    char
        owner[GM_POLICY_OWNER_SIZE]; /* likewise, of the buyer's key; "": the broker does not say */
};

/* `what` names the text in messages: the file's name. */
enum gm_status gm_policy_parse(const char *what, struct gm_bytes text, struct gm_policy *out,
                               struct gm_error *err) GM_MUST_USE;
/* The line that decides; NULL: none does, and it is taken. */
const struct gm_policy_line *gm_policy_find(const struct gm_policy *policy,
                                            const struct gm_policy_deal *deal);

#endif
