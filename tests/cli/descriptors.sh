#!/bin/sh
# A broker must raise its soft limit on open files to the hard limit.
#
#   descriptors.sh GRADMILL
set -eu
. tests/cli/lib.sh

"$gradmill" key new broker.key >/dev/null
"$gradmill" key new house.key >/dev/null
(
    # shellcheck disable=SC3045 # dash has it, and bash
    ulimit -S -n 64
    exec "$gradmill" broker --open --key broker.key --house house.key.pub --listen tcp://127.0.0.1:0 >broker.log 2>&1
) &
broker=$!
trap 'kill $broker 2>/dev/null; wait; rm -rf "$folder"' EXIT
until grep -q '^broker ' broker.log 2>/dev/null; do
    kill -0 $broker 2>/dev/null || { cat broker.log; fail "the broker does not start"; }
done
open=$(awk '/^Max open files/ { print $4 }' /proc/$broker/limits)
[ "$open" -gt 64 ] || fail "it may open $open files"
