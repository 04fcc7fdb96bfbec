/* Text generation: samples tokens from a model, as the options of `generate` say. */
#ifndef GM_CLI_LOCAL_GENERATOR_H
#define GM_CLI_LOCAL_GENERATOR_H

#include "api/args.h"
#include "cli/local/token_io.h"
#include "train/token_writer.h"

struct gm_generator {
    bool quiet; /* tokens are not shown as they come */
    struct gm_device *device;
    struct gm_writer writer;
    struct gm_sampler sampler;
    struct gm_token_io speech;
    uint64_t wanted;  /* tokens at most */
    uint32_t *tokens; /* what there was, then what was chosen */
    size_t before_count, count;
};

/* The verb's operand names the model. gm_generator_close in every case. */
enum gm_status gm_generator_open(const struct gm_args *args, struct gm_generator *teller,
                                 struct gm_error *err) GM_MUST_USE;
void gm_generator_close(struct gm_generator *teller);

/* Warns if an adapter was opened with another base than it was trained on. */
void gm_generator_base_warn(const struct gm_pretrained *model);

/* Begins with these, 4 bytes each, little-endian. */
enum gm_status gm_generator_begin(struct gm_generator *teller, struct gm_bytes ids,
                                  struct gm_error *err) GM_MUST_USE;
/* Goes on until the model ends or `wanted` tokens have come. */
enum gm_status gm_generator_go(struct gm_generator *teller, struct gm_error *err) GM_MUST_USE;

#endif
