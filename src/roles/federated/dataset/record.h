/* A private dataset's metadata, in the file "set" of its folder. This header is internal to the
   site. */
#ifndef GM_FEDERATED_DATASET_RECORD_H
#define GM_FEDERATED_DATASET_RECORD_H

#include "roles/federated/dataset/dataset.h"

struct gm_site_record {
    uint8_t secret[GM_SITE_SECRET_BYTES];
    char card[GM_CARD_TEXT_SIZE];
    struct gm_slice x, y; /* Slices that cover all inputs and all targets. */
    struct gm_hash people;
};

enum gm_status gm_site_record_write(const struct gm_site_record *record, const char *folder,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_record_read(const char *folder, struct gm_site_record *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
