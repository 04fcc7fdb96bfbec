#!/bin/sh
# Tests a members-only broker with real processes: an invitation, a job restricted to certain
# workers, a member's removal, and a restore from a backup that predates the removal.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

# refused CODE WORDS COMMAND...: the command must exit with CODE and print WORDS.
refused() {
    expected=$1 words=$2 got=0
    shift 2
    "$@" >"$dir/refused.txt" 2>&1 || got=$?
    [ "$got" -eq "$expected" ] && grep -q -e "$words" "$dir/refused.txt" && return 0
    fail "$*: exit code $got: $(cat "$dir/refused.txt")"
}

broker_start --closed
job_write job 100000 2 0
refused 7 'members add' ask submit "$dir/job.json"
ask terms >/dev/null || fail "a stranger is not told the price"
operate members add "$dir/requester.key.pub" --name bea --role buyer >/dev/null || fail "no buyer"
line=$(operate invite --role worker --name desk --group lab --json | text_field line)
for name in desk outsider; do key_make $name; done
operate members add "$(key_hex outsider)" --role worker >/dev/null || fail "no second worker"
start desk worker --join "$line" --key "$dir/desk.key" --dir "$dir/desk" --threads 1
worker_start outsider
joined() { operate members | grep -q '^desk .* member  *worker  *lab'; }
until_true joined

vouched() { operate members --json | grep "$(key_hex outsider)" | grep -q "\"vouched\":$1"; }
vouched false || fail "a new member is vouched for"
refused 2 'either --vouch or' operate members set "$(key_hex outsider)" --vouch --no-vouch
refused 2 'go with add and set' operate members ban "$(key_hex outsider)" --vouch
operate members set "$(key_hex outsider)" --vouch | grep -q ' yes ' || fail "the table hides the vouching"
operate members set "$(key_hex outsider)" --weight 2 >/dev/null || fail "no weight"
vouched true || fail "another change has ended the vouching"

refused 2 'knows no "lba"' ask submit "$dir/job.json" --workers lba
refused 2 'a name is missing' ask submit "$dir/job.json" --workers ''
job=$(ask submit "$dir/job.json" --workers lab --json | text_field job)
worker_start house
has_worked() { tokens_count desk attestation && [ "$kept" -ge 4 ]; }
until_true has_worked
tokens_count outsider lease
[ "$kept" -eq 0 ] || fail "a worker outside the group got a lease"

"$gradmill" broker backup "$dir/broker" "$dir/backup" >/dev/null || fail "no backup"
operate members remove desk >/dev/null || fail "no removal"
operate members set "$(key_hex outsider)" --no-vouch >/dev/null || fail "the vouching cannot be taken back"
code=0
wait "$(pid_of desk)" || code=$?
rm "$dir/desk.pid"
if [ "$code" -ne 7 ] || ! grep -q 'has removed this key' "$dir/desk.log"; then
    fail "the removed worker ended with $code"
fi
ask explain "$job" | grep -q 'no admitted worker' || fail "explain does not miss the group"
finish TERM house

ask fetch "$job" --state --out "$dir/moved" >/dev/null || fail "no state"
refused 2 'workers any' ask submit --state "$dir/moved"

# Restore the old backup but keep the ledger's copy in log/, and omit --closed. The member must stay
# removed, and the broker closed.
finish KILL broker
mv "$dir/broker/log" "$dir/log"
rm -r "$dir/broker"
"$gradmill" broker restore "$dir/backup" "$dir/broker" --log "$dir/log" >/dev/null || fail "no restore"
broker_start --log "$dir/log"
refused 7 'older than the removal' \
    "$gradmill" worker --join "$line" --key "$dir/desk.key" --dir "$dir/desk" --threads 1
operate members --all --json | grep -q '"name":"desk","state":"removed"' || fail "desk is back"
vouched false || fail "the restore has brought the vouching back"
grep -q 'this broker is closed' "$dir/broker.log" || fail "the broker has opened"
