/* Ways to save work, each a worker who signs the trace of something cheaper; and how often audits
   find him. */
#ifndef GM_TESTS_ATTACKS_CHEATS_H
#define GM_TESTS_ATTACKS_CHEATS_H

#include "../proof/scene.h"
#include "page.h"

enum { CHEAT_SAMPLES = 8 };

/* A worker's task, his lie told. */
struct cheat_case {
    struct gm_device *device;
    struct scene_training t;
    struct scene *scene;
    const struct gm_program *program; /* the task's */
    struct gm_program *other;         /* what is computed in its place, if it is */
};

struct cheat {
    const char *name;   /* as docs/internals/audits.md has it */
    const char *family; /* the model's */
    void (*tell)(struct cheat_case *c);
};

extern const struct cheat cheats[];
extern const uint32_t cheat_count;

/* The scene draws by the trail, which is much quicker than by the outputs. */
void cheat_open(struct cheat_case *c, const struct cheat *cheat, enum gm_profile profile);
void cheat_close(struct cheat_case *c);
/* A copy of the task's, which the worker computes in its place: to be changed. */
struct gm_program *cheat_other_program(struct cheat_case *c);

/* Lies that save nothing and spoil the gradients. The last two need an adapter. */
void cheat_noise(struct cheat_case *c);
void cheat_noise_in_a_tenth(struct cheat_case *c);
void cheat_noise_in_forward_matmul(struct cheat_case *c);
void cheat_noise_in_backward_matmul(struct cheat_case *c);

struct cheat_odds {
    double share;      /* of the work that is wrong */
    double by_cost;    /* found by that many samples */
    double by_trail;   /* when the first one's trail is drawn, too */
    double by_outputs; /* and the outputs, if that is the scene's draw */
};
/* From the wrong tiles, and what challenges ask for. */
struct cheat_odds cheat_foretell(struct cheat_case *c);
/* Over so many tasks, each attested, challenged by the scene's draw, answered and checked. */
double cheat_measure(struct cheat_case *c, uint32_t tasks);

/* "| name | share | by cost | by trail |": the page's row, as far as it is foretold. */
void cheat_row(const struct cheat *cheat, const struct cheat_odds *odds, char row[PAGE_ROW_SIZE]);

#endif
