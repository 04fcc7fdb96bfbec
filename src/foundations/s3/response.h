/* Interprets the response to an S3 request. */
#ifndef GM_S3_RESPONSE_H
#define GM_S3_RESPONSE_H

#include "foundations/s3/request.h"
#include "foundations/s3/xml.h"

/* Sets `err` and `error_code` of a request whose whole response has arrived. */
void gm_response_status_set(struct gm_bucket_request *request, long http);
/* Parses the body of a successful response, which must be a complete XML document with the root
   element `root_name`. Returns GM_IO otherwise, since S3 may send an error or invalid XML after
   status 200. */
enum gm_status gm_response_xml(struct gm_bucket_request *request, const char *root_name,
                               struct gm_xml *root, struct gm_error *err) GM_MUST_USE;
/* Sets `truncated` if another page of the listing follows this one. Returns GM_IO if the response
   does not say. */
enum gm_status gm_response_truncated_flag_read(const struct gm_bucket_request *request,
                                               const struct gm_xml *root, bool *truncated,
                                               struct gm_error *err) GM_MUST_USE;
/* Returns GM_IO, with a message that names the request and what is wrong with its response. */
enum gm_status gm_response_invalid_error_set(const struct gm_bucket_request *request,
                                             const char *problem, struct gm_error *err);

#endif
