#!/bin/sh
# When two workers compute every replica of a DiLoCo job, no kind of cheater can change the weights
# or keep any pay. If the broker checks nothing, the buyer finds the forged replica by recomputing
# the job.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=auto

banned() { grep -q "key $(key_hex "$1") is banned" "$dir/broker.log"; }
# Succeeds once the worker has exited, or its first replica has ended in any way.
has_run() { ! runs "$1" || grep -Eq ': ran [0-9]|the broker says|the lease is over|: left' "$dir/$1.log"; }

diloco_write once 18 2 6
sed 's/"replicate": 0.01/"replicate": 1/; s/"validation": 0.1/"validation": 0/' "$dir/once.json" >"$dir/job.json"
train_alone job

for lie in steps update gradient poison moments state withhold leave; do
    rm -rf "$dir/broker" "$dir/fetched"
    broker_start --price 1000000
    worker_start house --no-segments
    operate credit "$dir/requester.key.pub" 100 >/dev/null 2>&1 || fail "no credits came in"
    worker_start "$lie" --lie "$lie"
    job=$(ask submit "$dir/job.json" --budget 100 --json 2>"$dir/submit.log" | text_field job)
    worker_start a # The job begins once it has two keys, which each get a replica.
    until_true has_run "$lie"
    worker_start b
    case $lie in
    steps | moments | state | withhold | leave) ;; # these leave no proof
    *) until_true banned "$lie" ;;
    esac
    finish KILL "$lie" # one that has not heard of its ban would join the next broker
    job_wait
    same_params "--lie $lie"
    [ "$(account_of "$lie" free)$(account_of "$lie" held)" = 00 ] || fail "--lie $lie was paid"
    if banned a || banned b; then fail "an honest key was banned"; fi
    for name in a b house broker; do finish KILL $name; done
done

rm -rf "$dir/broker"
broker_start --audit-samples 0
worker_start house --no-segments
worker_start forger --lie gradient
job_submit once
job_wait
code=0
ask verify "$job" --replay 2 >"$dir/verify.log" 2>&1 || code=$?
[ "$code" -eq 7 ] || fail "verify --replay of forged replicas ended with $code"
grep -q "^WRONG  *round 3, replica [12]: differs .*$(key_hex forger)" "$dir/verify.log" || fail "verify names no forger"
