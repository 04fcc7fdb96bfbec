/* What a call reports. One list (status.def) gives code, number, exit code and sentence.
   A status speaks of the world's faults; our own bugs are assertions. */
#ifndef GM_BASE_STATUS_H
#define GM_BASE_STATUS_H

#include <stdarg.h>

enum gm_status {
#define GM_STATUS(code, number, exit_code, sentence) GM_##code = (number),
#include "foundations/base/status.def"
#undef GM_STATUS
};

/* What a program needs to know beyond a status, so that nothing depends on a message's wording.
   The numbers go over the wire, and are stable. */
enum gm_reason {
    GM_REASON_NONE = 0,
    GM_REASON_JOB_LOST = 1,        /* in a restore */
    GM_REASON_TOO_MANY_JOBS = 2,   /* a quota of running jobs is reached */
    GM_REASON_OUTCOME_UNKNOWN = 3, /* the broker may have booked the request */
    GM_REASON_DATABASE = 4,        /* the database server failed, and not a local file */
    GM_REASON_NOT_PULLED = 5,      /* a model of the Hub is not on this machine */
    GM_REASON_DISK_FULL = 6,       /* a disk is full, as opposed to a limit that somebody has set */
    GM_REASON_NO_JOB = 7,          /* this partition does not know the job */
    /* The following reasons describe a job, which may have several at once. */
    GM_REASON_WAITS = 8,         /* for one of the next three, or for workers */
    GM_REASON_NEEDS_CREDITS = 9, /* also of a request that the balance does not cover */
    GM_REASON_PRICE_TOO_HIGH = 10,
    GM_REASON_NEEDS_OWNER = 11,
    GM_REASON_BLOBS_MISSING = 12,
    GM_REASON_WEIGHTS_WRONG = 13, /* and not only doubtful */
    GM_REASON_NAN_CLAIMED = 14,   /* nobody is connected who could confirm or refute that */
};

#define GM_MUST_USE __attribute__((warn_unused_result))
#define GM_PRINTF(format_index, first_index)                                                       \
    __attribute__((format(printf, format_index, first_index)))

enum { GM_ERROR_TEXT_SIZE = 512 };

/* The story behind a status: names what, where, and what was expected. Filled by the call that
   found the fault, passed up unchanged or with a place put before it. Every `struct gm_error *`
   parameter may be NULL: the caller then wants the status only. */
struct gm_error {
    enum gm_status status;
    char text[GM_ERROR_TEXT_SIZE]; /* one line, no trailing newline */
    enum gm_reason reason;
    int os_code; /* The operating system's number for the failure, or 0. */
};

/* Short name ("INVALID") and sentence of a status; never NULL, also for unknown numbers. */
const char *gm_status_name(enum gm_status status);
const char *gm_status_sentence(enum gm_status status);
int gm_status_exit_code(enum gm_status status);

/* Writes the text, returns `status`, so that a fault is one line: return gm_error_set(...). */
enum gm_status gm_error_set(struct gm_error *err, enum gm_status status, const char *format, ...)
    GM_PRINTF(3, 4);

/* These report a failed allocation, the second with what it was for. They are inline so that
   analyzers see which status they return. */
static inline enum gm_status gm_error_no_memory(struct gm_error *err)
{
    (void)gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    return GM_NO_MEMORY;
}

static inline enum gm_status gm_error_no_memory_for(struct gm_error *err, const char *what)
{
    (void)gm_error_set(err, GM_NO_MEMORY, "not enough memory for %s", what);
    return GM_NO_MEMORY;
}

/* Gives the error that was just set its reason. Returns `status`. */
enum gm_status gm_error_because(struct gm_error *err, enum gm_reason reason, enum gm_status status);

/* Puts "place: " before the text that is there: adds context on the way up. Returns its status. */
enum gm_status gm_error_at(struct gm_error *err, enum gm_status status, const char *format, ...)
    GM_PRINTF(3, 4);

/* Returns from the caller when the expression's status is not GM_OK. */
#define GM_TRY(expression)                                                                         \
    do {                                                                                           \
        enum gm_status gm_try_status_ = (expression);                                              \
        if (gm_try_status_ != GM_OK)                                                               \
            return gm_try_status_;                                                                 \
    } while (0)

/* The same for functions with one exit: jumps to the label, leaves the status in `variable`. */
#define GM_TRY_GOTO(variable, expression, label)                                                   \
    do {                                                                                           \
        (variable) = (expression);                                                                 \
        if ((variable) != GM_OK)                                                                   \
            goto label;                                                                            \
    } while (0)

#endif
