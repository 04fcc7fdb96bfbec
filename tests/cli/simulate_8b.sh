#!/bin/sh
# A simulated card behind a home link spends its time on the steps of an 8B adapter: simulate_8b.sh GRADMILL
set -eu
said=$(sh bench/market/simulate-8b "$1" --json)
figure() { echo "$said" | sed -n "s/.*\"event\":\"job\".*\"$1\":\([^,}]*\).*/\1/p"; }

[ "$(figure state)" = '"done"' ] &&
    awk "BEGIN { exit !($(figure alone_seconds) > 10000 && $(figure computing_share) >= 0.85 && $(figure computing_share) < 1) }" &&
    exit 0
echo "FAILED: $said" >&2
exit 1
