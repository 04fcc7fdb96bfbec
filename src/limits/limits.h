/* When a provider's machine may work: its owner's limits, and the owner's commands meanwhile. A
   pure function of state, event and time; whoever reads clocks, sensors and sockets stands in
   server/.

   Computing stops at once. The task and the memory are kept for a minute, as most interruptions are
   short, and then given back. What cannot be read is never guessed: a limit that needs it holds. */
#ifndef GM_LIMITS_LIMITS_H
#define GM_LIMITS_LIMITS_H

#include "limits/hours.h"

enum { GM_LIMITS_WHY_SIZE = 160 };

/* Zero: that limit is off. */
struct gm_limits {
    uint64_t idle_ms; /* nobody has touched the machine for so long */
    bool scheduled;
    struct gm_hours hours;
    bool mains;             /* not on battery */
    bool gpu_alone;         /* not while another program computes on the GPU */
    int64_t temperature_mc; /* of the device */
    uint64_t power_mw;      /* of all devices, on average */
    uint64_t end_ms;        /* monotonic: the worker is over by then */
    uint64_t workless_ms;   /* it ends after so long without a task */
    uint64_t grace_ms; /* how long it may take to end when it is told to; 0: as the task does */
};

enum gm_limits_answer { GM_LIMITS_UNKNOWN, GM_LIMITS_NO, GM_LIMITS_YES };

/* The machine and the worker, as they are now. */
struct gm_limits_readings {
    uint64_t now_ms;                 /* monotonic */
    uint32_t week_s;                 /* local time, since Monday's 0:00 */
    enum gm_limits_answer untouched; /* YES: for quiet_ms; NO: somebody is there */
    uint64_t quiet_ms;
    enum gm_limits_answer battery; /* it runs on it */
    enum gm_limits_answer others;  /* compute on the GPU */
    bool in_wsl;                   /* so `untouched` and `others` know nothing of Windows */
    bool has_temperature, has_power;
    int64_t temperature_mc;
    uint64_t power_mw;
    uint64_t lease_ms;    /* what a lease takes here, at most, as far as is known */
    uint64_t leased_ms;   /* for how long the one that runs has run; 0: none does */
    uint64_t workless_ms; /* since the last one */
    bool has_steps;       /* of a segment, which are lost unless their audits are answered */
    bool in_replica;      /* the segment counts only when it is whole, so LAST does not end it */
    char traffic[GM_LIMITS_WHY_SIZE]; /* why the cap on traffic allows no new lease; "": it does */
};

enum gm_limits_event_kind {
    GM_LIMITS_LOOK,      /* time passed */
    GM_LIMITS_PAUSE,     /* the owner wants the machine: for_ms, 0 until further notice */
    GM_LIMITS_GIVE_BACK, /* and its memory, now */
    GM_LIMITS_CONTINUE, /* ends GIVE_BACK, but no pause: systemd says it whenever it stops a service
                         */
    GM_LIMITS_RESUME,   /* ends both */
    GM_LIMITS_FINISH,   /* end after the task that runs */
    GM_LIMITS_LEAVE,    /* the same, told by who will end the process after the grace */
};

struct gm_limits_event {
    enum gm_limits_event_kind kind;
    uint64_t for_ms; /* PAUSE */
};

/* What happens to leases. */
enum gm_limits_word {
    GM_LIMITS_WORK,
    GM_LIMITS_LAST, /* the one that is held is kept; no other is asked for */
    GM_LIMITS_REST, /* it goes back, or what came of it is answered for first */
    GM_LIMITS_GONE, /* it goes back, whatever is lost */
};

struct gm_limits_order {
    bool still; /* nothing computes */
    enum gm_limits_word word;
    bool end;                     /* the worker ends as soon as it has no lease */
    const char *end_why;          /* a static text for the operator; NULL unless it ends */
    bool preempted;               /* somebody else wants its place, and it may be started again */
    bool workless;                /* it ends because it has had no task for so long */
    uint32_t rests_percent;       /* how much slower than it could it works, to keep cool */
    uint64_t due_ms;              /* monotonic: a replica must be whole by then; 0: no limit */
    char why[GM_LIMITS_WHY_SIZE]; /* it does not work, or not as fast as it could; "": it does */
};

/* Zeroed, but for the limits: nothing has happened yet. */
struct gm_limits_state {
    struct gm_limits limits;
    bool paused;
    uint64_t paused_until_ms; /* 0: for good */
    bool given_back;
    bool ending, preempted, workless;
    const char *end_why;
    uint64_t end_ms; /* by when that has to be over; 0: it has time */
    bool stopped;    /* a limit holds, since: */
    uint64_t stopped_ms;
    bool hot;                       /* and not yet cooler again */
    uint64_t power_mw, power_at_ms; /* the mean, and when it was taken */
    uint64_t looked_ms;             /* the last time */
    int64_t rests_ppm;              /* of its working time go into breaks for heat and power... */
    uint32_t rests_percent;         /* ...as it was ordered last */
};

void gm_limits_step(struct gm_limits_state *state, const struct gm_limits_event *event,
                    const struct gm_limits_readings *readings, struct gm_limits_order *out);

#endif
