/* Inside the runner: blobs that arrive in pieces, and trees of blobs. Any thread. */
#ifndef GM_BROKER_SERVER_BLOBS_BLOB_PORT_H
#define GM_BROKER_SERVER_BLOBS_BLOB_PORT_H

#include "roles/broker/server/state.h"

/* Begins or goes on with an upload that was allowed. `missing` receives the list of missing pieces,
   nothing when all are there. *opened: the store holds the blob once more for the caller. */
enum gm_status gm_broker_arrival_begin(struct gm_broker_runner *runner,
                                       const struct gm_msg_put_begin *begin, bool anonymous,
                                       bool *opened, struct gm_buf *missing,
                                       struct gm_error *err) GM_MUST_USE;
/* Pieces prove themselves by the blob's name, so whoever brings one is welcome. *checked: this one
   did; else the blob was whole before. */
enum gm_status gm_broker_arrival_put(struct gm_broker_runner *runner,
                                     const struct gm_msg_put_piece *piece, bool *checked,
                                     struct gm_error *err) GM_MUST_USE;
/* The hold that came with a new blob becomes the runner's. */
void gm_broker_hold_take(struct gm_broker_runner *runner, const struct gm_hash *root);
/* Blobs for a submission: the core must take note of them first, all in one go. `held`: they have
   been brought. `wait` says why it refuses. */
enum gm_status gm_broker_blobs_stage(struct gm_broker_runner *runner,
                                     const struct gm_key_public *key, const struct gm_hash *roots,
                                     const uint64_t *sizes, size_t count, bool held,
                                     struct gm_broker_wait *wait) GM_MUST_USE;

/* The peer has announced the blob: what it has to bring is added to `missing`, or `nonce` set. */
enum gm_status gm_broker_possession_ask(struct gm_broker_runner *runner, struct gm_request *request,
                                        const struct gm_msg_put_begin *begin,
                                        struct gm_buf *missing, struct gm_buf *nonce,
                                        struct gm_error *err) GM_MUST_USE;
/* It has brought a piece. `checked`: as above. */
enum gm_status gm_broker_possession_piece(struct gm_broker_runner *runner,
                                          struct gm_request *request,
                                          const struct gm_msg_put_piece *piece, bool checked,
                                          struct gm_error *err) GM_MUST_USE;
/* It shows that it holds some. GM_REFUSED: it does not. */
enum gm_status gm_broker_possession_show(struct gm_broker_runner *runner,
                                         struct gm_request *request,
                                         const struct gm_msg_put_show *show,
                                         struct gm_error *err) GM_MUST_USE;
/* Appends the chaining values of the pieces; nothing for a blob of one piece. */
enum gm_status gm_broker_tree_read(struct gm_broker_runner *runner, const struct gm_hash *root,
                                   uint64_t size_bytes, struct gm_buf *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
