/* Finds the user's Hugging Face access token where huggingface_hub looks for it. This header is
   internal to src/foundations/hub. */
#ifndef GM_HUB_LOGIN_H
#define GM_HUB_LOGIN_H

#include "foundations/base/status.h"

enum { GM_HUB_TOKEN_SIZE = 4096 };

struct gm_hub_login {
    char token[GM_HUB_TOKEN_SIZE]; /* Printable and without blanks; "" if there is no token. */
    bool stored;                   /* The token comes from the file of `hf auth login`. */
};

/* Reads the token from the environment or the token file. Returns GM_USAGE if it is malformed. */
enum gm_status gm_hub_login_read(struct gm_hub_login *out, struct gm_error *err) GM_MUST_USE;

#endif
