#!/bin/sh
# `up --ssh` runs a permanent pool. It must remember its hosts, wait for one that is offline, and
# admit only their keys.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 40 2 0
train_alone job
for name in box1 box2; do
    host_make $name
    host_own $name
    host_boot $name
done

up() {
    [ ! -e up.pid ] || finish TERM up
    rm -f up.log
    start up up "$@"
    until_true up_says 'gradmill submit'
}
up_says() {
    runs up || fail "up has ended without saying: $1"
    grep -q -e "$1" up.log
}
vouched_count() { $inside "$gradmill" members --json | grep -c '"vouched":true'; }
members_count() { $inside "$gradmill" members --json | grep -c ssh-hosts; }

up --ssh box1 --ssh box2 --segments always
until_true up_says 'box1 has arrived'
until_true up_says 'box2 has arrived'
laptop submit job.json --out model
[ "$code" = 0 ] || fail "the job has ended with $code"
cmp alone-job/model.safetensors model/model.safetensors || fail "the pool gives other weights"
! grep -r invitation box1/.cache/gradmill/ssh/*/log box1/.cache/gradmill/ssh/*/worker/worker.json || fail "a host is invited"
! tr '\0' ' ' <"/proc/$(worker_pid box1)/cmdline" | grep invitation || fail "a host is invited"

kill -KILL "$(worker_pid box2)"
until_true up_says 'box2: its worker has ended.*trying again'
until_true has_worker box2

finish TERM up
[ "$code" = 0 ] || fail "up has ended with $code"
until_true is_clean box1
until_true is_clean box2

host_halt box2
up
until_true up_says 'box1 has arrived'
until_true up_says 'box2: cannot log in.*trying again'
host_boot box2
until_true up_says 'box2 has arrived'
[ "$(members_count)" = 2 ] || fail "two hosts have $(members_count) keys"

[ "$(vouched_count)" = 0 ] || fail "a host is vouched for unasked"

up --ssh box2 --vouch
[ "$(members_count)" = 1 ] || fail "a host that was dropped is still a member"
until_true up_says 'box2 has arrived'
ends 0 'vouched' submit job.json --set name=alone --out vouched
cmp alone-job/model.safetensors vouched/model.safetensors || fail "one vouched host gives other weights"
up --ssh box1 --ssh box2
up_says 'box2: you have vouched for it before' || fail "the pool forgets whom it vouches for"
[ "$(vouched_count)" = 1 ] || fail "--vouch has passed to a later host"
finish TERM up
until_true is_clean box2
