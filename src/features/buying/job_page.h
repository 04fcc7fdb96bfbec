/* The page that describes a job, beside its fetched weights. */
#ifndef GM_BUYING_JOB_PAGE_H
#define GM_BUYING_JOB_PAGE_H

#include "features/buying/buyer.h"

/* Saves job.html. A failure is only a warning, but the page of an earlier fetch is always removed,
   since it would describe other weights. */
void gm_buyer_page_save(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                        const char *dir);

#endif
