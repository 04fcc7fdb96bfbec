#!/bin/sh
# new_seeds.sh PROGRAM COUNT: runs a simulation test on COUNT seeds that derive from the Git commit,
# so that every commit tries new cases and a failure can be reproduced. Without Git, the seeds begin
# at 1.
set -eu
commit=$(git -C "$(dirname "$0")" rev-parse HEAD 2>/dev/null || echo 0)
first=$((0x$(printf %.7s "$commit") * $2 + 1))
echo "$2 seeds from $first"
GM_MARKETS=$2 GM_MARKETS_FROM=$first exec "$1"
