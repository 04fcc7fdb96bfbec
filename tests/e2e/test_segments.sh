#!/bin/sh
# An untrusted worker runs a job in segments of consecutive steps. During one segment it is
# suspended. During another it is paused, the broker is killed, and the worker is told to exit.
# During a third it is killed. Only that last kill may lose steps, and the weights must match those
# of local training.
# shellcheck disable=SC1091,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"

segment_steps() { "$gradmill" top --dir "$dir/a" --json 2>/dev/null | number_field segment_steps; }

# Succeeds once the worker is more than four steps into a segment. A new key's first segments have
# at most four.
in_segment() {
    steps=$(segment_steps)
    [ "${steps:-0}" -gt 4 ] || { ! job_over || fail "the job was over too early"; return 1; }
}

segments_run() { grep -c ': ran [0-9]* step' "$dir/a.log"; }

ran_more() { [ "$(segments_run)" -gt "$before" ]; }

job_write job "$(trials 1500 1500 400)" "$(trials 4 4 2)" 0
train_alone job
broker_start --segments always
worker_start house --no-segments
worker_start a
job_submit job

until_true in_segment
before=$(segments_run)
signal_taken a USR1
until_true ran_more
signal_taken a CONT
say "ok: a suspended worker attests the steps that it has run"

until_true in_segment
"$gradmill" pause --dir "$dir/a" >/dev/null || fail "the worker was not paused"
finish KILL broker
"$gradmill" resume --dir "$dir/a" >/dev/null || fail "the worker did not resume"
broker_start --segments always
until_true in_segment
finish TERM a
[ "$code" -eq 0 ] || fail "the worker ended with $code"
! grep -E 'the lease is over|the broker says' "$dir/a.log" || fail "a segment was lost"
kept=$(sed -n 's/.*: ran \([0-9]*\) step.*/\1/p' "$dir/a.log" | awk '{ sum += $1 } END { print sum }')
until_true job_at "$kept"
say "ok: all $kept steps count after a restart of the broker and SIGTERM"

worker_start a
until_true in_segment
finish KILL a
worker_start a
job_wait
same_params "segments with interruptions"
[ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"
! grep -E 'was wrong|banned' "$dir/broker.log" || fail "an honest key was accused"

ask verify "$job" --replay 3 >"$dir/verify.log" 2>&1 || fail "verify --replay ended with $?"
tokens_count a attestation
[ "$kept" -lt 100 ] || fail "the worker keeps $kept attestations"
"$gradmill" verify "$dir/a/receipts" >"$dir/receipts.log" 2>&1 || fail "its receipts are not valid"

# A power cut's zeros are no damage, and damage hides only the token that it has struck.
finish TERM a
leases() { "$gradmill" verify "$dir/a/receipts" --json >"$dir/receipts.json" 2>"$dir/receipts.log"; grep -o '"lease"' "$dir/receipts.json" | wc -l; }
whole=$(leases)
for file in "$dir"/a/receipts/*.cborseq; do head -c 5000 /dev/zero >>"$file"; done
{ "$gradmill" verify "$dir/a/receipts" >/dev/null && [ "$(leases)" = "$whole" ]; } || fail "zeros hide the receipts"
for at in 200 0; do
    for file in "$dir"/a/receipts/*.cborseq; do printf '\377\377' | dd of="$file" bs=1 seek=$at conv=notrunc 2>/dev/null; done
    { [ "$(leases)" -ge $((whole - 1)) ] && grep -q 'cborseq: .*all other tokens were checked' "$dir/receipts.log"; } ||
        fail "damage at byte $at hides the receipts, or is not named"
done
