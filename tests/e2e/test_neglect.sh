#!/bin/sh
# Tests what can happen to unattended machines: a deleted cache, a cloned key and a lost broker. The
# job must give the weights of local training, and the machine's owner and the operator must see
# what is wrong.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
job_write job 40 2 0
train_alone job
page=127.0.0.1:$(port_from $((port + 2)))
health_has() { curl -s -w '%{http_code}' "$1/healthz" | tr '\n' ' ' | grep -q -e "$2"; }
top_has() { "$gradmill" top --dir "$dir/$1" --json | grep -q -e "$2"; }
operator_sees() { operate status --json | grep -q -e "$1"; }

# shellcheck disable=SC2119 # it needs no options
broker_start
worker_start house --http "$page"
job_submit job
job_wait
operator_sees '"version":"[0-9.]*+[0-9a-z]*"' || fail "the operator's list has no version"

rm -rf "$dir/house/blobs"
until_true grep -q 'the cache was deleted' "$dir/house.log"
job_submit job
job_wait
same_params "a deleted cache"

rm -rf "$dir/house/blobs"
until touch "$dir/house/blobs" && [ -f "$dir/house/blobs" ]; do rm -rf "$dir/house/blobs"; done
until_true health_has "$page" 'failure: .*blobs.*503'
until_true top_has house '"trouble":"[^"]*blobs'
until_true operator_sees '"trouble":"[^"]*blobs'
rm "$dir/house/blobs"
until_true health_has "$page" '^ok 200'
say "ok: a cache that cannot be made is reported until it can"

cp "$dir/house.key" "$dir/clone.key"
worker_start clone
one_has_moved() { top_has clone '"trouble":"[^"]*key' || top_has house '"trouble":"[^"]*key'; }
until_true one_has_moved
until_true operator_sees '"trouble":"[^"]*key'
job_write job 300 2 0
rm -rf "$dir/alone-job" "$dir/fetched"
train_alone job
job_submit job
job_wait
same_params "a cloned key"
has_tokens clone verdict || fail "the clone got no work"
[ "$(job_number reissued)" -eq 0 ] || fail "the clones have voided each other's leases"

finish KILL broker
until_true health_has "$page" '^ok warning: .*cannot connect.*200'
say "ok: a lost broker is a warning"

worker_start rented --exit-when-idle 3s
finish 0 rented
[ "$code" -eq 6 ] || fail "a worker that never reached its broker exits with $code"
grep -q 'no task within --exit-when-idle: .*cannot connect' "$dir/rented.log" || fail "it does not say why"
