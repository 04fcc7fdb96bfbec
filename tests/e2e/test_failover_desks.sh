#!/bin/sh
# Credits move between two partitions ("desks") while the PostgreSQL replica lags, and again after
# its promotion. None may be lost or duplicated.
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
pair_open "$1"
pair_start one --desks 2
is_active one
pair_start two --desks 2
is_active two
says one 'a broker serves partition 2'
says two 'a broker serves partition 1'

# Debits at the second partition, which must fetch the credits from the first, and refuses while it
# has no contact with it.
is_debited() { (address=$second && operate debit "$dir/requester.key.pub" "$1" --json >"$dir/debit.log" 2>&1); }

address=$first
credit requester 100
replica_lag
credit requester 70
until_true is_debited 30
replica_promote
credit requester 5
until_true is_debited 10
balance_is requester 135
says one 'nothing is lost'
says two 'nothing is lost'

for name in one two; do
    finish TERM $name
done
for name in one two; do
    pair_start $name --desks 2
    is_active "$name"
done
balance_is requester 135
say "ok: both desks have all their credits"
