#!/bin/sh
# Tests a worker that may run only while nobody types. A keystroke suspends it in the middle of a
# task, which it keeps and later resumes. The test has a private set of terminals, so that real
# keystrokes do not count.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
terminals_own "$0" "$@"

said() { grep -q "$2" "$dir/$1.log"; }
stopped() { [ "$(grep -c 'somebody is at' "$dir/a.log")" -ge "$1" ]; }
# Every poll types a key, so it does not matter how long the worker takes to start.
noticed() { echo key >&9 && stopped 1; }
# Succeeds if no thread of the process is running or runnable.
asleep() { ! cat "/proc/$(pid_of "$1")"/task/*/stat 2>/dev/null | grep -q ') R '; }
resumed() { [ "$(grep -c 'works again' "$dir/a.log")" -ge "$1" ]; }

market_open "$1"
job_write job 2 4 0 1600
sed 's/"n_embd": 16, "n_layer": 1/"n_embd": 64, "n_layer": 2/' "$dir/config.json" >"$dir/large.json"
mv "$dir/large.json" "$dir/config.json" # so that a task takes a second or more
train_alone job
typist_start
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start a --idle 1s
until_true noticed
until_true said a 'works again'
job_submit job
worker_start house
until_true holds_lease a
echo key >&9
until_true stopped 2
# The worker must go to sleep in the middle of its task, before the idle time has passed and before
# it has a result.
tokens_count a attestation
before=$kept
until_true asleep a
tokens_count a attestation
[ "$kept" -eq "$before" ] || fail "it computes while somebody types"
until_true resumed 2
job_wait
same_params "a job beside somebody who types"
grep -q ' suspended' "$dir/a.log" && fail "the task was given back"
exec 9>&-
