#!/bin/sh
# bucket.sh PROGRAM: starts an S3-compatible server, and runs a test program against it.
# shellcheck source=tests/foundations/s3/server.sh
. "$(dirname "$0")/server.sh"
folder=$(mktemp -d)
trap 'bucket_stop; rm -rf "$folder"' EXIT
trap 'exit 1' INT TERM HUP
bucket_start "$folder"
GM_BUCKET_URL=$bucket_url "$1"
