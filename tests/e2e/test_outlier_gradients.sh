#!/bin/sh
# Under the profile fast/1, gradients cannot be verified. A worker whose gradients are far from the
# others' is reported to the operator and to the job's owner, but is not banned.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

told() { grep "anomaly (shard): key $(key_hex "$1")" "$dir/broker.log"; }

job_write odd 200 4 0
sed -i 's,exact-f32/1,fast/1,' "$dir/odd.json"
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
for name in a b; do worker_start $name; done
worker_start wild --lie "scaled,after=5"
job_submit odd
until_true told wild
job_wait
for name in a b; do
    ! told $name || fail "an honest worker is called odd"
done
job=$(ask status --json | text_field job)
ask explain "$job" | grep -q '^anomaly, .* the others' || fail "the owner is not told: $(ask explain "$job")"
! grep -q banned "$dir/broker.log" || fail "what is only odd cost somebody a key"
say "ok: a worker is odd, and has its key"
