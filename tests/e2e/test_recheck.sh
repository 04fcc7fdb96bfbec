#!/bin/sh
# A worker takes part in one job, and is banned for cheating in the next. The first job is then
# marked doubtful, even across a restart, and gives no weights until its buyer keeps them or has the
# suspect steps recomputed (`recheck`).
# shellcheck disable=SC1091,SC2154 # what market.sh sets
. "$(dirname "$0")/market.sh"
market_open "$1"

banned() { grep -q "key $(key_hex liar) is banned" "$dir/broker.log"; }
liar_waits() { [ "$(operate offers --json | wc -l)" -ge 1 ]; }
verify_ends() { # CODE
    code=0
    ask verify "$job" >"$dir/verify.txt" 2>&1 || code=$?
    [ "$code" -eq "$1" ] || fail "verify ended with $code: $(cat "$dir/verify.txt")"
}

job_write first 30 4 0
train_alone first
broker_start --replay-first 1
worker_start house
worker_start liar
until_true liar_waits
job_submit first
first=$job
job_wait
verify_ends 0
finish TERM liar
worker_start liar --lie scaled

job_write second 1000 4 1.0
job_submit second
until_true banned
ask cancel "$job" >/dev/null || fail "the second job was not cancelled"
job=$first
finish TERM broker
broker_start
[ "$(job_text state)" = "done" ] || fail "the job is no longer done"
[ "$(job_number doubtful_steps)" -gt 0 ] || fail "the job is not marked"
verify_ends 7
refuses() { # VERB [OPTIONS]
    code=0
    ask "$@" >"$dir/refused.txt" 2>&1 || code=$?
    [ "$code" -eq 7 ] || fail "$* ended with $code: $(cat "$dir/refused.txt")"
    grep -q 'recheck --keep' "$dir/refused.txt" || fail "$* names no way out"
    [ ! -e "$dir/fetched" ] || fail "$* wrote files"
}
refuses status "$job" --wait
refuses fetch "$job" --out "$dir/fetched"
refuses fetch "$job" --out "$dir/fetched" --half
refuses fetch "$job" --out "$dir/fetched" --step 30
ask status "$job" --json | grep -q '"usable":false' || fail "status calls the weights usable"
ask fetch "$job" --out "$dir/early" --step 0 >/dev/null 2>&1 || fail "weights before the doubt are refused"
! grep -q "These weights are doubtful" "$dir/early/README.md" || fail "weights before the doubt are marked"

ask recheck "$job" --keep >/dev/null || fail "recheck --keep ended with $?"
finish TERM broker
broker_start
verify_ends 7
ask fetch "$job" --out "$dir/fetched" >"$dir/fetch.txt" 2>&1 || fail "fetch ended with $?"
grep -q 'warning: the weights are doubtful' "$dir/fetch.txt" || fail "fetch gave no warning"
grep -q "These weights are doubtful" "$dir"/*/README.md || fail "the model card gives no warning"
[ -s "$dir/fetched/model.safetensors" ] || fail "fetch wrote no weights"

ask status "$job" --wait >"$dir/status.txt" 2>&1 || fail "status --wait ended with $?"
grep -q 'warning: the weights are doubtful' "$dir/status.txt" || fail "status --wait gave no warning"

# Stop the trusted worker, so that the recheck cannot end before `status` has seen it.
finish TERM house
ask recheck "$job" >/dev/null || fail "recheck ended with $?"
ask cancel "$job" --json | grep -q '"was":"done","rechecking":true' || fail "cancel --json hides that it stopped a recheck"
ask recheck "$job" >/dev/null || fail "the second recheck ended with $?"
ask status "$job" --wait --json >"$dir/waited.txt" 2>&1 &
waiter=$!
worker_start house
worker_start w1
ask recheck "$job" --wait >"$dir/recheck.txt" || fail "recheck ended with $?"
wait "$waiter" || fail "status --wait ended with $?"
grep -q '"doubtful_steps":0,"rechecking":false' "$dir/waited.txt" || fail "status did not wait"
ask recheck "$job" 2>&1 | grep -q 'nothing to recheck' || fail "a clean job was rechecked"
ask cancel "$job" | grep -q 'had already ended' || fail "a finished job was cancelled"
ask cancel "$job" --json | grep -q '"was":"done","rechecking":false' || fail "cancel --json does not say that the job had ended"
[ "$(job_number rewinds)" -eq 0 ] || fail "honest results were discarded"
rm -r "$dir/fetched"
same_params "after the recheck"
verify_ends 0
