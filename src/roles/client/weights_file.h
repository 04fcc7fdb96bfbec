/* Downloads a job's weights into a safetensors file, and continues after any interruption.

   The file grows as PATH.part, and gets its name when it is whole. Nothing else is recorded: the
   next attempt hashes the tensors that are there, and keeps those that have the wanted roots. So a
   part of another job, or one that a power cut has damaged, is only downloaded again. */
#ifndef GM_CLIENT_WEIGHTS_FILE_H
#define GM_CLIENT_WEIGHTS_FILE_H

#include "roles/client/market.h"

struct gm_weights_list {
    uint32_t count;
    const struct gm_input *inputs; /* names and shapes, sorted by name */
    const struct gm_hash *roots;
    /* This is asked when all tensors are there. If it fails, the file does not get its name. */
    enum gm_status (*approve)(void *ctx, struct gm_error *err);
    void *approve_ctx;
};

/* Downloads the weights to `path`, unless the file has them already. Returns GM_EXISTS if another
   fetch is writing the file. */
enum gm_status gm_weights_file_fetch(struct gm_market *market, struct gm_weights_list weights,
                                     const char *path, struct gm_error *err) GM_MUST_USE;

#endif
