#!/bin/sh
# The PostgreSQL primary is restarted while its replica stays up. Then it dies during a job, and the
# replica is promoted although it lacks a deposit and many steps. The active broker must stay
# active, and lose nothing.
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
pair_open "$1"
mode_choose "${2:-}"
key_make saver
steps=$((60 * pace * stretch))
job_write shared $steps 2 0.2 $((144 / pace))
train_alone shared

pair_start one
is_active one
credit requester 1000
postgres_stop
says one 'postgres: '
postgres_start "$dir"
saver_credited() { operate credit "$dir/saver.key.pub" 100 --json >/dev/null 2>&1; }
until_true saver_credited
say "ok: after a restart of the primary the broker writes again"

pair_start two
says two 'standby: '
for name in house a b; do
    worker_start $name
done
job=$(ask submit "$dir/shared.json" --budget 900 --json | text_field job)
until_true job_at 3
workers_tell pause house a b
replica_lag
credit saver 70
at=$(job_number step)
mode_stretch $((at + 10)) $steps
workers_tell resume house a b
until_true job_at $((at + 10))
mode_stretch "$at" $steps

# Suspend the active broker, so that the standby broker finds the promoted replica first.
kill -STOP "$(pid_of one)"
replica_promote
says two 'awaited after a failover\|"event":"ready"'
kill -CONT "$(pid_of one)"
says one 'the database had lost the last [0-9]* transactions.*nothing is lost'
credit saver 5
balance_is saver 175
job_wait
same_params "a failover to a replica that lagged"
mode_check "$at" a b
! grep -q '"event":"ready"' "$dir/two.log" || fail "the standby took the place of a healthy broker"
! grep 'no such row\|disk or quota' "$dir/one.log" || fail "the broker names a wrong cause"
both_agree saver 175
