#include "training/conformance/conformance.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "training/conformance/case.h"
#include "training/conformance/resnet/resnet.h"
#include "training/conformance/suite.h"
#include "training/conformance/training.h"

struct part {
    const char *name;
    bool fast, int8; /* says something of these profiles, too */
    enum gm_status (*run)(struct gm_suite *suite, struct gm_error *err);
};

static const struct part PARTS[GM_CONFORMANCE_PART_COUNT] = {
    [GM_CONFORMANCE_GOLDEN] = {"golden", false, true, gm_suite_golden},
    [GM_CONFORMANCE_OPERATIONS] = {"operations", true, true, gm_suite_operations},
    [GM_CONFORMANCE_PROGRAMS] = {"programs", false, false, gm_suite_programs},
    [GM_CONFORMANCE_TRAINING] = {"training", true, false, gm_suite_training},
    [GM_CONFORMANCE_ROOTS] = {"roots", false, false, gm_suite_roots},
    [GM_CONFORMANCE_FUSIONS] = {"fusions", false, true, gm_suite_fusions},
    [GM_CONFORMANCE_DECODING] = {"decoding", false, false, gm_suite_decoding},
};

const char *gm_conformance_part_name(enum gm_conformance_part part)
{
    return PARTS[part].name;
}

bool gm_conformance_knows(const char *name)
{
    if (strcmp(name, gm_training_setup_bands.name) == 0 || strcmp(name, GM_RESNET_NAME) == 0)
        return true;
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        if (strcmp(gm_case_op_name(&gm_case_ops[i]), name) == 0)
            return true;
    }
    for (uint32_t i = 0; i < gm_training_setup_count; i++) {
        if (strcmp(gm_training_setups[i].name, name) == 0)
            return true;
    }
    return strcmp(name, PARTS[GM_CONFORMANCE_FUSIONS].name) == 0 ||
           strcmp(name, PARTS[GM_CONFORMANCE_DECODING].name) == 0;
}

bool gm_conformance_is_default(const char *name, enum gm_profile profile,
                               const struct gm_device *device)
{
    if (name != NULL && strcmp(name, PARTS[GM_CONFORMANCE_FUSIONS].name) == 0)
        return profile == device->native
                   ? gm_profile_is_tensor(profile) || device->int8 == GM_INT8_FLOATS
                   : profile == GM_PROFILE_INT8 && device->int8 != GM_INT8_FLOATS;
    if (name != NULL &&
        (strcmp(name, gm_training_setup_bands.name) == 0 || strcmp(name, GM_RESNET_NAME) == 0 ||
         strcmp(name, PARTS[GM_CONFORMANCE_DECODING].name) == 0))
        return profile == GM_PROFILE_EXACT;
    /* No device has to offer fast/1. */
    return profile == GM_PROFILE_EXACT || (profile == GM_PROFILE_FAST && device->profiles[profile]);
}

static bool part_wanted(const struct gm_conformance_options *options, int part)
{
    if (options->part_set != 0 && (options->part_set >> part & 1) == 0)
        return false;
    if (gm_profile_is_int8(options->profile))
        return PARTS[part].int8;
    return gm_profile_is_exact(options->profile) || PARTS[part].fast;
}

enum gm_status gm_conformance_run(struct gm_device *reference,
                                  struct gm_conformance_subject *subjects, uint32_t subject_count,
                                  const struct gm_conformance_options *options,
                                  const struct gm_conformance_calls *calls, struct gm_error *err)
{
    struct gm_suite suite = {.reference = reference,
                             .subjects = subjects,
                             .subject_count = subject_count,
                             .options = options,
                             .calls = calls};
    for (uint32_t i = 0; i < subject_count; i++) {
        subjects[i].lost = false;
        memset(subjects[i].totals, 0, sizeof subjects[i].totals);
    }
    enum gm_status status = GM_OK;
    for (int part = 0; status == GM_OK && part < GM_CONFORMANCE_PART_COUNT; part++) {
        if (!part_wanted(options, part))
            continue;
        suite.part = (enum gm_conformance_part)part;
        suite.index = 0;
        status = PARTS[part].run(&suite, err);
    }
    return status == GM_UNAVAILABLE ? GM_OK : status; /* the devices are gone, and that was told */
}

bool gm_conformance_passed(const struct gm_conformance_subject *subject)
{
    uint64_t cases = 0;
    for (int part = 0; part < GM_CONFORMANCE_PART_COUNT; part++) {
        const struct gm_conformance_totals *totals = &subject->totals[part];
        if (totals->cases_failed != 0 || totals->cases_broken != 0)
            return false;
        cases += totals->cases;
    }
    return cases > 0 && !subject->lost;
}

static void difference_text(char *out, size_t size, const struct gm_conformance_result *result)
{
    float got, want;
    memcpy(&got, &result->got, sizeof got);
    memcpy(&want, &result->want, sizeof want);
    if (result->values == 0) /* a hash, which says no more */
        (void)snprintf(out, size, "%s", result->output);
    else if (result->bound > 0)
        (void)snprintf(out, size,
                       "output %s, element %" PRIu64 " is %.9g, expected %.9g within %.3g; %" PRIu64
                       " of %" PRIu64 " values are beyond it",
                       result->output, result->element, (double)got, (double)want, result->bound,
                       result->values_differing, result->values);
    else
        (void)snprintf(out, size,
                       "output %s, element %" PRIu64 " is %08" PRIx32 " (%.9g), expected %08" PRIx32
                       " (%.9g); %" PRIu64 " of %" PRIu64 " values differ",
                       result->output, result->element, result->got, (double)got, result->want,
                       (double)want, result->values_differing, result->values);
}

char *gm_conformance_result_text(char out[GM_CONFORMANCE_TEXT_CHARS],
                                 const struct gm_conformance_result *result)
{
    char what[GM_ERROR_TEXT_SIZE] = "as expected";
    if (result->status != GM_OK)
        (void)snprintf(what, sizeof what, "%s", result->error);
    else if (!result->passed)
        difference_text(what, sizeof what, result);
    (void)snprintf(out, GM_CONFORMANCE_TEXT_CHARS, "%s: %s, %s: %s", PARTS[result->part].name,
                   result->name, result->text, what);
    return out;
}
