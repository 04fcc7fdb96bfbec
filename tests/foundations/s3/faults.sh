#!/bin/sh
# faults.sh BUCKET_CLIENT [TEST...]: tests the S3 client against a mock server with injected faults.
# shellcheck source=tests/foundations/s3/mock.sh
. "$(dirname "$0")/mock.sh"
exec "$python" "$(dirname "$0")/test_faults.py" "$@"
