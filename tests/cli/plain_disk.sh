#!/bin/sh
# On a file system without folder syncs, locks, links or modes, keys must still be created, and a
# job must end with the same weights, locally and through a broker. Usage: plain_disk.sh GRADMILL
# LIBRARY
set -eu
. tests/cli/lib.sh
job_write job 4
whole=$(params job.json whole)

case $2 in /*) plain=$2 ;; *) plain=$sources/$2 ;; esac
export LD_PRELOAD="$plain"
running=
trap 'kill -KILL $running 2>/dev/null || true; unset LD_PRELOAD; rm -rf "$folder"' EXIT

for name in broker house me; do expect 0 '^public' key new $name.key; done
expect 4 'exists' key new me.key
[ "$(find . -name '*.key*' | wc -l)" = 6 ] || fail "something else is left: $(ls)"
[ "$(params job.json plain)" = "$whole" ] || fail "another result"

: >broker.log
"$gradmill" broker --open --key broker.key --house house.key.pub --listen tcp://127.0.0.1:0 --dir broker >broker.log 2>&1 &
running=$!
until port=$(sed -n 's/^broker .* at tcp:.*:\([0-9]*\)$/\1/p' broker.log | head -n 1) && [ "$port" ]; do
    kill -0 $running 2>/dev/null || { cat broker.log; fail "the broker does not start"; }
done
at="--broker tcp://127.0.0.1:$port --broker-key broker.key.pub"
# shellcheck disable=SC2086 # two options
"$gradmill" worker --key house.key $at --dir house --threads 1 >house.log 2>&1 &
running="$running $!"
# shellcheck disable=SC2086
expect 0 '' submit job.json --workers any --wait --json --key me.key $at
job=$(json job said.txt)
# shellcheck disable=SC2086
expect 0 "$whole" fetch "$job" --out fetched --json --key me.key $at
grep -q 'house: this file system has no locks' house.log || { cat house.log; fail "nothing is said of locks"; }

# An output folder that cannot take files is reported before any training.
export SHUT=yes
expect 4 'shut/.*rename' train job.json --out shut --json
! grep -q '"step"' said.txt || fail "it was computed first"
