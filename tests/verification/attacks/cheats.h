/* Simulated cheats, in which a worker saves work by signing the hashes of a cheaper computation,
   and the rates at which audits detect them. */
#ifndef GM_TESTS_ATTACKS_CHEATS_H
#define GM_TESTS_ATTACKS_CHEATS_H

#include "../proof/scene.h"
#include "page.h"

enum { CHEAT_SAMPLES = 8 };

/* A task, and the worker that cheats on it. */
struct cheat_case {
    struct gm_device *device;
    struct scene_training t;
    struct scene *scene;
    const struct gm_program *program; /* the program that the task asks for */
    struct gm_program *other;         /* the program that the cheater runs instead, or NULL */
};

struct cheat {
    const char *name;   /* the cheat's name in docs/internals/audits.md */
    const char *family; /* the model family that it is tried on */
    void (*tell)(struct cheat_case *c);
};

extern const struct cheat cheats[];
extern const uint32_t cheat_count;

/* Sets up a task and applies the cheat. Its audits use GM_CHALLENGE_BY_TRAIL, which is much quicker
   to test than GM_CHALLENGE_BY_OUTPUTS. */
void cheat_open(struct cheat_case *c, const struct cheat *cheat, enum gm_profile profile);
void cheat_close(struct cheat_case *c);
/* Returns a copy of the task's program for the caller to alter. The worker runs it instead of the
   real one. */
struct gm_program *cheat_other_program(struct cheat_case *c);

/* These cheats save no work, but corrupt the gradients with noise. The last two need a model with
   an adapter. */
void cheat_noise(struct cheat_case *c);
void cheat_noise_in_a_tenth(struct cheat_case *c);
void cheat_noise_in_forward_matmul(struct cheat_case *c);
void cheat_noise_in_backward_matmul(struct cheat_case *c);

struct cheat_odds {
    double share;   /* the fraction of the work that is wrong */
    double by_cost; /* the chance of detection by CHEAT_SAMPLES tiles, sampled by cost */
    /* the chance if a tile of each value that the first sample depends on is checked too */
    double by_trail;
    /* the chance if output tiles are checked too, where the challenge asks for them */
    double by_outputs;
};
/* Predicts the chances of detection from the wrong tiles and the tiles that audits ask for. */
struct cheat_odds cheat_foretell(struct cheat_case *c);
/* Returns the measured detection rate over `tasks` tasks, each of which is signed, challenged,
   answered and checked. */
double cheat_measure(struct cheat_case *c, uint32_t tasks);

/* Formats the predicted columns of the cheat's row in docs/internals/audits.md, as in "| name |
   share | by cost | by trail |". */
void cheat_row(const struct cheat *cheat, const struct cheat_odds *odds, char row[PAGE_ROW_SIZE]);

#endif
