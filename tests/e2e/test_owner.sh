#!/bin/sh
# Tests the commands with which an owner watches and controls a worker, while it works on a job that
# must still end correctly.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"

own() { # VERB [OPTIONS]: of worker a
    verb=$1
    shift
    "$gradmill" "$verb" --dir "$dir/a" "$@"
}
works='\(computing\|idle\)'
own_says() { own top --json 2>/dev/null | grep -q "$1"; }

market_open "$1"
job_write job 60 2 0
train_alone job
# shellcheck disable=SC2119 # none of the arguments
broker_start
# Start the worker as a user would who was sent the broker's join line. It generates its own key.
start a worker --join "broker $(key_hex broker) at $address (blobs at port $((port + 1)))" --dir "$dir/a" --threads 1
until_true own_says '"slots":\[{'
job_submit job
worker_start house
until_true own_says '"accepted":[1-9]'

# `top` fits the terminal's width, and prints plain text into a pipe.
for columns in 80 120; do
    COLUMNS=$columns own top >"$dir/top.txt" || fail "top ended with $?"
    for part in '^worker  [0-9a-f]\{64\}$' "^state   $works" '^work    [0-9]* task' '^slot 0  cpu'; do
        grep -q "$part" "$dir/top.txt" || fail "no $part in: $(cat "$dir/top.txt")"
    done
    ! grep -q '^earned' "$dir/top.txt" || fail "top shows earnings at a free broker"
    [ -z "$(awk -v columns=$columns 'length >= columns' "$dir/top.txt")" ] || fail "wider than $columns"
    [ -z "$(LC_ALL=C tr -d '\n -~' <"$dir/top.txt")" ] || fail "top writes more than plain text"
done
own status --worker | grep -q "^state   $works" || fail "status --worker says something else"
[ "$(stat -c %a "$dir/a/control")" = 600 ] || fail "others may steer the worker"

# A paused worker computes nothing, though verdicts on its earlier results may still arrive.
own pause | grep -q '^state   waiting: paused by its owner' || fail "pause does not say so"
own_says '"state":"waiting"' || fail "it was not paused"
own resume | grep -q "^state   $works" || fail "resume does not say so"
own pause --for 1s >"$dir/pause.txt"
until_true own_says "\"state\":\"$works"

# SIGUSR1 suspends the worker, and SIGCONT resumes it.
kill -USR1 "$(pid_of a)"
until_true own_says '"state":"suspended"'
kill -CONT "$(pid_of a)"
until_true own_says "\"state\":\"$works"

own finish | grep -q '^state   finishing' || fail "finish does not say so"
code=0
wait "$(pid_of a)" || code=$?
rm "$dir/a.pid"
[ "$code" -eq 0 ] || fail "it finished with $code"
own top 2>"$dir/gone.txt" && fail "who answers?"
grep -q 'no worker runs in this folder' "$dir/gone.txt" || fail "$(cat "$dir/gone.txt")"
job_wait
same_params "a job with a worker that was paused"

# `top` shows that the broker is unreachable, even in the middle of a segment of steps.
finish TERM house
finish TERM broker
broker_start --segments always
worker_start house --no-segments
worker_start a
job_write long 100000 2 0
job_submit long
until_true own_says '"segment_steps":[1-9]'
finish KILL broker
until_true own_says '"segment_steps":[1-9][0-9]*,"why":"[^"]*cannot connect'
