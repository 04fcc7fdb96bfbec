/* A provider's caps on traffic: their units, the billing month, and when they stop the worker. */
#ifndef GM_LIMITS_TRAFFIC_H
#define GM_LIMITS_TRAFFIC_H

#include "limits/limits.h"

/* Zero: that cap is off. */
struct gm_traffic_caps {
    uint64_t upload_bytes_per_s, download_bytes_per_s;
    uint64_t month_bytes; /* up and down together */
    uint32_t reset_day;   /* 1 to 31; a shorter month resets on its last day */
};

/* "20Mbit", "2.5 MB/s", "2MiB", "50Mbps", or 0. */
enum gm_status gm_traffic_rate_parse(const char *what, const char *text, uint64_t *out_bytes_per_s,
                                     struct gm_error *err) GM_MUST_USE;
/* "500GB", "1.2 TB", "100GiB", or 0. */
enum gm_status gm_traffic_size_parse(const char *what, const char *text, uint64_t *out_bytes,
                                     struct gm_error *err) GM_MUST_USE;
/* In decimal units, as internet providers count: "1.20 TB", "20.0 Mbit/s". Return `out`. */
enum { GM_TRAFFIC_CHARS = 32 };
char *gm_traffic_size_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes);
char *gm_traffic_rate_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes_per_s);
/* "2027-01-01", in UTC. */
char *gm_traffic_day_text(char out[static GM_TRAFFIC_CHARS], uint64_t unix_s);

/* The traffic of a billing month, which begins at midnight UTC. */
struct gm_traffic_month {
    uint64_t counted_s; /* Unix time of the last count */
    uint64_t up_bytes, down_bytes;
};
/* When the month that has this time ends. */
uint64_t gm_traffic_reset_s(uint32_t reset_day, uint64_t unix_s);
/* Begins a new month first, if it is time. A clock that is set back never does. */
void gm_traffic_count(struct gm_traffic_month *month, uint32_t reset_day, uint64_t unix_s,
                      uint64_t up_bytes, uint64_t down_bytes);
/* Payload as it is billed: with packet headers and acknowledgements. */
uint64_t gm_traffic_billed_bytes(uint64_t bytes);
/* The payload that the cap still allows; UINT64_MAX without a cap. */
uint64_t gm_traffic_left_bytes(const struct gm_traffic_caps *caps,
                               const struct gm_traffic_month *month);

/* What the worker's leases need. */
struct gm_traffic_demand {
    uint64_t least_bytes; /* with less, the running segments must end and nothing new can begin */
    /* Leases that did not fit since the last one that did; what the last of them needed, and its
       age. */
    uint32_t declined_count;
    uint64_t declined_bytes, declined_ms;
};
bool gm_traffic_has_declined(const struct gm_traffic_demand *demand);
/* Whether so many leases in a row did not fit that it rests; and that count after one more. */
bool gm_traffic_declines(const struct gm_traffic_demand *demand);
uint32_t gm_traffic_declined_count(const struct gm_traffic_demand *demand);
/* Whether the worker must not ask for a lease now, and why; else `why` is empty. */
bool gm_traffic_holds(const struct gm_traffic_caps *caps, const struct gm_traffic_month *month,
                      const struct gm_traffic_demand *demand, char why[static GM_LIMITS_WHY_SIZE]);

#endif
