/* What the parts of the suite share. */
#ifndef GM_CONFORMANCE_SUITE_H
#define GM_CONFORMANCE_SUITE_H

#include "foundations/tensors/program.h"
#include "training/conformance/case.h"
#include "training/conformance/conformance.h"

struct gm_suite {
    struct gm_device *reference;
    struct gm_conformance_subject *subjects;
    uint32_t subject_count;
    const struct gm_conformance_options *options;
    const struct gm_conformance_calls *calls;
    enum gm_conformance_part part;
    uint32_t index, count; /* of the case at hand */
};

/* Whether this operation or family is asked for. */
bool gm_suite_wants(const struct gm_suite *suite, const char *name);
/* The same of a case; of those that a tensor profile shares with exact-f32/1 none is. */
bool gm_suite_wants_case(const struct gm_suite *suite, const struct gm_case_op *op);
/* GM_CANCELLED when the person has had enough, GM_UNAVAILABLE when every device is lost, which ends
   the suite in order; before every case. */
enum gm_status gm_suite_go_on(const struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
/* Counts a case on a subject and passes it on; fills part, index, count and `passed`. */
void gm_suite_report(struct gm_suite *suite, uint32_t subject,
                     struct gm_conformance_result *result);
/* A case that the device could not run. */
void gm_suite_report_broken(struct gm_suite *suite, uint32_t subject, const char *name,
                            const char *text, const struct gm_error *err);

/* All outputs of a program. */
void gm_suite_compare_all(struct gm_conformance_result *result, const struct gm_program *program,
                          const struct gm_tensor *want, const struct gm_tensor *got);

/* A case that compares the roots of a program's trace with those of the reference's values. */
struct gm_trace_case;
enum gm_status gm_suite_trace_check(struct gm_suite *suite, const char *name, const char *text,
                                    const struct gm_trace_case *c,
                                    struct gm_error *err) GM_MUST_USE;
/* The cases of resnet/resnet.h, which end the part "fusions". */
enum { GM_SUITE_RESNET_CASES = 2 };
enum gm_status gm_suite_resnet(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;

/* One per part; each sets suite->count first. */
enum gm_status gm_suite_golden(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_operations(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_programs(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_training(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_roots(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_fusions(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_suite_decoding(struct gm_suite *suite, struct gm_error *err) GM_MUST_USE;

#endif
