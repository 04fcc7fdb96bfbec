/* A trained token model that continues sequences: its weights on a device, and what comes after the
   tokens so far. Whoever asks again with the same tokens and some more waits for those alone: keys
   and values of the others are kept. What comes out depends on the tokens and nothing else: it is
   the same on every device, with any number of threads.

     GM_TRY(gm_writer_open("SmolLM2-135M", NULL, 0, device, &writer, err));
     GM_TRY(gm_sampler_init(&sampler, writer.model->vocab, 0.8F, 0, seed, err));
     for (uint32_t next;; tokens[count++] = next) {
         GM_TRY(gm_writer_next(&writer, &sampler, tokens, count, count - prompt_count, &next, err));
         if (gm_model_is_end(writer.model, next))
             break;
     }

   Threads: one at a time. */
#ifndef GM_TRAINER_GENERATE_TOKEN_WRITER_H
#define GM_TRAINER_GENERATE_TOKEN_WRITER_H

#include <stdatomic.h>

#include "backends/common/exec.h"
#include "training/model/pretrained.h"
#include "training/trainer/generate/sampler.h"

/* `seq` tokens at a time, behind `room` rows of kept ones. */
struct gm_writer_run {
    uint32_t seq, room;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **inputs; /* weights, tokens, positions, keys and values of the past */
    struct gm_buffer **outputs;
};

struct gm_writer {
    struct gm_device *device; /* not owned */
    struct gm_pretrained source;
    const struct gm_model *model; /* the source's */
    uint32_t window;              /* tokens it looks back on at most */
    struct gm_buffer **weights;   /* one per parameter */
    uint32_t late_first;          /* as in trainer/generate/late_merge.h */
    float *logits;                /* of the last answer */
    /* The first `known_count` tokens of the last question, and of each layer their keys and values,
       f32 (1, room, kept_cols), or the state after them. */
    uint32_t room, known_count;
    uint32_t *known;
    struct gm_buffer **kept;
    struct gm_writer_run many; /* makes keys and values alone */
    struct gm_writer_run one;  /* the last token, and what follows it */
};

/* `path`, `base`: as gm_pretrained_open takes them. `window` 0: all positions of the model.
   GM_UNSUPPORTED: not a model of tokens. On failure nothing is held. */
enum gm_status gm_writer_open(const char *path, const char *base, uint32_t window,
                              struct gm_device *device, struct gm_writer *out,
                              struct gm_error *err) GM_MUST_USE;
/* The same, and GM_CANCELLED once *cancelled is set; it may be NULL. */
enum gm_status gm_writer_open_until(const char *path, const char *base, uint32_t window,
                                    struct gm_device *device, const atomic_bool *cancelled,
                                    struct gm_writer *out, struct gm_error *err) GM_MUST_USE;
/* The same, but an adapter is never merged: it stays beside its base, as it does in training. */
enum gm_status gm_writer_open_apart(const char *path, const char *base, uint32_t window,
                                    struct gm_device *device, const atomic_bool *cancelled,
                                    struct gm_writer *out, struct gm_error *err) GM_MUST_USE;
void gm_writer_close(struct gm_writer *writer);

/* The token that comes after `count` tokens (at least 1), each below the vocabulary; only the last
   `window` of them are looked at. `chosen`: how many of them were chosen in this way. */
enum gm_status gm_writer_next(struct gm_writer *writer, struct gm_sampler *sampler,
                              const uint32_t *tokens, size_t count, uint64_t chosen, uint32_t *next,
                              struct gm_error *err) GM_MUST_USE;

#endif
