#!/bin/sh
# Tests jobs whose steps a second worker repeats (a "twin"), with real workers: what the buyer is
# told about verification by one key or two, disputes between them, and claims that a step gave NaN.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"

submit() { # FILE [OPTIONS]
    file=$1
    shift
    rm -rf "$dir/fetched"
    job=$(ask submit "$dir/$file.json" --budget 100 --json "$@" 2>/dev/null | text_field job)
    [ -n "$job" ] || fail "$file was not submitted"
}

verify_begins() { # CODE TEXT
    code=0
    ask verify "$job" >"$dir/verify.log" 2>&1 || code=$?
    echo "$code $(head -n 1 "$dir/verify.log")" | grep -q "^$1 .*$2" || fail "verify ended with $code: $(cat "$dir/verify.log")"
}

quote_says() { # TEXT [OPTIONS]
    said=$1
    shift
    ask submit "$dir/twins.json" --dry-run "$@" 2>/dev/null | tr '\n' ' ' | grep -q "$said"
}

disputes_are() { [ "$(job_number disputes)" = "$1" ]; }

job_write job 24 2 0
sed -i 's/"replicate": 0.01/"replicate": 0/' "$dir/job.json"
sed 's/, "replicate": 0//' "$dir/job.json" >"$dir/twins.json"
train_alone job
broker_start --segments always --price 1000000 --log "$dir/log"
worker_start house --no-segments
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits came in"
[ "$(stat -c %a "$dir/log/ledger.db")" = 600 ] || fail "others can read the ledger's copy"

submit job
until_true job_says 'waits for a worker'
worker_leave house # until the broker has noticed, it would let the trusted worker decide
worker_start nan --lie diverged
code=0
ask status "$job" --wait >"$dir/wait.log" 2>&1 || code=$?
[ "$code $(job_text state)" = "8 running" ] || fail "a new key's NaN gave $code and $(job_text state)"
finish TERM nan
worker_start a
job_wait
worker_start house --no-segments
same_params "a job that a claim of NaN had paused"
verify_begins 0 ' Only one untrusted key signed all 24 steps'
grep -q 'can install any weights' "$dir/fetched/README.md" || fail "the model card does not warn"
grep -q 'unless these were forged' "$dir/fetched/README.md" || fail "the model card promises the hash of train"

ask submit "$dir/job.json" --dry-run | grep -c '^one key .*(this job)$\|^two keys [0-9]' | grep -qx 2 || fail "the quote lacks a choice"
until_true quote_says 'would wait for a second one'
worker_start b
job=$(ask submit "$dir/twins.json" --budget 100 --json 2>"$dir/submit.log" | text_field job)
rm -rf "$dir/fetched"
grep -q 'twins compute every step under two keys' "$dir/submit.log" || fail "twins: $(cat "$dir/submit.log")"
job_wait
same_params twins
verify_begins 0 ' Two keys signed the same result for all 24 steps'
grep -q 'A trusted worker may stand in for it' "$dir/verify.log" || fail "second runs: $(cat "$dir/verify.log")"
ask verify "$job" --replay 2 >/dev/null 2>&1 || fail "verify --replay of twins ended with $?"
grep -qh 'replayed .* 0 audits, 0 B of evidence' "$dir/a.log" "$dir/b.log" || fail "no twin ran without audits"
quote_says 'Only one connected owner' --workers "$dir/a.key.pub" || fail "the quote ignores --workers"
quote_says '2 suitable devices' --workers "$dir/a.key.pub" --second "$dir/b.key.pub" || fail "the quote ignores --second"
worker_leave b

key_make own
ask submit "$dir/twins.json" --second "$dir/own.key" 2>&1 | grep -q "neither a public key's file" || fail "--second takes a secret key"
earned=$(account_of a earned)
submit twins --second "$dir/own.key.pub"
until_true job_says 'all steps are computed.*is not connected'
[ "$(account_of a earned)" != "$earned" ] || fail "the named key's absence delays the pay"
worker_start own
job_wait
[ "$(job_text second_key) $(job_number single_steps)" = "named 0" ] || fail "the named key did not run every step"
worker_leave own
submit twins --second "$dir/own.key.pub"
until_true job_says 'all steps are computed.*is not connected'
ask cancel "$job" >"$dir/cancel.log" 2>&1
grep -q "confirmed the last 24 of the job's 24 steps, so they are withheld" "$dir/cancel.log" || fail "cancel does not warn: $(cat "$dir/cancel.log")"
! ask fetch "$job" --out "$dir/withheld" 2>/dev/null || fail "a cancelled job gives weights that nobody has confirmed"
worker_leave a
submit twins --second "$dir/own.key.pub"
until_true job_says 'waits for a worker'
ask fetch "$job" --state --out "$dir/way" >/dev/null 2>&1 || fail "the job cannot be moved"
ask cancel "$job" >/dev/null 2>&1
! ask submit --state "$dir/way" --dry-run >"$dir/moved.txt" 2>&1 || fail "a move drops --second"
grep -q 'had a named second key' "$dir/moved.txt" || fail "the move is refused with $(cat "$dir/moved.txt")"
say "ok: a named second key"

# The cheating worker is offline when its twin's result differs, and the buyer cancels the job. The
# dispute must wait for the cheater, even across a restart of the broker.
is_banned() { grep -q "key $(key_hex forger) is banned" "$dir/broker.log"; }
has_forged() { is_banned || { ! runs forger && job_says 'in dispute\|disputes are open'; }; }
while :; do
    worker_start forger --lie gradient,last=0
    worker_start b
    submit twins
    until_true has_forged
    # Now and then an audit finds the one wrong element, or the forger is the twin.
    is_banned || ! grep -q "first key $(key_hex forger | cut -c 1-16)" "$dir/broker.log" || break
    ask cancel "$job" >/dev/null 2>&1
    worker_leave forger b
    rm -rf "$dir"/forger* "$dir"/b "$dir"/b.key* "$dir"/broker/fraud/*
done
ask cancel "$job" >/dev/null 2>&1 || fail "the job was not cancelled"
until_true job_over
finish KILL broker
broker_start --segments always --price 1000000 --log "$dir/log"
ask verify "$job" >"$dir/verify.log" 2>&1
grep -q 'disputes* [a-z]* open' "$dir/verify.log" || fail "verify does not name the dispute: $(cat "$dir/verify.log")"
[ "$(operate account "$dir/forger.key.pub" --each | grep -c ' pay ')" -lt "$(grep -c ': ran ' "$dir/forger.log")" ] ||
    fail "cancelling has paid the forger"
operate account "$dir/forger.key.pub" | grep -q 'held .* in [0-9]* dispute.* answer by 20' || fail "account does not show the held pay"
earned=$(account_of b earned)
worker_start forger --lie gradient
until_true is_banned
until_true disputes_are 0
[ "$(account_of b earned)" != "$earned" ] || fail "the winner of the dispute was not paid"
for proof in "$dir"/broker/fraud/*.fraud; do
    "$gradmill" verify "$proof" >/dev/null || fail "the dispute left no fraud proof"
done
say "ok: a dispute outlives its job"
