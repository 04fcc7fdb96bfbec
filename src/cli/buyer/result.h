/* The work and output of `fetch` and `verify`, which `submit --out` shares. */
#ifndef GM_CLI_BUYER_RESULT_H
#define GM_CLI_BUYER_RESULT_H

#include "cli/buyer/broker_call.h"

void gm_cli_weights_print(const gradmill_record *fetched, bool json, bool with_assurance);
void gm_cli_report_print(const gradmill_record *report, bool json);
enum gm_status gm_cli_weights_fetch(struct gm_broker_call *buyer, const char *job,
                                    gradmill_options options, bool with_assurance) GM_MUST_USE;
enum gm_status gm_cli_job_verify(struct gm_broker_call *buyer, const char *job,
                                 gradmill_options options) GM_MUST_USE;

#endif
