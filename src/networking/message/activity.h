/* What a machine or a device is doing, in the words that every list, page and metric uses. */
#ifndef GM_MESSAGE_ACTIVITY_H
#define GM_MESSAGE_ACTIVITY_H

/* The numbers are stable. A machine with several devices reports the lowest of their activities. */
enum gm_activity {
    GM_ACTIVITY_UNKNOWN = 0,
    GM_ACTIVITY_COMPUTING = 1,
    GM_ACTIVITY_IDLE = 2,
    GM_ACTIVITY_RESTING = 3,   /* It takes a break for heat or power, or after failures. */
    GM_ACTIVITY_PAUSED = 4,    /* Its owner's command or limits have paused it. */
    GM_ACTIVITY_OFF_HOURS = 5, /* The time is outside its --schedule. */
    GM_ACTIVITY_GONE = 6,
};

static inline const char *gm_activity_name(enum gm_activity activity)
{
    static const char *const names[] = {"unknown", "computing", "idle", "resting",
                                        "paused",  "off-hours", "gone"};
    return names[activity];
}

#endif
