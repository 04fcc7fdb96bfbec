#!/bin/sh
# The active broker dies together with the PostgreSQL primary, and the standby continues from a
# replica that lacks a credit and a debit. When the first broker is active again, it must post each
# of them once, and archive the history that was lost.
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
pair_open "$1"
pair_start one
is_active one
pair_start two
says two 'standby: '
credit requester 100
replica_lag
credit requester 70
operate debit "$dir/requester.key.pub" 8 --json >/dev/null || fail "the debit was refused"

# Wait until the transparency log has signed all entries, which means that they are in ledger.db
# too.
places=$(server_ask "$postgres_port" 'SELECT count(*) FROM gradmill_entry WHERE kind = 64')
is_published() { [ "$(sed -n 2p "$dir/one-log/public/checkpoint")" -ge "$places" ]; }
until_true is_published
finish KILL one
replica_promote
is_active two
credit requester 3
balance_is requester 103
finish TERM two
cp -r "$dir/one-log" "$dir/forked-log"

pair_start one
is_active one
balance_is requester 165
grep -q "the last credits are only in that broker's ledger.db" "$dir/two.log" || fail "the standby gave no warning"
says one "a credit of 70[.0]* for key $(key_hex requester), is in the ledger again"
says one 'a debit of 8[.0]* for key .*, is in the ledger again'
says one 'the old ledger.db and transparency log are kept in'
log_holds "one-log/fork-$((places - 2))"
finish TERM one
say "ok: the lost credit and debit are back"

# Restore the forked log, as if the broker had crashed before it archived the old files.
rm -r "$dir/one-log"
mv "$dir/forked-log" "$dir/one-log"
both_agree requester 165
