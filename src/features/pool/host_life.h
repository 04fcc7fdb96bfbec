/* The life cycle of one host of --ssh, as a pure state machine. Each step takes the outcome of the
   last order and the time, and returns the next order and messages for the user. host_attend.c
   carries the orders out, and tests/ssh/test_life.c drives the machine against a model of a host.

   A "task" is the process that runs on the host: a download of the base model, or the worker. A
   host's name may lead to several nodes of a cluster that share one folder. */
#ifndef GM_POOL_HOST_LIFE_H
#define GM_POOL_HOST_LIFE_H

#include "features/pool/hosts.h"

enum gm_life_order {
    GM_LIFE_NONE,   /* Nothing has been ordered yet. */
    GM_LIFE_LOGIN,  /* Log in, replacing any earlier login. */
    GM_LIFE_TUNNEL, /* Open a reverse tunnel from a port of the host to the broker. */
    GM_LIFE_GREET,  /* Ask the host for its state, and fill the event's `greeting`. */
    GM_LIFE_CHECK,  /* Install gradmill on the host, and test its disks and devices. */
    GM_LIFE_AWAIT,  /* Wait until the pool is ready for workers. */
    GM_LIFE_WATCH,  /* Wait until neither a worker nor a download runs on this node. */
    GM_LIFE_EQUIP, /* Install gradmill again if necessary, since the host may have lost its disk. */
    GM_LIFE_PULL,  /* Have the host download the base model, and wait for that. */
    /* Start the worker, after ending any that another node runs in the same folder. */
    GM_LIFE_START,
    GM_LIFE_DRAIN, /* Ask the worker to upload its finished steps, and wait until it has ended. */
    GM_LIFE_CLEAN, /* Kill any worker or download, and remove the host's folder. */
    GM_LIFE_QUIT,  /* Nothing more is to be done with this host. */
};

/* What has become of the worker or download that was last started in the host's folder. */
enum gm_life_task {
    GM_LIFE_TASK_NONE,      /* None was started, or it has ended. */
    GM_LIFE_TASK_RUNS,      /* It runs on this node. */
    GM_LIFE_TASK_ELSEWHERE, /* It sends heartbeats from another node that shares the folder. */
    /* It was started on another node or before a reboot, and sends no heartbeats. */
    GM_LIFE_TASK_SILENT,
    /* It was killed together with the cleanup timer, although the node has not restarted. */
    GM_LIFE_TASK_KILLED,
};

/* What a host reports after a login. The names come from the host, and have been sanitized for
   display. */
struct gm_life_greeting {
    char node[GM_HOST_WORD_CHARS], boot[GM_HOST_WORD_CHARS];
    enum gm_life_task task;
    /* The last worker or download was started on this node. It is empty if unknown. */
    char origin[GM_HOST_WORD_CHARS];
    uint32_t removed_count; /* The host removed this many expired folders of other runs. */
    bool logind_kills;      /* logind is set to kill a user's processes at logout. */
};

struct gm_life_event {
    /* This is the outcome of the last order. If its status is GM_OK, its text is meaningless. */
    struct gm_error result;
    struct gm_life_greeting greeting;
    bool saw_worker; /* A worker was running during GM_LIFE_WATCH. */
    /* After GM_LIFE_WATCH, this is the last line of the remote log, if there is one. */
    char log[GM_ERROR_TEXT_SIZE / 2];
    bool has_evicted; /* During PULL, START or CLEAN, a process on another node was seen to end. */
    bool is_idle;     /* After GM_LIFE_CLEAN, no worker or download runs on this node any more. */

    /* The remaining members describe the current state of the pool and the host. */
    bool is_linked;  /* An SSH login exists, and is not known to have ended. */
    bool is_lasting; /* The pool is long-running, and gives a host up only if it is banned. */
    bool is_serving, has_arrived, is_banned, is_ending;
    enum gm_hosts_end end; /* This is valid only with `is_ending`. */
};

enum { GM_LIFE_NOTES_MAX = 6 };

struct gm_life_orders {
    enum gm_life_order order;
    /* The order waits until this time, unless the pool ends or the host is banned. */
    uint64_t due_ms;
    size_t note_count;
    struct gm_life_note {
        enum gm_log_level level;
        char text[2 * GM_ERROR_TEXT_SIZE];
    } notes[GM_LIFE_NOTES_MAX];
};

/* The state machine's state. The caller sets the first group of members, zeroes the rest, and may
   read the second group. */
struct gm_life {
    bool has_broker;  /* The host needs a tunnel to a broker. */
    bool has_base;    /* The host is to download a base model. */
    bool only_cleans; /* Only clean up after an earlier command that used the host. */

    bool is_checked;
    /* The host is shutting down, so the pool's end no longer interrupts its orders. */
    bool is_leaving;
    bool is_lost; /* The host has been given up. */
    /* This says why the host was given up, or with `only_cleans`, why it may not be clean. */
    struct gm_error failure;

    enum gm_life_order order; /* This is the last order given. */
    uint64_t ordered_ms;
    /* These all refer to the current login. */
    bool is_linked, has_tunnel, is_greeted, is_equipped, is_idle;
    bool has_folder, has_pulled, has_started, was_away;
    struct gm_life_greeting seen; /* This is the host's last report of its state. */
    /* A worker or download was started on this node, and has not been seen to end. */
    char home[GM_HOST_WORD_CHARS];
    /* A worker may still run on this node, which logins no longer reach. */
    char stray[GM_HOST_WORD_CHARS];
    /* Logins keep looking for the worker's node until this time. 0 means no search. */
    uint64_t elsewhere_until_ms;
    uint32_t retries; /* This counts the retries after transient errors. */
    /* These count consecutive non-transient errors, and worker crashes. */
    uint32_t failures, crashes;
    uint64_t failing_ms;                  /* The first of those `failures` happened at this time. */
    char told[GM_ERROR_TEXT_SIZE];        /* This error was reported last, and is not repeated. */
    enum gm_hosts_end end;                /* This is valid only with `is_leaving`. */
    uint32_t last_retries, last_searches; /* These count the extra logins during shutdown. */
};

void gm_life_step(struct gm_life *life, const struct gm_life_event *event, uint64_t now_ms,
                  struct gm_life_orders *out);

#endif
