/* sd_notify: messages such as "READY=1" and "WATCHDOG=1" to systemd, if it started this process. */
#ifndef GM_LIMITS_SERVER_SD_NOTIFY_H
#define GM_LIMITS_SERVER_SD_NOTIFY_H

void gm_sd_notify(const char *word);

#endif
