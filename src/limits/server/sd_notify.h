/* Tells systemd that the service is ready or alive, without linking libsystemd. A message such as
   "READY=1" or "WATCHDOG=1" goes as one datagram to $NOTIFY_SOCKET, if that is set. The call never
   blocks, and ignores errors. */
#ifndef GM_LIMITS_SERVER_SD_NOTIFY_H
#define GM_LIMITS_SERVER_SD_NOTIFY_H

void gm_sd_notify(const char *word);

#endif
