/* Decides when one device may compute, from its sensor readings and its owner's limits and
   commands.

   The owner must get the machine back at once, yet a short interruption should not lose paid work.
   So computing stops immediately, while the lease and its memory are kept for a minute and only
   then given back. Heat and power are limited by such breaks too. A stopped worker may still answer
   the audits of its finished steps after that minute, except during a break for heat or power. Only
   a program that needs the device, such as a game, does not have to wait for that minute.

   The decision is a pure state machine that turns an event and readings into an order;
   server/keeper.h supplies clocks and sensors. A missing reading is never guessed: a limit that
   needs it stops the work. A decision to exit is final. Points in time are monotonic. */
#ifndef GM_LIMITS_LIMITS_H
#define GM_LIMITS_LIMITS_H

#include "roles/limits/hours.h"

enum { GM_LIMITS_WHY_SIZE = 160, GM_LIMITS_NAME_SIZE = 64 };

/* A limit that is zero is off. */
struct gm_limits {
    uint64_t idle_ms; /* Work requires this long without user input. */
    bool scheduled;
    struct gm_hours hours;
    bool mains;             /* Work stops on battery. */
    bool gpu_alone;         /* Work stops while another program computes on the GPU. */
    bool yields;            /* The device is closed while another program needs it. */
    bool allows_sleep;      /* The worker does not keep the machine awake. */
    int64_t temperature_mc; /* A device takes a break above this many millidegrees Celsius. */
    uint64_t power_mw;      /* This caps the moving average of all devices' total power. */
    uint64_t end_ms;        /* The worker must have exited by this time. */
    uint64_t workless_ms;   /* The worker exits after this long without a task. */
    uint64_t grace_ms;      /* The worker must exit this soon after LEAVE. */
};

enum gm_limits_answer { GM_LIMITS_UNKNOWN, GM_LIMITS_NO, GM_LIMITS_YES };

/* The readings describe the machine, the worker and the device at one moment. */
struct gm_limits_readings {
    uint64_t now_ms;
    uint32_t week_s; /* This is the local time since Monday 0:00. */
    /* `untouched` is YES if the last user input was `quiet_ms` ago, and NO if somebody may be at
       the machine. */
    enum gm_limits_answer untouched;
    uint64_t quiet_ms;
    enum gm_limits_answer battery; /* The machine runs on battery. */
    enum gm_limits_answer others;  /* Other programs compute on the GPU. */
    /* The worker runs under WSL, where it cannot see user input or GPU use on the Windows side. */
    bool in_wsl;
    bool sleeps; /* The machine is about to sleep. */
    /* This says whether another program needs the device. `rival_name` is empty if its name is
       unknown. */
    enum gm_limits_answer rival;
    char rival_name[GM_LIMITS_NAME_SIZE];
    /* This text says why the device cannot be opened, and is otherwise empty. */
    char failure[GM_LIMITS_WHY_SIZE];
    bool has_temperature, has_power; /* The device's own sensors can be read. */
    int64_t temperature_mc;
    uint64_t power_mw;    /* This is the sum over all devices whose sensors can be read. */
    uint64_t lease_ms;    /* One lease of work is expected to take at most this long. */
    uint64_t leased_ms;   /* This is the age of the current lease, or 0 without one. */
    uint64_t workless_ms; /* The worker has been without work for this long. */
    /* The current lease has finished training steps, which are lost unless the worker answers their
       audits. */
    bool has_steps;
    /* The current lease is a DiLoCo replica's round, which counts only if it is completed, so
       GM_LIMITS_LAST does not end it early. */
    bool in_replica;
    /* This text says why the traffic cap allows no new lease, and is otherwise empty. */
    char traffic[GM_LIMITS_WHY_SIZE];
};

enum gm_limits_event_kind {
    GM_LIMITS_LOOK,      /* Only time has passed. */
    GM_LIMITS_PAUSE,     /* The owner pauses the work. */
    GM_LIMITS_GIVE_BACK, /* The owner wants the lease and its memory released now. */
    /* CONTINUE ends a GIVE_BACK but not a pause, because systemd sends it whenever it stops a
       service. */
    GM_LIMITS_CONTINUE,
    GM_LIMITS_RESUME, /* This ends both GIVE_BACK and a pause. */
    GM_LIMITS_FINISH, /* The worker is to exit after its current task. */
    /* LEAVE is like FINISH, but the sender kills the process after the grace period. */
    GM_LIMITS_LEAVE,
};

struct gm_limits_event {
    enum gm_limits_event_kind kind;
    uint64_t for_ms; /* A PAUSE lasts this long, or with 0 until RESUME. */
};

/* These say what the worker does about leases, from the mildest restriction to the strictest. */
enum gm_limits_word {
    GM_LIMITS_WORK, /* The worker asks for leases. */
    GM_LIMITS_LAST, /* The worker keeps its lease, but asks for no other. */
    /* The worker answers the audits of its finished work, and then gives its lease back. */
    GM_LIMITS_REST,
    GM_LIMITS_GONE, /* The worker gives its lease back, even if work is lost. */
    /* The worker closes the device at once, unless it has an audit to answer, and uploads its
       finished steps from RAM. */
    GM_LIMITS_YIELD,
};

enum gm_limits_cause { GM_LIMITS_FOR_OWNER, GM_LIMITS_FOR_HOURS, GM_LIMITS_FOR_BREAK };

struct gm_limits_order {
    bool still; /* Computing must stop. */
    enum gm_limits_word word;
    bool end;               /* The worker exits as soon as it has no lease. */
    const char *end_why;    /* This static text explains `end`, and is otherwise NULL. */
    bool preempted;         /* The exit is a preemption, so a restart may follow. */
    bool workless;          /* The worker exits for lack of tasks. */
    uint32_t rests_percent; /* Breaks for heat and power take this share of the time. */
    uint64_t due_ms; /* A DiLoCo replica must finish its round by this time. 0 means no deadline. */
    /* This text says why work is stopped or throttled, and is otherwise empty. */
    char why[GM_LIMITS_WHY_SIZE];
    bool failed; /* Only a failure to open the device keeps it from work, and opening is retried. */
    bool awake;  /* The machine must not go to sleep by itself. */
    enum gm_limits_cause cause; /* This is the kind of reason that `why` gives. */
};

/* The initial state is all zeros, except for `limits`. */
struct gm_limits_state {
    struct gm_limits limits;
    bool paused;
    uint64_t paused_until_ms; /* With 0, the pause lasts until RESUME. */
    bool given_back;
    bool ending, preempted, workless;
    const char *end_why;
    uint64_t end_ms; /* The grace period ends at this time, unless it is 0. */
    bool stopped;    /* A limit or a pause has held since `stopped_ms`. */
    uint64_t stopped_ms;
    /* Another program has needed the device since this time. It is 0 if none does. */
    uint64_t yielded_ms;
    uint64_t asking_ms; /* The device has asked for a lease in vain since this time. */
    /* The device has exceeded its temperature limit, and is not yet 3 degrees below that limit. */
    bool hot;
    /* These are the moving average of the power draw, and the time of its last update. */
    uint64_t power_mw, power_at_ms;
    uint64_t looked_ms; /* gm_limits_evaluate last ran at this time. */
    /* This is the moving average of the share of time spent in breaks for heat and power. */
    int64_t rests_ppm;
    /* This is `rests_ppm` as reported, which changes only by 10 percentage points or more. */
    uint32_t rests_percent;
};

/* Applies the event and the readings to the state, and writes the order that now holds. */
void gm_limits_evaluate(struct gm_limits_state *state, const struct gm_limits_event *event,
                        const struct gm_limits_readings *readings, struct gm_limits_order *out);

/* Returns whether gm_limits_evaluate would stop the device whatever its sensors say. The sensors
   need not be read then, which lets a laptop's GPU sleep. */
bool gm_limits_stops_without_sensors(const struct gm_limits_state *state,
                                     const struct gm_limits_event *event,
                                     const struct gm_limits_readings *readings);

#endif
