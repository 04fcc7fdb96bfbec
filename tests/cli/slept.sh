#!/bin/sh
# Imitates a machine that was suspended for eight hours, so that CLOCK_BOOTTIME is far ahead of
# CLOCK_MONOTONIC, which threads wait by. A worker whose broker starts late must still wake up in
# time to retry.
#
#   slept.sh GRADMILL
set -eu
if [ -z "${GM_ASLEEP:-}" ]; then
    asleep="unshare --time --boottime 28800"
    $asleep true 2>/dev/null || {
        echo "this kernel, or a missing right, allows no other clock"
        exit 77
    }
    GM_ASLEEP=yes exec $asleep sh "$0" "$@"
fi
. tests/cli/lib.sh

tar -xJf "$sources/tests/stored/store3.tar.xz"
port=$((10000 + $$ * 7 % 10000 * 2)) # below those that the system gives to outgoing connections
at="--broker tcp://127.0.0.1:$port --broker-key keys/broker.key.pub"
# shellcheck disable=SC2086 # two options
"$gradmill" worker --key keys/house.key $at --dir house --threads 1 >house.log 2>&1 &
running=$!
trap 'kill -KILL $running 2>/dev/null; rm -rf "$folder"' EXIT
until grep -q 'no answer\|refused' house.log; do :; done
"$gradmill" broker --open --key keys/broker.key --house keys/house.key.pub --listen "tcp://127.0.0.1:$port" \
    --dir broker >broker.log 2>&1 &
running="$running $!"
broker=$!
# shellcheck disable=SC2086
until "$gradmill" status "$(cat job.txt)" --json --key keys/me.key $at >status.txt 2>/dev/null &&
    [ "$(json state status.txt)" = "done" ]; do
    kill -0 $broker 2>/dev/null || { cat broker.log; fail "the broker has ended"; }
done
echo "the worker found its broker, and the job ended"
