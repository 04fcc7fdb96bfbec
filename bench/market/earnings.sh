#!/bin/sh
# Compares what `gradmill price` predicts with what a worker then earns.
# usage: earnings.sh GRADMILL [SECONDS]
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../../tests/e2e/market.sh"

seconds=${2:-20}
price() { "$gradmill" price --join "broker $(key_hex broker) at $address" --threads 1; }
net() { "$gradmill" account --dir "$dir/$1" --json | sed -n 1p | text_field net; }
has_earned() { [ -f "$dir/$1/worker.json" ] && [ "$(net "$1")" != 0 ]; }

market_open "$1"
job_write job 5000 8 0 512
sed -i 's/"n_embd": 16/"n_embd": 128/; s/"n_layer": 1/"n_layer": 2/' "$dir/config.json"
broker_start --price 1000 --fee 1.5% --currency euros --segments never
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1
say "-- at an empty broker"
price
worker_start house
worker_start first
ask submit "$dir/job.json" --budget 500 >/dev/null 2>&1 || fail "no job"
until_true has_earned first
sleep "$seconds"
finish TERM first
say "-- after another worker has worked"
price
worker_start second
until_true has_earned second
before=$(net second)
sleep "$seconds"
say "-- earned per hour, after the fee"
awk -v a="$before" -v b="$(net second)" -v s="$seconds" 'BEGIN { print (b - a) * 3600 / s }'
"$gradmill" top --dir "$dir/second" | grep "^slot"
say "-- while it works"
price
