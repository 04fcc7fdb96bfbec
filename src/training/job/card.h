/* A dataset card is the line of text with which a federated site publicly describes a private
   dataset:
     xrays:u8[1,28,28]:10:5000:COMMITMENT
     notes:text:text:800:COMMITMENT
   The fields are the name, a record's type, the number of classes (or a target's type, "f32[3]"),
   the number of people, rounded up, and a hash commitment that only the data's holder can open. If
   the results are for secure aggregation, the site's public key follows, and then ":v2", the
   protocol's version. A stored card may lack that mark, and names the same dataset. If the records
   are laid out for an exported model, the commitment begins with the first GM_CARD_LAYOUT_BYTES of
   that layout's hash.

   A card may end with "+" and the records' form: "chat" or "plain" for texts, and for a table a
   digest of its columns. The card names the same dataset without that ending. */
#ifndef GM_JOB_CARD_H
#define GM_JOB_CARD_H

#include "foundations/tensors/task.h"
#include "foundations/tensors/tensor.h"
#include "foundations/trust/key.h"

enum { GM_CARD_NAME_SIZE = 33, GM_CARD_TEXT_SIZE = 400, GM_CARD_LAYOUT_BYTES = 4 };

enum { GM_CARD_FORM_SIZE = 13 };

#define GM_CARD_FORM_CHAT  "chat"
#define GM_CARD_FORM_PLAIN "plain"

struct gm_card {
    char name[GM_CARD_NAME_SIZE]; /* letters, digits, "-" and "_" */
    /* These describe the inputs and the targets. Their first dimension is the number of people. */
    struct gm_tensor_desc x, y;
    uint64_t classes; /* The number of classes is 0 if the targets are real numbers. */
    bool text;        /* The records are text, which each job tokenizes for its own model. */
    struct gm_hash commitment;
    bool hides;
    /* The site's public key is set only if `hides` is, which means that it uses secure
       aggregation. */
    struct gm_key_public key;
    char form[GM_CARD_FORM_SIZE]; /* This is empty if the card does not state it. */
};

bool gm_card_name_valid(const char *name);
char *gm_card_text(char out[GM_CARD_TEXT_SIZE], const struct gm_card *card);
/* Writes the records' type for display, such as "u8[1,28,28], 10 classes", "f32[5], targets f32[1]"
   or "text". */
char *gm_card_schema(char out[GM_CARD_TEXT_SIZE], const struct gm_card *card);
enum gm_status gm_card_parse(struct gm_card *out, const char *text,
                             struct gm_error *err) GM_MUST_USE;
bool gm_card_has_version_mark(const char *text);
/* Whether the card says that its records are conversations, which need a chat template. */
bool gm_card_is_chat(const struct gm_card *card);
/* Returns the hash by which tasks refer to the dataset. It covers neither ":v2" nor the form. */
struct gm_hash gm_card_root(const struct gm_card *card);
uint64_t gm_card_people_count(const struct gm_card *card);
/* Rounds a number of people up to two significant digits, and to a multiple of ten. */
uint64_t gm_card_people_round_up(uint64_t people);

#endif
