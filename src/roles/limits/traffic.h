/* Keeps a worker within the data cap of its internet connection.

   Traffic is counted as an internet provider bills it: per month, in both directions, and with 5 %
   added to the payload for TCP/IP. The worker stops asking for leases when too little is left.
   After three leases in a row that did not fit, it waits an hour for smaller jobs.

   These functions read no clock and do no I/O; server/meter.h measures and stores the counts. In
   the parsers, `what` names the option for error messages. */
#ifndef GM_LIMITS_TRAFFIC_H
#define GM_LIMITS_TRAFFIC_H

#include "roles/limits/limits.h"

/* A cap that is zero is off. */
struct gm_traffic_caps {
    uint64_t upload_bytes_per_s, download_bytes_per_s;
    uint64_t month_bytes; /* Uploads and downloads count together. */
    uint32_t reset_day;   /* The day is 1 to 31. A shorter month resets on its last day. */
};

/* Parses a rate such as "20Mbit", "2.5 MB/s", "2MiB" or "50Mbps". It must be 0 or at least 256
   kbit/s. */
enum gm_status gm_traffic_rate_parse(const char *what, const char *text, uint64_t *out_bytes_per_s,
                                     struct gm_error *err) GM_MUST_USE;
/* Parses a size such as "500GB", "1.2 TB", "100GiB" or "0". */
enum gm_status gm_traffic_size_parse(const char *what, const char *text, uint64_t *out_bytes,
                                     struct gm_error *err) GM_MUST_USE;
/* The next two functions write decimal units, as in "1.20 TB" or "20.0 Mbit/s", and return
   `out`. */
enum { GM_TRAFFIC_CHARS = 32 };
char *gm_traffic_size_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes);
char *gm_traffic_rate_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes_per_s);
/* Writes the date in UTC, as in "2027-01-01", and returns `out`. */
char *gm_traffic_day_text(char out[static GM_TRAFFIC_CHARS], uint64_t unix_s);

/* This is the billed traffic of one billing month, which begins at midnight UTC. */
struct gm_traffic_month {
    uint64_t counted_s; /* The last count was made at this Unix time. */
    uint64_t up_bytes, down_bytes;
};
/* Returns the Unix time at which the billing month that contains `unix_s` ends. */
uint64_t gm_traffic_reset_s(uint32_t reset_day, uint64_t unix_s);
/* Adds billed bytes, after starting a new month if one is due. Setting the clock back does not
   clear the counts. */
void gm_traffic_count(struct gm_traffic_month *month, uint32_t reset_day, uint64_t unix_s,
                      uint64_t up_bytes, uint64_t down_bytes);
/* Returns the billed size of a payload, which includes packet headers and acknowledgements. */
uint64_t gm_traffic_billed_bytes(uint64_t bytes);
/* Returns how much payload the cap still allows, or UINT64_MAX without a cap. */
uint64_t gm_traffic_left_bytes(const struct gm_traffic_caps *caps,
                               const struct gm_traffic_month *month);

/* The network payload that the worker's leases need, to be compared with the monthly cap. */
struct gm_traffic_demand {
    /* With less than this left under the cap, running work must end and no lease can begin. */
    uint64_t least_bytes;
    /* This many leases in a row did not fit the cap. The last of them needed `declined_bytes`, and
       was declined `declined_ms` ago. */
    uint32_t declined_count;
    uint64_t declined_bytes, declined_ms;
};
/* Returns whether a lease was declined within the last hour because it did not fit the cap. */
bool gm_traffic_has_recent_decline(const struct gm_traffic_demand *demand);
/* Returns whether at least three leases in a row were declined for the cap, the last within the
   hour. */
bool gm_traffic_keeps_declining(const struct gm_traffic_demand *demand);
/* Returns `declined_count` after one more declined lease. A gap of an hour starts a new series. */
uint32_t gm_traffic_next_declined_count(const struct gm_traffic_demand *demand);
/* Whether the cap forbids asking for a lease now. `why` receives the reason, or else "". */
bool gm_traffic_forbids_lease(const struct gm_traffic_caps *caps,
                              const struct gm_traffic_month *month,
                              const struct gm_traffic_demand *demand,
                              char why[static GM_LIMITS_WHY_SIZE]);

#endif
