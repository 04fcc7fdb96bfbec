/* A task: a pure function call as data. Its name is the BLAKE3 of its deterministic encoding; the
   same task gives the same outputs everywhere. */
#ifndef GM_TENSORS_TASK_H
#define GM_TENSORS_TASK_H

#include "foundations/base/bytes.h"
#include "foundations/tensors/profile.h"
#include "foundations/tensors/program.h"
#include "foundations/tensors/slice.h"
#include "foundations/trust/key.h"

enum {
    GM_TASK_ENCODED_MAX = 640 << 10, /* room for all inputs that a program can have */
    GM_TASK_SHORT_MAX = 60 << 10,    /* a recipe's fan-in keeps tasks below this */
};

/* Numbers are stable. */
enum gm_task_input_kind {
    GM_TASK_INPUT_GENERATED = 0, /* step, iteration, seed: made where the task runs */
    GM_TASK_INPUT_TENSOR = 1,    /* by root */
    GM_TASK_INPUT_SLICE = 2,
};

struct gm_task_input {
    enum gm_task_input_kind kind;
    struct gm_hash root;   /* TENSOR */
    struct gm_slice slice; /* SLICE */
};

/* What a site does by itself before it answers: so many steps of plain descent, each with noise of
   its own. 0: none, and it gives a gradient. */
struct gm_local_steps {
    uint32_t count;
    float lr;
    float pull; /* back to where it began, FedProx's mu; 0: FedAvg */
};

/* What a task does for a sum of which nobody sees a part (federated/privacy/secagg.h). Numbers are
 * stable. */
enum gm_secagg_part {
    GM_SECAGG_NONE = 0,
    GM_SECAGG_MASK = 1, /* a site gives its part, hidden */
    GM_SECAGG_HELP = 2, /* a site says what is needed to see the sum of those that came */
    GM_SECAGG_TAKE = 3, /* the house adds the parts up */
};

enum { GM_SECAGG_SITES_MIN = 3, GM_SECAGG_SITES_MAX = 64 };

struct gm_task_secagg {
    enum gm_secagg_part part;
    uint32_t own;         /* the site's place among all; of TAKE 0 */
    struct gm_hash round; /* the same at every site, and of no other sum; of TAKE zeros */
    uint32_t count;
    struct gm_key_public *keys; /* of the sites */
};

struct gm_task {
    struct gm_hash program;
    uint64_t seed;
    uint32_t step;
    uint32_t iterations; /* at least 1 */
    enum gm_profile profile;
    /* PRIVATE alone: the slices name a data set that stays at its site, `iterations` is how many
       people are expected to take part, and one's gradient counts with this length at most. */
    float clip;
    struct gm_local_steps local;
    struct gm_hash
        reader; /* the same of texts: the file that has the model's tokenizer; or zeros */
    struct gm_task_secagg sum; /* PRIVATE */
    uint32_t input_count;
    struct gm_task_input *inputs; /* one per input of the program, in its order */
};

/* Room for input_count inputs, all GENERATED; one iteration, profile exact. */
enum gm_status gm_task_init(struct gm_task *task, uint32_t input_count) GM_MUST_USE;
void gm_task_fini(struct gm_task *task);

/* One CBOR item. */
enum { GM_LOCAL_STEPS_MAX = 256 };
void gm_local_steps_encode(const struct gm_local_steps *local, struct gm_buf *out);
enum gm_status gm_local_steps_decode(struct gm_cbor_reader *reader,
                                     struct gm_local_steps *out) GM_MUST_USE;

/* Ed25519 keys, one after the other. What was read is on the heap. */
void gm_keys_encode(const struct gm_key_public *keys, uint32_t count, struct gm_buf *out);
enum gm_status gm_keys_decode(struct gm_cbor_reader *reader, uint32_t *count,
                              struct gm_key_public **out) GM_MUST_USE;

/* These write and require the version of secure aggregation, which is 2. */
void gm_secagg_version_encode(struct gm_buf *out);
enum gm_status gm_secagg_version_decode(struct gm_cbor_reader *reader) GM_MUST_USE;

enum gm_status gm_task_encode(const struct gm_task *task, struct gm_buf *out) GM_MUST_USE;
/* Strict. On success the task owns its inputs: gm_task_fini. */
enum gm_status gm_task_decode(struct gm_bytes bytes, struct gm_task *out,
                              struct gm_error *err) GM_MUST_USE;
enum gm_status gm_task_hash(const struct gm_task *task, struct gm_hash *hash) GM_MUST_USE;
/* Hashes the task without the version of secure aggregation, as the name of a round requires. */
enum gm_status gm_task_round_hash(const struct gm_task *task, struct gm_hash *hash) GM_MUST_USE;

/* Kinds and slices agree with the program's inputs. */
enum gm_status gm_task_check(const struct gm_task *task, const struct gm_program *program,
                             struct gm_error *err) GM_MUST_USE;

/* Whether the slice gives what the program reads. */
bool gm_task_slice_fits(const struct gm_slice *slice, const struct gm_input *input);

/* The attested list root (trust/merkle/root.h) over the task's inputs: tensors by their root,
   slices by the BLAKE3 derive-key hash of their encoding, generated inputs by zeros. */
enum gm_status gm_task_inputs_root(const struct gm_task *task, const struct gm_program *program,
                                   struct gm_hash *root) GM_MUST_USE;

/* The list root that a worker attests, from the root of each of the program's outputs. */
enum gm_status gm_program_outputs_root(const struct gm_program *program,
                                       const struct gm_hash *roots, struct gm_hash *out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
