#!/bin/sh
# Workers that cheat in segments of steps must earn nothing, and an honest worker must then finish
# the job with the weights of local training. Each cheater has a new key, so all of its steps are
# audited.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"

# Succeeds once the worker has exited, or its first segment has ended in any way.
found_out() { ! runs "$1" || grep -Eq 'the broker says|the lease is over|rejected|: left' "$dir/$1.log"; }

job_write job 24 2 0
train_alone job
broker_start --segments always --price 1000000
worker_start house --no-segments
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits came in"

for lie in steps update state withhold leave; do
    rm -rf "$dir/fetched"
    worker_start "$lie" --lie "$lie"
    job=$(ask submit "$dir/job.json" --budget 100 --json 2>/dev/null | text_field job)
    until_true found_out "$lie"
    finish KILL "$lie"
    worker_start honest
    job_wait
    same_params "--lie $lie"
    finish TERM honest
    [ "$(account_of "$lie" earned)" = 0 ] || fail "--lie $lie has earned $(account_of "$lie" earned)"
done
[ "$(account_of honest earned)" != 0 ] || fail "the honest worker has earned nothing"

# Random audits hardly ever hit a single wrong element. A second worker that repeats the steps finds
# it, and the dispute proves who cheated.
sed 's/"replicate": 0.01/"replicate": 1/' "$dir/job.json" >"$dir/twice.json"
rm -rf "$dir/fetched"
worker_start gradient --lie gradient
job=$(ask submit "$dir/twice.json" --budget 100 --json 2>/dev/null | text_field job)
worker_start honest
until_true grep -q "key $(key_hex gradient) is banned" "$dir/broker.log"
worker_start second
job_wait
same_params "--lie gradient"
[ "$(account_of gradient free)$(account_of gradient held)" = 00 ] || fail "--lie gradient was paid"
! grep -E "key ($(key_hex honest)|$(key_hex second)) is banned" "$dir/broker.log" || fail "an honest key was banned"
