#!/bin/sh
# The promoted PostgreSQL replica lags so far that it has no record of the active broker, so the
# broker cannot repair it from its journal. The broker must restore the ledger from ledger.db before
# it writes anything.
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
pair_open "$1"
pair_start two
is_active two
credit requester 100
replica_lag
credit requester 70
finish TERM two
pair_start one
is_active one
credit requester 20

replica_promote
says one 'lagged far behind'
says one 'the database is an older copy: accounts, bans and trust were brought up to date'
credit requester 5
balance_is requester 195
both_agree requester 195
