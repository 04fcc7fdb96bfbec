/* The privacy unit: which person each record belongs to. */
#ifndef GM_FEDERATED_DATASET_PEOPLE_H
#define GM_FEDERATED_DATASET_PEOPLE_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

/* A record's row and the hash of its person's name. Names are compared and stored only as
   hashes. */
struct gm_person_row {
    struct gm_hash who;
    uint32_t row;
};

/* Hashes a person's name. Blanks around it are ignored, and a no-break space counts as a space, so
   that one person is not counted as two. Returns false if the name is blank. */
bool gm_people_name_hash(struct gm_bytes text, struct gm_hash *out) GM_MUST_USE;

/* Numbers the people in `rows` from 0, in order of first appearance, and writes each row's person
   number to `out`. Returns the number of people. Sorts `rows`. */
uint32_t gm_people_numbers_assign(struct gm_person_row *rows, uint64_t count, uint32_t *out);

/* Groups the rows by person: those of person p are order[first[p]] to order[first[p + 1] - 1]. The
   caller frees both arrays. Returns false if memory runs out. */
bool gm_people_rows_group(const uint32_t *who, uint64_t rows, uint32_t people, uint32_t **first,
                          uint32_t **order) GM_MUST_USE;

/* Reads a file that names each record's person on one line, and writes their numbers to `out`.
   Returns GM_INVALID for a blank line, or if the file does not have `rows` lines. */
enum gm_status gm_people_read(const char *path, uint64_t rows, uint32_t *out, uint32_t *people,
                              struct gm_error *err) GM_MUST_USE;

#endif
