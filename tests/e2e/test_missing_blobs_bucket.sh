#!/bin/sh
# A broker starts with no blobs in its folder or its S3 bucket. Its job must continue once the
# bucket is filled.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/foundations/s3/server.sh
. "$(dirname "$0")/../foundations/s3/server.sh"
trap 'result=$?; bucket_stop; (exit $result); market_close' EXIT
bucket_start "$dir"

job_write lost 40 2 0.2 64
train_alone lost
broker_start
worker_start house
job_submit lost
until_true job_at 5
finish KILL broker
finish KILL house
cp -a "$dir/broker" "$dir/saved"
rm -r "$dir/broker/blobs"
broker_start --blobs "$bucket_url"
job_text text | grep -q 'paused: the broker is missing' || fail "not paused: $(job_text text)"

# Fill the bucket by starting a broker on the intact copy of the folder, since it uploads its blobs
# at start-up.
start saved broker --open --listen tcp://127.0.0.1:0 --dir "$dir/saved" --key "$dir/broker.key" \
    --house "$dir/house.key.pub" --blobs "$bucket_url" --json
until_true grep -q '"event":"ready"' "$dir/saved.log"
finish KILL saved
worker_start house
job_wait
! grep -q 'goes back' "$dir/broker.log" || fail "work was lost"
same_params "a job whose blobs came from the bucket"
