/* Lets an owner choose which jobs the worker takes.

   The policy is a text file with one rule per line: an action, and conditions that must all hold.
   The first matching rule decides, and an offer that matches none is taken. `take` accepts, `leave`
   declines, and `ask` defers to a command, which the caller runs. One bad rule fails the file,
   and so does one that can never match, since its author would rely on it in vain.

       leave profile=fast/1
       take  owner=5b1e
       take  price>=0.02
       ask   minutes<=10 ./decide     # a command
       leave                          # everything else
*/
#ifndef GM_LIMITS_POLICY_H
#define GM_LIMITS_POLICY_H

#include "foundations/base/bytes.h"
#include "foundations/trust/key.h"

enum {
    GM_POLICY_LINES_MAX = 64,
    GM_POLICY_PROFILE_SIZE = 64,
    GM_POLICY_JOB_SIZE = 33,
    GM_POLICY_OWNER_SIZE = 65,
    GM_POLICY_COMMAND_SIZE = 256,
};

enum gm_policy_word { GM_POLICY_TAKE, GM_POLICY_LEAVE, GM_POLICY_ASK };

struct gm_policy_line {
    uint32_t number; /* Lines of the file count from 1. */
    enum gm_policy_word word;
    uint64_t price_min, price_max; /* Prices are in nano-credits per TFLOPS-hour. */
    uint64_t minutes_min, minutes_max;
    char profile[GM_POLICY_PROFILE_SIZE]; /* An empty name matches any profile. */
    char job[GM_POLICY_JOB_SIZE];         /* The job's id must begin with these hex digits. */
    char owner[GM_POLICY_OWNER_SIZE];     /* The buyer's key must begin with these hex digits. */
    char command[GM_POLICY_COMMAND_SIZE]; /* ASK runs this program, found as in a shell. */
};

struct gm_policy {
    uint32_t count;
    struct gm_policy_line lines[GM_POLICY_LINES_MAX];
};

/* The terms of a lease that the broker offers, against which the rules are matched. */
struct gm_policy_deal {
    uint64_t price;
    /* The task's deadline is this far away, which allows eight times its expected duration. */
    uint64_t minutes;
    char profile[GM_POLICY_PROFILE_SIZE];
    char job[GM_POLICY_JOB_SIZE];     /* The job's id is in hex. */
    char owner[GM_POLICY_OWNER_SIZE]; /* The buyer's key is in hex, or empty if unknown. */
};

typedef enum gm_status gm_policy_key_load(struct gm_key_public *key, const char *hex_or_path,
                                          struct gm_error *err);

/* Parses a policy. `what` is the file's name, for error messages. `key_load` gets the value of
   `owner=`, which may name a file, so that this module itself reads nothing. */
enum gm_status gm_policy_parse(const char *what, struct gm_bytes text, gm_policy_key_load *key_load,
                               struct gm_policy *out, struct gm_error *err) GM_MUST_USE;
/* Returns the first rule that matches the offer, or NULL, which means that the offer is
   accepted. */
const struct gm_policy_line *gm_policy_find(const struct gm_policy *policy,
                                            const struct gm_policy_deal *deal);

#endif
