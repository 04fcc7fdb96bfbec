#include "roles/client/consent.h"

#include <stdio.h>

#include "foundations/base/file.h"
#include "foundations/base/os/path.h"
#include "foundations/base/warnings.h"
#include "roles/client/config.h"

#define CONSENT_FOLDER "workers-any"

struct consent_paths {
    char folder[GM_CONFIG_TEXT_SIZE];
    char file[GM_CONFIG_TEXT_SIZE + GM_KEY_HEX_SIZE];
};

static enum gm_status paths_make(const struct gm_market *market, struct consent_paths *out,
                                 struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    if (market->folder == NULL)
        GM_TRY(gm_config_path(CONSENT_FOLDER, out->folder, err));
    else if (snprintf(out->folder, sizeof out->folder, "%s/" CONSENT_FOLDER, market->folder) >=
             GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_LIMIT, "the path of the config folder is too long");
    (void)snprintf(out->file, sizeof out->file, "%s/%s", out->folder,
                   gm_key_public_hex(hex, &market->broker));
    return GM_OK;
}

/* Sites keep their records, so the only data that their job can bring is a validation set. */
static bool sends_data(const struct gm_recipe *recipe)
{
    return recipe->site_count == 0 || recipe->evaluate_every != 0;
}

bool gm_consent_is_missing(const struct gm_market *market, const struct gm_market_terms *terms,
                           const struct gm_recipe *recipe, const struct gm_market_budget *budget)
{
    struct consent_paths paths;
    if (!terms->is_open || !sends_data(recipe) || budget->any_worker ||
        budget->workers.size_bytes > 0)
        return false;
    return paths_make(market, &paths, NULL) != GM_OK || !gm_path_exists(paths.file);
}

static enum gm_status consent_write(const struct gm_market *market, struct consent_paths *paths,
                                    struct gm_error *err)
{
    GM_TRY(paths_make(market, paths, err));
    if (gm_path_exists(paths->file))
        return GM_OK;
    GM_TRY(gm_dir_make(paths->folder, 0700, err));
    return gm_file_write(paths->file, 0600, (struct gm_bytes){(const uint8_t *)"", 0}, err);
}

void gm_consent_remember(const struct gm_market *market, const struct gm_market_terms *terms,
                         const struct gm_market_budget *budget)
{
    struct consent_paths paths;
    struct gm_error err;
    char text[sizeof paths.file + (2 * sizeof err.text)];
    if (!terms->is_open || budget->workers.size_bytes > 0 ||
        (!budget->any_worker &&
         (paths_make(market, &paths, NULL) != GM_OK || !gm_path_exists(paths.file))))
        return;
    /* The job goes ahead without a config folder, since the option itself is the agreement. */
    if (consent_write(market, &paths, &err) != GM_OK)
        (void)snprintf(text, sizeof text, GM_WARNING "--workers any is not remembered: %s",
                       err.text);
    else
        (void)snprintf(text, sizeof text,
                       "any worker of this broker may read the data of this job and of later ones; "
                       "to be asked again, delete %s",
                       paths.file);
    if (market->tell != NULL)
        market->tell(market->tell_ctx, text);
}
