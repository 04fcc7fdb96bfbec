#!/bin/sh
# A ledger command that is repeated with the same --id is booked only once, even after the broker is
# restored from a backup.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

told() { grep -q "$1" "$dir/told.txt" || fail "\"$1\" was not said, but: $(cat "$dir/told.txt")"; }
has() { [ "$(account_of requester free)" = "$1" ] || fail "$(account_of requester free) credits, not $1"; }
credit() { operate credit "$dir/requester.key.pub" "$@" >"$dir/out.txt" 2>"$dir/told.txt"; }

job_write paid 6 2 0.2
broker_start --price 1 --log "$dir/log"
credit 250 --note "invoice 17" || fail "no credit"
id=$(sed -n 's/.*request id //p' "$dir/told.txt")
grep -q warning "$dir/told.txt" && fail "a warning of the first entry"
"$gradmill" broker backup "$dir/broker" "$dir/backup" --log "$dir/log" >/dev/null || fail "no backup"
credit 250 --note "invoice 17" --id "$id" || fail "a repetition was refused"
told "booked before"
has 250
GRADMILL_ID=$id credit 250 --note "invoice 17" || fail "no second credit"
told "warning: .*same note and amount"
has 500
credit 250 --note "invoice 18" --id "$id" && fail "an id was taken with another note"
told "other arguments"
credit 1 --id "" && fail "an empty id was taken"
for _ in 1 2; do
    operate debit "$dir/requester.key.pub" 100 --id refund >/dev/null || fail "no debit"
done
has 400

finish TERM broker
rm -r "$dir/broker"
"$gradmill" broker restore "$dir/backup" "$dir/broker" --log "$dir/log" >/dev/null || fail "no restore"
broker_start --price 1 --log "$dir/log"
operate debit "$dir/requester.key.pub" 100 --id refund >/dev/null || fail "no debit after the restore"
has 400

for _ in 1 2; do
    ask submit "$dir/paid.json" --budget 10 --id refund --json | text_field job >>"$dir/jobs.txt"
    job=$(head -n 1 "$dir/jobs.txt")
    ask budget "$job" 5 --id more >/dev/null || fail "no budget"
done
[ "$(grep -c "^$job\$" "$dir/jobs.txt")" -eq 2 ] || fail "two jobs: $(cat "$dir/jobs.txt")"
has 385
ask submit "$dir/paid.json" --budget 11 --id refund 2>"$dir/told.txt" && fail "another budget was taken"
told "other arguments"
ask cancel "$job" >/dev/null || fail "not cancelled"
ask budget "$job" 5 --id more >/dev/null || fail "a repetition was refused after the job's end"
has 400
say "ok: every id booked once"

finish TERM broker
rm -r "$dir/broker"
"$gradmill" broker restore "$dir/backup" "$dir/broker" --log "$dir/log" >/dev/null || fail "no second restore"
broker_start --price 1 --log "$dir/log"
ask status "$job" 2>"$dir/told.txt" && fail "the backup has the job"
told "this job was lost"
for verb in "priority $job 1" "explain $job" "verify $job"; do
    # shellcheck disable=SC2086
    ask $verb --json >"$dir/out.txt" 2>"$dir/told.txt" && fail "$verb finds the job"
    told "this job was lost"
    [ ! -s "$dir/out.txt" ] || fail "$verb printed $(cat "$dir/out.txt")"
done
has 400
say "ok: the owner of a lost job is told"
