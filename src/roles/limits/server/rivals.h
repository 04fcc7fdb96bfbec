/* Finds the programs for which --yield and --yield-to give a device back. */
#ifndef GM_LIMITS_SERVER_RIVALS_H
#define GM_LIMITS_SERVER_RIVALS_H

#include "roles/limits/yield.h"
#include "training/hw/sensors.h"

/* This holds the history of other programs' use of one GPU, and starts as zeros. */
struct gm_rival_watch {
    struct gm_yield_state state;
};

/* Takes a GPU's reading, about once a second but with gaps, and answers whether another program
   needs that GPU. With YES, `name` is that program's name, or is empty if that is unknown. The
   reading's sensors must still be open, since they are asked which programs use the GPU. */
enum gm_limits_answer gm_rival_find_on_gpu(struct gm_rival_watch *watch,
                                           const struct gm_sensors_reading *reading,
                                           uint64_t now_ms, char name[static GM_LIMITS_NAME_SIZE]);

/* Checks the value of --yield-to, which is a list of programs' names with commas between them. */
enum gm_status gm_rival_names_check(const char *names, struct gm_error *err) GM_MUST_USE;
/* Answers whether a program in the comma-separated list `names` is running, and if so sets `name`.
   Paths begin with `root`. Neither case nor the ending ".exe" matters, and the calling process does
   not count. */
enum gm_limits_answer gm_rival_find_by_name(const char *root, const char *names,
                                            char name[static GM_LIMITS_NAME_SIZE]);

#endif
