#!/bin/sh
# Workers and a buyer are given only the first broker's address, and learn the standby's from it.
# They must fail over when the first is killed, and back again when the second hangs for good with
# its connections open.
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
pair_open "$1"
job_write early 2 1 0
job_write late 60 2 0.2 128
train_alone late
pair_start one
is_active one
pair_start two
says two 'standby: '
credit requester 1000

address=$first
worker_start house
worker_start a
# Wait for worker `a` to connect and learn of the standby, since the trusted worker could finish the
# first job alone before that.
all_known() { [ "$(ask offers --json | grep -c '"device":"[^"]')" -ge 1 ]; }
until_true all_known
ask submit "$dir/early.json" --budget 10 --wait --json >/dev/null || fail "the first job did not end well"
# Suspend the workers while they are idle, so that they reach the standby before they need a blob.
kill -STOP "$(pid_of house)" "$(pid_of a)"
start buyer submit "$dir/late.json" --budget 900 --wait --json --broker "$first" \
    --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
says buyer '"step"'
job=$(text_field job <"$dir/buyer.log")
finish KILL one
is_active two
kill -CONT "$(pid_of house)" "$(pid_of a)"
address=$second
until_true job_at 5
says two 'Z warn .*this standby takes over'
! grep -q "$first: connected" "$dir/buyer.log" || fail "the buyer names the dead broker"
until_true all_known
say "ok: the workers get their blobs from the standby"

pair_start one
says one 'standby: '
kill -STOP "$(pid_of two)"
is_active one
address=$first
job_wait
wait "$(pid_of buyer)" || fail "the buyer ended with $?"
rm "$dir/buyer.pid"
same_params "two failovers"
say "ok: workers and buyer left a frozen broker"
