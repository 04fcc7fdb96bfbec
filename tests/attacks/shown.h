/* Which lies the tiles of many challenges show, worked out from a program's shapes: nothing is
   computed, so models of any size will do. */
#ifndef GM_TESTS_ATTACKS_SHOWN_H
#define GM_TESTS_ATTACKS_SHOWN_H

#include "conformance/training.h"
#include "idle.h"
#include "proof/audit/audit.h"

enum {
    SHOWS_WHOLE = 1, /* a lie about all of a value */
    SHOWS_HALF = 2   /* one about the first half of its rows */
};

struct shown {
    const struct gm_audit_view *view;
    uint64_t iterations;
    uint8_t *values; /* by challenge, iteration and value */
};

void shown_init(struct shown *shown, const struct gm_audit_view *view, uint64_t iterations,
                uint32_t challenges);
void shown_fini(struct shown *shown);
/* Challenge number `number`, of 8 samples. */
enum gm_status shown_draw(struct shown *shown, uint32_t number, enum gm_challenge_kind kind,
                          enum gm_challenge_draw draw, struct gm_error *err) GM_MUST_USE;
bool shown_finds(const struct shown *shown, uint32_t number, const struct idle_lie *lies,
                 uint32_t count, uint8_t extent);

/* Gradient tasks of models that people train. */
enum { PEOPLES_MODELS = 3 };
struct gm_training_setup peoples_model(uint32_t number);

#endif
