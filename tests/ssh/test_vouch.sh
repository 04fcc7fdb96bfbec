#!/bin/sh
# No SSH host decides the weights alone unless the user vouches for it. One host is refused or asked
# about before the login, two are twins, and a run that loses one of them goes on with --vouch.
command -v script >/dev/null || exit 77
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 12 2 0
train_alone job
job_write long 1000000 1 0 2
for name in one two; do
    host_make $name
    host_own $name
    host_boot $name
done

# answered KEYS: runs train on a terminal, and types the keys at its question.
answered() {
    : >last.log
    code=0
    { until_true grep -q 'y/N' last.log && printf '%b' "$1" && until_true test -e ended; } |
        { $inside script -qefc "exec $gradmill train job.json --ssh one --out model" last.log >/dev/null; echo $? >ended; }
    code=$(cat ended)
    rm ended
}
is_past() { is_saying '"step":' && [ "$(grep '"step":' said.log | number_field step)" -gt "$1" ]; }
stopped() { # OPTIONS
    before=$(step_count step)
    start said train long.json --out long --json "$@"
    until_true is_past $((${before:-0} + 100))
}
interrupt() {
    kill -INT "$(pid_of said)"
    said_wait
    [ "$code" = 9 ] || fail "Ctrl-C has ended it with $code"
}
step_count() { $inside "$gradmill" status long --json 2>/dev/null | number_field "$1"; }
has_only_confirmed() {
    newest=$(find long -name 'checkpoint-*' | sed 's/.*-//' | sort -n | tail -n 1)
    say "$(step_count step) steps, $(step_count confirmed_steps) confirmed, $newest delivered"
    [ "$newest" -le "$(step_count confirmed_steps)" ] || fail "unconfirmed weights were written"
}

# ---- one host ----
remedies='add --vouch.*second --ssh.*verify.replicate=0'
ends 2 "$remedies" train job.json --ssh one --out model
ends 2 "$remedies" train job.json --ssh one --dry-run
ends 2 "$remedies" train job.json --ssh one --out model --set verify.replicate=1
ends 2 "$remedies" train job.json --ssh one --out model --sweep verify.replicate=0,1
ends 2 'needs the hosts of --ssh' train job.json --vouch --out model
answered '\n'
[ "$code" = 2 ] || fail "an empty answer has ended it with $code"
says "$remedies"
answered '\003'
[ "$code" = 9 ] || fail "Ctrl-C at the question has ended it with $code"
if [ -e model ] || [ -e model.private ] || grep -q Accepted one.log; then fail "a refused run has logged in, or left a folder"; fi
answered 'y\n'
has_trained model job
says vouched

# ---- two hosts ----
laptop train job.json --ssh one --ssh two --out twins
has_trained twins job
! grep 'vouched\|only audited\|one untrusted key' last.log || fail "two hosts were no twins"

# A host that takes no segments confirms nothing, so Ctrl-C has nothing to deliver.
host_own two --no-segments
start said train long.json --ssh one --ssh two --out long --json
until_true is_saying '"step":0'
interrupt
says 'no weights are written'
[ -z "$(find long -name model.safetensors)" ] || fail "unconfirmed weights were written"
host_own two

# Ctrl-C delivers what both hosts have computed.
stopped --ssh one --ssh two
interrupt
has_only_confirmed
[ "$newest" -gt 0 ] || fail "two hosts that were stopped have delivered nothing"

# The twin vanishes in mid-segment, so what the other host uploads is not confirmed. The hosts may just
# have swapped their roles, so that the leader vanishes and nothing is withheld. Then it is tried again.
leads() { grep -q 'worker: ran ' "$1"/.cache/gradmill/ssh/*/log; }
for attempt in 1 2 3 4; do
    [ "$attempt" = 1 ] || host_boot "$lost"
    stopped --ssh one --ssh two
    until_true eval 'leads one || leads two'
    lost=two kept=one
    leads one || lost=one kept=two
    host_halt $lost
    until_true is_saying "$kept: no other host answers.*--vouch"
    interrupt
    withheld=$(step_count withheld_steps)
    [ "${withheld:-0}" -eq 0 ] || break
    has_only_confirmed
done
[ "$withheld" -gt 0 ] || fail "no step is withheld"
says "lack the last $withheld steps, which no second host has confirmed"
has_only_confirmed
ends 2 'add --vouch.*the job is kept' train long.json --ssh "$kept" --out long
[ "$(step_count withheld_steps)" = "$withheld" ] || fail "a refusal has changed the run"

stopped --ssh "$kept" --resume --vouch
interrupt
host_boot "$lost"
ends 2 'add --vouch' train long.json --ssh "$lost" --out long
stopped --ssh "$kept"
interrupt
says "$kept: you have vouched for it before"
step=$(step_count step)
"$gradmill" train long.json --set "train.steps=$step" --out alone-long >/dev/null 2>&1
cmp alone-long/model.safetensors "long/checkpoint-$step/model.safetensors" || fail "the vouched host has not delivered step $step"
