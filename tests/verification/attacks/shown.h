/* Works out which faked values each of many audit challenges would expose. It uses only a program's
   shapes and computes no tensor, so models of any size will do. */
#ifndef GM_TESTS_ATTACKS_SHOWN_H
#define GM_TESTS_ATTACKS_SHOWN_H

#include "idle.h"
#include "training/conformance/training.h"
#include "verification/proof/audit/audit.h"

enum {
    SHOWS_WHOLE = 1, /* The challenge exposes a value that is faked entirely. */
    SHOWS_HALF = 2   /* The challenge exposes a fake in the first half of the rows. */
};

struct shown {
    const struct gm_audit_view *view;
    uint64_t iterations;
    uint8_t *values; /* SHOWS_* flags, indexed by challenge, iteration and value */
};

void shown_init(struct shown *shown, const struct gm_audit_view *view, uint64_t iterations,
                uint32_t challenges);
void shown_fini(struct shown *shown);
/* Draws challenge `number`, with 8 sampled tiles, and records which fakes it would expose. */
enum gm_status shown_draw(struct shown *shown, uint32_t number, enum gm_challenge_kind kind,
                          enum gm_challenge_draw draw, struct gm_error *err) GM_MUST_USE;
bool shown_exposes_lies(const struct shown *shown, uint32_t number, const struct idle_lie *lies,
                        uint32_t count, uint8_t extent);

/* These setups are gradient tasks of realistic, commonly trained models. */
enum { PEOPLES_MODELS = 3 };
struct gm_training_setup realistic_model_setup(uint32_t number);

#endif
