#!/bin/sh
# Checks by the broker's byte counters that workers and `fetch` download large blobs straight from
# the S3 bucket. A bucket that hangs or is gone only causes a delay.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/foundations/s3/server.sh
. "$(dirname "$0")/../foundations/s3/server.sh"
trap 'result=$?; bucket_stop; (exit $result); market_close' EXIT
bucket_start "$dir"

line_bytes() { page_get broker "${page}metrics" | sed -n 's/^gradmill_blob_bytes_total{way="out"} //p'; }

# fetched NAME: fetches and checks the weights, and sets $went to the bytes that the broker itself
# sent.
fetched() {
    before=$(line_bytes)
    params=$(ask fetch "$job" --out "$dir/$1" --json 2>"$dir/$1.txt" | text_field params)
    [ "$params" = "$alone" ] || fail "$1: params $params, alone $alone"
    went=$(($(line_bytes) - before))
}

job_write wide 4 2 0.5
sed -i 's/"n_positions": 16/"n_positions": 20000/' "$dir/config.json" # one tensor of 1.28 MB
large=1280000
train_alone wide
broker_start --blobs "$bucket_url" --blobs-at "$AWS_ENDPOINT_URL" --http 127.0.0.1:0
page=$(text_field page <"$dir/broker.log")
worker_start house
worker_start a
job_submit wide
job_wait
[ "$(line_bytes)" -lt $large ] || fail "$(line_bytes) bytes went over the broker's line"
fetched straight
[ "$went" -lt $large ] || fail "the broker gave $went bytes of the weights"
say "ok: $(line_bytes) bytes in all went over the broker's line"

kill -STOP "$bucket_pid"
fetched frozen
[ "$went" -ge $large ] || fail "who gave the weights?"
grep -q 'fetched from the broker instead' "$dir/frozen.txt" || fail "nobody says why it took so long"
bucket_stop
fetched gone
[ "$went" -ge $large ] || fail "who gave the weights?"
say "ok: without the bucket they come from the broker"
