/* The version that --version, sessions and attestations name. */
#ifndef GM_CALL_VERSION_H
#define GM_CALL_VERSION_H

#define GM_VERSION "0.1.0"

/* That it was built from, as 12 hex digits; "unknown" outside a git repository. */
extern const char gm_commit[];
/* Both, as "0.1.0+COMMIT". */
extern const char gm_release[];

#endif
