/* What a simulation holds. Internal to the simulation. */
#ifndef GM_MARKET_SIM_STATE_H
#define GM_MARKET_SIM_STATE_H

#include "blobs.h"
#include "sim.h"
#include "simulate/event_queue.h"
#include "worker/worker.h"

enum gm_sim_event_kind {
    GM_SIM_TO_BROKER,
    GM_SIM_TO_AGENT,
    GM_SIM_UNANSWERED,
    GM_SIM_TICK, /* of an agent */
    GM_SIM_TASK_DONE,
    GM_SIM_COPIED, /* a result off its device */
    GM_SIM_EARLY,  /* what others wait for of it is uploaded */
    GM_SIM_UPLOADED,
    GM_SIM_REOPENED,
    GM_SIM_ANSWERED, /* an answer is made */
    GM_SIM_CHECKED,  /* the broker's check of one is */
    GM_SIM_SECOND,   /* of the broker and of fate */
};

struct gm_sim_event {
    struct gm_event_time date;
    enum gm_sim_event_kind kind;
    size_t agent;
    uint64_t incarnation; /* of the agent: what was meant for an earlier one is lost */
    uint64_t number;      /* of the worker's action */
    bool beat;            /* a heartbeat's */
    uint8_t *bytes;       /* a message */
    size_t size_bytes;
    uint8_t lease[GM_ID_BYTES]; /* CHECKED */
    struct gm_hash answer;      /* CHECKED: its root */
    uint64_t life;              /* CHECKED: of the broker that asked for it */
};

/* What a check of an answer would find. The root of an answer tells it. */
enum gm_sim_truth { GM_SIM_TRUTH_RIGHT, GM_SIM_TRUTH_WRONG, GM_SIM_TRUTH_GARBAGE };
enum { GM_SIM_ANSWER_BYTES = 8 };
struct gm_hash gm_sim_answer_root(const uint8_t lease[GM_ID_BYTES], enum gm_sim_truth truth);

/* One of the two who take turns at a device. They stand side by side, the first at an even place,
   which speaks for the device. */
struct gm_sim_agent {
    struct gm_key key; /* those of one process have one */
    size_t process;
    uint32_t slot;
    uint64_t profiles;
    struct gm_worker *worker; /* NULL: not running */
    bool house, liar;
    bool lost;                  /* of the first: the device is */
    struct gm_worker_turn turn; /* of the first: nobody's, if `free` */
    bool free;
    bool copied;                   /* what is uploaded is off the device */
    struct gm_worker_outputs late; /* of what is uploaded */
    uint64_t incarnation;
    uint64_t wakes_ms;          /* it sleeps until then */
    uint64_t asked, beat_asked; /* the question that waits for its one answer; 0: none does */
    uint64_t task_count;        /* of the first: the device's, of all incarnations */
    struct gm_hash *roots;      /* of the newest task */
    uint32_t root_count;
    const struct gm_program *program;
    struct gm_program *chain; /* the same, when the task is a proof of capacity; else NULL */
    uint8_t lease[GM_ID_BYTES];
    struct gm_worker_done done;
    bool starved;                   /* an input of the newest task was missing */
    bool lied;                      /* in the newest task */
    bool caught;                    /* and its challenge asks for what is wrong */
    struct gm_worker_answer answer; /* of the newest task, once there is one; size 0: none */
};

/* Who waits at a handle. */
struct gm_sim_waiter {
    size_t agent;
    uint64_t incarnation, number;
    bool beat;
};

/* Where a job was after the last event. */
struct gm_sim_step {
    uint32_t step;
    bool repeats; /* the update before it is computed again */
};

/* What a site said for a sum of results that nobody sees. */
enum { GM_SIM_HELPS_MAX = 1024 };
struct gm_sim_help {
    size_t process; /* 0: none */
    struct gm_hash round, task;
};

struct gm_sim {
    struct gm_sim_options options;
    uint64_t random; /* the state of the generator */
    uint64_t now_ms;
    int64_t unix_shift_ms;  /* of the broker's calendar */
    uint64_t days_ms;       /* that have passed on it beside */
    uint64_t mono_shift_ms; /* of the broker's machine */
    struct gm_event_queue agenda;

    struct gm_key key;
    struct gm_key_public house[GM_SIM_AGENTS_MAX];
    struct gm_broker_config config;
    struct gm_broker *broker;
    struct gm_broker_out out;
    struct gm_store *store;
    struct gm_blob_set blobs;
    bool blobs_missing;            /* some that the state names are not among them */
    struct gm_blob_set paid;       /* leases that a posting paid, as hashes */
    struct gm_sim_waiter *waiters; /* by handle - 1 */
    size_t waiter_count, waiter_capacity;
    uint64_t event_count, crash_count, kill_count, lid_count, beat_count, loss_count;
    uint64_t check_count, caught_count, proof_count, evaded_count, chain_count;

    struct gm_sim_agent agents[GM_SIM_AGENTS_MAX];
    size_t agent_count;
    struct gm_key requester;
    struct gm_broker_id jobs[GM_SIM_LABS_MAX];
    struct gm_sim_step steps[GM_SIM_LABS_MAX];
    uint64_t early_count, back_count;
    struct gm_sim_help helps[GM_SIM_HELPS_MAX];
};

/* ---- chance and time ---- */
uint64_t gm_sim_random(struct gm_sim *sim);
bool gm_sim_chance(struct gm_sim *sim, uint32_t ppm);
bool gm_sim_message_lost(struct gm_sim *sim);
void gm_sim_random_bytes(struct gm_sim *sim, uint8_t *out, size_t size_bytes);
/* Takes ownership of event->bytes. */
void gm_sim_schedule(struct gm_sim *sim, uint64_t after_ms, const struct gm_sim_event *event);
bool gm_sim_next(struct gm_sim *sim, struct gm_sim_event *out);
struct gm_broker_time gm_sim_broker_time(const struct gm_sim *sim);
/* False: it was not over within the simulated time given. */
bool gm_sim_run_until(struct gm_sim *sim, uint64_t limit_ms, bool (*over)(const struct gm_sim *));

/* ---- the broker's side (harness.c) ---- */
/* Gives the broker's configuration its keys and the simulated blobs. */
void gm_sim_config_fill(struct gm_sim *sim);
void gm_sim_broker_start(struct gm_sim *sim);
/* Steps, stores, checks, and sends the replies; or dies before or after storing. Returns whether
   the broker lived. */
bool gm_sim_broker_event(struct gm_sim *sim, struct gm_broker_event *event);
void gm_sim_submit(struct gm_sim *sim, size_t lab);
/* ---- credits (purse.c) ---- */
/* Gives the requester more than it will need. */
void gm_sim_credit(struct gm_sim *sim);
/* A job that waits for credits gets some. */
void gm_sim_top_up(struct gm_sim *sim, size_t lab);
/* Something that keys or the operator do with credits. */
void gm_sim_treasure(struct gm_sim *sim);
/* Notes what was paid by the event that was just stored. */
void gm_sim_paid_note(struct gm_sim *sim);
/* The ledger adds up, and pays all that was accepted, once. */
void gm_sim_ledger_check(struct gm_sim *sim);

/* ---- the network (network.c) ---- */
/* Towards the broker; `event` says who waits for the answer. */
void gm_sim_message_post(struct gm_sim *sim, const struct gm_message *message,
                         struct gm_sim_event event);
/* The same for an agent that gives up after `wait_ms`. */
void gm_sim_message_send(struct gm_sim *sim, size_t index, const struct gm_message *message,
                         uint64_t number, bool beat, uint64_t wait_ms);

/* ---- the workers' side (agents.c) ---- */
/* Both who take turns at a device; `agent` is the first. */
void gm_sim_agents_start(struct gm_sim *sim, size_t agent);
/* Its whole process, with all its devices. */
void gm_sim_agent_kill(struct gm_sim *sim, size_t agent);
void gm_sim_agent_event(struct gm_sim *sim, const struct gm_sim_event *event);
/* The same of what may happen just when it is challenged. */
void gm_sim_agent_disturb(struct gm_sim *sim, size_t agent);

/* Carries a check out, and tells the broker. */
void gm_sim_broker_check(struct gm_sim *sim, const struct gm_sim_event *event);
/* What became of leases agrees with the tokens that say so. */
void gm_sim_tokens_check(const struct gm_sim *sim);

/* ---- what must always hold (check.c) ---- */
/* A site helps to see one sum of a round: it would refuse another one. `name` is the task's. */
void gm_sim_help_note(struct gm_sim *sim, const struct gm_sim_agent *agent,
                      const struct gm_task *task, const struct gm_hash *name);
void gm_sim_check(struct gm_sim *sim);

#endif
