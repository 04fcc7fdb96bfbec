#!/bin/sh
# A quote leaves out a worker whose time limit comes before the job's end, and says so.
#
#   test_leaving.sh GRADMILL
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=always
job_write short 2 1 0
job_write long 1000000 1 0 512
broker_start
worker_start house --no-segments
worker_start staying
worker_start leaving --for 10m
quoted() { ask submit "$dir/$1.json" --dry-run --json >"$dir/quote.json" 2>&1 && [ "$(number_field devices <"$dir/quote.json")" = "$2" ]; }

until_true quoted short 2
! grep -q 'time limit' "$dir/quote.json" || fail "a short job has lost a device: $(cat "$dir/quote.json")"
quoted long 1 || fail "the long job counts on a worker that leaves: $(cat "$dir/quote.json")"
grep -q '1 device is left out for a time limit' "$dir/quote.json" || fail "the quote does not say why"
