#!/bin/sh
# Runs test_standby.sh with brokers that share no disk, and keep their blobs in an S3 bucket.
with_bucket=yes
# shellcheck source=tests/e2e/test_standby.sh
. "$(dirname "$0")/test_standby.sh"
