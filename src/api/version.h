/* The version that --version, sessions and attestations name. */
#ifndef GM_API_VERSION_H
#define GM_API_VERSION_H

#define GM_VERSION "0.1.0"

#endif
