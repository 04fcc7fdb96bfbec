#!/bin/sh
# Runs a simulator on seeds that are drawn from the commit, so that every commit meets new markets and
# a failure can be repeated: new_seeds.sh PROGRAM COUNT. A tree without git begins at seed 1.
set -eu
commit=$(git -C "$(dirname "$0")" rev-parse HEAD 2>/dev/null || echo 0)
first=$((0x$(printf %.7s "$commit") * $2 + 1))
echo "$2 seeds from $first"
GM_MARKETS=$2 GM_MARKETS_FROM=$first exec "$1"
